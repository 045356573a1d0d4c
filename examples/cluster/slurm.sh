#!/bin/sh
#SBATCH --job-name=sibcheck
#SBATCH --time=40
#
# One shard of a search. Submit it from the folder of sibcheck.toml, on a file system that all workers share:
#     sbatch --array=1-20 slurm.sh --profile sibcheck.toml --for 30m
# To run one shard again:
#     SHARD=7/20 sbatch --array=7 slurm.sh --profile sibcheck.toml --for 30m
set -eu
results=shards/$SLURM_ARRAY_JOB_ID/$SLURM_ARRAY_TASK_ID
mkdir -p "$results"
# Without exec, SIGTERM would end the shell, and with it the job, before sibcheck has written its report.
exec sibcheck fuzz --shard "${SHARD:-auto}" --results "$results" --format json --output "$results/report.json" "$@"
