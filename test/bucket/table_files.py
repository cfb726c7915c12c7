"""The files of Iceberg tables: merges, the trash, partitions, their retention and their owner."""
# SPDX-License-Identifier: Apache-2.0
import collections
import datetime
import itertools
import json
import os
import random
import threading
import time
import unittest

import confluent_kafka

from lib import case
from lib import seed
from lib.bucket_cases import sinks

WAIT_S = sinks.WAIT_S
COMMITS = int(os.environ.get("LEAT_TABLE_COMMITS", "40"))  # in LongTest


class MergesTest(sinks.TableCase):
    def fill(self, count):
        for _ in range(count):
            self.commit(1)

    def test_merged_files_have_the_values_of_all_types_and_the_current_columns(self):
        self.make_topic()
        self.rows(f"CREATE SOURCE orders ({sinks.TYPES})")
        select = ("SELECT id, score, note, paid, at, day, small, middle, total, huge, raw "
                  "FROM orders")
        self.create(select.replace(" raw", " more"))
        for i in range(16):
            if i == 8:
                self.create(select, sinks.KEEP, "CREATE OR REPLACE")
            sign = "-" * (i % 2)
            self.commit([{} if i == 3 else {
                "id": i - 2**63, "score": i / 4, "note": "ü" * i, "paid": i % 3 == 0, "more": [i],
                "at": f"19{i + 60}-01-02T03:04:05.678901Z", "day": f"19{i + 60}-01-02",
                "small": f"{sign}999.99", "middle": sign + "9" * 18, "total": f"{sign}{i}.9999",
                "huge": sign + "9" * 28, "raw": "AP8=" if i >= 8 else None}])
        self.until_files(1)
        self.assert_table(select)
        table = self.table()
        self.assertEqual([(each["summary"]["operation"], len(table.rows(each)))
                          for each in table.snapshots[-2:]], [("append", 16), ("replace", 16)])

    def test_a_metadata_file_lasts_as_long_as_its_snapshot(self):
        self.make_topic()
        self.create()
        self.fill(24)
        self.until_files(1 + 8)
        table = self.table()
        self.assertGreater(len(table.snapshots), 24)
        self.assertGreaterEqual(len(table.versions), len(table.snapshots))

    def test_replaced_files_pass_through_the_trash(self):
        self.configure(self.bucket.config(trash='"1h"'))
        self.server.restart()
        self.make_topic()
        self.create(options=", snapshots = 2")
        self.fill(16)
        self.until_files(1)
        self.fill(1)
        self.assertEqual(self.table().trash(), set())
        self.fill(1)
        replaced = self.table().trash()
        self.assertEqual(len(replaced & self.table().objects.keys()), 16)
        with self.bucket.lock:
            self.bucket.modified = dict.fromkeys(self.bucket.modified, time.time() - 3700)
        self.server.restart()
        case.eventually(lambda: not self.table().trash(), WAIT_S)
        self.assertEqual(replaced & self.table().objects.keys(), set())
        self.assert_table()

    def test_files_whose_list_is_lost_are_kept_and_reported(self):
        def warnings(marker):
            return sum("cannot delete" in line and marker in line for line in self.server.lines)

        def damage(words, change):
            with self.bucket.lock:
                key = max(key for key in self.bucket.objects if words in key)
                data = change(self.bucket.objects.pop(key))
                self.bucket.objects |= {key: data} if data else {}

        self.configure(self.bucket.config(trash='"1h"'))
        self.server.restart()
        self.make_topic()
        self.create(options=", snapshots = 2")
        self.fill(2)
        for i, (words, change) in enumerate((
                ("-removed", lambda _: None), ("-removed", lambda data: data[:100]),
                ("/trash/", lambda data: data[:-1]), ("/trash/", lambda data: data))):
            self.fill(14)
            self.until_files(i + 1)
            if words == "-removed":
                damage(words, change)
            self.fill(2)
            if words == "/trash/":
                damage(words, change)
        markers = sorted(key for key in self.table().objects if key.startswith("trash/"))
        case.eventually(lambda: [*map(warnings, markers)] == [1, 1, 0, 0], WAIT_S)
        with self.bucket.lock:
            self.bucket.modified = dict.fromkeys(self.bucket.modified, time.time() - 3700)
        self.server.restart()
        case.eventually(lambda: markers[3] not in self.table().objects and warnings(markers[2]),
                        WAIT_S)
        objects = self.table().objects
        self.assertEqual(sorted(key for key in objects if key.startswith("trash/")), markers[:3])
        self.assertEqual(sum(key.endswith(".parquet") for key in objects), 3 * 16 + 4 + 2)
        self.assert_table()

    def test_a_missing_file_stops_the_merge_but_not_the_sink(self):
        self.make_topic()
        self.create()
        self.fill(15)
        with self.bucket.lock:
            key = min(key for key in self.bucket.objects if key.endswith(".parquet"))
            data = self.bucket.objects.pop(key)
        self.fill(1)
        case.eventually(lambda: f"{key[2:]} is missing" in "".join(self.server.lines), WAIT_S)
        self.fill(1)
        self.bucket.objects[key] = data
        self.until_files(1)
        self.assert_table()


