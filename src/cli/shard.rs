//! Parses `--shard`, whose value `auto` takes the shard from the variables of a cluster scheduler.

use std::env;

use sibcheck_campaign::Shard;

/// The part of the help of `--shard` that all commands share.
pub(super) const HELP: &str = "`auto` reads K and N from a Slurm job array or GitLab's parallel jobs. In an indexed Job of \
    Kubernetes, write `auto/N`. `sibcheck merge` combines the JSON reports of the shards";

const SLURM_INDEX: &str = "SLURM_ARRAY_TASK_ID";
const GITLAB_INDEX: &str = "CI_NODE_INDEX";
const KUBERNETES_INDEX: &str = "JOB_COMPLETION_INDEX";

/// Parses `K/N`, `auto` or `auto/N`.
pub(super) fn parse(text: &str) -> Result<Shard, String> {
    let invalid =
        || "write K/N, as in 1/3 for the first of three shards, or auto, or auto/N".to_owned();
    if text == "auto" {
        return from_scheduler(None);
    }
    match text.strip_prefix("auto/") {
        Some(count) => from_scheduler(Some(count.parse().map_err(|_| invalid())?)),
        None => text.parse().map_err(|_| invalid()),
    }
}

/// Returns the shard of this process. `given` is the number of shards on the command line.
fn from_scheduler(given_count: Option<u32>) -> Result<Shard, String> {
    let mut index_variables = vec![SLURM_INDEX, GITLAB_INDEX, KUBERNETES_INDEX];
    index_variables.retain(|name| env::var_os(name).is_some_and(|value| !value.is_empty()));
    let (number, count) = match index_variables[..] {
        [SLURM_INDEX] => slurm_task()?,
        [GITLAB_INDEX] => (env_number(GITLAB_INDEX)?, env_number("CI_NODE_TOTAL")?),
        [KUBERNETES_INDEX] => (
            env_number(KUBERNETES_INDEX)?.saturating_add(1),
            given_count.ok_or("Kubernetes does not pass the number of shards; write --shard auto/N, where N is the Job's completions")?,
        ),
        [] => {
            return Err(format!(
                "none of {SLURM_INDEX}, {GITLAB_INDEX} and {KUBERNETES_INDEX} is set; run this in a Slurm job array, a \
                 parallel GitLab job or an indexed Kubernetes Job, or write --shard K/N"
            ));
        }
        _ => {
            return Err(format!(
                "{} are set by different schedulers; unset all but one, or write --shard K/N",
                index_variables.join(" and ")
            ));
        }
    };
    if given_count.is_some_and(|given_count| given_count != count) {
        return Err(format!(
            "the scheduler's number of shards is {count}; write --shard auto, or --shard K/N to rerun one shard"
        ));
    }
    format!("{number}/{count}").parse().map_err(|_| {
        format!("{} gives shard {number}, which is not between 1 and {count}; correct the number of shards", index_variables[0])
    })
}

/// Returns the position of this task in its Slurm array, from 1, and the size of the array.
fn slurm_task() -> Result<(u32, u32), String> {
    let count = env_number("SLURM_ARRAY_TASK_COUNT")?;
    let first = env_number("SLURM_ARRAY_TASK_MIN")?;
    let last = env_number("SLURM_ARRAY_TASK_MAX")?;
    let step = env_number("SLURM_ARRAY_TASK_STEP")?;
    let position = |index: u32| index.checked_sub(first)?.checked_div(step)?.checked_add(1);
    match position(env_number(SLURM_INDEX)?) {
        Some(number) if position(last) == Some(count) => Ok((number, count)),
        // A task cannot know its position in a list such as 1,2,9.
        _ => Err(
            "the job array is not one range; submit it with --array=1-N, or write --shard K/N"
                .to_owned(),
        ),
    }
}

/// Returns the number in an environment variable.
fn env_number(name: &str) -> Result<u32, String> {
    let number = env::var(name).ok().and_then(|value| value.parse().ok());
    number.ok_or_else(|| format!("{name} is not set to a whole number; pass it on from the scheduler, or write --shard K/N"))
}
