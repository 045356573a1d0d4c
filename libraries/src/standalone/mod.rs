//! Writes a finding as one file with the adapter and the failing calls, which needs no sibcheck.
//!
//! Each language offers several forms of the file, the plainest first. They are run, and the first that fails as the
//! finding does is kept.

mod javascript;
mod python;
mod statements;

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use serde::Deserialize;
use sibcheck_base::{files, outside::Outside};

use crate::{
    adapter::{Adapter, Language},
    assertion::{Mismatch, Test, normalize},
    compiled::{AdapterCall, Argument, Machine, ResultUse},
    contract::Contract,
    finding::{CallFailure, ScriptFinding},
    host::START_TIMEOUT,
    models::compile_as,
    process::{Process, Silence},
};

/// A test that was seen to fail.
#[derive(Debug)]
pub struct StandaloneTest {
    /// Its file.
    pub path: PathBuf,
    /// The flags that its interpreter needs.
    pub flags: Vec<String>,
}

/// What a host has observed while it made the calls of a test.
#[derive(Deserialize)]
struct About {
    /// The runtime and the packages, each with its version.
    versions: Vec<String>,
    /// The functions whose results are awaited.
    awaited: Vec<String>,
    /// The functions that have changed a clock instead of returning one.
    in_place: Vec<String>,
    /// Whether anything but bytes, strings and numbers was copied.
    needs_copies: bool,
    /// The module with which Node.js loads TypeScript.
    loader: Option<String>,
}

/// All that a test is written from.
struct TestInput<'a> {
    finding: &'a ScriptFinding,
    contract: &'a Contract,
    adapter: &'a Adapter,
    /// The adapter's code.
    source: String,
    /// The folder of the test.
    folder: PathBuf,
    /// The last one fails.
    calls: Vec<AdapterCall<'a>>,
    /// The position of the call with whose result that of the last is compared.
    earlier: Option<usize>,
    about: About,
}

impl StandaloneTest {
    /// Writes the test of a finding into a folder. No test runner discovers it by its name.
    ///
    /// # Errors
    ///
    /// When it cannot be written, or does not fail as the finding does.
    pub fn write(
        finding: &ScriptFinding,
        adapter: &Adapter,
        machine: &mut dyn Machine,
        folder: &Path,
    ) -> io::Result<Self> {
        let passes = || io::Error::other("the calls did not fail in the same way outside sibcheck");
        let contract = machine.contract().clone();
        let (calls, earlier) = needed_calls(finding, &contract, machine);
        let source = files::read(&adapter.path, files::FileKind::Plan)?;
        machine.seed(finding.script.seed);
        let case = TestInput {
            finding,
            contract: &contract,
            adapter,
            source: String::from_utf8_lossy(&source).replace("\r\n", "\n"),
            folder: folder.canonicalize()?,
            about: observe(
                &calls[..calls.len() - usize::from(!finding.is_violation())],
                machine,
            )
            .ok_or_else(passes)?,
            calls,
            earlier,
        };
        let (name, forms) = match Language::of(&adapter.path) {
            Some(Language::Python) => python::forms(&case),
            _ => javascript::forms(&case),
        };
        let test = Self {
            path: folder.join(name),
            flags: case
                .about
                .loader
                .iter()
                .map(|loader| format!("--import={loader}"))
                .collect(),
        };
        for form in forms {
            files::write(&test.path, |out| out.write_all(form.as_bytes()))?;
            if test.fails_like(finding, adapter)? {
                return Ok(test);
            }
        }
        fs::remove_file(&test.path)?;
        Err(passes())
    }

    fn fails_like(&self, finding: &ScriptFinding, adapter: &Adapter) -> io::Result<bool> {
        let mut adapter = adapter.clone();
        adapter
            .env
            .insert("PYTHONDONTWRITEBYTECODE".to_owned(), "1".to_owned());
        let timeout = if finding.is_hang() {
            adapter.timeout
        } else {
            START_TIMEOUT
        };
        let mut process =
            Process::spawn(&adapter, &adapter.command(self.flags.clone(), &self.path)?)?;
        let silence = process
            .exchange(&[], timeout)
            .map_err(io::Error::other)?
            .err()
            .unwrap_or(Silence::Exit);
        let output = String::from_utf8_lossy(&process.stderr_tail).into_owned();
        let end = process.terminate(silence, timeout);
        Ok(match &finding.failure.1 {
            CallFailure::Mismatch(mismatch) => output
                .lines()
                .any(|line| line.starts_with("AssertionError") && line.contains(mismatch.law)),
            // The rest of a message may hold addresses and random ids.
            CallFailure::Crash(crash) if crash.origin.is_some() => output.contains(
                crash
                    .message
                    .split(|c: char| c.is_numeric() || "<\n".contains(c))
                    .next()
                    .unwrap_or_default(),
            ),
            CallFailure::Crash(crash) => end.message == crash.message,
        })
    }
}

