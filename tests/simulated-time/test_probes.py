"""libc behaves the same with and without the preloaded library. The probes are the C functions in `probes`."""

import re
import subprocess
from pathlib import Path

import pytest
from conftest import HERE, python, run, scenario, write

SOURCES = sorted((HERE / "probes").glob("*.c"))
PROBES = [name for source in SOURCES for name in re.findall(r"PROBE\((\w+)\)", source.read_text(encoding="utf-8"))]


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    path = tmp_path_factory.mktemp("probes") / "probe"
    options = ["-O2", "-U_FORTIFY_SOURCE", "-D_FORTIFY_SOURCE=2", "-Wall", "-Wextra", "-Werror", "-pthread", "-rdynamic"]
    subprocess.run(["gcc", *options, "-o", path, *SOURCES], check=True)
    return str(path)


@pytest.mark.parametrize("clock", ["", "--simulated-time"], ids=["real", "simulated"])
@pytest.mark.parametrize("name", PROBES)
def test_probe(program, name, clock):
    assert "the probe passed" in run(f"{clock} --seed 0 --allow idle", [program, name]).text


@pytest.mark.parametrize(("jump", "seconds"), [("-60s", 70), ("4s", 6)])
def test_a_wall_clock_deadline_follows_a_clock_jump(jump, seconds):
    file = scenario(f'services = [{{ id = "app1" }}]\nfaults = [{{ at = "3s", clock-jump = {{ process = "app1", by = "{jump}" }} }}]')
    application = python("""
        import ctypes, time
        libc, condition, mutex = ctypes.CDLL(None), (ctypes.c_long * 8)(), (ctypes.c_long * 8)()
        start, deadline = time.monotonic(), (ctypes.c_long * 2)(*divmod(time.time_ns() + 10 * 10**9, 10**9))
        libc.pthread_mutex_lock(mutex)
        libc.pthread_cond_timedwait(condition, mutex, deadline)
        print("waited", round(time.monotonic() - start), "s")
    """)
    assert f"waited {seconds} s" in run(f"{file} --simulated-time --seed 0 --duration 100s", application).text


def test_heap_addresses_are_the_same_in_every_run():
    # The garbage collector of Node.js depends on these addresses. Each run has other socket names.
    source = write("heap.c", r"""
        #include <arpa/inet.h>
        #include <stdio.h>
        #include <stdlib.h>

        int main(void) {
            struct sockaddr_in broker = {AF_INET, htons(9092), {htonl(INADDR_LOOPBACK)}};
            if (connect(socket(AF_INET, SOCK_STREAM, 0), (struct sockaddr *)&broker, sizeof broker)) return 1;
            FILE *file = fopen("addresses", "a");
            for (size_t size = 16; size <= 256; size += 16) fprintf(file, "%p ", malloc(size));
            fputc('\n', file);
        }
    """)
    subprocess.run(["gcc", "-o", "heap", source], check=True)
    # A run can change only a file that already exists.
    addresses = Path(write("addresses", ""))
    run("--simulated-time --seeds 0..100 --jobs 1 --allow idle", ["./heap"])
    lines = addresses.read_text(encoding="utf-8").splitlines()
    assert len(lines) >= 100
    assert len(set(lines)) == 1
