#!/bin/sh
# An example fault script for the programs in this directory. Use it only on a test cluster.
#
#   sh faults.sh freeze N         pause broker N (SIGSTOP)
#   sh faults.sh thaw N           resume broker N (SIGCONT)
#   sh faults.sh cut-client N     drop Kafka traffic between broker N and the client
#   sh faults.sh cut-brokers N    drop Kafka traffic between broker N and every host except the client
#   sh faults.sh cut-off N        drop Kafka traffic between broker N and every other host
#   sh faults.sh heal             remove the firewall rules that this script added
#
# Each broker must have its own Linux host or network namespace, with the nft and ss commands. The client must run on another host.
#
#   BROKER_HOSTS    the hosts of brokers 1, 2, 3 and so on, separated by spaces (required)
#   CLIENT_IP       the client's IPv4 address, as the brokers see it (required for cut-client and cut-brokers)
#   BROKER_PORT     the port of the broker listener (default: 9092)
#   KAFKA_PORTS     the ports to block, separated by commas (default: BROKER_PORT and the controller port 9093)
#   REMOTE          the command that opens a root shell, called as "$REMOTE HOST sh" (default: ssh -l root)
set -eu

fail() {
  echo "faults.sh: $1" >&2
  exit 2
}

# Runs the shell commands from standard input on a host.
run_on() {
  ${REMOTE:-ssh -l root} "$1" sh -e
}

# Sends a signal to the process that listens on the broker port.
signal() {
  run_on "$host" <<END
pid=\$(ss -Hltnp 'sport = :$port' | sed -n 's/.*pid=\([0-9]*\).*/\1/p' | head -n 1)
[ -n "\$pid" ] || { echo "faults.sh: no process listens on port $port of $host" >&2; exit 1; }
kill -$1 "\$pid"
END
}

# Drops the Kafka traffic of the peers whose address matches an nftables expression. The packets must be dropped rather than
# rejected, because a TCP reset would stop the client's retransmissions. Other ports stay open, so that SSH keeps working.
drop() {
  run_on "$host" <<END
nft -f - <<RULES
table ip kafka_faults {
  chain input {
    type filter hook input priority 0;
    iifname != "lo" ip saddr $1 tcp dport { $ports } drop
    iifname != "lo" ip saddr $1 tcp sport { $ports } drop
  }
  chain output {
    type filter hook output priority 0;
    oifname != "lo" ip daddr $1 tcp dport { $ports } drop
    oifname != "lo" ip daddr $1 tcp sport { $ports } drop
  }
}
RULES
END
}

[ -n "${BROKER_HOSTS:-}" ] || fail "set BROKER_HOSTS to the hosts of the brokers, separated by spaces"
port=${BROKER_PORT:-9092}
ports=${KAFKA_PORTS:-$port, 9093}
fault=${1:-}

case $fault in
  freeze | thaw | cut-client | cut-brokers | cut-off)
    host=$(echo "$BROKER_HOSTS" | awk -v id="${2:-}" 'id ~ /^[1-9][0-9]*$/ { print $id }')
    [ -n "$host" ] || fail "$fault needs the ID of a broker in BROKER_HOSTS, starting at 1"
    ;;
esac

case $fault in
  freeze) signal STOP ;;
  thaw) signal CONT ;;
  cut-client) drop "${CLIENT_IP:?set it to the IPv4 address of the client}" ;;
  cut-brokers) drop "!= ${CLIENT_IP:?set it to the IPv4 address of the client}" ;;
  cut-off) drop 0.0.0.0/0 ;;
  heal)
    # Adding the table first lets the deletion succeed on a host that has no rules.
    for host in $BROKER_HOSTS; do
      echo "nft 'add table ip kafka_faults; delete table ip kafka_faults'" | run_on "$host"
    done
    ;;
  *) fail "unknown fault '$fault': expected freeze, thaw, cut-client, cut-brokers, cut-off or heal" ;;
esac
