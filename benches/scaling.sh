#!/usr/bin/env bash
# benches/scaling.sh PROGRAM [PATTERN]: prints how the CPU time and the peak memory of a run grow when one of its quantities is
# multiplied by ten. PATTERN selects the rows by their names. The script needs GNU time.
set -euo pipefail
program=$(realpath "${1:?name the program to measure}")
pattern=${2:-}
directory=$(mktemp -d)
trap 'rm -r "$directory"' EXIT
cd "$directory"

# measure PARTITIONS CONSUMERS RATE SECONDS PROTOCOL: prints the CPU time and the memory in MB.
measure() {
  cat >run.toml <<TOML
name = "scaling"
duration = "$4s"
# As in Kafka, a classic group cannot rebalance if its metadata exceeds this size.
cluster = { brokers = 3, config = { "message.max.bytes" = 10485760 } }
topics = [{ name = "orders", partitions = $1, replication-factor = 3 }]
producers = [{ id = "shop", topic = "orders", load = { rate = $3, from = "5s", keys = 1000 } }]
consumers = [{ id = "packer", count = $2, group = "packers", topics = ["orders"], config = { "group.protocol" = "$5", "auto.offset.reset" = "earliest" } }]
TOML
  command time --output usage --format '%U %S %M' "$program" run run.toml --quiet >report || { cat report >&2 && return 1; }
  awk '{ print $1 + $2, $3 / 1000 }' usage
}

# compare NAME SMALL LARGE
compare() {
  [[ $1 =~ $pattern ]] || return 0
  read -ra small <<<"$2"
  read -ra large <<<"$3"
  { measure "${small[@]}" && measure "${large[@]}"; } | paste -d' ' - - | awk -v name="$1" \
    '{ printf "%-24s %6.2f s to %6.2f s (%4.1f times), %4d MB to %4d MB (%4.1f times)\n", name, $1, $3, $3 / $1, $2, $4, $4 / $2 }'
}

compare partitions "1000 3 100 30 classic" "10000 3 100 30 classic"
compare records "6 3 1000 30 classic" "6 3 10000 30 classic"
compare duration "6 3 100 300 classic" "6 3 100 3000 classic"
for protocol in classic consumer; do
  compare "100 members, $protocol" "100 100 100 30 $protocol" "100 1000 100 30 $protocol"
  compare "1,000 members, $protocol" "100 1000 100 30 $protocol" "100 10000 100 30 $protocol"
done
