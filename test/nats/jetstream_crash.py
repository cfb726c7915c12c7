#!/usr/bin/env python3
"""Kills a server during publishes, pulls and double acks; checks for losses and duplicates."""
# SPDX-License-Identifier: Apache-2.0
#
# LEAT_SEED reproduces the random choices of a run; LEAT_KILLS sets its length.
import collections
import os
import random
import threading
import unittest

from lib import case
from lib import jetstream
from lib import leatd
from lib import seed

KILLS = int(os.environ.get("LEAT_KILLS", "15"))
SEED = seed.SEED
LIFE_S = (0.02, 0.8)
WINDOW = 40  # publishes in flight
ACK_WAIT_NS = 10**9 * case.SLOWER
DEADLINE_S = 60 * case.SLOWER
# Client errors after a kill: connection reset, connection refused, EOF or timeout.
LOST = (OSError, AssertionError)


def is_in_doubt(answer):
    """In a cluster, error 10008 means that the leader failed or changed during the publish."""
    return leatd.IS_FOUNDED and answer.get("error", {}).get("err_code") == 10008


class History:
    """The results that the clients of one stream observed; judge() returns the inconsistencies."""

    def __init__(self):
        self.lock = threading.Lock()
        self.published = {}  # value: sequence
        self.delivered = collections.defaultdict(dict)  # consumer: {sequence: value}
        self.acknowledged = collections.defaultdict(set)  # consumer: sequences
        self.faults = []

    def note_publish(self, value, sequence):
        with self.lock:
            self.published[value] = sequence

    def note_delivery(self, consumer, sequence, value):
        with self.lock:
            if sequence in self.acknowledged[consumer]:
                self.faults.append(f"{consumer}: {sequence} came after its double ack")
            if self.delivered[consumer].setdefault(sequence, value) != value:
                self.faults.append(f"{consumer}: {sequence} was two messages")

    def note_ack(self, consumer, sequence):
        with self.lock:
            self.acknowledged[consumer].add(sequence)

    def judge(self, stored):
        """stored: the stream's final {sequence: value}, or None if it retains no messages."""
        faults = list(self.faults)
        counts = collections.Counter(self.published.values())
        faults += [f"{sequence} was given to {count} messages"
                   for sequence, count in counts.items() if count > 1]
        for consumer, delivered in self.delivered.items():
            faults += [f"{consumer}: {value} was published as {sequence} and never came as that"
                       for value, sequence in self.published.items()
                       if delivered.get(sequence) != value]
            faults += [f"{consumer}: {sequence} has {value}, which is a copy"
                       for sequence, value in delivered.items()
                       if self.published.get(value) != sequence]
        if stored is not None:
            right = {sequence: value for value, sequence in self.published.items()}
            faults += [f"{sequence} holds {stored.get(sequence)}, not {right.get(sequence)}"
                       for sequence in sorted(stored.keys() | right.keys())
                       if stored.get(sequence) != right.get(sequence)]
        return faults


class Worker(threading.Thread):
    """A client thread that reconnects until its work is done."""

    def __init__(self, port, stream, history):
        super().__init__(daemon=True)
        self.port, self.stream, self.history = port, stream, history
        self.ended = threading.Event()
        self.done = False
        self.fault = None

    def run(self):
        pause = threading.Event()
        while not self.done and not self.fault:
            try:
                with jetstream.Client(self.port) as client:
                    self.work(client)
            except LOST:
                pause.wait(0.005)


class Publisher(Worker):
    """Publishes values with message ids and resends any that were not acknowledged."""

    def __init__(self, name, *rest):
        super().__init__(*rest)
        self.name = name
        self.count = 0
        self.pending = {}  # number: value

    def send_one(self, client, number):
        value = self.pending[number]
        client.publish(f"{self.stream}.{number % 5}", value, [("Nats-Msg-Id", value)],
                       f"{client.inbox}.{number}")

    def work(self, client):
        client.subscribe(f"{client.inbox}.*")
        for number in list(self.pending):
            self.send_one(client, number)
        while True:
            while len(self.pending) < WINDOW and not self.ended.is_set():
                self.count += 1
                self.pending[self.count] = f"{self.name}-{self.count}"
                self.send_one(client, self.count)
            if not self.pending:
                self.done = True
                return
            message = client.read()
            number = int(message.subject.rpartition(".")[2])
            if message.status.startswith("503"):  # the stream is not available yet
                self.send_one(client, number)
                continue
            answer = message.json()
            if is_in_doubt(answer):
                self.send_one(client, number)
                continue
            if "error" in answer:
                self.fault = answer
                return
            self.history.note_publish(self.pending.pop(number), answer["seq"])


