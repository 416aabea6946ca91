"""A consumer may run in the workers of a pre-fork server, or next to an idle main thread."""

import sys

import pytest
from conftest import HERE, PACKING, python, run

SERVERS = {
    "gunicorn": "gunicorn --workers 2 --bind 0.0.0.0:8000 --no-control-socket packer_web:wsgi",
    "gunicorn with threads": "gunicorn --workers 2 --threads 2 --reuse-port --bind [::]:8000 --no-control-socket packer_web:wsgi",
    "uvicorn": "uvicorn --workers 2 --port 8000 --lifespan off packer_web:asgi",
}


@pytest.fixture(autouse=True)
def module_path(monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(HERE / "applications"))
    monkeypatch.delenv("PORT", raising=False)


@pytest.mark.parametrize("server", SERVERS)
def test_workers_serve_requests_across_a_restart_and_the_run_repeats(server, monkeypatch):
    monkeypatch.setenv("PORT", "8000")
    options = f"{PACKING} --seed 0 --input orders=20 --inject application-killed,at=next-record,from=5s --json"
    results = [run(options, [sys.executable, "-m", *SERVERS[server].split()]) for _ in range(2)]
    assert [result.status for result in results] == [0, 0]
    [first], [second] = (result.runs for result in results)
    assert first["digest"] == second["digest"]
    assert first["real_influences"] == []
    assert [instance["starts"] for instance in first["instances"]] == [2]


def test_the_main_thread_may_inspect_its_process_and_sleep_forever():
    application = python("""
        import time, packer_web, psutil
        assert psutil.Process().memory_info().rss > 0
        time.sleep(1e9)
    """)
    assert run(f"{PACKING} --seed 0", application).status == 0
