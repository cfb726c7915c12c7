"""Laws of SQL: rewrites change nothing, values have their types, idioms are right or refused."""
# SPDX-License-Identifier: Apache-2.0
import decimal
import itertools
import json
import unittest

from lib import postgres
from lib.sql_cases.laws import LawCase

START_MS = 1700000040000
MINUTE = "INTERVAL '1' MINUTE"
SALES = [(0, "a", 5), (0, "b", 7), (0, "a", 1), (1, "a", 9), (1, "b", 2), (1, "c", 4), (2, "a", 1),
         (2, "b", 3), (2, "b", 3), (9, "z", 0)]
SUMS = "SELECT window_start AS w, shop, sum(total) AS s FROM {t} GROUP BY window_start, shop"
PAIRS = ("SELECT a.shop, b.shop AS other FROM {t} a %s {u} b ON a.window_start = b.window_start "
         "AND a.total = b.total + 2 ORDER BY a.total + ifnull(b.total, 0) DESC, b.total LIMIT 1")
# Each has the same meaning for any way to write the windows {t} and {u}.
OVER_WINDOWS = (
    "SELECT shop, sum(total) AS s FROM {t} GROUP BY window_start, shop ORDER BY s DESC LIMIT 1",
    "SELECT shop, total FROM {t} ORDER BY total DESC LIMIT 1 OFFSET 1",
    "SELECT DISTINCT shop FROM {t}",
    "SELECT shop, total FROM {t} ORDER BY total DESC, shop",
    f"SELECT shop, rank() OVER (ORDER BY s DESC) AS place FROM ({SUMS})",
    "SELECT shop, sum(total) OVER (PARTITION BY shop ORDER BY ts) AS running FROM {t}",
    f"SELECT shop FROM (SELECT *, row_number() OVER (ORDER BY s) AS n FROM ({SUMS})) WHERE n = 1",
    f"SELECT shop, lag(s) OVER (PARTITION BY shop ORDER BY w) AS earlier FROM ({SUMS})",
    "SELECT shop FROM {t} WHERE total > 4 UNION SELECT shop FROM {u} WHERE total < 3",
    "SELECT shop FROM {t} EXCEPT SELECT shop FROM {u} WHERE total > 6",
    "SELECT shop, total FROM {t} WHERE (window_start, shop) IN "
    "(SELECT window_start, shop FROM {u} ORDER BY total DESC LIMIT 1)",
    PAIRS % "JOIN", PAIRS % "FULL JOIN")


