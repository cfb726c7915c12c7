"""Runs each load at one size and at ten times that size, and prints how its costs grow."""
# SPDX-License-Identifier: Apache-2.0
#
# ./dev bench growth sets LEATD and PYTHONPATH. bench/README.md describes the columns.
import argparse
import sys
import traceback

import backlog_loads
import bucket_loads
import cluster_loads
import connection_loads
import coordinator_loads
import device_loads
import link_loads
import log_loads
import login_loads
import monitor_loads
import query_loads
import replica_loads
import request_loads
import rig
import session_loads
import stream_loads
import topic_loads
import user_loads

MODULES = (backlog_loads, bucket_loads, cluster_loads, connection_loads, coordinator_loads,
           device_loads, link_loads, log_loads, login_loads, monitor_loads, query_loads,
           replica_loads, request_loads, session_loads, stream_loads, topic_loads, user_loads)
ROWS = {row.name: row for module in MODULES for row in module.ROWS}
GROWTH = 10
COLUMNS = ("load", "larger size", "CPU µs", "growth", "stall ms", "RSS / `memory`",
           "disk / live MB", "refused")


def run(row: rig.Row, size: int) -> rig.Result:
    with rig.Rig() as each:
        each.start(row)
        row.load(each, size)
        return each.finish()


def cells_of(row: rig.Row) -> tuple[str, ...]:
    small, large = run(row, row.size), run(row, GROWTH * row.size)
    disk = f"{large.disk_size / 1e6:.1f} / {large.live_size / 1e6:.1f}"
    return (row.name, f"{GROWTH * row.size:,}", f"{large.cpu_us:,.1f}",
            f"{large.cpu_us / small.cpu_us:.1f}", f"{large.stall_ms:.0f}",
            f"{large.resident_size / rig.MEMORY:.2f}", disk if large.live_size else "",
            f"{large.refused_count:,}" if large.refused_count else "")


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="./dev bench growth", description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog="\n".join(f"{name:23}{row.load.__doc__}" for name, row in ROWS.items()))
    parser.add_argument("loads", nargs="*", help="only these of the loads below")
    names = parser.parse_args().loads or list(ROWS)
    if unknown := set(names) - set(ROWS):
        parser.error(f"there is no load {min(unknown)}; --help lists them")
    print("|", " | ".join(COLUMNS), "|\n|---|" + "--:|" * (len(COLUMNS) - 1), flush=True)
    code = 0
    for name in names:
        try:
            cells = cells_of(ROWS[name])
        except Exception:  # a load that overwhelms its server must not hide the later ones
            traceback.print_exc()
            cells, code = (name, "failed"), 1
        print("|", " | ".join(cells), "|", flush=True)
    return code


if __name__ == "__main__":
    sys.exit(main())
