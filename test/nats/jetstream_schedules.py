#!/usr/bin/env python3
"""Message schedules publish on time, even after a restart."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import unittest

from lib import jetstream

SECOND = datetime.timedelta(seconds=1)
WAIT_S = 20


def at(later):
    """Returns the pattern of a schedule that is due after the interval `later`."""
    return "@at " + (datetime.datetime.now(datetime.UTC) + later).isoformat()


class Schedules(jetstream.StreamCase):
    def setUp(self):
        self.talk = self.client()
        self.talk.forget_streams()
        self.talk.must("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"], "allow_direct": True,
                                           "allow_msg_schedules": True, "allow_msg_ttl": True})
        self.talk.must("CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {
            "name": "C", "durable_name": "C", "ack_policy": "none", "filter_subject": "s.t.>"}})

    def plan(self, subject, body, *headers):
        answer = self.talk.request(subject, body, headers).json()
        self.assertNotIn("error", answer)

    def next(self):
        """Returns (subject, header lines, body) of the next scheduled message."""
        (message,), _ = self.talk.pull("S", "C", 1, WAIT_S)
        return message.subject, message.headers.decode().split("\r\n")[1:-2], message.data

    def subjects(self):
        info = self.talk.must("STREAM.INFO.S", {"subjects_filter": "s.*"})
        return info["state"].get("subjects") or {}

    def test_once(self):
        self.plan("s.1", "hello", ("Nats-Schedule", at(SECOND)), ("Color", "red"),
                  ("Nats-Schedule-Target", "s.t.1"), ("Nats-Msg-Id", "x"), ("Nats-TTL", "1h"),
                  ("Nats-Schedule-TTL", "2h"), ("Nats-Schedule-Rollup", "sub"))
        self.assertEqual(self.next(), ("s.t.1", [
            "Color: red", "Nats-Scheduler: s.1", "Nats-Schedule-Next: purge", "Nats-TTL: 2h",
            "Nats-Rollup: sub"], b"hello"))
        self.assertEqual(self.subjects(), {})

    def test_plain(self):
        self.plan("s.1", "", ("Nats-Schedule", at(-SECOND)), ("Nats-Schedule-Target", "s.t.1"))
        self.assertEqual(self.next(), ("s.t.1", [
            "Nats-Scheduler: s.1", "Nats-Schedule-Next: purge"], b""))

    def test_source(self):
        self.plan("s.source", "old", ("Color", "red"))
        self.plan("s.1", "own", ("Nats-Schedule", at(SECOND)), ("Nats-Schedule-Target", "s.t.1"),
                  ("Nats-Schedule-Source", "s.source"))
        self.plan("s.source", "new", ("Color", "blue"))
        self.assertEqual(self.next(), ("s.t.1", [
            "Color: blue", "Nats-Scheduler: s.1", "Nats-Schedule-Next: purge"], b"new"))

    def test_again_and_again(self):
        self.plan("s.1", "tick", ("Nats-Schedule", "@every 1s"), ("Nats-Schedule-Target", "s.t.1"))
        self.plan("s.2", "tock", ("Nats-Schedule", "* * * * * *"),
                  ("Nats-Schedule-Time-Zone", "Asia/Kolkata"), ("Nats-Schedule-Target", "s.t.2"))
        times = {"s.t.1": [], "s.t.2": []}
        while min(map(len, times.values())) < 3:
            subject, headers, _ = self.next()
            name, _, value = headers[-1].partition(": ")
            self.assertEqual(name, "Nats-Schedule-Next")
            times[subject].append(value)
        self.assertRegex(times["s.t.1"][0], r"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$")
        self.assertRegex(times["s.t.2"][0], r"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\+05:30$")
        for values in times.values():
            self.assertEqual(values, sorted(set(values)))
        self.assertEqual(self.subjects(), {"s.1": 1, "s.2": 1})

    def test_the_next_time_keeps_the_fraction_of_an_interval(self):
        self.plan("s.1", "", ("Nats-Schedule", "@every 1250ms"), ("Nats-Schedule-Target", "s.t.1"))
        self.assertRegex(self.next()[1][-1], r"^Nats-Schedule-Next: [-\d]+T[:\d]+\.25Z$")

    def test_other_messages_end_a_schedule(self):
        for subject in ("s.1", "s.2", "s.3"):
            self.plan(subject, subject, ("Nats-Schedule", at(SECOND)),
                      ("Nats-Schedule-Target", "s.t.1"))
        self.plan("s.1", "no schedule")
        self.plan("s.end", "", ("Nats-Scheduler", "s.2"), ("Nats-Schedule-Next", "purge"))
        self.assertEqual(self.next()[2], b"s.3")
        self.assertEqual(self.subjects(), {"s.1": 2, "s.end": 1})

    def test_restart(self):
        for kill in (False, True):
            self.plan("s.soon", "soon", ("Nats-Schedule", at(SECOND)),
                      ("Nats-Schedule-Target", "s.t.soon"))
            self.plan("s.often", "often", ("Nats-Schedule", "@every 2s"),
                      ("Nats-Schedule-Target", "s.t.often"))
            self.plan("s.late", "late", ("Nats-Schedule", "@yearly"),
                      ("Nats-Schedule-Target", "s.t.late"))
            self.server.restart(kill=kill)
            self.talk = self.client()
            self.assertEqual({self.next()[0], self.next()[0]}, {"s.t.soon", "s.t.often"})
            self.assertEqual(self.subjects(), {"s.often": 1, "s.late": 1})


if __name__ == "__main__":
    unittest.main()
