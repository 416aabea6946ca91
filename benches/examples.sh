#!/usr/bin/env bash
# benches/examples.sh PROGRAM: measures the CPU time of failing searches of the scenario that `tribunal new` writes. Each row has the time
# of the example alone, and of the whole search next to the same search without the unsafe setting.
set -euo pipefail
program=$(realpath "${1:?name the program to measure}")
directory=$(mktemp -d)
trap 'rm -r "$directory"' EXIT
cd "$directory"
"$program" new shop >/dev/null
TIMEFORMAT='%U %S'

# Prints the median CPU time of three runs of the program, and leaves the output in the file `printed`.
measure() {
  for _ in 1 2 3; do
    { time "$program" "$@" >printed 2>&1 || true; } 2>&1
  done | awk '{ print $1 + $2 }' | sort -n | sed -n 2p
}

while read -r guarantee setting; do
  passing=$(measure explore shop.toml --require "$guarantee")
  failing=$(measure explore shop.toml --require "$guarantee" --set "$setting")
  read -ra run < <(sed -n 's/^  Seed  *tribunal run //p' printed)
  echo "$(measure shrink "${run[@]}") $failing $passing $guarantee $setting"
done <<'CASES' | sort -n | awk '{ printf "example %.2f s, search %.2f s / %.2f s = %.2f  %s, %s\n", $1, $2, $3, $2 / $3, $4, $5 }'
acknowledged-records-survive producer.checkout.acks=1
acknowledged-records-survive producer.checkout.acks=0
acknowledged-records-survive topic.orders.replication-factor=1
stored-once producer.checkout.enable.idempotence=false
order-per-key producer.checkout.enable.idempotence=false
at-least-once consumer.warehouse.auto.offset.reset=latest
at-least-once producer.checkout.acks=1
CASES
