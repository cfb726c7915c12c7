"""Compares random typed expressions and queries with DuckDB."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import decimal
import json
import os
import random
import unittest

import duckdb

from lib import batch
from lib import sql

# LEAT_SEED repeats a run, and LEAT_SQL_ROUNDS multiplies the number of queries.
SEED = int(os.environ.get("LEAT_SEED", random.randrange(1 << 32)))
ROUNDS = int(os.environ.get("LEAT_SQL_ROUNDS", 1))
COLUMNS = {"id": "BIGINT", "i": "BIGINT", "a": "DECIMAL(7, 2)", "b": "DECIMAL(6, 4)",
           "t": "TIMESTAMP(3)", "u": "TIMESTAMP(6)", "d": "DATE", "f": "BOOLEAN", "s": "VARCHAR"}

# A letter in braces is an expression of that kind, and an upper-case letter is a literal of it.
# Where the dialects differ, a form is a pair for Leat and DuckDB.
ANY_KIND = ["coalesce({x}, {x})", "CASE WHEN {f} THEN {x} ELSE {x} END", "nullif({x}, {x})",
            "CASE {n} WHEN {n} THEN {x} END", "greatest({x}, {x})", "least({x}, {x})"]
FORMS = {
    "i": ["({i} + {i})", "({i} - {I})", "({d} - {d})", "extract(hour FROM {t})", "year({d})",
          "CAST({n} AS BIGINT)", "sign({n})::BIGINT", "length({s})", "date_diff('day', {t}, {t})",
          "date_diff('month', {d}, {d})", *ANY_KIND],
    "n": ["({n} + {n})", "({n} - {N})", "({i} + {n})", "({n} * {I})", "(a * b)", "(- {n})",
          "abs({n})", "round({n}, 1)", "floor({n})", "ceil({n})", "({n} % 3)", "({n} % 0.7)",
          "CAST({i} AS DECIMAL(18, 3))", "coalesce({n}, {N})", "coalesce({n}, {i})",
          ("CAST({n} AS DECIMAL(20, 1))", "CAST(round({n}, 1) AS DECIMAL(20, 1))"),
          "(SELECT max(x.b) FROM r x WHERE x.a < r.i)", *ANY_KIND],
    "t": ["({t} + {V})", "({t} - {V})", "({d} + {V})", "date_trunc('hour', {t})",
          "CAST({d} AS TIMESTAMP)", "coalesce({t}, {d})", "coalesce({t}, {T})",
          ("({t} + {I} * INTERVAL '1' HOUR)", "({t} + to_hours({I}))"),
          ("date_trunc('month', {t})", "date_trunc('month', {t})::TIMESTAMP"), *ANY_KIND],
    "d": ["CAST({t} AS DATE)", "({d} + {I})", "({d} - {I})", "coalesce({d}, {D})",
          "CAST(CAST({d} AS VARCHAR) AS DATE)", *ANY_KIND],
    "f": ["({n} < {n})", "({n} = {n})", "({n} >= {N})", "({i} <= {n})", "({t} < {t})",
          "({t} >= {T})", "({d} < {t})", "({d} = {d})", "({d} > {D})", "({f} AND {f})",
          "({f} OR {f})", "(NOT {f})", "({n} BETWEEN {N} AND {n})", "({t} BETWEEN {d} AND {t})",
          "({n} IN ({N}, {n}, {i}))", "({n} IS DISTINCT FROM {n})", "({t} IS NULL)",
          "({n} IN (SELECT x.b FROM r x WHERE x.b IS NOT NULL))", "CAST({n} AS BOOLEAN)",
          "({d} IN (SELECT date_trunc('day', x.u)::TIMESTAMP FROM r x WHERE x.u IS NOT NULL))"],
    "s": ["({s} || {d})", "({s} || a)", "concat({s}, b, {i})", "{f}::STRING", "CAST(a * b AS TEXT)",
          "substr(CAST({d} AS STRING), 6)", *ANY_KIND],
}
LEAVES = {"i": ["i", "id"], "n": ["a", "b"], "t": ["t", "u"], "d": ["d"], "f": ["f"], "s": ["s"]}
QUERIES = [
    "SELECT {f} AS k, sum({n}), min({n}), max({t}), count(DISTINCT {n}) FROM r GROUP BY 1",
    ("SELECT {d} AS k, round(avg(a), 4) FROM r GROUP BY k HAVING sum({n}) > {N}",
     "SELECT {d} AS k, round(avg(a)::DECIMAL(38, 6), 4) FROM r GROUP BY k HAVING sum({n}) > {N}"),
    "SELECT {n}, {t} FROM r WHERE {f} UNION SELECT {i}, {d} FROM r",
    "SELECT {n} AS x FROM r WHERE {f} UNION ALL SELECT * FROM (SELECT {n} FROM r)",
    "SELECT {n} FROM r INTERSECT SELECT {n} FROM r",
    "WITH w(x, y) AS (SELECT {n}, {t} FROM r) SELECT p.x, q.y FROM w p JOIN r q2 ON p.x = q2.a "
    "JOIN w q ON q.y = q2.u",
    "SELECT id, sum({n}) OVER (ORDER BY id ROWS 2 PRECEDING), lag({t}) OVER (ORDER BY id) FROM r",
    "SELECT id, count(*) OVER (ORDER BY x RANGE INTERVAL '20' DAY PRECEDING) "
    "FROM (SELECT id, {t} AS x FROM r)",
    "SELECT id, {n} AS x FROM r ORDER BY x NULLS LAST, id LIMIT 5",
    "SELECT string_agg(s, '/' ORDER BY {n} DESC NULLS FIRST, id) FROM r",
]


class Generator:
    def __init__(self, seed):
        self.random = random.Random(seed)

    def time(self):
        start = self.random.choice([datetime.datetime(1969, 12, 1), datetime.datetime(2024, 1, 28)])
        return start + datetime.timedelta(
            days=self.random.randrange(40),
            microseconds=self.random.choice([0, self.random.randrange(86400 * 10**6)]))

    def number(self, scale):
        unscaled = self.random.choice([self.random.randint(-9, 9) * 10**scale // 2,
                                       self.random.randint(-99999, 99999)])
        return f"{decimal.Decimal(unscaled).scaleb(-scale):f}"

    def record(self, number):
        values = {"i": self.random.randint(-5, 5), "a": self.number(2), "b": self.number(4),
                  "t": self.time().isoformat(timespec="milliseconds"), "u": self.time().isoformat(),
                  "d": self.time().date().isoformat(), "f": self.random.random() < 0.5,
                  "s": self.random.choice(["x", "yz", "é"])}
        return {"id": number, **{name: None if self.random.random() < 0.1 else value
                                 for name, value in values.items()}}

    def literal(self, kind):
        unit = self.random.choice(["MILLISECOND", "MINUTE", "DAY", "MONTH", "YEAR"])
        return {"I": f"({self.random.randint(-9, 9)})", "N": self.number(self.random.randint(1, 3)),
                "T": f"'{self.time().isoformat(' ', 'seconds')}'", "D": f"'{self.time().date()}'",
                "V": f"INTERVAL '{self.random.randint(1, 14)}' {unit}"}[kind]

    def expression(self, kind, depth):
        if kind.isupper():
            return (self.literal(kind),) * 2
        if depth == 0 or self.random.random() < 0.2:
            return (self.random.choice(LEAVES[kind]),) * 2
        return self.fill(self.random.choice(FORMS[kind]), depth - 1, kind)

    def fill(self, form, depth, own=None):
        """Returns the SQL for Leat and for DuckDB."""
        pair = list(form) if isinstance(form, tuple) else [form, form]
        while "{" in pair[0]:
            hole = pair[0][pair[0].index("{"):][:3]
            parts = self.expression(own if hole == "{x}" else hole[1], depth)
            pair = [text.replace(hole, part, 1) for text, part in zip(pair, parts)]
        return pair


def comparable(value):
    """Converts a value of DuckDB to the form of Leat's output, with times as objects."""
    if isinstance(value, str) and value.endswith("Z"):
        return datetime.datetime.fromisoformat(value[:-1])
    if type(value) is datetime.date:
        return value.isoformat()
    return decimal.Decimal(value) if isinstance(value, int) else value


