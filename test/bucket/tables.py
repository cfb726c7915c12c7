"""Sinks into Iceberg tables, and the catalogue."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import http.client
import itertools
import os
import random
import shutil
import signal
import threading
import time
import unittest

from lib import case
from lib import leatd
from lib import seed
from lib.bucket_cases.sinks import KEEP
from lib.bucket_cases.sinks import KILLS
from lib.bucket_cases.sinks import SAMPLE
from lib.bucket_cases.sinks import SELECT
from lib.bucket_cases.sinks import TYPES
from lib.bucket_cases.sinks import WAIT_S
from lib.bucket_cases.sinks import WITH_ACLS
from lib.bucket_cases.sinks import SampleCase
from lib.bucket_cases.sinks import TableCase


class RowsTest(TableCase):
    def test_each_type_has_the_values_of_the_ad_hoc_query(self):
        self.make_topic()
        self.rows(f"CREATE SOURCE orders ({TYPES})")
        self.send([
            {},
            {"id": 2**63 - 1, "score": 1e300, "note": "Grüße \0 😀", "paid": True,
             "more": {"a": [1]}, "at": "2026-01-02T03:04:05.678901Z", "day": "2026-01-02",
             "small": "999.99", "middle": "9" * 18, "total": "9" * 16 + ".9999",
             "huge": "9" * 28 + "." + "9" * 10, "raw": "AP8="},
            {"id": -2**63, "score": -7, "note": "", "paid": False, "at": "1901-01-01T00:00:00Z",
             "day": "1901-01-01", "small": "-999.99", "middle": "-" + "9" * 18,
             "total": "-" + "9" * 16, "huge": "-" + "9" * 28, "raw": ""},
            *({"id": i, "paid": i % 3 == 0, "note": "x" * i if i % 5 else None}
              for i in range(50))])
        select = ("SELECT _timestamp, id, score, note, paid, more, at, day, small, middle, total, "
                  'huge, raw, note AS "a name, with ü" FROM orders')
        self.create(select)
        self.assert_table(select.replace("more", "CAST(more AS TEXT)"))
        self.assertEqual([field["type"] for field in self.table().fields], [
            "timestamptz", "long", "double", "string", "boolean", "string", "timestamptz", "date",
            "decimal(5, 2)", "decimal(18, 0)", "decimal(20, 4)", "decimal(38, 10)", "binary",
            "string"])
        self.assertEqual(self.status()["target_kind"], "iceberg")

    def test_a_value_that_does_not_fit_follows_on_error(self):
        self.make_topic()
        self.rows("CREATE SOURCE orders (n INTEGER)")
        self.send([{"n": 1}, {"n": "x"}, {"n": 1.5}, {"n": 2}, {"n": None}])
        self.create("SELECT * FROM orders")
        self.until(state="running", records_out=3, dead_letters=2)
        self.assert_rows([(1,), (2,), (None,)])
        self.assertEqual(self.rows('SELECT n FROM "lake.dead" ORDER BY n'),
                         [{"n": 1.5}, {"n": "x"}])

    def test_malformed_json_is_a_dead_letter(self):
        self.make_topic()
        self.rows("CREATE SOURCE orders (n INTEGER)")
        self.send([b'{"n":2', b"{bad", b'{"n":nul}', b'{"n":3}}', b"{}", b'\xef\xbb\xbf{"n":1}\n'])
        self.create("SELECT n FROM orders")
        self.until(state="running", records_out=2, dead_letters=4)
        self.assert_rows([(1,), (None,)])

    def test_booleans_in_strings_and_huge_reals(self):
        self.make_topic()
        self.rows("CREATE SOURCE orders (b BOOLEAN, r REAL)")
        self.send([b'{"b":"true","r":1e999}', b'{"b":"false","r":-1e400}', b'{"b":"maybe"}'])
        self.create("SELECT b, r FROM orders")
        self.until(state="running", records_out=2, dead_letters=1)
        self.assert_rows([(True, float("inf")), (False, float("-inf"))])

    def test_columns_are_added_and_dropped(self):
        self.make_topic()
        self.rows("CREATE SOURCE orders (a INTEGER, b TEXT, c INTEGER)")
        for i, columns in enumerate(("a, b", "c, a", "a, b, c")):
            self.create(f"SELECT {columns} FROM orders", KEEP, "CREATE OR REPLACE")
            self.send([{"a": i, "b": f"b{i}", "c": -i}])
            self.until(state="running", records_out=i + 1)
        self.assertEqual([field["id"] for field in self.table().fields], [1, 4, 3])
        self.assert_rows([(0, None, None), (1, None, -1), (2, "b2", -2)])
        self.refused(self.statement("SELECT b AS a FROM orders", KEEP, "CREATE OR REPLACE"), 400,
                     "column a has the type long, which cannot become string")

    def test_old_snapshots_expire_with_their_objects(self):
        self.make_topic()
        self.create(options=", snapshots = 3")
        for _ in range(24):
            self.commit(1)
        self.until_files(1 + 8)
        self.assert_table()
        table = self.table()
        self.assertEqual([len(table.rows(each)) for each in table.snapshots], [22, 23, 24])
        self.assertEqual((table.garbage(), table.versions, table.objects[
            "metadata/version-hint.text"]), (set(), [*range(7, 27)], b"26"))

    def test_a_join_with_a_table_after_a_restart(self):
        self.make_topic()
        self.make_topic("names")
        self.rows("CREATE SOURCE orders (n INTEGER)")
        self.rows("CREATE SOURCE names (n INTEGER, name TEXT)")
        self.leat("produce", "names", "--key", "k", '{"n": 1, "name": "one"}')
        select = "SELECT o.n, o.n > 1 AS big, name FROM orders o LEFT JOIN LATEST(names) USING (n)"
        self.create(select)
        self.commit()
        self.server.restart(kill=True)
        self.send([{"n": 1}, {"n": 2}])
        self.assert_table(select)

    def test_a_window_is_read_from_a_view(self):
        self.make_topic()
        self.rows("CREATE SOURCE orders (n INTEGER, WATERMARK FOR n AS n)")
        window = ("SELECT window_start, count(*) AS c FROM TUMBLE(orders, n, INTERVAL '1' SECOND) "
                  "GROUP BY window_start, window_end")
        self.refused(self.statement(window), 400, "must not keep state")
        self.send([{"n": n} for n in range(0, 3200, 100)])
        self.rows(f"CREATE MATERIALIZED VIEW v WITH (idle = 'off') AS {window}")
        self.create("SELECT CAST(window_start AS INTEGER) AS start, CAST(c AS INTEGER) AS c FROM v")
        self.until(records_out=3)
        self.assert_rows([(0, 10), (1000, 10), (2000, 10)])


class MemoryTest(TableCase):
    memory = "64m"
    select = "SELECT _offset, CAST(text AS TEXT) AS text FROM orders"

    def fill(self, count):
        self.make_topic()
        noise = random.Random(1)
        self.send([b"bad" if i % 1000 == 999 else {"text": noise.randbytes(500).hex()}
                   for i in range(count)])

    def test_a_backlog_becomes_few_files_that_fit_into_memory(self):
        self.fill(20000)
        self.create(self.select, ", commit = '1h'")
        self.assert_table(f"{self.select} WHERE _value <> 'bad'")
        table = self.table()
        sizes = [file["file_size_in_bytes"] for file in table.files(table.snapshots[-1])]
        self.assertTrue(2 << 20 < max(sizes) < 5 << 20 and len(sizes) < 6, sizes)
        self.assertEqual(self.rows('SELECT count(*) AS c FROM "lake.dead"'), [{"c": 20}])

    def test_merged_files_fit_into_memory(self):
        self.make_topic()
        self.create(self.select, ", commit = '1ms'")
        noise = random.Random(1)
        for _ in range(16):
            self.commit([{"text": noise.randbytes(50000).hex()} for _ in range(8)])
        case.eventually(lambda: any(b"merged" in file["file_path"] for file in self.files()),
                        WAIT_S)
        self.assertLess(max(file["file_size_in_bytes"] for file in self.files()), 4.2e6)
        self.assert_table(self.select)

    def test_held_steps_are_read_again_after_a_failure(self):
        self.fill(3000)
        faults = [500] * 4
        self.bucket.fault = lambda method, key: (
            faults.pop() if faults and key.endswith(".parquet") else None)
        self.create(self.select, ", commit = '1h'")
        self.assert_table(f"{self.select} WHERE _value <> 'bad'")
        self.assertEqual((faults, self.rows('SELECT count(*) AS c FROM "lake.dead"')),
                         ([], [{"c": 3}]))

    def test_the_rows_before_a_pause_are_committed(self):
        self.fill(1000)
        self.create(self.select, ", commit = '1h', on_error = 'pause'")
        self.until("offset 499 of partition 1", state="paused")
        self.assertEqual(len(self.table().rows()), self.status()["records_out"])
        self.assertGreaterEqual(self.status()["records_out"], 499)
        self.create(self.select, ", on_error = 'skip'", "CREATE OR REPLACE")
        self.assert_table(f"{self.select} WHERE _value <> 'bad'")


class FaultsTest(TableCase):
    def setUp(self):
        super().setUp()
        self.make_topic()
        self.create(options=", snapshots = 2")
        for _ in range(3):
            self.commit(1)
        before = len(self.bucket.requests)
        self.commit(1)
        self.request_count = sum("/tables/" in key for _, key in self.bucket.requests[before:])

    def at_request(self, index, action):
        """Calls action() for a later request, and returns an event that is set then."""
        counter, reached = itertools.count(), threading.Event()

        def fault(_, key):
            if "/tables/" not in key or next(counter) != index:
                return None
            result = action()
            reached.set()
            return result
        self.bucket.fault = fault
        return reached

    def assert_exact(self):
        self.commit(1)
        self.assert_table()
        self.assert_no_garbage()

    def test_a_kill_after_each_request_of_a_commit(self):
        self.assertEqual(self.request_count, 14)
        chance = random.Random(seed.SEED)
        sent = threading.Event()  # The producer needs its acknowledgement first.
        points = [(i, "lose") for i in range(self.request_count)] + [
            (chance.randrange(self.request_count), chance.choice(("lose", "close")))
            for _ in range(KILLS - self.request_count)]
        for index, fate in points:
            reached = self.at_request(index, lambda fate=fate: sent.wait(WAIT_S) and (
                self.server.process.kill() or fate))
            sent.clear()
            self.send(1 + index % 2 * 2)
            sent.set()
            self.assertTrue(reached.wait(WAIT_S))
            self.assertEqual(self.server.process.wait(WAIT_S), -signal.SIGKILL)
            self.server.restart(kill=True)
            self.commit(1)
        self.assert_exact()

    def test_a_kill_at_each_stage_of_a_merge(self):
        points = [("GET", ".parquet"), ("PUT", "merged"), ("PUT", "-removed"), ("PUT", ".json"),
                  ("PUT", "/trash/"), ("DELETE", ".parquet"), ("DELETE", "/trash/")]
        for _ in range(11):
            self.commit(1)
        sent, reached, armed = threading.Event(), threading.Semaphore(0), threading.Event()

        def fault(method, key):
            if method == "GET" and key.endswith(".parquet"):
                armed.set()
            if not (armed.is_set() and points and method == points[0][0] and points[0][1] in key):
                return None
            sent.wait(WAIT_S)
            self.server.process.kill()
            points.pop(0)
            if len(points) > 3:
                armed.clear()
            reached.release()
            return "lose"
        self.bucket.fault = fault
        self.send(1)
        for i in range(7):
            if i == 4:  # Two more commits expire the snapshot before the merge.
                sent.clear()
                self.commit(1)
                self.send(1)
            sent.set()
            self.assertTrue(reached.acquire(timeout=WAIT_S), points)
            self.assertEqual(self.server.process.wait(WAIT_S), -signal.SIGKILL)
            self.assertEqual(len(self.table().rows()), 16 if i < 4 else 17 if i == 4 else 18)
            self.server.restart(kill=True)
        self.assert_exact()
        case.eventually(lambda: sum(key.endswith(".parquet") for key in self.table().objects) == 4,
                        WAIT_S, 0.02, lambda: self.table().objects.keys())

    def test_kills_at_random_moments_repeat_no_row_and_no_dead_letter(self):
        """These kills also hit the transaction, during which the bucket gets no request."""
        chance, count = random.Random(seed.SEED), max(KILLS, 3)
        for _ in range(count):
            self.send([b"bad", *({"n": next(self.numbers)} for _ in range(200))])
            time.sleep(chance.uniform(0, 0.03))
            self.server.restart(kill=True)
        self.assert_table(f"{SELECT} WHERE _value <> 'bad'")
        self.assertEqual(self.rows('SELECT count(*) AS c FROM "lake.dead"'), [{"c": count}])
        self.assert_no_garbage()

    def test_a_lost_response_to_each_request(self):
        for index in range(self.request_count):
            reached = self.at_request(index, lambda: "lose")
            self.commit(1)
            self.assertTrue(reached.is_set())
        self.assert_exact()

    def test_an_outage_is_reported_and_does_not_delay_a_stop(self):
        self.bucket.fault = lambda method, key: 403 if ".metadata.json" in key else None
        self.send(1)
        self.until("The table t cannot be written", state="retrying")
        reached = self.at_request(0, lambda: "stall")
        self.assertTrue(reached.wait(WAIT_S))
        self.server.restart()
        self.assert_exact()

    def test_missing_or_foreign_metadata_stops_the_sink_and_deletes_nothing(self):
        key = self.table().prefix + self.table().key
        whole = {self.table().prefix + name: data for name, data in self.table().objects.items()}
        damages = (({key: b"{}"}, "is damaged, or was written by another program"),
                   ({key: whole[key].replace(b"leat.file", b"other")}, "another program"),
                   (dict.fromkeys(each for each in whole if each.endswith(".json")), "no metadata"),
                   (dict.fromkeys(whole), "its objects have been deleted"))
        for changes, words in damages:
            damaged = {name: data for name, data in (whole | changes).items() if data}
            self.bucket.objects = dict(damaged)
            self.rows("ALTER SINK lake RESUME")
            self.until(words, state="paused")
            self.assertLessEqual(damaged.items(), self.bucket.objects.items())
        self.bucket.objects = whole
        self.rows("ALTER SINK lake RESUME")
        self.assert_exact()

    def test_a_restored_server_does_not_write_rows_again(self):
        self.server.kill()
        backup = shutil.copytree(self.server.data, self.server.folder / "backup",
                                 ignore=shutil.ignore_patterns("*.socket"))
        self.server.start()
        self.commit(1)
        self.server.kill()
        shutil.rmtree(self.server.data)
        backup.rename(self.server.data)
        self.server.start()
        self.until("rows that this sink does not remember", state="retrying")
        self.rows("DROP SINK lake")
        self.refused(self.statement(), 400, "The table t has rows")
        self.create(options=", start = 'latest'")
        self.send(1)
        self.until(records_out=1)
        self.assertEqual(sorted(row[2] for row in self.table().rows()), [*range(6)])


class SampleTest(SampleCase):
    def write(self):
        """`tables.py SampleTest.write` has written the sample."""
        self.leave_a_file_pending()
        self.save(SAMPLE)

    def test_the_stored_sample_continues(self):
        """The server of the sample was killed when its second file was chosen but not appended."""
        self.load(SAMPLE)
        self.assertEqual(len(self.table().rows()), 2)
        self.assertNotIn("leat.cluster", self.table().metadata["properties"])
        self.server.start()
        self.commit()
        self.assert_table()
        self.assertEqual(self.table().metadata["properties"]["leat.cluster"], self.cluster_id())


class RefusalsTest(TableCase):
    def test_statements(self):
        self.make_topic()
        self.make_topic("t")
        self.send(1)
        for statement, words in (
                (self.statement("SELECT n FROM orders"), "The column n has no type"),
                (self.statement(options=", parallelism = 2"), "cannot have the options"),
                (self.statement(options=", format = 'avro'"), "cannot have the options"),
                (self.statement(options=", commit = '2h'"), "or to '1h'"),
                (self.statement(options=", snapshots = 1"), "from 2 to 1000"),
                (self.statement().replace("iceberg", "delta"), "The option connector is"),
                (self.statement().replace("INTO t", 'INTO "../t"'), "cannot be used"),
                ("CREATE SINK s INTO t WITH (snapshots = 5) AS SELECT 1 FROM orders", "need conn"),
                ("CREATE MATERIALIZED VIEW v WITH (connector = 'iceberg') AS SELECT 1", "SINK")):
            self.refused(statement, 400, words)
        self.bucket.has_conditions = False
        self.refused(self.statement(), 400, "ignores If-None-Match")
        self.bucket.has_conditions, self.bucket.fault = True, lambda *_: 403
        self.refused(self.statement(), 503, "The bucket cannot be used")
        self.bucket.fault = lambda *_: None
        self.create()
        self.refused(self.statement().replace("lake", "other"), 400, "only one sink")
        self.refused("CREATE OR REPLACE SINK lake INTO t AS SELECT n FROM orders", 400,
                     "the same target")
        self.assert_table()
        self.assertEqual(self.rows("SELECT * FROM t"), [])

    def test_a_server_without_a_bucket_or_with_encryption(self):
        self.make_topic()
        statement = self.statement().replace(", unencrypted = true", "")
        config = self.server.config
        self.refused(statement, 400, "unencrypted = true")
        if self.server.encryption:
            self.create()
        else:  # a sink from before the bucket's key keeps running
            self.configure(self.bucket.config())
            self.server.restart()
            self.rows(statement)
            self.server.config = config
            self.server.restart()
            for verb in "PAUSE", "RESUME":  # a cluster's test misses the warnings of its start
                self.rows(f"ALTER SINK lake {verb}")
            case.eventually(lambda: "query lake: This server encrypts its objects" in "".join(
                self.server.lines), WAIT_S)
        self.commit()
        self.configure("")
        self.server.restart()
        self.until("needs the setting bucket", state="paused")
        self.refused(statement.replace("CREATE", "CREATE OR REPLACE"), 400, "setting bucket")
        self.assertEqual(self.request("GET", "/iceberg/v1/config").status, 404)
        self.server.config, self.server.encryption = config, leatd.ENCRYPTION
        self.server.restart()
        if not os.environ.get("LEAT_TEST_ENCRYPTED"):
            self.until("stored in clear", state="paused")
        statement = statement.replace("CREATE", "CREATE OR REPLACE")
        self.refused(statement, 400, "unencrypted = true")
        self.rows(statement.replace("'iceberg'", "'iceberg', unencrypted = true"))
        self.commit()
        self.assert_table()


class CatalogueTest(TableCase):
    def test_routes(self):
        self.make_topic()
        self.create()
        self.commit()
        self.commit()
        table = self.table()
        body = self.catalogue("namespaces/default/tables/t?snapshots=refs")[1]
        self.assertEqual(body["metadata"], table.metadata | {"snapshots": table.snapshots[-1:]})
        code, body = self.catalogue("oauth/tokens", "POST")
        self.assertEqual((code, body["error"]), (400, "unsupported_grant_type"))
        self.assertEqual(self.catalogue("config?warehouse=x")[1]["overrides"], {})
        for path, body in (
                ("namespaces", {"namespaces": [["default"]]}),
                ("namespaces?parent=default", {"namespaces": []}),
                ("namespaces/default", {"namespace": ["default"], "properties": {}}),
                ("namespaces/default/tables",
                 {"identifiers": [{"namespace": ["default"], "name": "t"}]}),
                ("namespaces/default/tables/t?snapshots=all",
                 {"metadata-location": table.location + table.key, "metadata": table.metadata,
                  "config": {}})):
            self.assertEqual(self.catalogue(path), (200, body))
        self.rows("DROP SINK lake")
        self.assertEqual(self.catalogue("namespaces/default/tables/t", "HEAD"), (204, None))
        for path, method, status, kind in (
                ("namespaces/other", "GET", 404, "NoSuchNamespace"),
                ("namespaces?parent=other", "GET", 404, "NoSuchNamespace"),
                ("namespaces/default/tables/u", "GET", 404, "NoSuchTable"),
                ("namespaces/default%1Ft/tables/snapshots", "GET", 404, "NoSuchTable"),
                ("namespaces/default/tables/..", "GET", 404, "NoSuchTable"),
                ("namespaces/default/tables/t/more", "GET", 404, "NotFound"),
                ("namespaces/default/tables/t", "DELETE", 403, "Forbidden"),
                ("namespaces/default/tables", "POST", 403, "Forbidden")):
            code, body = self.catalogue(path, method)
            self.assertEqual((code, body["error"]["type"]), (status, kind + "Exception"), path)
        self.bucket.fault = lambda *_: 403
        for path in ("namespaces/default/tables", "namespaces/default/tables/t"):
            self.assertEqual(self.catalogue(path)[0], 503)

    def test_a_stop_while_a_request_waits_for_the_bucket(self):
        self.bucket.fault = lambda method, key: "stall" if "tables/" in key else None
        web = self.enterContext(contextlib.closing(
            http.client.HTTPConnection("127.0.0.1", self.http_port)))
        web.request("GET", "/iceberg/v1/namespaces/default/tables")
        case.eventually(lambda: ("LIST", "p/tables/default/") in self.bucket.requests, WAIT_S)
        self.assertEqual(self.server.stop(), 0)


class RightsTest(TableCase):
    has_nats = True  # for the intruders
    user = "admin"
    config = WITH_ACLS

    def setUp(self):
        super().setUp()
        self.server.intruders.enter("SHOP", self.server.port, "carol", "carol")

    def test_a_sink_has_the_mask_and_the_rights_of_its_creator(self):
        select = "SELECT CAST(n AS INTEGER) AS n, CAST(card AS TEXT) AS card FROM orders"
        statement = self.statement(select, ", on_error = 'skip'")
        self.make_topic()
        self.send([{"n": 1, "card": "4111"}])
        self.refused(statement, 403, "ana may not read", "ana")
        self.leat("mask", "create", "cards", "orders", "n=keep", "card=const:x", "--http",
                  f"127.0.0.1:{self.http_port}")
        self.leat("mask", "allow", "cards", "ana", "--http", f"127.0.0.1:{self.http_port}")
        self.refused(statement, 403, "needs Alter on the cluster", "ana")
        self.leat("acl", "allow", "ana", "alter", "cluster:")
        self.refused(statement, 403, "ana may not write", "ana")
        self.leat("acl", "allow", "ana", "write", "t")
        self.rows(statement, "ana")
        self.until(records_out=1)
        self.assert_rows([(1, "x")])
        self.leat("acl", "delete", "--yes", "ana", "alter", "cluster:")
        self.send([{"n": 2, "card": "4222"}])
        self.until("needs Alter on the cluster", state="paused", records_out=1)
        case.eventually(lambda: self.rows(
            "SELECT 1 FROM __audit_log WHERE _value ->> 'statement' LIKE '%iceberg%'"), WAIT_S)

    def test_the_catalogue_needs_read_on_the_name(self):
        self.make_topic()
        self.create()
        self.commit()
        tables = "namespaces/default/tables"
        self.assertEqual(self.request("GET", "/iceberg/v1/config", user="nobody").status, 401)
        self.assertEqual(self.catalogue(tables, user="ana"), (200, {"identifiers": []}))
        for name in ("t", "missing"):
            self.assertEqual(self.catalogue(f"{tables}/{name}", user="ana")[0], 403)
        self.leat("acl", "allow", "ana", "read", "t")
        self.assertEqual(len(self.catalogue(tables, user="ana")[1]["identifiers"]), 1)
        self.assertEqual(self.catalogue(f"{tables}/t", user="ana")[0], 200)
        self.assertEqual(self.catalogue("namespaces", user="carol"), (200, {"namespaces": []}))
        self.assertEqual(self.catalogue(f"{tables}/t", user="carol")[0], 404)
        self.user = "carol"
        self.make_topic()
        self.refused(self.statement(), 403, "needs Alter on the cluster")


if __name__ == "__main__":
    unittest.main()
