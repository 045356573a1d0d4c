//! The other readings that a file allows, each with the flags that select it.

use std::fmt;

use sibcheck_checkers::{
    AnyJudged, Outcome,
    import::{FieldRole, OtherRoles, OutcomeWord, Remark, Role, possible_absent},
    models::{BuiltIn, Convention},
    outside::Outside,
    registers::history::Action,
};

use super::{Arguments, Choice, Deleted, ModelReading, Reading, YesOrNo};

/// The most alternatives of a model whose combinations are tried.
const MAX_COMBINED: usize = 4;

/// A flag that settles something.
#[derive(Clone)]
pub(super) enum Flag {
    ExpectsAbsent(bool),
    Revisions(bool),
    ShowsTombstones(bool),
    Keyed(bool),
    Initial(String),
    Absent(String),
    Preloaded,
    Object(&'static str),
    Model(BuiltIn),
    Convention(Convention),
    Field(FieldRole),
    Outcome(OutcomeWord),
}

impl Flag {
    pub(super) fn field(role: Role, path: &str) -> Self {
        Self::Field(FieldRole::new(role, path))
    }

    fn path_with(&self, role: Role) -> Option<&str> {
        match self {
            Self::Field(field) => field.path_with(role),
            _ => None,
        }
    }

    /// The field that it names as the key, or as a part of that.
    fn key_path(&self) -> Option<&str> {
        self.path_with(Role::Key).or(self.path_with(Role::KeyPart))
    }
}

impl fmt::Display for Flag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = |yes: &bool| if *yes { "yes" } else { "no" };
        match self {
            Self::ExpectsAbsent(yes) => write!(f, "--expects-absent {}", word(yes)),
            Self::Revisions(yes) => write!(f, "--revisions {}", word(yes)),
            Self::ShowsTombstones(yes) => {
                write!(f, "--tombstones {}", if *yes { "shown" } else { "hidden" })
            }
            Self::Keyed(yes) => write!(f, "--keyed {}", word(yes)),
            Self::Initial(value) => write!(f, "--initial {}", Outside(shell_words::quote(value))),
            Self::Absent(value) => write!(f, "--absent {}", Outside(shell_words::quote(value))),
            Self::Preloaded => f.write_str("--preloaded"),
            Self::Object(name) => write!(f, "--object {name}"),
            Self::Model(model) => write!(f, "--model {model}"),
            Self::Convention(convention) => write!(f, "--convention {convention}"),
            Self::Outcome(word) => write!(
                f,
                "--outcome {}",
                Outside(shell_words::quote(&word.to_string()))
            ),
            Self::Field(field) => {
                let flag = field.meant_function().map_or("field", |_| "function");
                let text = field.to_string();
                let (role, path) = text.split_once('=').unwrap_or_default();
                let [role, path] = [role, path].map(|part| Outside(shell_words::quote(part)));
                write!(f, "--{flag} {role}={path}")
            }
        }
    }
}

impl Arguments {
    pub(super) fn with(&self, flags: &[Flag]) -> Self {
        let mut all = self.clone();
        let word = |yes| Some(if yes { YesOrNo::Yes } else { YesOrNo::No });
        for flag in flags.iter().cloned() {
            match flag {
                Flag::ExpectsAbsent(yes) => all.expects_absent = word(yes),
                Flag::Revisions(yes) => all.revisions = word(yes),
                Flag::ShowsTombstones(yes) => {
                    all.tombstones = Some(if yes { Deleted::Shown } else { Deleted::Hidden });
                }
                Flag::Keyed(yes) => all.keyed = word(yes),
                Flag::Initial(value) => all.initial = Some(value),
                Flag::Absent(value) => all.absent = Some(value),
                Flag::Preloaded => all.preloaded = true,
                Flag::Object(name) => all.object = name.parse().ok(),
                Flag::Model(model) => all.model = Some(Choice::BuiltIn(model)),
                Flag::Convention(convention) => all.conventions.push(convention),
                Flag::Field(name) if name.meant_function().is_some() => all.functions.push(name),
                Flag::Field(field) => all.fields.push(field),
                Flag::Outcome(word) => all.outcomes.push(word),
            }
        }
        all
    }
}

/// Another reading that a file allows.
#[derive(Clone, Default)]
pub(super) struct Alternative {
    /// The flags that confirm the assumption.
    pub(super) assumed: Vec<Flag>,
    /// Those that replace it.
    pub(super) other: Vec<Flag>,
    /// Whether nothing suggests it, so that it counts only if it explains a violation, or many operations fit it.
    pub(super) needs_evidence: bool,
}

impl Alternative {
    pub(super) fn new(assumed: Flag, other: Flag) -> Self {
        Self {
            assumed: vec![assumed],
            other: vec![other],
            needs_evidence: false,
        }
    }

    /// Whether it divides the operations among other keys.
    pub(super) fn names_key(&self) -> bool {
        self.other.iter().any(|flag| flag.key_path().is_some())
    }

