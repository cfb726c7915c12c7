"""Kafka Streams and Connect keep running while each broker is replaced by leatd and back."""
# SPDX-License-Identifier: Apache-2.0
import json
import pathlib
import subprocess
import tempfile
import threading
import time
import unittest
import urllib.request

from lib import case
from lib import leatd
from lib.cluster.member import Member
from lib.compat import load
from lib.compat import nodes
from lib.compat.cluster import JAVA

LONG_S = 900 * case.SLOWER  # several JVMs on a busy machine are slow
PROTOCOLS = ("classic", "streams")
SETTINGS = ("offsets.topic.num.partitions=4\ntransaction.state.log.num.partitions=4\n"
            "group.initial.rebalance.delay.ms=0\ngroup.streams.initial.rebalance.delay.ms=0\n")
CONNECT = """bootstrap.servers={servers}
group.id=connect
listeners=http://127.0.0.1:{port}
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
offset.storage.partitions=2
status.storage.topic=connect-status
status.storage.partitions=2
offset.flush.interval.ms=1000
exactly.once.source.support=enabled
plugin.discovery=service_load
"""
CONNECTORS = {
    "source": {"connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector",
               "topic": "lines", "exactly.once.support": "required"},
    "sink": {"connector.class": "org.apache.kafka.connect.file.FileStreamSinkConnector",
             "topics": "lines", "consumer.override.isolation.level": "read_committed"},
}


class Cluster(nodes.Cluster):
    """Three Java brokers, each of which can be replaced by leatd and back. A fenced leatd observes
    the metadata."""
    session_s, lag_ms, rate = 18, 30000, 100  # no node crashes, but the machine may be busy

    def __init__(self, folder):
        super().__init__(folder, leat_count=0, partitions=3)
        self.kinds = {node: {"java": broker} for node, broker in self.brokers.items()}
        self.onlooker = Member(f"127.0.0.1:{self.ports['controller']}", node=9)

    def java_broker(self, node, controller):
        broker = super().java_broker(node, controller)
        path = self.folder / f"{node}.properties"
        path.write_text(path.read_text(encoding="ascii") + SETTINGS, encoding="ascii")
        return broker

    def start_all(self):
        self.onlooker.start()
        super().start_all()

    def report(self, node=None, query="?topics=1"):
        return self.onlooker.report(query)

    def replace(self, node, kind):
        """Runs another program on the node's address. leatd starts with an empty directory; Kafka's
        broker starts with its old data."""
        code = self.brokers[node].stop()
        if code:
            raise AssertionError(f"broker {node} ended with {code}: {self.brokers[node].tail()}")
        if kind not in self.kinds[node]:
            self.kinds[node][kind] = self.leat(node, self.door, SETTINGS)
        self.brokers[node] = self.kinds[node][kind]
        self.reach(node, self.brokers[node].port)
        self.brokers[node].start()
        self.wait_in_sync()

    def close(self):
        super().close()
        self.onlooker.close()


class Program:
    """A Java program that runs alongside the brokers and logs to a file."""

    def __init__(self, folder, name, *command):
        self.path = folder / f"{name}.log"
        with open(self.path, "wb") as log:
            self.process = subprocess.Popen([*JAVA, *command], stdin=subprocess.PIPE, stdout=log,
                                            stderr=log)

    def is_alive(self):
        return self.process.poll() is None

    def close(self):
        self.process.kill()
        self.process.wait()
        self.process.stdin.close()


class Counts:
    """Reads the committed records of a topic of counts, which must increase by one."""

    def __init__(self, servers, topic):
        self.seen, self.errors = {}, []
        self.is_over = threading.Event()
        self.consumer = load.consumer(servers, topic, 1, **{"isolation.level": "read_committed"})
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        while not self.is_over.is_set():
            for message in self.consumer.consume(500, 0.1):
                if message.error():
                    continue
                digit, count = message.key(), int(message.value())
                if count != self.seen.get(digit, 0) + 1:
                    self.errors.append(f"{digit}: {count} after {self.seen.get(digit, 0)}")
                self.seen[digit] = count
        self.consumer.close()

    def total(self):
        return sum(self.seen.values())

    def close(self):
        self.is_over.set()
        self.thread.join()


