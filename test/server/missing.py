"""Startup reports a missing or damaged part of the data directory, and deletes nothing."""
# SPDX-License-Identifier: Apache-2.0
import hashlib
import os
import shutil
import time
import unittest

from lib import batch
from lib import case
from lib import leatd
from lib import raw
from lib import transactional
from lib.upgrade import state

COUNT = 40


def gone(name):
    """Damage: the directory is missing."""
    return lambda data: shutil.rmtree(data / name)


def empty(name):
    """Damage: the directory is empty, like an unmounted volume."""
    def act(data):
        shutil.rmtree(data / name)
        (data / name).mkdir()
    return act


def truncated(name):
    """Damage: the directory's files are empty."""
    def act(data):
        for path in (data / name).rglob("*"):
            if path.is_file():
                os.truncate(path, 0)
    return act


def shortened(name):
    """Damage: the directory's files have lost all but their first block. Two blocks would be the
    whole of a journal file that has only one commit."""
    def act(data):
        for path in (data / name).rglob("*"):
            if path.is_file():
                os.truncate(path, 4096)
    return act


def tree(data):
    """Returns a content hash of every file under `data` except the lock."""
    return {str(path.relative_to(data)): hashlib.sha256(path.read_bytes()).hexdigest()
            for path in data.rglob("*") if path.is_file() and path.name != "lock"}


