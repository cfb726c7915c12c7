"""Sinks into tables that an application owns change nothing but their own columns."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import os
import random
import unittest
import unittest.mock

import confluent_kafka
import psycopg

from lib import case
from lib import postgres_sinks

WAIT_S = postgres_sinks.WAIT_S
SEED = int(os.environ.get("LEAT_SEED", "1"))
TABLES = int(os.environ.get("LEAT_KILLS", "3"))


class TablesCase(postgres_sinks.PostgresCase):
    """The input is a table with the key `id`. A change without values deletes its row."""

    def setUp(self):
        super().setUp()
        self.topic = self.declare(f"{self.topic}_t"[-40:].lstrip("_"))

    def declare(self, name):
        self.make_topic(1, {"cleanup.policy": "compact"}, name)
        self.rows(f"CREATE SOURCE {name} (id INT PRIMARY KEY, t TEXT, x INT)")
        return name

    def change(self, *changes, topic=None):
        producer = confluent_kafka.Producer(
            {**case.connect(self.server.address), "enable.idempotence": True, "linger.ms": 1000})
        for key, *values in changes:
            value = json.dumps(dict(zip(("t", "x"), values, strict=False))) if values else None
            producer.produce(topic or self.topic, value, str(key))
        self.assertEqual(producer.flush(WAIT_S), 0)

    def sql_run(self, text):
        self.admin.execute(text.replace("INPUT", self.topic))

    def await_rest(self):
        self.await_status(state="running", lag=0, reason=None)


class SharedTest(TablesCase):
    def customers(self, own):
        self.sql_run(f"""CREATE TABLE INPUT (id int PRIMARY KEY, name text NOT NULL, {own});
            CREATE TABLE INPUT_bills (id int REFERENCES INPUT ON DELETE CASCADE);
            INSERT INTO INPUT VALUES (1, 'Ann', 'a'), (2, 'Bo', 'b');
            INSERT INTO INPUT_bills VALUES (1), (2)""")

    def bills(self):
        return [key for key, in self.table(f"{self.topic}_bills")]

    def test_a_sink_updates_and_clears_only_its_columns(self):
        self.customers("t varchar(1) UNIQUE, x int NOT NULL DEFAULT 0")
        self.change((1, "b", 5), (2, "a", 6))
        self.create(None, "SELECT id, t, x FROM INPUT")
        self.await_table([(1, "Ann", "b", 5), (2, "Bo", "a", 6)])
        self.change((1, "too long", 7), (2,))
        self.await_letters("t", [("too long",)])
        self.await_table([(1, "Ann", "b", 5), (2, "Bo", None, 0)])
        self.assertEqual(self.bills(), [1, 2])

    def test_a_deletion_that_cannot_clear_needs_an_option(self):
        self.customers("t text NOT NULL")
        self.change((1, "c"), (2, "d"))
        self.create(None, "SELECT id, t FROM INPUT")
        self.await_table([(1, "Ann", "c"), (2, "Bo", "d")])
        self.change((2,))
        self.await_reason("paused", "t has NOT NULL and no default")
        self.assertEqual((len(self.table()), self.bills()), (2, [1, 2]))
        self.create(None, "SELECT id, t FROM INPUT", more=", on_delete = 'delete'")
        self.rows(f"ALTER SINK {self.name} RESUME")
        self.await_table([(1, "Ann", "c")])
        self.assertEqual(self.bills(), [1])

    def test_a_row_waits_for_the_columns_of_the_application(self):
        self.customers("t text, x int, most int DEFAULT 10, CHECK (x <= most)")
        self.change((3, "c", 1), (1, "d", 11), (2, "e", 2))
        self.create(None, "SELECT id, t, x FROM INPUT")
        self.await_reason("retrying", "2 rows wait")
        self.assertEqual((self.table(), self.status()["lag"]),
                         ([(1, "Ann", "a", None, 10), (2, "Bo", "e", 2, 10)], 2))
        fates = iter(["dropped"])
        self.proxy.fate = lambda: next(fates, "passes")
        case.eventually(lambda: self.proxy.fates, WAIT_S)
        self.await_status(state="retrying", lag=2)
        self.sql_run("UPDATE INPUT SET most = 20 WHERE id = 1")
        self.await_reason("retrying", "has no row with this key")
        self.sql_run("REVOKE UPDATE ON INPUT FROM leat")
        self.await_reason("retrying", "permission denied")
        self.sql_run("GRANT UPDATE ON INPUT TO leat; INSERT INTO INPUT VALUES (3, 'Cy')")
        self.await_table([(1, "Ann", "d", 11, 20), (2, "Bo", "e", 2, 10), (3, "Cy", "c", 1, 10)])
        self.await_rest()

    def test_an_exchange_does_not_reach_a_foreign_key(self):
        self.customers("t text UNIQUE")
        self.sql_run("""CREATE TABLE INPUT_mail (t text REFERENCES INPUT (t) ON UPDATE CASCADE);
                        INSERT INTO INPUT_mail VALUES ('a')""")
        self.change((1, "b"), (2, "a"))
        self.create(None, "SELECT id, t FROM INPUT")
        self.await_reason("retrying", "make the constraint DEFERRABLE")
        self.assertEqual(self.table(f"{self.topic}_mail"), [("a",)])

    def test_a_deferrable_constraint_lets_required_values_move(self):
        self.customers("t text NOT NULL UNIQUE DEFERRABLE")
        self.change((1, "b"))
        self.create(None, "SELECT id, t FROM INPUT")
        self.await_reason("retrying", "1 row waits")
        self.change((2, "a"))
        self.await_table([(1, "Ann", "b"), (2, "Bo", "a")])
        self.sql_run("INSERT INTO INPUT SELECT n, '', n FROM generate_series(10, 309) n")
        self.change(*((n, str(10 + (n - 9) % 300)) for n in range(10, 310)), (400, "new"))
        self.await_reason("retrying", "1 row waits")
        case.eventually_equal(lambda: self.table()[2:],
                              [(n, "", str(10 + (n - 9) % 300)) for n in range(10, 310)], WAIT_S)

    def test_a_null_for_a_required_domain_is_a_dead_letter(self):
        self.sql_run("CREATE DOMAIN required AS text NOT NULL")
        self.change((1, None, 0), (2, "b"))
        self.create("id int PRIMARY KEY, t required, note text", "SELECT id, t FROM INPUT")
        self.await_letters("id", [(1,)])
        self.await_rest()

    def test_a_key_is_never_rounded_or_cut(self):
        self.change((1, "ab", 1), (2, "abc", 2), (3, "ab ", 3))
        self.create("t varchar(2) PRIMARY KEY, x int",
                    "SELECT t, max(x) AS x FROM INPUT GROUP BY t")
        self.await_letters("count(*), min(x)", [(2, 2)])
        self.change((2,), (3,))
        self.await_letters("count(*), min(x)", [(4, 2)])
        self.assertEqual(self.table(), [("ab", 1)])

    def test_no_type_makes_two_keys_equal(self):
        for number, (kind, exact, rounded) in enumerate((
                ("real", "16777216", "16777217"), ("float8", "0.1", "0.10000000000000000001"),
                ("money", "1.25", "1.251"), ('"char"', "a", "ab"), ("name", "n" * 63, "n" * 64),
                ("oid", "4294967295", "-1"), ("date", "2027-01-02", "2027-01-02T01:00Z"),
                ("timestamptz", "2027-01-02T03:04:05.000006000Z", "2027-01-02T03:04:05.0000061Z"),
                ("timestamp", "2027-01-02T03:04Z", "2027-01-02T03:04+01:00"),
                ("time", "03:04", "03:04+01"))):
            with self.subTest(kind):
                self.topic = self.declare(f"keys{number}")
                self.name = f"to_{self.topic}"
                self.change((1, exact, 1), (2, rounded, 2))
                self.create(f"t {kind} PRIMARY KEY, x int",
                            "SELECT t, max(x) AS x FROM INPUT GROUP BY t")
                self.await_letters("x", [(2,)])
                self.assertEqual([x for _, x in self.table()], [1])

    def test_a_row_waits_for_a_table_that_its_trigger_writes(self):
        self.sql_run("""CREATE TABLE INPUT (id int PRIMARY KEY, t text);
            CREATE TABLE INPUT_audit (id int, who text NOT NULL);
            CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS
                $$ BEGIN INSERT INTO INPUT_audit VALUES (NEW.id); RETURN NULL; END $$;
            CREATE TRIGGER audit AFTER INSERT ON INPUT FOR EACH ROW EXECUTE FUNCTION audit()""")
        self.change((1, "a"))
        self.create(None, "SELECT id, t FROM INPUT")
        self.await_reason("retrying", "1 row waits")
        self.sql_run("ALTER TABLE INPUT_audit ALTER who DROP NOT NULL")
        self.await_table([(1, "a")])

    def test_a_row_whose_update_a_trigger_skips_is_not_inserted(self):
        self.sql_run("""CREATE TABLE INPUT (id int PRIMARY KEY, t text);
            INSERT INTO INPUT VALUES (1, 'a');
            CREATE TRIGGER skip BEFORE UPDATE ON INPUT FOR EACH ROW
                EXECUTE FUNCTION suppress_redundant_updates_trigger()""")
        self.change((1, "a"), (2, "b"))
        self.create(None, "SELECT id, t FROM INPUT")
        self.await_table([(1, "a"), (2, "b")])
        self.await_rest()

    def test_changes_do_not_scan_the_table(self):
        def await_counts(*wanted):
            """Returns the rows that scans have read. A backend reports its counts when it ends."""
            self.await_rest()
            self.rows(f"ALTER SINK {self.name} PAUSE")
            counts = f"FROM pg_stat_user_tables WHERE relid = '{self.topic}'::regclass"
            case.eventually_equal(
                lambda: self.admin.execute(f"SELECT n_tup_upd, n_tup_del {counts}").fetchone(),
                wanted, WAIT_S)
            return self.admin.execute(f"SELECT seq_tup_read {counts}").fetchone()[0]

        self.sql_run("""CREATE TABLE INPUT (id int PRIMARY KEY, t text);
            INSERT INTO INPUT SELECT generate_series(0, 19999), 'old'; ANALYZE INPUT""")
        self.change(*((n, "new") for n in range(19000, 21000)))
        self.create(None, "SELECT id, t FROM INPUT")
        self.assertLess(await_counts(1000, 0), 20000)
        self.change(*((n,) for n in range(19000, 21000)))
        self.rows(f"ALTER SINK {self.name} RESUME")
        self.await_status(records_out=4000)
        self.assertLess(await_counts(1000, 2000), 20000)

    def test_rows_that_refer_to_each_other_pass_a_waiting_one(self):
        self.change((1, "", 3), (2, "", 99), (3, "", 1))
        self.create(f"id int PRIMARY KEY, x int REFERENCES {self.topic}", "SELECT id, x FROM INPUT")
        self.await_table([(1, 3), (3, 1)])


class WaitingTest(TablesCase):
    def test_two_sinks_that_wait_for_each_other_both_finish(self):
        """The customer 1 can go only after its order, which follows an order that must wait."""
        orders = self.declare("orders_input")
        self.change((1, "Ann"))
        self.change((10, "", 1), topic=orders)
        self.create("id int PRIMARY KEY, t text", "SELECT id, t FROM INPUT")
        self.sql_run(f"CREATE TABLE {orders} (id int PRIMARY KEY, x int REFERENCES INPUT)")
        self.rows(f"CREATE SINK orders INTO {orders} WITH (connector = 'postgres', endpoint = "
                  f"'shop') AS SELECT id, x FROM {orders}")
        self.addCleanup(self.sql, "DROP SINK orders")
        self.await_table([(10, 1)], orders)
        self.change((1,))
        self.await_reason("retrying", "SQLSTATE 23503")
        self.change((11, "", 2), (12, "", 3), (13, "", 1), topic=orders)
        self.await_table([(10, 1), (13, 1)], orders)
        self.server.kill()
        self.server.start()
        self.change((10,), (12,), (13,), topic=orders)
        self.change((2, "Bo"), (3, "Cy"))
        self.await_table([(11, 2)], orders)
        self.await_table([(2, "Bo"), (3, "Cy")])
        self.await_rest()
        self.assertEqual(self.rows('SELECT _value FROM "orders.dead"'), [])

    def test_a_backlog_waits_for_its_partition(self):
        """The rows are ten times as large as all that may wait."""
        numbers = self.make_topic(1, name=f"{self.topic}_numbers")
        self.sql_run("""CREATE TABLE INPUT (n int, t text) PARTITION BY RANGE (n);
                        CREATE TABLE early PARTITION OF INPUT FOR VALUES FROM (0) TO (10)""")
        self.send(numbers, [(0, {"n": n, "t": "x" * 50000}) for n in range(220)])
        self.create(None, f"SELECT n, t FROM {numbers}")
        self.await_reason("retrying", "no partition")
        self.assertEqual(len(self.table()), 10)
        sizes = self.admin.execute("SELECT length(refused::text) FROM leat_progress").fetchall()
        self.assertLess(max(sizes), (3 << 20,))
        self.sql_run("CREATE TABLE late PARTITION OF INPUT DEFAULT")
        self.await_rest()
        self.assertEqual([n for n, _ in self.table()], list(range(220)))

    @unittest.skipUnless(os.environ.get("LEAT_LARGE"), "runs only with LEAT_LARGE")
    def test_ten_times_as_many_rows_as_may_wait(self):
        numbers = self.make_topic(1, name="many")
        self.sql_run("CREATE TABLE INPUT (n int) PARTITION BY RANGE (n)")
        for first in range(0, 170000, 10000):
            self.send(numbers, [(0, {"n": n}) for n in range(first, first + 10000)])
        self.create(None, f"SELECT n FROM {numbers}")
        self.await_reason("retrying", "no partition")
        self.assertLessEqual(int(self.status()["reason"].split()[0]), 2 * 16384)
        self.sql_run("CREATE TABLE all_rows PARTITION OF INPUT DEFAULT")
        self.await_rest()
        self.assertEqual(self.table(), [(n,) for n in range(170000)])

    def test_many_refusals_take_several_transactions(self):
        self.sql_run("CREATE TABLE INPUT_known (x int PRIMARY KEY); "
                     "INSERT INTO INPUT_known VALUES (0)")
        self.change(*((n, "long" if n % 3 == 1 else "a", n % 3 // 2) for n in range(900)))
        self.create(f"id int PRIMARY KEY, t char(1), x int REFERENCES {self.topic}_known",
                    "SELECT id, t, x FROM INPUT")
        self.await_reason("retrying", "300 rows wait")
        self.await_letters("count(*), count(DISTINCT id)", [(300, 300)])
        self.assertEqual(len(self.table()), 300)
        self.create(None, "SELECT id, t, x FROM INPUT", more=", on_conflict = 'reject'")
        self.await_letters("count(*), count(DISTINCT id)", [(600, 600)])
        self.await_rest()

    def test_a_table_that_refuses_everything_is_at_fault(self):
        self.change(*((n, "text") for n in range(30)))
        self.create("id int PRIMARY KEY, t uuid", "SELECT id, t FROM INPUT")
        self.await_reason("retrying", "has taken none of the latest rows")
        self.sql_run("ALTER TABLE INPUT ALTER t TYPE varchar(4)")
        self.await_table((n, "text") for n in range(30))
        self.change(*((n, "longer") for n in range(30)))
        self.await_reason("retrying", "30 rows wait")
        self.assertEqual(self.rows(f'SELECT _value FROM "{self.name}.dead"'), [])
        self.change((0, "good"))
        self.await_letters("count(*)", [(29,)])
        self.await_rest()

    def test_a_corrected_query_ends_the_doubt_about_the_table(self):
        numbers = self.make_topic(1, name="corrected")
        self.send(numbers, [(0, {"n": n}) for n in range(20)])
        self.create("n int CHECK (n >= 20), m int", f"SELECT n, n AS m FROM {numbers}")
        self.await_reason("retrying", "20 rows wait")
        self.create(None, f"SELECT n AS m, n FROM {numbers}", more=", keep_old_rows = true")
        self.send(numbers, [(0, {"n": 20})])
        self.await_table([(20, 20)])
        self.await_letters("count(*)", [(20,)])


class RandomTest(TablesCase):
    """The database `copy` fails over to an earlier copy of itself, and the server is killed."""

    KEYS = range(24)

    def database(self):
        with unittest.mock.patch.dict(os.environ, clear=True):
            return psycopg.connect(host="127.0.0.1", port=self.proxy.target, user="postgres",
                                   dbname="copy", autocommit=True)

    def replace(self, name, template):
        def has_copied():
            self.admin.execute("SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
                               "WHERE datname = 'copy'")
            with contextlib.suppress(psycopg.errors.ObjectInUse):
                return self.admin.execute(f"CREATE DATABASE {name} TEMPLATE {template}")

        self.admin.execute(f"DROP DATABASE IF EXISTS {name} (FORCE)")
        case.eventually(has_copied, WAIT_S)

    def schema(self, dice, is_shared):
        has_parts = dice.random() < 0.4
        unique = "" if has_parts else dice.choice(("", "UNIQUE", "UNIQUE DEFERRABLE"))
        further = ", name text NOT NULL CHECK (name <> '')" if is_shared else ""
        parts = ["PARTITION BY HASH (id)", *(
            f"; CREATE TABLE part{n} PARTITION OF t FOR VALUES WITH (MODULUS 2, REMAINDER {n})"
            for n in range(2))] if has_parts else []
        text = f"""GRANT CREATE ON SCHEMA public TO leat; CREATE TABLE known (x int PRIMARY KEY);
            INSERT INTO known SELECT generate_series(0, 4);
            CREATE TABLE t (id {dice.choice(("int", "numeric(4, 0)"))} PRIMARY KEY, t varchar(3)
                {unique}, x int {dice.choice(("", "REFERENCES known"))} {further}) {"".join(parts)};
            CREATE TABLE below (id int REFERENCES t ON DELETE CASCADE);
            CREATE TABLE audit (id int); GRANT ALL ON t, audit TO leat;
            INSERT INTO t SELECT n, NULL, NULL {", 'name'" * is_shared}
                FROM generate_series(0, {len(self.KEYS) + 3}) n;
            INSERT INTO below SELECT id FROM t;"""
        if not unique and dice.random() < 0.7:
            text += """CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
                $$ BEGIN INSERT INTO audit VALUES (OLD.id); RETURN NULL; END $$;
                CREATE TRIGGER note AFTER DELETE ON t FOR EACH ROW EXECUTE FUNCTION note();"""
        return text

    def changes(self, dice, rows, deleted):
        """Changes the rows, whose values of t stay distinct. Returns the records."""
        records = []
        for _ in range(dice.randint(1, 12)):
            a, b = dice.sample(self.KEYS, 2)
            if a in rows and b in rows and dice.random() < 0.5:
                rows[a], rows[b] = rows[b], rows[a]
                records += (a, *rows[a]), (b, *rows[b])
            elif a in rows and dice.random() < 0.5:
                del rows[a]
                deleted.add(a)
                records.append((a,))
            else:
                free = {str(n) for n in range(40)} - {t for t, _ in rows.values()}
                rows[a] = dice.choice(sorted(free)), dice.randrange(6)
                records += [(a, "too long", 0)] * dice.randint(0, 1) + [(a, *rows[a])]
        return records

    def run_table(self, dice, topic):
        is_shared, rows, deleted = dice.random() < 0.6, {}, set()
        self.replace("copy", "template1")
        with self.database() as database:
            database.execute(schema := self.schema(dice, is_shared))
        self.create(None, f"SELECT id, t, x FROM {topic}", endpoint="copy", table="t")
        self.await_rest()
        for step in range(8):
            self.change(*self.changes(dice, rows, deleted), topic=topic)
            case.eventually(lambda: (self.status()["lag"] or 0) <= len(self.KEYS), WAIT_S)
            if step == 2:
                self.replace("standby", "copy")
            elif step > 2 and dice.random() < 0.3:
                self.replace("copy", "standby")
            elif dice.random() < 0.3:
                self.server.kill()
                self.server.start()
        with self.database() as database:
            database.execute("INSERT INTO known VALUES (5)")

            def select(text):
                return {int(key): tuple(rest) for key, *rest in database.execute(text)}

            everything = set(range(len(self.KEYS) + 4))
            case.eventually_equal(lambda: select("SELECT id, t, x FROM t WHERE t IS NOT NULL"),
                                  rows, WAIT_S, 0.05)
            self.await_rest()
            may_be_gone = set() if is_shared else deleted
            for table in "t", "below":
                self.assertLessEqual(everything - set(select(f"SELECT id FROM {table}")),
                                     may_be_gone, schema)
            self.assertLessEqual(set(select("SELECT id FROM audit")), may_be_gone, schema)
            if is_shared:
                self.assertEqual(select("SELECT id, name FROM t"),
                                 dict.fromkeys(everything, ("name",)))
        self.assertLessEqual({row["t"] for row in self.rows(
            f'''SELECT _value ->> 't' AS t FROM "{self.name}.dead"''')}, {"too long"})
        self.rows(f"DROP SINK {self.name}")

    def test_random_tables_equal_the_query_and_keep_all_else(self):
        for seed in range(SEED, SEED + TABLES):
            with self.subTest(seed=seed):
                self.run_table(random.Random(seed), self.declare(f"random{seed}"))


if __name__ == "__main__":
    unittest.main()
