"""Upgrades: data directories of releases open intact."""
# SPDX-License-Identifier: Apache-2.0
import json
import pathlib
import time
import unittest

from lib import batch
from lib import jetstream
from lib import leatd
from lib import raw
from lib.upgrade import make
from lib.upgrade import state
from lib.upgrade import streams

HERE = pathlib.Path(__file__).parent
# This topic has an open transaction that may end at any time and add a marker.
OPEN = "transactions"


def opened(test, name):
    """Starts a server on a copy of the sample."""
    server = leatd.Server(config=make.CONFIG, nats=True)
    test.addCleanup(server.close)
    make.unpack(server, name)
    return server.start()


class DataTest(unittest.TestCase):
    maxDiff = None

    def check(self, server, expected, more=0):
        """Checks that the state is as recorded, with `more` batches appended to each log."""
        found = json.loads(json.dumps(state.of(server.port)))
        for name, logs in expected["logs"].items():
            for log, before in zip(found["logs"].pop(name), logs, strict=True):
                if name == OPEN:
                    self.assertIn(log.pop("end") - before["end"] - more, (0, 1))
                else:
                    self.assertEqual(log.pop("end") - before["end"], more)
                for key, values in before.items():
                    if key in ("batches", "committed"):
                        self.assertEqual(log[key][:len(values)], values, (name, key))
                    elif key != "end":
                        self.assertEqual(log[key], values, (name, key))
        written_ms = min(ms for log in expected["logs"][OPEN] for *_, ms, _ in log["batches"])
        if time.time() * 1000 - written_ms > make.TRANSACTIONAL_ID_MS:  # The id may have expired.
            found["transactions"].setdefault("finished", expected["transactions"]["finished"])
        for key, values in expected.items():
            if key != "logs":
                self.assertEqual(found[key], values, key)
        self.assertEqual(found["logs"], {})

    def written_by(self, name):
        expected = json.loads((HERE / f"{name}.json").read_text(encoding="utf-8"))
        server = opened(self, name)
        self.check(server, expected)
        with raw.Client(server.port) as client:
            for topic, logs in expected["logs"].items():
                for partition in range(len(logs)):
                    one = batch.build([(None, b"new", ())], int(time.time() * 1000))
                    if "compact" in topic:
                        one = batch.build([(b"new", None, ())], int(time.time() * 1000))
                    self.assertEqual(client.produce(topic, partition, one)[0], 0)
        server.restart(kill=True)
        self.check(server, expected, more=1)
        server.restart()
        self.check(server, expected, more=1)

    def test_after_a_stop(self):
        self.written_by("v1-stopped")

    def test_after_a_kill(self):
        self.written_by("v1-killed")

    def test_later_releases(self):
        for name in make.samples("kafka"):
            with self.subTest(name):
                self.written_by(name)


class StreamsTest(unittest.TestCase):
    """Streams and consumers resume from their recorded state."""

    maxDiff = None

    def written_by(self, name):
        expected = json.loads((HERE / f"{name}.json").read_text(encoding="utf-8"))
        server = opened(self, name)
        self.assertEqual(streams.see(server), expected)
        client = jetstream.Client(server.nats_port)
        last = expected["limits"]["state"]["last_seq"]
        for seq, repeated in ((last + 1, False), (last + 1, True)):
            answer = client.request("limits.new", "x", [("Nats-Msg-Id", "new")]).json()
            self.assertEqual((answer["seq"], answer.get("duplicate", False)), (seq, repeated))
        answer = client.request("limits.new", "x", [("Nats-Msg-Id", "11990")]).json()
        self.assertTrue(answer["duplicate"])
        client.close()
        seen = streams.see(server)
        for kill in (True, False):
            server.restart(kill=kill)
            self.assertEqual(streams.see(server), seen)

    def test_after_a_stop(self):
        self.written_by("v1-streams-stopped")

    def test_after_a_kill(self):
        self.written_by("v1-streams-killed")

    def test_with_checkpoints(self):
        self.written_by("v2-streams-stopped")

    def test_with_steps_and_long_subjects(self):
        self.written_by("v3-streams-stopped")

    def test_later_releases(self):
        for name in make.samples("streams"):
            with self.subTest(name):
                self.written_by(name)


if __name__ == "__main__":
    unittest.main()
