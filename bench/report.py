#!/usr/bin/env python3
"""Generates the tables of the READMEs and the chart from bench/results.json."""
# SPDX-License-Identifier: Apache-2.0
import argparse
import html
import json
import math
import pathlib
import sys
from collections.abc import Iterator
from collections.abc import Sequence

sys.dont_write_bytecode = True
import results
from results import Pair
from results import Run

RATE, CPU = "records_s", "cpu_s_m"  # CPU seconds per million messages are microseconds per message
P99 = "p99_ms"
PEERS = ("kafka", "nats-server", "flink")  # with their defaults
# The sections of bench/README.md, with the prefixes of their rows. Each is measured at one commit.
SECTIONS = {"Kafka clients at full speed": ("flood-",),
            "Kafka's tools and a steady load": ("perf-", "steady-"),
            "NATS on one node": ("natsbench-",), "NATS with three replicas": ("replicated-",),
            "NATS across regions": ("gateway-",), "Continuous queries": ("streaming-",)}
# The row and part of each load in bench/README.md.
REQUIRED = (
    ("perf-1-node", "produce, 1 partition"), ("perf-1-node", "consume"),
    ("perf-secured", "produce"), ("perf-secured", "produce, lz4"),
    ("perf-secured", "produce, zstd"), ("perf-secured", "consume"), ("perf-secured", "3 groups"),
    ("perf-copy", "transactional copy"), ("perf-slow-sync", "produce, 1 partition"),
    ("perf-neighbour", "produce, 1 partition"), ("perf-3-nodes", "produce, 1 partition"),
    ("steady-1-node", "20,000/s, 100 partitions"), ("steady-1-node", "1,000/s, 100 partitions"),
    ("natsbench-async", ""), ("natsbench-async-slow-sync", ""), ("natsbench-async-neighbour", ""),
    ("natsbench-sync-1", ""), ("natsbench-sync-32", ""), ("natsbench-consume", ""),
    ("natsbench-kv-put", ""), ("natsbench-kv-get", ""),
    ("replicated-loads", "js pub async"), ("replicated-loads", "js pub sync, 32 clients"),
    ("replicated-loads", "kv put, 16 clients"),
    ("streaming-queries", "filter"), ("streaming-queries", "sum"), ("streaming-queries", "join"),
    ("streaming-queries", "tables"), ("streaming-queries", "pattern"))
# These loads are published in the same way, but results.json need not have them.
OPTIONAL = (
    ("flood-franz", "1 KB, 4 producers"), ("flood-franz", "100 B, 4 producers"),
    ("flood-franz", "1 KB, a backlog just written"), ("flood-franz", "1 KB, a backlog on disk"),
    ("flood-franz", "1 KB, 200 waiting producers"),
    ("flood-franz-more", "1 KB, 4 producers, 200 partitions"),
    ("flood-franz-more", "100 B, 4 producers, 200 partitions"),
    ("flood-franz-more", "1 KB, a consumer at the tail"),
    ("flood-rdkafka", "1 KB, 4 producers"), ("flood-rdkafka", "100 B, 4 producers"),
    ("flood-rdkafka", "1 KB, a backlog just written"),
    ("natsbench-core-1", ""), ("natsbench-core-10", ""),
    ("replicated-loads", "js pub sync, 32 clients through a follower"),
    ("replicated-loads", "kv put, 16 clients through a follower"),
    ("replicated-loads", "kv get, 16 clients through a follower"),
    ("gateway-core", ""), ("gateway-mirror", ""), ("gateway-subscriptions", "the other region"),
    ("gateway-subscriptions", "the subscribers' region"))
PUBLISHED = (*REQUIRED, *OPTIONAL)
# The loads that the project's README repeats.
FRONT = (("flood-franz", "1 KB, 4 producers"), ("flood-franz", "1 KB, a backlog just written"),
         ("perf-secured", "produce"), ("natsbench-async", ""), ("natsbench-sync-1", ""),
         ("streaming-queries", "sum"))
REPETITIONS_MIN = 3
LABEL_PX, PANEL_PX, LINE_PX, TOP_PX = 420, 290, 22, 58
BAR_PX = PANEL_PX - 60  # leaves room for the value
WIN_COLOR, LOSS_COLOR = "#0072b2", "#d55e00"


class Refused(Exception):
    """The input cannot be published."""


