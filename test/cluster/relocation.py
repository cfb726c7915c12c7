"""Tests how nodes repair controllers that move, fail or lack the secret, with a script as Java."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import hashlib
import re
import struct
import unittest

from lib import api
from lib import batch
from lib import browser
from lib import command
from lib import founders
from lib import raw
from lib.cluster import founding
from lib.cluster.founding import calls
from lib.cluster.founding import properties

LOG = "metadata/__cluster_metadata-0"
SEGMENT, INDEX = f"{0:020}.log", f"{0:020}.index"
INTERVAL = "metadata.log.max.snapshot.interval.ms"
KAFKA = 'listen: "KAFKA_ADDRESS"'
CONTROL, LEADER_CHANGE, VOTERS = 0x20, 2, 6
UNKNOWN_SERVER_ERROR = -1


def snapshot(offset):
    return f"{offset:020}-{1:010}.checkpoint"


def voters_batch(voters):
    """Returns the batch with which a leader begins its epoch."""
    value = b"\0\0" + raw.compact_array([
        struct.pack(">i16s", each["id"], each["directory"].encode()) + raw.compact_array([
            raw.compact("CONTROLLER") + raw.compact(each["host"])
            + struct.pack(">Hx", each["port"])]) + struct.pack(">hhxx", 0, 1)
        for each in voters]) + b"\0"
    return batch.build([(struct.pack(">hh", 0, kind), value if kind == VOTERS else b"other", ())
                        for kind in (LEADER_CHANGE, VOTERS)], 1234, attributes=CONTROL)


def doctor(node):
    return command.run(node.address, "doctor", "--http", f"127.0.0.1:{node.http_port}",
                       "--nats", f"127.0.0.1:{node.nats_port}", "--timeout", "3s").out


class AddressTest(founding.FakeJavaCase):

    def test_only_the_addresses_of_the_other_voters_change(self):
        def content(voters):
            """The large record looks like a VotersRecord, and the last batch is torn."""
            data = batch.build([(struct.pack(">hh", 0, VOTERS), bytes(100_000), ())], 1)
            return (voters_batch(voters) + data) * 2 + voters_batch(old)[:-1]
        nodes = self.nodes()
        self.found(nodes)
        first, second, _ = nodes
        old, log = first.stored()["voters"], first.controller / LOG
        for node in nodes:
            node.kill()
            node.route_host, node.route_port = "127.0.0.100", founders.three_ports()
        for name in SEGMENT, INDEX, snapshot(7):
            (log / name).write_bytes(content(old))
        for node in nodes:
            node.configure(nodes, more=f"kafka {{\n{founding.QUICK}{KAFKA}\n}}",
                           url="nats://127.0.0.100")
        first.start()
        reason = f"changed from 127.0.0.1:{old[0]['port']} to 127.0.0.100:{first.route_port + 1}"
        self.until_why(first, reason)
        self.assertIn(reason, doctor(first))
        second.start()
        new = [old[0], {**old[1], "host": "127.0.0.100", "port": second.route_port + 1}, old[2]]
        self.until(lambda: len(calls(first, "kafka.Kafka")) == 3)
        self.assertEqual(first.stored()["voters"], new)
        self.assertEqual({each.name: each.read_bytes() == content(new) for each in log.iterdir()},
                         {SEGMENT: True, snapshot(7): True})

    def test_the_routes_replace_a_stored_name(self):
        nodes = self.nodes()
        for url in "nats://localhost", "nats://127.0.0.1":
            for node in nodes:
                node.route_host = "0.0.0.0"
                node.configure(nodes, more=f"kafka {{ {founding.QUICK} }}", url=url)
            self.found(nodes)
            self.until(lambda url=url: all(
                url.removeprefix("nats") in properties(node)["advertised.listeners"]
                for node in nodes))
            for node in nodes:
                node.kill()


class RefreshTest(founding.FakeJavaCase):
    members = founding.QuorumCase.members

    def check_refresh(self, quorum, node):
        """The controller restarts twice, the second time only when it has a new snapshot."""
        def wait_ticks():
            reports = quorum.reports
            self.until(lambda: quorum.reports > reports + 20)
        self.until(lambda: len(calls(node, "kafka.Kafka")) == 2)
        for name in snapshot(1), snapshot(10**6) + ".part":
            (node.controller / LOG / name).touch()
        wait_ticks()
        self.assertIn(INTERVAL, properties(node))
        (node.controller / LOG / snapshot(10**6)).touch()
        self.until(lambda: len(calls(node, "kafka.Kafka")) == 3)
        wait_ticks()
        self.assertNotIn(INTERVAL, properties(node))

    def stop_a_node(self):
        quorum, nodes = self.members(4, kafka=KAFKA)
        self.until(lambda: all(calls(node, "kafka.Kafka") for node in nodes[:3]))
        nodes[3].kill()
        quorum.fence(4)
        return quorum, nodes

    def test_after_a_failed_registration(self):
        quorum, (*voters, node) = self.stop_a_node()
        quorum.on_brokerregistration = lambda _: {"error_code": UNKNOWN_SERVER_ERROR}
        node.start()
        self.until_why(node, "internal error")
        self.assertRegex(doctor(node), r"problem .* internal error .*\n +Next: wait two minutes")
        for voter in voters:
            self.check_refresh(quorum, voter)

    def test_after_a_failed_unregistration(self):
        quorum, nodes = self.stop_a_node()
        quorum.on_unregisterbroker = lambda _: {"error_code": UNKNOWN_SERVER_ERROR}
        self.until(lambda: "in two minutes" in command.run(
            nodes[2].address, "cluster", "unregister", "4", "--yes").err)
        self.check_refresh(quorum, nodes[0])


class SecretTest(founding.QuorumCase):

    def test_the_secret_of_open_routes_leads_to_no_login_over_http(self):
        quorum, (node, *_) = self.members(3, more="authorization { user: ann, password: a }")
        secret = re.search(r'password="(\S+)"', str(properties(node)))[1]
        with contextlib.closing(api.Client(quorum.port)) as client:
            client.ask("AlterUserScramCredentials", 0, upsertions=[{
                "name": "eve", "mechanism": 1, "iterations": 4096, "salt": b"salt",
                "salted_password": hashlib.pbkdf2_hmac("sha256", b"e", b"salt", 4096)}])
        with contextlib.closing(api.Client(node.route_port + 2)) as client:
            node.log_in_as_node(client)
            self.until(lambda: client.ask("DescribeUserScramCredentials", users=None)["results"])
        self.assertEqual([browser.Client(node.http_port, *login).post("login")[0] for login in (
            ("ann", "a"), ("eve", "e"), ("__leat_node", secret))], [200, 401, 401])

    def test_a_cluster_with_logins_generates_a_secret(self):
        def secret_of(node):
            found = properties(node)
            self.assertEqual(found["listener.security.protocol.map"], "CONTROLLER:SASL_PLAINTEXT")
            return re.search(r'password="(\S+)"', str(found))[1]

        def admits(node, password):
            return founding.admits(node.route_port + 2, "__leat_node", password)

        first, stale, encrypted = nodes = self.nodes()
        self.found(nodes)
        for node in nodes:
            node.config += "\nauthorization { token: t }\n"
        first.restart()
        self.until(lambda: "n2 uses none: stop all nodes" in first.tail())
        for node in nodes:
            node.stop()
            (node.folder / "java.log").unlink()
        encrypted.encryption = f"key: {'k' * 32}"
        self.found(nodes)
        secret = secret_of(first)
        self.assertEqual(secret_of(stale), secret)
        self.assertIn(secret, (encrypted.folder / "java.secrets").read_text())
        self.assertEqual([path for path in encrypted.data.rglob("*")
                          if path.is_file() and secret.encode() in path.read_bytes()], [])
        self.assertNotIn(secret, str((calls(first, ""), first.lines, first.stored())))
        for node in nodes:
            self.assertEqual([admits(node, each) for each in (secret, "t", "")],
                             [True, False, False])

        stale.stop()
        (stale.controller / "secret").write_text("A" * 21 + "Q")
        stale.start()
        self.until(lambda: "restarts to use the secret of the other nodes" in stale.tail())
        self.assertEqual((secret_of(stale), secret_of(first)), (secret, secret))
        self.assertEqual([admits(stale, secret), admits(stale, "A" * 21 + "Q")], [True, False])


if __name__ == "__main__":
    unittest.main()
