#!/usr/bin/env python3
"""Mirrors and sources: streams that copy messages from other streams."""
# SPDX-License-Identifier: Apache-2.0
#
# Also runs against a nats-server named by LEATD, which retries a missing origin twice a minute.
import base64
import datetime
import random
import re
import unittest

from lib import case
from lib import copies
from lib import jetstream
from lib import seed

PATIENCE_S = 60 * case.SLOWER
NOT_FOUND = 10059
SEED = seed.SEED
KILLS = 8
BURST = 3000  # messages between two kills


class CopyCase(jetstream.StreamCase):
    """Base class for tests of mirrors and sources."""

    def setUp(self):
        super().setUp()
        self.talk = self.client()
        self.addCleanup(self.forget)

    def forget(self):
        with jetstream.Client(self.server.nats_port) as client:
            client.forget_streams()

    def make(self, name, **config):
        return self.talk.must(f"STREAM.CREATE.{name}", {"name": name, **config})

    def put(self, subject, body="", headers=()):
        answer = self.talk.request(subject, body, headers).json()
        self.assertNotIn("error", answer)
        return answer["seq"]

    def info(self, name, **asked):
        return self.talk.must(f"STREAM.INFO.{name}", asked or None)

    def until(self, name, last_seq):
        """Waits until the stream reaches last_seq and returns its state."""
        def state():
            found = self.info(name, deleted_details=True)["state"]
            return found if found["last_seq"] >= last_seq else None
        found = case.eventually(state, PATIENCE_S, what=lambda: self.info(name))
        self.assertEqual(found["last_seq"], last_seq)
        self.stored(name, last_seq)  # returns once the message is on disk
        return found

    def stored(self, name, seq):
        """Returns (subject, headers, body, time) of a message, or an error code."""
        answer = self.talk.api(f"STREAM.MSG.GET.{name}", {"seq": seq})
        if "error" in answer:
            return answer["error"]["err_code"]
        found = answer["message"]
        return (found["subject"], base64.b64decode(found.get("hdrs", "")),
                base64.b64decode(found.get("data", "")), found["time"])

    def refused(self, **config):
        return self.talk.api("STREAM.CREATE.R", {"name": "R", **config})["error"]["err_code"]


