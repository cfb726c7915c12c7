"""Random chains of views with the default options equal DuckDB, across pauses and restarts."""
# SPDX-License-Identifier: Apache-2.0
#
# LEAT_ROUNDS is the number of rounds, and LEAT_TEST_CLUSTER=founded runs them on three nodes.
import collections
import json
import os
import random
import unittest

import duckdb

from lib import batch
from lib import case
from lib import seed
from lib import sql

ROUNDS = int(os.environ.get("LEAT_ROUNDS", "2"))
TIMEOUT_S = 120 * case.SLOWER
CHAINS = 6
KEYS = 40
PARTITIONS = {"t": 4, "u": 2, "c": 3}
DISORDER_MS = 30000
END_MS = 10 ** 10  # the records that close all windows have this time or a later one

# Each SELECT gives the columns id, k, v and ts, and means the same in DuckDB. The first has a time
# that no watermark can describe, so it needs an input in order.
COMPUTED = "SELECT k AS _key, id, k, v, us / 1000 AS ts FROM {s}"
STREAMS = (
    "SELECT id, k, v, ts FROM {s} WHERE v <> 3",
    "SELECT k AS _key, * FROM {s}",
    "SELECT * FROM {s} WHERE id >= 0",
    "SELECT id, k, v, ts FROM (SELECT id, k, v + 1 AS v, ts FROM {s}) x",
    "SELECT id, k, v, ts FROM {s} UNION ALL SELECT id, k, v, ts FROM {u}",
)
WINDOW = ("SELECT min(id) AS id, k, sum(v) AS v, window_start AS ts FROM {window} "
          "GROUP BY k, window_start")
TOTALS = "SELECT k, count(*) AS n, sum(v) AS v FROM {s} WHERE ts < 1000000000 GROUP BY k"
TABLES = ("SELECT k AS _key, k, v FROM {s}",
          "SELECT k AS _key, k, max(v) AS v FROM {s} GROUP BY k")
LOOKUP = "SELECT a.id, a.k, b.v, a.ts FROM {t} a LEFT JOIN {table} b ON b.k = a.k"


