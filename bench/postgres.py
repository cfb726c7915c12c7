"""Benchmarks a sink into PostgreSQL beside programs that write the same rows from memory."""
# SPDX-License-Identifier: Apache-2.0
#
# usage: LEATD=build/release/leatd build/python/bin/python bench/postgres.py [--help]
#
# A load has phases, which the sides apply in turn to a new table. A sink's first phase runs from
# CREATE until its lag is 0. It is then paused, and each later phase runs from RESUME.
import argparse
import collections
import contextlib
import dataclasses
import functools
import http.client
import itertools
import json
import pathlib
import random
import statistics
import sys
import time
from collections.abc import Callable
from collections.abc import Iterator
from typing import Any

import confluent_kafka
import psycopg

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "test"))
from lib import case
from lib import leatd
from lib import postgres_peers
from lib import raw

COLUMNS = "id bigint {}, shop text, total numeric(12, 2), placed timestamptz, note text"
SOURCE = ("CREATE SOURCE {} (id BIGINT {}, shop TEXT, total DECIMAL(12, 2), placed TIMESTAMP(3), "
          "note TEXT)")
SINK = ("CREATE SINK copied INTO orders WITH (connector = 'postgres', endpoint = 'shop') AS "
        "SELECT id, shop, total, placed, note FROM {}")
UPSERT = ("INSERT INTO orders {} ON CONFLICT (id) DO UPDATE SET shop = excluded.shop, "
          "total = excluded.total, placed = excluded.placed, note = excluded.note")
KEY = "PRIMARY KEY"
JDBC_BATCH_ROWS = 3000  # the default of Kafka Connect's JDBC sink
Row = dict[str, Any]  # a deletion has only its id


def order(number: int, version: int = 0) -> Row:
    return {"id": number, "shop": f"shop-{number % 1000}", "total": (number + version) % 9973 / 100,
            "placed": f"2026-01-01T0{version}:{number % 60:02}:00.000Z",
            "note": f"order number {number}"}


class Phase:
    """Changes in the form for each side, and the count and the sum that the table then has."""

    def __init__(self, name: str, rows: list[Row], result: list[Row]) -> None:
        self.name, self.count, self.deletes = name, len(rows), len(rows[0]) == 1
        self.result = (len(result), sum(round(row["total"] * 100) for row in result))
        self.records = [(f"[{row['id']}]", None if self.deletes else json.dumps(row))
                        for row in rows]
        self.text = "".join("\t".join(map(str, row.values())) + "\n" for row in rows).encode()
        calls = (f"EXECUTE change({', '.join(map(repr, row.values()))});" for row in rows)
        self.batches = ["".join(batch).encode()
                        for batch in iter(lambda: list(itertools.islice(calls, JDBC_BATCH_ROWS)),
                                          [])]


@dataclasses.dataclass
class Load:
    name: str
    table_key: str
    source_key: str
    phases: list[Phase]


def loads(count: int) -> list[Load]:
    """Inserts are in the order of their keys, and updates and deletes in a random one."""
    rows = [order(number) for number in range(count)]
    changed = [order(number, 1) for number in random.Random(count).sample(range(count), count)]
    inserts, half = Phase("inserts", rows, rows), count // 2
    deletes = Phase("deletes", [{"id": row["id"]} for row in changed[:half]], changed[half:])
    return [Load("appends, no index", "", "", [inserts]),
            Load("appends, primary key", KEY, "", [inserts]),
            Load("keyed", KEY, KEY, [inserts, Phase("updates", changed, changed), deletes])]


# --- the sides: each prepares a phase, and yields the work to be timed ----------------------------

Works = Iterator[Callable[[], None]]


def copy(database: Any, table: str, phase: Phase) -> None:
    with database.cursor().copy(f"COPY {table} FROM STDIN") as stream:
        for start in range(0, len(phase.text), 1 << 17):
            stream.write(phase.text[start:start + (1 << 17)])


def copied(database: Any, load: Load) -> Works:
    yield functools.partial(copy, database, "orders", load.phases[0])


def staged(database: Any, load: Load) -> Works:
    """Copies a whole phase into a temporary table, and applies that with one statement."""
    def apply(phase: Phase) -> None:
        with database.transaction():
            database.execute("CREATE TEMPORARY TABLE staged (LIKE orders) ON COMMIT DROP")
            copy(database, "staged (id)" if phase.deletes else "staged", phase)
            database.execute("DELETE FROM orders USING staged WHERE orders.id = staged.id"
                             if phase.deletes else UPSERT.format("SELECT * FROM staged"))

    return (functools.partial(apply, phase) for phase in load.phases)


def batched(database: Any, load: Load) -> Works:
    """Runs a prepared statement for each row, with one request and one commit for a batch."""
    def apply(phase: Phase) -> None:
        database.execute("DEALLOCATE ALL; PREPARE change AS " + (
            "DELETE FROM orders WHERE id = $1" if phase.deletes
            else UPSERT.format("VALUES ($1, $2, $3, $4, $5)")))
        for batch in phase.batches:
            assert database.pgconn.exec_(batch).status == psycopg.pq.ExecStatus.COMMAND_OK

    return (functools.partial(apply, phase) for phase in load.phases)