def without(run: Run, later: Sequence[Run]) -> Run:
    """Returns the run without the loads that a later run has measured. A load is a row's part."""
    rows = {}
    for name, row in run["rows"].items():
        newer = [each["rows"][name] for each in later if name in each["rows"]]
        replaced = {key.partition("/")[2] for each in newer
                    for repetition in each["repetitions"] for key in repetition}
        repetitions = [{key: found for key, found in repetition.items()
                        if key.partition("/")[2] not in replaced}
                       for repetition in row["repetitions"]]
        if name in run["failures"]:
            if not newer:
                raise Refused(f"the row {name} failed: {run['failures'][name]}")
        elif any(repetitions):
            rows[name] = {**row, "repetitions": repetitions}
    return {**run, "failures": {}, "rows": rows}


def merge(runs: Sequence[Run]) -> list[Run]:
    """Keeps the last measurement of each load in its own run, and thus with its own commit."""
    reduced = (without(run, runs[index + 1:]) for index, run in enumerate(runs))
    return [run for run in reduced if run["rows"]]


def section(runs: Sequence[Run], prefixes: tuple[str, ...]) -> list[Pair]:
    """Returns the pairs of a section's loads in their order, with every side."""
    found = [pair for run in runs for pair in results.pairs(run["rows"], run["commit"])
             if pair.name.startswith(prefixes)]
    pairs = [pair for load in PUBLISHED for pair in found if (pair.name, pair.part) == load]
    for pair in pairs:
        if pair.commit != pairs[0].commit:
            raise Refused(f"'{label(pairs[0])}' is from commit {pairs[0].commit}, and "
                          f"'{label(pair)}' from {pair.commit}; measure both at one commit")
        if len(pair.mine) < REPETITIONS_MIN:
            raise Refused(f"'{label(pair)}' has fewer than {REPETITIONS_MIN} repetitions")
    return pairs


def published(runs: Sequence[Run]) -> list[Pair]:
    return [pair for prefixes in SECTIONS.values() for pair in section(runs, prefixes)]


def label(pair: Pair) -> str:
    if pair.name.startswith("streaming-"):  # the row's text describes all its queries
        return f"continuous query: {pair.part}"
    name = ("nats bench " if pair.name.startswith("natsbench-") else "") + pair.row["text"]
    return f"{name}: {pair.part}" if pair.part else name


def peer(pair: Pair) -> str:
    return pair.side + ("" if pair.is_stable else " (not stable)")


def figure(value: float | None) -> str:
    """Rounds to three significant digits, which is more than a repetition reproduces."""
    if value is None:
        return "-"
    if value == 0:
        return "0"
    digits = 2 - math.floor(math.log10(abs(value)))
    return f"{round(value, digits):,.{max(digits, 0)}f}"


def is_loss(pair: Pair, key: str) -> bool:
    ratio = round(pair.ratio(key) or 1, 2)
    return pair.side.startswith(PEERS) and (ratio < 1 if key == RATE else ratio > 1)


def ratio_cell(pair: Pair, key: str) -> str:
    if pair.ratio(key) is None:
        return "-"
    ratios = pair.ratios(key)
    mark = "**" if is_loss(pair, key) else ""
    return f"{mark}{pair.ratio(key):.2f}{mark} [{min(ratios):.2f}, {max(ratios):.2f}]"


def both(pair: Pair, key: str) -> str:
    medians = pair.medians(key)
    return "-" if medians == (None, None) else " / ".join(map(figure, medians))


def memory(pair: Pair) -> str:
    """Returns the peak RSS of both sides, each with that of its controllers."""
    if pair.medians("peak_mb")[0] is None:
        return "-"
    return " / ".join(figure(servers) + (f" + {figure(controllers)}" if controllers else "")
                      for servers, controllers in
                      zip(pair.medians("peak_mb"), pair.medians("controllers_mb")))


def conditions(runs: Sequence[Run], pairs: Sequence[Pair]) -> list[str]:
    """Returns a line for each machine on which one of the pairs was measured."""
    names, commits = {pair.name for pair in pairs}, {pair.commit for pair in pairs}
    runs = [{**run, "rows": {name: run["rows"][name] for name in run["rows"] if name in names}}
            for run in runs if run["commit"] in commits and names & set(run["rows"])]
    lines = []
    for machine in dict.fromkeys(run["machine"] for run in runs):
        own = [run for run in runs if run["machine"] == machine]
        versions = dict.fromkeys(version for run in own for version in run["versions"])
        counts = " or ".join(str(count) for count in sorted({run["repeat"] for run in own}))
        warnings = dict.fromkeys(warning for run in own for warning in run["warnings"])
        lines.append(" ".join([
            f"Commit `{own[-1]['commit']}`, measured on {own[-1]['date']}: {machine}.",
            f"Repetitions: {counts}. Versions: {', '.join(versions)}.",
            *results.steal_notes(own), *warnings]))
    return lines


