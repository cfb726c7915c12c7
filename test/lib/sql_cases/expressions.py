"""Generates random expressions, and compares their values with those of an oracle."""
# SPDX-License-Identifier: Apache-2.0
import decimal
import itertools
import json
import math
import pathlib
import random
import re

from lib import sqlite
from lib.sql_cases import laws

RECORDED = pathlib.Path(__file__).parents[2] / "sql/expressions.jsonl"
COLUMNS = ("i BIGINT, j BIGINT, r DOUBLE PRECISION, s TEXT, u TEXT, b BOOLEAN, doc JSON, "
           "d DECIMAL(8, 2), born DATE, at TIMESTAMP(6)")
ROWS = [dict(zip("id i j r s u b doc d born at".split(), (n, *row), strict=True))
        for n, row in enumerate((
            (7, 2, 2.5, "Hello", "h%", True, {"n": 7, "s": "x", "b": True, "l": [1, "a"]}, 19.99,
             "2024-02-29", "2024-01-31T23:59:59.500001"),
            (-7, 3, -0.5, "12", "1_", False, {"n": "12", "s": "", "b": False}, -2.5, "2025-12-31",
             "2025-12-29T00:00:00"),
            (0, 0, 0.0, "", "", False, [3, None, 1.5], 0, "1970-01-01", "1969-12-31T12:30:45.25"),
            (None,) * 10,
            (None, 0, 1e15, "a,b%,A", "%\\%%", None, {"n": None, "a.b": 1}, 0.5, None, None),
            (2**62, -1, 3.5, " 5 ", "%l_", True, {"n": 2.5, "l": []}, 100, "2000-01-02",
             "2000-01-02T00:00:00")))]
FAILS = {"fails": True}  # in place of a value

# A name in braces stands for an expression of that kind.
ATOMS = {"int": "i j j 0 1 2 3 10 -2".split(), "real": "r r 0.5 2.5 -1.5 4.0".split(),
         "text": ["s", "s", "u", "''", "'l'", "'H%'", "'7'", "'true'", "','"],
         "bool": ["b", "TRUE", "FALSE"], "small": "-1 0 1 2 3".split()}
COMMON = {
    "int": ["{int} + {int}", "{int} - {int}", "{int} * {int}", "{int} / {int}", "{int} % {int}",
            "- {int}", "abs({int})", "{int} & {int}", "{int} | {int}", "~ {int}", "length({text})",
            "CAST({real} AS BIGINT)", "CAST({text} AS BIGINT)", "CAST({bool} AS INTEGER)",
            "coalesce({int}, {int})", "nullif({int}, {int})", "CASE WHEN {bool} THEN {int} END",
            "CASE {int} WHEN {int} THEN {int} ELSE {int} END"],
    "real": ["{real} + {int}", "{int} - {real}", "{real} * {real}", "{int} / {real}",
             "{real} / {int}", "abs({real})", "round({real})", "floor({real})", "ceil({real})",
             "sqrt({real})", "ln({real})", "power({real}, {small})", "coalesce({real}, {real})",
             "CAST({int} AS DOUBLE PRECISION)", "CAST({text} AS DOUBLE PRECISION)"],
    "text": ["{text} || {text}", "{text} || {int}", "upper({text})", "lower({text})",
             "trim({text})", "substr({text}, {small})", "substr({text}, {small}, {small})",
             "ltrim({text}, {text})", "replace({text}, {text}, {text})", "CAST({int} AS TEXT)",
             "CAST({text} AS VARCHAR(2))", "doc ->> 'n'", "doc ->> 's'", "doc ->> 'b'",
             "doc ->> 'a.b'", "doc -> 'l' ->> 1", "doc ->> 2", "coalesce({text}, {text})",
             "CASE WHEN {bool} THEN {text} ELSE {text} END"],
    "bool": ["{int} = {int}", "{int} < {real}", "{real} >= {real}", "{text} = {text}",
             "{text} < {text}", "{int} <> {int}", "{text} LIKE {text}", "{text} NOT LIKE {text}",
             "{text} LIKE {text} ESCAPE 'l'", "{bool} AND {bool}", "{bool} OR {bool}", "NOT {bool}",
             "{int} IS NULL", "{text} IS NOT NULL", "{bool} IS TRUE", "{bool} IS NOT FALSE",
             "{bool} = {bool}", "{int} IS DISTINCT FROM {int}", "{int} BETWEEN {int} AND {int}",
             "{int} IN ({int}, {int})", "{text} NOT IN ({text}, NULL)", "{int} = '7'"]}
