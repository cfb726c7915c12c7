"""Repeats the rows, and measures how much CPU time the host of a virtual machine took meanwhile."""
# SPDX-License-Identifier: Apache-2.0
#
# Only steal time decides whether a round is repeated, so the rule cannot select by the result.
import contextlib
import pathlib
import signal
import sys
from collections.abc import Callable
from collections.abc import Iterator
from typing import Any

STEAL_MAX = 0.05  # of the CPU time that was wanted during a round
RETRIES_MAX = 2  # for each repetition; the last round counts whatever its steal time


def cpu_ticks() -> tuple[int, int]:
    """Returns the steal time of all CPUs, and the time that they ran or were ready to run."""
    user, nice, system, _, _, irq, softirq, steal = map(
        int, pathlib.Path("/proc/stat").read_text().split()[1:9])
    return steal, user + nice + system + irq + softirq + steal


def repetition(measure: Callable[[], Any], row: dict[str, Any],
               ticks: Callable[[], tuple[int, int]] = cpu_ticks) -> None:
    """Adds a repetition and its steal time to the row, and any discarded rounds."""
    for retry in range(RETRIES_MAX + 1):
        before = ticks()
        found = measure()
        stolen, wanted = (now - then for now, then in zip(ticks(), before))
        steal = round(stolen / max(wanted, 1), 4)
        if steal <= STEAL_MAX or retry == RETRIES_MAX:
            row["repetitions"].append(found)
            row["steal"].append(steal)
            return
        print(f"bench: discarded a round with {steal:.0%} of steal time", file=sys.stderr)
        row["discarded"].append({"steal": steal, "measurement": found})


def stop_servers(bench: Any) -> None:
    for server in list(bench.servers):
        server.stop(signal.SIGKILL)


@contextlib.contextmanager
def opened(bench: Any, load: Any) -> Iterator[Callable[[], Any]]:
    """Yields a function that measures one round. A load with prepared() keeps its servers for all
    rounds, because they take minutes to warm up. The others start new ones for each round."""
    def measure() -> Any:
        try:
            return load.measure(bench)
        finally:
            stop_servers(bench)

    if hasattr(load, "prepared"):
        with load.prepared(bench) as measure_prepared:
            yield measure_prepared
    else:
        yield measure


def run(bench: Any, rows: dict[str, tuple[str, Any]]) -> dict[str, Any]:
    """Returns the "rows" and the "failures" of a run. rows has a text and a load for each name."""
    measured, failures = {}, {}
    for name, (text, load) in rows.items():
        measured[name] = {"text": text, "metrics": load.metrics, "repetitions": [], "steal": [],
                          "discarded": []}
        try:
            with opened(bench, load) as measure:
                for turn in range(bench.arguments.repeat):
                    print(f"bench: {name} {turn + 1}/{bench.arguments.repeat}", file=sys.stderr)
                    repetition(measure, measured[name])
        except bench.failed as error:
            failures[name] = str(error)
            print(f"bench: {name} failed: {error}", file=sys.stderr)
    return {"failures": failures, "rows": measured}