class WindowsTest(LawCase):
    def sales(self, kind):
        return self.source(f"(ts {kind}, shop TEXT, total INTEGER, WATERMARK FOR ts AS ts)",
                           *({"ts": START_MS + minute * 60000 + i, "shop": shop, "total": total}
                             for i, (minute, shop, total) in enumerate(SALES)))

    def test_the_form_of_a_window_changes_nothing(self):
        millis, micros = self.sales("TIMESTAMP(3)"), self.sales("TIMESTAMP(6)")
        windows = (f"TUMBLE({millis}, ts, {MINUTE})", f"TUMBLE({micros}, ts, {MINUTE})",
                   f"TUMBLE((SELECT * FROM {millis}), ts, {MINUTE})",
                   f"TUMBLE({millis}, ts, {MINUTE}, {MINUTE})")
        for select in OVER_WINDOWS:
            # The ad-hoc query over a single window is the oracle, unless the query spans them.
            minutes = ["1"] if "lag(" in select else [f"= {START_MS + m * 60000}" for m in range(3)]
            wanted = []
            for minute in minutes:
                one = (f"(SELECT * FROM {windows[0]} WHERE shop <> 'z' AND "
                       f"{'' if minute == '1' else 'window_start'} {minute})")
                wanted += self.rows(select.format(t=one, u=one))
            self.assertGreater(len(wanted), 2, select)
            names = [self.start(select.format(t=window, u=window)) for window in windows]
            for name, window in zip(names, windows, strict=True):
                with self.subTest(select=select, window=window):
                    check = self.assertEqual if select.endswith("shop") else self.assertCountEqual
                    check(self.written(name, len(wanted)), wanted)
                    create = "CREATE MATERIALIZED VIEW e AS " + select.format(t=window, u=window)
                    self.assertIn({"plan": "output: final records"}, self.rows(f"EXPLAIN {create}"))

    def test_sessions_are_windows_of_their_keys(self):
        select = ("SELECT shop, count(*) AS n FROM SESSION({} PARTITION BY shop, ts, 1000) "
                  "GROUP BY shop, window_start ORDER BY n DESC LIMIT 1")
        for kind in "TIMESTAMP(3)", "TIMESTAMP(6)":
            rows = self.written(self.start(select.format(self.sales(kind))), 7)
            self.assertEqual(sorted(row["shop"] for row in rows), list("aaabbbc"))

    def test_changes_apply_to_the_whole_result(self):
        for kind in "TIMESTAMP(3)", "TIMESTAMP(6)":
            select = OVER_WINDOWS[0].format(t=f"TUMBLE({self.sales(kind)}, ts, {MINUTE})")
            self.assertIn("EMIT CHANGES", self.message(select))
            name = self.start(f"{select} EMIT CHANGES")
            self.until(name, records_in=len(SALES), lag=0, backfilling=0)
            self.assertEqual(self.table(f"SELECT shop, s FROM {name}"), [["a", 9]])

    def test_a_computed_time_keeps_the_delay_of_its_source(self):
        topic = self.source(f"(ts INTEGER, o JSON, WATERMARK FOR ts AS ts - {MINUTE})")
        relay = self.start(f"SELECT ts, o FROM {topic}")
        readers = []
        for first, time in (topic, "coalesce(ts, 0)"), (relay, "o ->> 'ts'"):
            view = self.start(f"SELECT {time} AS t FROM {first}")
            select = f"SELECT count(*) AS n FROM TUMBLE({view}, t, 1000) GROUP BY window_start"
            self.assertIn("a watermark 1 min 0 s behind",
                          str(self.rows(f"EXPLAIN CREATE MATERIALIZED VIEW e AS {select}")))
            readers.append(self.start(select))
        for seconds, watermark in (30, -30), (0, -30), (100, 40):
            time = START_MS + seconds * 1000
            self.put(topic.strip('"'), {"ts": time, "o": {"ts": time}})
            for name in readers:
                self.until(name, watermark=START_MS + watermark * 1000)
        for name in readers:
            self.assertEqual(self.written(name, 2), [{"n": 1}, {"n": 1}])

    def test_window_close_needs_a_wait(self):
        topic = self.sales("TIMESTAMP(3)")
        self.refused(f"CREATE MATERIALIZED VIEW w AS SELECT shop FROM {topic} EMIT ON WINDOW CLOSE",
                     400, "has no window")
        name = self.start(f"SELECT shop FROM {topic} ORDER BY ts EMIT ON WINDOW CLOSE")
        self.assertEqual(len(self.written(name, len(SALES) - 1)), len(SALES) - 1)
        self.written(self.start(f"SELECT shop FROM {topic} EMIT FINAL"), len(SALES))

    def test_a_clause_that_would_be_ignored_is_refused(self):
        topic = self.sales("TIMESTAMP(3)")
        self.refused(f"CREATE MATERIALIZED VIEW w AS SELECT 1 AS x FROM {topic} HAVING 1 < 2", 400,
                     "HAVING needs")
        self.refused(f"CREATE MATERIALIZED VIEW w AS SELECT shop FROM (SELECT shop FROM {topic} "
                     "ORDER BY total) LIMIT 1", 400, "does not reach LIMIT")


class ShortcutTest(LawCase):
    def test_a_scan_without_sqlite_changes_nothing(self):
        """COLLATE BINARY and + change no value, but make SQLite evaluate the scan."""
        values = [4, 5, 6, 5.0, 5.5, "5", "6x", "b", "B", "", True, None, [5], 2**63]
        records = [{"id": n, "x": value} for n, value in enumerate(values)]
        tests = "{x} = 5", "{x} <> 'b'", "{x} > 4 AND id <= 9", "{x} < 'b' AND {x} >= 5"
        for kind in "INTEGER", "REAL", "TEXT", "ANY":
            topic = self.source(f"(id INTEGER, x {kind})", *records)
            selects = [(f"SELECT id, x FROM {topic} WHERE {test}", "x COLLATE BINARY")
                       for test in tests]
            selects.append((f"SELECT id, sum({{x}}) AS s, max({{x}}) AS m, count(*) AS n "
                            f"FROM {topic} GROUP BY id", "+x"))
            for select, other in selects:
                names = [self.start(select.format(x=x)) for x in ("x", other)]
                count = self.until(names[1], records_in=len(values), lag=0)["records_out"]
                with self.subTest(kind=kind, select=select):
                    self.assertGreater(count, 0)
                    self.assertCountEqual(*(self.written(name, count) for name in names))