# Each correction of SQLite's meaning, with the SQL that gives Leat's meaning in SQLite.
CORRECTIONS = {
    "real": {"coalesce({int}, {real})": "coalesce({}, {}) * 1.0", "{real} % {int}": "mod({}, {})",
             "CASE WHEN {bool} THEN {int} ELSE {real} END":
                 "CASE WHEN {} THEN {} ELSE {} END * 1.0",
             "round({int}, -1)": "round({} / 10.0) * 10"},
    "text": {"{bool}::text": "CASE {} WHEN 1 THEN 'true' WHEN 0 THEN 'false' END"}}
ONLY_SQLITE = {
    "int": ["instr({text}, {text})", "max({int}, {int})", "iif({bool}, {int}, {int})",
            "{int} << {small}", "{bool} + {int}", "unicode({text})", "sign({real})"],
    "real": ["round({real}, 1)", "mod({int}, {int})"],
    "text": ["{text} || {real}", "{bool} || {text}", "hex({text})", "quote({int})",
             "typeof({real})", "printf('%d %s', {int}, {text})"],
    "bool": ["{text} GLOB {text}", "{int} IS {int}", "{text} > {int}", "NOT {int}",
             "i + j * 2 || j - 1 < i = j", "j || j * j ISNULL", "NOT i & 3 == j | 1 AND b"]}
ONLY_POSTGRES = {
    "int": ["position({text} IN {text})", "length(CAST('x' || {text} AS CHAR))",
            "strpos({text}, {text})", "greatest({int}, {int})", "mod({int}, {int})", "{int} + '2'",
            "ascii({text})", "{exact}::bigint", "{date} - {date}", "coalesce({int}, '5')",
            "r::numeric::bigint"],
    "real": ["coalesce({int}, {real})", "CASE WHEN {bool} THEN {int} ELSE {real} END",
             "exp({small})", "floor({int})", "sign({int})", "sign({real})", "trunc({real})",
             "{exact} * r", "log({real})", "{text}::numeric + r", "abs(r::numeric)"],
    "text": ["(doc -> 'n')::text", "(doc -> 'l')::text", "trim(LEADING {text} FROM {text})",
             "{text} || r", "{text} || 1.50", "{text} || {bool}", "{bool}::text", "(r / 3)::text",
             "concat({text}, {int}, {bool}, r)", "left({text}, {small})", "right({text}, {small})",
             "split_part({text}, {text}, {small})", "lpad({text}, {small}, {text})", "doc ->> -1",
             "regexp_replace({text}, 'l|,', 'x')", "reverse({text})", "repeat({text}, {small})",
             "{date}::text", "to_char({time}, 'YYYY-MM-DD HH24:MI:SS.US')", "d::text",
             "substring({text} FROM {small} FOR {small})"],
    "bool": ["{text} ILIKE {text}", "{text} ~ 'l+'", "{text}::boolean", "{exact} > {int}",
             "{date} < '2024-03-01'", "starts_with({text}, {text})", "{bool} = 'yes'",
             "{time} < {time}", "{time} = {date}", "{time} - {time} > INTERVAL '1 day'",
             "{text} SIMILAR TO '%(l|2)%'", "{text} > {int}"],
    "exact": ["{exact} + {exact}", "{exact} * {small}", "{exact} - 0.25", "{exact} % {int}",
              "round({exact}, {small})", "round({exact})", "{text}::numeric(6, 2)", "abs({exact})",
              "{exact} / {int}", "{exact} * {exact}", "extract(month FROM {date}) / 8",
              "floor({exact})", "coalesce({exact}, {int})", "sign({exact}) / 2",
              "{int}::numeric / 4", "extract({unit} FROM {time})", "extract(dow FROM {time})",
              "extract(epoch FROM {time})", "extract(epoch FROM {time} - {time})"],
    "date": ["{date} + {small}", "greatest({date}, {date})", "{time}::date"],
    "time": ["{time} + INTERVAL '1 month'", "{date} - INTERVAL '90 minutes'", "{date}::timestamp",
             "date_trunc('{unit}', {time})", "{time} - {small} * INTERVAL '1 day'",
             "least({time}, {date})", "{time} AT TIME ZONE 'UTC'"]}
