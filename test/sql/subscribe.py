"""SUBSCRIBE over HTTP, over the PostgreSQL listener and in leat sql."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import http.client
import json
import random
import unittest

import confluent_kafka
import psycopg
from psycopg.rows import dict_row

from lib import batch
from lib import case
from lib import command
from lib import postgres

TIMEOUT_S = postgres.TIMEOUT_S


class SubscribeTest(postgres.PostgresCase):
    kafka = "log.cleaner.backoff.ms: 50"
    memory = "256m"  # allows more subscriptions than HTTP does
    time_ms = 1700000000000

    def put(self, topic, *rows, partition=0):
        """Writes (key, value) pairs, each batch with a later timestamp."""
        self.time_ms += 1
        records = [(key and str(key).encode(), value and json.dumps(value).encode(), ())
                   for key, value in rows]
        self.assertEqual(
            self.producer.produce(topic, partition, batch.build(records, self.time_ms))[0], 0)

    def setUp(self):
        super().setUp()
        self.producer = self.raw()

    def source(self, name, partitions=1, **settings):
        self.make_topic(partitions, {"retention.ms": "-1", **settings}, name)
        self.rows(f"CREATE SOURCE {name} (id INTEGER, n INTEGER, PRIMARY KEY (id))")

    @contextlib.contextmanager
    def over_http(self, text, after=None):
        client = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=TIMEOUT_S)
        with contextlib.closing(client):
            client.request("POST", "/api/v1/sql",
                           json.dumps({"sql": text.replace("?", ":p"), "params": {"p": after}}))
            with client.getresponse() as response:
                yield map(json.loads, response)

    @contextlib.contextmanager
    def over_postgres(self, text, after=None):
        with psycopg.connect(host="127.0.0.1", port=self.port, user="u", row_factory=dict_row,
                             options=f"-c statement_timeout={TIMEOUT_S}s") as connection:
            connection.execute("DECLARE c CURSOR FOR " + text.replace("?", "%s"), [after])
            yield iter(lambda: connection.execute("FETCH c").fetchone(), None)

    def until_progress(self, rows):
        """Returns the rows before the next progress row, and its position."""
        found = []
        for row in rows:
            self.assertIn("_op", row)
            if row["_op"] == "progress":
                return found, row["_position"]
            found.append(row)
        raise AssertionError(f"The subscription has ended after {found}.")

    def position(self, name):
        with self.over_http(f"SUBSCRIBE {name} WITH (snapshot = false, progress)") as rows:
            found, position = self.until_progress(rows)
        self.assertEqual(found, [])
        return position

    def follow(self, name, where, write, chance):
        """Follows a table through many connections, and compares it with the ad-hoc query."""
        text = f"SUBSCRIBE {name} WHERE {where} WITH (progress = true, after = ?)"
        table, seen, position, operations = {}, set(), None, set()

        def apply(rows):
            found, after = self.until_progress(rows)
            for row in found:
                place = row["_partition"], row["_offset"]
                self.assertNotIn(place, seen)
                seen.add(place)
                operations.add(row["_op"])
                if row["_op"] == "delete":
                    table.pop(row["_key"], None)
                else:
                    table[place if row["_op"] == "insert" else row["_key"]] = (*place, row["n"])
            return after

        for connection in range(4):
            write()
            with (self.over_http, self.over_postgres)[connection % 2](text, position) as rows:
                position = apply(rows)
                for _ in range(chance.randrange(1, 3)):
                    write()
                    position = apply(rows)
                if chance.random() < 0.5:
                    write()
                    next(rows)  # a client forgets what it has received after its last progress row
        with self.over_http(text, position) as rows:
            while True:
                apply(rows)
                wanted = self.rows(f"SELECT _partition, _offset, n FROM {name} WHERE {where}")
                if sorted(table.values()) == sorted(tuple(row.values()) for row in wanted):
                    self.assertTrue(wanted)
                    return operations

    def test_a_subscriber_that_reconnects_equals_the_query(self):
        seed = random.randrange(1 << 32)
        print("seed", seed)
        chance = random.Random(seed)
        self.make_topic(3, {"retention.ms": "-1"}, "events")
        self.source("keyed", 3)

        def add_events():
            self.put("events", *((None, {"k": k, "n": chance.randrange(10)}) for k in range(9)),
                     partition=chance.randrange(3))

        def change_keys():  # keys also move between partitions
            for partition in chance.sample(range(3), 2):
                self.put("keyed", *((key, {"n": chance.randrange(10)} if chance.random() < 0.8
                                     else None) for key in chance.choices(range(1, 30), k=20)),
                         partition=partition)

        add_events()
        self.rows("CREATE MATERIALIZED VIEW picked AS SELECT k, n FROM events WHERE k > 1")
        self.rows("CREATE MATERIALIZED VIEW sums AS "
                  "SELECT k, sum(n + 1) AS n FROM events GROUP BY k")
        self.assertEqual(self.follow("events", "n > 2", add_events, chance), {"insert"})
        self.assertEqual(self.follow("picked", "n > 2", add_events, chance), {"insert"})
        self.assertEqual(self.follow("sums", "k = 0 OR mod(n, 3) > 0", add_events, chance),
                         {"upsert", "delete"})
        self.assertEqual(self.follow("keyed", "n > 2", change_keys, chance), {"upsert", "delete"})

    def test_each_change_and_a_new_partition(self):
        self.source("prices")
        self.put("prices", (1, {"n": 5}), (2, {"n": 6}), (3, {"n": 0}), (2, None),
                 ('{"id":1}', {"n": 7}))
        with self.over_http("SUBSCRIBE prices WHERE n > 1 WITH (progress);") as rows:
            def changes():
                return [(row["_op"], row["id"], row["n"]) for row in self.until_progress(rows)[0]]
            self.assertEqual(changes(), [("upsert", 1, 7)])
            self.put("prices", (3, {"n": 2}), (3, {"n": 1}), (None, {"n": 9}), (1, None))
            self.assertEqual(changes(), [("upsert", 3, 2), ("delete", 3, 1), ("delete", 1, None)])
            self.producer.create_partitions("prices", 2)
            self.put("prices", (4, {"n": 4}), partition=1)
            self.assertEqual(changes(), [("upsert", 4, 4)])
            self.producer.delete_topic("prices")
            self.assertRegex(next(rows)["@error"]["message"], "deleted|cannot be read")

    def test_debezium(self):
        def event(operation, note):
            return {"op": operation, "after": {"note": note}}

        self.make_topic(1, {"retention.ms": "-1"}, "captured")
        self.rows("CREATE SOURCE captured (id INT PRIMARY KEY, note TEXT) "
                  "WITH (envelope = 'debezium')")
        unchanged = (2, event("u", "__debezium_unavailable_value"))
        self.put("captured", (1, event("c", "a")), (None, {"op": "t"}), (2, event("c", "b")),
                 unchanged)
        for change in (unchanged, (None, {"op": "t"})):
            with self.over_http("SUBSCRIBE captured WITH (progress)") as rows:
                self.assertEqual([(row["id"], row["note"]) for row in self.until_progress(rows)[0]],
                                 [(2, "b")])
                self.put("captured", change)
                self.assertIn("materialized view", next(rows)["@error"]["message"])

    def test_an_empty_view_has_numbers_and_no_progress_row_splits_a_transaction(self):
        self.make_topic(4, {"retention.ms": "-1"}, "ticks")
        self.rows("CREATE SOURCE ticks (k INTEGER)")
        self.rows("CREATE MATERIALIZED VIEW even AS SELECT k, count(*) AS n FROM ticks GROUP BY k")
        with self.over_postgres("SUBSCRIBE even WITH (progress, after = ?)") as rows:
            for n in range(1, 6):
                self.put("ticks", *((None, {"k": k}) for k in range(12)))
                found = []
                while not found:
                    found = self.until_progress(rows)[0]
                self.assertEqual([row["n"] for row in found], [n] * 12)

    def test_only_committed_records(self):
        name = self.topic([{"n": 0}])
        producer = confluent_kafka.Producer({**case.connect(self.server.address),
                                             "transactional.id": name})
        producer.init_transactions(TIMEOUT_S)
        with self.over_http(f"SUBSCRIBE {name}") as rows:
            self.assertEqual(next(rows)["n"], 0)
            for n, end in (1, producer.abort_transaction), (2, producer.commit_transaction):
                producer.begin_transaction()
                producer.produce(name, json.dumps({"n": n}))
                producer.flush(TIMEOUT_S)
                end(TIMEOUT_S)
            self.assertEqual(next(rows)["n"], 2)

    def test_old_and_foreign_positions(self):
        def resume(name, position):
            answer = self.sql(f"SUBSCRIBE {name} WITH (after = '{position}')", limits={"rows": 1})
            return answer.status, answer.error["message"][:24]

        self.source("short", **{"cleanup.policy": "compact", "delete.retention.ms": "1",
                                "segment.ms": "1", "min.cleanable.dirty.ratio": "0"})
        self.put("short", (1, {"n": 1}))
        position = self.position("short")
        self.put("short", (1, None))

        def is_cleaned():
            self.time_ms += 1000
            self.put("short", (2, {"n": 2}))
            batches = batch.split(self.producer.fetch("short", 0, 0)[2])
            return all(record[1] != b"1" for each in batches for record in each.records())
        case.eventually(is_cleaned, TIMEOUT_S, 0.05)
        self.assertEqual(resume("short", position), (410, "The position is too old:"))

        name = self.topic([{"n": 1}])
        self.assertEqual(resume(name, position), (400, "The position belongs to "))
        position = self.position(name)
        self.assertEqual(resume(name, position + "0"), (400, "The position is beyond t"))
        self.assertEqual(resume(name, position + "x"), (400, "The value of after is no"))
        self.produce(name, [{"n": 2}, {"n": 3}])
        self.producer.delete_records(name, 0, 2)
        self.assertEqual(resume(name, position), (410, "The position is too old:"))
        self.assertEqual(
            self.client().ask(postgres.query(f"SUBSCRIBE {name} WITH (after = '{position}')")),
            ["E:72000", "Z:I"])

    def test_refusals(self):
        self.source("r")
        for text, words, at in (
                ("SUBSCRIBE", "incomplete", ""),
                ("SUBSCRIBE (SELECT 1)", "materialized view", "("),
                ("SUBSCRIBE absent", "There is no topic absent", None),
                ("SUBSCRIBE sys.topics", "System tables", "."),
                ("SUBSCRIBE r WHERE n > 1) OR (1", "Syntax error", ")"),
                ("SUBSCRIBE r WHERE n > 1 AND typo", "There is no column", "typo"),
                ("SUBSCRIBE r WHERE n IN (SELECT n FROM r)", "subquery", "SELECT"),
                ("SUBSCRIBE r WHERE count(*) > 1", "aggregates need", None),
                ("SUBSCRIBE r WITH (progress = 2)", "Syntax error", "2")):
            answer = self.sql(text)
            self.assertEqual(answer.status, 400, text)
            self.assertIn(words, answer.error["message"])
            self.assertEqual(answer.error.get("offset"), at if at is None else text.rindex(at))

    def test_copy_cancellation_and_leat_sql(self):
        name = self.topic([{"n": 1}, {"n": 2}])
        client = self.client()
        client.send(postgres.query(f"COPY (SUBSCRIBE public.{name} WHERE n > 1) TO STDOUT"))
        self.assertEqual(client.receive(), "H")
        self.assertRegex(client.receive(), r"^d:insert\t\\N\t.*\t2$")
        self.produce(name, [{"n": 3}])
        self.assertRegex(client.receive(), r"^d:insert\t.*\t3$")
        client.cancel()
        self.assertEqual(client.ask(), ["E:57014", "Z:I"])
        done = command.run(self.server.address, "sql", f"SUBSCRIBE {name}", "--max-rows", "2",
                           "--http", f"127.0.0.1:{self.http_port}")
        self.assertEqual(done.out.count("insert"), 2, done.out + done.err)
        self.assertIn("limit of 2", done.err)

    def test_the_limit_is_their_own_and_a_disconnection_frees_it(self):
        text = f"SUBSCRIBE {self.topic([])} WITH (progress)"

        def is_accepted(stack):
            return "_op" in next(stack.enter_context(self.over_http(text)))

        with contextlib.ExitStack() as stack:
            for _ in range(128):  # those of earlier tests may still be ending
                case.eventually(lambda: is_accepted(stack), TIMEOUT_S)
            self.assertIn("Too many subscriptions", self.sql(text).error["message"])
            self.assertEqual(self.rows("SELECT 1 AS n"), [{"n": 1}])
        with contextlib.ExitStack() as stack:
            case.eventually(lambda: is_accepted(stack), TIMEOUT_S)


if __name__ == "__main__":
    unittest.main()
