"""Continuous queries whose state, history or tables exceed memory. LEAT_LARGE=1: the full size."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import hashlib
import operator
import os
import socket
import threading
import unittest

import confluent_kafka

from lib import case
from lib import nats
from lib.sql_cases import continuous

IS_LARGE = bool(os.environ.get("LEAT_LARGE"))
MEMORY_BYTES = 64 << 20
PAD = "x" * 800


class LargeCase(continuous.ContinuousCase):
    memory = "64m"

    def load(self, topic, records):
        """Produces triples of a partition, a key and a value."""
        producer = confluent_kafka.Producer({**self.client_settings(), "batch.size": 65536})
        for number, (partition, key, value) in enumerate(records):
            producer.produce(topic, value, key, partition)
            if number % 20000 == 0:
                producer.flush(continuous.TIMEOUT_S)
        self.assertEqual(producer.flush(continuous.TIMEOUT_S), 0)

    def finish(self, name, records_out, memory_factor=1):
        """Waits for as long as the query makes progress, and returns its row."""
        progress = operator.itemgetter("records_out", "lag")
        row = self.status(name)
        while progress(row) != (records_out, 0):
            case.eventually(lambda row=row: progress(self.status(name)) != progress(row),
                            continuous.TIMEOUT_S, 0.1, what=row)
            row = self.status(name)
        if case.SLOWER == 1:  # Sanitizers need memory of their own.
            self.assertLess(self.server.rss_peak_bytes(), MEMORY_BYTES * memory_factor)
        return row


def many_select(number):
    return ("ts FROM tiny WHERE ts > 0" if number % 8 else
            "window_start, count(*) AS n FROM TUMBLE(tiny, ts, 1) GROUP BY 1")


class ManyTest(LargeCase):
    def test_views_give_back_the_memory_of_their_steps(self):
        views, count = 100 if IS_LARGE else 32, 12000
        self.make_topic(name="tiny")
        self.rows("CREATE SOURCE tiny (ts INTEGER, WATERMARK FOR ts AS ts - 0)")
        self.load("tiny", ((0, None, f'{{"ts":{ts}}}') for ts in range(count + 1)))
        for number in range(views):
            self.rows(f"CREATE MATERIALIZED VIEW v{number} AS SELECT {many_select(number)}")
            self.finish(f"v{number}", count)


class CrowdTest(LargeCase):
    nats = True

    def subscriber(self, number):
        """Returns the socket of a subscriber, of which the caller reads a little at a time."""
        client = self.enterContext(nats.Client(self.server.nats_port, continuous.TIMEOUT_S))
        client.send(b"SUB crowd.%d 1\r\n" % number)
        client.flush()
        client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        client.socket.setblocking(False)
        return client.socket

    def crowd(self, is_over, closed):
        """Floods ten slow subscribers, and replaces each that the server disconnects."""
        block = b"".join(b"PUB crowd.%d 1000\r\n%s\r\n" % (number, bytes(1000))
                         for number in range(10)) * 50
        subscribers = [self.subscriber(number) for number in range(10)]
        with nats.Client(self.server.nats_port, continuous.TIMEOUT_S) as publisher:
            while not is_over.wait(0.01):
                publisher.send(block)
                for number, subscriber in enumerate(subscribers):
                    with contextlib.suppress(BlockingIOError):
                        with contextlib.suppress(ConnectionError):
                            if subscriber.recv(8192):
                                continue
                        closed.append(number)
                        subscribers[number] = self.subscriber(number)

    def test_two_hundred_views_beside_ten_slow_subscribers(self):
        count, is_over, closed = 12000 if IS_LARGE else 1000, threading.Event(), []
        self.make_topic(name="tiny")
        self.rows("CREATE SOURCE tiny (ts INTEGER, WATERMARK FOR ts AS ts - 0)")
        for number in range(200):
            self.rows(f"CREATE MATERIALIZED VIEW v{number} AS SELECT {many_select(number)}")
        thread = threading.Thread(target=self.crowd, args=(is_over, closed))
        thread.start()
        try:
            case.eventually(lambda: closed, continuous.TIMEOUT_S)
            self.load("tiny", ((0, None, f'{{"ts":{ts}}}') for ts in range(count + 1)))
            for number in range(200):
                self.finish(f"v{number}", count, 1.25)
            self.assertTrue(thread.is_alive())
        finally:
            is_over.set()
            thread.join()
        print(f"peak {self.server.rss_peak_bytes() / MEMORY_BYTES:.2f} of memory, "
              f"{len(closed)} subscribers closed")


class LargeTest(LargeCase):
    def test_state_larger_than_memory(self):
        count = 150000 if IS_LARGE else 2000
        self.make_topic(name="wide")
        self.rows("CREATE SOURCE wide (k TEXT, n INTEGER)")
        self.load("wide", ((0, None, f'{{"k":"{hashlib.sha1(b"%d" % n).hexdigest()}","n":{n}}}')
                           for step in (1, 20) for n in range(0, count, step)))
        self.rows("CREATE MATERIALIZED VIEW twice AS SELECT min(n) AS n, sum(n) AS s FROM wide "
                  f"GROUP BY k || '{PAD}' HAVING count(*) = 2")
        row = self.finish("twice", count // 20)
        self.assertGreater(row["state_size"], 10 * MEMORY_BYTES if IS_LARGE else count * len(PAD))
        self.assertEqual(self.rows("SELECT count(*) AS n, sum(s = 2 * n) AS ok FROM twice"),
                         [{"n": count // 20, "ok": count // 20}])

    def test_a_backfill_does_not_hold_its_history(self):
        count = 400000 if IS_LARGE else 12000
        self.make_topic(2, name="history")
        self.rows("CREATE SOURCE history (p TEXT, ts INTEGER, WATERMARK FOR ts AS ts - 0)")
        # Partition 1 has a quarter of the records, so at the same speed it would run ahead.
        self.load("history", ((int(ts % 4 == 0), None, f'{{"p":"{PAD}","ts":{ts}}}')
                              for ts in range(count)))
        for tasks in (1, 2):
            before = set(self.server.data.glob("continuous/*.db"))
            self.rows(f"CREATE MATERIALIZED VIEW held{tasks} WITH (parallelism = {tasks}, "
                      "idle = 'off') AS SELECT window_start, length(group_concat(p)) AS n "
                      "FROM TUMBLE(history, ts, 100) GROUP BY 1")
            self.finish(f"held{tasks}", count // 100 - 1)
            self.server.restart()  # A state file keeps its greatest size, once it is closed.
            files = set(self.server.data.glob("continuous/*.db")) - before
            self.assertLess(sum(path.stat().st_size for path in files), 3 << 20)

    def test_a_table_is_complete_before_the_first_join(self):
        count = 1000000 if IS_LARGE else 6000
        self.make_topic(3, name="people", settings={"cleanup.policy": "compact"})
        self.make_topic(name="visits")
        self.load("people", ((n % 3, f"p{n}", f'{{"n":{n}}}') for n in range(count)))
        self.load("visits", ((0, None, f'{{"who":"p{n}"}}') for n in range(count - 1, 0, -100)))
        self.rows("CREATE MATERIALIZED VIEW named WITH (parallelism = 2) AS SELECT who, n "
                  "FROM visits LEFT JOIN LATEST(people) p ON who = p._key")
        self.finish("named", count // 100)
        self.assertEqual(self.rows("SELECT count(*) AS n FROM named WHERE who = 'p' || n"),
                         [{"n": count // 100}])


if __name__ == "__main__":
    unittest.main()
