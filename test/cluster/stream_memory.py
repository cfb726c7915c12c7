"""The timers and message ids of a replicated stream stay within the memory of each replica."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import json
import unittest

from lib import leatd
from lib.cluster import placed
from lib.cluster import trio

MEMORY_BYTES = 64 << 20
HOUR_NS = 3600 * 10**9


def with_id(number):
    return "s.a", b"", [("Nats-Msg-Id", f"{number:02000}")]


class StreamMemoryTest(placed.Case):
    def create(self, **config):
        self.cluster = trio.Trio(cores=1)
        self.addCleanup(self.cluster.close)
        trio.show_on_failure(self, self.cluster)
        for node in self.cluster:
            node.memory = str(MEMORY_BYTES)
        self.cluster.start()
        self.await_registry()
        answer = self.client().create("S", subjects=["s.>"], num_replicas=3, **config)
        self.assertNotIn("error", answer)
        return self.lead(1)

    def lead(self, node):
        self.cluster.wait_in_sync()
        self.cluster.lead(node, "S")
        client = self.client(node)
        # A full node may report the stream as offline until its next attempt to read it.
        trio.until(lambda: client.api("STREAM.INFO.S").get("cluster", {}).get("leader")
                   == f"n{node}")
        return client

    def test_a_full_cut_does_not_copy_the_ids(self):
        client = self.create(duplicate_window=HOUR_NS)
        for count in itertools.count(0, 100):
            if b'"error"' in b"".join(client.burst([with_id(count + i) for i in range(100)])):
                break
        self.assertGreater(count, 10_000)
        # The first node builds its ids again from the side log when it is deposed.
        for node in (2, 1):
            client = self.lead(node)
            for number in range(0, count, 97):
                # A full node may respond with status 503, after which clients repeat a message.
                answer = json.loads(trio.until(
                    lambda client=client, number=number: client.burst([with_id(number)])[0]))
                self.assertEqual(answer, {"stream": "S", "seq": number + 1, "duplicate": True})
        if not leatd.SANITIZER:
            for node in self.cluster:  # the program's own pages are a sixth of so little memory
                mapped_bytes = node.rss_bytes() - node.anonymous_bytes()
                self.assertLess(node.rss_peak_bytes() - mapped_bytes, MEMORY_BYTES * 1.25)

    def test_followers_keep_the_timers_of_live_messages_only(self):
        def used_bytes():
            lines = [line for node in self.cluster
                     for line in node.fetch("/metrics")[1].splitlines()]
            return max(int(line.split()[1]) for line in lines
                       if line.startswith(b"leat_memory_bytes "))

        client = self.create(allow_msg_ttl=True, max_msgs_per_subject=1)
        client.request("s.first", b"", [("Nats-TTL", "1h")])
        updates = b"".join(client.encode(f"s.{i % 100}", b"", [("Nats-TTL", "720h")])
                           for i in range(5000))
        for _ in range(110):
            client.send(updates)
            client.store("s.0")
        trio.until(lambda: used_bytes() < MEMORY_BYTES * 3 / 8, used_bytes)
        self.assertNotIn("error", client.request("s.short", b"", [("Nats-TTL", "3s")]).json())
        client = self.lead(2)
        trio.until(lambda: client.must("STREAM.INFO.S")["state"]["messages"] == 101)


if __name__ == "__main__":
    unittest.main()
