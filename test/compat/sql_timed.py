"""Random statements that use the watermark equal DuckDB, across kills and lost state files."""
# SPDX-License-Identifier: Apache-2.0
#
# LEAT_ROUNDS is the number of rounds, and LEAT_TEST_CLUSTER=founded runs them on three nodes.
# Every SELECT gives the columns id, k, v and ts, so each can read any other, as a subquery or as a
# view. In DuckDB a time is an integer.
import collections
import datetime
import itertools
import json
import os
import random
import unittest
import zoneinfo

import duckdb

from lib import batch
from lib import case
from lib import seed
from lib import sql

ROUNDS = int(os.environ.get("LEAT_ROUNDS", "6"))
TIMEOUT_S = 120 * case.SLOWER
STATEMENTS = 6
PARTITIONS = {"t": 3, "u": 2}
TYPES = (("TIMESTAMP(6) FORMAT 'micros'", 1000), ("INTEGER", 1), ("TIMESTAMP(3)", 1))
# Times lie on or next to a grid, so ties and the edges of windows are frequent.
GRID_MS = 600000
DISORDER = 6
FEEDS = (120, 100, 80)
START_MS = 1711756800000  # the day before the clocks of Berlin went forward in 2024
END_MS = START_MS + 400 * 86400000
ZONE = "Europe/Berlin"
EPOCH = datetime.datetime.fromtimestamp(0, datetime.UTC)
TOTAL_ORDER = "ts, id, k NULLS FIRST, v DESC NULLS LAST"
AGGREGATES = ("count(*)", "sum(v)", "min(v)", "max(v)", "count(v) FILTER (WHERE id % 2 = 0)")

Text = collections.namedtuple("Text", "ours theirs")


def fill(template, **parts):
    """Returns the template for Leat and for DuckDB. A part is a Text, or the same for both."""
    return Text(*(template.format(**{name: part[side] if isinstance(part, Text) else part
                                     for name, part in parts.items()}) for side in (0, 1)))


