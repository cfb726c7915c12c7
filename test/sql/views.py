"""Plain views, and the statements with which tools manage them and materialized views."""
# SPDX-License-Identifier: Apache-2.0
import concurrent.futures
import unittest

from lib import case
from lib import postgres
from lib.sql_cases import continuous
from lib.sql_cases import corrected
from lib.sql_cases.views import ViewsCase


class PlainTest(ViewsCase):
    def test_a_view_stands_for_its_query(self):
        self.run_all("CREATE VIEW big (name, size) AS SELECT shop, n FROM sales WHERE n > 1",
                     'CREATE VIEW db.public."Sums" AS (SELECT name, sum(size) AS s FROM big '
                     "GROUP BY name ORDER BY s DESC LIMIT 2)")
        for dialect in corrected.DIALECTS:
            for query, wanted in (
                    ("SELECT * FROM sums ORDER BY s", [("b", 4), (None, 8)]),
                    ("SELECT big.size, b.size AS other FROM public.big JOIN big b "
                     "ON b.size = big.size * 2 ORDER BY 1", [(2, 4), (4, 8)]),
                    ("SELECT x.y FROM big AS x(w, y) WHERE w = 'b'", [(4,)]),
                    ('SELECT n FROM sales WHERE n IN (SELECT s FROM"Sums") ORDER BY n',
                     [(4,), (8,)])):
                self.assertEqual(self.values(query, dialect=dialect), wanted, query)
            self.assertIn("SCAN", self.sql("EXPLAIN SELECT * FROM big", dialect=dialect).text)
        self.assertEqual(
            self.values("SELECT v.query, t.kind, group_concat(c.name) FROM sys.views v "
                        "JOIN sys.tables t USING (name) JOIN sys.columns c ON table_oid = t.oid "
                        "WHERE v.name = 'big'"),
            [("SELECT shop, n FROM sales WHERE n > 1", "plain view", "name,size")])

    def test_a_view_sees_no_name_of_its_reader(self):
        self.run_all("CREATE VIEW total AS SELECT sum(n) AS s FROM sales",
                     "CREATE VIEW narrowed AS SELECT 0 AS n",
                     "CREATE VIEW broken AS SELECT n FROM narrowed",
                     "CREATE OR REPLACE VIEW narrowed AS SELECT 0 AS m")
        self.refused("SELECT (SELECT max(n) FROM broken) FROM sales", 400, "no column n")
        for query, wanted in (
                ("WITH sales AS (SELECT 0 AS n) SELECT s, n FROM total, sales", [(15, 0)]),
                ("WITH sales AS (SELECT s + 1 AS n FROM total) SELECT n FROM sales", [(16,)]),
                ("WITH total AS (SELECT 7 AS s) SELECT s FROM total", [(7,)])):
            self.assertEqual(self.values(query), wanted, query)
        self.assertEqual(self.rows("SELECT (SELECT s FROM total)"), [{"(SELECT s FROM total)": 15}])

    def test_a_view_keeps_its_dialect(self):
        select = "SELECT shop, 'A' LIKE 'a' AS same FROM sales ORDER BY shop LIMIT 1"
        for own, wanted in ("sqlite", [(None, 1)]), ("postgres", [("a", 0)]):
            self.run_all(f"CREATE VIEW first_{own} AS {select}", dialect=own)
            for reader in corrected.DIALECTS:
                self.assertEqual(self.values(f"SELECT * FROM first_{own}", dialect=reader), wanted)

    def test_views_nest_deeply_but_not_without_end(self):
        self.run_all("CREATE VIEW d0 AS SELECT n FROM sales", "CREATE VIEW w0 AS SELECT 1 AS n",
                     *(f"CREATE VIEW d{i + 1} AS SELECT n + 1 AS n FROM d{i}" for i in range(40)))
        self.assertEqual(self.values("SELECT min(n) FROM d40"), [(41,)])
        self.refused("CREATE OR REPLACE VIEW d0 AS SELECT n FROM d3", 400, "would read itself")
        self.run_all("DROP VIEW d1", "ALTER VIEW d2 RENAME TO d0b", "ALTER VIEW d0b RENAME TO d1")
        self.refused("SELECT * FROM d1", 400, "would read itself")
        wide = "CREATE VIEW w{1} AS SELECT n /* {2} */ FROM w{0} UNION ALL SELECT n FROM w{0}"
        self.run_all(*(wide.format(i, i + 1, "x" * 100000) for i in range(3)))
        self.refused(wide.format(3, 4, ""), 400, "longer than 1 MiB")

    def test_replace_rename_and_drop(self):
        self.run_all("CREATE VIEW one AS SELECT 1 AS n", "CREATE VIEW top AS SELECT n FROM one",
                     "CREATE VIEW IF NOT EXISTS one AS SELECT 0 AS n",
                     "CREATE VIEW two WITH (security_invoker = true) AS SELECT 2 AS n")
        self.refused("ALTER VIEW two RENAME TO one", 400, "already exists")
        self.run_all("ALTER TABLE one RENAME TO old", "ALTER VIEW two RENAME TO one")
        self.becomes("SELECT * FROM top, old o(m)", [(2, 1)])
        self.run_all("CREATE OR REPLACE VIEW one AS SELECT 3 AS n", "DROP VIEW old CASCADE",
                     "DROP VIEW IF EXISTS old")
        self.becomes("SELECT * FROM top", [(3,)])
        self.run_all("DROP VIEW one")
        self.becomes("SELECT name FROM sys.views WHERE name IN ('one', 'two', 'old', 'top')",
                     [("top",)])
        error = self.sql("SELECT 1,\n n FROM top").error
        self.assertIn("There is no topic one.", error["message"])

    def test_a_later_topic_does_not_change_a_view(self):
        self.run_all("CREATE VIEW taken AS SELECT 1 AS n")
        self.fill("taken", "", [{"n": 2}])
        self.assertEqual(self.values("SELECT n FROM taken"), [(1,)])
        self.assertEqual(self.values("SELECT kind FROM sys.tables WHERE name = 'taken'"),
                         [("plain view",)])

    def test_refusals(self):
        self.run_all("CREATE VIEW plain AS SELECT * FROM sales",
                     "CREATE MATERIALIZED VIEW kept AS SELECT n FROM sales")
        for statement, words in (
                ("CREATE VIEW sales AS SELECT 1", "A topic named sales already exists"),
                ("CREATE OR REPLACE VIEW kept AS SELECT 1", "The materialized view kept has"),
                ("CREATE MATERIALIZED VIEW plain AS SELECT n FROM sales", "The view plain has"),
                ("DROP VIEW kept", "The materialized view kept has"),
                ("CREATE VIEW no AS SELECT nothing_like FROM sales", "nothing_like"),
                ("CREATE VIEW no AS SELECT 1 FROM missing", "There is no topic missing"),
                ("CREATE VIEW no AS SELECT :p", "cannot have parameters"),
                ("CREATE VIEW no (a, b) AS SELECT 1", "one name for each column"),
                ("CREATE VIEW no AS SELECT n FROM sales EMIT CHANGES", "MATERIALIZED VIEW"),
                ("CREATE VIEW no WITH (ttl = '1h') AS SELECT 1", "MATERIALIZED VIEW"),
                ("CREATE VIEW no WITH (security_invoker = false) AS SELECT 1", "reader's rights"),
                ("CREATE VIEW db.other.no AS SELECT 1", "The only schema is public"),
                ("CREATE TABLE no AS SELECT 1", "CREATE MATERIALIZED VIEW"),
                ("ALTER MATERIALIZED VIEW kept RENAME TO no", "Only a plain view"),
                ("SUBSCRIBE TO plain", "EMIT CHANGES")):
            self.refused(statement, 400, words)

    def test_a_continuous_query_keeps_a_copy_of_its_views(self):
        self.run_all("CREATE VIEW named AS SELECT shop, n, at FROM sales WHERE shop IS NOT NULL",
                     "CREATE MATERIALIZED VIEW by_shop AS SELECT shop, sum(n) AS s FROM named "
                     "GROUP BY shop", "REFRESH MATERIALIZED VIEW by_shop")
        self.assertEqual(self.values("SELECT shop, s FROM by_shop ORDER BY 1"),
                         [("a", 3), ("b", 4)])
        windows = "SELECT window_start, sum(named.n) AS s FROM TUMBLE(named, at, 2000) GROUP BY 1"
        self.assertEqual(self.values(windows), [(0, 1), (2000, 6)])
        self.run_all(f"CREATE MATERIALIZED VIEW by_time AS {windows} EMIT CHANGES",
                     "CREATE OR REPLACE VIEW named AS SELECT shop, n * 10 AS n FROM sales")
        self.becomes("SELECT window_start, s FROM by_time ORDER BY 1", [(0, 1), (2000, 6)])
        self.refused("REFRESH MATERIALIZED VIEW by_shop", 400, "rebuild = true")
        self.run_all("CREATE OR REPLACE MATERIALIZED VIEW by_shop WITH (rebuild = true) AS "
                     "SELECT shop, sum(n) AS s FROM named GROUP BY shop",
                     "REFRESH MATERIALIZED VIEW by_shop")
        self.assertEqual(self.values("SELECT sum(s) FROM by_shop"), [(150,)])
        self.run_all("CREATE VIEW sorted AS SELECT n FROM sales GROUP BY ROLLUP (n)")
        error = self.sql("CREATE MATERIALIZED VIEW no AS SELECT n FROM sorted").error
        self.assertIn("This is in the view sorted.", error["message"])

    def test_refresh_waits_for_all_views_on_the_way(self):
        self.make_topic(2, name="many")
        self.write("many", [{"k": 0}])
        self.run_all("CREATE MATERIALIZED VIEW copied WITH (commit = '1s') AS SELECT k FROM many",
                     "CREATE MATERIALIZED VIEW counted AS SELECT count(*) AS c FROM copied")
        for total in 5001, 10001:
            self.write("many", [{"k": k} for k in range(5000)])
            self.run_all("REFRESH MATERIALIZED VIEW CONCURRENTLY public.counted WITH DATA")
            self.assertEqual(self.values("SELECT c FROM counted"), [(total,)])
        self.run_all("ALTER MATERIALIZED VIEW copied PAUSE")
        self.refused("REFRESH MATERIALIZED VIEW counted", 400, "copied is not running")

    def test_cascade_drops_materialized_views_but_no_sink(self):
        self.make_topic(1, name="out")
        self.run_all("CREATE MATERIALIZED VIEW c1 AS SELECT n FROM sales",
                     "CREATE MATERIALIZED VIEW c2 AS SELECT n FROM c1",
                     "CREATE MATERIALIZED VIEW c3 AS SELECT n FROM c1 UNION ALL SELECT n FROM c2",
                     "CREATE MATERIALIZED VIEW c4 AS SELECT n FROM c1",
                     "CREATE SINK c5 INTO out AS SELECT n FROM c4",
                     "CREATE VIEW c6 AS SELECT n FROM c1")
        names = "SELECT name FROM sys.tables WHERE name GLOB 'c[0-9]' ORDER BY 1"
        self.refused("DROP MATERIALIZED VIEW c1 RESTRICT", 400, "must be dropped first")
        self.refused("DROP MATERIALIZED VIEW c1 CASCADE", 400, "The sink c5")
        self.becomes(names, [("c1",), ("c2",), ("c3",), ("c4",), ("c6",)])
        self.run_all("DROP SINK c5")
        self.assertIn("dropped 3 more", self.sql("DROP MATERIALIZED VIEW c1 CASCADE").text)
        self.becomes(names, [("c6",)])


