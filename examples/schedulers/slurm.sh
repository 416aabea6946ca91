#!/bin/sh
# Runs one shard of a search in each task of a Slurm job array:
#
#     sbatch --wait slurm.sh outage.toml --seeds 0..40000
#     tribunal merge part-*.jsonl
#
# Submit the job from a directory that all nodes share, with `tribunal` on the path. The array must
# start at 0 and have no gaps. To resume a search, submit the whole array again.
#
#SBATCH --job-name=tribunal
#SBATCH --array=0-15
#SBATCH --cpus-per-task=8
#SBATCH --requeue
#SBATCH --output=part-%a.log
#SBATCH --open-mode=append

# With `exec`, the search receives the task's signals. With --defer-verdict, the task succeeds only
# if its shard is complete, and `tribunal merge` reports the failed seeds.
exec tribunal explore "$@" --jobs "$SLURM_CPUS_PER_TASK" \
  --shard "$SLURM_ARRAY_TASK_ID/$SLURM_ARRAY_TASK_COUNT" \
  --results "part-$SLURM_ARRAY_TASK_ID.jsonl" --defer-verdict