class OptionsTest(LawCase):
    def test_ttl_does_not_depend_on_types(self):
        forms = {"SELECT k, sum(v) AS s FROM {} GROUP BY k": [1, 3, 4, 8, 20],
                 "SELECT k, max(v) AS s, array_agg(k) AS l FROM {} GROUP BY k": [1, 2, 4, 8, 16],
                 "SELECT k, v AS s FROM (SELECT *, row_number() OVER (PARTITION BY k ORDER BY v) "
                 "AS n FROM (SELECT k, v FROM {0} UNION ALL SELECT k, v FROM {0})) WHERE n = 1":
                     [1, 1, 4, 8, 4]}
        records = ("a", 0, 1), ("a", 50, 2), ("b", 200, 4), ("a", 250, 8), ("b", 290, 16)
        for kind, form in itertools.product(("INTEGER", "DECIMAL(9, 0)"), forms):
            topic = self.source(f"(k TEXT, ts TIMESTAMP, v {kind}, WATERMARK FOR ts AS ts)")
            name = self.start(form.format(topic), ", ttl = '100ms'")
            for (key, time, value), wanted in zip(records, forms[form], strict=True):
                self.put(topic.strip('"'), {"k": key, "ts": START_MS + time, "v": value})
                self.until(name, watermark=START_MS + time, lag=0)
                self.assertEqual(self.table(f"SELECT s FROM {name} WHERE k = '{key}'"), [[wanted]],
                                 (kind, form, time))

    def test_options_that_would_change_the_result_are_refused(self):
        stream, table = self.source("(k TEXT, v INT)"), self.source("(k TEXT PRIMARY KEY, v INT)")
        counts = f"SELECT count(*) FROM (SELECT count(*) AS n FROM {stream} GROUP BY k) GROUP BY n"
        for option, select, message in (
                ("ttl = '1s'", counts, "single aggregate"), ("parallelism = 2", counts, "no key"),
                ("ttl = '1s'", f"SELECT sum(v) FROM {table}", "single aggregate"),
                ("parallelism = 2", f"SELECT k FROM {table}", "one task")):
            self.refused(f"CREATE MATERIALIZED VIEW o WITH ({option}) AS {select}", 400, message)


class JoinsTest(LawCase):
    def test_the_order_of_from_changes_nothing(self):
        rows = [(n, {"id": n, "x": n % 3 or None, "y": n % 2}) for n in range(6)]
        items = [f"{self.source('(id INT PRIMARY KEY, x INT, y INT)', *rows)} {alias}"
                 for alias in "abc"]
        for condition in ("a.id = c.x AND b.id = c.y",
                          "a.x IS c.x AND b.y IS NOT DISTINCT FROM c.y",
                          "(a.id = c.x AND a.y = 0 OR c.x = a.id AND c.y = 0) AND b.x = c.id"):
            for order in itertools.permutations(items):
                select = f"SELECT a.id AS a, b.id AS b, c.id AS c FROM {', '.join(order)}"
                wanted = self.rows(f"{select} WHERE {condition}")
                self.assertGreater(len(wanted), 1)
                name = self.start(f"{select} WHERE {condition}")
                self.assertCountEqual(self.written(name, len(wanted)), wanted, (order, condition))
        self.refused(f"CREATE MATERIALIZED VIEW j AS {select} WHERE a.id = b.id OR b.x = c.x", 400,
                     "would compare all rows")


class SyntaxTest(LawCase):
    def test_a_view_reports_the_syntax_error_of_its_select(self):
        for select, words in (("SELECT v frm t", 'near "t"'),
                              ("SELECT 1 FROM t a JOIN t WITHIN 1", "BETWEEN"),
                              ("SELECT median() WITHIN GROUP (v) FROM t", "ORDER BY")):
            self.refused(f"CREATE MATERIALIZED VIEW v AS {select}", 400, words)