class Mirrors(CopyCase):
    def test_all_is_the_same(self):
        self.make("O", subjects=["o.>"])
        self.put("o.a", "1", [("Colour", "blue"), ("Nats-Expected-Last-Sequence", "0")])
        for seq in range(2, 6):
            self.put(f"o.{'ab'[seq % 2]}", str(seq))
        self.talk.must("STREAM.MSG.DELETE.O", {"seq": 3})
        made = self.make("M", mirror={"name": "O"})
        self.assertNotIn("subjects", made["config"])
        self.assertEqual(made["config"]["mirror"], {"name": "O"})
        state = self.until("M", 5)
        self.assertEqual((state["messages"], state["first_seq"], state["deleted"]), (4, 1, [3]))
        for seq in (2, 4, 5):
            self.assertEqual(self.stored("M", seq), self.stored("O", seq))
        subject, headers, body, time = self.stored("M", 1)
        self.assertEqual((subject, headers, body),
                         ("o.a", b"NATS/1.0\r\nColour: blue\r\n\r\n", b"1"))
        self.assertEqual(time, self.stored("O", 1)[3])
        self.put("o.c", "6")
        self.until("M", 6)
        found = self.info("M")["mirror"]
        self.assertEqual((found["name"], found["lag"]), ("O", 0))
        self.assertGreater(found["active"], 0)

    def test_large_messages(self):
        self.make("O", subjects=["o.>"])
        for seq in range(1, 41):
            self.put(f"o.{seq}", str(seq) * 50_000, [("Number", str(seq)), ("Other", "x" * seq)])
        self.make("M", mirror={"name": "O"})
        self.until("M", 40)
        for seq in range(1, 41):
            self.assertEqual(self.stored("M", seq), self.stored("O", seq))

    def test_consumers_of_a_mirror(self):
        self.make("O", subjects=["o.>"])
        self.put("o.a", "1")
        self.make("M", mirror={"name": "O"})
        self.talk.must("CONSUMER.CREATE.M.c", {"stream_name": "M", "config": {
            "name": "c", "ack_policy": "explicit", "filter_subject": "o.b"}})
        self.put("o.b", "2")
        (message,), _ = self.talk.pull("M", "c", 1, PATIENCE_S)
        self.assertEqual((message.subject, message.data), ("o.b", b"2"))

    def test_where_it_begins(self):
        self.make("O", subjects=["o.>"])
        for seq in range(1, 4):
            self.put("o.a", str(seq))
        pause = datetime.timedelta(milliseconds=2)  # leatd's timestamps have millisecond precision
        then = datetime.datetime.now(datetime.UTC) + pause
        while datetime.datetime.now(datetime.UTC) < then + pause:
            self.talk.flush()
        for seq in range(4, 6):
            self.put("o.a", str(seq))
        self.make("BY_SEQ", mirror={"name": "O", "opt_start_seq": 3})
        self.make("BY_TIME", mirror={"name": "O", "opt_start_time": then.isoformat()})
        self.make("LATE", mirror={"name": "O", "opt_start_seq": 7})
        self.assertEqual(self.until("BY_SEQ", 5)["first_seq"], 3)
        self.assertEqual(self.until("BY_TIME", 5)["first_seq"], 4)
        self.assertEqual(self.until("LATE", 6)["messages"], 0)
        self.put("o.a", "6")
        self.put("o.a", "7")
        self.assertEqual(self.until("LATE", 7)["messages"], 1)

    def test_of_a_purged_origin(self):
        self.make("O", subjects=["o"])
        for _ in range(5):
            self.put("o")
        self.talk.must("STREAM.PURGE.O")
        self.make("M", mirror={"name": "O"})
        state = self.until("M", 5)
        self.assertEqual((state["messages"], state["first_seq"]), (0, 6))
        self.assertEqual(self.put("o"), 6)
        self.assertEqual(self.until("M", 6)["messages"], 1)

    def test_filters(self):
        self.make("O", subjects=["o.>"])
        for subject in ("a", "b", "c", "a", "b"):
            self.put(f"o.{subject}")
        self.make("A", mirror={"name": "O", "filter_subject": "o.a"})
        transforms = [{"src": "o.b", "dest": "renamed"}, {"src": "o.c", "dest": ""}]
        self.make("B", mirror={"name": "O", "subject_transforms": transforms})
        self.assertEqual(self.until("A", 4)["deleted"], [2, 3])
        self.assertEqual(self.until("B", 5)["messages"], 3)
        self.assertEqual([self.stored("B", seq)[0] for seq in (2, 3, 5)],
                         ["renamed", "o.c", "renamed"])
        self.assertEqual(self.info("A")["mirror"]["filter_subject"], "o.a")
        self.assertEqual(self.info("B")["mirror"]["subject_transforms"], transforms)

    def test_what_the_origin_loses_stays(self):
        self.make("O", subjects=["o"])
        self.make("M", mirror={"name": "O"})
        for _ in range(4):
            self.put("o")
        self.until("M", 4)
        self.talk.must("STREAM.MSG.DELETE.O", {"seq": 2})
        self.talk.must("STREAM.PURGE.O")
        self.put("o")
        self.assertEqual(self.until("M", 5)["messages"], 5)
        self.talk.must("STREAM.DELETE.O")
        self.assertEqual(self.info("M")["state"]["messages"], 5)

    def test_an_origin_that_comes_later(self):
        self.make("M", mirror={"name": "O"})

        def error():
            return self.info("M")["mirror"].get("error")
        self.assertEqual(case.eventually(error, PATIENCE_S)["err_code"], NOT_FOUND)
        self.make("O", subjects=["o"])
        self.put("o", "1")
        self.until("M", 1)
        self.assertNotIn("error", self.info("M")["mirror"])

    def test_nobody_publishes_to_it(self):
        self.make("O", subjects=["o"])
        self.make("M", mirror={"name": "O"})
        self.assertTrue(self.talk.request("M", "x").status.startswith("503"))
        self.assertEqual(self.refused(mirror={"name": "O"}, subjects=["x"]), 10034)

    def test_promotion(self):
        self.make("O", subjects=["o"])
        self.make("M", mirror={"name": "O"})
        self.put("o", "1")
        self.until("M", 1)
        config = self.info("M")["config"]
        other = {**config, "mirror": {"name": "OTHER"}}
        self.assertEqual(self.talk.api("STREAM.UPDATE.M", other)["error"]["err_code"], 10055)
        self.talk.must("STREAM.UPDATE.M", {**config, "description": "still a mirror"})
        self.put("o", "2")
        self.until("M", 2)
        del config["mirror"]
        updated = self.talk.must("STREAM.UPDATE.M", {**config, "mirror_direct": False,
                                                     "subjects": ["m"]})
        self.assertNotIn("mirror", updated)
        self.put("o", "3")
        self.assertEqual(self.put("m", "mine"), 3)
        self.assertEqual(self.stored("M", 3)[2], b"mine")

    def test_answers_for_its_origin(self):
        self.make("O", subjects=["o.>"], allow_direct=True)
        self.assertTrue(self.make("M", mirror={"name": "O"})["config"]["mirror_direct"])
        self.put("o.a", "1")
        self.until("M", 1)
        self.talk.must("STREAM.DELETE.O")
        for subject, body in (("O", '{"seq":1}'), ("O.o.a", "")):
            found = self.talk.request(f"$JS.API.DIRECT.GET.{subject}", body)
            self.assertEqual((found.header("Nats-Stream"), found.data), ("M", b"1"))

    def test_origins_that_forget(self):
        """Work queue and interest origins remove a message once the mirror has copied it."""
        for retention in ("workqueue", "interest"):
            with self.subTest(retention):
                self.make("O", subjects=["o"], retention=retention)
                self.make("M", mirror={"name": "O"}, retention="limits")
                self.assertIsNotNone(case.eventually(
                    lambda: self.info("M")["mirror"]["active"] >= 0, PATIENCE_S))
                for _ in range(3):
                    self.put("o")
                self.assertEqual(self.until("M", 3)["messages"], 3)
                self.assertTrue(case.eventually(
                    lambda: self.info("O")["state"]["messages"] == 0, PATIENCE_S))
                self.talk.forget_streams()

    def test_configurations(self):
        mirror = {"name": "O"}
        self.make("O", subjects=["o"], max_msg_size=100)
        self.make("CHAIN", mirror={"name": "R"})
        transform = {"src": "a", "dest": "b"}
        for code, config in (
                (10143, {"mirror": mirror, "first_seq": 5}),
                (10031, {"mirror": mirror, "sources": [{"name": "X"}]}),
                (10198, {"mirror": mirror, "allow_atomic": True}),
                (10209, {"mirror": mirror, "allow_batched": True}),
                (10150, {"mirror": {**mirror, "filter_subject": "a",
                                    "subject_transforms": [transform]}}),
                (10151, {"mirror": {**mirror, "subject_transforms": [{"src": "a..b"}]}}),
                (10154, {"mirror": {**mirror, "subject_transforms": [
                    {"src": "a.*", "dest": "$2"}]}}),
                (10152, {"mirror": {**mirror, "subject_transforms": [transform, transform]}}),
                (10142, {"mirror": {"name": "a.b"}}),
                (10142, {"mirror": {}}),
                (10030, {"mirror": mirror, "max_msg_size": 50}),
                (10052, {"mirror": {"name": "R"}}),
                (10052, {"mirror": {"name": "CHAIN"}}),
                (10052, {"mirror": mirror, "subject_delete_marker_ttl": 10**9}),
                (10025, {"mirror": "O"}),
                (10025, {"mirror": {"nam": "O"}}),
                (10052, {"mirror_direct": True})):
            with self.subTest(config):
                self.assertEqual(self.refused(**config), code)


