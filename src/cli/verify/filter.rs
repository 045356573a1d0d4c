//! The jq filter of `--map`, which the `jaq` crates run.

use std::{
    io::{self, Write},
    ops::ControlFlow,
    panic::{self, AssertUnwindSafe},
    path::Path,
};

use jaq_core::{
    Compiler, Ctx, Cv, DataT, Lut, ValXs, Vars,
    data::HasLut,
    load::{self, Arena, File, Loader, parse::Def},
    native,
};
use jaq_json::{Val, read::parse_single};
use jaq_std::{
    ValT,
    input::{HasInputs, Inputs, RcIter},
};
use sibcheck_base::{files, outside::Outside};
use sibcheck_checkers::display;
use sibcheck_importers::import;

use super::{
    conversions::{from_json, to_number},
    shortcuts::{self, Shortcut},
};
use crate::{cli::Failure, text_file::read_text};

/// The stack that a thread needs to compile and run a filter. Both are recursive.
pub(super) const STACK_BYTES: usize = 256 << 20;
/// The longest filter. Its length limits its nesting.
const MAX_BYTES: usize = 16 << 10;

/// A function of jq that filters often use, and that jaq lacks.
const MEMBERSHIP: &str = "def IN(items): . as $own | [items] | any(. == $own);";

/// A compiled filter.
pub(super) struct Filter {
    compiled: jaq_core::Filter<FilterTypes>,
    shortcuts: Vec<Shortcut>,
}

struct FilterTypes;

impl DataT for FilterTypes {
    type V<'a> = Val;
    type Data<'a> = &'a FilterData<'a>;
}

/// What a running filter can reach.
struct FilterData<'a> {
    filter: &'a Filter,
    inputs: Inputs<'a, Val>,
    stack_start: usize,
}

/// Ends a filter before it overflows the stack, which would abort the process.
struct TooDeep;

fn stack_position() -> usize {
    let local = 0_u8;
    (&raw const local).addr()
}

impl<'a> HasLut<'a, FilterTypes> for &'a FilterData<'a> {
    /// The interpreter calls this for each term that it evaluates.
    fn lut(&self) -> &'a Lut<FilterTypes> {
        if stack_position().abs_diff(self.stack_start) > STACK_BYTES / 4 {
            panic::resume_unwind(Box::new(TooDeep));
        }
        &self.filter.compiled.lut
    }
}

impl<'a> HasInputs<'a, Val> for &'a FilterData<'a> {
    fn inputs(&self) -> Inputs<'a, Val> {
        self.inputs
    }
}

impl Filter {
    /// Compiles the value of `--map`: a filter, or `@` and the path of a file with one.
    pub(super) fn new(given: &str) -> Result<Self, Failure> {
        let code = match given.strip_prefix('@') {
            Some(path) => read_text(Path::new(path), files::FileKind::Case).map_err(|error| {
                Failure::reading(
                    &error,
                    format!("--map: failed to read {}: {error}", Outside(path)),
                )
            })?,
            None => given.to_owned(),
        };
        if code.len() > MAX_BYTES {
            return Err(Failure::usage(format!(
                "--map: a filter is limited to {MAX_BYTES} bytes; run jq, and pipe its output into `sibcheck verify -`"
            )));
        }
        let remedy = if Path::new(given).is_file() {
            "write @ before the name of a file"
        } else {
            "correct the filter"
        };
        Self::compile(&code)
            .map_err(|problem| Failure::usage(format!("--map: {problem}; {remedy}")))
    }

    fn compile(code: &str) -> Result<Self, String> {
        let arena = Arena::default();
        let mut body =
            load::parse(code, |parser| parser.term()).ok_or_else(|| syntax_error(code))?;
        let mut shortcuts = Vec::new();
        shortcuts::rewrite(&mut body, &mut shortcuts, &arena);

        // The loader takes a parsed term only as a definition.
        let main = Def {
            name: "main_filter",
            args: Vec::new(),
            body,
        };
        let file = File {
            code: main.name,
            path: (),
        };
        let mut definitions: Vec<Def<&str>> = jaq_core::defs()
            .chain(jaq_std::defs())
            .chain(jaq_json::defs().filter(|definition| definition.name != "tonumber"))
            .collect::<Vec<_>>();
        definitions.extend(load::parse(MEMBERSHIP, |parser| parser.defs()).unwrap_or_default());
        definitions.push(main);
        let modules = Loader::new(definitions)
            .load(&arena, file)
            .map_err(|_| syntax_error(code))?;

        let mut own = jaq_std::input::funs::<FilterTypes>().into_vec();
        own.push((shortcuts::CALL, native::v(1), run_shortcut));
        own.push(("tonumber", native::v(0), |(_, input)| {
            native::bome(to_number(&input))
        }));
        own.push(("fromjson", native::v(0), |(_, input)| {
            native::bome(from_json(&input))
        }));
        let functions = jaq_core::funs()
            .chain(jaq_std::funs())
            .chain(jaq_json::funs().filter(|(name, ..)| *name != "fromjson"));
        let functions = functions.chain(own.into_iter().map(native::run::<FilterTypes>));
        let compiled = Compiler::default()
            .with_funs(functions)
            .compile(modules)
            .map_err(|errors| {
                let (name, kind) = &errors[0].1[0];
                located(
                    code,
                    name,
                    &format!("undefined {} {}", kind.as_str(), display::value(name)),
                )
            })?;
        Ok(Self {
            compiled,
            shortcuts,
        })
    }