class Connect(Program):
    """A Kafka Connect worker that copies a file to a topic, and the topic to another file."""

    def __init__(self, folder, servers):
        self.port = leatd.free_port()
        settings = folder / "connect.properties"
        settings.write_text(CONNECT.format(servers=servers, port=self.port), encoding="ascii")
        self.files = {name: folder / f"{name}.txt" for name in CONNECTORS}
        self.files["source"].touch()
        self.written = 0
        self.is_over = threading.Event()
        super().__init__(folder, "connect", "org.apache.kafka.connect.cli.ConnectDistributed",
                         str(settings))
        self.thread = threading.Thread(target=self.write, daemon=True)
        self.thread.start()

    def ask(self, path, body=None):
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.port}{path}", json.dumps(body).encode() if body else None,
            {"Content-Type": "application/json"}, method="PUT" if body else "GET")
        try:
            with urllib.request.urlopen(request, timeout=90) as answer:
                return json.loads(answer.read())
        except OSError:
            return None

    def begin(self):
        for name, config in CONNECTORS.items():
            config = {**config, "name": name, "tasks.max": "1", "file": str(self.files[name])}
            case.eventually(
                lambda name=name, config=config: self.ask(f"/connectors/{name}/config", config),
                LONG_S, 3, what=lambda: f"Connect takes no {name}")

    def write(self):
        """Appends consecutive numbers to the source file, one per line."""
        with open(self.files["source"], "a", encoding="ascii", buffering=1) as out:
            while not self.is_over.wait(0.05):
                out.write(f"{self.written}\n{self.written + 1}\n")
                self.written += 2

    def sunk(self):
        try:
            return self.files["sink"].read_text(encoding="ascii").split()
        except OSError:
            return []

    def states(self):
        """Returns the states of the connectors' tasks."""
        found = [self.ask(f"/connectors/{name}/status") or {} for name in CONNECTORS]
        return [task["state"] for each in found for task in each.get("tasks", ())]

    def close(self):
        self.is_over.set()
        self.thread.join()
        super().close()


class RollingTest(unittest.TestCase):
    def setUp(self):
        work = tempfile.TemporaryDirectory(prefix="leat-rolling-")
        self.addCleanup(work.cleanup)
        self.folder = pathlib.Path(work.name)
        self.cluster = Cluster(work.name)
        self.addCleanup(self.cluster.close)
        self.addCleanup(lambda: case.has_failed(self) and self.cluster.keep_words(
            pathlib.Path.cwd() / f"failed-{self.id()}"))
        self.cluster.start_all()

    def replace_all(self, totals):
        """Replaces every broker with leatd, then with Kafka again. `totals` maps names to functions
        that return progress counters, which must keep increasing."""
        begun_s = time.monotonic()
        for kind in ("leatd", "java"):
            for node in self.cluster.brokers:
                for name, total in totals.items():
                    before = total()
                    case.eventually(
                        lambda total=total, wanted=before + 100: total() > wanted, LONG_S, 0.1,
                        what=lambda: f"{name}: {before}, no more: {self.cluster.state()}")
                self.cluster.replace(node, kind)
                print(f"{time.monotonic() - begun_s:6.1f} s  broker {node} is {kind}", flush=True)

    def test_streams(self):
        servers = self.cluster.servers
        for name in PROTOCOLS:
            self.cluster.create_topic(f"counts-{name}", [[1, 2, 3]], 2)
        streams = Program(self.folder, "streams", str(pathlib.Path(__file__).with_name(
            "Counts.java")), servers, str(self.folder / "state"), nodes.TOPIC)
        self.addCleanup(streams.close)
        counts = {name: Counts(servers, f"counts-{name}") for name in PROTOCOLS}
        for each in counts.values():
            self.addCleanup(each.close)
        self.replace_all({name: each.total for name, each in counts.items()})

        self.cluster.load.stop()
        wanted = self.cluster.load.acknowledged
        for name, each in counts.items():
            case.eventually(lambda each=each: each.total() >= wanted, LONG_S, 0.1)
            self.assertEqual((each.errors[:5], each.total()), ([], wanted), name)
        self.assertTrue(streams.is_alive())
        print(f"{wanted} records were counted by each application")
        streams.close()
        self.assertEqual(self.cluster.judge(), [])

    def test_connect(self):
        self.cluster.create_topic("lines", [[1, 2, 3]], 2)
        connect = Connect(self.folder, self.cluster.servers)
        self.addCleanup(connect.close)
        connect.begin()
        self.replace_all({"connect": lambda: len(connect.sunk())})

        connect.is_over.set()
        connect.thread.join()
        lines = [str(i) for i in range(connect.written)]
        case.eventually(lambda: len(set(connect.sunk())) >= len(lines), LONG_S, 0.5)
        self.assertEqual(connect.states(), ["RUNNING"] * 2)
        scan, = load.scan(self.cluster.servers, "lines", 1, **{"isolation.level": "read_committed"})
        self.assertEqual([value.decode() for _, value in scan.records], lines)
        sunk = connect.sunk()  # Connect's file sink is at-least-once
        self.assertEqual(sorted(set(map(int, sunk))), list(range(len(lines))))
        print(f"{len(lines)} lines are in the topic once; {len(sunk) - len(lines)} came again in "
              "the file behind it")
        connect.close()
        self.assertEqual(self.cluster.judge(), [])


if __name__ == "__main__":
    unittest.main()