class Round:
    """The topics and views of one round, and their copies in DuckDB."""

    def __init__(self, test, draw, number):
        self.test, self.draw, self.number = test, draw, number
        self.topics = {name: f"{name}{number}" for name in PARTITIONS}
        self.is_ordered = number % 2 == 0
        self.records = collections.defaultdict(list)
        self.views = {}  # the SELECT for Leat and that for DuckDB
        self.fed = 0
        for name, topic in self.topics.items():
            test.make_topic(PARTITIONS[name], name=topic)
            test.rows(f"CREATE SOURCE {topic} (id INTEGER, k TEXT, v INTEGER, ts INTEGER, "
                      f"us INTEGER, WATERMARK FOR ts AS ts - {DISORDER_MS})")
        self.write("c", [self.row(n, 0) for n in range(KEYS)])

    def row(self, number, ts):
        return {"id": number, "k": f"k{number % KEYS}", "v": self.draw.randrange(4, 9)
                if ts >= END_MS else self.draw.randrange(9), "ts": ts, "us": ts * 1000}

    def write(self, name, rows):
        """Sends one partition after another, which is the worst order for a watermark."""
        self.records[name] += rows
        count = PARTITIONS[name]
        with self.test.raw() as client:
            for index in range(count):
                records = [(b"", json.dumps(row).encode(), ()) for row in rows[index::count]]
                for at in range(0, len(records), 400):
                    built = batch.build(records[at:at + 400], 1000)
                    case.eventually(lambda index=index, built=built: client.produce(
                        self.topics[name], index, built)[0] == 0, TIMEOUT_S)

    def feed(self, count):
        disorder_ms = 1 if self.is_ordered else DISORDER_MS
        for name, step in (("t", 1), ("u", 5)):
            self.write(name, [self.row(n, n * 100 - self.draw.randrange(disorder_ms))
                              for n in range(self.fed, self.fed + count, step)])
        self.fed += count

    def add(self, template, source, **forms):
        """Each form is a pair of strings, for Leat and for DuckDB. Returns the name of the view."""
        name = f"v{self.number}_{len(self.views)}"
        self.views[name] = [
            template.format(s=source, **self.topics, **{k: pair[i] for k, pair in forms.items()})
            for i in (0, 1)]
        self.views[name][1] = self.views[name][1].replace("k AS _key, ", "").replace(" / ", " // ")
        return name

    def add_window(self, source):
        size = self.draw.choice((2000, 10000, 60000))
        return self.add(WINDOW, source, window=(
            f"TUMBLE({source}, ts, {size})",
            f"(SELECT *, ts - (ts % {size} + {size}) % {size} AS window_start FROM {source})"))

    def add_chain(self, may_compute):
        draw, source = self.draw, self.topics["t"]
        kind = draw.randrange(4)
        if kind == 0:
            table = self.topics["c"]
            if draw.random() < 0.5:
                table = self.add("SELECT id, k, v FROM {s}", table)
            table = self.add(draw.choice(TABLES), table)
            self.add(LOOKUP, source, table=(f"LATEST({table})", table))
            return
        is_computed = kind == 1 and may_compute
        source = self.add(COMPUTED if is_computed else draw.choice(STREAMS), source)
        if draw.random() < 0.5:
            source = (self.add(draw.choice(STREAMS), source) if draw.random() < 0.5
                      else self.add_window(source))
        if draw.random() < 0.8:
            self.add_window(source)
        else:
            self.add(TOTALS, source)

    def disturb(self, count):
        """Feeds while a view is paused, and possibly restarts the server."""
        paused = self.draw.choice(list(self.views))
        self.test.rows(f"ALTER MATERIALIZED VIEW {paused} PAUSE")
        self.feed(count)
        if self.draw.random() < 0.7:
            self.test.server.restart(kill=self.draw.random() < 0.7)
        case.eventually(lambda: self.test.sql(
            f"ALTER MATERIALIZED VIEW {paused} RESUME").status == 200, TIMEOUT_S, 0.1)

    def run(self):
        # A computed time has no bound on its disorder while a producer fills one partition after
        # another. Such a round therefore writes only before the views exist, or while they pause.
        has_history = self.is_ordered or self.draw.random() < 0.5
        if has_history:
            self.feed(12000)
        for _ in range(CHAINS):
            self.add_chain(self.is_ordered)
        for name, (select, _) in self.views.items():
            self.test.rows(f"CREATE MATERIALIZED VIEW {name} AS {select}")
        computed = [name for name, (select, _) in self.views.items() if "us / 1000" in select]
        for count in (4000, 1000):
            for name in computed:
                self.test.rows(f"ALTER MATERIALIZED VIEW {name} PAUSE")
            self.disturb(count)
            if count == 1000:
                self.close_windows()
            for name in computed:
                self.test.rows(f"ALTER MATERIALIZED VIEW {name} RESUME")
        self.judge()
        for name in reversed(self.views):
            self.test.rows(f"DROP MATERIALIZED VIEW {name}")

    def close_windows(self):
        for name in "tu":
            self.write(name, [self.row(n, END_MS * factor)
                              for factor in (1, 2, 3) for n in range(KEYS)])

    def judge(self):
        oracle = duckdb.connect()
        for name, rows in self.records.items():
            columns = ", ".join(f"unnest(?::JSON::{'TEXT' if key == 'k' else 'BIGINT'}[]) AS {key}"
                                for key in rows[0])
            oracle.execute(f"CREATE TABLE {self.topics[name]} AS SELECT {columns}",
                           [json.dumps([row[key] for row in rows]) for key in rows[0]])
        for name, (select, theirs) in self.views.items():
            oracle.execute(f"CREATE TABLE {name} AS {theirs}")
            columns = [row[0] for row in oracle.execute(f"DESCRIBE {name}").fetchall()]
            query = (f"SELECT {', '.join(columns)} FROM {name}"
                     + (f" WHERE ts < {END_MS // 2}" if "ts" in columns else ""))
            wanted = collections.Counter(oracle.execute(query).fetchall())
            self.test.assertTrue(wanted, select)
            self.compare(name, query, wanted)

    def compare(self, name, query, wanted):
        def difference():
            self.test.assertEqual(self.test.sql(
                "SELECT name, dead_letters FROM sys.queries WHERE dead_letters > 0").rows, [],
                self.views)
            found = collections.Counter(tuple(row.values()) for row in self.test.sql(query).rows)
            return list(found - wanted)[:5], list(wanted - found)[:5]
        case.eventually(lambda: difference() == ([], []), TIMEOUT_S, 0.2, what=lambda: (
            name, difference(), self.views,
            self.test.rows("SELECT * FROM sys.queries WHERE name = :name", name=name)))


class PipelinesTest(sql.SqlCase):
    kafka = "log.retention.ms: -1, transaction.state.log.num.partitions: 1"
    memory = "96m"  # a step then reads only a part of the history

    def test_chains_equal_duckdb(self):
        print(f"LEAT_SEED={seed.SEED}")
        draw = random.Random(seed.SEED)
        for number in range(ROUNDS):
            Round(self, draw, number).run()


if __name__ == "__main__":
    unittest.main()
