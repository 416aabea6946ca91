"""Measures simulated time. Run it with `.ci/simulated-time PROGRAM measure pairs|speed|memory`."""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
APPLICATIONS = ROOT / "tests/simulated-time/applications"
PACKER = [sys.executable, str(ROOT / "examples/application/supervised/packer.py")]
TEST = [os.environ["TRIBUNAL_PROGRAM"], "test", "--instances", "2", "--each", "orders=parcels", "--allow", "reprocessed", "--json"]
# The long outage `cluster-down` is omitted, because it would take most of the time.
OUTAGES = (
    "standard,failed-write,member-evicted,repeated-rebalances,application-killed,application-stopped,application-paused,instance-joins"
)
KILL = ["--inject", "application-killed,at=next-record,from=6s"]
PAIRS = {"confluent-kafka": 500, "aiokafka": 200, "java": 30, "kafkajs": 30}


def packer(client: str) -> list[str]:
    if client == "java":
        subprocess.run(["javac", "-d", "classes", APPLICATIONS / "Packer.java"], check=True)
        return ["java", "-cp", f"classes:{os.environ['CLASSPATH']}", "Packer"]
    if client == "kafkajs":
        return ["node", str(APPLICATIONS / "packer.cjs")]
    return PACKER if client == "confluent-kafka" else [sys.executable, str(APPLICATIONS / f"packer_{client}.py")]


def measure_pairs(client: str, seeds: range) -> None:
    """Runs the same seeds in two searches at once, each with as many jobs as there are cores, and compares each pair of runs."""
    options = ["--simulated-time", "--restart-on-failure", "--input", "orders=30", "--input-time", "3s", "--outages", OUTAGES]
    command = [*TEST, *options, "--seeds", f"{seeds.start}..{seeds.stop}", "--", *packer(client)]
    with open("first", "w+", encoding="utf-8") as first, open("second", "w+", encoding="utf-8") as second:
        for search in [subprocess.Popen(command, stdout=file) for file in (first, second)]:
            search.wait()
    ours, theirs = (
        {run["seed"]: (run["digest"], run["instances"], run["verdict"]) for run in map(json.loads, lines) if "digest" in run}
        for lines in (Path(name).read_text(encoding="utf-8").splitlines() for name in ("first", "second"))
    )
    different = [seed for seed in seeds if seed not in ours or ours[seed] != theirs.get(seed)]
    distinct = len({digest for digest, _, _ in ours.values()})
    print(f"{client}: {len(seeds) - len(different)} of {len(seeds)} pairs identical, {distinct} distinct runs; different seeds: {different}")


class Cost(NamedTuple):
    """The resources that Tribunal and the application used together."""

    seconds: float
    cpu_seconds: float
    peak_kilobytes: int


def run(*options: str) -> Cost:
    start = time.monotonic()
    process = subprocess.Popen([*TEST, *KILL, *options, "--", *PACKER], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    _, status, usage = os.wait4(process.pid, 0)
    if status != 0:
        sys.exit("The test failed.")
    return Cost(time.monotonic() - start, usage.ru_utime + usage.ru_stime, usage.ru_maxrss)


def measure_speed() -> None:
    """Kills one of two packers, so that the group waits for its session timeout of 45 s."""
    real = run().seconds
    costs = [run("--simulated-time", "--seed", str(seed)) for seed in range(9)]
    simulated = statistics.median(cost.seconds for cost in costs)
    cpu = statistics.median(cost.cpu_seconds for cost in costs)
    print(f"real time {real:.1f} s, simulated time {simulated:.2f} s (median of 9), {real / simulated:.0f} times faster")
    print(f"CPU time {cpu:.2f} s, {real / cpu:.0f} times less than real time; load average {os.getloadavg()[0]:.1f}")


def measure_memory() -> None:
    for count in (10, 100):
        print(f"{count} seeds: {run('--simulated-time', '--seeds', f'0..{count}').peak_kilobytes // 1024} MB")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("what", choices=["pairs", "speed", "memory"])
    parser.add_argument("--client", choices=list(PAIRS), help="measure the pairs of this client only")
    parser.add_argument("--count", type=int, help="the number of pairs")
    parser.add_argument("--first", type=int, default=0, help="the seed of the first pair")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        if arguments.what == "pairs":
            for client in [arguments.client] if arguments.client else PAIRS:
                measure_pairs(client, range(arguments.first, arguments.first + (arguments.count or PAIRS[client])))
        elif arguments.what == "speed":
            measure_speed()
        else:
            measure_memory()


main()