# PostgreSQL need not evaluate the operands of these, and may evaluate constant ones too early.
LAZY = re.compile(r"CASE|AND|OR|IN \(|BETWEEN|coalesce|nullif|NULL")


def generate(rng, kind, depth, dialect):
    """Returns an expression, and the same for the oracle."""
    atoms = {**ATOMS, "exact": ["d"], "date": ["born", "DATE '2024-02-28'"],
             "time": ["at", "at", "TIMESTAMP '2024-02-29 06:00:00'"],
             "unit": "year quarter month week day hour minute second milliseconds".split()}
    if kind in ("small", "unit") or depth == 0 or rng.random() < 0.15:
        atom = rng.choice(atoms[kind])
        return (f"({atom})" if atom[0] == "-" else atom,) * 2
    is_sqlite = dialect == "sqlite"
    corrections = CORRECTIONS.get(kind, {}) if is_sqlite else {}
    form = rng.choice([*COMMON.get(kind, ()), *corrections,
                       *(ONLY_SQLITE if is_sqlite else ONLY_POSTGRES)[kind]])
    parts = [generate(rng, part, depth - 1, dialect) for part in re.findall(r"{(\w+)}", form)]
    form, oracle = re.sub(r"{\w+}", "{}", form), corrections.get(form)
    # Without parentheses, precedence decides the types, and so where a correction applies.
    around = "({})" if is_sqlite or rng.random() < 0.6 else "{}"
    return tuple(around.format(each.format(*(part[n] for part in parts)))
                 for n, each in enumerate((form, oracle or form)))


def sample(seed, count, dialect):
    rng = random.Random(seed)
    kinds = [*COMMON, "exact"] if dialect == "postgres" else list(COMMON)
    return dict(generate(rng, rng.choice(kinds), rng.randint(1, 3), dialect) for _ in range(count))


def is_same(got, wanted):
    numbers = int, float, decimal.Decimal
    if not isinstance(got, numbers) or not isinstance(wanted, numbers):
        return got == wanted
    if isinstance(got, int) and isinstance(wanted, int):
        return got == wanted
    return math.isclose(got, wanted, rel_tol=1e-12, abs_tol=1e-12)


