"""The functions of SQL agree with DuckDB, and decimals with Python, on edge and random values."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import decimal
import json
import math
import os
import random
import unittest

import duckdb

from lib import sql

SEED = int(os.environ.get("LEAT_SEED", "1"))
ROWS = int(os.environ.get("LEAT_ROWS", "200"))
ZONES = ("UTC", "Europe/Berlin", "America/New_York", "Australia/Lord_Howe", "Asia/Kolkata")
CHANGES = ("2026-03-29 01:00", "2026-10-25 01:00", "2026-03-08 07:00", "2026-11-01 06:00",
           "2026-04-04 15:00", "2026-10-03 15:30", "2024-02-29 00:00", "2027-01-01 00:00",
           "1970-01-01 00:00", "2100-03-28 01:00")
UNITS = ("millisecond", "second", "minute", "hour", "day", "week", "month", "quarter", "year")
EXACT = decimal.Context(prec=200, rounding=decimal.ROUND_HALF_UP)


def literal(value):
    if isinstance(value, str):
        return "'" + value.replace("'", "''") + "'"
    return "NULL" if value is None else repr(value)


def table(names, rows):
    values = ", ".join("(" + ", ".join(map(literal, (i, *row))) + ")" for i, row in enumerate(rows))
    return f"WITH t(id, {names}) AS (VALUES {values})"


class Functions(sql.SqlCase):

    def setUp(self):
        super().setUp()
        self.dice = random.Random(SEED)
        self.duck = duckdb.connect()
        self.addCleanup(self.duck.close)
        self.duck.execute("SET TimeZone = 'UTC'")

    def compare(self, names, rows, expressions, rest="FROM t ORDER BY id"):
        """An expression is the same for both, or a pair of Leat's and DuckDB's."""
        start = table(names, rows)
        for expression in expressions:
            ours, theirs = (expression,) * 2 if isinstance(expression, str) else expression
            with self.subTest(ours):
                got = [row["r"] for row in self.rows(f"{start} SELECT {ours} AS r {rest}")]
                wanted = self.duck.execute(f"{start} SELECT {theirs} {rest}").fetchall()
                self.assertEqual(len(got), len(wanted))
                for row, one, (other,) in zip(rows, got, wanted, strict=False):
                    if isinstance(other, list):
                        one = json.loads(one)
                    if not (isinstance(other, float) and one is not None
                            and math.isclose(one, other, rel_tol=1e-12, abs_tol=1e-9)):
                        self.assertEqual(one, other, row)

    def word(self, letters="abAB ,1äß€😀", size=8):
        return "".join(self.dice.choices(letters, k=self.dice.randint(0, size)))

    def micros(self):
        if self.dice.random() < 0.3:
            return self.dice.randint(-10**14, 4 * 10**15)
        change = datetime.datetime.fromisoformat(self.dice.choice(CHANGES) + "Z").timestamp()
        step = self.dice.choice((1, 1800 * 10**6, 86400 * 10**6, 12_345_678_901))
        return int(change) * 10**6 + step * self.dice.randint(-3, 3)

    def test_text(self):
        rows = [(self.word(), self.word("a,ä", 2), self.dice.randint(-4, 9)) for _ in range(ROWS)]
        rows.append((None, "a", 1))
        # An empty text has no characters, as in PostgreSQL. DuckDB finds an empty one.
        parts = "CASE WHEN s || p = '' THEN [] ELSE split(s, p) END"
        self.compare("s, p, n", rows, (
            "concat(s, p, n)", "concat_ws(p, s, NULL, n)", "split_part(s, p, n)",
            ("split(s, p)", parts),
            "left(s, n)", "right(s, n)", "lpad(s, n, p || '.')", "rpad(s, n, p || '.')",
            "strpos(s, p)", "starts_with(s, p)", "ends_with(s, p)", "reverse(s)", "repeat(s, n)",
            "md5(s)", "sha1(s)", "sha256(s)", "char_length(s)", ("octet_length(s)", "strlen(s)"),
            ("to_base64(s)", "to_base64(encode(s))"), "s ILIKE '%a_' || p || '%'",
            ("CAST(from_base64(to_base64(s)) AS TEXT)", "s"), "greatest(s, p)", "least(n, 3, NULL)",
            "if(n > 2, s, p)", "mod(n, 3)", ("split(s, ',')[abs(n)]", "split(s, ',')[abs(n)]"),
            ("split_index(s, ',', abs(n))", "split(s, ',')[abs(n) + 1]"),
            ("cardinality(split(s, p))", f"len({parts})"), "array_contains(split(s, ','), p)",
            ("array_position(split(s, ''), p)", "array_position(split(nullif(s, ''), ''), p)"),
            ("array_join(split(s, ','), p)", "replace(s, ',', p)")))

    def pattern(self, depth=2):
        parts = []
        for _ in range(self.dice.randint(1, 3)):
            if depth and self.dice.random() < 0.3:
                part = f"({self.pattern(depth - 1)}|{self.pattern(depth - 1)}b)"
                parts.append(part + self.dice.choice(("", "?", "??")))
            else:
                part = self.dice.choice(("a", "b", "ä", ".", "[^aä]", "[ß-€]", r"\w", r"\W", "😀"))
                parts.append(part + self.dice.choice(("", "", "*", "+", "?", "+?", "{1,2}")))
        return "".join(parts)

    def test_regular_expressions(self):
        rows = [(self.word(size=12), f"{self.dice.choice(('', '', '^'))}({self.pattern(1)})"
                 f"{self.dice.choice(('', '', '$', 'a'))}") for _ in range(ROWS)]
        self.compare("s, p", rows, (
            ("regexp_like(s, p)", "regexp_matches(s, p)"), ("s ~* p", "regexp_matches(s, p, 'i')"),
            ("ifnull(regexp_extract(s, p), '')", "regexp_extract(s, p)"),
            ("ifnull(regexp_extract(s, p, 1), '')", "regexp_extract(s, p, 1)"),
            "regexp_extract_all(s, p || '.', 1)", r"regexp_replace(s, p, '<\1>', 'g')",
            r"regexp_replace(s, p, '\0\0', 'i')", "regexp_split_to_array(s, p || '.')"))

    def test_fields_and_formats(self):
        ours, theirs = "to_timestamp_ltz(u, 6)", "make_timestamptz(u)"
        rows = [(self.micros(),) for _ in range(ROWS)]
        fields = (*UNITS, "microsecond", "dow", "isodow", "doy", "isoyear", "decade", "century",
                  "millennium", "epoch")
        self.compare("u", rows, [(f"extract({field} FROM {ours})",
                                  f"extract({field} FROM {theirs})")
                                 for field in fields])
        for zone in ZONES:
            local = f"timezone('{zone}', {theirs})"
            full = "YYYY-MM-DD HH24:MI:SS.US"
            self.compare("u", rows, (
                (f"to_char({ours}, 'YY Mon FMDay DDD IYYY-IW HH12 AM MS', '{zone}')",
                 f"strftime({local}, '%y %b %A %j %G-%V %I %p %g')"),
                (f"date_format({ours}, 'yyyy MMMM d EEE HH:mm:ss.SSSSSS', '{zone}')",
                 f"strftime({local}, '%Y %B %-d %a %H:%M:%S.%f')"),
                (f"hour({ours} AT TIME ZONE '{zone}')", f"hour({local})"),
                (f"epoch_us(to_timestamp(to_char({ours}, '{full}OF', '{zone}'), '{full}OF'))", "u"),
                (f"epoch_us(to_timestamp(to_char({ours}, '{full}'), 'yyyy-MM-dd HH:mm:ss.SSSSSS', "
                 f"'{zone}'))", f"epoch_us(timezone('{zone}', make_timestamp(u)))"),
                (f"epoch_us(convert_tz({ours}, '{zone}', 'UTC'))",
                 f"epoch_us(timezone('{zone}', make_timestamp(u)))")))

    def test_truncation_in_zones(self):
        rows = [(self.micros(),) for _ in range(ROWS)]
        for zone in ZONES:
            self.duck.execute(f"SET TimeZone = '{zone}'")
            self.compare("u", rows, [
                (f"epoch_us(date_trunc('{unit}', to_timestamp_ltz(u, 6), '{zone}'))",
                 f"epoch_us(date_trunc('{unit}', make_timestamptz(u)))")
                for unit in UNITS if unit != "hour" or zone == "UTC"])

    def test_time_arithmetic(self):
        rows = [(self.micros(), self.micros(), self.dice.randint(-30, 30)) for _ in range(ROWS)]
        ours = "to_timestamp_ltz(u, 6), to_timestamp_ltz(v, 6)"
        theirs = "make_timestamp(u), make_timestamp(v)"
        for unit in UNITS:
            starts = ", ".join(f"date_trunc('{unit}', make_timestamp({x}))" for x in "uv")
            self.compare("u, v, n", rows, (
                (f"date_diff('{unit}', {ours})", f"date_sub('{unit}', {starts})"),
                (f"timestampdiff({unit}, {ours})", f"date_sub('{unit}', {theirs})"),
                (f"epoch_us(timestampadd({unit}, n, to_timestamp_ltz(u, 6)))",
                 f"epoch_us(make_timestamp(u) + n * INTERVAL 1 {unit})")))
        self.compare("u, v, n", rows, (
            (f"epoch_us(date_bin(INTERVAL '7' MINUTE, {ours}))",
             f"epoch_us(time_bucket(INTERVAL 7 MINUTE, {theirs}))"),
            ("epoch_us(time_bucket(INTERVAL '7' DAY, to_timestamp_ltz(u, 6)))",
             "epoch_us(time_bucket(INTERVAL 7 DAY, make_timestamp(u)))"),
            ("from_unixtime(unix_timestamp(to_timestamp_ltz(u, 6)))",
             "strftime(make_timestamp(u), '%Y-%m-%d %H:%M:%S')"),
            ("to_date(date_format(to_timestamp_ltz(u, 6), 'd.M.yyyy'), 'DD.MM.YYYY')",
             "CAST(CAST(make_timestamp(u) AS DATE) AS TEXT)")))

    def test_aggregates(self):
        keys = self.dice.sample(range(10**6), ROWS)
        rows = [(self.dice.randint(0, ROWS // 4), key,
                 self.dice.choice((None, self.dice.randint(-9, 9), self.dice.randint(-999, 999))))
                for key in keys]
        calls = ("stddev_pop(x)", "stddev_samp(x)", "var_pop(x)", "var_samp(x)", "median(x)",
                 "bool_and(x > 0)", "bool_or(x > 0)", "arg_min(x, k)", "arg_max(x, k)")
        pairs = [(call, call) for call in calls]
        pairs.append(("percentile_cont(x, 0.3)", "quantile_cont(x, 0.3)"))
        self.compare("g, k, x", rows, (
            *pairs, "array_agg(x ORDER BY k DESC)", "string_agg(x, '-' ORDER BY k)",
            "array_agg(DISTINCT x ORDER BY x NULLS LAST)"), "FROM t GROUP BY g ORDER BY g")
        for frame in ("ORDER BY id ROWS 3 PRECEDING", "PARTITION BY g ORDER BY id",
                      "ORDER BY g RANGE BETWEEN 1 FOLLOWING AND 2 FOLLOWING"):
            self.compare("g, k, x", rows,
                         [tuple(f"{call} OVER ({frame})" for call in pair) for pair in pairs])

    def number(self, precision, scale):
        digits = self.dice.randint(1, precision)
        unscaled = self.dice.choice((10**digits - 1, 5 * 10**(digits - 1),
                                     self.dice.randint(1, 10**digits - 1)))
        return decimal.Decimal(unscaled * self.dice.choice((1, -1))).scaleb(-scale, EXACT)

    def test_decimals(self):
        for _ in range(ROWS // 10):
            types = [(p, self.dice.randint(0, min(p, 19))) for p in self.dice.choices(
                (1, 9, 19, 20, 38), k=2)]
            a, b = (f"CAST({name} AS DECIMAL({p}, {s}))"
                    for name, (p, s) in zip("ab", types, strict=True))
            scales = [s for _, s in types]
            rows = [tuple(self.number(*kind) for kind in types) for _ in range(20)]
            for expression, compute, scale in (
                    (f"{a} + {b}", EXACT.add, max(scales)),
                    (f"{a} - {b}", EXACT.subtract, max(scales)),
                    (f"{a} * {b}", EXACT.multiply, sum(scales)),
                    (f"{a} / {b}", EXACT.divide, max(*scales, 6)),
                    (f"{a} % {b}", EXACT.remainder, max(scales)),
                    (f"round({a}, 1)", lambda x, _: x, min(scales[0], 1)),
                    (f"floor({a})", lambda x, _: x.to_integral_value(decimal.ROUND_FLOOR), 0)):
                self.check_decimals(expression, {
                    row: EXACT.quantize(compute(*row), decimal.Decimal(1).scaleb(-scale))
                    for row in rows})

    def check_decimals(self, expression, results):
        def query(rows):
            texts = [[format(value, "f") for value in row] for row in rows]
            return f"{table('a, b', texts)} SELECT CAST({expression} AS TEXT) AS r FROM t"

        fitting = [row for row, result in results.items() if len(result.as_tuple().digits) <= 38]
        if fitting:
            self.assertEqual([row["r"] for row in self.rows(query(fitting))],
                             [format(EXACT.plus(results[row]), "f") for row in fitting], expression)
        for row in [row for row in results if row not in fitting][:1]:
            self.assertIn("overflow", json.dumps(self.sql(query([row])).error), (expression, row))


if __name__ == "__main__":
    unittest.main()
