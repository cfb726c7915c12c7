"""CREATE FUNCTION and DROP FUNCTION, and calls in ad-hoc and continuous queries."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import os
import pathlib
import re
import subprocess
import unittest

from lib import case
from lib import command
from lib import postgres
from lib.sql_cases import continuous
from lib.sql_cases import corrected
from lib.sql_cases import views

GROSS = "CREATE FUNCTION gross(net DECIMAL(10, 2)) RETURNS DECIMAL(10, 2) RETURN net * 1.19"
OUTDATED = "SELECT name, outdated_in FROM sys.functions WHERE outdated_in IS NOT NULL ORDER BY 1, 2"


def integer(signature, body, verb="CREATE"):
    return f"{verb} FUNCTION {signature} RETURNS INT RETURN {body}"


class FunctionCase(views.ViewsCase):
    def gives(self, expression, wanted):
        for dialect in corrected.DIALECTS:
            self.assertEqual(self.values(f"SELECT {expression}", dialect=dialect), [(wanted,)],
                             (expression, dialect))


class CallsTest(FunctionCase):
    def test_a_call_stands_for_its_body(self):
        self.run_all(GROSS, integer("Minus(a INT, b INT)", "a - b"),
                     integer("square(x INT)", "x * x"), integer("one()", "1"),
                     integer("gap(a INT, b INT)", "minus(square(b), square(a))"))
        self.gives("gross(10.005)::text", "11.91")
        self.gives('2 * MINUS(5, 1 + 2) * public."square"(one() + 1)', 16)
        self.assertEqual(self.rows("SELECT Gap( 1, one()), minus(n, 1) FROM sales LIMIT 1"),
                         [{"Gap( 1, one())": 0, "minus(n, 1)": 0}])
        self.assertEqual(self.sql("SELECT gap(1, 2)", dialect="postgres").rows, [{"gap": 3}])
        self.check("gap(n, 2)", "sales WHERE square(n) < 20", [3, 0, -12], 4)
        self.check("square(sum(minus(n, 1)))", "sales GROUP BY minus(n, n)", [121], 4)
        self.check("minus(a.n, b.n)", "sales a JOIN sales b ON square(a.n) = b.n", [0, -2], 4)

    def test_calls_work_in_every_clause(self):
        self.run_all(integer("neg(x INT)", "-x"), integer("same(x INT)", "x"),
                     integer("two()", "2"), "CREATE FUNCTION bare() RETURNS ANY RETURN 9",
                     "CREATE VIEW negative AS SELECT neg(n) AS m FROM sales")
        for query, wanted in (
                ("SELECT n FROM sales ORDER BY bare(), two(), neg(n) LIMIT two()", [8, 4]),
                ("SELECT count(*) FROM sales GROUP BY two(), bare()", [4]),
                ("SELECT neg(n) AS m FROM sales GROUP BY 1 HAVING neg(sum(n)) < -4", [-8]),
                ("SELECT neg(n) FROM sales UNION SELECT 0 ORDER BY neg(n) LIMIT 1", [-8]),
                ("SELECT neg(m) FROM negative WHERE same(m) IN (neg(two()), neg(4))", [2, 4]),
                ("SELECT neg(sum(n) OVER w) FROM sales WINDOW w AS (ORDER BY neg(n)) ORDER BY 1",
                 [-15, -14, -12, -8]),
                ("SELECT 1 WINDOW unused AS (ORDER BY two())", [1]),
                ("WITH unused AS (SELECT two()) SELECT 1", [1]),
                ("WITH RECURSIVE r(i) AS (SELECT two() UNION ALL SELECT neg(i) FROM r "
                 "WHERE same(i) > 0) SELECT i FROM r", [2, -2]),
                ("WITH neg(x) AS (VALUES (two())) SELECT neg(x) FROM neg", [-2]),
                ("SELECT value FROM generate_series(two(), neg(-3))", [2, 3]),
                ("SELECT (ARRAY[two(), neg(5)])[two()]", [-5]),
                ("SELECT neg((SELECT min(m) FROM negative))", [8])):
            for dialect in corrected.DIALECTS:
                self.assertEqual(self.values(query, dialect=dialect), [(x,) for x in wanted], query)
        self.assertIn("SCAN", self.sql("EXPLAIN SELECT neg(n) FROM sales").text)

    def test_the_forms_of_postgresql(self):
        for number, (rest, call, wanted) in enumerate((
                ("(int, int) RETURNS int AS $$SELECT $1 - $2$$ LANGUAGE sql", "(5, 2)", 3),
                ("(IN a bigint, double precision) RETURNS double precision LANGUAGE 'sql' STABLE "
                 "PARALLEL SAFE COST 1 AS $f$ SELECT a * $2 + $1 AS x; -- it's $f$;",
                 "(2, 1.5)", 5),
                ("(text text) RETURNS varchar(2) AS 'SELECT text || '';''' LANGUAGE SQL IMMUTABLE",
                 "('abc')", "abc;"),
                ("(a int) RETURNS int STRICT RETURN coalesce(a, 0)", "(NULL)", None),
                ("(a int, b int) RETURNS int RETURNS NULL ON NULL INPUT RETURN a",
                 "(1, NULL)", None),
                ("(a int) RETURNS int CALLED ON NULL INPUT RETURN coalesce(form5.a, 0)",
                 "(NULL)", 0),
                ("(x numeric) RETURNS numeric RETURN x * 1.19", "(19.99)::text", "23.7881"),
                ("(value int, list int[]) RETURNS int RETURN (value = ANY(list))::int + list[1]",
                 "(3, ARRAY[2, 3])", 3),
                ("(doc jsonb) RETURNS text RETURN doc.a.b", """('{"a": {"b": "c"}}')""", "c"),
                ("(day date, span interval) RETURNS timestamp with time zone RETURN day + span",
                 "('2024-02-28', '2 days')::date::text", "2024-03-01"))):
            for dialect in corrected.DIALECTS:
                self.run_all(f"CREATE OR REPLACE FUNCTION form{number}{rest}", dialect=dialect)
                self.gives(f"form{number}{call}", wanted)

    def test_a_function_keeps_its_dialect(self):
        for own, wanted in ("sqlite", "1:2"), ("postgres", "0:3"):
            self.run_all(f"CREATE FUNCTION in_{own}(s TEXT, n INT) RETURNS TEXT "
                         "RETURN (s LIKE 'a')::int || ':' || n", dialect=own)
            self.gives(f"in_{own}('A', 2.6)", wanted)

    def test_a_literal_has_the_type_of_its_parameter(self):
        self.run_all("CREATE FUNCTION day_of(s TEXT) RETURNS DATE "
                     "RETURN CASE WHEN s LIKE '2%' THEN s::date END")
        self.gives("day_of('never')", None)

    def test_an_argument_is_evaluated_once_or_is_deterministic(self):
        self.run_all(integer("zero(x INT)", "x - x"), integer("via(x INT)", "zero(x)"),
                     integer("once(x INT)", "x * 0"), integer("ignored(x INT)", "7"),
                     "CREATE FUNCTION tested(x INT) RETURNS INT STRICT RETURN x")
        self.gives("once(random() % 5) + zero(epoch_ms(now()))", 0)
        for call in ("zero(random())", "via(1 + random())", "tested(random())",
                     "via((SELECT random()))", "random() AS r WHERE zero(r) = 0"):
            self.refused(f"SELECT {call}", 400, "more than once, but it is not deterministic")
        self.assertEqual(self.values("SELECT DISTINCT zero(r) FROM (SELECT random() r FROM sales)"),
                         [(0,)])
        self.refused("CREATE MATERIALIZED VIEW no AS SELECT zero((SELECT max(n) FROM sales)) AS z "
                     "FROM sales", 400, "has a subquery")
        self.check("ignored(count(*))", "sales", [7], 4)
        self.assertEqual(self.rows("SELECT ignored(:a) + zero(:b) AS x", a=1, b=2), [{"x": 7}])

    def test_a_window_and_a_subscription_can_call_functions(self):
        self.run_all("CREATE FUNCTION is_even(n INT) RETURNS BOOLEAN RETURN n % 2 = 0")
        self.run_all("CREATE MATERIALIZED VIEW evens AS SELECT window_start, sum(n) AS s FROM "
                     "TUMBLE(sales, at, 2000) WHERE is_even(n) GROUP BY window_start EMIT CHANGES")
        self.becomes("SELECT window_start, s FROM evens WHERE s < 8", [(2000, 6)])
        self.fill("live", "n INT", [{"n": 1}, {"n": 2}])
        for statement, written, wanted in (
                ("SUBSCRIBE TO live WHERE is_even(n)", [3, 4], [2, 4]),
                ("SELECT n FROM live WHERE is_even(n) EMIT CHANGES", [5, 6], [6])):
            client = http.client.HTTPConnection("127.0.0.1", self.http_port,
                                                timeout=continuous.TIMEOUT_S)
            self.addCleanup(client.close)
            client.request("POST", "/api/v1/sql", json.dumps({"sql": statement, "stats": True}))
            with client.getresponse() as response:
                self.assertEqual(response.status, 200)
                self.write("live", [{"n": n} for n in written])
                rows = (row["n"] for row in map(json.loads, response) if "n" in row)
                self.assertEqual([next(rows) for _ in wanted], wanted)

    def test_a_pattern_can_call_functions(self):
        self.run_all("CREATE FUNCTION doubles(a INT, final INT) RETURNS BOOLEAN STRICT "
                     "RETURN final - a = a", integer("tenfold(x INT)", "x * 10"))
        self.fill("steps", "n INT, at INT, WATERMARK FOR at AS at",
                  [{"n": n, "at": at} for at, n in enumerate((3, 1, 2, 4, 5, 0))])
        self.check("m", "steps MATCH_RECOGNIZE (ORDER BY at MEASURES tenfold(A.n) + "
                   "tenfold(sum(tenfold(B.n))) AS m PATTERN (A B+) "
                   "DEFINE A AS tenfold(n) < 20, B AS doubles(PREV(n), B.n))", [610], 6)

    def test_refusals(self):
        self.run_all(integer("known(x INT)", "x"), integer("caller(x INT)", "known(x)"))
        for statement, words in (
                (integer("known(x INT)", "1"), "The function known already exists"),
                (integer("known(x TEXT)", "1", "CREATE OR REPLACE"), "cannot be overloaded"),
                (integer("known(x INT)", "caller(x)", "CREATE OR REPLACE"), "would call itself"),
                (integer("no(x INT)", "no(x)"), "would call itself"),
                (integer("no(x INT)", "missing(x)"), "There is no function missing"),
                (integer("no(x INT)", "y"), "There is no parameter y"),
                (integer("no(x INT)", "rowid"), "There is no parameter rowid"),
                (integer("no(x INT)", "proctime()"), "_timestamp"),
                (integer("no(x INT)", "$2"), "no such parameter"),
                (integer("no(x INT)", ":x"), "no such parameter"),
                (integer("no(x INT)", "?"), "parameters of a query"),
                (integer("no(x INT)", "(SELECT max(n) FROM sales)"), "use CREATE VIEW"),
                (integer("no(x INT)", "x IN sales"), "cannot have subqueries"),
                (integer("no(x INT)", "sum(x)"), "aggregate is not allowed"),
                (integer("no(x INT)", "sum(x) OVER ()"), "OVER"),
                (integer("no(x INT)", "x + random()"), "only on its arguments"),
                (integer("no()", "unixepoch()"), "only on its arguments"),
                (integer("no(x INT)", "x, x"), "expected the end of the expression"),
                (integer("no(x INT)", ""), "one expression"),
                (integer("no(x INT)", "x; SELECT 1"), "Only one statement"),
                (integer("no(x INT, X INT)", "x"), "Two parameters"),
                (integer("no(x money)", "x"), "The types are"),
                (integer("no(OUT x INT)", "x"), "only IN parameters"),
                (integer("no(x INT DEFAULT 1)", "x"), "Define another function"),
                (integer("other.no()", "1"), "The only schema is public"),
                (integer('"a b"()', "1"), "begins with an ASCII letter"),
                (integer('"not"()', "1"), "reserved word"),
                (integer("LENGTH(x INT)", "1"), "is built in"),
                ("CREATE FUNCTION no() RETURNS SETOF INT RETURN 1", "use CREATE VIEW"),
                ("CREATE FUNCTION no() RETURNS INT SECURITY DEFINER RETURN 1", "no rights"),
                ("CREATE FUNCTION no() RETURNS INT AS $$ SELECT 1", "AS $$ SELECT x + 1 $$"),
                ("CREATE FUNCTION no() RETURNS INT AS $$ SELECT n FROM sales $$", "one expression"),
                ("CREATE FUNCTION no() RETURNS INT BEGIN ATOMIC SELECT 1; END", "RETURN x + 1"),
                ("CREATE FUNCTION no() RETURNS INT AS $$ BEGIN RETURN 1; END $$ LANGUAGE plpgsql",
                 "The only language is sql"),
                ("CREATE FUNCTION no AS 'com.example.No'", "RETURN x + 1"),
                ("ALTER FUNCTION known RENAME TO no", "CREATE OR REPLACE FUNCTION"),
                ("DROP FUNCTION no", "The function no does not exist"),
                ("DROP FUNCTION known(text)", "The function known does not exist"),
                ("SELECT known(1, 2)", "takes 1 argument."),
                ("SELECT known(DISTINCT n) FROM sales", "not an aggregate"),
                ("SELECT known(leat_function(a, 'b', sqlite, CALLED, 1))", "not the copy")):
            self.refused(statement, 400, words)

    def test_the_functions_of_the_postgresql_port_are_built_in(self):
        catalog = pathlib.Path(__file__).parents[2] / "src/sql/postgres/catalog.def"
        names = re.findall(r'^(?:FUNCTION|KEYWORD)\("(\w+)"', catalog.read_text(), re.MULTILINE)
        self.assertIn("quote_ident", names)
        for name in names:
            self.refused(integer(f"{name}()", "1"), 400, "is built in")

    def test_an_error_has_its_place(self):
        self.run_all(integer("lost(x INT)", "x"), integer("broken(x INT)", "lost(x)"),
                     integer("whole(x INT)", "x"), "DROP FUNCTION lost(integer) CASCADE")
        self.becomes("SELECT count(*) FROM sys.functions WHERE name = 'lost'", [(0,)])
        for statement, place, words in (
                ("SELECT whole(1), broken(2)", "broken", "This is in the function broken."),
                ("SELECT whole(1), whole(2) + DATE '2024-13-45'", "'2024", "is not a date"),
                ("CREATE FUNCTION no(x INT) RETURNS INT AS $$ SELECT x + * $$", "*", "Syntax")):
            for dialect in corrected.DIALECTS:
                error = self.sql(statement, dialect=dialect).error
                self.assertIn(words, error["message"])
                self.assertEqual(error["offset"], statement.index(place), error)


class CopiesTest(FunctionCase):
    def test_a_continuous_query_keeps_its_copies(self):
        summed = ("CREATE OR REPLACE MATERIALIZED VIEW summed WITH (commit = '5ms'{}) AS "
                  "SELECT sum(m) AS s FROM scaled")
        self.make_topic(1, name="out")
        self.run_all(integer("factor()", "10"), integer("scale(x INT)", "x * factor()"),
                     "CREATE VIEW scaled AS SELECT scale(n) AS m FROM sales", summed.format(""),
                     "CREATE SINK each INTO out AS SELECT scale(n) + 0 * scale(n) AS m FROM sales",
                     integer("factor()", "10", "CREATE OR REPLACE"),
                     "REFRESH MATERIALIZED VIEW summed")
        self.assertEqual(self.values(OUTDATED), [])
        self.run_all(integer("factor()", "100", "CREATE OR REPLACE"))
        self.becomes("SELECT sum(m) FROM scaled", [(1500,)])
        self.becomes(OUTDATED, [("factor", "each"), ("factor", "summed")])
        self.refused("REFRESH MATERIALIZED VIEW summed", 400, "rebuild = true")
        self.write("sales", [{"n": 16}])
        self.becomes("SELECT s, (SELECT sum(m) FROM out) FROM summed", [(310, 310)])

        self.run_all(summed.format(", rebuild = true"), "DROP FUNCTION scale",
                     "DROP FUNCTION IF EXISTS scale", "DROP FUNCTION IF EXISTS factor(int)")
        self.server.kill()
        self.server.start()
        self.becomes(OUTDATED, [("factor", "each"), ("scale", "each"), ("scale", "summed")])
        self.write("sales", [{"n": 32}])
        self.becomes("SELECT s, (SELECT sum(m) FROM out), factor() FROM summed", [(6300, 630, 100)])
        self.assertEqual(self.values("SELECT name, parameters, result, statement FROM "
                                     "sys.functions WHERE outdated_in IS NULL"),
                         [("factor", "", "INT", integer("factor()", "100", "CREATE OR REPLACE"))])


class UnreadableTest(FunctionCase):
    def test_a_function_of_a_later_release_can_only_be_dropped(self):
        self.run_all("CREATE FUNCTION newer(x INT) RETURNS INT STABLE RETURN x")
        self.rewrite((b"STABLE", b"FUTURE"))
        self.becomes("SELECT name, result FROM sys.functions", [("newer", None)])
        self.refused("SELECT newer(1)", 400, "a definition that this version cannot read")
        self.refused(integer("newer(x INT)", "x", "CREATE OR REPLACE"), 400, "can only be dropped")
        self.run_all("DROP FUNCTION newer(int)", integer("newer()", "1"))


class LimitsTest(FunctionCase):
    def grow(self, name, body, words):
        """Defines each function by the one before it, until one is refused. Returns their count."""
        self.run_all(integer(f"{name}0(x INT)", "x"))
        for level in range(1, 100):
            error = self.sql(integer(f"{name}{level}(x INT)",
                                     body.replace("f(", f"{name}{level - 1}("))).error
            if error:
                self.assertIn(words, error["message"])
                return level
        return self.fail(f"{body} is never refused")

    def test_an_expansion_is_bounded(self):
        self.assertEqual(self.grow("deep", "f(x)", "nested in more than 64"), 64)
        self.gives("deep63(5)", 5)
        self.assertLess(self.grow("calls", "f(x) + f(x)", "longer than 128 KiB"), 16)
        self.assertLess(self.grow("uses", "f(x + x)", "more than 50000 values"), 17)
        self.assertLess(self.grow("both", "f(f(x + 1))", "more than 200 levels"), 10)
        self.run_all(integer("long(x INT)", "x" + " + 1" * 150))
        for start, end in ("long(", ")"), ("long((SELECT ", "))"):
            self.refused(f"SELECT {start * 100}1{end * 100}", 400, "more than 200 levels")
        self.refused(f"SELECT {'uses5(' * 100}1{')' * 100}", 400, "more than 50000 values")
        self.refused("SELECT " + ", ".join(["uses12(1)"] * 200), 400, "too complex")

    def test_the_size_of_a_definition(self):
        self.run_all(integer(f"wide({', '.join(['INT'] * 100)})", "$100"))
        self.gives(f"wide({', '.join(map(str, range(100)))})", 99)
        self.refused(integer(f"no({', '.join(['INT'] * 101)})", "1"), 400, "at most 100 parameters")
        self.refused(integer("no()", f"length('{'x' * 65536}')"), 400, "at most 64 KiB")


class CountTest(FunctionCase):
    def test_an_account_has_1000_functions(self):
        self.run_all(*(integer(f"f{n}()", n) for n in range(1000)))
        self.refused(integer("f1000()", "1"), 400, "at most 1000 functions")
        self.run_all(integer("f0()", "-1", "CREATE OR REPLACE"), "DROP FUNCTION f1",
                     "CREATE VIEW v AS SELECT f0() AS x", integer("f1000()", "1000"))
        self.becomes("SELECT count(*), f1000() + (SELECT x FROM v) FROM sys.functions",
                     [(1000, 999)])


class RightsTest(continuous.RightsCase):
    def test_the_rights_are_those_of_a_plain_view(self):
        create, call = integer("salted(x INT)", "x + 4711"), "SELECT salted(1) AS x"
        listing = "SELECT name, creator FROM sys.functions WHERE name = 'salted'"
        self.as_user("alice", self.refused, create, 403, "alice may not create")
        self.acl("alice", "create", "salted")
        self.as_user("alice", self.rows, create)
        self.assertEqual(self.as_user("alice", self.rows, call), [{"x": 4712}])
        for user in "bob", "carol":
            self.assertEqual(self.as_user(user, self.rows, listing), [])
            self.as_user(user, self.refused, call, 400, "There is no function salted")
        self.acl("bob", "describe", "salted")
        self.assertEqual(self.as_user("bob", self.rows, call), [{"x": 4712}])
        self.assertEqual(self.as_user("bob", self.rows, listing),
                         [{"name": "salted", "creator": "alice"}])
        for statement in "DROP FUNCTION salted", integer("salted(x INT)", "0", "CREATE OR REPLACE"):
            self.as_user("bob", self.refused, statement, 403, "bob may not")
        self.as_user("carol", self.rows, integer("salted(x INT)", "x"))
        self.assertEqual(self.as_user("carol", self.rows, call), [{"x": 1}])
        self.assertEqual(self.rows(call), [{"x": 4712}])
        self.rows("DROP FUNCTION salted")

        def audited():
            return self.sql("SELECT DISTINCT action FROM __audit_log WHERE name = 'salted' "
                            "AND action IS NOT NULL ORDER BY 1").rows
        case.eventually(lambda: audited() == [{"action": "query.create"}, {"action": "query.drop"}],
                        continuous.TIMEOUT_S, what=audited)

    def test_a_function_gets_only_what_its_caller_may_read(self):
        self.make_topic(name="cards")
        self.write("cards", [{"card": "4111222233334444"}])
        self.rows("CREATE FUNCTION shown(s TEXT) RETURNS TEXT RETURN s || '!'")
        self.acl("bob", "describe", "shown")
        call = "SELECT shown(card) AS x FROM cards"
        self.assertNotIn("4444", self.as_user("bob", self.sql, call).text)
        properties = " ".join(f"{name}={value}" for name, value in self.client_settings().items()
                              if name.startswith(("sasl", "security")))
        environment = {"LEAT_BOOTSTRAP": self.server.address, "LEAT_PROPERTIES": properties,
                       "LEAT_HTTP": f"127.0.0.1:{self.http_port}"}
        for words in "create support cards card=last:4", "allow support bob":
            subprocess.run([command.BINARY, "mask", *words.split()], env=environment, check=True,
                           capture_output=True)
        masked = case.eventually(lambda: self.as_user("bob", self.sql, call).rows,
                                 continuous.TIMEOUT_S)
        self.assertRegex(masked[0]["x"], r"^\D*4444!$")
        self.assertEqual(self.rows(call), [{"x": "4111222233334444!"}])


class PostgresTest(postgres.PostgresCase):
    SCRIPT = ("CREATE FUNCTION {0}(text, n int) RETURNS text AS $body$ SELECT repeat($1, n); "
              "$body$ LANGUAGE sql; SELECT {0}('a;', 2); DROP FUNCTION {0}(text, int)")

    def test_a_script_with_a_semicolon_in_a_body(self):
        code, out = postgres.psql(self.port, self.SCRIPT.format("f"))
        self.assertEqual(code, 0, out)
        self.assertRegex(out, r"(?s)CREATE FUNCTION\n.*\na;a;\n.*DROP FUNCTION\n")
        if "LEAT" in os.environ:
            done = command.run(self.server.address, "sql", "--http", f"127.0.0.1:{self.http_port}",
                               stdin=self.SCRIPT.format("g"))
            self.assertEqual(done.code, 0, done.err)
            self.assertIn("a;a;", done.out)

    def test_a_parameter_gets_the_type_of_its_place(self):
        client = self.client()
        self.assertIn("C:CREATE FUNCTION", client.ask(
            postgres.parse("CREATE FUNCTION later(date, int) RETURNS date RETURN $1 + $2"),
            postgres.bind(), postgres.execute(), postgres.SYNC))
        self.assertIn("D:2024-03-01", client.ask(
            postgres.parse("SELECT later($2, $1)"), postgres.bind(b"2", b"2024-02-28"),
            postgres.execute(), postgres.SYNC))
        self.assertIn("E:42883", client.ask(postgres.query("SELECT later(1)")))


if __name__ == "__main__":
    unittest.main()
