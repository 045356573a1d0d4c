//! The fields of one event or record, by their columns.

use std::{borrow::Cow, fmt};

use compact_str::CompactString;
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use serde::{
    Deserialize, Deserializer,
    de::{DeserializeOwned, Error, IgnoredAny, MapAccess, Visitor},
};
use serde_json::value::RawValue;
use sibcheck_checkers::{
    history::Name,
    raw_json::{Raw, push_string, simple_length},
};

use super::columns::{Column, ColumnSpelling, Columns, FIRST_OF_TRANSACTIONS, SPELLINGS};
use sibcheck_base::outside;

/// The fields of one event or record as JSON text. It is reused from one to the next.
#[derive(Debug, Default)]
pub(crate) struct Fields {
    text: String,
    columns: Columns,
    /// For each column that is present, the place of its spelling, and the start and the end of its value in the text.
    values: [(usize, usize, usize); SPELLINGS.len()],
    /// The names of the fields that are not kept.
    unknown: Vec<Name>,
    /// The fields without a column: the place of each among the unknown names, and that of its value in the text.
    others: Vec<(usize, usize, usize)>,
    /// All fields as the members of a JSON object, each after a comma, if they are wanted.
    pub(crate) verbatim: Option<String>,
    /// The columns that are among them under the names that models get.
    pub(crate) for_models: Columns,
    /// The number of the declaration that has renamed the function, from 1; 0 if none has.
    pub(crate) alias: u8,
    /// The other names that earlier events had, with their columns.
    looked_up: HashMap<String, Option<ColumnSpelling>, FxBuildHasher>,
}

impl Fields {
    pub(crate) fn new(is_verbatim: bool) -> Self {
        Self {
            verbatim: is_verbatim.then(String::new),
            ..Self::default()
        }
    }

    pub(crate) fn clear(&mut self) {
        self.text.clear();
        self.unknown.clear();
        self.others.clear();
        self.verbatim.iter_mut().for_each(String::clear);
        self.columns = Columns::default();
        self.for_models = Columns::default();
    }

    /// The column with a name. Each name is looked up once, so that unknown fields cost little.
    #[inline]
    pub(crate) fn column_of(&mut self, name: &str) -> Option<ColumnSpelling> {
        Column::usual(name).or_else(|| {
            *self
                .looked_up
                .entry_ref(name)
                .or_insert_with(|| Column::look_up(name))
        })
    }

    /// The fields of a JSON object; none for another value.
    pub(crate) fn of(object: Raw<'_>) -> Self {
        let mut fields = Self::default();
        for (name, value) in object.fields() {
            fields.add(&name, value);
        }
        fields
    }

    /// Replaces the fields by those of a text that should be a JSON object.
    pub(crate) fn read_json(&mut self, text: &str) -> serde_json::Result<()> {
        if self.read_simple_json(text).is_some() {
            return Ok(());
        }
        self.clear();
        let mut deserializer = serde_json::Deserializer::from_str(text);
        deserializer.deserialize_map(self)?;
        deserializer.end()
    }

    /// The same for an object with the usual spacing, several times as fast. `None` for any other text.
    fn read_simple_json(&mut self, text: &str) -> Option<()> {
        self.clear();
        self.text.push_str(text);
        let bytes = text.as_bytes();
        let after_blank = |at: usize| at + usize::from(bytes.get(at) == Some(&b' '));
        let mut at = (bytes.first() == Some(&b'{')).then_some(1)?;
        loop {
            let colon = at + simple_length(&bytes[at..])?;
            (bytes[at] == b'"' && bytes.get(colon) == Some(&b':')).then_some(())?;
            let (name, start) = (&text[at + 1..colon - 1], after_blank(colon + 1));
            let end = start + member_length(&bytes[start..])?;
            let spelled = self.column_of(name);
            let is_client = matches!(spelled, Some((Column::Client, _)));
            if is_client && matches!(bytes[start], b'[' | b'{')
                || !self.place(name, spelled, start, end)
            {
                return None;
            }
            at = match bytes[end..] {
                [b'}'] => return Some(()),
                [b',', ..] => after_blank(end + 1),
                _ => return None,
            };
        }
    }

    /// Adds a field. Returns false, and keeps the one that is there, if the same spelling was used before.
    pub(crate) fn add(&mut self, name: &str, value: Raw<'_>) -> bool {
        self.add_as(name, Column::named(name), value)
    }

