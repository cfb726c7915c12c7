#!/usr/bin/env python3
"""The files of a stream follow its live bytes, on a single server and on every replica."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import unittest

from lib import jetstream
from lib import leatd
from lib.cluster import trio

MIB = 1 << 20
LARGE = b"x" * 400_000
JOB_COUNT = 25
BACKOFF = "log.cleaner.backoff.ms=100"


def log_bytes(server):
    """Returns the disk space of all segments, including the space that is reserved for them."""
    total = 0
    for path in server.data.glob("logs/*/*.log"):
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_blocks * 512
    return total


class Space:
    def connect(self):
        client = jetstream.Client(self.servers[0].nats_port)
        self.addCleanup(client.close)
        return client

    def check(self, messages, kept, **config):
        client = self.connect()
        client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["S.>"],
                                        "num_replicas": len(self.servers), **config})
        for subject, body in messages:
            self.assertNotIn("error", client.request(subject, body).json())
        last = client.request("S.last", b"deleted").json()["seq"]
        client.must("STREAM.MSG.DELETE.S", {"seq": last, "no_erase": True})
        before = client.must("STREAM.INFO.S")["state"]
        self.assertEqual(before["messages"], len(kept))
        for server in self.servers:
            trio.until(lambda server=server: log_bytes(server) < 2 * before["bytes"] + 3 * MIB,
                       "the space of the deleted messages")
        self.crash()
        client = self.connect()
        after = trio.until(lambda: client.api("STREAM.INFO.S").get("state"))
        for field in ("messages", "bytes", "first_seq", "last_seq", "num_deleted"):
            self.assertEqual(after[field], before[field], field)
        for subject in kept:
            client.must("STREAM.MSG.GET.S", {"last_by_subj": subject})

    def test_few_large_messages_are_replaced(self):
        steps = (("result", b"done"), ("input", LARGE), ("input", b""))
        messages = [(f"S.{job}.{name}", body) for job in range(JOB_COUNT) for name, body in steps]
        self.check(messages, {subject for subject, _ in messages}, max_msgs_per_subject=1)

    def test_a_small_limit(self):
        messages = [(f"S.{job}", LARGE) for job in range(JOB_COUNT)]
        self.check(messages, [subject for subject, _ in messages[-2:]], max_bytes=MIB)


class Single(Space, unittest.TestCase):
    def setUp(self):
        server = leatd.Server(nats=True, config=f"jetstream: enabled\nkafka {{ {BACKOFF} }}")
        self.addCleanup(server.close)
        server.start()
        self.servers = [server]

    def crash(self):
        self.servers[0].restart(kill=True)


class Cluster(Space, unittest.TestCase):
    def setUp(self):
        self.cluster = trio.start(self, settings=BACKOFF)
        self.servers = list(self.cluster)

    def crash(self):
        """Lets a node lead that has copied the rewritten log to an empty disk."""
        self.cluster.kill(1)
        self.cluster.wipe(1)
        self.cluster.start_node(1)
        self.cluster.wait_in_sync()
        self.cluster.lead(1, "S")


if __name__ == "__main__":
    unittest.main()
