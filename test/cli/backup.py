"""leat backup: takes a point-in-time copy of a server under load without disturbing it."""
# SPDX-License-Identifier: Apache-2.0
import fcntl
import os
import pathlib
import pty
import resource
import shutil
import socket
import subprocess
import tempfile
import threading
import unittest

import confluent_kafka
from confluent_kafka import admin

from lib import case
from lib import command
from lib import leatd
from lib import nkey
from lib import pushes

DEADLINE_S = 60 * case.SLOWER
PARTITIONS = 4
KEYS = 40
BACKUPS = int(os.environ.get("LEAT_BACKUPS", "3"))


def producer(address, **settings):
    return confluent_kafka.Producer({**case.connect(address), "acks": "all", "linger.ms": 0,
                                     "message.timeout.ms": DEADLINE_S * 1000, **settings})


class Worker(threading.Thread):
    """Repeats step() until it is stopped, and saves any exception."""

    def __init__(self, address):
        super().__init__(daemon=True)
        self.address = address
        self.ended = threading.Event()
        self.error = None

    def run(self):
        try:
            while not self.ended.is_set():
                self.step()
            self.finish()
        except Exception as error:  # pylint: disable=broad-except
            self.error = error

    def step(self):
        raise NotImplementedError

    def finish(self):
        """Called after the last step."""

    def stop(self):
        self.ended.set()
        self.join(DEADLINE_S)


class Orders(Worker):
    """Produces records with unique values; `known` lists the acknowledged ones."""

    def __init__(self, address, topic):
        super().__init__(address)
        self.topic = topic
        self.client = producer(address)
        self.known = []
        self.count = 0

    def step(self):
        for _ in range(20):
            value = b"%d " % self.count + b"." * (self.count * 7 % 900)
            self.client.produce(self.topic, value, partition=self.count % PARTITIONS,
                                on_delivery=self.delivered)
            self.count += 1
        self.client.flush(DEADLINE_S)

    def delivered(self, error, message):
        if error:
            raise confluent_kafka.KafkaException(error)
        self.known.append((message.partition(), message.offset(), message.value()))


class Latest(Worker):
    """Produces increasing numbers for a few keys of a compacted topic."""

    def __init__(self, address, topic):
        super().__init__(address)
        self.topic = topic
        self.client = producer(address)
        self.known = {}
        self.count = 0

    def step(self):
        for key in range(KEYS):
            self.count += 1
            self.client.produce(self.topic, b"%d" % self.count + b" " * 5000, key=b"%d" % key,
                                partition=0, on_delivery=self.delivered)
        self.client.flush(DEADLINE_S)

    def delivered(self, error, message):
        if error:
            raise confluent_kafka.KafkaException(error)
        self.known[message.key()] = int(message.value())


class Pairs(Worker):
    """Transactions with one record in each of two topics; every fourth is aborted."""

    def __init__(self, address, topics):
        super().__init__(address)
        self.topics = topics
        self.client = producer(address, **{"transactional.id": "pairs",
                                           "transaction.timeout.ms": DEADLINE_S * 1000})
        self.client.init_transactions(DEADLINE_S)
        self.known = []
        self.count = 0

    def step(self):
        self.client.begin_transaction()
        for topic in self.topics:
            self.client.produce(topic, b"%d" % self.count, partition=0)
        if self.count % 4 == 3:
            self.client.abort_transaction(DEADLINE_S)
        else:
            self.client.commit_transaction(DEADLINE_S)
            self.known.append(self.count)
        self.count += 1


class Reader(Worker):
    """Reads the orders and commits after each poll."""

    def __init__(self, address, topic):
        super().__init__(address)
        self.client = confluent_kafka.Consumer({
            **case.connect(address), "group.id": "reader", "enable.auto.commit": False,
            "auto.offset.reset": "earliest", "fetch.wait.max.ms": 20})
        self.client.assign([confluent_kafka.TopicPartition(topic, i, 0)
                            for i in range(PARTITIONS)])
        self.known = {}

    def step(self):
        if not any(not message.error() for message in self.client.consume(100, 0.02)):
            return
        for part in self.client.commit(asynchronous=False):
            if part.offset >= 0:
                self.known[part.partition] = part.offset

    def finish(self):
        self.client.close()


class Topics(Worker):
    """Creates topics, writes a record to each and deletes them."""

    def __init__(self, address):
        super().__init__(address)
        self.client = producer(address)
        self.admin = admin.AdminClient(case.connect(address))
        self.count = 0

    def step(self):
        name = f"brief-{self.count}"
        self.count += 1
        for future in self.admin.create_topics([admin.NewTopic(name, 3, 1)]).values():
            future.result(DEADLINE_S)
        for partition in range(3):
            self.client.produce(name, b"." * 5000, partition=partition)
        self.client.flush(DEADLINE_S)
        for future in self.admin.delete_topics([name]).values():
            future.result(DEADLINE_S)


