"""Work that is repeated after an abort is no retry, and a hang in the client library is named."""

import sys

from conftest import HERE, run

PACKER = [sys.executable, str(HERE / "applications/transactional_packer.py")]
PACKING = "--simulated-time --topic orders:1 --topic parcels:1 --each orders=parcels"


def test_a_batch_may_be_repeated_in_another_order_only_after_an_abort():
    assert run(f"{PACKING} --inject failed-write", PACKER).status == 0
    assert run(f"{PACKING} --inject aborted-transaction", PACKER).status == 0
    assert "stored out of order" in run(f"{PACKING} --inject failed-write", [*PACKER, "without-transactions"]).text


def test_the_hang_of_librdkafka_after_a_downtime_is_named():
    result = run(f"{PACKING} --inject cluster-down,at=after-fetch,from=2s,for=20s --seeds 0..8 --until-failure", PACKER)
    assert result.status == 1
    assert "its issue 5511" in result.text


def test_the_hang_is_not_blamed_on_the_application_in_a_baseline_test():
    options = "--simulated-time --baseline --topic orders:1 --input orders=100 --inject cluster-down,at=after-fetch,from=2s,for=20s"
    result = run(f"{options} --seeds 0..8 --strict", PACKER)
    assert result.status == 0
    assert "the client library of app1 appears to hang" in result.text


def test_an_application_that_blocks_after_an_error_is_not_excused():
    result = run("--simulated-time --baseline --topic orders:1 --input orders=20 --inject rejected-commit", [*PACKER, "blocks"])
    assert (result.status, "client library" in result.text) == (1, False)