class Forms:
    """Each form makes a SELECT over the table s."""

    def __init__(self, draw, units, topics):
        self.draw, self.units, self.topics = draw, units, topics

    def span(self, count):
        return Text(f"INTERVAL '{count * GRID_MS // 60000}' MINUTE", count * GRID_MS * self.units)

    def fixed(self, s):
        draw = self.draw
        kind = draw.choice(("TUMBLE", "HOP", "CUMULATE"))
        step, count = draw.choice((2, 3, 12)), 1 if kind == "TUMBLE" else draw.choice((2, 3))
        offset = draw.choice((0, 0, 1))
        spans = [step] * (kind != "TUMBLE") + [step * count] + [offset] * offset
        ours = f"{kind}({s.ours}, ts, {', '.join(self.span(n).ours for n in spans)})"
        slide, size, shift = (self.span(n).theirs for n in (step, step * count, offset))
        start, end = f"ts - (ts - {shift}) % {slide} - n * {slide}", f"window_start + {size}"
        if kind == "CUMULATE":
            start, end = f"ts - (ts - {shift}) % {size}", f"window_start + (n + 1) * {slide}"
        return Text(ours, f"(SELECT s.*, {start} AS window_start, {end} AS window_end FROM "
                          f"{s.theirs} s, range({count}) r(n) WHERE ts < window_end)")

    def days(self, s):
        return Text(f"TUMBLE({s.ours}, ts, INTERVAL '1' DAY, '{ZONE}')",
                    f"(SELECT * FROM {s.theirs} JOIN days ON ts >= window_start "
                    "AND ts < window_end)")

    def sessions(self, s):
        gap = self.span(self.draw.choice((1, 3, 5)))
        return Text(
            f"SESSION({s.ours} PARTITION BY k, ts, {gap.ours})",
            f"(SELECT *, min(ts) OVER w AS window_start, max(ts) OVER w + {gap.theirs} AS "
            "window_end FROM (SELECT *, sum(is_new) OVER (PARTITION BY k ORDER BY ts) AS number "
            "FROM (SELECT *, coalesce(ts - lag(ts) OVER (PARTITION BY k ORDER BY ts) > "
            f"{gap.theirs}, true)::INT AS is_new FROM {s.theirs})) "
            "WINDOW w AS (PARTITION BY k, number))")

    def aggregate(self, s):
        draw = self.draw
        window = draw.choice((self.fixed, self.fixed, self.fixed, self.days, self.sessions))
        times = ("window_end", "window_start", "max(ts)", "min(ts)")
        return fill(
            "SELECT min(id) AS id, k, {f} AS v, {ts} AS ts FROM {w} "
            "GROUP BY k, window_start, window_end", w=window(s),
            f=draw.choice((*AGGREGATES, "count(DISTINCT v)", "CAST(2 * median(v) AS INTEGER)")),
            ts=times[0] if window == self.sessions else draw.choice(times))

    def top(self, s):
        return fill(
            "SELECT id, k, v + n AS v, ts FROM (SELECT id, k, v, ts, {f} OVER (PARTITION BY "
            "window_start, window_end{k} ORDER BY v DESC NULLS LAST, {order}) AS n FROM {w}) "
            "WHERE n <= {n}", w=self.fixed(s), f=self.draw.choice(("row_number()", "rank()")),
            k=self.draw.choice(("", ", k")), order=TOTAL_ORDER, n=self.draw.randint(1, 3))

    def call(self, keys):
        draw = self.draw
        kind, count = draw.randrange(5), draw.choice((0, 1, 2, 7))
        if kind == 0:
            return fill("{f} OVER ({k} ORDER BY {order})", k=keys, order=TOTAL_ORDER, f=draw.choice(
                ("row_number()", "lag(v)", f"lag(v, {count + 1}, id)", *AGGREGATES)))
        start = draw.choice(("UNBOUNDED", *[count if kind < 3 else self.span(count)] * 3))
        if kind == 1:  # the factor keeps the result away from the edges of floor()
            return fill("CAST(floor(7.12345 * {f}(v % 50) OVER ({k} ORDER BY {order} ROWS {start} "
                        "PRECEDING) + 0.5) AS INTEGER)", k=keys, order=TOTAL_ORDER, start=start,
                        f=draw.choice(("avg", "stddev", "stddev_pop", "var_pop", "variance")))
        if kind < 3:
            return fill("{f} OVER ({k} ORDER BY {order} ROWS {start} PRECEDING)", k=keys,
                        f=draw.choice((*AGGREGATES, "first_value(v)", "last_value(v)")),
                        order=TOTAL_ORDER, start=start)
        return fill("{f} OVER ({k} ORDER BY ts RANGE BETWEEN {start} PRECEDING AND CURRENT ROW)",
                    f=draw.choice(AGGREGATES), k=keys, start=start)

    def over(self, s):
        keys = self.draw.choice(("", "PARTITION BY k", "PARTITION BY k"))
        return fill("SELECT id, k, coalesce({a}, -1) + 7 * {b} AS v, ts FROM {s}", s=s,
                    a=self.call(keys), b=self.call(keys))

    def join(self, s):
        draw = self.draw
        low = draw.randint(-3, 2)
        high = low + draw.randint(0, 4)
        on = fill("b.k = a.k AND b.ts >{e} a.ts {ls} {low} AND b.ts <= a.ts {hs} {high}",
                  e=draw.choice(("", "=")) if high > low else "=", ls="+-"[low < 0],
                  low=self.span(abs(low)), hs="+-"[high < 0], high=self.span(abs(high)))
        if draw.random() < 0.2:
            on = fill(draw.choice(("b.k = a.k AND b.ts - a.ts BETWEEN 0 AND {span}",
                                   "b.k = a.k AND abs(b.ts - a.ts) < {span}")), span=self.span(2))
        kind = draw.choice(("JOIN", "JOIN", "LEFT JOIN", "RIGHT JOIN", "EXISTS", "NOT EXISTS"))
        parts = {"s": s, "u": draw.choice(self.topics), "on": on, "kind": kind}
        if "JOIN" not in kind:
            return fill("SELECT a.id, a.k, a.v, a.ts FROM {s} a WHERE {kind} "
                        "(SELECT 1 FROM {u} b WHERE {on})", **parts)
        side = {"LEFT JOIN": "a", "RIGHT JOIN": "b"}.get(kind) or draw.choice("ab")
        return fill("SELECT {x}.id, {x}.k, coalesce(a.v, 10) + coalesce(b.id, -1) AS v, {x}.ts "
                    "FROM {s} a {kind} {u} b ON {on}", x=side, **parts)

    def join_windows(self, s):
        state = self.draw.getstate()
        left = self.fixed(s)
        self.draw.setstate(state)
        right = self.fixed(Text(*[self.topics[1]] * 2))
        return fill("SELECT a.id, a.k, coalesce(b.v, -a.v) AS v, a.window_end AS ts FROM {a} a "
                    "{kind} JOIN (SELECT k, sum(v) AS v, window_start, window_end FROM {b} GROUP "
                    "BY k, window_start, window_end) b ON b.k = a.k AND b.window_start = "
                    "a.window_start AND b.window_end = a.window_end", a=left, b=right,
                    kind=self.draw.choice(("", "LEFT")))

    def union(self, s):
        return fill("SELECT id, k, v, ts - {span} AS ts FROM {s} WHERE id % 5 > 0 UNION ALL "
                    "SELECT id, k, v, ts FROM {u}", s=s, u=self.topics[1], span=self.span(1))

    def first(self, s):
        """Partitions are read in any order, so a key stays within one."""
        return fill("SELECT id, k, v, ts FROM (SELECT *, row_number() OVER (PARTITION BY "
                    "_partition, id % 40 ORDER BY _offset) AS n FROM {s}) WHERE n = 1", s=s)


