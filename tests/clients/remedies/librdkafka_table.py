"""Compares every row of src/model/config/librdkafka.tsv with the librdkafka in confluent-kafka."""

import ctypes
import re
import sys
import tempfile
from pathlib import Path

import confluent_kafka

TABLE = Path(__file__).parents[3] / "src/model/config/librdkafka.tsv"
OK, INVALID, UNKNOWN = 0, -1, -2
# The defaults of these properties depend on the build or on the platform.
BUILD_DEFAULTS = {"builtin.features", "sasl.kerberos.kinit.cmd"}

# The extension module is linked with librdkafka, so its handle resolves the library's functions.
library = ctypes.CDLL(confluent_kafka.cimpl.__file__)
library.rd_kafka_conf_new.restype = library.rd_kafka_topic_conf_new.restype = ctypes.c_void_p


def split_name(name):
    """Returns the prefix of the functions for a property, and the name that those functions take."""
    if re.match(r"topic\.(?!metadata\.|blacklist)", name):
        return "rd_kafka_topic_conf", name.removeprefix("topic.")
    return "rd_kafka_conf", name


def read(name, assignment=None):
    """Applies an optional (name, value) to a new configuration. Returns the result of that, and the value of `name`."""
    prefix, key = split_name(name)
    config = ctypes.c_void_p(getattr(library, f"{prefix}_new")())
    buffer, size = ctypes.create_string_buffer(4096), ctypes.c_size_t(4096)
    result = OK
    if assignment:
        assigned, value = split_name(assignment[0])[1], assignment[1]
        result = getattr(library, f"{prefix}_set")(config, assigned.encode(), value.encode(), buffer, size)
    has_value = getattr(library, f"{prefix}_get")(config, key.encode(), buffer, ctypes.byref(size)) == OK
    getattr(library, f"{prefix}_destroy")(config)
    return result, (buffer.value.decode() if has_value else "") or "-"


def documented_clients():
    """Returns the kind of client for each property that the library documents."""
    libc = ctypes.CDLL(None)
    libc.fopen.restype = ctypes.c_void_p
    with tempfile.NamedTemporaryFile("r") as file:
        stream = ctypes.c_void_p(libc.fopen(file.name.encode(), b"w"))
        library.rd_kafka_conf_properties_show(stream)
        libc.fclose(stream)
        sections = file.read().split("## Topic configuration properties")
    clients = {}
    for prefix, section in zip(["", "topic."], sections):
        for name, client in re.findall(r"^(\S+) +\| +([CP*]) +\|", section, re.MULTILINE):
            clients[prefix + name] = {"C": "consumer", "P": "producer", "*": "any"}[client]
    return clients


def samples(kind, details):
    """Returns values that the table accepts for a kind of property, and values that it rejects."""
    if kind in ("int", "float"):
        low, high = map(int, details)
        return [str(low), str(high)], [str(low - 1), str(high + 1), "many"]
    if kind == "enum":
        return details, ["other"]
    return {"bool": (["true", "false"], ["yes"]), "flags": ([], ["other"]), "unavailable": ([], ["other"]), "text": ([], [])}[kind]


def differences(name, rows):
    """Yields the differences between a row and the library."""
    _, kind, default = rows[name]
    kind, *details = kind.split()
    if kind == "alias":
        target_kind, *target_details = rows[details[0]][1].split()
        for value in samples(target_kind, target_details)[0] or ["other"]:
            if read(details[0], (name, value)) != read(details[0], (details[0], value)):
                yield f"is not an alias of {details[0]}"
        return
    if read(name, (name, "1"))[0] == UNKNOWN:
        yield "does not exist"
    if kind != "unavailable" and name not in BUILD_DEFAULTS and (actual := read(name)[1]) != default:
        yield f"has the default {actual}, not {default}"
    valid, invalid = samples(kind, details)
    yield from (f"rejects {value}" for value in valid if read(name, (name, value))[0] != OK)
    yield from (f"accepts {value}" for value in invalid if read(name, (name, value))[0] != INVALID)


lines = [line.split("\t") for line in TABLE.read_text().splitlines() if not line.startswith("#")]
rows = {name: (client, kind, default) for name, client, kind, default, _ in lines}
clients = documented_clients()
failures = [f"{name} {difference}" for name in rows for difference in differences(name, rows)]
failures += [f"{name} is missing from the table" for name in clients if name not in rows]
failures += [f"{name} is for {client}" for name, client in clients.items() if name in rows and rows[name][0] != client]
for failure in failures:
    print("librdkafka:", failure)
defaults = sum(default != "-" for _, _, default in rows.values())
print(f"librdkafka {confluent_kafka.libversion()[0]}: {len(rows)} properties, {defaults} defaults, {len(failures)} differences")
sys.exit(1 if failures or not clients else 0)
