#!/usr/bin/env python3
"""Many consumers on one stream: each receives exactly the messages that match its filter."""
# SPDX-License-Identifier: Apache-2.0
#
# Also runs against a nats-server named by LEATD.
import unittest

from lib import case
from lib import jetstream

COUNT = 100  # more consumers than a stream matches by linear scan


class ManyConsumers(jetstream.StreamCase):
    def setUp(self):
        super().setUp()
        self.talk = self.client()
        self.addCleanup(self.talk.forget_streams)

    def stream(self, **config):
        self.talk.must("STREAM.CREATE.M", {"name": "M", "subjects": ["m.>"], **config})

    def consumer(self, name, *filters, ack_policy="explicit"):
        key = {"filter_subjects": filters} if len(filters) > 1 else {
            "filter_subject": filters[0]} if filters else {}
        self.talk.must(f"CONSUMER.CREATE.M.{name}", {
            "stream_name": "M", "config": {"name": name, "durable_name": name,
                                           "ack_policy": ack_policy, **key}})

    def wait(self, name):
        """Sends a pull request for one message; returns the subscription that receives it."""
        sid = self.talk.subscribe(f"to.{name}")
        self.talk.publish(f"$JS.API.CONSUMER.MSG.NEXT.M.{name}",
                          '{"batch":1,"expires":60000000000}', (), f"to.{name}")
        return sid

    def put(self, subject):
        self.assertNotIn("error", self.talk.request(subject, subject).json())

    def test_each_gets_its_own(self):
        self.stream()
        for i in range(COUNT):
            self.consumer(f"c{i}", f"m.{i}.*")
        self.consumer("two", "m.7.a", "m.8.b")
        self.consumer("all")
        sids = {name: self.wait(name) for name in ("c7", "c8", "c99", "two", "all")}
        self.put("m.8.b")
        for name in ("c8", "two", "all"):
            self.assertEqual(self.talk.next(sids[name]).data, b"m.8.b", name)
        self.put("m.7.b")
        self.assertEqual(self.talk.next(sids["c7"]).data, b"m.7.b")
        # A changed filter applies from the time of the update.
        self.talk.must("CONSUMER.CREATE.M.c99", {
            "stream_name": "M", "action": "update",
            "config": {"name": "c99", "durable_name": "c99", "ack_policy": "explicit",
                       "filter_subject": "m.x"}})
        self.put("m.99.a")
        self.put("m.x")
        self.assertEqual(self.talk.next(sids["c99"]).data, b"m.x")
        self.assertEqual(self.talk.settle(), [])

    def test_removal_reaches_the_consumer_that_holds_the_message(self):
        """It does so even if the consumer's present filter does not match the message."""
        self.stream()
        for i in range(COUNT):
            self.consumer(f"c{i}", f"m.{i}")
        for subject in ("m.1", "m.2", "m.2", "m.3"):
            self.put(subject)
        for name, count in (("c1", 1), ("c2", 2)):
            self.assertEqual(len(self.talk.pull("M", name, count)[0]), count)
        self.consumer("c2", "m.other")
        for seq, expected in ((4, [1, 2]), (1, [0, 2]), (3, [0, 1]), (2, [0, 0])):
            self.talk.must("STREAM.MSG.DELETE.M", {"seq": seq})
            self.assertEqual([self.talk.must(f"CONSUMER.INFO.M.{name}")["num_ack_pending"]
                              for name in ("c1", "c2")], expected, seq)

    def test_new_filter_applies_to_the_next_message(self):
        self.stream()
        self.consumer("c")
        for subject in ("m.a", "m.a", "m.b"):
            self.put(subject)
        self.talk.pull("M", "c", 1)
        self.consumer("c", "m.b")
        self.assertEqual([got.data for got in self.talk.pull("M", "c", 2)[0]], [b"m.b"])

    def test_filters_of_a_work_queue_do_not_overlap(self):
        self.stream(retention="workqueue")
        for i in range(COUNT):
            self.consumer(f"c{i}", f"m.*.{i}")
        self.consumer("c5", "m.eu.5")
        self.consumer("new", "m.us.5")
        self.talk.must("CONSUMER.DELETE.M.c6")
        self.consumer("c5", "m.eu.5", "m.eu.6")
        for name, subject in (("x", "m.eu.7"), ("x", "m.eu.>"), ("x", "m.*.6"), ("c5", "m.*.5")):
            with self.assertRaisesRegex(AssertionError, "not unique"):
                self.consumer(name, subject)

    def test_interest(self):
        """A message that matches no consumer is not retained."""
        self.stream(retention="interest")
        for i in range(COUNT):
            self.consumer(f"c{i}", f"m.{i}")
        self.put("m.5")
        self.put("m.500")
        state = self.talk.must("STREAM.INFO.M")["state"]
        self.assertEqual((state["messages"], state["last_seq"]), (1, 2))
        self.talk.must("CONSUMER.DELETE.M.c5")
        self.assertEqual(self.talk.must("STREAM.INFO.M")["state"]["messages"], 0)

    def count(self):
        return self.talk.must("STREAM.INFO.M")["state"]["messages"]

    def test_interest_ends_with_the_last_acknowledgement(self):
        """Each consumer acknowledges the shared message together with its own."""
        self.stream(retention="interest")
        for i in range(COUNT):
            self.consumer(f"c{i}", "m.all", f"m.{i}", ack_policy="all")
        for subject in ("all", *range(COUNT)):
            self.put(f"m.{subject}")
        for i in range(COUNT):
            case.eventually_equal(self.count, 1 + COUNT - i, jetstream.TIMEOUT_S)
            self.talk.request(self.talk.pull("M", f"c{i}", 2)[0][1].reply)
        case.eventually_equal(self.count, 0, jetstream.TIMEOUT_S)

    def test_limits_reach_the_few_consumers_that_hold_a_message(self):
        def pending():
            return [self.talk.must(f"CONSUMER.INFO.M.{name}")["num_ack_pending"]
                    for name in ("c7", "c70")]

        self.stream(max_msgs=2)
        for i in range(COUNT):
            self.consumer(f"c{i}")
        self.put("m.1")
        self.put("m.2")
        self.talk.pull("M", "c7", 1)
        self.talk.pull("M", "c70", 2)
        self.put("m.3")
        case.eventually_equal(pending, [0, 1], jetstream.TIMEOUT_S)
        self.talk.must("STREAM.UPDATE.M", {"name": "M", "subjects": ["m.>"], "max_age": 10**8})
        case.eventually_equal(pending, [0, 0], jetstream.TIMEOUT_S)

    def test_interest_of_a_copy(self):
        """A message that only a sourcing stream needs is retained until it has been copied."""
        self.stream(retention="interest")
        for i in range(COUNT):
            self.consumer(f"c{i}", f"m.{i}")
        self.talk.must("STREAM.CREATE.COPY", {"name": "COPY", "sources": [{"name": "M"}]})
        self.talk.must("CONSUMER.CREATE.COPY.all", {
            "stream_name": "COPY", "config": {"name": "all", "ack_policy": "explicit"}})
        got = []
        while not got:  # the source may take a while to start
            self.put("m.500")
            got, _ = self.talk.pull("COPY", "all", 1, 1)
        self.assertEqual(got[0].data, b"m.500")

    @unittest.skipIf(jetstream.IS_ORIGINAL, "nats-server stores longer configurations")
    def test_lists_that_are_too_long_are_refused_before_their_items_are_compared(self):
        """Each list ends with a duplicate, which a comparison would report."""
        names = [f"o{i}" for i in (*range(15_000), 0)]
        for config in ({"subjects": names}, {"sources": [{"name": name} for name in names]},
                       {"mirror": {"name": "O", "subject_transforms": [
                           {"src": name} for name in names]}}):
            error = self.talk.api("STREAM.CREATE.M", {"name": "M", **config})["error"]
            self.assertIn("longer than 65535 bytes", error["description"])


if __name__ == "__main__":
    unittest.main()