class MissingTest(unittest.TestCase):

    def filled(self, kill, topics=("t",)):
        """Returns a stopped server with records in two partitions of each topic."""
        server = leatd.Server()
        self.addCleanup(server.close)
        server.start()
        with raw.Client(server.port) as client:
            for topic in topics:
                self.assertEqual(client.create_topic(topic, 2)[0], 0)
                for i in range(COUNT):
                    sent = batch.build([(None, b"%d" % i, ())], int(time.time() * 1000))
                    self.assertEqual(client.produce(topic, i % 2, sent)[0], 0)
        if kill:
            server.kill()
        else:
            self.assertEqual(server.stop(), 0)
        return server

    def ends(self, server, topic="t"):
        with raw.Client(server.port) as client:
            return [client.list_offset(topic, i, -1)[2] for i in range(2)]

    def records(self, server, topic="t"):
        """Returns the number of records that can be fetched from all partitions."""
        count = 0
        with raw.Client(server.port) as client:
            for partition in range(2):
                for found in batch.split(client.fetch(topic, partition, 0)[2]):
                    count += found.count
        return count

    def refused(self, server, *words):
        """Checks that startup exits with 1, logs `words`, and leaves the directory unchanged."""
        before = tree(server.data)
        server.lines.clear()
        with self.assertRaises(leatd.ServerError):
            server.start()
        self.assertEqual(tree(server.data), before)
        for word in words:
            self.assertIn(word, server.tail())
        self.assertIn("othing was changed", server.tail())

    def test_no_catalogue(self):
        for kill in (False, True):
            for damage in (gone, empty, truncated):
                with self.subTest(kill=kill, damage=damage.__name__):
                    server = self.filled(kill)
                    shutil.copytree(server.data / "catalogue", server.folder / "saved")
                    damage("catalogue")(server.data)
                    self.refused(server, "lost its catalogue", "Restore catalogue/")
                    self.refused(server, "lost its catalogue")
                    shutil.rmtree(server.data / "catalogue", ignore_errors=True)
                    shutil.copytree(server.folder / "saved", server.data / "catalogue")
                    server.start()
                    self.assertEqual(self.records(server), COUNT)

    def recovered(self, server):
        """Starts once with --recover catalogue, then normally; all topics and records must
        exist."""
        server.args = ["--recover", "catalogue"]
        server.lines.clear()
        server.start()
        self.assertIn("rebuilt from the logs", server.tail())
        server.args = []
        for kill in (True, False):
            with raw.Client(server.port) as client:
                (topic,) = [name for name in client.metadata()]
                self.assertRegex(topic, "^recovered-.{22}$")
                self.assertEqual(client.describe_topic(topic)["retention.ms"], "-1")
                self.assertEqual(self.ends(server, topic), [COUNT // 2] * 2)
                self.assertEqual(self.records(server, topic), COUNT)
            server.restart(kill=kill)
            self.assertNotIn("damaged", server.tail())
        with raw.Client(server.port) as client:
            sent = batch.build([(None, b"new", ())], int(time.time() * 1000))
            self.assertEqual(client.produce(topic, 0, sent)[0], 0)
            (one,) = batch.split(client.fetch(topic, 0, COUNT // 2)[2])
            self.assertEqual([value for _, _, value, _ in one.records()], [b"new"])

    def test_a_catalogue_that_is_made_anew(self):
        for kill in (False, True):
            for damage in (gone, empty, truncated):
                with self.subTest(kill=kill, damage=damage.__name__):
                    server = self.filled(kill)
                    damage("catalogue")(server.data)
                    self.recovered(server)

    def test_open_transactions_without_a_catalogue(self):
        """The coordinator state is lost too, so they are aborted and consumers can continue."""
        for kill in (False, True):
            with self.subTest(kill=kill):
                server = self.filled(False)
                server.start()
                with raw.Client(server.port) as client:
                    producer = transactional.Producer(client, "transfer", 2)
                    self.assertEqual(producer.produce("t"), 0)
                server.kill() if kill else server.stop()
                shutil.rmtree(server.data / "catalogue")
                server.args = ["--recover", "catalogue"]
                server.start()
                server.args = []
                for _ in range(2):
                    with raw.Client(server.port) as client:
                        (topic,) = [name for name in client.metadata()
                                    if client.list_offset(name, 0, -1)[2] == COUNT // 2 + 1]
                        body = client.fetch_body(topic, 0, COUNT // 2)
                        body = body[:16] + b"\1" + body[17:]  # read_committed
                        reader = client.call(raw.FETCH, 4, body)
                        reader.take("i")
                        reader.take("i")
                        self.assertEqual(reader.string(), topic)
                        reader.take("i")
                        _, code, high, stable = reader.take("ihqq")
                        self.assertEqual((code, high, stable), (0, COUNT // 2 + 1, COUNT // 2 + 1))
                        self.assertEqual(reader.array(lambda: reader.take("qq")),
                                         [(producer.id, COUNT // 2)])
                    server.restart()

    def test_several_open_transactions_without_a_catalogue(self):
        """They interleave, and the marker of an aborted one is the last batch."""
        for kill in (False, True):
            with self.subTest(kill=kill):
                server = leatd.Server()
                self.addCleanup(server.close)
                with raw.Client(server.start().port) as client:
                    self.assertEqual(client.create_topic("t", 1)[0], 0)
                    producers = [transactional.Producer(client, name, 2) for name in "abc"]
                    for index in (0, 1, 2, 1, 0):
                        self.assertEqual(producers[index].produce("t"), 0)
                    sent = batch.build([(None, b"plain", ())], int(time.time() * 1000))
                    self.assertEqual(client.produce("t", 0, sent)[0], 0)
                    self.assertEqual(producers[2].end(False), 0)
                    self.assertTrue(case.eventually(
                        lambda client=client: client.list_offset("t", 0, -1)[2] == 7,
                        30 * case.SLOWER))
                server.kill() if kill else server.stop()
                shutil.rmtree(server.data / "catalogue")
                server.args = ["--recover", "catalogue"]
                server.start()
                server.args = []
                for _ in range(2):
                    with raw.Client(server.port) as client:
                        found = [one.offset for name in client.metadata()
                                 for one in state.batches_of(client, name, 0, True)[2]
                                 if one.sent() == batch.Batch(sent).sent() or one.producer_id >= 0]
                        self.assertEqual(found, [5])
                    server.restart()

    def test_logs_alone_in_a_new_folder(self):
        old = self.filled(False)
        server = leatd.Server()
        self.addCleanup(server.close)
        server.data.mkdir()
        shutil.copytree(old.data / "logs", server.data / "logs")
        self.refused(server, "lost its catalogue", "--recover catalogue")
        self.recovered(server)

    def test_logs_of_another_folder(self):
        """Logs that the catalogue does not list are kept, and one warning names them."""
        old = self.filled(False, ("other",))
        server = self.filled(False)
        shutil.copytree(old.data / "logs", server.data / "logs", dirs_exist_ok=True)
        names = {path.name for path in (old.data / "logs").iterdir()}
        for _ in range(2):
            server.lines.clear()
            server.start()
            self.assertEqual(self.records(server), COUNT)
            warnings = [line for line in server.lines if "without an entry in" in line]
            self.assertEqual(len(warnings), 1, server.tail())
            for name in names:
                self.assertIn(name, warnings[0])
            self.assertEqual(server.stop(), 0)
            self.assertEqual({k: v for k, v in tree(server.data / "logs").items()
                              if k.split("/")[0] in names}, tree(old.data / "logs"))

    def test_no_logs(self):
        for damage in (gone, empty):
            with self.subTest(damage=damage.__name__):
                server = self.filled(False)
                shutil.copytree(server.data / "logs", server.folder / "saved")
                damage("logs")(server.data)
                self.refused(server, "has none of the logs with records (2 expected)",
                             "not mounted", "--recover logs")
                shutil.rmtree(server.data / "logs", ignore_errors=True)
                shutil.copytree(server.folder / "saved", server.data / "logs")
                server.start()
                self.assertEqual(self.records(server), COUNT)

    def test_no_logs_after_a_kill(self):
        """The journal holds every record that no checkpoint covers, so nothing is lost."""
        server = self.filled(True)
        shutil.rmtree(server.data / "logs")
        server.start()
        self.assertEqual(self.records(server), COUNT)

    def test_no_journal_after_a_clean_stop(self):
        """Nothing is lost. A warning is logged only if the directory itself is missing."""
        for damage in (gone, empty, truncated):
            with self.subTest(damage=damage.__name__):
                server = self.filled(False)
                damage("journal")(server.data)
                server.lines.clear()
                server.start()
                self.assertEqual(self.records(server), COUNT)
                self.assertEqual("directory was missing; no record is lost" in server.tail(),
                                 damage is gone, server.tail())

    def test_no_journal_after_a_kill(self):
        """Acknowledged records were only in the journal: startup fails until the loss is
        accepted."""
        for damage in (gone, empty, truncated, shortened):
            with self.subTest(damage=damage.__name__):
                server = self.filled(True)
                shutil.copytree(server.data / "journal", server.folder / "saved")
                damage("journal")(server.data)
                self.refused(server, "/journal lacks 0", "--recover journal")
                shutil.rmtree(server.data / "journal", ignore_errors=True)
                shutil.copytree(server.folder / "saved", server.data / "journal")
                server.start()
                self.assertEqual(self.records(server), COUNT)

    def test_a_lost_journal_that_is_accepted(self):
        server = self.filled(False)
        server.start()
        with raw.Client(server.port) as client:
            sent = batch.build([(None, b"late", ())], int(time.time() * 1000))
            self.assertEqual(client.produce("t", 0, sent)[0], 0)
        server.kill()
        shutil.rmtree(server.data / "journal")
        self.refused(server, "--recover journal")
        server.args = ["--recover", "journal"]
        server.start()
        self.assertEqual(self.records(server), COUNT)
        server.args = []
        server.restart(kill=True)
        self.assertEqual(self.records(server), COUNT)

    def test_a_folder_of_kafka(self):
        for sign in ("meta.properties", "orders-0/00000000000000000000.log"):
            with self.subTest(sign=sign):
                server = leatd.Server()
                self.addCleanup(server.close)
                path = server.data / sign
                path.parent.mkdir(parents=True)
                path.write_text("version=1\n", encoding="ascii")
                before = tree(server.data)
                with self.assertRaises(leatd.ServerError):
                    server.start()
                self.assertIn("data directory of an Apache Kafka broker", server.tail())
                self.assertIn("leatd import", server.tail())
                self.assertEqual(tree(server.data), before)

    def test_the_store_directory_of_nats_server(self):
        """Its streams are not served, so each start warns about them and leaves them unchanged."""
        server = leatd.Server()
        self.addCleanup(server.close)
        stream = server.data / "jetstream/$G/streams/ORDERS"
        stream.mkdir(parents=True)
        for _ in range(2):
            server.lines.clear()
            server.start()
            self.assertEqual(server.stop(), 0)
            self.assertIn("jetstream belongs to nats-server", server.tail())
        self.assertTrue(stream.is_dir())

    def test_a_deletion_that_was_killed(self):
        """Files that a kill leaves of a deleted topic are removed at the next start."""
        server = self.filled(False, ("t", "dead"))
        server.start()
        with raw.Client(server.port) as client:
            client.delete_topic("dead")
        server.kill()
        server.lines.clear()
        server.start()
        self.assertTrue(case.eventually(
            lambda: len(list((server.data / "logs").iterdir())) == 2, 30 * case.SLOWER))
        self.assertNotIn("does not know", server.tail())
        self.assertEqual(self.records(server), COUNT)


if __name__ == "__main__":
    unittest.main()
