"""An application may keep its state in SQLite, or in a real server that the user names."""

import glob
import os
import shutil
import socket
import subprocess
import sys
import tempfile

import pytest
from conftest import HERE, python, run, write

LEDGER = [sys.executable, str(HERE / "applications/ledger.py")]
COUNTING = "--simulated-time --input orders=30 --topic totals:1 --expect totals=totals.txt"


@pytest.fixture(autouse=True)
def expected_total(working_directory):
    write("totals.txt", "orders=30\n")


@pytest.fixture(scope="module")
def postgresql_port():
    """Starts Debian's PostgreSQL on a free loopback port. PostgreSQL refuses to run as root."""
    programs = max(glob.glob("/usr/lib/postgresql/*/bin"))
    user = "postgres" if os.geteuid() == 0 else None
    with socket.create_server(("127.0.0.1", 0)) as reservation:
        port = reservation.getsockname()[1]
    with tempfile.TemporaryDirectory() as directory:
        if user:
            shutil.chown(directory, user)

        def call(program, *arguments):
            subprocess.run([f"{programs}/{program}", "-D", "data", *arguments], user=user, cwd=directory, check=True, timeout=120)

        call("initdb", "--no-sync", "--auth=trust", "--username=ledger")
        call("pg_ctl", "-l", "log", "-o", f"-h 127.0.0.1 -p {port} -k {directory} -F", "start")
        yield port
        call("pg_ctl", "-m", "immediate", "stop")


def test_sqlite_survives_a_crash_and_each_seed_starts_empty():
    options = f"{COUNTING} --inject application-killed,at=before-commit,from=3s --seeds 0..2 --json"
    assert run(options, LEDGER).status == 0
    careless = run(options, [*LEDGER, "careless"])
    assert [(one["repeats"], "31 instead of 30" in one["expected"][0]["instead"]) for one in careless.runs] == [(True, True)] * 2


@pytest.mark.parametrize(("test", "status"), [("-n", 0), ("-d", 1)])
def test_a_command_verifies_the_state_directory(test, status):
    write("verify.sh", f'echo "the state is wrong"; test {test} "$(ls "$TRIBUNAL_STATE_DIR")"')
    result = run(f"{COUNTING} --verify 'sh verify.sh'", LEDGER)
    assert (result.status, "the --verify command exited with status 1: the state is wrong" in result.text) == (status, status == 1)


def test_a_connection_that_the_user_has_not_named_is_refused(postgresql_port):
    command = [*LEDGER, f"postgresql://ledger@127.0.0.1:{postgresql_port}/postgres"]
    for options in ("", f"--allow-connection 127.0.0.1:{postgresql_port + 1}"):
        result = run(f"{COUNTING} {options}", command)
        assert result.status == 1
        assert f"--allow-connection 127.0.0.1:{postgresql_port}" in result.text


def test_a_named_connection_passes_through_while_the_clock_stands_still(postgresql_port):
    uri, allowed = f"postgresql://ledger@127.0.0.1:{postgresql_port}/postgres", f"--allow-connection 127.0.0.1:{postgresql_port}"
    result = run(f"{COUNTING} {allowed}", [*LEDGER, uri])
    assert result.status == 0
    assert "so the run may not repeat" in result.text
    slow_query = f"""
import time, psycopg
database, start = psycopg.connect({uri!r}), time.monotonic()
database.execute("SELECT pg_sleep(0.5)")
print("the query took", round(time.monotonic() - start, 1))"""
    assert "the query took 0.0" in run(f"--simulated-time {allowed}", [sys.executable, "-c", slow_query]).text


@pytest.mark.parametrize("style", ["blocking", "polling", "reader_thread"])
def test_a_completed_query_does_not_pause_the_clock_again(postgresql_port, style):
    """If each query waited for the response timeout of 2 s, the run would take more than three times its timeout."""
    application = python(f"""
        import queue, select, threading, time, psycopg
        database = psycopg.connect("postgresql://ledger@127.0.0.1:{postgresql_port}/postgres", autocommit=True)
        database.execute("CREATE TEMPORARY TABLE orders (id INTEGER)")
        connection, responses, INSERT = database.pgconn, queue.Queue(), b"INSERT INTO orders VALUES (1)"

        def receive():
            while connection.is_busy():
                connection.consume_input()
            while connection.get_result():
                pass

        def read_responses():
            while select.select([connection.socket], [], []):
                responses.put(receive())

        def blocking():
            database.execute(INSERT)

        def polling():
            connection.send_query(INSERT)
            receive()

        def reader_thread():
            connection.send_query(INSERT)
            responses.get()

        if {style} is reader_thread:
            threading.Thread(target=read_responses, daemon=True).start()
        for _ in range(200):
            {style}()
            time.sleep(0.01)
        print("inserted every row")
    """)
    result = run(f"--simulated-time --timeout 120 --allow-connection 127.0.0.1:{postgresql_port}", application)
    assert "app1 | inserted every row" in result.text