class PartitionsTest(sinks.TableCase):
    select = 'SELECT n, at AS "the time", day FROM orders'

    def setUp(self):
        super().setUp()
        self.make_topic()
        self.rows("CREATE SOURCE orders (n INTEGER, at TIMESTAMP(6), day DATE)")

    def records(self, times):
        return [{"n": next(self.numbers), "at": at, "day": at and at[:10]} for at in times]

    def partition_by(self, value, more=""):
        self.create(self.select, f", partition_by = '{value}'{more}", "CREATE OR REPLACE")

    def test_files_keep_their_partitioning_when_it_changes(self):
        times = [None, "1969-12-31T23:59:59.999999Z", "1970-01-01T00:00:00Z",
                 "2024-02-29T22:30:00Z", "2024-02-29T23:59:59.999999Z", "2024-03-01T00:00:00Z",
                 "2024-03-02T00:00:00Z"]
        self.create(self.select)
        self.commit(self.records(times))
        for value in ('hour("the time")', 'DAYS( "The Time" )', 'month("the time")', "day(day)",
                      "month(day)"):
            self.partition_by(value)
            self.commit(self.records(times))
        self.create(self.select, verb="CREATE OR REPLACE")
        self.commit(self.records(times))
        self.assert_table(self.select)
        found = collections.defaultdict(set)
        for file in self.files():
            for name, value in file["partition"].items():
                found[name].add(value)
        days, months = {None, -1, 0, 19782, 19783, 19784}, {None, -1, 0, 649, 650}
        self.assertEqual(found, {"leat_hour_2": {None, -1, 0, 474790, 474791, 474792, 474816},
                                 "leat_day_2": days, "leat_month_2": months,
                                 "leat_day_3": days, "leat_month_3": months})
        self.refused(self.statement("SELECT n, day FROM orders", sinks.KEEP, "CREATE OR REPLACE"),
                     400, "by which it has been partitioned cannot be dropped")

    def test_partitions_are_merged_and_expire(self):
        self.partition_by("day(day)", ", snapshots = 2")
        for _ in range(16):
            self.commit(self.records(["2001-01-01T00:00:00Z", "2201-01-01T00:00:00Z", None]))
        self.until_files(3)
        self.assert_table(self.select)
        options = ", snapshots = 2, retention = '30d'"
        self.refused(self.statement(self.select, f", partition_by = 'day(day)'{options}",
                                    "CREATE OR REPLACE"), 400, "would never remove")
        self.partition_by("day(day)", options + sinks.KEEP)
        self.until_files(2)
        self.assertEqual(len(self.table().rows(self.table().snapshots[-2])), 48)
        for at in ("2002-01-01T00:00:00Z", "2202-01-01T00:00:00Z", "2203-01-01T00:00:00Z"):
            self.commit(self.records([at]))
            self.until_files(2 + max(int(at[:4]) - 2201, 0))
        case.eventually(lambda: sum(key.endswith(".parquet") for key in self.table().objects) == 4,
                        WAIT_S, 0.02, lambda: self.table().objects.keys())
        kinds = [field["type"] for field in self.table().fields]
        self.assert_rows(tuple(map(sinks.typed, row.values(), kinds))
                         for row in self.rows(self.select)
                         if not (row["day"] or "").startswith("200"))

    def test_retention_leaves_no_row_unasked(self):
        self.partition_by("day(day)", ", retention = '30d'")
        self.send(self.records([None, "2201-01-01T00:00:00Z"]))
        self.until(records_out=1, dead_letters=1)
        self.partition_by("month(day)", ", retention = '60d'")
        self.refused(self.statement(self.select, """, partition_by = 'day("the time")', """
                                    "retention = '30d'", "CREATE OR REPLACE"), 400, "never remove")

    def test_rows_of_many_partitions_are_added_once_after_failures(self):
        self.send(self.records(f"{1400 + i}-01-01T00:00:00Z" for i in range(810)))
        faults = {(".parquet", 30), ("/manifest-", 0)}
        counters = {words: itertools.count() for words, _ in faults}

        def fault(method, key):
            """Four failures exhaust the attempts of a request."""
            return next((500 for words, first in faults if method == "PUT" and words in key
                         and first <= next(counters[words]) < first + 4), None)
        self.bucket.fault = fault
        self.partition_by("month(day)", ", commit = '1ms'")
        self.assert_table(self.select)
        self.assertLessEqual(max(int(each["summary"]["added-data-files"])
                                 for each in self.table().snapshots), 800)
        self.assert_no_garbage()

    def test_refusals(self):
        for options, words in (
                *((f", partition_by = {value}", "is 'hour(COLUMN)'") for value in (
                    "''", "1", "'year(day)'", "'day(day'", "'day()'", "'day(day), day(n)'")),
                (", partition_by = 'day(at)'", "one that the query selects"),
                (", partition_by = 'day(n)'", "must be a TIMESTAMP"),
                (", partition_by = 'hour(day)'", "must be a TIMESTAMP"),
                (", partition_by = 'day(day)', retention = 0", "is a duration"),
                (", retention = '1d'", "needs partition_by")):
            self.refused(self.statement(self.select, options), 400, words)
        self.refused(f"CREATE SINK s INTO t WITH (partition_by = 'day(day)') AS {self.select}", 400,
                     "need connector")


