"""Compares the database of stage 6 with a file of orders. Usage: check_stock.py ORDERS"""

from __future__ import annotations

import os
import sqlite3
import sys
from collections import Counter
from pathlib import Path


def find_problem(file: Path, orders: list[str]) -> str | None:
    if not file.is_file():
        return "there is no stock.db in TRIBUNAL_STATE_DIR"
    expected: Counter[str] = Counter()
    for order in orders:
        _key, quantity, item = order.split()
        expected[item] += int(quantity)
    # The connection must be writable, so that SQLite can roll back the transaction of a killed instance.
    database = sqlite3.connect(file)
    sold = dict(database.execute("SELECT item, sum(quantity) FROM sold GROUP BY item"))
    for item in [*expected, *sold]:
        found = sold.get(item) or 0
        if found != expected[item]:
            cause = "an order was counted more than once" if found > expected[item] else "an order was not counted"
            return f"{cause}: the table sold has {found} for {item}, but the orders add up to {expected[item]}"
    offsets = dict(database.execute("SELECT partition_id, next_offset FROM offsets"))
    if set(offsets) != {0, 1, 2} or sum(offsets.values()) != len(orders):
        return f"the table offsets has {offsets}, but the next offsets of partitions 0, 1 and 2 add up to {len(orders)}"
    return None


try:
    lines = Path(sys.argv[1]).read_text(encoding="utf-8").splitlines()
    sys.exit(find_problem(Path(os.environ["TRIBUNAL_STATE_DIR"], "stock.db"), lines))
except (sqlite3.Error, TypeError) as error:
    sys.exit(f"stock.db does not have the expected tables: {error}")