    /// Whether it gives a role or an outcome to the field that another takes for the key.
    pub(super) fn contradicts(&self, key: &Self) -> bool {
        let mut paths = key.other.iter().filter_map(Flag::key_path);
        paths.any(|path| {
            self.other.iter().any(|flag| match flag {
                Flag::Outcome(word) => word.is_at(path),
                Flag::Field(field) => field.covers(path),
                _ => false,
            })
        })
    }

    /// Whether it takes outcomes from a field, although nothing suggests that.
    pub(super) fn guesses_outcome(&self) -> bool {
        self.needs_evidence && matches!(self.other.last(), Some(Flag::Outcome(_)))
    }

    /// Whether it names a key that nothing suggests, and gives each key an initial value of its own.
    pub(super) fn guesses_preloaded_keys(&self) -> bool {
        let preloads = |flag: &Flag| {
            matches!(
                flag,
                Flag::Preloaded | Flag::Convention(Convention::Preloaded)
            )
        };
        self.needs_evidence && self.names_key() && self.other.iter().any(preloads)
    }

    /// Whether it takes 0 for the absence of a value.
    pub(super) fn takes_zero_for_none(&self) -> bool {
        let mut flags = self.other.iter();
        flags.any(|flag| matches!(flag, Flag::Absent(value) if value == "0"))
    }

    /// Whether it does nothing but leave the results of changes unchecked.
    pub(super) fn ignores_results(&self) -> bool {
        matches!(
            self.other[..],
            [Flag::Convention(Convention::ReturnsNoValue)]
        )
    }

    /// Whether it does nothing but take a condition for a value.
    pub(super) fn expects_value(&self) -> bool {
        matches!(&self.other[..], [flag] if flag.path_with(Role::Expected).is_some())
    }

    /// The same with its key as a further part of another.
    pub(super) fn as_key_part(&self) -> Self {
        let mut part = self.clone();
        for flag in &mut part.other {
            if let Some(path) = flag.path_with(Role::Key) {
                *flag = Flag::field(Role::KeyPart, path);
            }
        }
        part
    }

    /// Both alternatives at once.
    pub(super) fn and(&self, next: &Self) -> Self {
        // What a model assumes needs no confirmation if the object is chosen instead.
        let leaves_object = matches!(
            (&self.assumed[..], &self.other[..]),
            ([Flag::Object(_)], [Flag::Model(_), ..])
        );
        let further = if leaves_object {
            &[][..]
        } else {
            &next.assumed
        };
        Self {
            assumed: [&self.assumed[..], further].concat(),
            other: [&self.other[..], &next.other].concat(),
            needs_evidence: self.needs_evidence || next.needs_evidence,
        }
    }
}

/// Flags as they are typed. Of several models, the last counts.
pub(super) fn typed(flags: &[Flag]) -> String {
    let is_model = |flag: &&Flag| matches!(flag, Flag::Model(_));
    let flags = flags
        .iter()
        .rfind(is_model)
        .into_iter()
        .chain(flags.iter().filter(|flag| !is_model(flag)));
    let mut words: Vec<_> = flags.map(Flag::to_string).collect();
    words.dedup();
    words.join(" ")
}

/// The alternatives that could reverse the verdict of a built-in model.
pub(super) fn of_model(
    arguments: &Arguments,
    reading: &ModelReading,
    is_violated: bool,
) -> Vec<Alternative> {
    let model = reading.model;
    let is_guess = arguments.model.is_none();
    let mut all = Vec::new();
    // `--model mutex` says that the holder may not acquire again, unless a convention allows that.
    let is_reentry =
        |each: &Convention| matches!(each, Convention::Reentrant | Convention::Renewable);
    let may_reenter = is_guess || arguments.conventions.iter().any(is_reentry);
    let has_old_values = arguments.conventions.contains(&Convention::ReturnsOldValue);
    let conventions = reading.conventions.iter().filter(|convention| {
        // One that only adds a demand explains no violation.
        match convention {
            Convention::FailsOnlyIfHeld => false,
            Convention::DeletesReportExistence => !is_violated || has_old_values,
            Convention::ZeroIsFalse if model == BuiltIn::Set => !is_violated,
            _ => is_violated && (may_reenter || !is_reentry(convention)),
        }
    });
    // This comes before the convention that would ignore the results of the other function too.
    if is_violated
        && reading.conventions.contains(&Convention::ReturnsNoValue)
        && let Some(sizes) = &reading.ignored_sizes
    {
        let usual = Flag::Convention(Convention::Usual);
        all.push(Alternative::new(usual, Flag::Field(sizes.clone())));
    }
    all.extend(conventions.map(|convention| {
        Alternative::new(
            Flag::Convention(Convention::Usual),
            Flag::Convention(*convention),
        )
    }));
    if is_violated && let Some(hash) = &reading.possible_hash {
        let ordered = Flag::Convention(Convention::EtagsIncrease);
        let mut unordered = Alternative::new(ordered, Flag::Field(hash.clone()));
        all.push(unordered.clone());
        if arguments
            .model_options()
            .leaves_open(Convention::ReusesTags)
        {
            unordered
                .other
                .push(Flag::Convention(Convention::ReusesTags));
            all.push(unordered);
        }
    }
    all.extend(of_roles(reading.other_roles.iter(), is_violated));
    if reading.has_pairs && arguments.keyed.is_none() {
        all.push(Alternative::new(Flag::Keyed(false), Flag::Keyed(true)));
    }
    let other_model = |other| Alternative::new(Flag::Model(model), Flag::Model(other));
    match model {
        BuiltIn::Mutex if is_guess && !is_violated => {
            all.extend([BuiltIn::OwnedMutex, BuiltIn::FencedMutex].map(other_model));
        }
        BuiltIn::Versioned
            if is_guess
                && is_violated
                && let Some(condition) = &reading.bare_condition =>
        {
            let mut revisioned = other_model(BuiltIn::Revisioned);
            revisioned.other.push(Flag::Field(condition.clone()));
            all.push(revisioned);
        }
        _ => {}
    }
    let mut combined = vec![if is_guess {
        other_model(model)
    } else {
        Alternative::default()
    }];
    for (at, next) in all.iter().enumerate() {
        let earlier = if is_violated && at < MAX_COMBINED {
            &combined[..]
        } else {
            &combined[..1]
        };
        let longer: Vec<_> = earlier.iter().map(|earlier| earlier.and(next)).collect();
        combined.extend(longer);
    }
    combined.remove(0);
    combined.sort_by_key(|alternative| alternative.other.len());
    combined
}

