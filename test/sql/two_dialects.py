"""How requests, connections and definitions choose the dialect postgres, and what it changes."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest

import psycopg

from lib import leatd
from lib import postgres
from lib.sql_cases import laws

PROBE = "SELECT 'a' LIKE 'A' AS x"  # 1 in the dialect sqlite
POSTGRES = ", dialect = 'postgres'"


class DialectCase(laws.LawCase):
    default = "sqlite"

    @classmethod
    def serve(cls, **options):
        cls.port = leatd.free_port()
        cls.settings = f'postgres: "127.0.0.1:{cls.port}"\n'
        cls.settings += "sql_dialect: postgres\n" if cls.default == "postgres" else ""
        super().serve(**options)

    def psql(self, *commands, options=""):
        return postgres.psql(self.port, *commands, options=f"user=guest {options}")[1]

    def ask(self, query):
        return self.table(query, dialect="postgres")

    def names(self, query, dialect="postgres"):
        return [column["name"] for column in self.sql(query, dialect=dialect, stats=True).columns]

    def check_the_choice(self):
        wanted = {"sqlite": 1, "postgres": 0}
        self.assertEqual(self.table(PROBE), [[wanted[self.default]]])
        self.assertIn(self.default, self.psql("SHOW dialect"))
        probe = f"SELECT CASE WHEN x THEN 1 ELSE 0 END AS x FROM ({PROBE}) t"
        for dialect, value in wanted.items():
            self.assertEqual(self.table(PROBE, dialect=dialect), [[value]])
            self.assertEqual(self.leat("sql", PROBE, "--dialect", dialect, "--format", "jsonl"),
                             f'{{"x":{value}}}\n')
            self.assertEqual(self.psql(f"SET dialect = '{dialect}'", probe, "RESET dialect", probe),
                             f"SET\nx\n{value}\n(1 row)\n"
                             f"RESET\nx\n{wanted[self.default]}\n(1 row)\n")
            self.assertEqual(self.psql(probe, options=f"options='-c dialect={dialect}'"),
                             f"x\n{value}\n(1 row)\n")


class ChoiceTest(DialectCase):
    def test_requests_and_connections(self):
        self.check_the_choice()
        self.assertIn("member dialect", self.sql(PROBE, dialect="mysql").error["message"])
        self.assertIn("sqlite postgres", self.psql("SET dialect = mysql"))

    def test_a_definition_stores_it(self):
        topic = self.source("(s TEXT)", {"s": "a"})
        select = f"SELECT count(*) FILTER (WHERE s LIKE 'A') AS n FROM {topic}"
        self.sql(f'CREATE MATERIALIZED VIEW "asked"AS {select}', dialect="postgres")
        self.psql("SET dialect = postgres",
                  f"CREATE MATERIALIZED VIEW connected WITH (commit = '5ms') AS {select}")
        self.sql(f"CREATE MATERIALIZED VIEW own WITH (dialect = 'sqlite') AS {select}",
                 dialect="postgres")
        for name, dialect, count in ("asked", "postgres", 0), ("connected", "postgres", 0), (
                "own", "sqlite", 1):
            status = self.until(name, records_in=1, lag=0)
            self.assertIn(f"WITH (dialect = '{dialect}'", status["statement"])
            self.assertEqual(self.table(f"SELECT n FROM {name}"), [[count]])
        self.refused(f"CREATE MATERIALIZED VIEW v WITH (dialect = 'x') AS {select}", 400,
                     "postgres")
        for options in "", "WITH (ttl = '1h')":
            statement = f"CREATE MATERIALIZED VIEW v {options} AS SELECT absent FROM {topic}"
            self.assertEqual(self.sql(statement, dialect="postgres").error["offset"],
                             statement.index("absent"))

    def test_a_source_needs_it_only_for_computed_columns(self):
        for columns, is_named in ("s TEXT", False), ("s TEXT, x AS s LIKE 'A'", True):
            topic = self.source(None, {"s": "a"})
            self.table(f"CREATE SOURCE {topic} ({columns})", dialect="postgres")
            (source,) = self.rows("SELECT statement FROM sys.sources WHERE name = :name",
                                  name=topic.strip('"'))
            self.assertEqual("dialect" in source["statement"], is_named)
        self.assertEqual(self.table(f"SELECT x FROM {topic}"), [[0]])


class DefaultTest(DialectCase):
    default = "postgres"

    def test_requests_and_connections(self):
        self.check_the_choice()

    def test_the_catalog_and_subscriptions(self):
        topic = self.source("(k TEXT, n INT)", {"k": "a", "n": 1})
        view = self.start(f"SELECT k, count(*) FROM {topic} GROUP BY k")
        self.written(view, 1)
        for command in r"\dt", r"\dv", r"\dn", r"\l", rf"\d {view}", rf"\d {topic}":
            self.assertEqual(self.psql(command), self.psql("SET dialect = sqlite", command)[4:])
        answer = self.psql("BEGIN", f"DECLARE c CURSOR FOR SUBSCRIBE {view} WHERE k LIKE 'a'",
                           "FETCH 1 c")
        self.assertRegex(answer, r"_op\|_position\|_key\|k\|count\nupsert\|.*\|a\|1\n")

    def test_definitions_outlive_the_default(self):
        topic = self.source("(s TEXT)", {"s": "a"})
        for dialect, more in ("postgres", {}), ("sqlite", {"dialect": "sqlite"}):
            self.table(f"CREATE MATERIALIZED VIEW {dialect} AS SELECT s LIKE 'A' AS x FROM {topic}",
                       **more)
            self.until(dialect, records_out=1)
        self.server.stop()
        self.server.start()
        self.put(topic.strip('"'), {"s": "a"})
        for dialect, value in ("postgres", 0), ("sqlite", 1):
            self.assertEqual(self.written(dialect, 2), [{"x": value}] * 2)


class MeaningTest(DialectCase):
    """The values and names are those of PostgreSQL 15."""

    def test_the_idioms_that_the_dialect_sqlite_warns_about(self):
        topic = self.source("(id INTEGER, doc JSON)", {"id": 1, "doc": {"user": 7, "vip": True}})
        select = ("SELECT doc ->> 'user' = '7' AS a, doc ->> 'vip' = 'true' AS b, "
                  f"'row ' || id + 1 AS c FROM {topic}")
        answer = self.sql(select, dialect="postgres", stats=True)
        self.assertEqual((answer.rows, answer.end.get("note")),
                         ([{"a": 1, "b": 1, "c": "row 2"}], None))
        self.assertIn("dialect postgres", self.note(select))
        for term in "doc ->> 'user' > 5", "sum(doc ->> 'user')", "(doc ->> 'user') + 1":
            answer = self.sql(f"SELECT {term} FROM {topic}", dialect="postgres")
            self.assertIn("Add a cast", answer.error["message"])

    def test_a_parameter_beside_json_is_json(self):
        values = True, 1, "1", "true", "a", {"b": 1}
        topic = self.source("(id INT, j JSON)",
                            *((n, {"id": n, "j": value}) for n, value in enumerate(values)))
        with psycopg.connect(host="127.0.0.1", port=self.port, user="u") as connection:
            connection.execute("SET dialect = postgres")
            for n, value in enumerate(values):
                for parameter in json.dumps(value), psycopg.types.json.Jsonb(value):
                    found = connection.execute(f"SELECT id FROM {topic} WHERE j = %s", [parameter])
                    self.assertEqual(found.fetchall(), [(n,)], value)

    def test_a_string_beside_an_undeclared_field(self):
        topic = self.source(None, *enumerate((
            {"id": 0, "n": 1, "b": True, "o": {"n": 1}, "m": 10},
            {"id": 1, "n": 10, "b": False, "o": {"n": 10}, "m": "10"}, {"id": 2})))
        connection = psycopg.connect(host="127.0.0.1", port=self.port, user="u", autocommit=True)
        self.addCleanup(connection.close)
        connection.adapters.register_dumper(str, psycopg.types.string.StrDumper)  # declares text
        forms = (("n = ?", "1", [0]), ("? = o.n", "1.0", [0]), ("n <> ?", "1", [1]),
                 ("o.n > ?", "9", [1]), ("n + 1 <= ?", "9", [0]), ("b = ?", "true", [0]),
                 ("m = ?", "10", [0, 1]), ("m < ?", "9", [1]), ("n IN (7, ?)", "10", [1]),
                 ("n NOT IN (?)", "10", [0]), ("n BETWEEN 0 AND ?", "9", [0]),
                 ("? IN (o.x, o.n)", "10", [1]), ("n IS DISTINCT FROM ?", "1", [1, 2]),
                 ("CASE n WHEN ? THEN TRUE END", "1", [0]), ("(n, id) > (?, 0)", "9", [1]),
                 ("nullif(n, ?) IS NULL", "1", [0, 2]))
        terms = [form.replace("?", f"'{value}'") for form, value, _ in forms]
        items = ", ".join(f"{term} AS x{n}" for n, term in enumerate(terms))
        rows = self.written(self.start(f"SELECT id, {items} FROM {topic}", POSTGRES), 3)
        for n, (form, value, wanted) in enumerate(forms):
            select = f"SELECT id FROM {topic} WHERE "
            with self.subTest(form):
                self.assertEqual([row["id"] for row in rows if row[f"x{n}"]], wanted)
                self.assertEqual([i for i, in self.ask(select + terms[n])], wanted)
                found = connection.execute(select + form.replace("?", "%s"), [value])
                self.assertEqual([i for i, in found], wanted)
        select = f"SELECT id FROM {topic} WHERE id = 0 AND ? IN (SELECT o.n FROM LATEST({topic}))"
        self.assertEqual(connection.execute(select.replace("?", "%s"), ["10"]).fetchall(), [(0,)])
        self.assertEqual([self.ask(select.replace("?", n)) for n in ("'10'", "'2'")], [[[0]], []])
        many = ", ".join(f"'{n}'" for n in ("x", *range(2, 5000)))
        self.assertEqual(self.ask(f"SELECT id FROM {topic} WHERE n IN ({many})"), [[1]])
        for end in "WHERE n = '1'", "WHERE b = 'true'", "GROUP BY id HAVING count(*) > '0'":
            self.assertEqual(self.table(f"SELECT id FROM {topic} {end}"), [])
            self.assertIn("Remove the quotes", self.note(f"SELECT id FROM {topic} {end}"))
            self.assertIn("Remove the quotes", self.message(f"SELECT id FROM {topic} {end}"))
        self.assertEqual(self.note(f"SELECT id FROM {topic} WHERE m = '10'"), "")

    def test_an_empty_view_describes_its_numbers(self):
        topic = self.source(None)
        items = "sum(n) AS a, coalesce(sum(n), 0) AS b, max(n / m) AS c, max(n) AS d"
        names = [self.start(f"SELECT {items} FROM {table} GROUP BY k", POSTGRES)
                 for table in (topic, f"(SELECT DISTINCT k, n, m FROM {topic})")]
        for restarts in False, True:
            if restarts:
                self.server.stop()
                self.server.start()
            client = postgres.Client(self.port)
            for name in names:
                self.assertEqual(client.ask(postgres.query(f"SELECT a, b, c, d FROM {name}"))[0],
                                 "T:a/1700,b/1700,c/1700,d/25", name)
            client.close()

    def test_arithmetic_over_literals_is_exact(self):
        topic = self.source("(id INT PRIMARY KEY, d DECIMAL(4, 2))", (1, {"d": "0.07"}),
                            (2, {"d": "-0.07"}))
        for dialect in "sqlite", "postgres":
            for term in ("0.06 + 0.01", "0.7 * 0.1", "0.21 / 3", "-(0.01 - 0.08)", "1.07 % 1",
                         "(1 + 6) * 0.01", "7 / 2 * 0.02 + 0.01", "0.014 / 0.2"):
                self.assertEqual(self.table(
                    f"SELECT d = {term}, d BETWEEN 0 - ({term}) AND 0, d IN (1, {term}) "
                    f"FROM {topic} ORDER BY id", dialect=dialect), [[1, 0, 1], [0, 1, 0]], term)
            self.assertEqual(self.table("SELECT 0.1 + 0.2 = 0.3, 1.0 / 3 * 3, 2 - 2.5, 4 / 2.0 / 4",
                                        dialect=dialect),
                             [[dialect == "postgres", 1, -0.5, 0.5]])
        view = self.start(f"SELECT id FROM {topic} WHERE d BETWEEN 0.06 - 0.01 AND 0.06 + 0.01")
        self.assertEqual(self.written(view, 1), [{"id": 1}])
        self.assertIn("Division by zero", self.sql("SELECT 0.5 / 0", dialect="postgres").text)

    def test_null_sorts_last(self):
        rows = [(n, {"id": n, "v": v}) for n, v in enumerate((2, None, 1))]
        for topic in self.source("(id INT, v INT)", *rows), self.source(
                "(id INT PRIMARY KEY, v INT)", *rows):
            for order, wanted in (("v", [2, 0, 1]), ("2 DESC", [1, 0, 2]),
                                  ("v NULLS FIRST", [1, 2, 0])):
                for start in "", f"SELECT id, v FROM {topic} UNION ":
                    found = self.ask(f"{start}SELECT id, v FROM {topic} ORDER BY {order}")
                    self.assertEqual([row[0] for row in found], wanted)
            self.assertEqual(self.ask(f"SELECT string_agg(id::text, '' ORDER BY v) FROM {topic}"),
                             [["201"]])
            for select in (f"SELECT id FROM {topic} ORDER BY v DESC LIMIT 1",
                           f"SELECT id FROM (SELECT id, row_number() OVER (ORDER BY v DESC) AS n "
                           f"FROM {topic}) t WHERE n = 1"):
                name = self.start(select, POSTGRES)
                self.until(name, records_in=3, lag=0, backfilling=0)
                for query in select, f"SELECT id FROM {name}":
                    self.assertEqual(self.ask(query), [[1]], select)

    def test_scans_and_lookups_stay_short(self):
        topic = self.source("(id INT PRIMARY KEY)", *((n, {"id": n}) for n in range(2000)))
        plain = self.source("(id INT)", *({"id": n} for n in range(2000)))
        view = self.start(f"SELECT id FROM {self.source(None, *({'id': n} for n in range(2000)))} "
                          "GROUP BY id")
        self.until(view, records_out=2000, lag=0, backfilling=0)
        for query in (f"SELECT id FROM {view} WHERE '1999' = id",
                      f"SELECT id FROM {plain} ORDER BY _offset DESC LIMIT 1",
                      f"SELECT id FROM {plain} WHERE _offset = 1998 + 1",
                      f"SELECT id FROM {topic} WHERE id = '1999'"):
            self.ask(query)  # builds the index
            answer = self.sql(query, dialect="postgres", stats=True)
            self.assertEqual(answer.rows, [{"id": 1999}])
            self.assertLess(answer.end["records"], 10, query)

    def test_an_error_makes_a_dead_letter(self):
        rows = [(n, {"id": n, "n": v, "s": s}) for n, (v, s) in enumerate(
            ((2, "4"), (0, "4"), (2, "abc"), ("N/A", "4")))]
        for key in "", "PRIMARY KEY":
            topic = self.source(f"(id INT {key}, n INT, s TEXT)", *rows)
            for n, (select, wanted) in enumerate((
                    (f"SELECT s::int / n AS x FROM {topic}", 3),
                    (f"SELECT sum(s::int / n) AS x FROM {topic}", 3),
                    (f"SELECT 4 / n AS x FROM {topic} WHERE n <> 0 AND 4 / n = 2 AND "
                     "(n = 0 OR 4 / n = 2) AND (s <> 'abc' AND s::int = 4)", 1))):
                name = f"failing{n}{len(key)}"
                self.view(name, select, POSTGRES, records_in=4, lag=0, backfilling=0)
                self.assertEqual((self.ask(f"SELECT x FROM {name}"), len(self.reasons(name))),
                                 ([[2]], wanted), select)
            select = f"SELECT id FROM {topic} WHERE n > 100"
            answer = self.sql(select, dialect="postgres", stats=True)
            self.assertEqual(answer.rows, [])
            self.assertIn("n does not fit the type INTEGER", answer.end["note"])
            self.assertEqual(self.table(select), [[3]])
        self.assertIn("22012: Division by zero", self.psql(
            r"\set VERBOSITY verbose", "SET dialect = postgres", "SELECT 1 / 0"))
        topic = self.source("(o ROW<n INT>)", {"o": {"n": "N/A"}})
        self.assertIn("not an INTEGER",
                      self.sql(f"SELECT o.n FROM {topic}", dialect="postgres").text)

    def test_a_condition_guards_the_next_one(self):
        topic = self.source("(n INT)", {"n": 0}, {"n": 2}, {"n": 8}, {})
        select = f"SELECT n <> 0 AND 4 / n > 1 AS a, n = 0 OR 4 / n > 1 AS b FROM {topic}"
        wanted = [[0, 1], [1, 1], [0, 0], [None, None]]
        self.assertEqual(self.ask(select), wanted)
        rows = self.written(self.start(select, POSTGRES), 4)
        self.assertEqual([list(row.values()) for row in rows], wanted)

    def test_a_scalar_subquery_has_at_most_one_row(self):
        topic = self.source("(n INT)", {"n": 1}, {"n": 2}, {"n": 3})
        select = f"SELECT (SELECT b.n FROM {topic} b WHERE b.n > a.n) AS x FROM {topic} a"
        self.assertEqual(self.ask(f"{select} WHERE n > 1"), [[3], [None]])
        self.assertIn("more than one row", self.sql(select, dialect="postgres").text)
        self.assertEqual(self.table(select), [[2], [3], [None]])

    def test_columns_and_names(self):
        topic = self.source("(k TEXT, n INT)", {"k": "a", "n": 1})
        for select, names in ((f"SELECT k, count(*), max(n) FROM {topic} GROUP BY k",
                               ["k", "count", "max"]), (f"SELECT n + 1 AS m FROM {topic}", ["m"])):
            view = self.start(select, POSTGRES)
            self.written(view, 1)
            for query in (select, f"SELECT * FROM {view}", f"SELECT v.* FROM {view} v, {topic} t",
                          f"SELECT * FROM (SELECT * FROM {view} WHERE _offset = 0) t"):
                self.assertEqual(self.names(query), names, query)
                self.assertEqual(self.ask(query), self.ask(select), query)
            self.assertEqual(self.names(f"SELECT * FROM {view}", "sqlite")[9:], names)
        self.assertEqual(self.names(f"SELECT * FROM {topic}")[9:], ["k", "n"])
        self.assertEqual(
            self.names("SELECT n + 1, n::text, 1::bigint, CASE WHEN n > 0 THEN 1 END, "
                       f"coalesce(k, ''), (SELECT min(1)), EXISTS (SELECT 1) FROM {topic}"),
            ["?column?", "n", "int8", "case", "coalesce", "min", "exists"])
        self.assertEqual(self.names(f"SELECT count(*) FROM {topic}", "sqlite"), ["count(*)"])

    def test_explain(self):
        topic = self.source("(k TEXT)", {"k": "a"})
        select = f"EXPLAIN SELECT t.k FROM {topic} t ORDER BY k"
        self.assertEqual(self.sql(select, dialect="postgres").rows,
                         [{"QUERY PLAN": "SCAN t"}, {"QUERY PLAN": "USE TEMP B-TREE FOR ORDER BY"}])
        self.assertIn("QUERY PLAN\nSCAN t\n", self.psql("SET dialect = postgres", select))
        self.assertIn("opcode", self.rows(select)[0])
        wrong = select.replace("t.k", "1 +")
        self.assertEqual(self.sql(wrong, dialect="postgres").error["offset"], wrong.index("FROM"))

    def test_intersect_is_not_read_from_left_to_right(self):
        answer = self.sql("SELECT 1 UNION SELECT 2 INTERSECT SELECT 2", dialect="postgres")
        self.assertIn("parentheses", answer.error["message"])
        self.assertEqual(self.ask("SELECT 1 UNION (SELECT 2 INTERSECT SELECT 2) ORDER BY 1"),
                         [[1], [2]])

    def rejects(self, query, advice):
        self.assertIn(advice, str(self.sql(query, dialect="postgres").error), query)

    def check_both(self, select, wanted, records):
        name = self.start(select, POSTGRES)
        self.until(name, records_in=records, lag=0, backfilling=0)
        for query in select, f"SELECT * FROM {name}":
            self.assertCountEqual(self.ask(query), wanted, select)

    def test_a_comma_binds_less_tightly_than_join(self):
        a, b, c = (self.source("(k INT PRIMARY KEY)", *((k, {"k": k}) for k in keys))
                   for keys in ((1, 2), (1,), (1, 2)))
        start = f"SELECT a.k AS x, b.k AS y, c.k AS z FROM {a} a, {b} b"
        using = f"{start} JOIN {c} c USING (k) WHERE a.k = b.k + 1"
        self.check_both(using, [[2, 1, 1]], 5)
        self.assertEqual(self.table(using), [[2, 1, 2]])
        self.assertEqual(self.ask(f"{start} NATURAL JOIN {c} c, (SELECT 1) d WHERE a.k = 2"),
                         [[2, 1, 1]])
        for kind in "RIGHT", "FULL OUTER":
            self.assertCountEqual(self.ask(f"{start} {kind} JOIN {c} c ON b.k = c.k "
                                           "WHERE a.k = c.k"), [[1, 1, 1], [2, None, 2]])

    def test_the_columns_of_using_come_first(self):
        tables = ("WITH a(p, j, k) AS (VALUES (1, 2, 3)), b(k, q, j) AS (VALUES (3, 4, 2)), "
                  "c(r, q) AS (VALUES (5, 4)) ")
        for tail, names in (("* FROM a JOIN b USING (k, j)", "kjpq"),
                            ("* FROM a NATURAL JOIN b", "jkpq"),
                            ("* FROM a FULL JOIN b USING (k, j) JOIN c USING (q)", "qkjpr"),
                            ("* FROM a JOIN b USING (k, j) NATURAL JOIN a d", "kjpq"),
                            ("* FROM c, a RIGHT JOIN b USING (j, k)", "rqjkpq"),
                            ("* FROM a JOIN (b JOIN c USING (q)) USING (j, k)", "jkpqr"),
                            ("a.*, r FROM a JOIN b USING (k) JOIN c USING (q)", "pjkr")):
            wanted = [str(" pjkqr".index(name)) for name in names]
            self.assertEqual(self.psql("SET dialect = postgres", f"{tables} SELECT {tail}"),
                             f"SET\n{'|'.join(names)}\n{'|'.join(wanted)}\n(1 row)\n", tail)
        self.assertEqual(self.names(f"{tables} SELECT * FROM a JOIN b USING (k, j)", "sqlite"),
                         list("pjkq"))
        a = self.source("(p INT, k INT PRIMARY KEY)", (3, {"p": 1, "k": 3}))
        name = self.start(f"SELECT * FROM (SELECT p, k FROM {a}) x JOIN "
                          f"(SELECT p + 1 AS q, k FROM {a}) y USING (k)", POSTGRES)
        self.assertEqual(list(self.written(name, 1)[0].items()), [("k", 3), ("p", 1), ("q", 2)])

    def test_a_difference_of_times_is_an_interval_at_any_precision(self):
        terms = ("e - s", "-(s - e)", "abs(s - e)", "(e - s) * 2 / 2", "(e - s) + (s - s)",
                 "coalesce(e - s, INTERVAL '1' SECOND)", "e - s + INTERVAL '0' SECOND",
                 "(SELECT d FROM (SELECT e - s AS d) x)", "max(e - s) OVER ()",
                 "sum(e - s) OVER ()", "avg(e - s) OVER ()")
        for digits, fraction in (3, "567"), (6, "567891"):
            topic = self.source(f"(s TIMESTAMP({digits}), e TIMESTAMP({digits}))",
                                {"s": "2026-01-01T00:00:00Z",
                                 "e": f"2026-01-01T01:02:03.{fraction}Z"})
            for term in terms:
                self.assertEqual(self.psql(f"SELECT {term} AS x FROM {topic}",
                                           options="options='-c dialect=postgres'"),
                                 f"x\n01:02:03.{fraction}\n(1 row)\n", term)
            self.check_both(f"SELECT s + (e - s) = e AS a, e - (e - s) = s AS b FROM {topic}",
                            [[1, 1]], 1)
            self.assertEqual(self.ask(f"SELECT s + (e - s) FROM {topic}"),
                             [[f"2026-01-01T01:02:03.{fraction}Z"]])
        self.assertIn("3723567.891", self.psql(f"SELECT e - s FROM {topic}"))

    def test_json_keeps_the_forms_of_undeclared_fields(self):
        rows = [{"k": 1, "flag": True, "doc": {"a": 1}, "n": 1, "mixed": [1], "text": "[1]"},
                {"k": 1, "flag": False, "doc": [2], "n": 0, "mixed": "x", "text": "{}"}]
        names = list(rows[0])[1:]
        select = ("SELECT " + ", ".join(f"array_agg({name}) AS {name}" for name in names)
                  + " FROM {} GROUP BY k")
        wanted = [[row[name] for row in rows] for name in names]
        early = self.source(None)
        views = [self.start(select.format(early), POSTGRES)]
        self.put(early.strip('"'), *rows)
        views.append(self.start(select.format(early), POSTGRES))
        for name in views:
            self.until(name, records_in=2, lag=0, backfilling=0)
        for query in select.format(early), *(f"SELECT * FROM {name}" for name in views):
            self.assertEqual(repr([json.loads(array) for array in self.ask(query)[0]]),
                             repr(wanted), query)
        self.rejects(f"SELECT doc || doc FROM {early}", "json_patch")
        self.rejects(f"SELECT doc - 'a' FROM {early}", "json_remove")

    def test_a_json_scalar_is_encoded_once(self):
        topic = self.source("(doc JSONB, word JSONB)",
                            {"doc": {"s": "a", "n": 1, "z": None}, "word": "true"})
        terms = {"doc -> 's'": '"a"', "doc -> 'n'": "1", "doc -> 'z'": "null", "word": '"true"',
                 "'true'::jsonb": "true", "coalesce(doc -> 'n', '2'::jsonb)": "1",
                 "CASE WHEN word IS NOT NULL THEN doc -> 'n' END": "1", "(SELECT doc -> 'n')": "1",
                 "CASE WHEN word IS NULL THEN NULL ELSE doc -> 'n' END": "1",
                 "coalesce(NULL, doc -> 'n')": "1"}
        for term, wanted in terms.items():
            for form in ("SELECT {} AS x FROM {}",
                         "SELECT x FROM (SELECT DISTINCT {} AS x FROM {}) t ORDER BY 1"):
                self.assertEqual(self.psql(form.format(term, topic),
                                           options="options='-c dialect=postgres'"),
                                 f"x\n{wanted}\n(1 row)\n", form.format(term, topic))

    def test_null_and_empty_arguments_of_array_functions(self):
        topic = self.source("(missing TEXT, blank TEXT, list TEXT[])",
                            {"blank": "", "list": ["a", None, "b"]})
        for call, wanted in (("string_to_array('ab', blank)", '["ab"]'),
                             ("string_to_array('ab', missing)", '["a","b"]'),
                             ("string_to_array(blank, ',')", "[]"),
                             ("string_to_array(missing, ',')", None),
                             ("array_position(list, missing)", 2),
                             ("array_position(string_to_array(missing, ','), 'a')", None),
                             ("array_to_string(list, ',', missing)", "a,b"),
                             ("array_to_string(list, missing)", None),
                             ("array_to_string(string_to_array(missing, ','), ',')", None)):
            self.assertEqual(self.ask(f"SELECT {call} FROM {topic}"), [[wanted]], call)
        self.rejects("SELECT json_object('{a}', '{1}')", "not arrays")

    def test_json_each_has_a_key_and_a_value(self):
        self.assertEqual(self.ask("""SELECT * FROM json_each('{"a": 1}') t"""), [["a", 1]])

    def test_lag_by_null_rows_is_null(self):
        select = "SELECT lag(0, n, 7) OVER (ORDER BY n) FROM (SELECT 1 AS n UNION SELECT NULL) t"
        self.assertEqual(self.ask(select), [[7], [None]])

    def test_operators_of_json_and_arrays(self):
        topic = self.source("(doc JSONB, list INT[])", {"doc": {"a": [1, 2]}, "list": [1, 2]})
        for term, advice in (("ARRAY[1] || ARRAY[2]", "json_insert"), ("0 || list", "json_insert"),
                             ("'{}'::jsonb || '{}'", "json_patch"), ("doc - 'a'", "json_remove"),
                             ("'[1]'::jsonb - 1", "json_remove"), ("('[1]'::jsonb)[0]", "-> 0"),
                             ("doc[0]", "-> 0"), ("doc['a'][1]", "-> 0"),
                             ("(doc -> 'a')[1]", "-> 0")):
            self.rejects(f"SELECT {term} FROM {topic}", advice)
        self.assertEqual(self.ask("SELECT list[1], ('{3,4}'::int[])[1], doc['a'] ->> 0, "
                                  "list::text || '!', json_insert(list, '$[#]', 3)::text, "
                                  f"(doc -> 'a' -> 1)::int - 1 FROM {topic}"),
                         [[1, 3, "1", "[1, 2]!", "[1,2,3]", 1]])
        self.assertEqual(self.table("SELECT json('[1]') || json('[2]')"), [["[1][2]"]])

    def test_an_interval_with_a_range_of_units(self):
        for literal, wanted in (("'1 2:03' DAY TO MINUTE", "26:03:00"),
                                ("'2:03' HOUR TO MINUTE", "2:03:00"),
                                ("'1 2:03:04.5' DAY TO SECOND", "26:03:04.5")):
            self.assertEqual(self.ask(f"SELECT INTERVAL {literal} = INTERVAL '{wanted}'"), [[1]],
                             literal)
        for literal in ("'1 2' DAY TO HOUR", "'1' DAY TO HOUR", "'1 2:03' HOUR TO MINUTE",
                        "'1 2:03:04' DAY TO MINUTE", "'1 2' DAY", "'1' YEAR TO MONTH",
                        "'2:03.5'"):
            self.rejects(f"SELECT INTERVAL {literal}", "its unit")
        self.make_topic(name="late")
        self.refused("CREATE SOURCE late (t TIMESTAMP, WATERMARK FOR t AS t - INTERVAL '1 2' DAY "
                     "TO HOUR)", 400, "its unit")

    def test_format(self):
        self.assertEqual(self.ask("SELECT format('%s%% %s|%s', 1, TRUE, NULL), printf('%Q', 'a')"),
                         [["1% t|", "'a'"]])
        for pattern in "'%1$s'", "'%I'", "'x %L y'", "'%s %s'", "'%'", "lower('%L')":
            self.rejects(f"SELECT format({pattern}, 'a')", "printf()")
        self.assertEqual(self.table("SELECT format('%02d', 1)"), [["01"]])

    def test_an_array_of_no_rows_is_null(self):
        topic = self.source("(k INT, n INT)", {"k": 1, "n": 1}, {"k": 2, "n": 2})
        for call in "array_agg(n)", "array_agg(n ORDER BY n)":
            select = f"SELECT k, {call} FILTER (WHERE n > 1) AS a FROM {topic} GROUP BY k"
            self.assertCountEqual(self.ask(select), [[1, None], self.table(select)[1]])
            self.assertCountEqual(self.written(self.start(select, POSTGRES), 2),
                                  [{"k": 1, "a": None}, {"k": 2, "a": [2]}])
        self.assertEqual(self.ask(f"SELECT json_array(array_agg(n))::text FROM {topic}"),
                         [["[[1,2]]"]])
        select = f"SELECT array_agg(n) IS NULL FROM {topic} WHERE n > 2"
        self.assertEqual((self.ask(select), self.table(select)), ([[1]], [[0]]))

    def test_a_string_can_be_an_interval(self):
        for digits in 3, 6:
            topic = self.source(f"(t TIMESTAMP({digits}))", {"t": "2026-01-01T00:00:10Z"},
                                {"t": "2026-01-01T00:07:10Z"})
            self.check_both("SELECT max(t) - min(t) > '402 seconds' AS a, "
                            "max(t) - min(t) > '8 minutes' AS b, "
                            "extract(minute FROM max(date_bin('5 minutes', t, timestamptz "
                            f"'2026-01-01')))::int AS c FROM {topic}", [[1, 0, 5]], 2)
            self.rejects(f"SELECT t - t < '1 month' FROM {topic}", "30 days")

    def test_windows_and_spans_keep_their_times(self):
        topic = self.source("(ts BIGINT, k INT, WATERMARK FOR ts AS ts)",
                            *({"ts": ts, "k": 1} for ts in (1, 2, 1500, 9000)))
        for select in (f"SELECT a.ts, b.ts AS t FROM {topic} a JOIN {topic} b ON a.k = b.k "
                       "AND b.ts BETWEEN a.ts + 1 AND a.ts + 10",
                       f"SELECT count(*) AS n FROM TUMBLE({topic}, ts, 1000) GROUP BY window_start",
                       f"SELECT sum(k) OVER (ORDER BY ts) AS n FROM {topic}",
                       f"SELECT ts FROM {topic} ORDER BY ts EMIT ON WINDOW CLOSE"):
            plans = [json.dumps(self.table(f"EXPLAIN CREATE MATERIALIZED VIEW e AS {select}",
                                           dialect=dialect)) for dialect in ("sqlite", "postgres")]
            self.assertEqual(*plans)


if __name__ == "__main__":
    unittest.main()