class RestartTest(ViewsCase):
    def test_views_outlast_a_kill(self):
        self.run_all("CREATE VIEW a AS SELECT n FROM sales", "ALTER VIEW a RENAME TO b",
                     "CREATE MATERIALIZED VIEW c AS SELECT sum(n) AS s FROM b")
        self.server.kill()
        self.server.start()
        self.becomes("SELECT name, (SELECT sum(n) FROM b) AS s FROM sys.views", [("b", 15)])
        self.run_all("DROP VIEW b")
        self.write("sales", [{"n": 16}])
        self.becomes("SELECT s FROM c", [(31,)])


class RightsTest(continuous.RightsCase):
    def test_a_view_is_read_with_the_rights_of_its_reader(self):
        self.make_topic(name="secrets")
        self.write("secrets", [{"n": 1}])
        create = "CREATE VIEW seen AS SELECT n FROM secrets"
        for operation, prefix in ("create", "seen"), ("read", "secrets"):
            self.as_user("alice", self.refused, create, 403, f"alice may not {operation}")
            self.acl("alice", operation, prefix)
        self.as_user("alice", self.rows, create)
        self.assertEqual(self.as_user("alice", self.rows, "SELECT * FROM seen"), [{"n": 1}])
        for user in "bob", "carol":
            self.assertEqual(self.as_user(user, self.rows, "SELECT * FROM sys.views"), [])
            self.assertEqual(self.as_user(user, self.rows, "SELECT 1 FROM sys.tables WHERE "
                                          "name = 'seen'"), [])
            self.assertNotIn("secrets", self.as_user(user, self.sql, "SELECT * FROM seen").text)
        self.acl("bob", "read", "seen")
        for statement in ("SELECT * FROM seen", "DROP VIEW seen", "ALTER VIEW seen RENAME TO seen2",
                          "CREATE OR REPLACE VIEW seen AS SELECT 1",
                          "CREATE MATERIALIZED VIEW seen3 AS SELECT n FROM seen"):
            self.as_user("bob", self.refused, statement, 403, "bob may not")
        self.as_user("alice", self.refused, "ALTER VIEW seen RENAME TO other", 403, "create")
        self.acl("bob", "read", "secrets")
        self.assertEqual(self.as_user("bob", self.rows, "SELECT * FROM seen"), [{"n": 1}])
        self.as_user("carol", self.rows, "CREATE VIEW seen AS SELECT 2 AS n")
        self.assertEqual(self.as_user("carol", self.rows, "SELECT * FROM SEEN"), [{"n": 2}])
        self.assertEqual(self.rows("SELECT * FROM seen"), [{"n": 1}])

    def test_cascade_needs_the_right_to_delete_each_view(self):
        self.make_topic(name="base")
        self.write("base", [{"n": 1}])
        self.rows("CREATE MATERIALIZED VIEW lower AS SELECT n FROM base")
        self.rows("CREATE MATERIALIZED VIEW upper AS SELECT n FROM lower")
        self.acl("bob", "delete", "lower")
        self.as_user("bob", self.refused, "DROP MATERIALIZED VIEW lower CASCADE", 403, "upper")
        self.as_user("bob", self.refused, "REFRESH MATERIALIZED VIEW upper", 403, "bob may not")