def scan(address, topic, partition=0, isolation="read_uncommitted"):
    """All records of a partition: (offset, key, value)."""
    client = confluent_kafka.Consumer({
        **case.connect(address), "group.id": "scan", "auto.offset.reset": "error",
        "check.crcs": True, "enable.partition.eof": True, "isolation.level": isolation})
    try:
        part = confluent_kafka.TopicPartition(topic, partition)
        start, _ = client.get_watermark_offsets(part, DEADLINE_S)
        client.assign([confluent_kafka.TopicPartition(topic, partition, start)])
        found = []
        while True:
            message = client.poll(DEADLINE_S)
            if message is None:
                raise TimeoutError(f"{topic} {partition} has no end")
            if not message.error():
                found.append((message.offset(), message.key(), message.value()))
            elif message.error().code() == confluent_kafka.KafkaError._PARTITION_EOF:
                return found
            else:
                raise confluent_kafka.KafkaException(message.error())
    finally:
        client.close()


def committed(address, topic):
    client = confluent_kafka.Consumer({**case.connect(address), "group.id": "reader"})
    try:
        parts = [confluent_kafka.TopicPartition(topic, i) for i in range(PARTITIONS)]
        return {part.partition: part.offset for part in client.committed(parts, DEADLINE_S)}
    finally:
        client.close()


class BackupCase(command.CommandCase):

    def setUp(self):
        super().setUp()
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="leat-backup-"))
        self.addCleanup(shutil.rmtree, self.folder, ignore_errors=True)

    def backup(self, target, code=command.OK):
        target.parent.mkdir(exist_ok=True)
        return self.leat_both("backup", str(target), "--data", str(self.server.data), code=code)

    def restored(self, name):
        """Starts a server on the backup whose data directory is inside the directory `name`."""
        server = leatd.Server(folder=self.folder / name, cores=2)
        self.addCleanup(server.close)
        return server.start()


class LoadTest(BackupCase):

    cores = 2
    config = "kafka {\n  log.cleaner.backoff.ms: 50\n}\n"

    def judge(self, copy, before, workers):
        """Checks a restored server. `before` has each worker's acknowledged state at the start of
        the backup."""
        orders, latest, pairs, reader = workers
        by_place = {}
        for partition in range(PARTITIONS):
            for offset, _, value in scan(copy.address, orders.topic, partition):
                by_place[partition, offset] = value
        lost = [known[:2] for known in before[orders] if by_place.get(known[:2]) != known[2]]
        self.assertEqual(lost, [])
        for partition, offset in committed(copy.address, orders.topic).items():
            self.assertGreaterEqual(offset, before[reader].get(partition, offset))
            self.assertTrue(offset <= 0 or (partition, offset - 1) in by_place,
                            f"{offset} was committed in {partition}, and is beyond its end")
        newest = {key: int(value) for _, key, value in scan(copy.address, latest.topic)}
        for key, value in before[latest].items():
            self.assertGreaterEqual(newest.get(key, -1), value)
        left, right = ([int(value) for _, _, value in
                        scan(copy.address, topic, isolation="read_committed")]
                       for topic in pairs.topics)
        self.assertEqual(left, right)
        self.assertEqual(left[:len(before[pairs])], before[pairs])
        self.assertFalse([number for number in left if number % 4 == 3])

    def test_one_moment_under_load(self):
        for name in ("orders", "left", "right"):
            self.make_topic(PARTITIONS if name == "orders" else 1, name=name)
        self.make_topic(1, {"cleanup.policy": "compact", "segment.bytes": "1048576",
                            "min.cleanable.dirty.ratio": "0.01"}, name="latest")
        address = self.server.address
        workers = [Orders(address, "orders"), Latest(address, "latest"),
                   Pairs(address, ("left", "right")), Reader(address, "orders")]
        others = [Topics(address)]
        for worker in (*workers, *others):
            worker.start()
        self.assertTrue(case.eventually(
            lambda: all(len(worker.known) >= 4 for worker in workers) and others[0].count > 2 and
            (workers[1].count > 20 * KEYS), DEADLINE_S))
        for number in range(BACKUPS):
            before = {worker: worker.known.copy() for worker in workers}
            self.backup(self.folder / f"{number}" / "data")
            copy = self.restored(f"{number}")
            self.judge(copy, before, workers)
            for word in ("damage", "does not know", "error", "ERROR"):
                self.assertNotIn(word, copy.tail())
            self.assertEqual(copy.stop(), 0)
        for worker in (*workers, *others):
            worker.stop()
            self.assertIsNone(worker.error)
        self.judge(self.server, {worker: worker.known for worker in workers}, workers)
        self.assertTrue(case.eventually(
            lambda: not (self.server.data / "backup.links").exists(), DEADLINE_S))


