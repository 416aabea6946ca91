#!/usr/bin/env bash
# benches/waits.sh PROGRAM REFERENCE [PATTERN]: compares the CPU time of the things that a user waits for in two builds.
# The builds take turns. PATTERN selects the rows by their names.
set -euo pipefail
program=$(realpath "${1:?name the program to measure}")
reference=$(realpath "${2:?name the program to compare it with}")
pattern=${3:-}
directory=$(mktemp -d)
trap 'rm -r "$directory"' EXIT
cd "$directory"
export TRIBUNAL_PROGRESS=$directory/progress TIMEFORMAT='%U %S'

# The home screen needs a terminal. It uses no CPU while it waits to be stopped.
home() { script --quiet --command "stty rows 24 cols 80; timeout --foreground -s KILL 2 $(printf %q "$1")" /dev/null </dev/null; }
list() { "$1" --list scenarios; }
book() { "$1" book --search lag; }
lesson() { "$1" watch 06-lost-ack --snapshot 80x24; }
search() { "$1" explore safe-settings --seeds 100..200 --jobs 1; }
shrink() { "$1" shrink safe-settings --seed 7 --set producer.shop.acks=1; }

for wait in home list book lesson search shrink; do
  [[ $wait =~ $pattern ]] || continue
  for _ in 1 2 3; do
    for build in "$program" "$reference"; do
      { time "$wait" "$build" >/dev/null 2>&1 || true; } 2>&1
    done
  done | paste - - | awk -v name="$wait" '{ own += $1 + $2; other += $3 + $4 }
    END { printf "%-7s %5.2f s / %5.2f s = %.2f\n", name, own / NR, other / NR, own / other }'
done