class KeysTest(LawCase):
    def test_a_key_keeps_the_rows_apart(self):
        rows = [(n, {"id": n, "name": f"n{n}"}) for n in range(8)]
        table = self.source("(id INTEGER PRIMARY KEY, name TEXT)", *rows)
        stream = self.source("(id INTEGER, name TEXT)", *rows)
        for form in (f"SELECT {{}} AS _key, id FROM {table}",
                     f"SELECT k AS _key, id FROM (SELECT {{}} AS k, id FROM {table})",
                     f"SELECT {{}} AS _key, count(*) AS n FROM {stream} GROUP BY id"):
            for key in "id % 2", "'k' || (id / 10)", "round(id * 0.1)":
                with self.subTest(form=form, key=key):
                    self.refused(f"CREATE MATERIALIZED VIEW k AS {form.format(key)}", 400, "_key")
        for form in (f"SELECT {{}} AS _key, id FROM {table}",
                     f"SELECT {{}} AS _key, count(*) AS n FROM {stream} GROUP BY id"):
            self.assertIn("are lost", self.message(form.format("substr(id, 1, 1)")))
            self.assertNotIn("are lost", self.message(form.format("(id % 2) || ':' || id")))
        name = self.start(f"SELECT id % 2 AS _key, count(*) AS n FROM {table} GROUP BY id % 2")
        self.assertEqual(self.written(name, 2), [{"n": 4}, {"n": 4}])
        name = self.start(f"SELECT 'all' AS k, 'x' AS _key, count(*) AS n FROM {table} GROUP BY 1")
        self.assertEqual(self.written(name, 1), [{"k": "all", "n": 8}])


