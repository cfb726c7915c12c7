"""Users in the configuration are changed while the server runs."""
# SPDX-License-Identifier: Apache-2.0
import queue
import signal
import threading
import time
import unittest

from lib import api
from lib import batch
from lib import case
from lib import leatd
from lib import raw

CONFIG = """kafka {
    listeners: "SASL_PLAINTEXT://127.0.0.1:%d"
    connection.failed.authentication.delay.ms: 10
    users { %s }
}"""


class UsersTest(case.ServerCase):
    """Each test begins with alice and bob."""

    cores = 2

    @classmethod
    def setUpClass(cls):
        cls.port = leatd.free_port()
        cls.config = CONFIG % (cls.port, 'alice: "a", bob: "b"')
        cls.serve(args=("--nats-listen", "none"), listens=False, cores=cls.cores)

    def reload(self, users):
        (self.server.folder / "leat.conf").write_text(CONFIG % (self.port, users), "utf-8")
        self.server.lines.clear()
        self.server.process.send_signal(signal.SIGHUP)
        self.assertTrue(case.eventually(
            lambda: any("eload" in line for line in self.server.lines), 60 * case.SLOWER))

    def setUp(self):
        super().setUp()
        self.reload('alice: "a", bob: "b"')

    def login(self, user, password, scram=False):
        """Returns a logged-in client, or None if the login fails."""
        client = api.Client(self.port, timeout_s=30 * case.SLOWER)
        self.addCleanup(client.close)
        answer = (client.login_scram if scram else client.login)(user, password)
        return None if answer["error_code"] else client

    def assert_ends(self, client):
        """Waits for the disconnect, since each core applies the new users independently."""
        def has_ended():
            try:
                return not client.ask("Metadata", topics=[])
            except (raw.Closed, ConnectionError):
                return True
        self.assertTrue(case.eventually(has_ended, 60 * case.SLOWER))

    def test_logins(self):
        self.assertFalse(self.login("carol", "c"))
        self.reload('alice: "new", carol: "c"')
        for scram in False, True:
            with self.subTest(scram=scram):
                self.assertTrue(self.login("carol", "c", scram))
                self.assertTrue(self.login("alice", "new", scram))
                self.assertFalse(self.login("alice", "a", scram))
                self.assertFalse(self.login("bob", "b", scram))

    def test_connections(self):
        clients = {name: [self.login(name, name[0], scram) for scram in (False, True)]
                   for name in ("alice", "bob")}
        self.reload('alice: "a", bob: "new", carol: "c"')
        self.reload('alice: "a", bob: "b"')  # bob's original password is restored
        for client in clients["alice"]:
            self.assertEqual(client.ask("Metadata", topics=[])["topics"], [])
        for client in clients["bob"]:
            self.assert_ends(client)
        self.assertTrue(case.eventually(
            lambda: "its password changed" in self.server.tail(), 60 * case.SLOWER))
        self.reload('bob: "b"')
        for client in clients["alice"]:
            self.assert_ends(client)

    def test_a_fetch_that_waits(self):
        """A pending fetch gets new records only if its user has not been removed meanwhile."""
        topic = f"waited-{next(case.names)}"
        clients = {name: self.login(name, name[0]) for name in ("alice", "bob")}
        clients["bob"].create_topic(topic)
        answers = {name: queue.Queue() for name in clients}

        def fetch(name):
            try:
                answers[name].put(clients[name].ask(
                    "Fetch", 12, max_wait_ms=60000 * case.SLOWER, min_bytes=1, max_bytes=1 << 20,
                    replica_id=-1, session_epoch=-1, topics=[{"topic": topic, "partitions": [{
                        "partition": 0, "fetch_offset": 0, "partition_max_bytes": 1 << 20}]}]))
            except (raw.Closed, ConnectionError):
                answers[name].put(None)
        threads = [threading.Thread(target=fetch, args=(name,)) for name in clients]
        for thread in threads:
            thread.start()
        self.reload('bob: "b", carol: "c"')
        carol = self.login("carol", "c")
        carol.produce(topic, 0, batch.build([(None, b"secret", ())], int(time.time() * 1000)))
        found = {name: answer.get(timeout=60 * case.SLOWER) for name, answer in answers.items()}
        for thread in threads:
            thread.join()
        self.assertIsNone(found["alice"])
        self.assertIn(b"secret", found["bob"]["responses"][0]["partitions"][0]["records"])

    def test_a_broken_file_changes_nothing(self):
        alice = self.login("alice", "a")
        self.reload('alice: "", bob: "b"')
        self.assertEqual(alice.ask("Metadata", topics=[])["topics"], [])
        self.assertTrue(self.login("alice", "a"))


if __name__ == "__main__":
    unittest.main()
