//! The fields of a file with their roles: those that the user gives, and otherwise those that their names suggest.

use std::{cell::Cell, hash::BuildHasher};

use compact_str::CompactString;
use hashbrown::HashTable;
use rustc_hash::FxBuildHasher;
use sibcheck_checkers::{
    history::Operation,
    raw_json::Raw,
    sequential::{Exchange, SequentialHistory},
};

use super::{Convention, Options};
use crate::import::{
    FieldRole,
    mapping::{
        function_names::FunctionNames,
        hints::last_name,
        layout::is_arguments,
        numbering::{INDEX, Numbering},
        outcome::plain,
        outcome_rules::is_in_result,
        roles::Role,
    },
};

/// The names of the roles that models read. Of several in one event, the first counts.
const NAMES: [(Role, &str); 15] = [
    (Role::Function, "f op"),
    (Role::Client, "process"),
    (Role::Key, "key"),
    (Role::Value, "value"),
    (Role::Version, "modrevision version revision etag"),
    (
        Role::Condition,
        "expectedversion expectedrevision ifmatch ifversion prevrevision expected cas",
    ),
    (Role::IfAbsent, "ifnonematch nx"),
    (Role::Token, "token fence fencingtoken"),
    (Role::Owner, "owner"),
    (Role::Amount, "amount delta increment"),
    (Role::Offset, "offset"),
    (
        Role::ExpectedLength,
        "expectedlength expectedoffset expectedseq matchseqnum",
    ),
    (Role::From, "from"),
    (Role::Limit, "limit maxcount"),
    (Role::Output, "deleted"),
];

/// The names of the objects in which a record has its request, besides those for its arguments.
const REQUESTS: &str = "arguments options params query req request";

/// The depth up to which objects are searched for fields.
const MAX_DEPTH: usize = 4;

/// The number of operations that show whether `index` numbers them.
const MAX_NUMBERED: usize = 500;

/// The role that models give to a plain name, and the rank of that name.
pub(crate) fn role_of_name(name: &str) -> Option<(Role, usize)> {
    NAMES
        .iter()
        .find_map(|(role, names)| Some((*role, names.split(' ').position(|own| own == name)?)))
}

/// A place in events.
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct Path {
    parent: Option<usize>,
    /// Its last part, as the file spells it and as a plain name.
    spelling: CompactString,
    pub(super) name: CompactString,
    /// All parts, joined by dots.
    pub(super) text: String,
    pub(super) role: Option<Role>,
    /// The further roles of a field to which the user has given one, as of a version that requests have as their condition.
    pub(super) further_roles: Vec<Role>,
    /// Among the fields of one role in an event, that with the lowest rank counts.
    pub(super) rank: usize,
    pub(super) depth: usize,
    /// Whether the user has given it a role.
    is_declared: bool,
    /// Whether it is within a field that the import has copied to the place of a declared role.
    pub(super) is_copied: bool,
    /// Whether it is within an object that has the name of a request, and the user has given it no role.
    pub(super) is_argument: bool,
    /// Whether its values are tags, which have no order.
    pub(super) is_tag: bool,
    /// For requests and responses: whether a model has read it, and whether it once said something that was not read.
    pub(super) is_read: [Cell<bool>; 2],
    pub(super) is_skipped: [Cell<bool>; 2],
    /// Whether the user has given roles to some of its texts, but not to all.
    pub(super) has_open_texts: Cell<bool>,
}

impl Path {
    /// Whether it has information on one side that no verdict depends on.
    pub(super) fn is_unused(&self, side: usize) -> bool {
        self.is_skipped[side].get() && !self.is_read[side].get()
    }

    /// Whether an unused field can be confirmed by its name. That of a declared condition may be a version in responses.
    pub(super) fn is_unread(&self) -> bool {
        let is_returned =
            self.is_declared && self.role == Some(Role::Condition) && self.further_roles.is_empty();
        (!self.is_used() || is_returned) && !matches!(&*self.text, "" | "value")
    }

    pub(super) fn has_role(&self, role: Role) -> bool {
        self.role == Some(role) || self.further_roles.contains(&role)
    }

    pub(super) fn is_used(&self) -> bool {
        self.is_read.iter().any(Cell::get)
    }
}

/// A field of one event.
#[derive(Clone, Copy)]
pub(super) struct Field<'t> {
    /// Its position in [`Schema::paths`].
    pub(super) path: usize,
    pub(super) value: Raw<'t>,
}

/// All paths of a file, in the order in which they first occur.
pub(super) struct Schema<'d> {
    declared: &'d [FieldRole],
    conventions: &'d [Convention],
    pub(super) functions: FunctionNames,
    start_is_data: bool,
    /// See [`start_argument`].
    start_argument: Option<String>,
    /// Whether values hold fields, and not the user's data.
    opens_values: bool,
    /// Whether `index` is something other than the number of an event.
    has_own_index: bool,
    pub(super) paths: Vec<Path>,
    numbers: HashTable<usize>,
}