class CommandTest(BackupCase):

    def test_words(self):
        name = self.make_topic()
        self.leat("produce", name, "a", "b")
        target = self.folder / "with a blank" / "data"
        done = self.leat_both("backup", str(target), "--data", str(self.server.data),
                              code=command.NOT_FOUND)
        self.assertIn("parent directory of", done.err)
        target.parent.mkdir()
        found = self.leat_json("backup", str(target), "--data", str(self.server.data))
        self.assertEqual((found["backup"], found["server_ran"]), (str(target), True))
        self.assertEqual(found["restore"], f"leatd --data '{target}'")
        self.assertEqual(found["files"], sum(len(files) for _, _, files in os.walk(target)))
        self.assertEqual(scan(self.restored("with a blank").address, name),
                         [(0, None, b"a"), (1, None, b"b")])
        self.assertIn("is not empty", self.backup(target, command.USAGE).err)
        done = self.backup(self.server.data / "logs" / "inside", command.USAGE)
        self.assertIn("is inside the data directory", done.err)
        self.assertFalse((self.server.data / "logs" / "inside").exists())
        done = self.leat_both("backup", str(self.folder / "x"), "--data", str(self.folder),
                              code=command.NOT_FOUND)
        self.assertIn("is not a leatd data directory", done.err)
        self.assertFalse((self.folder / "x").exists())

    def test_a_terminal_shows_how_far_it_is(self):
        master, slave = pty.openpty()
        with os.fdopen(master, "rb", buffering=0) as shown:
            done = subprocess.run(
                [command.BINARY, "backup", str(self.folder / "data"), "--data",
                 str(self.server.data)],
                stdout=subprocess.DEVNULL, stderr=slave, timeout=DEADLINE_S, check=False)
            os.close(slave)
            self.assertEqual(done.returncode, 0)
            self.assertRegex(shown.read(4096), rb" copied, \d+ %")

    def test_one_that_is_broken_off(self):
        name = self.make_topic()
        self.leat("produce", name, "." * 100000)

        def limit():
            resource.setrlimit(resource.RLIMIT_FSIZE, (8192, 8192))

        target = self.folder / "broken" / "data"
        target.parent.mkdir()
        done = subprocess.run([command.BINARY, "backup", target, "--data", self.server.data],
                              preexec_fn=limit, capture_output=True, timeout=DEADLINE_S,
                              check=False)
        self.assertNotEqual(done.returncode, 0)
        self.assertEqual(os.listdir(target), ["incomplete-backup"])
        self.assertIn("incomplete backup", self.backup(target, command.USAGE).err)
        with self.assertRaisesRegex(leatd.ServerError, "interrupted backup"):
            self.restored("broken")
        self.backup(self.folder / "again")
        self.assertTrue(case.eventually(
            lambda: not (self.server.data / "backup.links").exists(), DEADLINE_S))

    def test_a_topic_that_is_deleted_meanwhile(self):
        """A full pipe blocks the command at its first message, after all links are created."""
        name = self.make_topic()
        self.leat("produce", name, "a", "b")
        self.server.restart()
        logs = self.server.data / "logs"
        before = len(os.listdir(logs))
        reader, writer = os.pipe()
        os.write(writer, bytes(fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ)))
        target = self.folder / "deleted" / "data"
        target.parent.mkdir()
        with subprocess.Popen([command.BINARY, "backup", target, "--data", self.server.data],
                              stdout=subprocess.DEVNULL, stderr=writer) as backup, \
                os.fdopen(reader, "rb") as said:
            os.close(writer)
            links = self.server.data / "backup.links"
            self.assertTrue(case.eventually(
                lambda: links.is_dir() and os.listdir(links), DEADLINE_S))
            self.leat("topic", "delete", name, "--yes")
            self.assertTrue(case.eventually(lambda: len(os.listdir(logs)) < before, DEADLINE_S))
            words = said.read().lstrip(b"\0")
            self.assertEqual(backup.wait(DEADLINE_S), 0, words)
        self.assertEqual(scan(self.restored("deleted").address, name),
                         [(0, None, b"a"), (1, None, b"b")])

    def ask(self):
        """Starts a backup over the control socket; returns the connection and the response."""
        client = socket.socket(socket.AF_UNIX)
        self.addCleanup(client.close)
        client.settimeout(DEADLINE_S)
        here = os.open(self.server.data, os.O_RDONLY)
        self.addCleanup(os.close, here)
        client.connect(f"/proc/self/fd/{here}/leatd.socket")
        client.sendall(b"backup\n")
        said = b""
        while not said.endswith(b"\ngo\n") and not said.startswith(b"error "):
            part = client.recv(65536)
            self.assertTrue(part)
            said += part
        return client, said.decode().splitlines()

    def test_who_goes_away_leaves_nothing(self):
        client, said = self.ask()
        links = self.server.data / "backup.links"
        self.assertEqual(said[0], "links backup.links")
        for number, line in enumerate(line for line in said if line.startswith("file ")):
            os.link(self.server.data / line.split(" ", 2)[2], links / f"{number}")
        self.assertIn("another backup", self.ask()[1][0])
        client.close()
        self.assertTrue(case.eventually(lambda: not links.exists(), DEADLINE_S))

    def test_a_server_that_is_killed_meanwhile(self):
        name = self.make_topic()
        self.leat("produce", name, "a")
        client, _ = self.ask()
        links = self.server.data / "backup.links"
        (links / "7").write_bytes(b"x")
        self.server.restart(kill=True)
        client.close()
        self.assertTrue(case.eventually(lambda: not links.exists(), DEADLINE_S))
        self.backup(self.folder / "data")
        self.assertEqual(scan(self.server.address, name), [(0, None, b"a")])