class Sources(CopyCase):
    """Streams with sources."""

    def origin(self, name, seq):
        """Returns the Nats-Stream-Source fields: stream, sequence, filter, target, subject."""
        found = re.search(rb"Nats-Stream-Source: ([^\r]*)", self.stored(name, seq)[1])
        return found and found[1].decode().split(" ")[:5]

    def heard(self, name, count):
        """Waits until all sources are active."""
        self.assertTrue(case.eventually(
            lambda: sum(one["active"] >= 0 for one in self.info(name)["sources"]) == count,
            PATIENCE_S))

    def test_messages_say_where_they_come_from(self):
        self.make("A", subjects=["a.>"])
        self.make("B", subjects=["b.>"])
        self.put("a.1", "first", [("Colour", "blue"), ("Nats-Expected-Last-Sequence", "0")])
        made = self.make("S", subjects=["s"], sources=[{"name": "A"}, {"name": "B"}])
        self.assertEqual(made["config"]["sources"], [{"name": "A"}, {"name": "B"}])
        self.until("S", 1)
        self.put("b.1", "second")
        self.until("S", 2)
        self.assertEqual(self.put("s", "mine"), 3)
        self.put("a.2", "fourth")
        self.until("S", 4)
        self.assertEqual([self.stored("S", seq)[2] for seq in range(1, 5)],
                         [b"first", b"second", b"mine", b"fourth"])
        self.assertEqual([self.origin("S", seq) for seq in range(1, 5)],
                         [["A", "1", ">", ">", "a.1"], ["B", "1", ">", ">", "b.1"], None,
                          ["A", "2", ">", ">", "a.2"]])
        headers = self.stored("S", 1)[1]
        self.assertTrue(headers.startswith(b"NATS/1.0\r\nColour: blue\r\nNats-Stream-Source: A"))
        infos = sorted(self.info("S")["sources"], key=lambda one: one["name"])
        self.assertEqual([(one["name"], one["lag"], one["seq"]) for one in infos],
                         [("A", 0, 2), ("B", 0, 1)])

    def test_one_origin_with_several_filters(self):
        self.make("O", subjects=["o.>"])
        transforms = [{"src": "o.b.*", "dest": "b.$1"}, {"src": "o.c", "dest": ""}]
        self.make("S", sources=[{"name": "O", "filter_subject": "o.a"},
                                {"name": "O", "subject_transforms": transforms}])
        self.heard("S", 2)
        for last, subject in enumerate(("o.a", "o.b.1", "o.c"), 1):
            self.put(subject)
            self.until("S", last)
        self.put("o.d")
        self.put("o.a")
        self.until("S", 4)
        self.assertEqual([self.stored("S", seq)[0] for seq in range(1, 5)],
                         ["o.a", "b.1", "o.c", "o.a"])
        self.assertEqual(self.origin("S", 2), ["O", "2", "o.b.*\fo.c", "b.$1\f>", "o.b.1"])
        self.assertEqual(self.origin("S", 4), ["O", "5", "o.a", ">", "o.a"])

    def test_starts(self):
        self.make("O", subjects=["o"])
        for number in range(5):
            self.put("o", str(number))
        self.make("S", sources=[{"name": "O", "opt_start_seq": 4}])
        self.until("S", 2)
        self.assertEqual([self.stored("S", seq)[2] for seq in (1, 2)], [b"3", b"4"])

    def test_what_was_copied_is_not_copied_again(self):
        """This holds even after the copies have been removed."""
        self.make("O", subjects=["o"])
        self.make("S", sources=[{"name": "O"}], retention="workqueue")
        for _ in range(3):
            self.put("o")
        self.until("S", 3)
        self.talk.must("STREAM.PURGE.S")
        for kill in (False, True):
            self.server.restart(kill=kill)
            self.talk = self.client()
            last_seq = self.info("O")["state"]["last_seq"]
            self.put("o", "new")
            self.assertEqual(self.until("S", last_seq + 1)["messages"], 1)
            self.talk.must("STREAM.PURGE.S")

    def test_sources_come_and_go(self):
        for name in "AB":
            self.make(name, subjects=[name])
            self.put(name)
        self.make("S", sources=[{"name": "A"}])
        self.until("S", 1)
        config = self.info("S")["config"]
        self.talk.must("STREAM.UPDATE.S", {**config, "sources": [{"name": "B"}]})
        self.until("S", 2)
        self.put("A", "later")
        self.talk.must("STREAM.UPDATE.S", {**config, "sources": [{"name": "B"}, {"name": "A"}]})
        self.until("S", 3)
        self.assertEqual(self.stored("S", 3)[2], b"later")

    def test_sums(self):
        """A counter stream sums the counters of its sources, which advance independently."""
        for name in "AB":
            self.make(name, subjects=[f"{name}.*"], allow_msg_counter=True)
        for number in range(300):
            self.talk.publish(f"A.{number % 3}", headers=[("Nats-Incr", "2")])
            self.talk.publish("B.0", headers=[("Nats-Incr", "-1")])
        self.until("A", 300)
        self.make("S", subjects=["S.*"], allow_msg_counter=True, sources=[
            {"name": name, "subject_transforms": [{"src": f"{name}.*", "dest": "S.$1"}]}
            for name in "AB"])
        self.until("S", 600)
        self.put("S.0", headers=[("Nats-Incr", "1000")])
        for number, value in enumerate((b"900", b"200", b"200")):
            found = self.talk.must("STREAM.MSG.GET.S", {"last_by_subj": f"S.{number}"})["message"]
            self.assertEqual(base64.b64decode(found["data"]), b'{"val":"%s"}' % value)
        self.assertIn(b'Nats-Counter-Sources: {"A":{"A.0":"200"},"B":{"B.0":"-300"}}\r\n',
                      self.stored("S", 601)[1])

    def test_a_source_that_does_not_count(self):
        self.make("O", subjects=["o"])
        self.put("o", "five")
        self.make("S", allow_msg_counter=True, sources=[{"name": "O"}])
        self.heard("S", 1)
        self.assertEqual(self.info("S")["state"]["messages"], 0)

    def test_a_source_is_made_anew(self):
        self.make("O", subjects=["o"])
        self.make("S", sources=[{"name": "O"}])
        for _ in range(3):
            self.put("o", "before")
        self.until("S", 3)
        self.talk.must("STREAM.DELETE.O")
        self.make("O", subjects=["o"])
        self.put("o", "after")
        self.until("S", 4)
        self.assertEqual(self.stored("S", 4)[2], b"after")

    def test_a_full_stream(self):
        self.make("O", subjects=["o"])
        self.make("S", sources=[{"name": "O"}], max_msgs=2, discard="new")
        for number in range(4):
            self.put("o", str(number))
        self.until("S", 2)
        self.talk.must("STREAM.PURGE.S")
        self.assertEqual(self.until("S", 4)["messages"], 2)
        self.assertEqual(self.stored("S", 3)[2], b"2")

    def test_configurations(self):
        source = {"name": "O"}
        self.make("O", subjects=["o"], max_msg_size=100)
        self.make("CHAIN", sources=[{"name": "R"}])
        transform = {"src": "a", "dest": "b"}
        for code, config in (
                (10141, {"sources": [{"name": "a.b"}]}),
                (10141, {"sources": [None]}),
                (10140, {"sources": [source, source]}),
                (10144, {"sources": [{**source, "filter_subject": "a",
                                      "subject_transforms": [transform]}]}),
                (10145, {"sources": [{**source, "subject_transforms": [{"src": "a..b"}]}]}),
                (10145, {"sources": [{**source, "filter_subject": "a..b"}]}),
                (10146, {"sources": [{**source, "subject_transforms": [
                    {"src": "a.*", "dest": "$2"}]}]}),
                (10147, {"sources": [{**source, "subject_transforms": [transform, transform]}]}),
                (10046, {"sources": [source], "max_msg_size": 50}),
                (10052, {"sources": [{"name": "R"}]}),
                (10052, {"sources": [{"name": "CHAIN"}]}),
                (10025, {"sources": source})):
            with self.subTest(config):
                self.assertEqual(self.refused(**config), code)


