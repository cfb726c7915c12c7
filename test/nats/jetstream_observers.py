#!/usr/bin/env python3
"""A subscriber with a wildcard takes no message from a push consumer whose application is away."""
# SPDX-License-Identifier: Apache-2.0
import unittest

from lib import case
from lib import jetstream

BODIES = [b"1", b"2", b"3"]


class Observers(jetstream.StreamCase):
    cores = 3

    def setUp(self):
        super().setUp()
        self.js = self.client()

    def listen(self, subject, queue):
        client = self.client()
        sid = client.subscribe(subject, queue)
        client.others = client.settle()
        return client, sid

    def observe(self, name, queue):
        for subject in f"to.{name}.*", f"*.{name}.>":
            self.listen(subject, queue)

    def create(self, name, queue):
        """The stream deletes each message as soon as the consumer has sent it."""
        self.js.must(f"STREAM.CREATE.{name}", {"name": name, "retention": "interest"})
        self.js.must(f"CONSUMER.CREATE.{name}.c", {"stream_name": name, "config": {
            "durable_name": "c", "ack_policy": "none", "deliver_subject": f"to.{name}.c",
            "deliver_group": queue}})

    def publish(self, name):
        for body in BODIES:
            self.assertIn("seq", self.js.request(name, body).json())

    def is_bound(self, name):
        return self.js.must(f"CONSUMER.INFO.{name}.c").get("push_bound", False)

    def check_kept(self, name, queue):
        self.assertFalse(self.is_bound(name))
        self.assertEqual(self.js.must(f"STREAM.INFO.{name}")["state"]["messages"], len(BODIES))
        application, sid = self.listen(f"to.{name}.c", queue)
        if queue:  # The observers are members, so they may now get any of the messages.
            case.eventually(lambda: self.is_bound(name), jetstream.TIMEOUT_S)
        else:
            self.assertEqual([application.next(sid).data for _ in BODIES], BODIES)

    def test_an_observer_who_is_there_first(self):
        for name, queue in ("FIRST", ""), ("FIRSTQ", "g"):
            with self.subTest(queue=queue):
                self.observe(name, queue)
                self.create(name, queue)
                self.publish(name)
                self.check_kept(name, queue)

    def test_an_observer_who_meets_a_backlog(self):
        for name, queue in ("LATER", ""), ("LATERQ", "g"):
            with self.subTest(queue=queue):
                self.create(name, queue)
                self.publish(name)
                self.observe(name, queue)
                self.check_kept(name, queue)

    def test_an_observer_who_stays_after_the_application(self):
        for name, queue in ("STAYS", ""), ("STAYSQ", "g"):
            with self.subTest(queue=queue):
                self.create(name, queue)
                application, sid = self.listen(f"to.{name}.c", queue)
                case.eventually(lambda name=name: self.is_bound(name), jetstream.TIMEOUT_S)
                self.observe(name, queue)
                application.unsubscribe(sid)
                case.eventually(lambda name=name: not self.is_bound(name), jetstream.TIMEOUT_S)
                self.publish(name)
                self.check_kept(name, queue)


if __name__ == "__main__":
    unittest.main()