class OwnerTest(sinks.TableCase):
    """Two servers share a prefix. The second could also be the first after the loss of its disk."""

    def test_a_sink_of_another_cluster_must_adopt_the_table(self):
        self.make_topic()
        self.create()
        self.commit()
        first = self.cluster_id()
        other = OwnerTest()
        self.addCleanup(other.doCleanups)
        other.setUp()
        other.configure(self.bucket.config())
        other.server.restart()
        other.make_topic()
        other.send([{"n": 100}])
        before = self.table().objects
        for more in ("", ", adopt = false"):
            other.refused(self.statement(options=f", start = 'earliest'{more}"), 400,
                          f"belongs to the cluster {first}")
        other.refused(self.statement(options=", adopt = true"), 400, "The table t has rows")
        self.assertEqual(self.table().objects, before)
        self.commit(1)
        other.create(options=", start = 'earliest', adopt = true")
        other.until(state="running", records_out=1)
        other.create(verb="CREATE OR REPLACE")
        self.send(1)
        self.until(f"it belongs to the cluster {other.cluster_id()}", state="retrying")
        self.refused(self.statement(options=", adopt = true", verb="CREATE OR REPLACE"), 400,
                     "drop and create the sink")
        other.commit([{"n": 101}])
        self.assertEqual(sorted(row[2] for row in self.table().rows()), [0, 1, 2, 100, 101])