/// The alternatives that could reverse the verdict on another object.
pub(super) fn of_object(
    arguments: &Arguments,
    reading: &Reading,
    judged: &dyn AnyJudged,
) -> Vec<Alternative> {
    let mut all = Vec::new();
    let mut add = |assumed, other| all.push(Alternative::new(assumed, other));
    let is_violated = judged.outcome() == Outcome::Violated;
    if is_violated && reading.has(Remark::EXPECTS_ABSENT) {
        add(Flag::ExpectsAbsent(true), Flag::ExpectsAbsent(false));
    }
    if is_violated && reading.has(Remark::SHARED_CONTEXTS) {
        add(Flag::Revisions(false), Flag::Revisions(true));
    }
    if judged.outcome() == Outcome::Valid && reading.has(Remark::DROPPED_TOMBSTONES) {
        add(Flag::ShowsTombstones(false), Flag::ShowsTombstones(true));
    }
    if is_violated
        && arguments.absent.is_none()
        && let Some(registers) = judged
            .of::<Action>()
            .filter(|_| reading.judgement.source.is_some())
        && let Some(value) = possible_absent(&registers.history, arguments.describes_file())
    {
        add(
            Flag::Absent("null".to_owned()),
            Flag::Absent(value.to_string()),
        );
    }
    // A rejection may be about a version, which says nothing of the value.
    if judged.outcome() == Outcome::Valid && reading.has_failed_swaps() {
        for word in arguments.outcomes() {
            if let Some(mismatch) = word.as_mismatch() {
                add(Flag::Outcome(word.as_failure()), Flag::Outcome(mismatch));
            }
        }
    }
    if is_violated
        && !arguments.preloaded
        && let [assumed, others @ ..] = &reading.initials[..]
    {
        let others = others.iter().cloned().map(Flag::Initial);
        for other in others.chain((judged.keys().len() > 1).then_some(Flag::Preloaded)) {
            add(Flag::Initial(assumed.clone()), other);
        }
    } else if arguments.initial.is_none()
        && judged
            .violations()
            .iter()
            .any(|violation| violation.anomaly.name == "garbage-read")
    {
        add(
            Flag::Initial("null".to_owned()),
            Flag::Initial("0".to_owned()),
        );
    }
    all
}

/// The alternatives to what the import has assumed.
pub(super) fn of_remarks(
    arguments: &Arguments,
    reading: &Reading,
) -> impl Iterator<Item = Alternative> {
    let is_declared = |field: &FieldRole| {
        let mut declared = arguments.outcomes.iter();
        field
            .outcome()
            .is_some_and(|word| declared.any(|own| own.as_success() == word.as_success()))
    };
    let remarks = reading.remarks.iter();
    let roles = remarks.filter_map(|remark| remark.other_roles.as_ref());
    let roles = roles.filter(move |roles| !roles.other.iter().all(is_declared));
    of_roles(roles, reading.outcome() == Outcome::Violated)
}

/// The alternatives among other roles that could reverse a verdict.
fn of_roles<'r>(
    all: impl Iterator<Item = &'r OtherRoles>,
    is_violated: bool,
) -> impl Iterator<Item = Alternative> {
    let flag = |field: &FieldRole| match (field.outcome(), field.absent()) {
        (Some(word), _) => Flag::Outcome(word.clone()),
        (_, Some(value)) => Flag::Absent(value.to_string()),
        _ => Flag::Field(field.clone()),
    };
    all.filter(move |roles| is_violated || roles.is_stricter)
        .map(move |roles| Alternative {
            assumed: roles.assumed.iter().map(flag).collect(),
            other: roles.other.iter().map(flag).collect(),
            needs_evidence: false,
        })
}