/// How the input of one of Porcupine's operations spells a member `start`, if another field has the time.
fn start_argument(operation: &Operation<Exchange>) -> Option<String> {
    let request = Raw(&operation.action.request);
    let (_, input) = request.fields().find(|(name, _)| plain(name) == "input")?;
    let (argument, _) = input.fields().find(|(name, _)| plain(name) == "start")?;
    let mut names = request.fields().map(|(name, _)| name);
    names
        .any(|name| name != argument && Role::of_column(&name) == Some(Role::Start))
        .then(|| argument.into())
}

impl<'d> Schema<'d> {
    pub(super) fn new(
        options: &'d Options,
        opens_values: bool,
        history: &SequentialHistory,
    ) -> Self {
        let mut numbering = Numbering::default();
        let mut first = history.operations.iter().take(MAX_NUMBERED);
        Self {
            declared: &options.fields,
            conventions: &options.conventions,
            functions: FunctionNames::new(&options.functions),
            start_is_data: options.start_is_data,
            start_argument: first.clone().find_map(start_argument),
            opens_values,
            has_own_index: first.any(|operation| {
                let Exchange {
                    request, response, ..
                } = &operation.action;
                let index = |event| Raw(event).field(INDEX);
                let only_response_has_it =
                    index(request).is_none() && response.as_deref().and_then(index).is_some();
                numbering.note_and_detect_gap(index(request)) || only_response_has_it
            }),
            paths: Vec::new(),
            numbers: HashTable::new(),
        }
    }

    pub(super) fn declares(&self, role: Role) -> bool {
        self.declared
            .iter()
            .any(|field| field.role == role || field.role == Role::Etag && role == Role::Version)
    }

    /// Whether operations were read from records, and not from events.
    pub(super) fn has_records(&self) -> bool {
        self.paths.iter().any(|path| path.role == Some(Role::Start))
    }

    pub(super) fn etags_increase(&self) -> bool {
        self.conventions.contains(&Convention::EtagsIncrease)
    }

    /// Whether numbers increase whatever their name: the user has said so, or has named a version and no tag.
    pub(super) fn declares_order(&self) -> bool {
        let has = |role| self.declared.iter().any(|field| field.role == role);
        self.etags_increase() || has(Role::Version) && !has(Role::Etag)
    }

    /// Whether the user has said that a field does not matter, except in the roles that it was given.
    pub(super) fn ignores(&self, path: &Path) -> bool {
        let mut fields = self.declared.iter();
        fields.any(|field| field.role == Role::Ignore && field.is_at(&path.text))
    }

    /// Whether the import gives records a declared part of their result as the output, which is then the user's data.
    fn has_value_as_output(&self) -> bool {
        let fields = self.declared.iter();
        let mut paths = fields.filter_map(|field| field.path_with(Role::Value));
        paths.any(is_in_result)
    }

    /// The role and the rank that a name suggests.
    fn suggested(
        &self,
        name: &str,
        spelling: &str,
        parent: Option<&Path>,
    ) -> Option<(Role, usize)> {
        if name == INDEX && self.has_own_index {
            return None;
        }
        // The members beside a declared value are the user's data.
        let outer = spelling
            .split_once('.')
            .and_then(|(outer, _)| Role::of_column(outer));
        if outer == Some(Role::Value) && self.declares(Role::Value)
            || outer == Some(Role::Output) && self.declares(Role::Output) && name == "value"
        {
            return None;
        }
        let named = role_of_name(name);
        let (role, rank) = named.or_else(|| Some((Role::of_column(spelling)?, NAMES.len())))?;
        let role = match (role, parent.map(|parent| &*parent.name)) {
            (Role::Context, _) => return None,
            (Role::Start, _) if self.start_is_data && name == "start" => return None,
            (Role::Start, _) if self.start_argument.as_deref() == Some(spelling) => return None,
            (Role::Version, Some("compare" | "condition" | "precondition" | "where")) => {
                Role::Condition
            }
            (_, Some(parent))
                if parent.starts_with("prev") || parent == "compare" && role != Role::Key =>
            {
                return None;
            }
            (Role::Status | Role::Accepted | Role::Output, _) | (_, None) => role,
            (_, Some(_)) => named?.0,
        };
        // The import has given the fields of its own roles their usual names.
        (!self.declares(role)
            || role == Role::Ignore
            || parent.is_none() && Role::of_column(spelling) == Some(role))
        .then_some((role, rank))
    }