class RightsTest(sinks.TableCase):
    has_nats, user, config = True, "admin", sinks.WITH_ACLS

    def test_the_catalogue_needs_read_on_a_masked_source(self):
        tables_path = "namespaces/default/tables"
        self.server.intruders.enter("SHOP", self.server.port, "carol", "carol")
        self.make_topic()
        self.create()
        self.commit()
        self.leat("acl", "allow", "ana", "read", "t")
        self.leat("mask", "create", "source", "orders", "--http", f"127.0.0.1:{self.http_port}")
        self.assertEqual(self.catalogue(tables_path, user="ana"), (200, {"identifiers": []}))
        self.assertEqual(self.catalogue(f"{tables_path}/t", user="ana")[0], 403)
        self.leat("acl", "allow", "ana", "read", "orders")
        self.assertEqual(self.catalogue(f"{tables_path}/t", user="ana")[0], 200)
        self.rows("DROP SINK lake")
        self.leat("acl", "delete", "--yes", "ana", "read", "orders")
        self.assertEqual(self.catalogue(f"{tables_path}/t", user="ana")[0], 403)
        self.leat("mask", "release", "t", "--yes", "--http", f"127.0.0.1:{self.http_port}")
        self.assertEqual(self.catalogue(f"{tables_path}/t", user="ana")[0], 200)

    def test_masked_partitions_are_merged_only_with_the_rights_of_the_creator(self):
        http = ("--http", f"127.0.0.1:{self.http_port}")
        self.server.intruders.enter("SHOP", self.server.port, "carol", "carol")
        self.make_topic()
        self.leat("mask", "create", "days", "orders", "born=const:1970-01-02", *http)
        self.leat("mask", "allow", "days", "ana", *http)
        self.leat("acl", "allow", "ana", "alter", "cluster:")
        self.leat("acl", "allow", "ana", "write", "t")
        self.create("SELECT CAST(born AS DATE) AS born FROM orders",
                    ", on_error = 'skip', partition_by = 'day(born)'", user="ana")
        self.bucket.fault = lambda _, key: 403 if "merged" in key else None
        for i in range(16):
            self.commit([{"born": f"{1980 + i}-01-01"}])
        self.leat("acl", "delete", "--yes", "ana", "write", "t")
        self.until("ana may not write", state="paused")
        self.bucket.fault = lambda *_: None
        self.server.restart()
        self.until("ana may not write", state="paused")
        self.assertEqual([file["partition"] for file in self.files()], [{"leat_day_1": 1}] * 16)
        self.leat("acl", "allow", "ana", "write", "t")
        self.until_files(1)
        self.assert_rows([(datetime.date(1970, 1, 2),)] * 16)


class LongTest(sinks.TableCase):
    """Every other kill hits a merge, during which the table is also read."""

    def setUp(self):
        super().setUp()
        self.uploads, self.stalls = threading.Semaphore(0), False
        self.is_stalled = False
        self.bucket.fault = self.fault

    def fault(self, method, key):
        if method != "PUT" or not key.endswith(".parquet"):
            return None
        if "merged" in key and self.stalls:
            self.is_stalled = True
        if "merged" not in key or self.is_stalled:
            self.uploads.release()
        return "stall" if self.is_stalled else None

    def assert_prefix(self):
        """The table has the rows of the ad-hoc query, except perhaps the last one."""
        wanted = [tuple(row.values()) for row in self.rows(f"{sinks.SELECT} ORDER BY n")]
        count = int(self.table().snapshots[-1]["summary"]["total-records"])
        self.assertGreaterEqual(count, len(wanted) - 1)
        self.assert_rows(wanted[:count])

    def test_many_commits_and_kills_leave_few_files(self):
        self.make_topic()
        self.create(options=", commit = '1ms'")
        chance, kill_count, merge_count = random.Random(seed.SEED), 0, 0
        kills = max(min(sinks.KILLS, COMMITS // 20), 2)
        due = sorted(chance.sample(range(COMMITS - 20), kills), reverse=True)
        producer = None
        for i in itertools.count():
            if i >= COMMITS and not due and int(
                    self.table().metadata["properties"]["leat.file-number"]) >= COMMITS:
                break
            if producer is None:
                producer = confluent_kafka.Producer({**case.connect(self.server.address),
                                                     "enable.idempotence": True, "linger.ms": 0})
            producer.produce("orders", json.dumps({"n": next(self.numbers)}), partition=i % 2)
            self.assertEqual(producer.flush(WAIT_S), 0)
            self.assertTrue(self.uploads.acquire(timeout=WAIT_S))
            self.stalls = bool(due) and i >= due[-1] and kill_count % 2 == 0
            if self.is_stalled:
                self.assert_prefix()
                merge_count += 1
            elif self.stalls or not due or i < due[-1]:
                continue
            self.server.kill()
            self.stalls = self.is_stalled = False
            self.server.start()
            self.until(state="running", records_out=i + 1)
            self.uploads, producer, kill_count = threading.Semaphore(0), None, kill_count + 1
            due.pop()
        self.assert_table()
        self.assert_no_garbage()
        bound = min(100, 15 * len(f"{i:x}"))  # for each level
        case.eventually(lambda: len(self.files()) <= bound, WAIT_S, 0.02, self.files)
        self.assertEqual((kill_count, merge_count), (kills, (kills + 1) // 2))
        print(f"Read during {merge_count} merges by {'; '.join(self.readings())}")
        print(f"{i} records, {kill_count} kills, {len(self.files())} live files, "
              f"{sum('/tables/' in key for _, key in self.bucket.requests) / i:.1f} requests each")


if __name__ == "__main__":
    unittest.main()
