"""Random queries return the same rows as SQLite on a copy that a consumer made."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import random
import sqlite3
import time
import unittest

import confluent_kafka

from lib import case
from lib import jetstream
from lib import sql
from lib.seed import SEED

QUERIES = 150 // case.SLOWER
RECORDS = 400
TYPES = {"_partition": "INTEGER", "_offset": "INTEGER", "_timestamp": "INTEGER", "_key": "TEXT",
         "_value": "TEXT", "id": "", "status": "", "total": "", "flag": ""}
NUMBERS = ("_partition", "_offset", "_timestamp", "id", "total", "flag")
TIMES = ("min(_timestamp)", "max(_timestamp)", "count(*)")
STATES = ("paid", "open", "failed", "geprüft")


def value_of(random_, number):
    """Returns a random value: mostly a JSON object with shuffled and sometimes missing members."""
    if random_.random() < 0.03:
        return random_.choice((None, b"", b"no json", b"[1, 2]", b'"text"'))
    members = [("id", number), ("status", random_.choice(STATES)),
               ("total", random_.randrange(-400, 4000) / 4), ("flag", random_.random() < 0.5)]
    members = [member for member in members if random_.random() < 0.9]
    random_.shuffle(members)
    return json.dumps(dict(members), ensure_ascii=random_.random() < 0.5).encode()


class SameTest(sql.SqlCase):
    """Two topics with transactions, one of them with LogAppendTime, and a stream with deleted
    messages."""

    def write_orders(self, random_, topic, time_type, codecs):
        """Writes committed and aborted transactions."""
        self.make_topic(3, {"message.timestamp.type": time_type}, topic)
        for codec in codecs:
            producer = confluent_kafka.Producer({
                **case.connect(self.server.address), "transactional.id": topic + codec,
                "compression.type": codec, "linger.ms": 5})
            producer.init_transactions(30)
            for number in range(5):
                producer.begin_transaction()
                # Timestamps are either ordered or shuffled, and some old ones are appended late.
                first_ms = int(time.time() * 1000) - random_.choice((0, 1000, 3600000))
                spread = random_.choice((1, 1, 2000))
                for i in range(RECORDS // 5 // len(codecs)):
                    producer.produce(topic, value_of(random_, random_.randrange(RECORDS)),
                                     random_.choice((None, "a", "b", "c")),
                                     partition=random_.randrange(3),
                                     timestamp=first_ms + i + random_.randrange(spread))
                producer.flush()
                if number % 3 == 1:
                    producer.abort_transaction()
                else:
                    producer.commit_transaction()
        with self.raw() as client:
            client.delete_records(topic, 1, 20)

    def write_events(self, random_):
        """Creates a stream and deletes some of its messages individually."""
        client = jetstream.Client(self.server.nats_port)
        self.addCleanup(client.close)
        client.must("STREAM.CREATE.events", {"name": "events", "subjects": ["ev.*"]})
        for number in range(RECORDS // 4):
            client.request(f"ev.{number % 7}", value_of(random_, number) or b"")
        for number in random_.sample(range(1, RECORDS // 4), 40):
            client.must("STREAM.MSG.DELETE.events", {"seq": number})

    def copy(self, database, topic, partitions):
        """Copies what a read_committed consumer gets into a SQLite table."""
        consumer = confluent_kafka.Consumer({
            **case.connect(self.server.address), "group.id": "copy", "enable.partition.eof": True,
            "auto.offset.reset": "earliest", "isolation.level": "read_committed"})
        self.addCleanup(consumer.close)
        consumer.assign([confluent_kafka.TopicPartition(topic, index, 0)
                         for index in range(partitions)])
        rows, ended = [], set()

        def done():
            for message in consumer.consume(500, 0.05):
                if message.error():
                    ended.add(message.partition())
                else:
                    rows.append(self.row_of(message))
            return len(ended) == partitions

        self.assertTrue(case.eventually(done, 30 * case.SLOWER))
        columns = ", ".join(f"{name} {kind}" for name, kind in TYPES.items())
        database.execute(f"CREATE TABLE {topic} ({columns})")
        database.executemany(f"INSERT INTO {topic} VALUES ({', '.join('?' * len(TYPES))})",
                             sorted(rows, key=lambda row: row[:2]))
        return len(rows)

    @staticmethod
    def row_of(message):
        value = message.value()
        try:
            fields = json.loads(value or b"")
        except ValueError:
            fields = None
        fields = fields if isinstance(fields, dict) else {}
        key = message.key()
        return (message.partition(), message.offset(), message.timestamp()[1],
                key and key.decode(), None if value is None else value.decode(),
                *(fields.get(name) for name in ("id", "status", "total", "flag")))

    # --- queries ---

    @staticmethod
    def condition(random_, database, topic):
        """Returns a random condition that is true for some rows."""
        name = random_.choice(list(TYPES))
        found = database.execute(
            f"SELECT {name} FROM {topic} ORDER BY random() LIMIT 1").fetchone()[0]
        if found is None or random_.random() < 0.1:
            return f"{name} IS {random_.choice(('', 'NOT '))}NULL"
        literal = "'" + found.replace("'", "''") + "'" if isinstance(found, str) else repr(found)
        if name in NUMBERS and random_.random() < 0.2:
            literal = f"{found + 0.5}"
        return f"{name} {random_.choice(('=', '<', '>', '<=', '>=', '<>'))} {literal}"

    def where(self, random_, database, topic):
        parts = [self.condition(random_, database, topic) for _ in range(random_.randrange(4))]
        return " WHERE " + random_.choice((" AND ", " AND ", " OR ")).join(parts) if parts else ""

    def narrow(self, random_, database, topic):
        """Returns conditions that are pushed down to the log, which counts whole batches by
        header."""
        names = random_.sample(("_partition", "_offset", "_timestamp", "_key"),
                               random_.randrange(3))
        parts = []
        for name in names:
            found, = database.execute(
                f"SELECT {name} FROM {topic} ORDER BY random() LIMIT 1").fetchone()
            sign = "=" if name == "_key" else random_.choice(("=", "<", ">", "<=", ">="))
            parts.append(f"{name} {sign} '{found}'" if name == "_key"
                         else f"{name} {sign} {found + random_.choice((0, 0, 0.5, -7))}")
        return " WHERE " + " AND ".join(parts) if parts else ""

    def newest(self, random_, database, topic):
        """Returns a query whose reader may reuse what earlier readers opened."""
        return (f"SELECT * FROM (SELECT _offset FROM {topic}{self.narrow(random_, database, topic)}"
                f" ORDER BY _offset DESC LIMIT {random_.randrange(60)})")

    def query(self, random_, database):
        topic = random_.choice(("orders", "stamped", "events"))
        where = self.where(random_, database, topic)
        columns = ", ".join(random_.sample(list(TYPES), random_.randrange(1, 6)))
        limit = random_.choice(("", f" LIMIT {random_.randrange(30)}",
                                f" LIMIT {random_.randrange(30)} OFFSET {random_.randrange(30)}"))
        return random_.choice((
            f"SELECT {columns} FROM {topic}{where} ORDER BY _partition, _offset{limit}",
            f"SELECT {columns} FROM {topic}{where} ORDER BY _offset DESC, _partition{limit}",
            f"SELECT _offset FROM {topic}{where} ORDER BY _offset DESC{limit}",
            f"SELECT _offset FROM {topic}{where} ORDER BY _offset{limit}",
            f"SELECT {columns} FROM {topic} WHERE _partition = {random_.randrange(3)} "
            f"AND _offset < {random_.randrange(20, RECORDS)} ORDER BY _offset DESC{limit}",
            " UNION ALL ".join(self.newest(random_, database, topic) for _ in range(3)),
            f"SELECT {columns} FROM {topic}{where} "
            f"ORDER BY _timestamp DESC, _partition, _offset DESC{limit}",
            f"SELECT count(*), count(status), sum(total), min(_key), max(_offset) FROM {topic}"
            + where,
            f"SELECT count(*) FROM {topic}{self.narrow(random_, database, topic)}",
            f"SELECT _partition, count(*) AS n FROM {topic}"
            f"{self.narrow(random_, database, topic)} GROUP BY _partition HAVING n > 1{limit}",
            f"SELECT {random_.choice(('min', 'max'))}(_timestamp) FROM {topic}"
            f"{self.narrow(random_, database, topic)}",
            f"SELECT {', '.join(random_.sample(TIMES, random_.randrange(1, 4)))} FROM {topic}"
            f"{self.narrow(random_, database, topic)}",
            f"SELECT _partition, {', '.join(random_.sample(TIMES, random_.randrange(1, 4)))} "
            f"FROM {topic}{self.narrow(random_, database, topic)} GROUP BY _partition{limit}",
            f"SELECT status, flag, count(*) AS n, avg(total) FROM {topic}{where} "
            f"GROUP BY status, flag ORDER BY 1, 2{limit}",
            f"SELECT DISTINCT {columns} FROM {topic}{where} ORDER BY {columns}{limit}",
            f"SELECT o.id, o._offset, e._offset FROM orders o JOIN events e ON e.id = o.id "
            f"ORDER BY 1, 2, 3{limit}",
            f"SELECT _offset, (SELECT count(*) FROM events e WHERE e.status = o.status) AS n "
            f"FROM orders o WHERE _partition = {random_.randrange(4)} ORDER BY 1 DESC LIMIT 5"))

    def test_old_records_appended_later(self):
        """The newest records are found without reading the old ones before and after them."""
        topic, now_ms, count = self.make_topic(2), int(time.time() * 1000), 60000
        times = [now_ms + 1000, *(now_ms - count + i for i in range(count)),
                 *(now_ms - 10 * count + i for i in range(2 * count))]
        producer = confluent_kafka.Producer({
            **case.connect(self.server.address), "linger.ms": 5, "batch.num.messages": 500,
            "queue.buffering.max.messages": 4 * count})
        for i, time_ms in enumerate(times):
            producer.produce(topic, str(i), partition=i % 2, timestamp=time_ms)
        self.assertEqual(producer.flush(60), 0)
        times.sort(reverse=True)
        for query, wanted in (("SELECT max(_timestamp) AS at", times[:1]),
                              ("SELECT _timestamp AS at", times[:100])):
            more = " ORDER BY _timestamp DESC LIMIT 100" if len(wanted) > 1 else ""
            answer = self.sql(f'{query} FROM "{topic}"{more}', stats=True)
            self.assertEqual([row["at"] for row in answer.rows], wanted)
            self.assertLess(answer.end["records"], 5000)
            self.assertLess(answer.end["bytes"], 1500000)  # of 2.3 million
        self.assertEqual(self.rows(f'SELECT min(_timestamp) AS at FROM "{topic}"'),
                         [{"at": times[-1]}])

    def test_random_queries(self):
        seed = int(os.environ.get("SEED") or SEED)
        random_ = random.Random(seed)
        database = sqlite3.connect(":memory:")
        self.addCleanup(database.close)
        self.write_orders(random_, "orders", "CreateTime", ("none", "gzip", "zstd"))
        self.write_orders(random_, "stamped", "LogAppendTime", ("zstd",))
        self.write_events(random_)
        for topic in ("orders", "stamped"):
            self.assertGreater(self.copy(database, topic, 3), RECORDS // 3)
        self.assertEqual(self.copy(database, "events", 1), RECORDS // 4 - 40)
        for _ in range(QUERIES):
            query = self.query(random_, database)
            expected = [list(row) for row in database.execute(query)]
            found = [list(row.values()) for row in self.rows(query)]
            self.assertEqual(found, expected, f"SEED={seed}: {query}")


if __name__ == "__main__":
    unittest.main()
