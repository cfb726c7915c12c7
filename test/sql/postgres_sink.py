"""Sinks into a real PostgreSQL: values, keys, logins and faults."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import decimal
import os
import pathlib
import random
import subprocess
import tempfile
import threading
import unittest
import unittest.mock

from lib import case
from lib import leatd
from lib import postgres_sinks

WAIT_S = postgres_sinks.WAIT_S
KILLS = int(os.environ.get("LEAT_KILLS", "5"))


class RowsTest(postgres_sinks.PostgresCase):
    def test_values_keep_their_types_and_stay_values(self):
        text = "a\tb\\N\n\r\\.\n'); DROP TABLE x; -- \N{SNOWMAN}"
        self.send(self.topic, [(0, {"n": 1, "t": text, "j": {"a": [1, "\\"]}}),
                               (0, {"n": 2, "t": "", "j": "x"}), (0, {"n": 3})])
        select = ('''SELECT n, t AS "odd "" name", j, CAST(t AS BLOB) AS b, n = 1 AS Flag,
            CAST(n AS DECIMAL(30, 2)) + 0.25 AS d, TIMESTAMP '2026-01-02 03:04:05.678' AS at,
            n / 4.0 AS r FROM ''')
        at = datetime.datetime(2026, 1, 2, 3, 4, 5, 678000, datetime.UTC)
        wanted = [(n, t, j, t if t is None else t.encode(), n == 1,
                   decimal.Decimal(f"{n}.25"), at, n / 4, "own")
                  for n, t, j in ((1, text, {"a": [1, "\\"]}), (2, "", "x"), (3, None, None))]
        for rows in "INPUT", "(SELECT n, max(t) AS t, max(j) AS j FROM INPUT GROUP BY n)":
            self.create('n int PRIMARY KEY, "odd "" name" text, j jsonb, b bytea, flag bool, '
                        "d numeric, at timestamptz, r float8, more text DEFAULT 'own'",
                        select + rows)
            self.await_table(wanted)
            self.await_status(state="running", lag=0, records_out=3, target_kind="postgres")
            self.rows(f"DROP SINK {self.name}")
            self.admin.execute(f"DROP TABLE {self.topic}")

    def test_a_table_follows_the_updates_and_deletes_of_a_view(self):
        self.rows(f"CREATE MATERIALIZED VIEW v{self.topic} AS SELECT n % 2 AS a, n % 3 AS b, "
                  f"sum(n) AS total FROM {self.topic} GROUP BY n % 2, n % 3 HAVING sum(n) < 10")
        self.put([1, 2, 3])
        self.create("a int, b int, total bigint, PRIMARY KEY (b, a)", "SELECT * FROM vINPUT")
        case.eventually_equal(lambda: sorted(self.table()), [(0, 2, 2), (1, 0, 3), (1, 1, 1)],
                              WAIT_S)
        self.put([7, 8, 4])
        case.eventually_equal(lambda: sorted(self.table()), [(0, 1, 4), (1, 0, 3), (1, 1, 8)],
                              WAIT_S)

    def test_the_keys_of_tables_joins_and_ranks(self):
        source = self.make_topic(1, {"retention.ms": "-1"}, f"s{self.topic}")
        self.rows(f"CREATE SOURCE {source} (id INT, n INT, PRIMARY KEY (id))")
        for select, first, then in (
                ("SELECT id AS k, n FROM sINPUT WHERE n < 25", {1: 10, 2: 20}, {2: 20, 3: 5}),
                ("SELECT a.id AS k, b.n FROM sINPUT a JOIN sINPUT b ON b.id = a.id + 1",
                 {1: 20, 2: 30}, {1: 20, 2: 5}),
                ("SELECT k, n FROM (SELECT n, row_number() OVER (ORDER BY n) AS k FROM sINPUT) "
                 "WHERE k <= 2", {1: 10, 2: 20}, {1: 5, 2: 20}),
                ("SELECT _key AS k, n FROM LATEST(INPUT) WHERE n < 25", {1: 10, 2: 20},
                 {2: 20, 3: 5})):
            topic = source if "sINPUT" in select else self.topic
            self.send(topic, [(0, {"id": n, "n": 10 * n}) for n in (1, 2, 3)])
            self.create("k int PRIMARY KEY, n int", select)
            self.await_table(first.items())
            self.send(topic, [(0, {"id": 3, "n": 5}), (0, {"id": 1, "n": 40})])
            self.await_table(then.items())
            self.rows(f"DROP SINK {self.name}")
            self.admin.execute(f"DROP TABLE {self.topic}")

    def test_many_keys_and_a_schema(self):
        self.admin.execute('CREATE SCHEMA "Sales"; GRANT ALL ON SCHEMA "Sales" TO leat; '
                           'CREATE TABLE "Sales".once (n int NOT NULL UNIQUE)')
        self.put(range(3000))
        self.create(None, "SELECT n FROM INPUT GROUP BY n HAVING count(*) = 1",
                    table='"Sales.once"')
        self.await_table(((n,) for n in range(3000)), '"Sales".once')
        self.put(range(5, 3000))
        self.await_table(((n,) for n in range(5)), '"Sales".once')
        self.assertEqual(len(self.table('"Sales".leat_progress')), 1)

    def test_refused_rows_follow_on_error(self):
        self.send(self.topic, [(0, {"n": n, "t": {7: "long", 8: "\0"}.get(n, "ok")})
                               for n in (*range(40), 5)])
        self.create("n int UNIQUE DEFERRABLE INITIALLY DEFERRED CHECK (n <> 20), t varchar(2)",
                    "SELECT n, t FROM INPUT", more=", on_error = 'pause'")
        self.await_reason("paused", "SQLSTATE 22001: value too long")
        self.assertEqual(self.table(), [])
        fates = iter(["lost"])
        self.proxy.fate = lambda: next(fates, "passes")
        self.create(None, "SELECT n, t FROM INPUT")
        self.rows(f"ALTER SINK {self.name} RESUME")
        self.await_table((n, "ok") for n in range(40) if n not in (7, 8, 20))
        self.await_letters("n, _headers ->> 'Leat-Reason' AS why, "
                           "_headers ->> 'Leat-Message' LIKE '%check constraint%' AS checked",
                           [(n, "refused", n == 20) for n in (7, 8, 20, 5)])
        self.await_status(state="running", lag=0)
        self.assertEqual(self.proxy.fates, ["lost"])

    def test_a_refused_update_keeps_the_old_row(self):
        self.put([1, 2])
        self.create("n int PRIMARY KEY, c int CHECK (c < 2)",
                    "SELECT n, count(*) AS c FROM INPUT GROUP BY n")
        self.await_table([(1, 1), (2, 1)])
        self.put([2, None])
        case.eventually_equal(
            lambda: self.sql(f'SELECT n, c FROM "{self.name}.dead" ORDER BY n').rows,
            [{"n": None, "c": 1}, {"n": 2, "c": 2}], WAIT_S)
        self.assertEqual(self.table(), [(1, 1), (2, 1)])

    def test_a_row_that_cannot_be_sent_abandons_its_copy(self):
        self.send(self.topic, [(0, {"n": n, "t": "\0" * (n == 1500)}) for n in range(2000)])
        self.create("n int, t text", "SELECT n, t FROM INPUT")
        self.await_letters("n", [(1500,)])
        self.await_table((n, "") for n in range(2000) if n != 1500)

    def test_unique_values_move_between_keys(self):
        self.topic = self.make_topic(1, {"retention.ms": "-1"}, "moving")
        self.rows(f"CREATE SOURCE {self.topic} (id INT PRIMARY KEY, t TEXT)")
        self.send(self.topic, [(0, {"id": n, "t": t}) for n, t in enumerate("abcdefghi")])
        self.create("id int PRIMARY KEY, t varchar(1) UNIQUE", "SELECT id, t FROM INPUT")
        self.await_table(enumerate("abcdefghi"))
        self.rows(f"ALTER SINK {self.name} PAUSE")
        self.await_status(state="paused")
        changed = [*enumerate("bcdefgzih"), (9, "too long")]
        self.send(self.topic, [(0, {"id": n, "t": t}) for n, t in reversed(changed)])
        self.rows(f"ALTER SINK {self.name} RESUME")
        self.await_letters("id", [(9,)])
        self.await_table(changed[:-1])

    def test_awkward_values_arrive_or_are_refused(self):
        self.put(range(5))
        self.admin.execute(f"CREATE TABLE {self.topic} "
                           "(n int, span interval, far float8, t text, q tsquery)")
        self.admin.execute(
            "CREATE FUNCTION fussy() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF NEW.n = 3 "
            "THEN RAISE 'no' USING errcode = 'U0001'; END IF; RETURN NEW; END $$; CREATE TRIGGER "
            f"fussy BEFORE INSERT ON {self.topic} FOR EACH ROW EXECUTE FUNCTION fussy()")
        self.create(None, "SELECT n, INTERVAL '5' SECOND AS span, (n - 2) * 1e308 AS far, "
                    "iif(n = 1, x'61ff', x'6f6b') AS t, iif(n = 2, 'a b &', 'a') AS q FROM INPUT")
        self.await_letters("n", [(1,), (2,), (3,)])
        found = self.admin.execute(f"SELECT span::text, far, t FROM {self.topic} ORDER BY n")
        self.assertEqual(found.fetchall(),
                         [("00:00:05", float(far), "ok") for far in ("-inf", "inf")])

    def test_numbers_fit_integer_columns_and_extensions_refuse_rows(self):
        self.admin.execute("CREATE EXTENSION hstore")
        self.send(self.topic, [(0, {"n": n, "x": x, "tags": "oops" if n == 3 else "a=>1"})
                               for n, x in enumerate((7.0, -2.5, 1e18, 1, 1e30))])
        for select in "SELECT n, x, tags FROM INPUT", (
                "SELECT n * 1.0 AS n, max(x) AS x, max(tags) AS tags FROM INPUT GROUP BY n * 1.0"):
            self.create("n int PRIMARY KEY, x bigint, tags hstore", select)
            self.await_table((n, x, '"a"=>"1"') for n, x in enumerate((7, -3, 10**18)))
            self.await_letters("n", [(3,), (4,)])
            self.rows(f"DROP SINK {self.name}")
            self.admin.execute(f"DROP TABLE {self.topic}")


class CreateTest(postgres_sinks.PostgresCase):
    def test_create_explains_what_does_not_fit(self):
        self.put([1])
        self.assertIn("has no table", self.refusal("SELECT n FROM INPUT"))
        self.admin.execute(f"CREATE TABLE {self.topic} (n int UNIQUE, c int, PRIMARY KEY (c))")
        counts = "SELECT n, count(*) AS c FROM INPUT GROUP BY n"
        for select, options, words in (
                ("SELECT n AS x FROM INPUT", {}, "has no column x"),
                ("SELECT n, _key FROM INPUT", {}, "another name"),
                (counts, {}, "needs PRIMARY KEY (n)"),
                ("SELECT count(*) AS c FROM INPUT GROUP BY n", {}, "identify them"),
                (counts, {"more": ", envelope = 'debezium'"}, "cannot have an envelope"),
                (counts, {"more": ", parallelism = 2"}, "cannot have the options"),
                (counts, {"endpoint": "theirs"}, "no endpoint theirs"),
                ("SELECT 1 AS sink FROM INPUT", {"table": "leat_progress"}, "has no table")):
            self.assertIn(words, self.refusal(select, **options))
        self.assertIn("is for connector = 'postgres'", self.sql(
            f"CREATE SINK {self.name} INTO shop WITH (connector = 'http', start = 'latest') AS "
            f"SELECT n FROM {self.topic}").error["message"])
        self.create(None, "SELECT n AS c FROM INPUT")
        self.assertIn("same target", self.sql("CREATE OR REPLACE " + self.statement(
            "SELECT n AS c FROM INPUT", endpoint="hasty")).error["message"])

    def test_create_refuses_a_table_that_cannot_work(self):
        self.rows(f"CREATE SOURCE {self.topic} (n INT, at TIMESTAMP(3), d DECIMAL(9, 3))")
        keyed = "SELECT {0}, max(n) AS c FROM INPUT GROUP BY {0}".format
        for table, select, words, *options in (
                ("UNLOGGED TABLE {} (n int)", "SELECT n FROM INPUT", "is UNLOGGED"),
                ("TABLE {0} (n int) PARTITION BY LIST (n); CREATE UNLOGGED TABLE part "
                 "PARTITION OF {0} DEFAULT", "SELECT n FROM INPUT", "part is UNLOGGED"),
                ("TABLE {} (n int, name text NOT NULL)", "SELECT n FROM INPUT", "column name"),
                ("TABLE {0} (n int); ALTER TABLE {0} ENABLE ROW LEVEL SECURITY",
                 "SELECT n FROM INPUT", "row-level security"),
                ("TABLE {} (n timestamptz)", "SELECT n FROM INPUT", "gives it numbers"),
                ("TABLE {} (t bigint)", "SELECT _timestamp AS t FROM INPUT", "gives it times"),
                ("TABLE {} (b int)", "SELECT n = 1 AS b FROM INPUT", "gives it booleans"),
                ("TABLE {} (at timestamp(0) PRIMARY KEY, c int)", keyed("at"), "key column at"),
                ("TABLE {} (d numeric(9, 2) PRIMARY KEY, c int)", keyed("d"), "key column d"),
                ("TABLE {} (n int PRIMARY KEY, c int GENERATED ALWAYS AS IDENTITY)", keyed("n"),
                 "can only be updated to DEFAULT"),
                ("TABLE {0} (n int PRIMARY KEY, c int); REVOKE UPDATE ON {0} FROM leat",
                 keyed("n"), "permission denied"),
                ("TABLE {0} (n int PRIMARY KEY, c int); REVOKE DELETE ON {0} FROM leat",
                 keyed("n"), "permission denied", ", on_delete = 'delete'"),
                ("TABLE {} (n int PRIMARY KEY, c int NOT NULL)", keyed("n"), "c has NOT NULL",
                 ", on_delete = 'clear'"),
                ("TABLE {} (n int)", "SELECT n FROM INPUT", "'delete' or 'clear'",
                 ", on_delete = 'x'")):
            with self.subTest(table):
                self.admin.execute(f"DROP TABLE IF EXISTS {self.topic}; CREATE "
                                   + table.format(self.topic))
                self.assertIn(words, self.refusal(select, more="".join(options)))

    def test_two_first_sinks_both_find_the_table_of_the_progress(self):
        """The first creates it, and its commit is held until the second waits."""
        self.admin.execute("CREATE SCHEMA fresh; GRANT ALL ON SCHEMA fresh TO leat; "
                           "CREATE TABLE fresh.t (n int)")
        is_held = threading.Event()

        def fate():
            if not is_held.is_set():
                is_held.set()
                case.eventually(lambda: self.admin.execute(
                    "SELECT FROM pg_locks WHERE NOT granted").rowcount, WAIT_S)
            return "passes"

        self.proxy.fate = fate
        self.put([1])
        self.create(None, "SELECT n FROM INPUT", table='"fresh.t"')
        self.assertTrue(is_held.wait(WAIT_S))
        self.name += "_too"
        self.create(None, "SELECT n FROM INPUT", table='"fresh.t"')
        self.await_table([(1,), (1,)], "fresh.t")

    def test_only_the_endpoint_decides_the_login_and_the_certificates(self):
        self.put([1])
        self.admin.execute(f"CREATE TABLE {self.topic} (n int)")
        for endpoint, words in ("bare", "no password supplied"), ("untrusted", "certificate"):
            message = self.refusal("SELECT n FROM INPUT", endpoint=endpoint)
            self.assertIn(words, message)
            self.assertNotIn("127.0.0.1", message)
        for count, endpoint in enumerate(("verified", "encrypted"), 1):
            self.create(None, "SELECT n FROM INPUT", endpoint=endpoint)
            self.await_table([(1,)] * count)
            self.rows(f"DROP SINK {self.name}")
        self.assertNotIn("s3cret", self.server.log.read_text())
        self.server.stop()
        with unittest.mock.patch.dict(os.environ, {"SSL_CERT_FILE": str(self.authority)}):
            self.server.start()
        self.create(None, "SELECT n FROM INPUT", endpoint="untrusted")
        self.await_table([(1,)] * 3)


class FaultsTest(postgres_sinks.PostgresCase):
    def test_an_outage_is_lag(self):
        self.put([0])
        self.create("n int", "SELECT n FROM INPUT", endpoint="hasty")
        self.await_table([(0,)])
        self.proxy.hangs = True
        self.put(range(1, 5))
        self.await_reason("retrying", "The endpoint hasty has not responded in time.")
        self.put(range(5, 9))
        case.eventually(lambda: (self.status()["lag"] or 0) >= 8, WAIT_S, what=self.status)
        self.assertIn("has not responded in time", self.why())
        self.admin.execute(f"ALTER TABLE {self.topic} RENAME n TO m")
        self.proxy.hangs = False
        self.await_reason("retrying", "has no column n")
        self.admin.execute(f"ALTER TABLE {self.topic} RENAME m TO n")
        self.await_table((n,) for n in range(9))
        self.await_status(state="running", lag=0, reason=None)

    def test_a_connection_that_breaks_silently_in_a_copy_keeps_no_lock(self):
        self.create("n int", "SELECT n FROM INPUT", endpoint="hasty")
        self.proxy.loses_copy = True
        self.put([0])
        self.await_table([(0,)])
        self.assertFalse(self.proxy.loses_copy)

    def test_a_blocked_transaction_delays_no_pause(self):
        self.put([0])
        self.create("n int", "SELECT n FROM INPUT")
        self.await_table([(0,)])
        waiting = "SELECT FROM pg_locks WHERE NOT granted"
        with self.admin.transaction():
            self.admin.execute(f"LOCK {self.topic}")
            self.put([1])
            case.eventually(lambda: self.admin.execute(waiting).rowcount, WAIT_S)
            self.rows(f"ALTER SINK {self.name} PAUSE")
            self.await_status(state="paused")
            self.assertEqual(self.admin.execute(waiting).rowcount, 1)
        self.rows(f"ALTER SINK {self.name} RESUME")
        self.await_table([(0,), (1,)])

    def test_a_slow_table_gets_its_backlog(self):
        """The first statement would take longer than the endpoint allows."""
        self.admin.execute(
            f"CREATE TABLE {self.topic} (n int); CREATE FUNCTION slow() RETURNS trigger LANGUAGE "
            "plpgsql AS $$ BEGIN PERFORM pg_sleep(0.005); RETURN NEW; END $$; CREATE TRIGGER slow "
            f"BEFORE INSERT ON {self.topic} FOR EACH ROW EXECUTE FUNCTION slow()")
        self.put(range(300))
        self.create(None, "SELECT n FROM INPUT", endpoint="hasty")
        self.await_table((n,) for n in range(300))

    def test_kills_and_lost_commits_leave_the_table_equal_to_the_view(self):
        """One sink only inserts, and has no index that would hide a repeated row."""
        dice = random.Random(int(os.environ.get("LEAT_SEED", "1")))
        sums = (f"SELECT n % 37 AS k, count(*) AS c, sum(n) AS total FROM {self.topic} "
                "GROUP BY n % 37 HAVING sum(n) % 3 > 0")
        self.put([0])
        self.rows(f"CREATE MATERIALIZED VIEW sums AS {sums}")
        self.admin.execute("CREATE TABLE sums (k int PRIMARY KEY, c int, total bigint)")
        self.rows("CREATE SINK copy INTO sums WITH (connector = 'postgres', endpoint = 'shop') "
                  "AS SELECT * FROM sums")
        self.addCleanup(self.sql, "DROP SINK copy")
        self.create("n int CHECK (n % 50 <> 49)", "SELECT n FROM INPUT")
        commits, count = [], 1

        def fate():
            commits.append(dice.choice(("passes", "passes", "lost", "late", "dropped")))
            return commits[-1]

        self.proxy.fate = fate
        for _ in range(KILLS):
            for _ in range(dice.randint(1, 3)):
                seen = len(commits)
                self.put(range(count, count + 60))
                count += 60
                case.eventually(lambda seen=seen: len(commits) > seen, WAIT_S, 0.001, self.status)
            self.server.kill()
            self.server.start()
        self.proxy.fate = lambda: "passes"
        self.await_table((n,) for n in range(count) if n % 50 != 49)
        self.await_letters("n", [(n,) for n in range(49, count, 50)])
        groups = [range(k, count, 37) for k in range(37)]
        wanted = [(k, len(each), sum(each)) for k, each in enumerate(groups) if sum(each) % 3]
        self.await_table(wanted, "sums")
        view = "SELECT k, c, total FROM sums ORDER BY k"
        case.eventually_equal(lambda: [tuple(row.values()) for row in self.rows(view)], wanted,
                              WAIT_S)
        self.assertTrue(self.proxy.fates)
        print(f"{KILLS} kills, {count} rows, commits:",
              {each: commits.count(each) for each in sorted(set(commits))})


class SettingsTest(unittest.TestCase):
    def test_a_url_has_no_password_and_no_other_options(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for url, is_valid in (("postgres://u@[::1]:5/d?sslmode=require", True),
                              ("postgresql://u@127.0.0.1/d", True),
                              ("postgresql://u:s3cret@127.0.0.1/d", False),
                              ("postgresql://u@127.0.0.1/d?password=s3cret", False),
                              ("postgresql://u@127.0.0.1/d?sslmode=prefer", False),
                              ("postgresql://127.0.0.1/d", False), ("postgresql://u@/d", False),
                              ("postgresql://u@127.0.0.1/", False)):
            (folder / "leat.conf").write_text(f'endpoints {{ a {{ url: "{url}", users: x }} }}')
            done = subprocess.run([leatd.BINARY, "--check", "--config", folder / "leat.conf"],
                                  capture_output=True, text=True, check=False, cwd=folder)
            self.assertEqual((done.returncode == 0, "needs a url" in done.stdout + done.stderr),
                             (is_valid, not is_valid), done)
            self.assertNotIn("s3cret", done.stdout + done.stderr)


if __name__ == "__main__":
    unittest.main()
