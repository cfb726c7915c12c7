#!/usr/bin/env python3
"""The server's CPU time for an operation does not grow with the number of unrelated objects."""
# SPDX-License-Identifier: Apache-2.0
#
# Each test repeats an operation beside few and beside many objects. A cost in proportion to their
# number exceeds the allowed factor several times over. Outside `./dev measure`,
# the operations run beside fewer objects and are not compared.
import itertools
import json
import pathlib
import statistics
import unittest

from lib import jetstream
from lib import measure

FACTOR = 4
ROUNDS = 5
SHRINK = 1 if measure.IS_ON else 20
WINDOW = 100


class Growth(jetstream.StreamCase):
    memory = "512m"

    def setUp(self):
        super().setUp()
        self.talk = self.client(timeout_s=60)
        self.numbers = itertools.count()
        self.replies = self.talk.subscribe("replies")

    def cpu_ns(self):
        """Returns the CPU time of all threads, more precisely than Server.cpu_s()."""
        tasks = pathlib.Path(f"/proc/{self.server.process.pid}/task").glob("*/schedstat")
        return sum(int(task.read_text(encoding="ascii").split()[0]) for task in tasks)

    def requests(self, requests):
        """Sends (subject, body[, headers]) tuples, and expects no error."""
        requests = iter(requests)
        while window := list(itertools.islice(requests, WINDOW)):
            for request in window:
                self.talk.publish(*request, reply="replies")
            for _ in window:
                self.assertNotIn("error", self.talk.next(self.replies).json())

    def cost(self, operation):
        """Returns the median of some rounds. A round can seem too cheap as well as too dear,
        because the kernel adds the time of a running thread late."""
        costs = []
        for _ in range(ROUNDS):
            before = self.cpu_ns()
            operation()
            costs.append(self.cpu_ns() - before)
        return statistics.median(costs)

    def assert_flat(self, grow, count, *operations):
        before = [self.cost(operation) for operation in operations]
        grow(count // SHRINK)
        for operation, few in zip(operations, before):
            with self.subTest(operation.__name__):
                measure.below(self.cost(operation), FACTOR * few, "nanoseconds of CPU time")

    def stream(self, **config):
        self.talk.must("STREAM.CREATE.G", {
            "name": "G", "subjects": ["g.>"], "storage": "memory", "max_consumers": 10**6,
            **config})
        self.addCleanup(self.talk.must, "STREAM.DELETE.G")

    def consumers(self, count, config):
        self.requests((f"$JS.API.CONSUMER.CREATE.G.c{i}", json.dumps({
            "stream_name": "G", "config": {"name": f"c{i}", "durable_name": f"c{i}", **config(i)}}))
            for i in itertools.islice(self.numbers, count))

    def watchers(self, count):
        self.consumers(count, lambda i: {
            "ack_policy": "none", "deliver_policy": "last_per_subject",
            "filter_subject": f"g.{i}.>", "deliver_subject": f"to.{i}"})

    def test_watchers(self):
        def put():
            self.requests([("g.key", "x")] * 200)

        def subscribe():
            self.talk.send(b"SUB other 0\r\nUNSUB 0\r\n" * 200)
            self.talk.settle()

        self.stream(max_msgs_per_subject=1)
        self.watchers(70)
        self.assert_flat(self.watchers, 4000, put, subscribe)

    def test_messages_that_never_expire(self):
        """An update searches for the next message to expire, as each expiry does."""
        def put(count):
            self.requests([("g.key", "x", [("Nats-TTL", "never")])] * count)

        def update():
            for _ in range(10):
                self.talk.must("STREAM.UPDATE.G", {**config, "max_msgs": next(limits)})

        self.stream(allow_msg_ttl=True, max_age=3600 * 10**9)
        config = self.talk.must("STREAM.INFO.G")["config"]
        limits = itertools.count(10**6)
        self.assert_flat(put, 50_000, update)

    def test_idle_consumers_without_filters(self):
        def put():
            self.requests([("g.key", "x")] * 500)

        def create(count):
            self.consumers(count, lambda i: {"ack_policy": "explicit"})

        self.stream(max_msgs=10)
        create(70)
        self.assert_flat(create, 4000, put)

    def test_consumers_that_have_finished(self):
        """Each acknowledgement, even a repeated one, seeks a consumer that needs the message."""
        def acknowledge():
            self.talk.send(b"".join(self.talk.encode(message.reply) for message in messages))
            self.talk.request(messages[0].reply)

        def create(count):
            self.consumers(count, lambda i: {"ack_policy": "explicit", "deliver_policy": "new"})

        self.stream(retention="interest")
        first = next(self.numbers) + 1
        create(70)
        self.requests([("g.key", "x")] * 500)
        messages, _ = self.talk.pull("G", f"c{first}", 500)
        self.assert_flat(create, 2000, acknowledge)

    def test_streams(self):
        def create(count=8):
            self.requests((f"$JS.API.STREAM.CREATE.S{i}", json.dumps({
                "name": f"S{i}", "subjects": [f"s.*.{i}.{j}" for j in range(8)],
                "storage": "memory"})) for i in itertools.islice(self.numbers, count))

        def subscribe():
            self.talk.send(b"SUB other.* 0\r\nUNSUB 0\r\n" * 200)
            self.talk.settle()

        self.assert_flat(create, 1000, create, subscribe)
        for subject in ("s.eu.7.7", "s.>", "*.*.*.0"):
            error = self.talk.api("STREAM.CREATE.T", {
                "name": "T", "subjects": [subject], "no_ack": True})["error"]
            self.assertIn("overlap", error["description"])

    def test_consumers_of_a_work_queue(self):
        def create(count=8):
            self.consumers(count, lambda i: {
                "ack_policy": "explicit", "filter_subject": f"g.*.{i}"})

        self.stream(retention="workqueue")
        self.assert_flat(create, 3000, create)


if __name__ == "__main__":
    unittest.main()
