//! The released interface of reports. Its types cannot grow, so it is a frozen copy that converts to those of
//! `sibcheck-reports`.

#![allow(missing_docs, reason = "the originals are documented")]

use std::{path::PathBuf, time::Duration};

use sibcheck_campaign::{Limits, Shard, Tally};
use sibcheck_checkers::{Invariant, Outcome};
use sibcheck_reports::{
    self as current,
    cases::Judged,
    exit::{Exit, Failure},
};
pub use sibcheck_reports::{
    Canvas, Found, Judgement, Merged, Oddity, Page, ProgramFigures, Proof, SCHEMA_VERSION, Source,
    Verified, conform, json, merge,
};
use sibcheck_simulator::{plans::Shape, simulation::FaultName};
use sibcheck_stores::StoreName;

use crate::{corpus::Saved, interrupt::EndSignal};

#[derive(Debug)]
pub struct Report {
    pub seed: u64,
    pub command: String,
    pub threads: usize,
    pub checked: Vec<Checked>,
    pub interrupted: Option<EndSignal>,
    pub shard: Shard,
}

impl Report {
    fn current(&self) -> current::Report {
        current::Report {
            seed: self.seed,
            command: self.command.clone(),
            threads: self.threads,
            checked: self.checked.iter().map(Checked::current).collect(),
            interrupted: self.interrupted,
            shard: self.shard,
            ..current::Report::default()
        }
    }

    pub fn exit(&self) -> Exit {
        self.current().exit()
    }
}

#[derive(Debug)]
pub struct Checked {
    pub store: Option<StoreName>,
    pub shape: Shape,
    pub runs: u64,
    pub tally: Tally,
    pub elapsed: Duration,
    pub saved_first: Option<Result<PathBuf, String>>,
    pub program: Option<ProgramFigures>,
    pub proof: Option<Proof>,
    pub asked: Vec<FaultName>,
    pub limits: Limits,
}

macro_rules! forward {
    ($($method:ident -> $result:ty),*) => {
        $(pub fn $method(&self) -> $result {
            self.current().$method()
        })*
    };
}

impl Checked {
    fn current(&self) -> current::Checked {
        current::Checked {
            store: self.store.map(Into::into),
            shape: self.shape.clone(),
            runs: self.runs,
            tally: self.tally.clone(),
            elapsed: self.elapsed,
            saved_first: self.saved_first.clone(),
            program: self.program.clone(),
            proof: self.proof.clone(),
            asked: self.asked.clone(),
            limits: self.limits,
            basis: current::Basis::default(),
        }
    }

    forward!(
        subject -> String, claim_because -> Option<String>, failed -> bool, outcome -> Outcome,
        untested -> Vec<String>, advice -> Option<String>, exceeded -> Vec<String>, speed -> f64
    );

    pub fn tested(&self) -> impl Iterator<Item = (Invariant, u64)> {
        let tested: Vec<_> = self.current().tested().collect();
        tested.into_iter()
    }

    pub fn interrupted_after(&self, report: &Report) -> Option<u64> {
        self.current().interrupted_after(&report.current())
    }
}

#[derive(Debug, Default)]
pub struct Replayed {
    pub judged: Vec<(Saved, Judged)>,
    pub unreadable: Vec<(PathBuf, Failure)>,
    pub shard: Shard,
}

impl Replayed {
    fn current(&self) -> current::Replayed {
        let cases = self.judged.iter().cloned();
        current::Replayed {
            scripts: [].into(),
            runs: [].into(),
            has_random_addresses: false,
            has_fallen_back: false,
            has_passed_in_real_time: false,
            judged: cases.map(|(case, judged)| (case.into(), judged)).collect(),
            unreadable: self.unreadable.clone(),
            shard: self.shard,
        }
    }

    forward!(exit -> Exit);
}

#[derive(Clone, Copy, Debug)]
pub enum ReportContent<'a> {
    Check(&'a Report),
    Conform(&'a conform::Report),
    Replay(&'a Replayed),
    Verify(&'a Verified),
    Failure(&'a Failure),
}

pub trait Writer {
    fn draw(&mut self, _canvas: Canvas) {}
    fn tell(&mut self, content: ReportContent<'_>) -> String;
    fn end(&mut self) -> String;
}

struct Adapter(Box<dyn current::Writer>);

impl Writer for Adapter {
    fn draw(&mut self, canvas: Canvas) {
        self.0.draw(canvas);
    }

    fn tell(&mut self, content: ReportContent<'_>) -> String {
        use current::ReportContent::{Check, Conform, Failure, Replay, Verify};
        match content {
            ReportContent::Check(report) => self.0.add(Check(&report.current())),
            ReportContent::Conform(report) => self.0.add(Conform(report)),
            ReportContent::Replay(replayed) => self.0.add(Replay(&replayed.current())),
            ReportContent::Verify(verified) => self.0.add(Verify(verified, &[])),
            ReportContent::Failure(failure) => self.0.add(Failure(failure)),
        }
    }

    fn end(&mut self) -> String {
        self.0.end()
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Format {
    pub name: &'static str,
    pub about: &'static str,
    pub writer: fn(Page) -> Box<dyn Writer>,
}

impl Format {
    const fn at<const INDEX: usize>() -> Self {
        Self {
            name: current::FORMATS[INDEX].name,
            about: current::FORMATS[INDEX].about,
            writer: |page| Box::new(Adapter((current::FORMATS[INDEX].writer)(page))),
        }
    }

    pub fn write(&self, page: Page, content: ReportContent<'_>) -> String {
        let mut writer = (self.writer)(page);
        writer.tell(content) + &writer.end()
    }

    pub fn named(name: &str) -> Option<&'static Self> {
        FORMATS.iter().find(|format| format.name == name)
    }
}

pub const FORMATS: &[Format] = &[
    Format::at::<0>(),
    Format::at::<1>(),
    Format::at::<2>(),
    Format::at::<3>(),
    Format::at::<4>(),
    Format::at::<5>(),
    Format::at::<6>(),
];
