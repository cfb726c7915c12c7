"""A lookup by key in a changing view, a source with a primary key or LATEST reads only that key."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import pathlib
import random
import struct
import time
import unittest
from concurrent import futures

import confluent_kafka
import psycopg
from confluent_kafka import admin

from lib import batch
from lib import case
from lib import postgres
from lib.sql_cases import continuous

ROUNDS = int(os.environ.get("LEAT_LOOKUP_ROUNDS", "6"))
SEED = int(os.environ.get("LEAT_LOOKUP_SEED", "1"))
TIMEOUT_S = continuous.TIMEOUT_S


class LookupTest(postgres.PostgresCase, continuous.ContinuousCase):
    kafka = continuous.ContinuousCase.kafka + ", log.cleaner.backoff.ms: 50"

    def append(self, topic, pairs, partition=0, time_ms=1000):
        records = [(key if isinstance(key, bytes) else key.encode(),
                    None if value is None else json.dumps(value).encode(), ())
                   for key, value in pairs]
        built = batch.build(records, time_ms)
        with self.raw() as client:
            case.eventually(lambda: client.produce(topic, partition, built)[0] == 0, TIMEOUT_S)

    def read(self, query, **params):
        """Returns the sorted rows, and the number of records that were read."""
        answer = self.sql(query, stats=True, params=params)
        self.assertEqual((answer.status, answer.error), (200, None), f"{query}: {answer.text}")
        return sorted((tuple(row.values()) for row in answer.rows), key=repr), answer.end["records"]

    def repeated(self, query, **params):
        first = self.read(query, **params)[0]
        second = self.read(query, **params)
        self.assertEqual(first, second[0], query)
        return second

    def admin(self):
        return admin.AdminClient(self.client_settings())

    def test_a_view_is_read_by_its_key_and_by_its_columns(self):
        self.make_topic(2, name="sales")
        self.append("sales", [("", {"k": f"k{n % 100}", "d": n % 3, "v": n}) for n in range(300)])
        views = {"one": "SELECT k, count(*) AS n FROM sales GROUP BY k",
                 "two": "SELECT upper(k) AS u, d, sum(v) AS n FROM sales GROUP BY d, 1",
                 "own": "SELECT 'x' || k AS _key, k, count(*) AS n FROM sales GROUP BY k",
                 "top": "SELECT k, v, n FROM (SELECT k, v, row_number() OVER (PARTITION BY k "
                        "ORDER BY v DESC) AS n FROM sales) WHERE n <= 2",
                 "chained": "SELECT n, count(*) AS c FROM (SELECT v, max(d) AS n FROM sales "
                            "GROUP BY v) GROUP BY n"}
        for name, select in views.items():
            self.rows(f"CREATE MATERIALIZED VIEW {name} WITH ({continuous.QUICK}) AS {select}")
        for name in views:
            self.until(name, records_in=300, backfilling=0)
        for query, wanted in (
                ("SELECT n FROM one WHERE _key = 'k7'", [(3,)]),
                ("SELECT n FROM one WHERE k = :k", [(3,)]),
                ("SELECT n FROM one WHERE k = 'none'", []),
                ("SELECT k FROM one WHERE _key IN ('k1', 'k2', 'k1', NULL)", [("k1",), ("k2",)]),
                ("SELECT n FROM one WHERE k = :k ORDER BY _timestamp DESC LIMIT 1", [(3,)]),
                ("SELECT count(*) FROM one WHERE k IN (:k, 'k8')", [(2,)]),
                ("SELECT n FROM two WHERE u = 'K7' AND d IN (1, 2)", [(107,), (7,)]),
                ("SELECT n FROM own WHERE k = :k", [(3,)]),
                ("SELECT c FROM chained WHERE n = 1", [(100,)]),
                ("SELECT v FROM top WHERE k = :k", [(107,), (207,)])):
            self.assertEqual(self.repeated(query, k="k7"), (wanted, self.read_for(query, wanted)),
                             query)
        with psycopg.connect(host="127.0.0.1", port=self.port, user="guest") as connection:
            self.assertEqual(connection.execute("SELECT n FROM two WHERE u = %s AND d = %s",
                                                ("K7", 1)).fetchall(), [(7,)])

    def test_a_stored_subquery_looks_up_its_numbers(self):
        self.make_topic(name="shops")
        self.make_topic(name="buys")
        self.append("shops", [(str(n), {"city": f"c{n}"}) for n in range(3000)])
        self.append("buys", [("", {"shop": shop}) for shop in (7, 7, "8", "none")])
        rows, read = self.repeated(
            "SELECT shop, city FROM (SELECT shop FROM buys GROUP BY 1 LIMIT 5) b "
            "JOIN LATEST(shops) s ON s._key = b.shop")
        self.assertEqual(rows, [("8", "c8"), (7, "c7")])
        self.assertLess(read, 100)

    @staticmethod
    def read_for(query, wanted):
        return wanted[0][0] if "count(*)" in query else len(wanted)

    def test_a_view_indexes_a_table_by_an_expression(self):
        self.make_topic(name="people")
        self.make_topic(name="visits")
        self.append("people", [(f"p{n}", {"after": {"id": n, "age": n % 90}}) for n in range(500)])
        self.append("people", [("p1", None), ("p2", {"after": {"id": 900, "age": 5}})])
        self.append("visits", [(f"v{n}", {"who": n}) for n in (0, 1, 2, 95, 900)])
        select = ("SELECT who, p.after ->> 'age' AS age FROM visits "
                  "LEFT JOIN LATEST(people) p ON p.after ->> 'id' {} who")

        def operator(sign, options=continuous.QUICK):
            rows = self.rows(f"EXPLAIN CREATE MATERIALIZED VIEW ages WITH ({options}) AS "
                             + select.format(sign))
            return next(word for word in ("chain", "pass") if word in str(rows[0]))

        self.assertEqual([operator("="), operator("<"), operator("=", "parallelism = 2")],
                         ["chain", "pass", "pass"])
        for _ in range(2):
            self.rows(f"CREATE OR REPLACE MATERIALIZED VIEW ages WITH ({continuous.QUICK}) AS "
                      + select.format("="))
        self.until("ages", records_out=5)
        self.assertEqual(self.read("SELECT _key, who, age FROM ages")[0],
                         [("v0", 0, 0), ("v1", 1, None), ("v2", 2, None), ("v900", 900, 5),
                          ("v95", 95, 5)])

    def test_only_stable_records_of_the_present_topic_count(self):
        query = "SELECT v FROM LATEST(moves) WHERE _key = 'a'"
        self.make_topic(name="moves")
        self.append("moves", [("a", {"v": 1}), ("b", {"v": 0})])
        producer = confluent_kafka.Producer({**self.client_settings(), "transactional.id": "t"})
        producer.init_transactions(TIMEOUT_S)
        for value, end, wanted in ((2, producer.abort_transaction, 1),
                                   (3, producer.commit_transaction, 3)):
            producer.begin_transaction()
            producer.produce("moves", json.dumps({"v": value}), "a")
            producer.flush(TIMEOUT_S)
            self.assertEqual(self.repeated(query), ([(1,)], 1))
            end(TIMEOUT_S)
            self.append("moves", [("b", {"v": value})])
            case.eventually_equal(lambda: self.read(query.replace("'a'", "'b'"))[0], [(value,)],
                                  TIMEOUT_S)
            self.assertEqual(self.repeated(query), ([(wanted,)], 1))
        client = self.admin()
        client.create_partitions([admin.NewPartitions("moves", 2)])["moves"].result(TIMEOUT_S)
        self.append("moves", [("a", {"v": 4})], partition=1, time_ms=int(time.time() + 60) * 1000)
        case.eventually_equal(lambda: self.read(query), ([(4,)], 2), TIMEOUT_S)
        client.delete_topics(["moves"])["moves"].result(TIMEOUT_S)
        case.eventually(lambda: "moves" not in self.topics(), TIMEOUT_S)
        self.make_topic(name="moves")
        self.append("moves", [("b", {"v": 0}), ("a", {"v": 5})])
        self.assertEqual(self.repeated(query), ([(5,)], 1))

    def test_a_deleted_message_uncovers_the_one_before_it(self):
        client = self.nats_client()
        client.request("$JS.API.STREAM.CREATE.KV_b",
                       json.dumps({"name": "KV_b", "subjects": ["$KV.b.>"]}).encode())
        for key, value in (("a", 1), ("a", 2), ("b", 3)):
            client.request(f"$KV.b.{key}", json.dumps({"v": value}).encode())
        query = "SELECT v FROM LATEST(KV_b) WHERE _key IN ('a', 'b')"
        self.assertEqual(self.repeated(query), ([(2,), (3,)], 2))
        client.request("$JS.API.STREAM.MSG.DELETE.KV_b", b'{"seq": 2}')
        self.assertEqual(self.repeated(query), ([(1,), (3,)], 2))

    def test_lookups_equal_scans(self):
        rng = random.Random(SEED)
        compacted = {"cleanup.policy": "compact,delete", "segment.ms": "1",
                     "delete.retention.ms": "0", "min.cleanable.dirty.ratio": "0"}
        self.make_topic(2, compacted, name="plain")
        self.make_topic(2, compacted, name="keyed")
        self.rows("CREATE SOURCE keyed (id INTEGER, v INTEGER, PRIMARY KEY (id))")
        keys = ["7", "007", "7.0", " 7", "0.3", "1e2", "100", "a", "A", "", b"\xff", "9" * 20]
        values = ["7", "'7'", "'007'", "7.0", "0.1 + 0.2", "100", "'a'", "''", "x'ff'", "NULL", "2",
                  "CAST(7 AS INTEGER)", "CAST(0.3 AS REAL)", "'3'", "9" * 20, f"'{'9' * 20}'"]
        spellings = (str, lambda n: json.dumps({"id": n}), lambda n: struct.pack(">q", n))

        def condition(column):
            some = rng.sample(values, 3)
            return rng.choice((
                f"{column} = {some[0]}", f"{column} IN ({', '.join(some)})",
                f"{column} IN (SELECT {some[0]} UNION ALL SELECT {some[1]})",
                f"{column} = {some[0]} AND _partition = 1",
                f"{column} = {some[0]} AND _offset > 9"))

        def agrees(table, where):
            """The limit keeps the condition from the topic. Compaction may run between the two."""
            select = "SELECT _partition, _offset, v FROM"
            scan = f"{select} (SELECT * FROM {table} LIMIT 1000000) WHERE {where}"
            for _ in range(20):
                before = self.read(scan)[0]
                found = self.read(f"{select} {table} WHERE {where}")[0]
                if found == before or self.read(scan)[0] == before:
                    break
            self.assertEqual(found, before, f"{table}: {where}")
            return len(found)

        row_count = 0
        for turn in range(ROUNDS):
            for partition in (0, 1):
                ids = [rng.choice((2, 3, 7, 100)) for _ in range(4)]
                for topic, names in (("plain", rng.choices(keys, k=8)),
                                     ("keyed", [rng.choice(spellings)(n) for n in ids])):
                    self.append(topic, [(name, {"v": rng.randrange(99)} if rng.random() < 0.8
                                         else None) for name in names], partition,
                                1000 + turn + rng.randrange(3))
            if turn % 6 == 2:
                with self.raw() as client:
                    self.assertEqual(client.delete_records("plain", 0, 8 * turn + 4)[1], 0)
            elif turn % 6 == 4:
                self.server.restart(kill=True)
                case.eventually(lambda: self.sql("SELECT 1 FROM plain, keyed WHERE id = 0").status
                                == 200, TIMEOUT_S)
            cases = [(table, condition(column)) for table, column in
                     [("LATEST(plain)", "_key"), ("keyed", "id"), ("keyed", "_key")] * 6]
            with futures.ThreadPoolExecutor(3) as pool:
                row_count += sum(pool.map(lambda each: agrees(*each), cases))
        self.assertGreater(row_count, 2 * ROUNDS)


class FullTest(continuous.ContinuousCase):
    memory = "32mib"
    count = 120000

    def fill(self, name):
        self.make_topic(name=name)
        producer = confluent_kafka.Producer({**self.client_settings(),
                                             "queue.buffering.max.messages": 0})
        for n in (*range(self.count), *range(1000)):  # such a key needs two entries
            producer.produce(name, b"1", f"0{n}")
        self.assertEqual(producer.flush(TIMEOUT_S), 0)

    def look_up(self, name, n):
        """Returns the number of records that were read."""
        answer = self.sql(f"SELECT _offset FROM LATEST({name}) WHERE _key = '0{n}'", stats=True)
        self.assertEqual(answer.rows, [{"_offset": n + self.count * (n < 1000)}] * (n < self.count))
        return answer.end["records"]

    def test_an_index_that_does_not_fit_continues_in_a_file(self):
        self.fill("many")
        self.assertLess(self.look_up("many", 7), 2 * self.count)
        for n in 0, 999, self.count, *random.Random(SEED).sample(range(self.count), 50):
            self.assertLessEqual(self.look_up("many", n), 1)

    def test_a_damaged_file_leaves_a_scan(self):
        def files():
            return {path for path in pathlib.Path(f"/proc/{self.server.process.pid}/fd").iterdir()
                    if path.is_file() and "/queries/" in os.path.realpath(path)}
        self.fill("damaged")
        before = files()
        self.look_up("damaged", 7)
        (path,) = files() - before
        path.write_bytes(bytes(path.stat().st_size))
        self.assertTrue(any(self.look_up("damaged", n) > self.count for n in range(100, 110)))
        case.eventually_equal(files, before, TIMEOUT_S)


class ManyFilesTest(continuous.ContinuousCase):
    memory = "32mib"

    def look_up(self, name):
        answer = self.sql(f"SELECT _key FROM LATEST({name}) WHERE _key = '07'", stats=True)
        self.assertEqual(answer.rows, [{"_key": "07"}])
        return answer.end["records"]

    def test_many_indexes_continue_in_files(self):
        """The small tables of the first topic's partitions leave no memory for the others."""
        topics = {"wide": (64, 120000), **{f"t{n}": (1, 4000) for n in range(20)}}
        producer = confluent_kafka.Producer({**self.client_settings(),
                                             "queue.buffering.max.messages": 0})
        for name, (partition_count, count) in topics.items():
            self.make_topic(partition_count, name=name)
            for n in range(count):
                producer.produce(name, b"1", f"0{n}")
        self.assertEqual(producer.flush(TIMEOUT_S), 0)
        for name in topics:
            self.look_up(name)
        self.assertEqual([self.look_up(name) for name in topics], [1] * len(topics))


if __name__ == "__main__":
    unittest.main()