/// The calls up to the failing one, and the position of that with which it is compared. Other reads are left out, unless
/// they have an effect that the failure needs.
fn needed_calls<'c>(
    finding: &ScriptFinding,
    contract: &'c Contract,
    machine: &mut dyn Machine,
) -> (Vec<AdapterCall<'c>>, Option<usize>) {
    let (last, failure) = &finding.failure;
    let mut compiled =
        compile_as(&finding.script, contract, finding.is_sparse).resolved(&finding.results);
    compiled.calls.truncate(last + 1);
    let compared = match failure {
        CallFailure::Mismatch(Mismatch {
            test: Test::SameAs(at) | Test::SameOrder(at, _),
            ..
        }) => Some(*at),
        _ => None,
    };
    let earlier = compared.map(|at| compiled.assertions[at].0);
    let is_needed = |at: &usize| {
        compiled.calls[*at].target != ResultUse::Report || at == last || Some(*at) == earlier
    };
    let short: Vec<_> = (0..=*last)
        .filter(is_needed)
        .map(|at| compiled.calls[at].clone())
        .collect();
    machine.seed(finding.script.seed);
    let mut execution = machine
        .execute(&short, finding.is_hang())
        .unwrap_or_default();
    for result in &mut execution.results {
        normalize(contract, compiled.calls[*last].function, result);
    }
    let fails = match failure {
        CallFailure::Mismatch(_) => execution.results.iter().eq(compared
            .map(|at| &finding.results[at])
            .into_iter()
            .chain(finding.results.last())),
        CallFailure::Crash(crash) => execution
            .crash
            .is_some_and(|again| again.message == crash.message),
    };
    if fails {
        (short, earlier.map(|at| (0..at).filter(is_needed).count()))
    } else {
        (compiled.calls, earlier)
    }
}

/// Makes calls that return, and asks the host about them.
fn observe(calls: &[AdapterCall<'_>], machine: &mut dyn Machine) -> Option<About> {
    let copied = calls.iter().filter_map(|call| match call.target {
        ResultUse::Store(variable) if call.function == "copy" => Some(variable),
        _ => None,
    });
    let about = AdapterCall::new(
        "__about__",
        ResultUse::Report,
        &[Argument::List {
            variables: copied.collect(),
        }],
    );
    let mut execution = machine.execute(&[calls, &[about]].concat(), false).ok()?;
    About::deserialize(execution.results.pop()?).ok()
}

impl TestInput<'_> {
    /// The comment at the top. The headline is its third line, since Python looks for an encoding in the first two.
    fn header(&self, mark: &str) -> String {
        let option = self.finding.permitted_by.as_ref().map(|option| {
            format!("{mark} That is no bug if the library promises only {option}.\n")
        });
        format!(
            "{mark} Found by sibcheck. This file fails with {}.\n{mark}\n{mark} {}\n",
            Outside(self.about.versions.join(", ")),
            self.finding.headline()
        ) + &option.unwrap_or_default()
    }

    /// The way from the test's folder to a file or folder.
    fn path_to(&self, path: &Path) -> String {
        let path = Path::new(".").join(path).canonicalize().unwrap_or_default();
        let common = path
            .iter()
            .zip(&self.folder)
            .take_while(|(a, b)| a == b)
            .count();
        let up = self.folder.iter().skip(common).map(|_| "..".as_ref());
        up.chain(path.iter().skip(common))
            .collect::<PathBuf>()
            .to_string_lossy()
            .into_owned()
    }

    const fn mismatch(&self) -> Option<&Mismatch> {
        match &self.finding.failure.1 {
            CallFailure::Mismatch(mismatch) => Some(mismatch),
            CallFailure::Crash(_) => None,
        }
    }

    fn is_awaited(&self, function: &str) -> bool {
        self.about.awaited.iter().any(|name| name == function)
    }
}
