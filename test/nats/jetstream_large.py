#!/usr/bin/env python3
"""Bulk removals from a stream: removed messages are never visible, and all others remain."""
# SPDX-License-Identifier: Apache-2.0
#
# Also runs against a nats-server named by LEATD, which takes minutes for test_limit_of_subjects.
import unittest

from lib import jetstream

COUNT = 50_000  # messages; more than the server removes in one turn
SUBJECTS = 10_000
BLOCK = 5000


class Large(jetstream.StreamCase):
    def setUp(self):
        super().setUp()
        self.talk = self.client()
        self.before = 1

    def tearDown(self):
        self.talk.forget_streams()

    def stream(self, **config):
        self.talk.must("STREAM.CREATE.L", {"name": "L", "subjects": ["l.>"],
                                           "allow_rollup_hdrs": True, **config})

    def fill(self, count, subjects):
        for start in range(0, count, BLOCK):
            last = start + BLOCK - 1
            self.talk.send("".join(f"PUB l.{number % subjects} 1\r\nx\r\n"
                                   for number in range(start, last)).encode())
            self.assertEqual(self.talk.request(f"l.{last % subjects}", "x").json()["seq"] - last,
                             self.before)

    def state(self):
        return self.talk.must("STREAM.INFO.L")["state"]

    def roll_up(self, subject, value="sub"):
        answer = self.talk.request(subject, "x", [("Nats-Rollup", value)]).json()
        self.assertNotIn("error", answer)

    def test_rollup(self):
        """A rollup frees space even if it is the last message that fits in the stream."""
        self.stream(max_msgs=COUNT + 1, discard="new")
        self.fill(COUNT, 1)
        asked = self.talk.ask("l.0", "x", [("Nats-Rollup", "sub")]), self.talk.ask("l.1", "y")
        self.assertEqual([self.talk.next(sid).json()["seq"] for sid in asked],
                         [COUNT + 1, COUNT + 2])
        self.assertEqual(self.state()["messages"], 2)
        self.talk.must("CONSUMER.CREATE.L.c", {"stream_name": "L", "config": {
            "name": "c", "ack_policy": "none"}})
        messages, _ = self.talk.pull("L", "c", 10, 1)
        self.assertEqual([message.subject for message in messages], ["l.0", "l.1"])

    def test_rollup_of_many_subjects(self):
        """Messages published after the rollup do not evict the messages that it keeps."""
        self.stream(max_msgs=COUNT + 2)
        self.before += self.talk.request("l.stays.here", "x").json()["seq"]
        self.fill(COUNT, SUBJECTS)
        asked = [self.talk.ask("l.*", "x", [("Nats-Rollup", "sub")])]
        asked += [self.talk.ask(f"l.{SUBJECTS - 1}", "x", [
            ("Nats-Expected-Last-Subject-Sequence", "0")])]
        asked += [self.talk.ask(f"l.new.{number}", "x") for number in range(100)]
        self.assertEqual([self.talk.next(sid).json()["seq"] for sid in asked],
                         list(range(COUNT + 2, COUNT + 104)))
        self.assertEqual(self.state()["messages"], 103)
        first = self.talk.must("STREAM.MSG.GET.L", {"seq": 1})["message"]
        self.assertEqual(first["subject"], "l.stays.here")

    def test_rollup_and_kill(self):
        self.stream()
        self.fill(COUNT, 10)
        self.roll_up("l.5")
        self.roll_up("l.>")
        self.server.restart(kill=True)
        self.talk = self.client()
        self.assertEqual(self.state()["messages"], 1)

    def test_limit_of_subjects(self):
        self.stream()
        self.fill(COUNT, SUBJECTS)
        config = {"name": "L", "subjects": ["l.>"], "allow_rollup_hdrs": True,
                  "max_msgs_per_subject": 2}
        self.assertEqual(self.talk.must("STREAM.UPDATE.L", config)["state"]["messages"],
                         2 * SUBJECTS)
        config["max_msgs"] = SUBJECTS
        self.assertEqual(self.talk.must("STREAM.UPDATE.L", config)["state"]["first_seq"],
                         COUNT - SUBJECTS + 1)

    def test_last_of_subjects(self):
        self.stream()
        self.fill(COUNT, SUBJECTS)
        last = self.talk.must("STREAM.MSG.GET.L", {"last_by_subj": "l.*"})["message"]
        self.assertEqual(last["seq"], COUNT)
        info = self.talk.must("STREAM.INFO.L", {"subjects_filter": "l.*", "offset": 4000})
        self.assertEqual(info["total"], SUBJECTS)
        self.assertEqual(list(info["state"]["subjects"].items()),
                         [(name, COUNT // SUBJECTS) for name in
                          sorted(f"l.{number}" for number in range(SUBJECTS))[4000:]])
        for name, filters in (("a", ["l.>"]), ("b", ["l.1", "l.2", "l.none"])):
            made = self.talk.must(f"CONSUMER.CREATE.L.{name}", {"stream_name": "L", "config": {
                "name": name, "ack_policy": "none", "deliver_policy": "last_per_subject",
                "filter_subjects": filters}})
            self.assertEqual(made["num_pending"], SUBJECTS if name == "a" else 2)
            messages, _ = self.talk.pull("L", name, 2)
            first = [COUNT - SUBJECTS + (name == "b") + number for number in (1, 2)]
            self.assertEqual([int(message.reply.split(".")[5]) for message in messages], first)


if __name__ == "__main__":
    unittest.main()
