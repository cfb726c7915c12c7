#!/usr/bin/python3
"""Generates the tables of the READMEs and the chart from bench/results.json."""
# SPDX-License-Identifier: Apache-2.0
import argparse
import html
import json
import math
import pathlib
import re
import sys
from collections.abc import Iterator
from collections.abc import Sequence
from typing import Any

sys.dont_write_bytecode = True
import results
from results import Pair
from results import Run

RATE, CPU = "records_s", "cpu_s_m"  # CPU seconds per million messages are microseconds per message
OWN_CPU = "own_cpu_s_m"  # without the controllers and the kernel's threads
P99 = "p99_ms"
HEADLINE = ("perf-", "natsbench-", "steady-")
# The prefixes of the rows in each block of tables.
GROUPS = {"cluster": results.CLUSTER_ROWS, "streaming": results.STREAMING_ROWS,
          "edge": ("edge-",), "bucket": ("bucket-",), "figures": ("",)}
PEERS = ("kafka", "nats-server", "mosquitto")  # with their defaults
# The row and part of each ratio in the project's README.
SUMMARY = (("perf-1-node", "produce, 1 partition"), ("perf-1-node", "consume"),
           ("steady-1-node", "20,000/s, 100 partitions"),
           ("steady-1-node", "20,000/s, 1,000 partitions"),
           ("natsbench-async", ""), ("natsbench-consume", ""), ("natsbench-kv-get", ""))
LABEL_PX, PANEL_PX, LINE_PX, TOP_PX = 370, 290, 22, 58
BAR_PX = PANEL_PX - 60  # leaves room for the value
WIN_COLOR, LOSS_COLOR = "#0072b2", "#d55e00"


class Refused(Exception):
    """The input cannot be published."""


def group_of(runs: Sequence[Run], group: str) -> list[Run]:
    """Returns the runs that have rows of the group, reduced to those."""
    def chosen(rows: dict[str, Any]) -> dict[str, Any]:
        return {name: row for name, row in rows.items()
                if next(each for each in GROUPS if name.startswith(GROUPS[each])) == group}

    return [{**run, "failures": chosen(run["failures"]), "rows": chosen(run["rows"])}
            for run in runs if chosen(run["rows"])]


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


def rows_of(runs: Sequence[Run]) -> list[Pair]:
    """Returns the pairs of all runs in the order of their names, headline rows first."""
    return sorted((pair for run in runs for pair in results.pairs(run["rows"], run["commit"])),
                  key=lambda pair: ([not pair.name.startswith(each) for each in HEADLINE],
                                    pair.name))


def label(pair: Pair) -> str:
    has_text = pair.name.startswith((*HEADLINE, "replicated-", "core-", "edge-", "bucket-"))
    name = pair.row["text"] if has_text else f"`{pair.name}`"
    if pair.name.startswith("natsbench-"):
        name = f"nats bench {name}"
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
    span = f" [{min(ratios):.2f}, {max(ratios):.2f}]" if len(ratios) > 1 else ""
    mark = "**" if is_loss(pair, key) else ""
    return f"{mark}{pair.ratio(key):.2f}{mark}{span}"


def cells(pair: Pair, key: str) -> list[str]:
    """Returns both figures and their ratio. The CPU of Leat's process alone is in parentheses."""
    found = [*map(figure, pair.medians(key)), ratio_cell(pair, key)]
    own = pair.medians(OWN_CPU)[0]
    if key == CPU and own and figure(own) != found[0]:
        found[0] += f" ({figure(own)})"
        found[2] += f" ({pair.ratio(OWN_CPU):.2f})" if pair.ratio(OWN_CPU) else ""
    return found


def both(pair: Pair, key: str) -> str:
    return " / ".join(map(figure, pair.medians(key)))


def memory(pair: Pair) -> str:
    """Returns the peak RSS of both sides, each with that of its controllers."""
    if pair.medians("peak_mb")[0] is None:
        return "-"
    return " / ".join(figure(servers) + (f" + {figure(controllers)}" if controllers else "")
                      for servers, controllers in
                      zip(pair.medians("peak_mb"), pair.medians("controllers_mb")))


def is_steady(pair: Pair) -> bool:
    return pair.name.startswith("steady-")


def is_per_message(pair: Pair) -> bool:
    keys = [metric[0] for metric in pair.row["metrics"]]
    return RATE in keys and bool(pair.ratio(RATE) and pair.ratio(CPU))


def conditions(runs: Sequence[Run]) -> list[str]:
    """Returns a line for each commit and machine, the latest first."""
    lines = []
    for commit, machine in dict.fromkeys((run["commit"], run["machine"]) for run in reversed(runs)):
        own = [run for run in runs if (run["commit"], run["machine"]) == (commit, machine)]
        versions = dict.fromkeys(version for run in own for version in run["versions"])
        repeats = " or ".join(str(count) for count in sorted({run["repeat"] for run in own}))
        warnings = dict.fromkeys(warning for run in own for warning in run["warnings"])
        lines.append(" ".join([
            f"Commit `{commit}`, measured on {own[-1]['date']}: {machine}.",
            f"Repetitions: {repeats}. Versions: {', '.join(versions) or 'no peers'}.",
            *results.steal_notes(own), *warnings]))
    return lines


def figures(pair: Pair) -> list[tuple[str, ...]]:
    """Returns the unit, both values and the ratio of each figure. Latencies under full load are
    omitted."""
    return [(unit, mine, other, ratio)
            for _, _, unit, _, other, mine, ratio, _ in results.lines_of(pair)
            if not re.match(r"p\d", unit) or pair.ratio("mb_s") is None
            or pair.name.startswith(results.STREAMING_ROWS)]