class Reader(Worker):
    """The only reader of its consumer: sends double acks and waits for their confirmations."""

    def __init__(self, consumer, *rest):
        super().__init__(*rest)
        self.consumer = consumer
        self.dice = random.Random(f"{SEED}/{self.stream}/{consumer}")

    def work(self, client):
        answers = client.subscribe(f"{client.inbox}.acked.*")
        while not self.ended.is_set():
            pull = client.ask(f"$JS.API.CONSUMER.MSG.NEXT.{self.stream}.{self.consumer}",
                              '{"batch":60,"expires":300000000}')
            left = 60
            while left:
                message = client.read()
                if message.sid == answers:
                    self.confirm(message)
                elif message.sid == pull and message.status:
                    break
                else:
                    left -= message.sid == pull
                    self.take(client, message)
            client.unsubscribe(pull)
        self.done = True

    def confirm(self, message):
        """A cluster responds with status 503 to an acknowledgement that it has not stored."""
        if not message.status:
            self.history.note_ack(self.consumer, int(message.subject.rpartition(".")[2]))

    def take(self, client, message):
        """Handles messages in arrival order; a delivery must not follow its confirmed ack."""
        if not message.reply.startswith("$JS.ACK."):
            return
        sequence = int(message.reply.split(".")[5])
        self.history.note_delivery(self.consumer, sequence, message.data.decode())
        what = self.dice.random()
        if what < 0.9:
            client.publish(message.reply, "+ACK", reply=f"{client.inbox}.acked.{sequence}")
        elif what < 0.95:
            client.publish(message.reply, "-NAK")


class Listener(Reader):
    """A Reader for a push consumer."""

    def work(self, client):
        answers = client.subscribe(f"{client.inbox}.acked.*")
        client.subscribe(f"to.{self.consumer}")
        while not self.ended.is_set():
            message = client.read()
            if message.sid == answers:
                self.confirm(message)
            else:
                self.take(client, message)
        self.done = True


class KeyWriter(Worker):
    """The only writer of a bucket's keys. Each value derives from the previous one, as with a
    client's update(). After a kill, a key must have the last acknowledged value or the one in
    flight."""

    KEYS = ("a", "b", "c.d")

    def __init__(self, *rest):
        super().__init__(*rest)
        self.known = dict.fromkeys(self.KEYS, (0, 0))  # key: (revision, value)
        self.trying = {}  # key: unacknowledged value
        self.count = 0

    def get(self, client, key):
        """Returns the stored (revision, value) of a key."""
        while True:
            message = client.request(f"$JS.API.DIRECT.GET.{self.stream}.$KV.bucket.{key}")
            if message.status.startswith("404"):
                return 0, 0
            if not message.status.startswith("503"):  # 503: the stream is not available yet
                return int(message.header("Nats-Sequence")), int(message.data)

    def check(self, client, key):
        found, known = self.get(client, key), self.known[key]
        trying = self.trying.pop(key, None)
        if found != known and not (found[1] == trying and found[0] > known[0]):
            self.fault = f"{key} is {found}, was {known}, perhaps {trying}"
        self.known[key] = found

    def work(self, client):
        for key in self.KEYS:
            self.check(client, key)
        while not self.fault and not (self.done or self.ended.is_set()):
            for key, (revision, value) in self.known.items():
                self.trying[key] = value + 1
                answer = client.request(f"$KV.bucket.{key}", str(value + 1), [
                    ("Nats-Expected-Last-Subject-Sequence", revision)])
                if answer.status.startswith("503"):
                    break
                answer = answer.json()
                if is_in_doubt(answer):
                    self.check(client, key)
                    break
                if "error" in answer:
                    self.fault = answer
                    return
                self.known[key] = answer["seq"], self.trying.pop(key)
                self.count += 1
        self.done = not self.fault


class HistoryTest(unittest.TestCase):
    """History.judge() detects every kind of anomaly."""

    def judge(self, change=None, stored=None):
        history = History()
        for sequence, value in ((1, "a"), (2, "b")):
            history.note_publish(value, sequence)
            history.note_delivery("C", sequence, value)
            history.note_ack("C", sequence)
        if change:
            change(history)
        return history.judge({1: "a", 2: "b"} if stored is None else stored)

    def test_good(self):
        self.assertEqual(self.judge(), [])

    def test_bad(self):
        for change in (lambda history: history.note_delivery("C", 1, "a"),
                       lambda history: history.note_delivery("C", 3, "a"),
                       lambda history: history.note_delivery("D", 1, "b"),
                       lambda history: history.note_publish("c", 2),
                       lambda history: history.note_publish("c", 3)):
            self.assertNotEqual(self.judge(change), [])
        for stored in ({1: "a"}, {1: "b", 2: "a"}, {1: "a", 2: "b", 3: "a"}):
            self.assertNotEqual(self.judge(stored=stored), [])


