#!/usr/bin/env python3
"""A demanding client does not starve the others, measured in the server's CPU seconds."""
# SPDX-License-Identifier: Apache-2.0
import struct
import threading
import unittest

from lib import case
from lib import measure
from lib import nats
from lib import raw

SLOWER = case.SLOWER
TOPICS = 8000 // SLOWER
CLIENTS = 100
SUBSCRIPTIONS = 300_000 // SLOWER
# The largest share of other clients' work that one request may have to wait for.
SHARE_MAX = 0.2
TICKS = 0.02  # two ticks of the CPU clock

EVERY_TOPIC = raw.frame(raw.METADATA, 4, 1, struct.pack(">i", -1) + b"\0")


class Fair(case.ServerCase):
    nats = True
    memory = "512m"
    cores = 1

    def kafka(self):
        client = raw.Client(self.server.port, 60 * SLOWER)
        self.addCleanup(client.close)
        return client

    def make_topics(self, client):
        for first in range(0, TOPICS, 500):
            topics = [raw.string(f"t{i}") + struct.pack(">ih", 1, 1) + raw.array([]) * 2
                      for i in range(first, min(first + 500, TOPICS))]
            client.call(19, 2, raw.array(topics) + struct.pack(">ib", 60000, 0))

    def worst_wait(self, ask, until):
        """Returns the most CPU seconds that the server used while one small request was pending."""
        worst = 0
        while not until():
            before = self.server.cpu_s()
            ask()
            worst = max(worst, self.server.cpu_s() - before)
        return worst

    def check_beside(self, greedy, answers):
        """Checks another client's wait while each greedy client sends `answers` requests."""
        other = self.kafka()
        other.api_versions()
        before = self.server.cpu_s()
        for client in greedy:
            client.socket.sendall(EVERY_TOPIC * answers)
        left = [answers * len(greedy)]

        def read():
            for client in greedy:
                for _ in range(answers):
                    client.receive()
                    left[0] -= 1

        reader = threading.Thread(target=read)
        reader.start()
        worst = self.worst_wait(other.api_versions, lambda: not reader.is_alive())
        reader.join()
        self.assertEqual(left[0], 0)
        measure.below(worst, (self.server.cpu_s() - before) * SHARE_MAX + TICKS, "CPU seconds")

    def test_many_requests_of_a_few_and_few_of_many(self):
        self.make_topics(self.kafka())
        with self.subTest("one connection, many requests"):
            self.check_beside([self.kafka()], CLIENTS)
        with self.subTest("many connections, one request each"):
            self.check_beside([self.kafka() for _ in range(CLIENTS)], 1)

    def test_the_end_of_many_subscriptions(self):
        other = nats.Client(self.server.nats_port, 60 * SLOWER)
        self.addCleanup(other.close)
        other.flush()
        many = nats.Client(self.server.nats_port, 60 * SLOWER)
        before = self.server.cpu_s()
        for first in range(0, SUBSCRIPTIONS, 10_000 // SLOWER):
            many.send(b"".join(b"SUB a.%d.b %d\r\n" % (i, i)
                               for i in range(first, first + 10_000 // SLOWER)))
        many.flush()
        made = self.server.cpu_s() - before
        many.close()
        # Removing the subscriptions takes a quarter of the time of creating them.
        before = self.server.cpu_s()
        worst = self.worst_wait(other.flush, lambda: self.server.cpu_s() - before > made / 2)
        measure.below(worst, made * SHARE_MAX / 4 + TICKS, "CPU seconds")


if __name__ == "__main__":
    unittest.main()
