"""Describes the conditions of a run, and turns its measurements into a table of medians."""
# SPDX-License-Identifier: Apache-2.0
#
# A run is a dictionary that can be saved as JSON: the conditions, "failures", and "rows". A row has
# a "text", its "metrics" as (key, unit, digits), and "repetitions". Each repetition maps "side" or
# "side/part" to a measurement. "steal" has the steal time of each repetition, and "discarded" the
# rounds that had too much of it; older runs lack both.
import dataclasses
import os
import pathlib
import statistics
import subprocess
import time
from collections.abc import Iterator
from collections.abc import Sequence
from typing import Any

import rounds

Run = dict[str, Any]

ROOT = pathlib.Path(__file__).resolve().parent.parent
HEAD = ["row", "part", "unit", "beside", "its value", "leatd", "leatd / it", "leatd's range"]
QUIET_CPUS_MAX = 0.25
# The prefixes of the rows of `nats-cluster`, which have their own tables in the report.
CLUSTER_ROWS = ("natsbench-route", "natsbench-slow-worker", "natsbench-baseline", "replicated-",
                "cluster-repair", "core-zero")
STREAMING_ROWS = ("streaming-", "kstreams-")  # likewise


@dataclasses.dataclass
class Pair:
    """The measurements of leatd and of one other side, for one part of a row."""

    name: str
    row: dict[str, Any]
    part: str
    side: str  # empty if leatd was measured alone
    mine: list[dict[str, Any]]
    other: list[dict[str, Any]]
    commit: str = ""

    def medians(self, key: str) -> tuple[float | None, float | None]:
        """Returns leatd's median and that of the other side."""
        mine, other = ([one[key] for one in side if key in one] for side in (self.mine, self.other))
        return (statistics.median(mine) if mine else None,
                statistics.median(other) if other else None)

    def ratio(self, key: str) -> float | None:
        mine, other = self.medians(key)
        is_comparable = all(one.get("is_comparable", True) for one in self.other)
        return mine / other if mine is not None and other and is_comparable else None

    def ratios(self, key: str) -> list[float]:
        """Returns the ratio of each repetition."""
        return [mine[key] / other[key] for mine, other in zip(self.mine, self.other)
                if key in mine and other.get(key)]

    @property
    def is_stable(self) -> bool:
        return all(one.get("is_stable", True) for one in self.other)


def pairs(rows: dict[str, Any], commit: str = "") -> Iterator[Pair]:
    for name, row in rows.items():
        parts: dict[str, dict[str, list[dict[str, Any]]]] = {}
        for repetition in row["repetitions"]:
            for key, measurement in repetition.items():
                side, _, part = key.partition("/")
                parts.setdefault(part, {}).setdefault(side, []).append(measurement)
        for part, sides in parts.items():
            mine = sides.pop("leatd", [])
            for side, other in (sides or {"": []}).items():
                yield Pair(name, row, part, side, mine, other, commit)


def output(*command: object) -> str:
    """Returns what a program prints, or nothing if it is not installed."""
    try:
        done = subprocess.run([str(part) for part in command], capture_output=True, text=True,
                              check=False)
    except FileNotFoundError:
        return ""
    return (done.stdout or done.stderr).strip() if done.returncode == 0 else ""


def busy_cpus() -> float:
    """Returns the number of CPUs in use during the next second. The load average would still
    include the build that has just ended."""
    def busy_s() -> float:
        user, nice, system = pathlib.Path("/proc/stat").read_text().split()[1:4]
        return (int(user) + int(nice) + int(system)) / os.sysconf("SC_CLK_TCK")

    before_s = busy_s()
    time.sleep(1)
    return busy_s() - before_s


