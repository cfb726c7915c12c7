#!/usr/bin/env python3
"""Requests for single messages need few file reads."""
# SPDX-License-Identifier: Apache-2.0
import json
import pathlib
import re
import unittest

from lib import jetstream

COUNT = 600
DELETED = range(400, 500, 7)


def payload(seq):
    return b"%0128d" % seq


class Gets(unittest.TestCase):
    def setUp(self):
        self.server = jetstream.server()
        self.addCleanup(self.server.close)
        self.connect()

    def connect(self):
        self.server.start()
        self.talk = jetstream.Client(self.server.nats_port)
        self.addCleanup(self.talk.close)

    def file_reads(self, field="syscr"):
        """Returns the number of read calls so far, or with "rchar" their bytes."""
        text = pathlib.Path(f"/proc/{self.server.process.pid}/io").read_text()
        counts = {name: int(count) for name, count in re.findall(r"(\w+): (\d+)", text)}
        # One core wakes another by a write to an eventfd, which the other then reads.
        wake_ups = counts["syscw"] if self.server.placement and field == "syscr" else 0
        return counts[field] - wake_ups

    def get(self, seq):
        return self.talk.request("$JS.API.DIRECT.GET.G", json.dumps({"seq": seq}))

    def store_old_messages(self):
        """Stores each message in its own batch, and restarts so that none is in memory."""
        self.talk.must("STREAM.CREATE.G", {"name": "G", "subjects": ["g.>"], "allow_direct": True})
        for seq in range(1, COUNT + 1):
            self.assertEqual(self.talk.request(f"g.{seq}", payload(seq)).json()["seq"], seq)
        for seq in DELETED:
            self.talk.must("STREAM.MSG.DELETE.G", {"seq": seq})
        self.server.stop()
        self.connect()
        self.talk.must("STREAM.INFO.G")

    def test_a_random_get_reads_little(self):
        self.store_old_messages()
        seqs = range(DELETED.start - 1, 0, -7)  # descending, so that they are not taken for a scan
        self.get(COUNT)  # loads the segment's index
        before, bytes_before = self.file_reads(), self.file_reads("rchar")
        for seq in seqs:
            self.assertEqual(self.get(seq).data, payload(seq), seq)
        self.assertLess(self.file_reads() - before, 5 * len(seqs))
        self.assertLess(self.file_reads("rchar") - bytes_before, 20000 * len(seqs))

    def test_a_scan_of_old_messages_shares_reads(self):
        self.store_old_messages()
        before = self.file_reads()
        for seq in range(1, COUNT + 1):
            self.assertEqual(self.get(seq).data, b"" if seq in DELETED else payload(seq), seq)
        self.assertLess(self.file_reads() - before, COUNT // 2)
        self.talk.must("STREAM.MSG.DELETE.G", {"seq": COUNT - 1})  # it is in a cached window
        self.assertEqual(self.get(COUNT - 1).data, b"")


if __name__ == "__main__":
    unittest.main()