class PostgresTest(postgres.PostgresCase):
    def test_psql_lists_and_describes_a_view(self):
        code, out = postgres.psql(self.port, "CREATE VIEW v AS SELECT 1 AS n", r"\dv", r"\d+ v")
        self.assertEqual(code, 0, out)
        for text in "CREATE VIEW\n", "public|v|view|", "n|bigint|", "SELECT 1 AS n":
            self.assertIn(text, out)

    def test_a_waiting_refresh_can_be_cancelled_and_blocks_no_statement(self):
        name = self.topic([{"n": 1}])
        waiting, other = self.client(), self.client()
        for text in (f"CREATE MATERIALIZED VIEW slow WITH (commit = '30s') AS SELECT n FROM {name}",
                     "CREATE MATERIALIZED VIEW after AS SELECT n FROM slow",
                     "REFRESH MATERIALIZED VIEW slow"):
            self.assertRegex(waiting.ask(postgres.query(text))[-2], "C:.* MATERIALIZED VIEW")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            answer = pool.submit(waiting.ask, postgres.query("REFRESH MATERIALIZED VIEW after"))
            self.assertIn("C:CREATE VIEW", other.ask(postgres.query("CREATE VIEW w AS SELECT 1")))
            case.eventually(lambda: waiting.cancel() or answer.done(), postgres.TIMEOUT_S)
            self.assertEqual(answer.result(), ["E:57014", "Z:I"])


if __name__ == "__main__":
    unittest.main()
