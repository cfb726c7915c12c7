#!/usr/bin/env python3
"""Messages published or delivered in bulk behave the same as single messages."""
# SPDX-License-Identifier: Apache-2.0
#
# Also runs against a nats-server named by LEATD.
import datetime
import json
import unittest

from lib import jetstream


def publishes(messages):
    """Encodes (subject, reply, payload[, id]) tuples as publishes for a single write."""
    parts = []
    for subject, reply, payload, *ids in messages:
        block = "".join(f"NATS/1.0\r\nNats-Msg-Id: {one}\r\n\r\n" for one in ids)
        line = f"HPUB {subject} {reply} {len(block)}" if ids else f"PUB {subject} {reply}"
        parts.append(f"{line} {len(block) + len(payload)}\r\n{block}{payload}\r\n")
    return "".join(parts).encode()


def nanoseconds(time):
    """Converts a time such as 2026-01-02T03:04:05.678Z to nanoseconds."""
    whole, _, fraction = time.removesuffix("Z").partition(".")
    seconds = int(datetime.datetime.fromisoformat(whole + "+00:00").timestamp())
    return seconds * 10**9 + int(fraction.ljust(9, "0"))


class Runs(jetstream.StreamCase):
    def setUp(self):
        super().setUp()
        self.talk = self.client()

    def tearDown(self):
        self.talk.forget_streams()

    def stream(self, **config):
        self.talk.must("STREAM.CREATE.R", {"name": "R", "subjects": ["r.>"], **config})

    def consumer(self, **config):
        self.talk.must("CONSUMER.CREATE.R.c", {"stream_name": "R", "config": {
            "name": "c", "ack_policy": "none", **config}})

    def publish(self, messages):
        """Publishes (subject, payload[, id]) in one write; returns the PubAcks in that order."""
        sid = self.talk.subscribe("to.*")
        self.talk.send(publishes((subject, f"to.{number}", *rest)
                                 for number, (subject, *rest) in enumerate(messages)))
        answers = {one.subject: one.json() for one in (self.talk.next(sid) for _ in messages)}
        self.talk.unsubscribe(sid)
        return [answers[f"to.{number}"] for number in range(len(messages))]

    def stored(self, count):
        self.consumer()
        return [(one.subject, one.data.decode()) for one in self.talk.pull("R", "c", count, 20)[0]]

    def test_sizes_and_ids(self):
        """Oversized and duplicate messages get the right PubAck among valid ones."""
        self.stream(max_msg_size=60)
        messages = [(f"r.{number // 7 % 2}", "x" * (number * 5 % 64)) for number in range(1200)]
        for at in (500, 501, 900):
            messages[at] = ("r.0", "", "same")
        kept, expected = [], []
        for number, message in enumerate(messages):
            if number in (501, 900):
                expected.append({**expected[500], "duplicate": True})
            elif len(message[1]) > 60:
                expected.append(10054)
            else:
                kept.append(message[:2])
                expected.append({"stream": "R", "seq": len(kept)})
        self.assertEqual([answer["error"]["err_code"] if "error" in answer else answer
                          for answer in self.publish(messages)], expected)
        state = self.talk.must("STREAM.INFO.R", {"subjects_filter": ">"})["state"]
        self.assertEqual(state["subjects"], {name: sum(subject == name for subject, _ in kept)
                                             for name in ("r.0", "r.1")})
        self.assertEqual(self.stored(len(kept)), kept)

    def test_a_repeat_is_not_answered_before_its_original(self):
        """This limit puts each message in its own batch; the duplicate's batch needs no write."""
        self.stream(max_msgs=1000, discard="new")
        sid = self.talk.subscribe("to")
        for seq in range(1, 21):
            self.talk.send(publishes([("r.a", "to", "x", str(seq))] * 2))
            self.assertEqual([self.talk.next(sid).json() for _ in range(2)],
                             [{"stream": "R", "seq": seq},
                              {"stream": "R", "seq": seq, "duplicate": True}])

    def test_a_second_purge_is_not_answered_before_the_first(self):
        """The second purge writes nothing, but its response implies that the messages are gone."""
        self.stream()
        sid = self.talk.subscribe("purged")
        for body in ("", '{"filter":"r.b"}') * 5:
            self.publish([("r.a", "x"), ("r.b", "x")])
            self.talk.send(publishes([("$JS.API.STREAM.PURGE.R", "purged", body)] * 2))
            self.assertEqual([self.talk.next(sid).json()["purged"] > 0 for _ in range(2)],
                             [True, False])

    def test_limits(self):
        messages = [("r.a", f"{number:04}") for number in range(600)]
        size = 30 + len("r.a") + 4
        for config, kept in (({"max_msgs": 10}, messages[-10:]),
                             ({"max_bytes": 10 * size}, messages[-10:]),
                             ({"max_msgs_per_subject": 3}, messages[-3:]),
                             ({"max_msgs": 10, "discard": "new"}, messages[:10])):
            with self.subTest(config):
                self.stream(**config)
                self.publish(messages)
                state = self.talk.must("STREAM.INFO.R")["state"]
                self.assertEqual((state["messages"], state["bytes"]), (len(kept), len(kept) * size))
                self.assertEqual(self.stored(len(kept)), kept)
                self.talk.forget_streams()

    def test_each_answer_finds_its_subscribers(self):
        """Similar reply subjects reach different subscriptions, two subscriptions, or none."""
        self.stream()
        other = self.client()
        sids = {(self.talk, name): self.talk.subscribe(name) for name in ("a.*", "b.*", "a.*.*")}
        sids[other, "b.x"] = other.subscribe("b.x")
        other.settle()
        ends = ["a.1", "a.2", "a.3", "a.3.4", "a.5", "c.6", "a.7", "b.8", "b.x", "b.9"] * 30
        self.talk.send(publishes(("r.a", end, "x") for end in ends))
        self.talk.request("r.a", "last")
        got = {client: client.settle() for client in (self.talk, other)}
        for (client, name), sid in sids.items():
            mine = [(end, seq) for seq, end in enumerate(ends, 1) if end == name or (
                "*" in name and end[0] == name[0] and end.count(".") == name.count("."))]
            self.assertEqual([(one.subject, one.json()["seq"]) for one in got[client]
                              if one.sid == sid], mine, name)

    def test_each_line_is_that_of_its_message(self):
        """Subjects, sizes, headers, times and the widths of numbers vary within one pull."""
        self.stream(allow_direct=True)
        messages = [(f"r.{'s' * (1 + number % 70)}", "x" * (number * 37 % 1100),
                     *([str(number)] if number % 211 == 0 else [])) for number in range(1500)]
        messages[700] = ("r.large", "y" * 70_000)
        for start in range(0, len(messages), 130):
            self.publish(messages[start:start + 130])
        self.talk.must("STREAM.MSG.DELETE.R", {"seq": 1200})
        seqs = [seq for seq in range(38, 1501) if seq != 1200]
        self.consumer(deliver_policy="by_start_sequence", opt_start_seq=38)
        got = self.talk.pull("R", "c", len(seqs), 20)[0]
        self.assertEqual(len(got), len(seqs))
        for number, (seq, one) in enumerate(zip(seqs, got), 1):
            stored = self.talk.request("$JS.API.DIRECT.GET.R", json.dumps({"seq": seq}))
            time = stored.header("Nats-Time-Stamp")
            subject, payload, *ids = messages[seq - 1]
            self.assertEqual(
                (one.subject, one.data.decode(), one.header("Nats-Msg-Id"), one.reply),
                (subject, payload, ids[0] if ids else None,
                 f"$JS.ACK.R.c.1.{seq}.{number}.{nanoseconds(time)}.{len(seqs) - number}"))

    def test_requests_ahead(self):
        """Pipelined pull requests of one client receive all their messages, in order."""
        self.stream()
        self.publish([("r.a", str(number)) for number in range(1100)])
        self.consumer(ack_policy="explicit", max_ack_pending=2000)
        sid = self.talk.subscribe("pulled")
        ask = ("$JS.API.CONSUMER.MSG.NEXT.R.c", "pulled", json.dumps({"batch": 100}))
        self.talk.send(publishes([ask] * 11))
        got = [self.talk.next(sid) for _ in range(1100)]
        self.assertEqual([(one.data, *one.reply.split(".")[4:7], one.reply.split(".")[8])
                          for one in got],
                         [(b"%d" % number, "1", str(number + 1), str(number + 1),
                           str(1099 - number)) for number in range(1100)])
        self.talk.send(publishes((one.reply, "", "+ACK") for one in got[:-3]))
        self.talk.request(got[-3].reply, "+ACK")
        info = self.talk.must("CONSUMER.INFO.R.c")
        self.assertEqual((info["num_ack_pending"], info["ack_floor"]["stream_seq"],
                          info["delivered"]["consumer_seq"], info["num_waiting"]),
                         (2, 1098, 1100, 0))


if __name__ == "__main__":
    unittest.main()