class TypesTest(LawCase):
    def test_every_number_has_its_inferred_type(self):
        topic = self.source("(i INTEGER, r REAL, b BOOLEAN, o ROW<i INT, r DOUBLE>)",
                            {"i": 7, "r": 2, "b": True, "o": {"i": "7", "r": 2}})
        values = ("i", "r", "3", "-3", "0.5", "b", "o.i", "o.r", "count(*) OVER ()")
        forms = ("CASE WHEN b THEN {} ELSE {} END", "coalesce({}, {})", "max({}, {})",
                 "least({}, {})", "iif(i = 0, {}, {})", "{} + {}", "{} / {}", "{} % {}",
                 "(SELECT {} UNION ALL SELECT {})", "(VALUES ({}), ({}))")
        for form in forms:
            terms = [form.format(*pair) for pair in itertools.product(values, repeat=2)
                     if form[0] != "(" or not any("OVER" in value for value in pair)]
            items = ", ".join(f"{term} AS v{i}, typeof({term}) AS t{i}"
                              for i, term in enumerate(terms))
            answer = self.sql(f"SELECT {items} FROM {topic}", stats=True)
            self.assertIsNone(answer.error, form)
            for i, term in enumerate(terms):
                inferred = answer.columns[2 * i]["type"].lower().replace("boolean", "integer")
                self.assertEqual(answer.rows[0][f"t{i}"], inferred, term)
        select = ("SELECT CASE WHEN b THEN 1 ELSE 0.5 END / 2 AS a, coalesce(i, 0.0) / 2 AS b, "
                  f"2.5 % r AS c FROM {topic}")
        self.assertEqual(self.table(select), [[0.5, 3.5, 0.5]])
        self.assertEqual(self.written(self.start(select), 1), [{"a": 0.5, "b": 3.5, "c": 0.5}])

    def test_text_in_an_integer_field_stays_text_beside_a_real(self):
        select = f"SELECT coalesce(i, 0.5) AS x FROM {self.source('(i INTEGER)', {'i': 'N/A'})}"
        self.assertEqual(self.table(select), [["N/A"]])
        self.assertEqual(self.written(self.start(select), 1), [{"x": "N/A"}])

    def test_a_nested_value_keeps_its_form_in_every_operator(self):
        credit = decimal.Decimal("12345678901234567.89")
        items = [{"sku": "p", "qty": 2}, {"sku": "p", "qty": 3}]
        value = json.dumps({"id": 1, "ts": START_MS, "items": items, "c": {
            "address": {"Town": "Oslo"}, "vip": True, "credit": 0, "note": "[1]",
            "limits": {"day": 0}}}).replace(": 0", f": {credit}").encode()
        columns = ("ts TIMESTAMP, items ARRAY<ROW<sku STRING, qty INT>>, c ROW<address "
                   "ROW(town STRING), vip BOOLEAN NOT NULL, credit DECIMAL(20, 2), note STRING, "
                   "limits MAP<STRING, DECIMAL(20, 2)>>")
        stream = self.source(f"(id INT, {columns})", value, {"id": 2, "ts": START_MS + 10**6})
        table = self.source(f"(id INT PRIMARY KEY, {columns})", (1, value))
        terms = {"c.address": {"Town": "Oslo"}, "C.ADDRESS.TOWN": "Oslo", "c.vip": True,
                 "c.credit": credit, "c.note": "[1]", "c.limits['day']": credit,
                 "items[2]": items[1], "json_array(items)": [items]}
        listed = ", ".join(f"{term} AS x{i}" for i, term in enumerate(terms))
        names = ", ".join(f"x{i}" for i in range(len(terms)))
        for select in (f"SELECT {listed} FROM {stream} WHERE id = 1",
                       f"SELECT {listed} FROM {table}",
                       f"SELECT {listed} FROM (SELECT c, items FROM {table})",
                       f"SELECT {listed} FROM {stream} WHERE id = 1 GROUP BY {names}",
                       f"SELECT DISTINCT {listed} FROM TUMBLE({stream}, ts, 1000) ORDER BY 1"):
            with self.subTest(select):
                row, = self.written(self.start(select), 1)
                self.assertEqual(repr(list(row.values())), repr(list(terms.values())))
        name = self.start(f"SELECT array_agg(items) AS x FROM {table} GROUP BY id")
        self.assertEqual(self.written(name, 1), [{"x": [items]}])
        for topic in stream, table:
            name = self.start(f"SELECT x, x.QTY AS qty FROM {topic}, UNNEST(items) AS u(x)")
            self.assertCountEqual(self.written(name, 2), [{"x": x, "qty": x["qty"]} for x in items])
            select = (f"SELECT s, sum(q * n) AS total FROM {topic} t CROSS JOIN UNNEST(t.items) "
                      "WITH ORDINALITY AS u(s, q, n) GROUP BY s")
            self.assertEqual(self.table(select), [["p", 8]])
            self.assertEqual(self.written(self.start(select), 1), [{"s": "p", "total": 8}])
        self.assertEqual(self.table(f"SELECT sum(q) FROM {table}, UNNEST(items) u(s, q)"), [[5]])
        self.refused(f"SELECT a FROM {table}, UNNEST(items) u(a, b, c)", 400, "each member")

    def test_an_undeclared_path(self):
        topic = self.source(None, {"c": {"e": 1, "E": 2, "In": {"ok": True}}})
        select = f"SELECT c.e AS a, c.E AS b, c.\"in\" AS o, c.\"in\".ok, c.e.x FROM {topic}"
        self.assertEqual(repr(self.written(self.start(select), 1)),
                         repr([{"a": 1, "b": 2, "o": {"ok": True}, "ok": True, "x": None}]))
        topic = self.source(None, (1, b'{"l": [{"a": 1}, "[1]"], "c": {"o": [1, "a \\" b"]}}'),
                            (2, b'{"c":{"o":[1,"a \\" b"]}}'))
        self.assertEqual(self.table(f"SELECT DISTINCT c.o FROM {topic}"), [['[1,"a \\" b"]']])
        name = self.start(f"SELECT x FROM LATEST({topic}), UNNEST(l) AS u(x)")
        self.assertEqual(self.written(name, 2), [{"x": {"a": 1}}, {"x": "[1]"}])

    def test_idioms_of_postgresql(self):
        """The values are those of PostgreSQL 15."""
        topic = self.source(
            "(id INTEGER, doc JSON, total DECIMAL(12, 2), ts TIMESTAMP(6), since TIMESTAMP(6))",
            {"id": 1, "doc": {"user": 7}, "total": 19.99, "ts": "2025-03-30T00:30:00Z",
             "since": "2025-03-27T10:00:00Z"})
        zone = "AT TIME ZONE 'America/New_York'"
        terms = {"date(ts) + 1": "2025-03-31", "date(ts) - date(since)": 3,
                 f"date_trunc('day', ts {zone}) {zone}": "2025-03-29T04:00:00.000000Z",
                 f"(ts {zone} + INTERVAL '1' HOUR) {zone}": "2025-03-30T01:30:00.000000Z",
                 f"ts {zone}": "2025-03-29T20:30:00.000000Z", "round(1234 + id, -2)": 1200,
                 "round(5.0, -308 - id)": 0,
                 "round(1255.5, -id)": 1260, "round(1.25, id)": decimal.Decimal("1.3"),
                 r"'\x00Ff'::bytea": {"base64": "AP8="}, "to_char(ts, 'HH24:00')": "00:00"}
        select = "SELECT {} FROM " + topic
        items = ", ".join(f"{term} AS x{i}" for i, term in enumerate(terms))
        self.assertEqual(self.table(select.format(items)), [list(terms.values())])
        row, = self.written(self.start(select.format(items)), 1)
        self.assertEqual(list(row.values()), list(terms.values()))
        for term, advice in (("extract(day FROM ts - since)", "Divide it"),
                             ("to_char(total, 'FM999D99')", "printf"),
                             ("substring('Hello' FROM 'l.*')", "regexp_extract"),
                             ("datetime(ts) + 1", "INTERVAL"), (r"'\000'::bytea", "hexadecimal")):
            self.refused(select.format(term), 400, advice)
        for term, warns in (("doc ->> 'user' = '7'", True), ("doc ->> 'vip' IN ('true')", True),
                            ("'row ' || id + 1", True), ("doc ->> 'user' = 'Ann'", False),
                            ("('1' || id) + 1", False)):
            for words in self.note(select.format(term)), self.message(select.format(term)):
                self.assertEqual("Unlike in PostgreSQL" in words, warns, term)


