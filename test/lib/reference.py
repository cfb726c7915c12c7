"""Reads the tables of docs/reference/settings.md, and derives values for the typed settings."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import re
import typing

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs/reference/settings.md"


class Setting(typing.NamedTuple):
    """A row of a table. In the last two tables, `kind` is the scope and `default` the reason."""

    name: str
    kind: str
    default: str
    meaning: str = ""
    last: str = ""  # "yes" for a dynamic broker setting; the broker setting of a topic's setting

    def is_fixed(self):
        return "only" in self.kind or "Other values are refused" in self.meaning

    def alias_of(self):
        found = re.match(r"The same as `([\w.]+)`[.,]", self.meaning)
        return found and found[1]

    def values(self):
        """Returns two different valid values, of which the first is not the default. The first
        values of all settings are valid together, and so are the second ones."""
        if self.kind == "boolean":
            return [self.default != "true", self.default == "true"]
        if words := re.findall(r"`([^`]+)`", self.kind):
            return [*(word for word in words if word != self.default), self.default][:2]
        if self.kind == "string":
            return ["one.", "two."]
        if self.default in ("max", "2147483639"):  # the latter is the longest array of Java
            return [2_000_000_001, 2_000_000_002]
        if self.kind.startswith("double"):
            return [float(self.default) + 0.125, float(self.default) + 0.25]
        first = max(int(self.default or 1), 0) + 1
        return [first, first + 1]

    def invalid_values(self):
        """Returns a value of the wrong type, and one beyond each end of the range."""
        if self.kind == "string":
            return ["two words"]
        found = re.search(r"(?:at least (-?\d+)|(-?\d+) to (\d+))$", self.kind)
        beyond = [int(found[1] or found[2]) - 1] if found else []
        beyond += [int(found[3]) + 1] if found and found[3] else []
        return ["soon", *map(str, beyond)]


def tables():
    """Returns the settings of each table by its title."""
    found = {}
    for section in PAGE.read_text(encoding="utf-8").split("\n## ")[1:]:
        rows = [[cell.strip() for cell in line[1:-1].split("|")]
                for line in section.splitlines() if line.startswith("| `")]
        found[section.partition("\n")[0]] = [
            Setting(name.strip("`"), kind, default.strip("`"), *rest[:1],
                    *(cell.strip("`") for cell in rest[1:]))
            for name, kind, default, *rest in rows]
    return found


def text(value):
    """Returns the value as Kafka writes it."""
    return str(value).lower() if isinstance(value, bool) else str(value)


def invalid_changes():
    """Yields (name, value) for changes that no cluster may store: invalid values of the dynamic
    settings, and any value of the others."""
    found = tables()
    for each in found["Kafka broker"] + found["Repair and balancing"]:
        if each.last == "yes" or each.name.startswith("leat.repair"):
            yield from ((each.name, value) for value in each.invalid_values()
                        if not (each.name.startswith("log.retention.") and value == "-2"))
        elif not each.alias_of() and not each.is_fixed():
            yield each.name, text(each.values()[0])
    yield from (("min.insync.replicas", value) for value in ("0", "2147483648", " 2", ""))
    yield "log.retention.ms", "0"


def printed(output):
    """Returns the Kafka settings in the output of leatd --check."""
    section = output.partition("# kafka\n")[2].partition("\n\n")[0]
    return {name: "" if value == "(empty)" else value
            for name, value, *_ in map(str.split, section.splitlines())}