    fn run_on<'a>(
        &self,
        run: &'a FilterData<'a>,
        take: &mut dyn FnMut(&str) -> ControlFlow<()>,
    ) -> Result<(), String> {
        let mut text = Vec::new();
        for input in run.inputs {
            for output in self
                .compiled
                .id
                .run((Ctx::<FilterTypes>::new(run, Vars::new([])), input?))
            {
                let output = output.map_err(|exception| {
                    exception
                        .get_err()
                        .map_or("it has halted".to_owned(), |error| error.to_string())
                })?;
                text.clear();
                write_json(&mut text, &output).map_err(|error| error.to_string())?;
                let text = str::from_utf8(&text).map_err(|_| "its output is not UTF-8")?;
                if take(text).is_break() {
                    return Ok(());
                }
            }
        }
        Ok(())
    }
}

/// Appends a value. Objects and strings bypass the formatter, which would take a sixth of all time.
fn write_json(text: &mut Vec<u8>, value: &Val) -> io::Result<()> {
    match value {
        Val::TStr(bytes) => {
            serde_json::to_writer(text, str::from_utf8(bytes).map_err(io::Error::other)?)?;
        }
        Val::Obj(members) => {
            text.push(b'{');
            for (at, (name, member)) in members.iter().enumerate() {
                text.extend((at > 0).then_some(b','));
                write_json(text, name)?;
                text.push(b':');
                write_json(text, member)?;
            }
            text.push(b'}');
        }
        other => write!(text, "{other}")?,
    }
    Ok(())
}

fn run_shortcut((mut context, input): Cv<'_, FilterTypes>) -> ValXs<'_, Val> {
    let number = context.pop_var().as_isize().unwrap_or_default();
    native::bome(context.data().filter.shortcuts[number.unsigned_abs()].evaluate(&input))
}

/// Why some code is not a filter.
fn syntax_error(code: &str) -> String {
    let arena = Arena::default();
    let errors = Loader::new([]).load(&arena, File { code, path: () }).err();
    let (expected, rest) = match errors.as_deref() {
        Some([(_, load::Error::Lex(all))]) => (all[0].0.as_str(), all[0].1),
        Some([(_, load::Error::Parse(all))]) => (all[0].0.as_str(), all[0].1),
        _ => return "modules and imports are not supported".to_owned(),
    };
    located(code, rest, &format!("expected {expected}"))
}

/// A problem with the line and the column at which a part of the code begins.
fn located(code: &str, part: &str, problem: &str) -> String {
    let before = code
        .substr_range(part)
        .map_or(code, |range| &code[..range.start]);
    let line = before.split('\n').count();
    let column = before.chars().rev().take_while(|c| *c != '\n').count() + 1;
    format!("line {line}, column {column}: {problem}")
}

impl import::Filter for Filter {
    fn run(
        &self,
        inputs: &mut dyn Iterator<Item = String>,
        take: &mut dyn FnMut(&str) -> ControlFlow<()>,
    ) -> Result<(), String> {
        let parse = |json: String| parse_single(json.as_bytes()).map_err(|error| error.to_string());
        let inputs = RcIter::new(inputs.map(parse));
        let run = FilterData {
            filter: self,
            inputs: &inputs,
            stack_start: stack_position(),
        };
        match panic::catch_unwind(AssertUnwindSafe(|| self.run_on(&run, take))) {
            Ok(result) => result,
            Err(cause) if cause.is::<TooDeep>() => Err("its recursion is too deep".to_owned()),
            Err(cause) => panic::resume_unwind(cause),
        }
    }
}