def markdown(head: list[str], text_columns: int, lines: list[list[str]]) -> list[str]:
    """Returns a table without the columns of figures that are empty."""
    kept = [at for at in range(len(head))
            if at < text_columns or any(line[at] != "-" for line in lines)]
    head, *lines = ([line[at] for at in kept] for line in [head, *lines])
    return results.markdown(head, text_columns, lines)


def floor_cell(pair: Pair, pairs: Sequence[Pair]) -> str:
    """Returns Leat's CPU time divided by the floor's, or else its time for a message."""
    for floor in pairs:
        if (floor.name, floor.part, floor.side) == (pair.name, pair.part, "floor"):
            if floor.ratio(CPU):
                return f"CPU {ratio_cell(floor, CPU)}"
            times = [1 / each for each in floor.ratios(RATE)]
            return (f"latency {1 / (floor.ratio(RATE) or 1):.2f} "
                    f"[{min(times):.2f}, {max(times):.2f}]")
    return "-"


def tables(pairs: Sequence[Pair]) -> list[str]:
    """Returns the loads with a latency, and the others, with a blank line before each table."""
    compared = [pair for pair in pairs if pair.side in PEERS]
    kinds = ((RATE, ["msg/s", "rate ratio"], [RATE]),
             (P99, ["p50, ms", "p99, ms", "p99 ratio"], ["p50_ms", P99]))
    out = []
    for key, head, shown in kinds:
        lines = [[label(pair), peer(pair), *(both(pair, each) for each in shown),
                  ratio_cell(pair, key), both(pair, CPU), ratio_cell(pair, CPU),
                  floor_cell(pair, pairs), memory(pair)]
                 for pair in compared if bool(pair.medians(P99)[0]) == (key == P99)]
        if lines:
            out += ["", *markdown(["load", "beside", *head, "µs CPU", "CPU ratio",
                                   "beside the floor", "peak RSS, MB"], 2, lines)]
    return out


def flood_table(pairs: Sequence[Pair]) -> list[str]:
    """Returns what only the loads at full speed measure, after a blank line."""
    def beside(pair: Pair, side: str, key: str) -> str:
        return next((ratio_cell(other, key) for other in pairs
                     if (other.name, other.part, other.side) == (pair.name, pair.part, side)), "-")

    lines = [[label(pair), both(pair, "mb_s"), beside(pair, "dd", "mb_s"),
              beside(pair, "kafka+flush", RATE), beside(pair, "kafka+flush", CPU),
              both(pair, "faults_mb"), both(pair, "client_busy")]
             for pair in pairs if pair.side in PEERS and pair.name.startswith("flood-")]
    head = ["load", "MB/s", "ratio to the disk's rate", "rate ratio to kafka+flush",
            "CPU ratio to kafka+flush", "page faults per MB", "client's share of its CPU"]
    return ["", *markdown(head, 1, lines)] if lines else []


def figures(runs: Sequence[Run]) -> list[str]:
    lines = []
    for title, prefixes in SECTIONS.items():
        if pairs := section(runs, prefixes):
            lines += ["", f"### {title}", "", *conditions(runs, pairs), *tables(pairs),
                      *flood_table(pairs)]
    return lines[1:]


def summary(pairs: Sequence[Pair]) -> list[str]:
    return markdown(
        ["load", "beside", "messages/s", "rate ratio", "CPU ratio", "peak memory, MB"], 2,
        [[label(pair), peer(pair), both(pair, RATE), ratio_cell(pair, RATE), ratio_cell(pair, CPU),
          memory(pair)]
         for pair in pairs if (pair.name, pair.part) in FRONT and pair.side in PEERS])


def text(x: float, y: float, content: str, attributes: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}"{attributes}>{html.escape(content, quote=False)}</text>'