class StoppedTest(command.CommandCase):
    """Uses its own server, in a directory whose path is too long for a Unix socket."""

    def test_with_and_without_a_server(self):
        top = pathlib.Path(tempfile.mkdtemp(prefix="leat-backup-"))
        self.addCleanup(shutil.rmtree, top, ignore_errors=True)
        folder = top / ("long-" * 30)
        folder.mkdir()
        server = leatd.Server(folder=folder)
        self.addCleanup(server.close)
        server.start()
        self.assertEqual(os.stat(server.data / "leatd.socket").st_mode & 0o777, 0o600)
        command.run(server.address, "produce", "a", "one")
        for is_running in (True, False):
            if not is_running:
                self.assertEqual(server.stop(), 0)
                self.assertFalse((server.data / "leatd.socket").exists())
            target = top / f"{is_running}"
            target.mkdir()
            done = command.run("", "backup", str(target / "data"), "--data", str(server.data))
            self.assertEqual(done.code, command.OK, done.err)
            copy = leatd.Server(folder=target)
            self.addCleanup(copy.close)
            self.assertEqual(scan(copy.start().address, "a"), [(0, None, b"one")])
            self.assertEqual(copy.stop(), 0)


class ResolverTest(command.CommandCase):
    """A restored server must admit the users of the accounts that were pushed."""

    SHOP, BANK = nkey.Key("A", 2), nkey.Key("A", 3)

    def start(self, folder, place):
        config = pushes.configuration(folder / place) + "kafka { listen: none }"
        server = leatd.Server(folder=folder, nats=True, listens=False, config=config)
        server.args = ["--nats-listen", f"127.0.0.1:{server.nats_port}"]
        self.addCleanup(server.close)
        return server.start()

    def test_the_accounts_are_in_the_backup(self):
        for place in "data/nats/jwt", "jwt":
            top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-")))
            server = self.start(top, place)
            with pushes.Client(server.nats_port) as system:
                for key in self.SHOP, self.BANK:
                    self.assertEqual(system.push(pushes.account(key)), "jwt updated")
                system.delete(pushes.deletion([self.BANK], 1))
            names = sorted(os.listdir(top / place))
            self.assertEqual(len(names), 3, names)
            for is_running in True, False:
                if not is_running:
                    self.assertEqual(server.stop(), 0)
                target = top / f"{is_running}"
                target.mkdir()
                done = command.run("", "backup", str(target / "data"), "--data", str(server.data))
                self.assertEqual(done.code, command.OK, done.err)
                self.assertEqual("resolver.copy" in done.out, place == "jwt")
                if place == "jwt":
                    (target / "data/resolver.copy").rename(target / place)
                self.assertEqual(sorted(os.listdir(target / place)), names)
                self.assertFalse((target / "data/resolver.path").exists())
                copy = self.start(target, place)
                with pushes.Client(copy.nats_port, self.SHOP) as client:
                    self.assertEqual(client.settle(), [])
                self.assertEqual(copy.stop(), 0)


if __name__ == "__main__":
    unittest.main()