class Leat:
    def __init__(self, stack: contextlib.ExitStack, program: str, url: str) -> None:
        self.port, self.topic_count = leatd.free_port(), 0
        config = (f'http: "127.0.0.1:{self.port}"\n'
                  f'endpoints {{ shop {{ url: "{url}", users: "*" }} }}')
        leatd.BINARY = program
        self.server = stack.enter_context(
            contextlib.closing(leatd.Server(config=config, memory="1g"))).start()

    def sql(self, text: str) -> Any:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, 60)) as client:
            client.request("POST", "/api/v1/sql", json.dumps({"sql": text}))
            response = client.getresponse()
            body = response.read()
            assert response.status == 200, body
            return json.loads(body.splitlines()[0])

    def run(self, statement: str, count: int) -> None:
        self.sql(statement)
        case.eventually_equal(lambda: self.sql("SELECT records_out, lag FROM sys.queries"),
                              {"records_out": count, "lag": 0}, 300, min(count / 2e6, 0.05))

    def sunk(self, load: Load) -> Works:
        self.topic_count += 1
        topic, count = f"orders{self.topic_count}", 0
        with raw.Client(self.server.port) as client:
            assert client.create_topic(topic, 1, {"retention.ms": "-1"})[0] == 0
        self.sql(SOURCE.format(topic, load.source_key))
        producer = confluent_kafka.Producer({"bootstrap.servers": self.server.address,
                                             "queue.buffering.max.messages": 10_000_000})
        for phase in load.phases:
            for key, value in phase.records:
                producer.produce(topic, value, key if load.source_key else None)
            assert producer.flush(300) == 0
            statement = "ALTER SINK copied RESUME" if count else SINK.format(topic)
            count += phase.count
            yield functools.partial(self.run, statement, count)
            self.sql("ALTER SINK copied PAUSE")
        self.sql("DROP SINK copied")


# --- measuring ------------------------------------------------------------------------------------


def cpu_s(database: Any, leats: list[Leat]) -> dict[int, float]:
    """Returns the CPU time of each process of PostgreSQL, and under the id 0 that of Leat."""
    def clock(process: int) -> float:
        return time.clock_gettime(~process << 3 | 2)  # the id that clock_getcpuclockid() returns

    found = {0: sum(clock(leat.server.process.pid) for leat in leats)}
    for (process,) in database.execute("SELECT pid FROM pg_stat_activity"):
        with contextlib.suppress(OSError):  # the process has exited
            found[process] = clock(process)
    return found


def measure(database: Any, leats: list[Leat], load: Load, works: Works) -> list[list[float]]:
    """Returns the microseconds for a row of each phase: elapsed, in Leat and in PostgreSQL."""
    database.execute("DROP TABLE IF EXISTS orders; "
                     f"CREATE TABLE orders ({COLUMNS.format(load.table_key)})")
    found = []
    for phase, work in zip(load.phases, works, strict=True):
        database.execute("CHECKPOINT")
        before, began_s = cpu_s(database, leats), time.monotonic()
        work()
        taken_s = time.monotonic() - began_s
        used = {key: now - before.get(key, 0) for key, now in cpu_s(database, leats).items()}
        found.append([each_s / phase.count * 1e6
                      for each_s in (taken_s, used.pop(0), sum(used.values()))])
        assert database.execute(
            "SELECT count(*), sum(total * 100) FROM orders").fetchone() == phase.result
    return found


def compare(database: Any, leats: dict[str, Leat], load: Load, round_count: int) -> None:
    sides = {name: leat.sunk for name, leat in leats.items()}
    for peer in (staged, batched) if load.source_key else (copied,):
        sides[peer.__name__] = functools.partial(peer, database)
    rounds = collections.defaultdict(list)
    for _, (side, works) in itertools.product(range(round_count), sides.items()):
        rounds[side].append(measure(database, [leats[side]] if side in leats else [], load,
                                    works(load)))
    for (index, phase), side in itertools.product(enumerate(load.phases), sides):
        figures = [each[index] for each in rounds[side]]
        taken, ours, theirs = map(statistics.median, zip(*figures, strict=True))
        print(f"{load.name:21}{phase.count:8} {phase.name} {side:9}{1e6 / taken:9,.0f} rows/s "
              f"[{1e6 / max(figures)[0]:,.0f}, {1e6 / min(figures)[0]:,.0f}]; CPU us/row: "
              f"{ours:.2f} in Leat, {theirs:.2f} in PostgreSQL", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, nargs="+", default=[10_000, 250_000])
    parser.add_argument("--repeat", type=int, default=3)
    parser.add_argument("--load", default="", help="only the loads whose names contain this")
    parser.add_argument("--baseline", nargs="+", default=[], help="other builds of leatd")
    arguments = parser.parse_args()
    with contextlib.ExitStack() as stack:
        url = (f"postgresql://postgres@127.0.0.1:{stack.enter_context(postgres_peers.postgresql())}"
               "/postgres?sslmode=disable")
        database = stack.enter_context(
            psycopg.connect(url, autocommit=True, prepare_threshold=None))
        programs = {"sink": leatd.BINARY, **{path[-8:]: path for path in arguments.baseline}}
        leats = {name: Leat(stack, program, url) for name, program in programs.items()}
        for count in arguments.rows:
            for load in loads(count):
                if arguments.load in load.name:
                    compare(database, leats, load, arguments.repeat)


if __name__ == "__main__":
    main()