class Kills(CopyCase):
    """Clean stops and kill -9 while messages are being copied."""

    def everything(self, name):
        """Returns [(sequence, subject, body)] for all messages of a stream."""
        state = self.info(name)["state"]
        self.talk.must(f"CONSUMER.CREATE.{name}.all", {"stream_name": name, "config": {
            "name": "all", "ack_policy": "none"}})
        got, status = self.talk.pull(name, "all", state["messages"], PATIENCE_S)
        self.assertEqual(status, "")
        return [(int(message.reply.split(".")[5]), message.subject, message.data)
                for message in got]

    def test_copies_are_whole(self):
        self.make("O", subjects=["o.>"])
        self.make("M", mirror={"name": "O"})
        self.make("S", sources=[{"name": "O"}])
        self.make("Q", sources=[{"name": "O"}], retention="workqueue")
        self.make("C", sources=[copies.flow_consumer(self.talk, "Q")])
        choose = random.Random(SEED)
        for _ in range(KILLS):
            for number in range(BURST):
                self.talk.publish(f"o.{number % 7}", str(choose.random()))
            self.talk.flush()
            first = self.info("M")["state"]["last_seq"]
            goal = first + choose.randrange(BURST)
            # The restart comes at the goal or at a random moment before it.
            case.within(lambda: self.info("M")["state"]["last_seq"] >= goal, choose.random() / 4)
            self.server.restart(kill=choose.random() < 0.6)
            self.talk = self.client()
        last_seq = self.info("O")["state"]["last_seq"]
        self.assertGreater(last_seq, 0)
        self.until("M", last_seq)
        self.until("S", last_seq)
        there = self.everything("O")
        self.assertEqual(self.everything("M"), there, SEED)
        self.assertEqual(self.everything("S"), there, SEED)
        self.until("C", last_seq)
        self.assertEqual(self.everything("C"), there, SEED)
        copies.wait_for(self.talk, "Q", messages=0)


if __name__ == "__main__":
    unittest.main()
