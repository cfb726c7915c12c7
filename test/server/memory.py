#!/usr/bin/env python3
"""When long-lived state fills memory, small requests are served and the log names the cause."""
# SPDX-License-Identifier: Apache-2.0
import time
import unittest

from lib import batch
from lib import case
from lib import raw

MEMORY_MIB = 32
AT_ONCE = 500
# More than fit in memory: a producer takes about 350 bytes.
PRODUCERS_MAX = 200_000


def produce_body(client, **ids):
    now_ms = int(time.time() * 1000)
    return client.produce_body("t", 0, batch.build([(None, b"v", ())], now_ms, **ids))


class Memory(case.ServerCase):
    memory = f"{MEMORY_MIB}mib"
    cores = 1

    def client(self):
        client = raw.Client(self.server.port, 60 * case.SLOWER)
        self.addCleanup(client.close)
        return client

    def is_full(self):
        return any("memory limit reached" in line for line in self.server.lines)

    def fill(self):
        """Sends each record from a new producer, until the server reaches its memory limit."""
        client = self.client()
        for first in range(0, PRODUCERS_MAX, AT_ONCE):
            for i in range(first, first + AT_ONCE):
                client.send(0, 7, produce_body(client, producer_id=i, producer_epoch=0, sequence=0))
            for _ in range(AT_ONCE):
                if self.is_full():
                    return
                client.receive()

    def test_new_producers_leave_room_for_others(self):
        known = self.client()
        known.create_topic("t")
        known.call(0, 7, produce_body(known, producer_id=PRODUCERS_MAX, producer_epoch=0,
                                      sequence=0))
        self.fill()
        self.assertTrue(self.is_full())
        for sequence in range(1, 4):
            somebody = self.client()
            code = somebody.produce_answer(somebody.call(0, 7, produce_body(somebody)))[0]
            self.assertEqual(code, 0)
            code = known.produce_answer(known.call(0, 7, produce_body(
                known, producer_id=PRODUCERS_MAX, producer_epoch=0, sequence=sequence)))[0]
            self.assertEqual(code, 0)
        told = [line for line in self.server.lines if "memory limit reached" in line]
        self.assertEqual(len(told), 1, told)
        self.assertIn(f"now {MEMORY_MIB} MiB", told[0])


if __name__ == "__main__":
    unittest.main()