    /// The same if the column is known already.
    pub(crate) fn add_as(
        &mut self,
        name: &str,
        spelled: Option<ColumnSpelling>,
        value: Raw<'_>,
    ) -> bool {
        let Ok(is_new) = self.add_with(name, spelled, |text| {
            text.push_str(value.0);
            Ok::<(), !>(())
        });
        is_new
    }

    /// The same for a value that `write` appends to a text.
    #[inline]
    pub(crate) fn add_with<E>(
        &mut self,
        name: &str,
        spelled: Option<ColumnSpelling>,
        write: impl FnOnce(&mut String) -> Result<(), E>,
    ) -> Result<bool, E> {
        let start = self.text.len();
        write(&mut self.text)?;
        Ok(self.place(name, spelled, start, self.text.len()))
    }

    /// The same for a value that is in the text already.
    #[inline]
    fn place(
        &mut self,
        name: &str,
        spelled: Option<ColumnSpelling>,
        start: usize,
        end: usize,
    ) -> bool {
        if let Some(all) = &mut self.verbatim {
            all.push(',');
            let name = name.trim_start_matches(':');
            push_string(all, name);
            let value = &self.text[start..end];
            match value.strip_prefix("\":") {
                Some(keyword) if name == "f" || name == "type" => all.extend([":\"", keyword]),
                _ => all.extend([":", value]),
            }
            if let Some((column, _)) = spelled
                && matches!(name, "f" | "key" | "value" | "process")
            {
                self.for_models.0 |= 1 << column as u32;
            }
        }
        // Many logs number their events under a name that others use for the function.
        let fits = |spelled: &ColumnSpelling| match spelled {
            (Column::Function, _) => self.text.as_bytes()[start] == b'"',
            // A log index or a time may have such a name.
            (Column::Swapped, _) => {
                end - start == 1
                    || !self.text.as_bytes()[start].is_ascii_digit()
                    || matches!(&self.text[start..end], "0.0" | "1.0")
            }
            (Column::Value, FIRST_OF_TRANSACTIONS..) => self.text.as_bytes()[start] == b'[',
            _ => true,
        };
        let Some((column, place)) = spelled.filter(fits) else {
            self.others.push((self.unknown.len(), start, end));
            self.unknown.push(name.trim_start_matches(':').into());
            return true;
        };
        let there = self
            .columns
            .has(column)
            .then(|| self.values[column as usize].0);
        if there.is_none_or(|there| place < there) {
            self.values[column as usize] = (place, start, end);
            self.columns.0 |= 1 << column as u32;
        }
        if let Some(there) = there
            && !Columns::ASIDES.has(column)
        {
            let unused = SPELLINGS[column as usize]
                .1
                .split(' ')
                .nth(there.max(place));
            self.unknown.extend(unused.map(Name::from));
            return there != place;
        }
        true
    }

    pub(crate) const fn columns(&self) -> Columns {
        self.columns
    }

    pub(crate) fn unknown(&self) -> &[Name] {
        &self.unknown
    }

    /// The names and the values of the fields without a column.
    pub(crate) fn others(&self) -> impl Iterator<Item = (&str, Raw<'_>)> {
        let places = self.others.iter();
        places.map(|&(name, start, end)| (self.unknown[name].as_str(), Raw(&self.text[start..end])))
    }

