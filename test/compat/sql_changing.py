"""Random views over changing inputs equal DuckDB, across kills and lost state files."""
# SPDX-License-Identifier: Apache-2.0
#
# LEAT_ROUNDS is the number of rounds, LEAT_PARTNERS the size of the large join, and
# LEAT_TEST_CLUSTER=founded runs them on three nodes.
import collections
import json
import os
import random
import unittest

import duckdb

from lib import batch
from lib import case
from lib import jetstream
from lib import seed
from lib import sql

ROUNDS = int(os.environ.get("LEAT_ROUNDS", "1"))
PARTNERS = int(os.environ.get("LEAT_PARTNERS", "5000"))
TIMEOUT_S = 120 * case.SLOWER
STATEMENTS = 8
IDS = 40
COLUMNS = "id INTEGER, k INTEGER, v INTEGER, d DECIMAL(12, 2)"
COMPACT = {"cleanup.policy": "compact"}

# Each gives the columns id, k, v and d from inputs that have them, and means the same in DuckDB.
JOINED = "SELECT coalesce(x.id, y.id) AS id, y.v AS k, x.v AS v, coalesce(y.d, x.d) AS d FROM "
FORMS = (
    "SELECT id, k, v + 1 AS v, d FROM {a} x WHERE v <> 2",
    "SELECT min(id) AS id, k, sum(v) AS v, sum(d) AS d FROM {a} x GROUP BY k",
    "SELECT max(id) AS id, v AS k, count(DISTINCT k) AS v, min(d) AS d FROM {a} x GROUP BY v "
    "HAVING count(*) > 1",
    "SELECT DISTINCT k AS id, k, v, CAST(1.5 AS DECIMAL(12, 2)) AS d FROM {a} x",
    "SELECT id, k, n AS v, d FROM (SELECT id, k, d, row_number() OVER (PARTITION BY k ORDER BY "
    "d DESC NULLS LAST, id NULLS LAST) AS n FROM {a} x) r WHERE n <= 2",
    JOINED + "{a} x JOIN {b} y ON x.k = y.id",
    JOINED + "{a} x JOIN {b} y ON x.k = y.k AND x.id = y.v",
    JOINED + "{a} x LEFT JOIN {b} y ON x.v = y.id AND x.k < y.k",
    JOINED + "{a} x RIGHT JOIN {b} y ON x.id = y.k",
    JOINED + "{a} x FULL JOIN {b} y ON x.id = y.id AND x.k = y.k",
    "SELECT id, k, v, d FROM {a} x WHERE EXISTS (SELECT 1 FROM {b} y WHERE y.id = x.v)",
    "SELECT id, k, v, d FROM {a} x WHERE NOT EXISTS (SELECT 1 FROM {b} y WHERE y.k = x.k AND "
    "y.v > x.v)",
    "SELECT id, k, v, d FROM {a} x WHERE k IN (SELECT v FROM {b} y)",
    "SELECT id, k, v, d FROM {a} x UNION ALL SELECT id, v, k, d FROM {b} y",
)