def conditions(bench: Any, versions: list[str]) -> Run:
    """Returns what is needed to compare this run with another one."""
    arguments = bench.arguments
    model = next((line.split(":", 1)[1].strip() for line in
                  pathlib.Path("/proc/cpuinfo").read_text().splitlines()
                  if line.startswith("model name")), "?")
    kind = output("findmnt", "-n", "-o", "FSTYPE", "-T", bench.folder).rpartition("\n")[2] or "?"
    memory_gib = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / (1 << 30)
    congestion = "cubic, in a network namespace" if arguments.inside else (
        pathlib.Path("/proc/sys/net/ipv4/tcp_congestion_control").read_text().strip()
        + " on the server's side, in the default network namespace")
    warnings = []
    if busy_cpus() > QUIET_CPUS_MAX:
        warnings.append("NOT QUIET: other programs were using the CPUs at the start.")
    if kind in ("tmpfs", "ramfs"):
        warnings.append("NO DISK: the data was in memory, where a sync costs nothing.")
    if not bench.has_leatd:
        warnings.append(f"NO SERVER: {bench.leatd_path} does not exist; leatd was not measured.")
    if arguments.leatd and not arguments.commit:
        warnings.append("OTHER SERVER: --leatd was given, which may be from another commit.")
    if arguments.scale != 1:
        warnings.append(f"SCALED: the message counts were multiplied by {arguments.scale:g}.")
    return {
        "commit": arguments.commit or output("git", "-C", ROOT, "describe", "--always", "--dirty",
                                             "--abbrev=8", "--exclude=*") or "?",
        "date": time.strftime("%Y-%m-%d"),
        "machine": f"{len(bench.all_cpus)} CPUs ({model}), {memory_gib:.0f} GiB of memory, "
                   f"Linux {os.uname().release}, {kind}",
        "tcp": congestion, "versions": versions, "repeat": arguments.repeat,
        "seconds": arguments.seconds, "warnings": warnings}


def steal_notes(runs: Sequence[Run]) -> list[str]:
    """Returns a note about the steal time, if the runs have recorded it."""
    rows = [(name, row) for run in runs for name, row in run["rows"].items() if row.get("steal")]
    discarded = ", ".join(f"{len(row['discarded'])} of {name}"
                          for name, row in rows if row["discarded"])
    kept = ", ".join(f"{name} ({max(row['steal']):.1%})"
                     for name, row in rows if max(row["steal"]) > rounds.STEAL_MAX)
    return [f"Rounds discarded for steal time: {discarded or 'none'}. "
            f"Kept above {rounds.STEAL_MAX:.0%}: {kept or 'none'}."] if rows else []


def number(value: float | None, digits: int) -> str:
    return "-" if value is None else f"{value:,.{digits}f}"


def lines_of(pair: Pair) -> Iterator[list[str]]:
    """Yields a line of the table for each metric."""
    for key, unit, digits in pair.row["metrics"]:
        mine, other = pair.medians(key)
        if mine is None and other is None:
            continue
        values = [one[key] for one in pair.mine if key in one]
        span = f"{number(min(values), digits)} to {number(max(values), digits)}" \
            if len(values) > 1 else "-"
        yield [pair.name, pair.part or "-", unit, pair.side or "-", number(other, digits),
               number(mine, digits), number(pair.ratio(key), 2), span]


def markdown(head: list[str], text_columns: int, lines: list[list[str]]) -> list[str]:
    """Returns a table. The columns after the first `text_columns` are aligned to the right."""
    rule = "|" + "---|" * text_columns + "--:|" * (len(head) - text_columns)
    first, *rest = ("| " + " | ".join(line) + " |" for line in [head, *lines])
    return [first, rule, *rest]


def aligned(lines: list[list[str]]) -> list[str]:
    widths = [max(len(line[i]) for line in [HEAD, *lines]) for i in range(len(HEAD))]
    return ["  ".join(cell.ljust(width) if i < 4 else cell.rjust(width)
                      for i, (cell, width) in enumerate(zip(line, widths))).rstrip()
            for line in [HEAD, *lines]]


def print_run(run: Run, is_markdown: bool) -> None:
    notes = ["; ".join([run["machine"], f"TCP: {run['tcp']}", *run["versions"],
                        f"{run['repeat']} x {run['seconds']} s", f"commit {run['commit']}"]),
             *run["warnings"], *steal_notes([run]),
             *(f"NOT STABLE: {pair.side} in {pair.name} {pair.part}".strip()
               + ": the warm-up reached its limit, so the JVM's cost may be overstated."
               for pair in pairs(run["rows"]) if not pair.is_stable),
             *(f"{name}: {row['text']}" for name, row in run["rows"].items())]
    lines = [line for pair in pairs(run["rows"]) for line in lines_of(pair)]
    print(*(f"{note}  " if is_markdown else note for note in notes), "", sep="\n")
    print(*(markdown(HEAD, 4, lines) if is_markdown else aligned(lines)), sep="\n")
    for name, reason in run["failures"].items():
        print(f"\nFAILED {name}: {reason}")
