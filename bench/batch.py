"""Measures ad-hoc queries over JSON records, beside DuckDB over a file with the same records."""
# SPDX-License-Identifier: Apache-2.0
#
# usage: LEATD=build/release/leatd PYTHONPATH=test build/python/bin/python bench/batch.py [RECORDS]
# ./dev sql-test installs that Python with DuckDB.
import http.client
import json
import pathlib
import statistics
import sys
import time
from collections.abc import Callable
from collections.abc import Iterator
from typing import Any

import confluent_kafka
import duckdb
from confluent_kafka import admin

from lib import case
from lib import leatd

REPEATS = 3
VIEW_KEYS = 200_000
COLUMNS = {"events": {"id": "BIGINT", "user_id": "BIGINT", "session": "BIGINT", "kind": "TEXT",
                      "country": "TEXT", "page": "TEXT", "cents": "BIGINT", "agent": "TEXT"},
           "users": {"id": "BIGINT", "plan": "TEXT"}}
QUERIES = {
    "filter": "SELECT count(*), sum(cents) FROM events WHERE kind = 'buy' AND cents > 9000",
    "30 groups": "SELECT country, count(*), sum(cents) FROM events GROUP BY 1 ORDER BY 1",
    "join": "SELECT u.plan, count(*), sum(e.cents) FROM events e JOIN users u ON u.id = e.user_id "
            "GROUP BY 1 ORDER BY 1",
    "NOT EXISTS": "SELECT count(*) FROM users u WHERE NOT EXISTS "
                  "(SELECT 1 FROM events e WHERE e.user_id = u.id AND e.kind = 'buy')",
    "distinct count": "SELECT count(DISTINCT session) FROM events"}
Rows = list[tuple[Any, ...]]


def records(table: str, count: int) -> Iterator[str]:
    """There is one user for 20 events, and one session for 4."""
    for n in range(count // 20 if table == "users" else count):
        mixed = n * 2654435761 % 2**32
        yield json.dumps({"id": n, "plan": f"plan{n % 4}"} if table == "users" else {
            "id": n, "user_id": mixed % (count // 20), "session": mixed % (count // 4),
            "kind": "buy" if n % 11 == 0 else "view", "country": f"c{mixed % 30}",
            "page": f"/products/{mixed % 5000}/details", "cents": mixed % 10000,
            "agent": "Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101"})


def ask(port: int, sql: str) -> Rows:
    client = http.client.HTTPConnection("127.0.0.1", port, timeout=600)
    client.request("POST", "/api/v1/sql", json.dumps({"sql": sql}))
    response = client.getresponse()
    text = response.read()
    assert response.status == 200, text
    return [tuple(json.loads(line).values()) for line in text.splitlines()]


def load(server: Any, port: int, duck: Any, count: int) -> None:
    administrator = admin.AdminClient(case.connect(server.address))
    producer = confluent_kafka.Producer(case.connect(server.address))
    for table, columns in COLUMNS.items():
        administrator.create_topics([admin.NewTopic(table, 4, 1)])[table].result()
        ask(port, f"CREATE SOURCE {table} ({', '.join(map(' '.join, columns.items()))})")
        path = server.folder / f"{table}.json"
        with path.open("w") as file:
            for number, text in enumerate(records(table, count)):
                print(text, file=file)
                producer.produce(table, text)
                if number % 50000 == 0:
                    producer.flush()
        producer.flush()
        duck.sql(f"CREATE VIEW {table} AS FROM read_ndjson('{path}', columns = {columns})")


def timed(run: Callable[[], Rows], cpu: Callable[[], float]) -> tuple[float, float, Rows]:
    """Returns the CPU time, the duration and the rows."""
    cpu_s, began = cpu(), time.perf_counter()
    rows = run()
    return cpu() - cpu_s, time.perf_counter() - began, rows


def server_cpu(server: Any) -> float:
    return sum(int((task / "schedstat").read_text().split()[0])
               for task in pathlib.Path(f"/proc/{server.process.pid}/task").iterdir()) / 1e9


def compare(server: Any, port: int, duck: Any, sql: str) -> str:
    """The first run of each side only warms it up."""
    runs = [(timed(lambda: ask(port, sql), lambda: server_cpu(server)),
             timed(lambda: duck.sql(sql).fetchall(), time.process_time))
            for _ in range(1 + REPEATS)]
    assert all(own[2] == other[2] for own, other in runs), runs[0]
    sides = list(zip(*runs[1:], strict=True))
    cpu = [statistics.median(run[0] for run in side) for side in sides]
    wall = [statistics.median(run[1] for run in side) for side in sides]
    return f"{cpu[0]:.2f} / {cpu[1]:.2f} | {cpu[0] / cpu[1]:.2f} | {wall[0]:.2f} / {wall[1]:.2f}"


def main(count: int = 2_000_000) -> None:
    port, duck = leatd.free_port(), duckdb.connect()
    server = leatd.Server(config=f'http: "127.0.0.1:{port}"', memory="512mib")
    try:
        server.start()
        load(server, port, duck, count)
        print("| query | CPU seconds | CPU ratio | seconds |\n|---|--:|--:|--:|")
        for name, sql in QUERIES.items():
            print(f"| {name} | {compare(server, port, duck, sql)} |", flush=True)
        ask(port, f"CREATE MATERIALIZED VIEW v AS SELECT id, count(*) AS n FROM events "
                  f"WHERE id < {VIEW_KEYS} GROUP BY id")
        ask(port, "REFRESH MATERIALIZED VIEW v")
        times = [timed(lambda: ask(port, "SELECT * FROM v LIMIT 5"), time.process_time)[1]
                 for _ in range(21)]
        print(f"LIMIT 5 on a view: first {times[0] * 1000:.0f} ms, "
              f"then {statistics.median(times[1:]) * 1000:.1f} ms")
        status = pathlib.Path(f"/proc/{server.process.pid}/status").read_text()
        print(next(line for line in status.splitlines() if line.startswith("VmHWM")))
    finally:
        server.close()


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