def markdown(head: list[str], text_columns: int, lines: list[list[str]]) -> list[str]:
    """Returns a table without the columns of figures that are empty."""
    kept = [at for at in range(len(head))
            if at < text_columns or any(line[at] != "-" for line in lines)]
    head, *lines = ([line[at] for at in kept] for line in [head, *lines])
    return results.markdown(head, text_columns, lines)


def message_cells(pair: Pair) -> list[str]:
    return [*cells(pair, RATE), *cells(pair, CPU), memory(pair)]


def steady_cells(pair: Pair) -> list[str]:
    backlog = both(pair, "backlog_mb_s") if pair.medians("backlog_mb_s")[0] else "-"
    return [*cells(pair, CPU), *(both(pair, key) for key in ("p50_ms", P99, "p999_ms")),
            ratio_cell(pair, P99), backlog, memory(pair)]


def other_cells(pair: Pair) -> list[str]:
    return list(map("<br>".join, zip(*figures(pair))))


def tables(pairs: Sequence[Pair]) -> list[str]:
    """Returns the rows with a rate and a cost per message, the steady loads, and every figure of
    the other rows, with a blank line before each table."""
    cpu = ["Leat, µs CPU", "other, µs CPU", "CPU ratio"]
    kinds = (
        (is_per_message, ["Leat, msg/s", "other, msg/s", "rate ratio", *cpu, "peak RSS, MB"], 2,
         message_cells),
        (is_steady, [*cpu, "p50, ms", "p99, ms", "p99.9, ms", "p99 ratio", "backlog, MB/s",
                     "peak RSS, MB"], 2, steady_cells),
        (lambda pair: not is_per_message(pair) and not is_steady(pair) and figures(pair),
         ["figure", "Leat", "other", "ratio"], 3, other_cells))
    is_mixed = len({pair.commit for pair in pairs}) > 1
    out = []
    for is_chosen, head, text_columns, cells_of in kinds:
        lines = [[label(pair), peer(pair) or "-", *cells_of(pair),
                  f"`{pair.commit}`" if is_mixed else "-"] for pair in filter(is_chosen, pairs)]
        if lines:
            out += ["", *markdown(["load", "beside", *head, "commit"], text_columns, lines)]
    return out


def losses(pairs: Sequence[Pair]) -> list[str]:
    """Returns one item for each row with a loss."""
    rows: dict[str, list[str]] = {}
    for pair in (pair for pair in pairs if is_per_message(pair) or is_steady(pair)):
        found = [f"{pair.ratio(key):.2f} times the {name}" for key, name in
                 ((RATE, "rate"), (CPU, "CPU"), (P99, "p99 latency")) if is_loss(pair, key)]
        if found:
            row = rows.setdefault(pair.name, [])
            name = f"{pair.part if row else label(pair)}: ".lstrip(": ")
            row.append(f"{name}{' and '.join(found)} of {peer(pair)}")
    lines = [f"- {'; '.join(row)}." for row in rows.values()]
    return lines or ["Leat loses no comparison of rate or CPU per message in the table."]


def summary(pairs: Sequence[Pair]) -> list[str]:
    def times(ratio: float | None) -> str:
        return "-" if ratio is None else f"{ratio:.2f} times"

    def latency(pair: Pair) -> str:
        return (f"{times(pair.ratio(P99))} ({figure(pair.medians(P99)[0])} ms)"
                if pair.ratio(P99) else "-")

    return markdown(
        ["load", "beside", "Leat's rate", "Leat's CPU per message", "Leat's p99 latency"], 2,
        [[label(pair), peer(pair), times(pair.ratio(RATE)), times(pair.ratio(CPU)), latency(pair)]
         for wanted in SUMMARY for pair in pairs
         if (pair.name, pair.part) == wanted and pair.side in PEERS])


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
    shown = [pair for pair in pairs
             if pair.name.startswith(HEADLINE) and pair.side in PEERS and is_per_message(pair)]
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
        text(8, height - 10, "Leat syncs before each acknowledgement, except with persist_mode "
             "async; nats-server and Kafka do not."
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
    groups = {name: group_of(merged, name)
              for name in ("figures", "cluster", "streaming", "edge", "bucket")}
    pairs = rows_of(groups["figures"])
    compared = [*pairs, *rows_of(groups["cluster"]), *rows_of(groups["edge"])]
    blocks = {name: [*conditions(runs), *tables(rows_of(runs))]
              for name, runs in groups.items() if runs}
    report, front = root / "bench/README.md", root / "README.md"
    saved = json.dumps([run for runs in groups.values() for run in runs], indent=1)
    return {root / "bench/results.json": saved + "\n",
            root / "bench/chart.svg": chart(pairs),
            report: fill(report, {**blocks, "losses": losses(compared)}),
            front: fill(front, {"ratios": summary(pairs)})}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("runs", nargs="*", type=pathlib.Path,
                        help="files from `bench/run --json`, whose loads replace the same "
                        "loads in bench/results.json")
    parser.add_argument("--check", action="store_true",
                        help="write nothing, and fail if a file is out of date")
    parser.add_argument("--root", type=pathlib.Path, default=results.ROOT, help="the repository")
    arguments = parser.parse_args()
    saved = arguments.root / "bench/results.json"
    try:
        new = [json.loads(path.read_text()) for path in arguments.runs]
        old = json.loads(saved.read_text()) if saved.exists() or not new else []
        files = generate(arguments.root, new, old)
    except (OSError, json.JSONDecodeError, Refused) as error:
        sys.exit(f"report: {error}")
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
