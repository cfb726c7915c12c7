"""Generates the reference of settings, and checks that it names every key that the server reads."""
# SPDX-License-Identifier: Apache-2.0
import re
import subprocess

from lib import leatd
from lib.docs import tables
from lib.docs.tables import code
from lib.docs.tables import rows
from lib.docs.tables import table

ROOM = "server/settings"
COLUMNS = ["setting", "type", "default", "meaning"]
TYPES = {"INT": "integer", "LONG": "long", "BOOL": "boolean", "DOUBLE": "double", "LIST": "list",
         "TEXT": "string", "RESET": "string", "NAME": "string", "KEYS": "list"}
UNLIMITED = ("INT32_MAX", "INT64_MAX", "1.7976931348623157e308")
NAME = r'"[a-z][a-z0-9_.]*"'
# How the room's sources name a key: in a comparison, or at the start of a table's row.
READS = re.compile(rf"(?:conf_key_equal\([\w>.-]*key|conf_get\([^,]+)((?:,\s*{NAME})+)"
                   rf"|[{{,]\s*\{{+({NAME}(?:,\s*{NAME})*)[,}}]")
# A row of a table of ignored or rejected keys: a name and a reason.
EXPLAINED = re.compile(rf'\{{({NAME}),\s*((?:"[^"]* [^"]*"\s*)+)\}}')
# Words that READS finds although they are values.
NO_SETTINGS = {"catalogue", "journal", "logs"}
# Limits that the broker's table does not have.
REMARKS = {"node.id": " A [founded cluster](cluster.md#implied-settings) needs 1 to 999,999."}
INTRODUCTION = """# Settings

[configuration.md](../configuration.md) describes the files, variables and options that set these
values. `leatd --check` prints the values in effect. Sizes take units (`64kb`, `1gib`), and so do
durations (`"10s"`). A default of "max" is the largest value of the type, which means no limit.
"""


def sources():
    return {path.name: path.read_text(encoding="utf-8")
            for path in sorted((tables.ROOT / "src" / ROOM).glob("*.c"))
            if not path.stem.endswith(("_test", "_fuzz"))}


def typed(name, kind, default, low, high, meaning):
    """Returns the cells of a setting from a table of the broker."""
    kind_text = TYPES[kind]
    if kind in ("TEXT", "LIST") and low:
        kind_text += ": " + ", ".join(code(word) for word in low.split("|") if word)
    elif kind in ("INT", "LONG", "DOUBLE"):
        kind_text += (f", at least {low}" if high in UNLIMITED else
                      f", only {low}" if low == high else f", {low} to {high}")
    default = default.removeprefix("BROKER_RESET_").lower() if kind == "RESET" else default
    return [code(name), kind_text, "max" if default in UNLIMITED else code(default), meaning]


def key_sections():
    printed = subprocess.run([leatd.BINARY, "--check"], env={}, check=True, capture_output=True,
                             text=True).stdout
    defaults = dict(re.findall(r"(?m)^(\S+) +(\S+) +default$", printed))
    for (title, introduction), keys in tables.sections(rows(f"{ROOM}/keys.def")):
        lines = []
        for _, name, kind, default, meaning in keys:
            if default is None:
                default = defaults[name]
                default = f"{int(default) / 1000:g}s" if kind == "duration" else default
            lines.append([code(name), kind, code(default), meaning])
        yield title, table(title, introduction, COLUMNS, lines)


def broker_section(broker):
    lines = [[*typed(name, kind, default, low, high, meaning + REMARKS.get(name, "")),
              "yes" if dynamic == "true" else ""]
             for kind, name, default, low, high, dynamic, meaning in broker.values()]
    for macro, name, *rest in rows(f"{ROOM}/kafka_settings.def"):
        if macro == "KAFKA_FIXED":
            lines.append([code(name), f"only {code(rest[0])}", code(rest[0]),
                          f"On a standalone server, other values are refused: {rest[1]}.", ""])
        else:
            unit = f", in units of {rest[1]} ms" if macro == "KAFKA_SCALED" else ""
            lines.append([code(name), "integer", "", f"The same as `{rest[0]}`{unit}.", ""])
    return table("Kafka broker", "A dynamic setting can also be changed at run time, with "
                 "`leat config set broker` or `kafka-configs.sh`.", [*COLUMNS, "dynamic"],
                 sorted(lines))


