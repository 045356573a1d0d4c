//! Makes the runs of a campaign, shows its progress, and follows up what it finds.

use std::{path::PathBuf, time::Duration};

use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_campaign::{CampaignOn, Effort, Purpose, RunError, Subject, TimeBudget};
use sibcheck_reports::{Checked, Proof};

use super::{
    check_flags::Arguments,
    faults::asked_by_name,
    output::Progress,
    results::{Sightings, save},
    sighting::{Handling, follow_up},
    signals::Listening,
};

/// What came of a campaign apart from its statistics.
pub(super) struct Conducted {
    /// How long it took, without shrinking.
    elapsed: Duration,
    /// The first finding.
    proof: Option<Proof>,
    /// If the first run was to be saved: its folder, or why saving failed.
    saved_first: Option<Result<PathBuf, String>>,
    /// The error of the operating system that ended it, if any.
    pub(super) refused: Option<String>,
    /// Whether nothing was found and nothing ended it early.
    pub(super) held: bool,
}

/// Makes the runs, in their share of the usual time, and shows their progress under this name.
pub(super) fn conduct<S: Subject>(
    campaign: &mut CampaignOn<'_, S>,
    (name, allowance): (&str, TimeBudget),
    arguments: &Arguments,
    listening: &Listening,
) -> Conducted {
    let interrupt = &listening.interrupt;
    let watch = Stopwatch::start();
    let mut progress = Progress::new(name, 0);
    let end = campaign.run_within(allowance, interrupt, |done, all| {
        progress.expect(all);
        progress.tell(done);
        true
    });
    let elapsed = watch.elapsed();
    progress.end();
    let (sighting, refused) = match end {
        Ok(sighting) => (sighting, None),
        Err(RunError::Interrupted) => (None, None),
        Err(RunError::Machine(why)) => (None, Some(why)),
    };
    let shortened = allowance
        .shrink_time_limit()
        .filter(|_| campaign.effort == Effort::Usual || arguments.steady_for.is_some())
        .filter(|_| !campaign.subject.has_long_runs());
    let handling = Handling {
        results: &arguments.results,
        shrink_for: arguments.shrink_for.map(Into::into).or(shortened),
    };
    let proof = sighting.map(|found| follow_up(campaign.subject, handling, listening, found));
    let held = proof.is_none() && refused.is_none() && !interrupt.is_raised();
    Conducted {
        elapsed,
        saved_first: (arguments.save_first && held).then(|| save_first(campaign, arguments)),
        proof,
        refused,
        held,
    }
}

/// Runs the first plan of the lowest rung again and saves it.
fn save_first<S: Subject>(
    campaign: &CampaignOn<'_, S>,
    arguments: &Arguments,
) -> Result<PathBuf, String> {
    let plan = campaign.plan(0, campaign.seed);
    match campaign.subject.run(&plan, Purpose::Repeat) {
        Ok(observed) => {
            let found = Sightings::of_one(&plan, &plan, &observed);
            save(
                &arguments.results,
                (campaign.subject.built_in(), campaign.seed),
                &found,
            )
        }
        Err(error) => Err(error.to_string()),
    }
}

impl Conducted {
    /// The results for the report, without the figures of a program.
    pub(super) fn checked<S: Subject>(
        self,
        campaign: &CampaignOn<'_, S>,
        arguments: &Arguments,
    ) -> Checked {
        Checked {
            saved_first: self.saved_first,
            proof: self.proof,
            ..summarize(campaign, self.elapsed, arguments)
        }
    }
}

/// The statistics of a campaign for the report, without its finding and the figures of a program.
pub(super) fn summarize<S: Subject>(
    campaign: &CampaignOn<'_, S>,
    elapsed: Duration,
    arguments: &Arguments,
) -> Checked {
    let store = campaign.subject.built_in();
    let asked = store.map(|_| asked_by_name(&arguments.faults));
    Checked {
        store,
        shape: campaign.shape.clone(),
        runs: campaign.rungs.iter().map(|rung| rung.planned).sum(),
        tally: campaign.tally.clone(),
        elapsed,
        saved_first: None,
        program: None,
        proof: None,
        // The rungs of a program tell which of its faults had no effect.
        asked: asked.unwrap_or_default(),
        limits: arguments.limits.unwrap_or_default(),
    }
}
