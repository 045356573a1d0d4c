//! Builds the objects of a filter directly, where their members only select fields, as in `{key, f: .op.name}`.
//!
//! Nearly every filter has such an object, and the interpreter spends most of its time there: it makes a stream of each name
//! and path, since any term may have several outputs. These terms have exactly one, and use no variables.

use jaq_core::{
    ValT,
    load::{
        Arena,
        lex::StrPart,
        parse::{self, BinaryOp},
    },
    ops::Math,
    path::{Opt, Part},
};
use jaq_json::{Map, Val, ValR};

type Term<'s> = parse::Term<&'s str>;

/// The function that evaluates the shortcut with some number. No filter can spell its name.
pub(super) const CALL: &str = "!shortcut";

/// A term with one output.
pub(super) enum Shortcut {
    Input,
    Constant(Val),
    Index(Box<[Self; 2]>),
    Alternative(Box<[Self; 2]>),
    Object(Vec<(Val, Self)>),
}

impl Shortcut {
    fn of(term: &Term<'_>) -> Option<Self> {
        Some(match term {
            Term::Id => Self::Input,
            Term::Num(digits) => Self::Constant(digits.parse::<isize>().ok()?.into()),
            Term::Str(None, parts) if let [StrPart::Str(text)] = parts[..] => {
                Self::Constant(text.to_owned().into())
            }
            Term::BinOp(first, BinaryOp::Alt, second) => {
                Self::Alternative([Self::of(first)?, Self::of(second)?].into())
            }
            Term::Obj(members) => Self::Object(
                members
                    .iter()
                    .map(Self::member_entry)
                    .collect::<Option<_>>()?,
            ),
            Term::Path(outer, path) => {
                path.0
                    .iter()
                    .try_fold(Self::of(outer)?, |outer, part| match part {
                        (Part::Index(index), Opt::Essential) => {
                            Some(Self::Index([outer, Self::of(index)?].into()))
                        }
                        _ => None,
                    })?
            }
            _ => return None,
        })
    }

    fn member_entry((key, value): &(Term<'_>, Option<Term<'_>>)) -> Option<(Val, Self)> {
        let Self::Constant(key) = Self::of(key)? else {
            return None;
        };
        let value = match value {
            Some(value) => Self::of(value)?,
            None => Self::Index([Self::Input, Self::Constant(key.clone())].into()),
        };
        Some((key, value))
    }

    /// Its output for an input.
    pub(super) fn evaluate(&self, input: &Val) -> ValR {
        match self {
            Self::Input => Ok(input.clone()),
            Self::Constant(value) => Ok(value.clone()),
            Self::Index(pair) => pair[0].evaluate(input)?.index(&pair[1].evaluate(input)?),
            Self::Alternative(pair) => match pair[0].evaluate(input)? {
                Val::Null | Val::Bool(false) => pair[1].evaluate(input),
                first => Ok(first),
            },
            Self::Object(members) => {
                let mut object = Map::default();
                object.reserve(members.len());
                for (key, value) in members {
                    object.insert(key.clone(), value.evaluate(input)?);
                }
                Ok(Val::obj(object))
            }
        }
    }
}

/// Replaces each run of such members by a call, and adds its shortcut to `all`.
pub(super) fn rewrite<'s>(term: &mut Term<'s>, all: &mut Vec<Shortcut>, arena: &'s Arena) {
    let mut within = |term: &mut Term<'s>| rewrite(term, all, arena);
    match term {
        Term::BinOp(left, _, right) => [&mut **left, right].into_iter().for_each(within),
        Term::Call(_, arguments) => arguments.iter_mut().for_each(within),
        Term::Def(_, body) => within(body),
        Term::IfThenElse(branches, last) => {
            let branches = branches.iter_mut().map(|(_, branch)| branch);
            branches.chain(last.as_deref_mut()).for_each(within);
        }
        Term::Obj(members) => {
            let is_simple = |member: &_| Shortcut::member_entry(member).is_some();
            let runs = members
                .chunk_by(|one, next| is_simple(one) == is_simple(next))
                .map(|run| {
                    let object = Term::Obj(run.to_vec());
                    Shortcut::of(&object).map_or(object, |shortcut| {
                        let number = arena.alloc(all.len().to_string());
                        all.push(shortcut);
                        Term::Call(CALL, vec![Term::Num(number)])
                    })
                });
            if let Some(sum) = runs.reduce(|left, right| {
                Term::BinOp(left.into(), BinaryOp::Math(Math::Add), right.into())
            }) {
                *term = sum;
            }
        }
        _ => {}
    }
}
