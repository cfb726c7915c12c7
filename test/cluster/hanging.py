"""leat txn and leat doctor find and end hanging transactions, in a cluster and on one server."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import os
import shutil
import unittest
from unittest import mock

from lib import api
from lib import case
from lib import command
from lib import leatd
from lib.cluster import trio
from lib.cluster.hanging import begin
from lib.cluster.hanging import lose_coordinator

SECURED = """kafka {
authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
allow.everyone.if.no.acl.found: true
}"""
ACCOUNTS = """accounts { SHOP { users: [{ user: ann, password: ann }] }
           BANK { users: [{ user: bob, password: bob }] } }
kafka { listeners: "SASL_PLAINTEXT://%s", sasl.enabled.mechanisms: PLAIN, users { root: root } }"""
UNKNOWN_TOPIC = 3
TOPIC, CLUSTER = 2, 4
READ, DESCRIBE = 3, 8


class HangingTest(unittest.TestCase):

    def connect(self, node):
        return self.enterContext(contextlib.closing(api.Client(node.port, timeout_s=trio.WAIT_S)))

    def leat(self, line, code=command.OK):
        done = command.run(self.node.address, "--timeout", f"{30 * case.SLOWER}s", *line.split())
        self.assertIn(code, (done.code, None), done)
        return done

    def hanging(self):
        return {row["topic"]: row["outcome"]
                for row in json.loads(self.leat("txn hanging --format json").out)}

    def findings(self):
        done = self.leat(f"doctor --format json --nats 127.0.0.1:{self.node.nats_port}", None)
        return [row for row in json.loads(done.out) if " hangs" in row["what"]]

    def assert_reads(self, topic, values):
        self.leat(f"produce {topic} after")
        self.assertEqual(self.leat(f"consume {topic} -e").out.split(), [*values, "after"])

    def restore(self, cluster):
        """Node 2 returns to a backup from before its transactions have ended."""
        versions = {"aborted": 2, "committed": 2, "earlier": 2, "old": 1, "running": 2}
        cluster.create_topic("__transaction_state", [[1]], {"cleanup.policy": "compact"})
        for name in versions:
            cluster.create_topic(name, [[2]])
        client, leader = self.connect(cluster[1]), self.connect(cluster[2])
        producers = {name: begin(client, leader, name, each) for name, each in versions.items()}
        self.assertEqual(self.hanging(), {})
        cluster.stop(2)
        backup = shutil.copytree(cluster[2].data, cluster[2].folder / "backup")
        cluster.start_node(2)
        for name in "aborted", "committed", "earlier", "old":
            trio.until(lambda name=name: producers[name].end(name in ("committed", "old")) == 0)
        # This commit has the epoch that a commit of the aborted transaction would have left.
        trio.until(lambda: not any(producers["earlier"].add({"old": [0]}).values()))
        self.assertEqual(producers["earlier"].end(True, version=1), 0)
        trio.until(lambda: "Prepare" not in self.leat("txn list").out)
        cluster.stop(2)
        shutil.rmtree(cluster[2].data)
        backup.rename(cluster[2].data)
        cluster.start_node(2)
        for name in versions:
            cluster.wait_serving(name)

    def test_a_restored_node(self):
        cluster = trio.Trio(routes=False, jetstream=False, settings=(
            "transaction.state.log.num.partitions=1\ntransaction.state.log.min.isr=1"))
        self.addCleanup(cluster.close)
        trio.show_on_failure(self, cluster)
        cluster.controller.report_no_authorizer()
        self.node = cluster.start()[3]
        self.restore(cluster)
        unknown = {"earlier": "unknown", "old": "unknown"}
        self.assertEqual([(row["result"], "txn resolve" in row["fix"]) for row in self.findings()],
                         [("problem", True)] * 2 + [("problem", False)] * 2)
        self.leat("txn abort committed 0 0 --yes", command.FAILED)
        self.leat("txn commit aborted 0 0 --yes", command.FAILED)
        self.leat("txn abort running 0 0 --yes", command.NOT_FOUND)
        self.leat("txn resolve committed --dry-run")
        self.assertEqual(self.hanging(), {"aborted": "abort", "committed": "commit", **unknown})
        self.assertIn("leat txn abort old 0 0", self.leat("txn resolve", command.FAILED).err)
        self.assertEqual(self.hanging(), unknown)
        self.leat("txn abort earlier 0 0 --yes")
        self.leat("txn commit old 0 0 --yes")
        for name, values in {"aborted": "", "committed": "x", "earlier": "", "old": "x"}.items():
            self.assert_reads(name, values)
        self.assertEqual(self.findings(), [])
        cluster.stop(1)
        cluster.settle()
        self.assertIn("__transaction_state",
                      self.leat("txn abort running 0 0 --yes", command.UNREACHABLE).err)

    def allow(self, server, kind, name, operation):
        """The first ACL of a resource denies all its other operations."""
        (result,) = self.connect(server).ask("CreateAcls", creations=[{
            "resource_type": kind, "resource_name": name, "resource_pattern_type": 3,
            "principal": "User:ANONYMOUS", "host": "*", "operation": operation,
            "permission_type": 3}])["results"]
        self.assertEqual(result["error_code"], 0)

    def start_server(self):
        server = self.enterContext(contextlib.closing(leatd.Server(config=SECURED, nats=True)))
        self.node = server.start()
        lose_coordinator(server, "orders")
        return server

    def test_one_server(self):
        self.start_server()
        self.assertIn("leat txn abort orders 0 0", self.findings()[0]["fix"])
        for line, code in (("resolve", command.FAILED), ("abort orders 0 0", command.USAGE),
                           ("abort orders 0 0 --dry-run", command.OK),
                           ("abort orders first 0 --yes", command.USAGE),
                           ("abort orders 1 0 --yes", command.NOT_FOUND),
                           ("abort orders 0 1 --yes", command.NOT_FOUND),
                           ("hanging nothing", command.NOT_FOUND)):
            self.leat("txn " + line, code)
        self.assertEqual(self.hanging(), {"orders": "unknown"})
        self.leat("txn abort orders 0 0 --yes")
        self.assert_reads("orders", [])
        self.leat("txn resolve")

    def test_rights(self):
        server = self.start_server()
        self.allow(server, TOPIC, "orders", DESCRIBE)
        self.leat("txn hanging", command.DENIED)
        self.allow(server, TOPIC, "orders", READ)
        self.allow(server, CLUSTER, "kafka-cluster", DESCRIBE)
        self.leat("txn abort orders 0 0 --yes", command.DENIED)
        self.assertEqual(self.hanging(), {"orders": "unknown"})

    def test_accounts(self):
        def login(user):
            return mock.patch.dict(os.environ, LEAT_PROPERTIES=(
                "security.protocol=sasl_plaintext sasl.mechanism=PLAIN "
                f"sasl.username={user} sasl.password={user}"))
        self.node = self.enterContext(contextlib.closing(leatd.Server(nats=True, listens=False)))
        self.node.config = ACCOUNTS % self.node.address
        lose_coordinator(self.node.start(), "orders", "ann")
        for user, topic in (("bob", "orders"), ("bob", "__stream.SHOP.orders"),
                            ("root", "__stream.SHOP.orders"), ("ann", "__transaction_state")):
            client = self.connect(self.node)
            client.login(user, user)
            (marker,) = client.ask("WriteTxnMarkers", markers=[
                {"topics": [{"name": topic, "partition_indexes": [0]}]}])["markers"]
            self.assertEqual({part["error_code"] for each in marker["topics"]
                              for part in each["partitions"]}, {UNKNOWN_TOPIC}, (user, topic))
        for user in "bob", "root":
            with login(user):
                self.assertEqual(self.hanging(), {})
        with login("ann"):
            self.assertEqual(self.hanging(), {"orders": "unknown"})
            self.leat("txn abort orders 0 0 --yes")
            self.assert_reads("orders", [])


if __name__ == "__main__":
    unittest.main()