class Crash(jetstream.StreamCase):
    def make(self, stream, retention, consumers):
        """Creates a stream with two publishers, and a reader for each consumer."""
        port, history = self.server.nats_port, History()
        client = self.client()
        client.must(f"STREAM.CREATE.{stream}", {"name": stream, "subjects": [f"{stream}.*"],
                                                "retention": retention})
        for consumer in consumers:
            client.must(f"CONSUMER.CREATE.{stream}.{consumer}", {
                "stream_name": stream, "config": {
                    "durable_name": consumer, "ack_policy": "explicit", "ack_wait": ACK_WAIT_NS,
                    "max_ack_pending": -1}})
        return (history, [Publisher(name, port, stream, history) for name in "pq"],
                [Reader(consumer, port, stream, history) for consumer in consumers])

    def make_push(self, stream, history):
        self.client().must(f"CONSUMER.CREATE.{stream}.P", {"stream_name": stream, "config": {
            "durable_name": "P", "ack_policy": "explicit", "ack_wait": ACK_WAIT_NS,
            "max_ack_pending": 200, "deliver_subject": "to.P"}})
        return Listener("P", self.server.nats_port, stream, history)

    def make_bucket(self):
        self.client().must("STREAM.CREATE.KV_bucket", {
            "name": "KV_bucket", "subjects": ["$KV.bucket.>"], "max_msgs_per_subject": 3,
            "discard": "new", "allow_rollup_hdrs": True, "deny_delete": True,
            "allow_direct": True})
        return KeyWriter(self.server.nats_port, "KV_bucket", None)

    def is_read(self, stream, consumer):
        info = self.asker.must(f"CONSUMER.INFO.{stream}.{consumer}")
        return info["num_pending"] == info["num_ack_pending"] == 0

    def stored(self, stream):
        """Returns {sequence: value} for all stored messages."""
        self.asker.must(f"CONSUMER.CREATE.{stream}.scan", {
            "stream_name": stream, "config": {"name": "scan", "ack_policy": "none"}})
        messages = []
        while (got := self.asker.pull(stream, "scan", 500))[0]:
            messages += got[0]
        return {int(message.reply.split(".")[5]): message.data.decode() for message in messages}

    def end(self, workers):
        for worker in workers:
            worker.ended.set()
        for worker in workers:
            worker.join(DEADLINE_S)
            self.assertTrue(worker.done, f"{worker.stream} {worker.name}: {worker.fault}")

    def test_kill(self):
        print(f"LEAT_SEED={SEED}", flush=True)
        dice, pause = random.Random(SEED), threading.Event()
        parts = {"keep": self.make("keep", "limits", ("C", "D")),
                 "work": self.make("work", "workqueue", ("C",))}
        parts["keep"][2].append(self.make_push("keep", parts["keep"][0]))
        key_writer = self.make_bucket()
        workers = [key_writer, *(worker for part in parts.values() for worker in part[1] + part[2])]
        for worker in workers:
            worker.start()
        for _ in range(KILLS):
            pause.wait(dice.uniform(*LIFE_S))
            self.server.restart(kill=True)
        self.end([worker for worker in workers if isinstance(worker, (Publisher, KeyWriter))])
        self.asker = self.client()
        for key in key_writer.KEYS:
            key_writer.check(self.asker, key)
        self.assertIsNone(key_writer.fault)
        print(f"bucket: {key_writer.count} values", flush=True)
        self.assertGreater(key_writer.count, KILLS // 3)
        readers = [worker for worker in workers if isinstance(worker, Reader)]
        for reader in readers:
            what = reader.stream, reader.consumer
            case.eventually(lambda: self.is_read(*what), DEADLINE_S, 0.1,
                            what=lambda: f"{what}: not everything is delivered and acknowledged")
        self.end(readers)
        for stream, (history, *_) in parts.items():
            print(f"{stream}: {len(history.published)} messages", flush=True)
            self.assertGreater(len(history.published), 10 * KILLS)
            faults = history.judge(self.stored(stream) if stream == "keep" else None)
            self.assertEqual(faults[:20], [], f"{len(faults)} faults")
        self.assertEqual(self.asker.must("STREAM.INFO.work")["state"]["messages"], 0)


if __name__ == "__main__":
    unittest.main()