    #[inline]
    pub(crate) fn get(&self, column: Column) -> Option<Raw<'_>> {
        let (_, start, end) = self.values[column as usize];
        self.columns
            .has(column)
            .then(|| Raw(&self.text[start..end]))
    }

    /// A field, unless it is null.
    #[inline]
    pub(crate) fn given(&self, column: Column) -> Option<Raw<'_>> {
        self.get(column).filter(|value| !value.is_null())
    }

    /// A field that must have a certain form, unless it is null or missing.
    #[inline]
    pub(crate) fn typed<T: DeserializeOwned>(&self, column: Column) -> Result<Option<T>, String> {
        let wrong = |error| {
            format!(
                "{:?}: {}",
                column.name(),
                outside::json_error_message(&error)
            )
        };
        let typed = self
            .given(column)
            .map(|value| serde_json::from_str(value.0));
        typed.transpose().map_err(wrong)
    }

    /// The values in which every digit counts.
    pub(crate) fn values(&self) -> impl Iterator<Item = Raw<'_>> {
        let mut rest = self.columns.0 & !(1 << Column::Time as u32 | Columns::ASIDES.0);
        std::iter::from_fn(move || {
            let (_, start, end) = *self.values.get(rest.trailing_zeros() as usize)?;
            rest &= rest - 1;
            Some(Raw(&self.text[start..end]))
        })
    }

    /// A JSON object with those of some columns that are given, if any are.
    #[inline]
    pub(crate) fn object_of(&self, columns: &[Column]) -> Option<Box<str>> {
        let mut object = String::new();
        for column in columns {
            if let Some(value) = self.given(*column) {
                let before = if object.is_empty() { "{\"" } else { ",\"" };
                object.extend([before, column.name(), "\":", value.0]);
            }
        }
        (!object.is_empty()).then(|| (object + "}").into())
    }

    /// How a field is spelt, if it is present.
    pub(crate) fn spelling(&self, column: Column) -> Option<&'static str> {
        self.get(column)?;
        SPELLINGS[column as usize]
            .1
            .split(' ')
            .nth(self.values[column as usize].0)
    }

    /// Lists a field as not used, if it says something.
    pub(crate) fn ignore(&mut self, column: Column) {
        if self.given(column).is_some() {
            self.unknown.extend(self.spelling(column).map(Name::from));
        }
    }

    /// Removes a field.
    pub(crate) fn take(&mut self, column: Column) -> Option<CompactString> {
        let value = self.get(column)?.0.into();
        self.columns.0 &= !(1 << column as u32);
        Some(value)
    }
}

/// The length of the value of a member, with which a text begins.
#[inline]
fn member_length(text: &[u8]) -> Option<usize> {
    let simple = simple_length(text).filter(|end| matches!(text.get(*end), Some(b',' | b'}')));
    simple.or_else(|| {
        let mut values = serde_json::Deserializer::from_slice(text).into_iter::<IgnoredAny>();
        values.next()?.ok()?;
        (!text[0].is_ascii_whitespace()).then(|| values.byte_offset())
    })
}

/// The name of a field, which is borrowed unless it has escapes.
#[derive(Deserialize)]
struct FieldName<'t>(#[serde(borrow)] Cow<'t, str>);

impl<'de> Visitor<'de> for &mut Fields {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        while let Some(FieldName(name)) = map.next_key()? {
            let value = Raw(map.next_value::<&RawValue>()?.get());
            let spelled = self.column_of(&name);
            // Only here is it known on which line of the object it is.
            if matches!(spelled, Some((Column::Client, _)))
                && (value.is_array() || value.is_object())
            {
                let problem = "expected a client's name or number, found";
                return Err(A::Error::custom(format!("{problem} {}", value.to_json())));
            }
            if !self.add_as(&name, spelled, value) {
                return Err(A::Error::custom(format!(
                    "expected one {name:?}, found two"
                )));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #![proptest_config(crate::property_tests::drawing(crate::property_tests::search::quick_or_full(2_000, 20_000)))]

        #[test]
        fn the_fast_path_reads_what_serde_reads(
            text in r#"\{("(f|key|client|process|time|type|value|index|ä)": ?(0|17|-1\.5| true|\{"a":1\}|null|"a ä"|\[0, ?"\]"\])[0.,"\\ \]]?,? ?){1,3}\}"#
        ) {
            let mut fast = Fields::default();
            if fast.read_simple_json(&text).is_some() {
                let mut slow = Fields::default();
                slow.read_json(&format!(" {text}")).unwrap();
                assert_eq!(fast.unknown, slow.unknown);
                for (column, spellings) in SPELLINGS {
                    assert_eq!(fast.get(column), slow.get(column));
                    assert!(spellings.split(' ').all(|name| Column::named(name) == Column::look_up(name)));
                }
            }
        }
    }

    #[test]
    fn the_usual_name_counts_among_several() {
        assert!(
            (0..)
                .zip(SPELLINGS)
                .all(|(at, (column, _))| column as usize == at)
        );
        let mut fields = Fields::default();
        fields
            .read_json(r#"{"thread":7,"client":"a","op":12,"user":"b"}"#)
            .unwrap();
        assert_eq!(fields.get(Column::Client), Some(Raw("\"a\"")));
        assert!(fields.get(Column::Function).is_none());
        assert_eq!(fields.unknown(), ["thread", "op", "user"].map(Name::from));
        let twice = fields.read_json(r#"{"client":1,"client":2}"#).unwrap_err();
        assert!(twice.to_string().contains("one \"client\""), "{twice}");
    }
}