class Round:
    """The tables and views of one round, and their copies in DuckDB."""

    def __init__(self, test, draw, number):
        self.test, self.draw, self.number = test, draw, number
        self.upsert, self.compacted, self.debezium = (f"{name}{number}" for name in "ucd")
        self.bucket = f"KV_b{number}"
        self.rows = {name: {} for name in (self.upsert, self.compacted, self.debezium, self.bucket)}
        self.views = {}
        test.make_topic(3, COMPACT, self.upsert)
        test.make_topic(3, COMPACT, self.compacted)
        test.make_topic(3, name=self.debezium)
        with jetstream.Client(test.server.nats_port) as client:
            client.must(f"STREAM.CREATE.{self.bucket}", {
                "name": self.bucket, "subjects": [f"$KV.b{number}.>"], "max_msgs_per_subject": 1})
        for name, rest in ((self.upsert, ", PRIMARY KEY (id))"), (self.compacted, ")"),
                           (self.debezium, ", PRIMARY KEY (id)) WITH (envelope = 'debezium')"),
                           (self.bucket, ")")):
            test.rows(f"CREATE SOURCE {name} ({COLUMNS}{rest}")

    def row(self, number):
        k, v, d = (self.draw.choice((None, *range(count))) for count in (5, 7, 30))
        return {"id": number, "k": k, "v": v, "d": None if d is None else f"{d * 1.01:.2f}"}

    def records(self, name, number, row):
        if name != self.debezium:
            return [(str(number), row)]
        old = self.rows[name].get(number)
        key, event = {"id": number}, {"after": row, "op": "u" if row else "d"}
        if row and old and self.draw.random() < 0.3:
            row["d"] = old["d"]
            event["after"] = {**row, "d": "__debezium_unavailable_value"}
        if self.draw.random() < 0.5:
            key, event = ({"schema": {}, "payload": part} for part in (key, event))
        return [(json.dumps(key), value) for value in ([event] if row else [event, None])]

    def write(self, name, changes):
        records = collections.defaultdict(list)
        for number, row in changes:
            records[number % 3] += self.records(name, number, row)
            self.rows[name][number] = row
        if name != self.bucket:
            for index, pairs in records.items():
                self.test.produce(name, index, pairs)
            return
        with jetstream.Client(self.test.server.nats_port) as client:
            for number, row in dict(changes).items():
                message = (json.dumps(row).encode(),) if row else (b"", [("KV-Operation", "DEL")])
                case.eventually(lambda number=number, message=message: b'"seq"' in client.request(
                    f"$KV.b{self.number}.{number}", *message).data, TIMEOUT_S, 0.1)

    def feed(self, count):
        for name in self.rows:
            numbers = [self.draw.randrange(IDS) for _ in range(count)]
            self.write(name, [(n, self.row(n) if self.draw.random() < 0.7 else None)
                              for n in numbers])

    def relation(self, depth):
        """Returns a table, a subquery or the name of a new view."""
        if depth == 0:
            name = self.draw.choice(list(self.rows))
            return f"LATEST({name})" if name in (self.compacted, self.bucket) else name
        select = self.select(depth)
        return self.add(select) if self.draw.random() < 0.3 else f"({select})"

    def select(self, depth):
        form = self.draw.choice(FORMS)
        return form.format(a=self.relation(depth - 1),
                           b="{b}" in form and self.relation(self.draw.randrange(depth)))

    def add(self, select):
        name = f"v{self.number}_{len(self.views)}"
        self.views[name] = select
        self.test.rows(f"CREATE MATERIALIZED VIEW {name} WITH (commit = '10ms') AS {select}")
        return name

    def crash(self):
        self.test.server.kill()
        for path in sorted((self.test.server.data / "continuous").glob("*.db")):
            if self.draw.random() < 0.3:
                path.unlink()
        self.test.server.start()

    def run(self):
        self.feed(60)
        for _ in range(STATEMENTS):
            self.add(self.select(self.draw.randint(1, 3)))
        for _ in range(2):
            self.feed(40)
            self.crash()
            self.feed(10)
            self.test.assertTrue(self.judge())
        for name in self.rows:
            self.write(name, [(number, None) for number in range(IDS)])
        self.test.assertEqual(self.judge(), 0)
        for name in reversed(self.views):
            self.test.rows(f"DROP MATERIALIZED VIEW {name}")

    def judge(self):
        """Returns the number of rows in all views."""
        oracle, count = duckdb.connect(), 0
        for name, rows in self.rows.items():
            oracle.execute(f"CREATE TABLE {name} ({COLUMNS})")
            for row in filter(None, rows.values()):
                oracle.execute(f"INSERT INTO {name} VALUES (?, ?, ?, ?)", list(row.values()))
        for name, select in self.views.items():
            for table in self.rows:
                select = select.replace(f"LATEST({table})", table)
            oracle.execute(f"CREATE TABLE {name} AS {select}")
            query = f"SELECT id, k, v, CAST(d AS TEXT) FROM {name}"
            wanted = collections.Counter(oracle.execute(query).fetchall())
            self.compare(name, query, wanted)
            count += len(wanted)
        return count

    def compare(self, name, query, wanted):
        def difference():
            self.test.assertEqual(self.test.sql(
                "SELECT name, reason, dead_letters FROM sys.queries WHERE dead_letters > 0 OR "
                "state = 'paused'").rows, [], self.views)
            answer = self.test.sql(query)
            found = collections.Counter(tuple(row.values()) for row in answer.rows)
            return list(found - wanted)[:5], list(wanted - found)[:5], answer.error
        case.eventually(lambda: difference() == ([], [], None), TIMEOUT_S, 0.1, what=lambda: (
            name, difference(), self.views[name],
            self.test.rows("SELECT * FROM sys.queries WHERE name = :name", name=name)))


class ChangingTest(sql.SqlCase):
    kafka = "log.retention.ms: -1, transaction.state.log.num.partitions: 1"

    def produce(self, topic, partition, pairs):
        records = [(key.encode(), value and json.dumps(value).encode(), ()) for key, value in pairs]
        with self.raw() as client:
            for at in range(0, len(records), 2000):
                built = batch.build(records[at:at + 2000], 1000)
                case.eventually(lambda built=built: client.produce(topic, partition, built)[0] == 0,
                                TIMEOUT_S)

    def test_views_equal_duckdb(self):
        print(f"LEAT_SEED={seed.SEED}")
        draw = random.Random(seed.SEED)
        for number in range(ROUNDS):
            Round(self, draw, number).run()

    def becomes(self, select, **wanted):
        case.eventually_equal(lambda: self.sql(select).rows, [wanted], 4 * TIMEOUT_S, 0.1)

    def test_an_update_with_many_partners(self):
        for name in ("facts", "rates", "beats"):
            self.make_topic(1, COMPACT, name)
            self.rows(f"CREATE SOURCE {name} (id INTEGER PRIMARY KEY, v INTEGER)")
        self.produce("facts", 0, [(str(n), {"v": 1}) for n in range(PARTNERS)])
        self.produce("rates", 0, [("1", {"v": 2})])
        self.rows("CREATE MATERIALIZED VIEW rated AS SELECT f.id, r.v FROM facts f "
                  "JOIN rates r ON r.id = f.v")
        self.rows("CREATE MATERIALIZED VIEW beside AS SELECT id, v FROM beats")
        status = "SELECT {} FROM sys.queries WHERE name = 'rated'"
        self.becomes(status.format("records_out"), records_out=PARTNERS)
        self.produce("rates", 0, [("1", {"v": 3})])
        self.becomes(status.format("records_in"), records_in=PARTNERS + 2)
        self.produce("beats", 0, [("1", {"v": 1})])
        self.becomes("SELECT v FROM beside", v=1)
        if PARTNERS >= 100000:  # a small join may end first
            self.assertLess(self.rows(status.format("records_out"))[0]["records_out"], 2 * PARTNERS)
        self.server.restart(kill=True)
        self.becomes(status.format("records_out"), records_out=2 * PARTNERS)
        self.becomes("SELECT count(*) AS n, min(v) AS v FROM rated", n=PARTNERS, v=3)
        for name in ("rated", "beside"):
            self.rows(f"DROP MATERIALIZED VIEW {name}")


if __name__ == "__main__":
    unittest.main()
