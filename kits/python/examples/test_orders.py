import pytest

from shop import run_shop


def test_orders_survive_a_leader_crash(kafka):
    kafka.create_topic("orders", partitions=3)
    kafka.crash("leader(orders-0)", after="50 records in orders", restart_after="2s")
    run_shop(kafka.bootstrap_servers)
    assert len(kafka.records("orders")) == 100
    # The fixture also fails the test if acknowledged records were lost, duplicated or reordered.


@pytest.mark.kafka_outages
def test_orders_survive_an_outage(kafka):
    kafka.create_topic("orders")
    kafka.expect_count("orders", 100)
    run_shop(kafka.bootstrap_servers)