class ExpressionCase(laws.LawCase):
    dialect = "sqlite"
    maxDiff = None

    def setUp(self):
        super().setUp()
        records = [(row["id"], json.dumps(row, separators=(",", ":")).encode()) for row in ROWS]
        self.topics = [self.source(f"(id BIGINT{key}, {COLUMNS})", *records)
                       for key in ("", " PRIMARY KEY")]
        self.differences = []

    def ask(self, term, condition="TRUE"):
        return self.sql(f"SELECT {term} AS v, typeof({term}) AS t FROM {self.topics[0]} "
                        f"WHERE {condition} ORDER BY _offset", dialect=self.dialect, stats=True)

    def evaluate(self, term):
        """Returns a value for each row, or None if the binder refuses the expression."""
        answers = [self.ask(term)]
        if answers[0].error:
            if self.ask(term, "_offset < 0").error:
                return None
            answers = [self.ask(term, f"_offset = {n}") for n in range(len(ROWS))]
        values = []
        for answer in answers:
            values += [FAILS] if answer.error else [row["v"] for row in answer.rows]
            for row in answer.rows:
                self.check_type(term, answer.columns[0]["type"], row)
        return values

    def check_type(self, term, inferred, row):
        stored = {"BOOLEAN": "integer", "DATE": "integer", "JSON": "text", "DECIMAL": "text",
                  "": row["t"]}.get(inferred.partition("(")[0], inferred.lower())
        # SQLite continues with a REAL when an integer overflows.
        overflows = self.dialect == "sqlite" and stored == "integer" and re.search(r"\bi\b", term)
        if row["t"] not in (stored, "null") and not (overflows and row["t"] == "real"):
            self.differences.append(f"{term} is {inferred}, but gives {row}")

    def in_view(self, terms, topic):
        """Returns the values of each expression in a view, where a dead letter lacks its row."""
        name = f"v{next(self.numbers)}"
        items = ", ".join(f"{term} AS v{n}" for n, term in enumerate(terms))
        self.rows(f"CREATE MATERIALIZED VIEW {name} WITH (commit = '5ms', dialect = "
                  f"'{self.dialect}') AS SELECT id, {items} FROM {topic}")
        status = self.until(name, records_in=len(ROWS), lag=0, backfilling=0, state="running")
        rows = {row["id"]: row for row in (json.loads(row["v"]) for row in self.rows(
            f"SELECT CAST(_raw_value AS TEXT) AS v FROM {name}"))}
        self.assertEqual(status["dead_letters"], len(ROWS) - len(rows), terms)
        self.rows(f"DROP MATERIALIZED VIEW {name}")
        return [[rows[row["id"]][f"v{n}"] if row["id"] in rows else FAILS for row in ROWS]
                for n in range(len(terms))]

    def compare(self, expected, failing_views):
        """expected has the oracle's values of each expression. A failure counts as a refusal."""
        results, refused = {}, []
        for term, wanted in expected.items():
            got = self.evaluate(term)
            if got is None or any(a == FAILS != b for a, b in zip(got, wanted, strict=True)):
                refused.append(term)
            if got is None:
                continue
            results[term] = got
            if not all(a == FAILS or is_same(a, b) or (b == FAILS and LAZY.search(term))
                       for a, b in zip(got, wanted, strict=True)):
                self.differences.append(f"{term} gives {got} instead of {wanted}")
        whole = [term for term, got in results.items() if FAILS not in got]
        failing = [term for term, got in results.items() if FAILS in got and not LAZY.search(term)]
        groups = [whole[at:at + 100] for at in range(0, len(whole), 100)]
        groups += [[term] for term in failing[:failing_views]]
        for terms, topic in itertools.product(groups, self.topics):
            for term, got in zip(terms, self.in_view(terms, topic), strict=True):
                if not all(map(is_same, got, results[term])):
                    self.differences.append(f"{term} gives {got} in a view, but {results[term]}")
        self.assertFalse(self.differences, "\n".join(sorted(self.differences, key=len)[:40]))
        self.assertLess(len(refused), len(expected) / 20, "\n".join(sorted(refused, key=len)[:40]))
        return refused


class SqliteCase(ExpressionCase):
    def compare_sample(self, seed, count):
        database = sqlite.Database()
        self.addCleanup(database.close)
        database.value(f"CREATE TABLE t (id BIGINT, {COLUMNS})")
        for row in ROWS:
            doc = row["doc"] and json.dumps(row["doc"], separators=(",", ":"))
            database.value(f"INSERT INTO t VALUES (:{', :'.join(row)})",
                           *{**row, "doc": doc}.values())

        def value(term, number):
            # Leat reads this as a path, as SQLite 3.40 does. Later versions need the prefix.
            term = term.replace("->> 'a.b'", "->> '$.a.b'")
            try:
                found = database.value(f"SELECT {term} FROM t WHERE id = {number}")
            except sqlite.Error:
                return FAILS
            return None if found in (math.inf, -math.inf) else found  # JSON has no infinity
        return self.compare({term: [value(oracle, row["id"]) for row in ROWS]
                             for term, oracle in sample(seed, count, "sqlite").items()}, 2)
