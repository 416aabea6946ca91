#!/usr/bin/env bash
# benches/first-search.sh PROGRAM REFERENCE: compares the CPU time of a newcomer's first two commands with that of
# `explore safe-settings --seeds 0..100` in another build. The two sides take turns, five times each.
set -euo pipefail
program=$(realpath "${1:?name the program to measure}")
reference=$(realpath "${2:?name the program to compare it with}")
directory=$(mktemp -d)
trap 'rm -r "$directory"' EXIT
cd "$directory"

first_search() {
  rm -f shop.toml
  "$program" new shop
  "$program" explore shop.toml --require acknowledged-records-survive --require order-per-key
}

TIMEFORMAT='%U %S'
for _ in 1 2 3 4 5; do
  { time first_search >/dev/null 2>&1; } 2>>own
  { time "$reference" explore safe-settings --seeds 0..100 >/dev/null 2>&1; } 2>>other
done
paste own other | awk '{ own += $1 + $2; other += $3 + $4 } END { printf "%.2f s / %.2f s = %.2f\n", own / NR, other / NR, own / other }'
