"""Upgrades: data directories of releases open intact, and their interfaces are still accepted."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import os
import pathlib
import subprocess
import time
import unittest

from lib import batch
from lib import jetstream
from lib import leatd
from lib import raw
from upgrade import make
from upgrade import state
from upgrade import streams

HERE = pathlib.Path(__file__).parent
LEAT = os.environ["LEAT"]
# This topic has an open transaction that may end at any time and add a marker.
OPEN = "transactions"
PAGES = ("/", "/varz", "/connz", "/subsz", "/subscriptionsz", "/routez", "/gatewayz", "/leafz",
         "/jsz", "/accountz", "/accstatz", "/healthz", "/metrics", "/metrics/kafka")
# A sample argument for each type of flag value; other types accept any string.
VALUES = {"HOST:PORT": "127.0.0.1:9092", "FORMAT": "json", "DURATION": "5s", "WHEN": "never",
          "COUNT": "3", "N": "0", "KEY=VALUE": "a=b", "NAME=VALUE": "a=b", "WHERE": "end",
          "CODEC": "zstd", "ACKS": "all"}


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


class InterfaceTest(unittest.TestCase):
    """The interface of commit ad8297f."""

    def accepts(self, *command):
        done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, check=False, cwd=HERE)
        self.assertEqual(done.returncode, 0, (command, done.stdout.decode()))
        return done.stdout.decode()

    def test_configuration(self):
        self.accepts(leatd.BINARY, "--check", "v1.conf")

    def test_options(self):
        self.accepts(leatd.BINARY, "--data", "data", "--listen", "none", "--nats-listen", "none",
                     "--cores", "1", "--memory", "64mib", "--log-level", "warn", "--check",
                     "v1.conf")
        for option in ("-v", "--version", "-h", "--help"):
            self.accepts(leatd.BINARY, option)
            self.accepts(leatd.BINARY, "nats-server", option)

    def test_options_of_nats_server(self):
        for options in (
                ["--addr", "127.0.0.1", "--port", "4222", "--name", "n", "--pid", "p",
                 "--http_port", "8222", "--ports_file_dir", ".", "--log", "l", "--user", "a",
                 "--pass", "b", "--debug", "--store_dir", "d", "--cores", "1", "--memory", "64mib",
                 "--logtime", "--logtime_utc", "--config"],
                ["-a", "127.0.0.1", "-p", "4222", "-n", "n", "-P", "p", "-m", "8222", "-l", "l",
                 "--auth", "t", "-D", "-sd", "d", "-T", "-c"],
                ["--net", "127.0.0.1", "--server_name", "n", "--data", "d", "-c"]):
            self.accepts(leatd.BINARY, "nats-server", "-t", *options, "v1-nats.conf")

    def test_pages(self):
        port = leatd.free_port()
        server = leatd.Server(config=f"http: 127.0.0.1:{port}")
        self.addCleanup(server.close)
        server.start()
        for page in PAGES:
            connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
            self.addCleanup(connection.close)
            connection.request("GET", page)
            self.assertEqual(connection.getresponse().status, 200, page)

    def test_commands(self):
        for row in json.loads((HERE / "v1-leat.json").read_text(encoding="utf-8")):
            name = row["command"].split()[1:]
            arguments = ["x"] * len(row["arguments"].replace("[", "").split())
            for other in [name, *(other.split()[1:] for other in row["others"])]:
                self.accepts(LEAT, *other, *arguments, "--help")
            for flag, letter, value in row["flags"]:
                values = [] if value is None else [VALUES.get(value, "x")]
                for spelling in filter(None, (flag, letter)):
                    self.accepts(LEAT, *name, *arguments, spelling, *values, "--help")


if __name__ == "__main__":
    unittest.main()