def ordered(rows):
    rows = [tuple(comparable(value) for value in row) for row in rows]
    return sorted(rows, key=lambda row: [(value is None, value or 0 if value is None else value)
                                         for value in row])


class TypesTest(sql.SqlCase):
    def setUp(self):
        super().setUp()
        self.generator = Generator(SEED)
        records = [self.generator.record(number) for number in range(30)]
        self.plain, self.declared = self.make_topic(1), self.make_topic(1)
        data = batch.build([(None, json.dumps(record).encode(), ()) for record in records], 1000)
        with self.raw() as client:
            for topic in (self.plain, self.declared):
                self.assertEqual(client.produce(topic, 0, data)[0], 0)
        columns = ", ".join(f"{name} {kind}" for name, kind in COLUMNS.items())
        self.rows(f'CREATE SOURCE "{self.declared}" ({columns})')
        self.duck = duckdb.connect()
        self.addCleanup(self.duck.close)
        self.duck.execute(f"CREATE TABLE r ({columns.replace('(3)', '')})")
        self.duck.executemany(f"INSERT INTO r VALUES ({', '.join('?' * len(COLUMNS))})",
                              [list(record.values()) for record in records])

    def compare(self, form, depth):
        """The types come from a source or from casts."""
        ours, theirs = self.generator.fill(form, depth)
        casts = ", ".join(f"{name}::{kind} AS {name}" for name, kind in COLUMNS.items())
        table = self.generator.random.choice([f'SELECT * FROM "{self.declared}"',
                                              f'SELECT {casts} FROM "{self.plain}"'])
        query = f"WITH r AS ({table}) SELECT * FROM ({ours})"
        with self.subTest(seed=SEED, query=query):
            answer = self.sql(query)
            self.assertIsNone(answer.error)
            rows = [json.loads(line, parse_float=decimal.Decimal).values()
                    for line in answer.text.splitlines()]
            self.assertEqual(ordered(rows), ordered(self.duck.execute(theirs).fetchall()))

    def test_expressions(self):
        for number in range(900 * ROUNDS):
            self.compare(f"SELECT id, {{{'intdfs'[number % 6]}}} AS x FROM r", 3)

    def test_queries(self):
        for form in QUERIES * 30 * ROUNDS:
            self.compare(form, 2)


if __name__ == "__main__":
    unittest.main()