class ErrorsTest(postgres.PostgresCase):
    def code(self, statement):
        return next(each[2:] for each in self.client().ask(postgres.query(statement))
                    if each[0] == "E")

    def test_the_class_of_an_error_does_not_depend_on_data(self):
        for text in "abc", "overflow", "already exists", "There is no table", "may not be modified":
            topic = self.topic([{"v": text}], f"t{len(text)}")
            self.assertEqual(self.code(f"SELECT CAST(v AS DECIMAL(5, 2)) FROM {topic}"), "22000")
            self.assertEqual(self.code(f"SELECT CAST('{text}' AS DATE)"), "42601")
            self.assertEqual(self.code(f'SELECT "{text}" FROM {topic}'), "42703")

    def test_each_class(self):
        self.topic([{"v": 1}], "t")
        self.rows("CREATE SOURCE t (v INTEGER)")
        for code, select in (("42P01", "SELECT 1 FROM absent"), ("42703", "SELECT absent FROM t"),
                             ("42883", "SELECT absent(v) FROM t"),
                             ("42704", "SELECT v::absent FROM t"),
                             ("42702", "SELECT v FROM t a JOIN t b ON a.v = b.v")):
            for start in "", "CREATE MATERIALIZED VIEW v AS ":
                self.assertEqual(self.code(start + select), code, start + select)
        for code, statement in (("42710", "CREATE SOURCE t (v INTEGER)"),
                                ("42710", "CREATE MATERIALIZED VIEW t AS SELECT v FROM t"),
                                ("42P01", "CREATE SOURCE absent (v INTEGER)"),
                                ("42P01", "CREATE SINK s INTO absent AS SELECT v FROM t"),
                                ("42P01", "SELECT * FROM sys.absent"),
                                ("25006", "CREATE TABLE u (v INTEGER)"), ("25006", "DELETE FROM t"),
                                ("22003", "SELECT abs(-9223372036854775807 - v) FROM t"),
                                ("22003", "SELECT (v * 100)::DECIMAL(3)::DECIMAL(2) FROM t")):
            self.assertEqual(self.code(statement), code, statement)


if __name__ == "__main__":
    unittest.main()