class Round:
    """The topics and views of one round."""

    def __init__(self, test, draw, number):
        self.test, self.draw, self.number = test, draw, number
        self.type, self.units = TYPES[number % len(TYPES)]
        self.topics = {f"{name}{number}": count for name, count in PARTITIONS.items()}
        self.forms = Forms(draw, self.units, list(self.topics))
        self.records = collections.defaultdict(list)
        self.views = {}
        self.fed = 0
        for topic, count in self.topics.items():
            test.make_topic(count, name=topic)
            test.rows(f"CREATE SOURCE {topic} (id INTEGER, k TEXT, v INTEGER, ts {self.type}, "
                      f"WATERMARK FOR ts AS ts - {DISORDER * GRID_MS + 2})")

    def write(self, topic, rows):
        """Sends one partition after another, which is the worst order for a watermark."""
        count = self.topics[topic]
        with self.test.raw() as client:
            for index in range(count):
                own = rows[index::count]
                built = batch.build([(b"", json.dumps(row).encode(), ()) for row in own], 1000)
                case.eventually(lambda index=index, built=built: client.produce(
                    topic, index, built)[0] == 0, TIMEOUT_S)
                self.records[topic] += [{**row, "_partition": index, "_offset": row["id"]}
                                        for row in own]

    def feed(self, count):
        draw = self.draw
        for topic in self.topics:
            self.write(topic, [{
                "id": n, "k": draw.choice(("a", "b", "c", "a", "b", "c", None)),
                "v": draw.choice((*range(9), None)),
                "ts": (START_MS + (n - draw.randint(0, DISORDER)) * GRID_MS) * self.units
                + draw.choice((-1, 0, 0, 1))} for n in range(self.fed, self.fed + count)])
        self.fed += count

    def create(self, select, emit):
        name = f"v{self.number}_{len(self.views)}"
        self.views[name] = select
        statement = f"CREATE MATERIALIZED VIEW {name} WITH (idle = 'off') AS {select.ours}{emit}"
        plan = "\n".join(row["plan"] for row in self.test.rows("EXPLAIN " + statement))
        self.test.assertIn("final records", plan, [view.ours for view in self.views.values()])
        self.test.assertNotIn("every row", plan, statement)
        self.test.rows(statement)
        return name

    def add_statement(self):
        draw, forms = self.draw, self.forms
        source = Text(*[forms.topics[0]] * 2)
        if draw.random() < 0.15:
            source = fill("({s})", s=forms.first(source))
        for left in reversed(range(draw.choice((1, 2, 2, 3)))):
            form = draw.choice((forms.aggregate, forms.aggregate, forms.over, forms.over, forms.top,
                                forms.join, forms.join, forms.join_windows, forms.union))
            select = form(source)
            if form == forms.union and source.ours in self.views:  # it may have several times
                self.test.rows(f"CREATE SOURCE {source.ours} (WATERMARK FOR ts AS ts)")
            if left > 0 and draw.random() < 0.7:
                source = fill("({s})", s=select)
                continue
            is_immediate = form == forms.join and draw.random() < 0.7
            name = self.create(select, " EMIT IMMEDIATE" * is_immediate)
            source = Text(name, name)

    def crash(self):
        """Kills the server while it works, and takes some state files away."""
        for _ in range(self.draw.choice((0, 3, 10))):
            self.test.rows("SELECT count(*) FROM sys.queries")
        server = self.test.server
        cluster = getattr(server.process, "cluster", None)
        server.kill()
        paths = [path for node in (server, *(cluster.peers.values() if cluster else ()))
                 for path in sorted(node.data.glob("continuous/*.db"))]
        for path in paths[self.draw.randrange(2)::2]:
            path.unlink()
            self.test.lost_count += 1
        server.start()

    def run(self):
        self.feed(FEEDS[0])
        for _ in range(STATEMENTS):
            self.add_statement()
        for count in FEEDS[1:]:
            self.feed(count)
            self.crash()
        for topic, count in self.topics.items():
            self.write(topic, [{"id": 10 ** 6 + 41 * n, "k": "z", "v": 0,
                                "ts": END_MS * self.units} for n in range(count)])
        self.judge()
        for name in reversed(self.views):
            self.test.rows(f"DROP MATERIALIZED VIEW {name}")

    def judge(self):
        oracle = duckdb.connect(config={"threads": 1})
        midnights = [int((datetime.datetime(2024, 3, 20, tzinfo=zoneinfo.ZoneInfo(ZONE))
                          + datetime.timedelta(n)).timestamp()) * 1000 * self.units
                     for n in range(30)]
        days = [{"window_start": a, "window_end": b} for a, b in itertools.pairwise(midnights)]
        for name, rows in {**self.records, "days": days}.items():
            columns = ", ".join(f"unnest(?::JSON::{'TEXT' if key == 'k' else 'BIGINT'}[]) AS {key}"
                                for key in rows[0])
            oracle.execute(f"CREATE TABLE {name} AS SELECT {columns}",
                           [json.dumps([row[key] for row in rows]) for key in rows[0]])
        for name, select in self.views.items():
            oracle.execute(f"CREATE TABLE {name} AS {select.theirs}")
            self.compare(name, self.closed(oracle.execute(f"FROM {name}").fetchall()))

    def closed(self, rows):
        return collections.Counter(tuple(row) for row in rows
                                   if row[3] < (START_MS + END_MS) // 2 * self.units)

    def read(self, name):
        for row in self.test.sql(f"SELECT id, k, v, ts FROM {name}").rows:
            if isinstance(row["ts"], str):
                time = datetime.datetime.fromisoformat(row["ts"]) - EPOCH
                row["ts"] = time // datetime.timedelta(microseconds=1000 // self.units)
            yield list(row.values())

    def compare(self, name, wanted):
        def is_equal():
            self.test.assertEqual(self.test.sql(
                "SELECT name, dead_letters, reason FROM sys.queries WHERE dead_letters > 0 "
                "OR state = 'paused'").rows, [], self.views)
            found = self.closed(self.read(name))
            self.test.assertFalse(list(found - wanted)[:5],
                                  (list(wanted - found)[:5], name, self.views[name]))
            return found == wanted
        case.eventually(is_equal, TIMEOUT_S, 0.1, what=lambda: (
            name, self.views[name], list(wanted - self.closed(self.read(name)))[:5],
            self.test.rows("SELECT * FROM sys.queries WHERE name = :name", name=name)))
        self.test.row_count += len(wanted)
        self.test.view_count += 1


class TimedTest(sql.SqlCase):
    kafka = "log.retention.ms: -1, transaction.state.log.num.partitions: 1"
    memory = "96m"
    row_count = view_count = lost_count = 0

    def test_statements_equal_duckdb(self):
        print(f"LEAT_SEED={seed.SEED}")
        draw = random.Random(seed.SEED)
        for number in range(ROUNDS):
            Round(self, draw, number).run()
        print(f"{self.view_count} views with {self.row_count} rows equal DuckDB.")
        self.assertGreater(self.row_count, 10 * self.view_count)
        self.assertGreater(self.lost_count, 0)


if __name__ == "__main__":
    unittest.main()