def topic_section(broker):
    lines = [[*typed(name, kind, *rest), code(broker[synonym][1])]
             for _, kind, _, name, synonym, *rest in rows("broker/topic_config.def")]
    lines += [[code(name), TYPES["BOOL"], code("false"), doc, ""]
              for _, _, name, doc in rows("broker/topic_switches.def")]
    lines += [["`nats.subjects`", "list", "", "NATS subjects that are bound to the topic.", ""],
              ["`nats.stream`", "string", "", "The configuration of a JetStream stream.", ""]]
    return table("Topics", "Set these with `leat topic config`, or under `topics` in `leat.conf`. "
                 "A topic without a value of its own uses the broker setting.",
                 [*COLUMNS, "broker setting"], sorted(lines))


def group_section(broker):
    lines = []
    for macro, *row in rows("broker/group_settings.def"):
        if macro == "GROUP_OWN":
            lines.append([*typed(row[2], row[0], *row[3:]), ""])
            continue
        _, name, synonym, low, high, *_, meaning = row[macro == "GROUP_SAME":]
        if macro == "GROUP_LIMITED":
            low, high = broker[low][2], broker[high][2]
        kind, broker_name, default, *_ = broker[synonym]
        lines.append([*typed(name, kind, default, low, high, meaning), code(broker_name)])
    return table("Groups", "Set these with `leat config set group`. The broker's `min` and `max` "
                 "settings change the ranges.", [*COLUMNS, "broker setting"], sorted(lines))


def unsupported_sections():
    files = {"Kafka": ("kafka_ssl", "kafka_sasl", "kafka_unsupported"),
             "Kafka, cluster member": ("kafka_member",), "NATS": ("nats_unsupported",)}
    found = {"IGNORED": [], "REJECTED": []}
    for scope, names in files.items():
        for macro, name, *reason in (row for file in names for row in rows(f"{ROOM}/{file}.def")):
            if any(reason):
                found[macro.partition("_")[2]].append([code(name), scope, reason[-1]])
    found["IGNORED"] += [[code(row[2]), "topic", row[-1]]
                         for row in rows("broker/ignored_config.def") if row[0] == "IGNORED_TOPIC"]
    for block, file in (("jetstream", "settings_jetstream.c"), ("tls", "settings_nats_tls.c")):
        ignored, _, rejected = sources()[file].rpartition(" rejected[] =")
        for kind, text in (("IGNORED", ignored), ("REJECTED", rejected)):
            found[kind] += [[code(name.strip('"')), f"block `{block}`", tables.value_of(reason)]
                            for name, reason in EXPLAINED.findall(text)]
    return (table("Settings without effect", "These are accepted. A line applies only where the "
                  "tables above do not give the setting a meaning.",
                  ["setting", "scope", "reason"], found["IGNORED"]) +
            table("Refused settings", "The server does not start with these, unless the tables "
                  "above say otherwise.",
                  ["setting", "scope", "remedy"], found["REJECTED"]))


def check_complete(page):
    """Checks that the page has each key that the sources read, and keys.def no others."""
    repair = (tables.ROOT / "src/ops/repair/settings.c").read_text(encoding="utf-8")
    text = "".join([*sources().values(), repair])
    read = {name for match in READS.finditer(text) for name in re.findall(NAME, match[0])}
    for path in (tables.ROOT / "src" / ROOM).glob("*.def"):
        read |= {f'"{row[1]}"' for row in rows(path) if row[0].endswith(("_KNOWN", "_NUMBER"))}
    read = {name.strip('"') for name in read}
    if missing := read - set(re.findall(r"`([\w.]+)[`:]", page)) - NO_SETTINGS:
        raise AssertionError(f"describe these keys in src/{ROOM}/keys.def: {sorted(missing)}")
    described = {row[1] for row in rows(f"{ROOM}/keys.def") if row[0] != "SECTION"}
    if gone := {name for name in described - read if f'"{name}"' not in text}:
        raise AssertionError(f"src/{ROOM}/keys.def has keys that are not read: {sorted(gone)}")


def page():
    broker = {field: (kind, *rest) for _, kind, field, *rest in rows("broker/settings.def")}
    text = INTRODUCTION
    for title, section in key_sections():
        if title == "NATS":
            text += broker_section(broker) + topic_section(broker) + group_section(broker)
        text += section
    text += unsupported_sections()
    check_complete(text)
    return text