def panel(pairs: Sequence[Pair], key: str, left: int, title: str) -> Iterator[str]:
    """Draws one bar for each ratio, on a linear scale from 0, and a line at 1."""
    unit_px = BAR_PX / max([1, *(pair.ratio(key) for pair in pairs)])
    yield text(left, 20, title, ' font-weight="bold"')
    yield text(left + unit_px, TOP_PX - 12, "1 = the other server", ' text-anchor="middle"')
    yield (f'<path d="M{left + unit_px:.0f} {TOP_PX - 6}v{len(pairs) * LINE_PX + 6}" '
           'stroke="#999" stroke-dasharray="3"/>')
    for index, pair in enumerate(pairs):
        y, width = TOP_PX + index * LINE_PX, pair.ratio(key) * unit_px
        color = LOSS_COLOR if is_loss(pair, key) else WIN_COLOR
        yield f'<rect x="{left}" y="{y}" width="{width:.1f}" height="15" fill="{color}"/>'
        yield text(left + width + 5, y + 12, f"{pair.ratio(key):.2f}")


def chart(pairs: Sequence[Pair]) -> str:
    shown = [pair for pair in pairs if pair.side in PEERS and pair.ratio(RATE)]
    width, height = LABEL_PX + 2 * PANEL_PX, TOP_PX + len(shown) * LINE_PX + 30
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
        f'viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="12" role="img">',
        "<title>Leat's CPU per message and rate, relative to nats-server and Kafka</title>",
        f'<rect width="{width}" height="{height}" fill="#fff"/>',
        *(text(LABEL_PX - 8, TOP_PX + index * LINE_PX + 12,
               label(pair) + ("" if pair.is_stable else " *"), ' text-anchor="end"')
          for index, pair in enumerate(shown)),
        *panel(shown, CPU, LABEL_PX, "CPU per message (less is better)"),
        *panel(shown, RATE, LABEL_PX + PANEL_PX, "Rate (more is better)"),
        text(8, height - 10, "Leat syncs before each acknowledgement; nats-server and Kafka do not."
             + ("" if all(pair.is_stable for pair in shown) else " * The JVM was not stable.")),
        "</svg>", ""])


def fill(path: pathlib.Path, blocks: dict[str, list[str]]) -> str:
    """Returns the file's content, with each block between the markers that bear its name."""
    content = path.read_text(encoding="utf-8")
    for name, lines in blocks.items():
        begin, end = f"<!-- generated: {name} -->\n", f"<!-- end: {name} -->\n"
        before, _, rest = content.partition(begin)
        _, found, after = rest.partition(end)
        if not found:
            raise Refused(f"{path} lacks the lines {begin.strip()} and {end.strip()}")
        content = before + begin + "\n" + "\n".join(lines) + "\n\n" + end + after
    return content


def generate(root: pathlib.Path, new: Sequence[Run], old: Sequence[Run]) -> dict[pathlib.Path, str]:
    """Returns the content that each file must have. A load that no new run has keeps its old
    figures."""
    merged = merge([*old, *new])
    pairs = published(merged)
    report, front = root / "bench/README.md", root / "README.md"
    return {root / "bench/results.json": json.dumps(merged, indent=1) + "\n",
            root / "bench/chart.svg": chart(pairs),
            report: fill(report, {"figures": figures(merged)}),
            front: fill(front, {"ratios": summary(pairs)})}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("runs", nargs="*", type=pathlib.Path,
                        help="files from `bench/run --json`, whose loads replace the same "
                        "loads in bench/results.json")
    parser.add_argument("--check", action="store_true",
                        help="write nothing, and fail if a file is out of date")
    parser.add_argument("--all", action="store_true",
                        help="write nothing, and print every row of bench/results.json")
    parser.add_argument("--root", type=pathlib.Path, default=results.ROOT, help="the repository")
    arguments = parser.parse_args()
    saved = arguments.root / "bench/results.json"
    try:
        new = [json.loads(path.read_text()) for path in arguments.runs]
        old = json.loads(saved.read_text()) if saved.exists() or not new else []
        files = generate(arguments.root, new, old)
    except (OSError, json.JSONDecodeError, Refused) as error:
        sys.exit(f"report: {error}")
    if arguments.all:
        for run in old:
            results.print_run(run, False)
            print()
        return 0
    stale = [path for path, content in files.items()
             if not path.exists() or path.read_text(encoding="utf-8") != content]
    for path in stale:
        if arguments.check:
            print(f"report: {path} is out of date; run bench/report.py", file=sys.stderr)
        else:
            path.write_text(files[path], encoding="utf-8")
    return 1 if stale and arguments.check else 0


if __name__ == "__main__":
    sys.exit(main())
