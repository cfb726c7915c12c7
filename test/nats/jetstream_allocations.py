#!/usr/bin/env python3
"""A burst of publishes allocates memory for each batch, and not for each message."""
# SPDX-License-Identifier: Apache-2.0
import os
import sys
import tempfile
import unittest
from unittest import mock

from lib import jetstream

COUNT = 2000
KEYS = 10
BUCKET = {"discard": "new", "max_msgs_per_subject": 1, "allow_rollup_hdrs": True}
# name: (configuration, the headers of message n)
LOADS = {
    "plain": ({}, lambda n: ()),
    "limit": ({"discard": "new", "max_bytes": 1 << 30}, lambda n: ()),
    "ids": ({}, lambda n: [("Nats-Msg-Id", n)]),
    "expected": ({}, lambda n: [("Nats-Expected-Last-Sequence", n)]),
    "bucket": (BUCKET, lambda n: ()),
    "rollup": (BUCKET, lambda n: [("Nats-Rollup", "sub")]),
    "renamed": ({"subject_transform": {"src": "renamed.>", "dest": "new.>"}}, lambda n: ()),
}


class Allocations(unittest.TestCase):
    def setUp(self):
        self.counter = self.enterContext(tempfile.NamedTemporaryFile(prefix="leat-test-"))
        self.counter.truncate(8)
        server = jetstream.server()
        self.addCleanup(server.close)
        with mock.patch.dict(os.environ, LD_PRELOAD=os.environ["LEAT_ALLOCATIONS_LIBRARY"],
                             LEAT_ALLOCATIONS=self.counter.name):
            server.start()
        self.talk = jetstream.Client(server.nats_port)
        self.addCleanup(self.talk.close)

    def allocations(self):
        return int.from_bytes(os.pread(self.counter.fileno(), 8, 0), sys.byteorder)

    def test_publishes(self):
        for name, (config, headers) in LOADS.items():
            with self.subTest(name):
                self.talk.must(f"STREAM.CREATE.{name}",
                               {"name": name, "subjects": [f"{name}.>"], **config})
                messages = [(f"{name}.{n % KEYS}", "x" * 128, headers(n)) for n in range(COUNT)]
                before = self.allocations()
                answers = self.talk.burst(messages)
                count = self.allocations() - before
                self.assertEqual([answer for answer in answers if b"error" in answer], [])
                self.assertIn(count, range(1, COUNT // 2))


if __name__ == "__main__":
    unittest.main()