    fn number(&mut self, parent: Option<usize>, spelling: &str, separator: &str) -> usize {
        let hash = FxBuildHasher.hash_one((parent, spelling));
        if let Some(number) = self.numbers.find(hash, |at| {
            self.paths[*at].parent == parent && self.paths[*at].spelling == spelling
        }) {
            return *number;
        }
        let outer = parent.map(|parent| &self.paths[parent]);
        let text = outer.map_or_default(|outer| outer.text.clone() + separator)
            + spelling.trim_start_matches(':');
        let name = last_name(spelling);
        let depth = outer.map_or(0, |outer| outer.depth + 1);
        let declared = self
            .declared
            .iter()
            .zip(0..)
            // The import has renamed an expected value, which is then a condition by its name.
            .filter(|(field, _)| field.is_at(&text) && field.role != Role::Expected)
            .filter(|(field, _)| field.function.is_none())
            .map(|(field, rank)| (field.role, rank));
        let mut roles: Vec<_> = declared.collect();
        // Beside roles for some of its texts, only the others are ignored.
        if roles.iter().any(|(role, _)| *role != Role::Ignore) {
            roles.retain(|(role, _)| *role != Role::Ignore);
        }
        let is_declared = !roles.is_empty();
        roles.extend(self.suggested(&name, spelling, outer));
        let role = |at: usize| {
            roles.get(at).map(|(role, _)| {
                if *role == Role::Etag {
                    Role::Version
                } else {
                    *role
                }
            })
        };
        let mut fields = self.declared.iter();
        let may_have_several = fields.any(|field| field.when.is_some() && field.is_at(&text))
            || matches!(
                role(0),
                Some(Role::Condition | Role::Version | Role::Accepted)
            );
        // The version beside the result of a record may be the expected one, and even more so one in another object.
        let is_returned = outer.is_some_and(|outer| outer.role == Some(Role::Output));
        let distance = match role(0) {
            Some(Role::Version) if is_returned => 0,
            Some(Role::Version) if depth > 0 && !is_in_result(&text) => MAX_DEPTH + 1 + depth,
            _ => depth + 1,
        };
        let is_argument = outer.is_some_and(|outer| {
            outer.is_argument
                || is_arguments(&outer.name)
                || REQUESTS.split(' ').any(|name| name == outer.name)
        });
        self.paths.push(Path {
            is_argument: is_argument && !is_declared,
            parent,
            spelling: spelling.into(),
            is_declared,
            is_copied: self.declared.iter().any(|field| {
                depth > 0 && field.covers(&text)
                    || field.needs_model() && field.inner_path() == Some(&text)
            }),
            text,
            is_tag: roles.iter().any(|(role, _)| *role == Role::Etag) && !self.etags_increase()
                || matches!(&*name, "etag" | "ifmatch") && !self.declares_order(),
            name,
            role: role(0),
            further_roles: (1..roles.len())
                .filter_map(role)
                .filter(|_| may_have_several)
                .collect(),
            rank: roles.first().map_or(0, |(_, rank)| *rank) * (2 * MAX_DEPTH + 2) + distance,
            depth,
            is_read: Default::default(),
            is_skipped: Default::default(),
            has_open_texts: false.into(),
        });
        let paths = &self.paths;
        *self
            .numbers
            .insert_unique(hash, paths.len() - 1, |at| {
                FxBuildHasher.hash_one((paths[*at].parent, &*paths[*at].spelling))
            })
            .get()
    }

    /// Replaces `fields` by those of an event, and of the objects in it. Of a list of objects, only the first is opened.
    pub(super) fn read<'t>(
        &mut self,
        event: &'t str,
        is_response: bool,
        fields: &mut Vec<Field<'t>>,
    ) {
        fields.clear();
        fields.extend(Raw(event).fields().map(|(name, value)| Field {
            path: self.number(None, &name, ""),
            value,
        }));
        let mut at = 0;
        while let Some(&Field { path, value }) = fields.get(at) {
            at += 1;
            let Some(object) =
                Some(value.items().next().unwrap_or(value)).filter(|object| object.is_object())
            else {
                continue;
            };
            let opens = match self.paths[path].role {
                None | Some(Role::Status | Role::Expected | Role::Condition) => true,
                // Any other object with such a name may have the parts of a time.
                Some(Role::Start | Role::End) => {
                    self.paths[path].name == "call"
                        || object.fields().any(|(name, _)| plain(&name) == "owner")
                }
                Some(Role::Version | Role::Node) => !self.paths[path].is_declared,
                Some(Role::Value) => self.opens_values && self.paths[path].name == "value",
                // The import has opened the output of Porcupine's operations.
                Some(Role::Output) => {
                    is_response
                        && !self.paths.iter().any(|path| path.name == "input")
                        && !(self.paths[path].text == "output" && self.has_value_as_output())
                }
                Some(_) => false,
            };
            if opens && self.paths[path].depth < MAX_DEPTH {
                at -= 1;
                fields.swap_remove(at);
                let separator = if value.is_array() { ".0." } else { "." };
                fields.extend(object.fields().map(|(name, value)| Field {
                    path: self.number(Some(path), &name, separator),
                    value,
                }));
                // The import has also taken this output for the value. With a header or a value of its own, it only wraps that.
                if self.paths[path].role == Some(Role::Output)
                    && object.field("header").or(object.field("value")).is_some()
                {
                    fields.retain(|field| field.value != value);
                    at = 0;
                }
            }
        }
    }
}
