"""leatd import keeps ACLs, SCRAM users and open transactions, and reports what it skips."""
# SPDX-License-Identifier: Apache-2.0
import json
import pathlib
import subprocess
import time
import unittest

from lib import api
from lib import batch
from lib import case
from lib import controller
from lib import leatd
from lib import raw
from lib import transactional
from lib.upgrade import make
from lib.upgrade import state

HERE = pathlib.Path(__file__).parent
SAMPLE = json.loads((HERE / "secured.json").read_text(encoding="utf-8"))
DEADLINE_S = 30 * case.SLOWER
ANY = 1
EPOCH_AT = 12
TOPIC_AUTHORIZATION_FAILED = 29


class SecuredTest(unittest.TestCase):

    def setUp(self):
        self.server = leatd.Server(config=f"kafka {{ {make.NO_EXPIRY} }}")
        self.addCleanup(self.server.close)
        self.kafka = self.server.folder / "kafka"
        self.kafka.mkdir()
        subprocess.run(["tar", "-C", self.kafka, "-xJf", HERE / "secured.tar.xz"], check=True)

    def take(self):
        done = subprocess.run(
            [leatd.BINARY, "import", self.kafka / "data", "--data", self.server.data],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def client(self, port=None):
        client = api.Client(port or self.server.port)
        self.addCleanup(client.close)
        return client

    def committed(self, topic, partition=0):
        """The offsets of the batches that a read_committed consumer gets."""
        return [one.offset for one in state.batches_of(self.client(), topic, partition, True)[2]]

    def offset(self, group, topic):
        (found,) = self.client().ask("OffsetFetch", 5, group_id=group, topics=[
            {"name": topic, "partition_indexes": [0]}])["topics"] or [None]
        return found and found["partitions"][0]["committed_offset"]

    def producer(self, name):
        """The producer as it was when the broker stopped."""
        producer = transactional.Producer.__new__(transactional.Producer)
        vars(producer).update(SAMPLE["producers"][name], client=self.client(), name=name,
                              sequence=0)
        return producer

    def wait(self, read, expected):
        case.eventually_equal(read, expected, DEADLINE_S)

    def test_open_transactions_end_as_their_producers_decide(self):
        """Offsets 0 and 1 are committed, 4 and 5 are open, and 6 is not transactional."""
        self.assertIn("open transactions stay open", self.take())
        self.server.start().restart(kill=True)
        self.assertEqual(self.committed("open"), [0, 1])
        self.wait(lambda: self.offset("commits", "open"), -1)
        aborts = self.producer("aborts")
        self.assertEqual(aborts.produce("open", sequence=2), 0)
        self.assertEqual(self.producer("commits").end(True), 0)
        self.assertEqual(aborts.end(False), 0)
        for _ in range(2):
            self.wait(lambda: self.committed("open"), [0, 1, 4, 6])
            self.wait(lambda: self.offset("commits", "open"), 7)
            self.server.restart()

    def test_leader_epochs_do_not_go_back(self):
        """The broker was restarted, so its partitions have leader epoch 2."""
        self.take()
        client = self.client(self.server.start().port)
        (topic,) = client.ask("Metadata", 9, topics=[{"name": "open"}])["topics"]
        self.assertEqual(topic["partitions"][0]["leader_epoch"], 2)
        sent = batch.build([(None, b"new", ())], int(time.time() * 1000))
        self.assertEqual(client.produce("open", 0, sent)[0], 0)
        self.assertEqual(self.server.stop(), 0)
        self.assertEqual(self.offsets_after_a_start("open"), [0, 1, 4, 5, 6, 7])
        # Earlier releases appended with leader epoch 0; the checksum does not cover that field.
        self.assertEqual(self.server.stop(), 0)
        (path,) = [path for path in self.server.data.glob("logs/*/*.log")
                   if sent[21:] in path.read_bytes()]
        content = bytearray(path.read_bytes())
        at = content.index(sent[21:]) - 21 + EPOCH_AT
        content[at:at + 4] = bytes(4)
        path.write_bytes(content)
        self.assertEqual(self.offsets_after_a_start("open"), [0, 1, 4, 5, 6, 7])

    def test_a_partition_without_records_keeps_its_leader_epoch(self):
        (self.kafka / "data/open-0" / f"{0:020}.log").unlink()
        (self.kafka / "data/open-0" / f"{7:020}.log").touch()
        self.take()
        client = self.client(self.server.start().port)
        (topic,) = client.ask("Metadata", 9, topics=[{"name": "open"}])["topics"]
        self.assertEqual(topic["partitions"][0]["leader_epoch"], 2)

    def offsets_after_a_start(self, topic):
        self.server.start()
        found = state.batches_of(self.client(), topic, 0, False)[2]
        return [one.offset for one in found if one.count]

    def test_a_prepared_commit_is_completed(self):
        self.take()
        self.server.start()
        for partition in range(2):
            self.wait(lambda partition=partition: self.committed("prepared", partition), [0])
        self.wait(lambda: self.offset("prepared", "prepared"), 7)

    def test_no_producer_id_is_given_out_again(self):
        self.take()
        answer = self.client(self.server.start().port).ask(
            "InitProducerId", 1, transactional_id=None, transaction_timeout_ms=1000)
        self.assertGreater(answer["producer_id"],
                           max(one["id"] for one in SAMPLE["producers"].values()))

    def test_acls_and_users(self):
        self.assertIn("imported ACLs: 4, SCRAM credentials: 3", self.take())
        port = leatd.free_port()
        self.server.listens = False
        self.server.args = list(leatd.QUIET)
        self.server.config = f"""kafka {{
            {make.NO_EXPIRY}
            listeners: "PLAINTEXT://{self.server.address},SASL_PLAINTEXT://127.0.0.1:{port}"
            anonymous: true
            sasl.enabled.mechanisms: "SCRAM-SHA-256"
            authorizer.class.name: "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
            allow.everyone.if.no.acl.found: true
            super.users: "User:ANONYMOUS"
        }}"""
        admin = self.client(self.server.start().port)
        found = admin.ask("DescribeAcls", resource_type_filter=ANY, resource_name_filter=None,
                          pattern_type_filter=ANY, principal_filter=None, host_filter=None,
                          operation=ANY, permission_type=ANY)["resources"]
        (named,) = [one for one in found if one["resource_name"] == "by-name"]
        self.assertEqual([acl["host"] for acl in named["acls"]], ["0.0.0.0"])
        found.remove(named)
        self.assertCountEqual(
            [{"resource_type": one["resource_type"], "resource_name": one["resource_name"],
              "resource_pattern_type": one["pattern_type"], **acl}
             for one in found for acl in one["acls"]], SAMPLE["acls"])
        users = admin.ask("DescribeUserScramCredentials", users=None)["results"]
        self.assertEqual({one["user"]: len(one["credential_infos"]) for one in users},
                         {"alice": 2, "mallory": 1})
        for user, code in (("alice", 0), ("mallory", TOPIC_AUTHORIZATION_FAILED)):
            client = self.client(port)
            self.assertEqual(client.login_scram(user, "secret")["error_code"], 0)
            self.assertEqual(client.fetch("open", 0, 0)[0], code)
            (topic,) = client.ask("Metadata", 9, topics=[{"name": "by-name"}])["topics"]
            self.assertEqual(topic["error_code"], TOPIC_AUTHORIZATION_FAILED)
        self.assertNotEqual(self.client(port).login_scram("removed", "secret")["error_code"], 0)

    def test_networks(self):
        hosts = {("127.0.0.0/8", 3): "127.0.0.0/8", ("10.0.0.0/33", 3): "0.0.0.0",
                 ("10.0.0.0/33", 2): "*"}
        records = [(None, controller.record(
            18, "access_control_entry", 0, id=bytes([number]) * 16, resource_type=2,
            resource_name="net", pattern_type=3, principal="User:a", host=host, operation=3,
            permission_type=permission), ()) for number, (host, permission) in enumerate(hosts, 1)]
        with open(self.kafka / "data/__cluster_metadata-0" / f"{0:020}.log", "ab") as log:
            log.write((10**6).to_bytes(8, "big") + batch.build(records, 1)[8:])
        self.assertIn("not a valid network", self.take())
        self.server.config = """kafka { super.users: "User:ANONYMOUS"
            authorizer.class.name: "org.apache.kafka.metadata.authorizer.StandardAuthorizer" }"""
        (found,) = self.client(self.server.start().port).ask(
            "DescribeAcls", resource_type_filter=ANY, resource_name_filter="net", operation=ANY,
            pattern_type_filter=ANY, principal_filter="User:a", host_filter=None,
            permission_type=ANY)["resources"]
        self.assertCountEqual([(acl["host"], acl["permission_type"]) for acl in found["acls"]],
                              [(host, permission) for (_, permission), host in hosts.items()])

    def test_what_is_left_out_is_named(self):
        with open(self.kafka / "data/__cluster_metadata-0" / f"{0:020}.log", "ab") as log:
            log.write(b"\xff" * 70)
        words = self.take()
        self.assertRegex(words, r"are not imported, .*\b1 CLIENT_QUOTA")
        self.assertRegex(words, r"does not need: \d+ REGISTER_BROKER, .*\d+ PARTITION\b")
        self.assertRegex(words, "the resource 'by-name' has the host .* matches no client")
        self.assertIn("a setting of all brokers is not imported: min.insync.replicas=1", words)
        self.assertNotIn("CONFIG", words)
        self.assertIn("70 bytes of the metadata log", words)

    def test_a_new_volume_is_accepted(self):
        (self.server.data / "lost+found").mkdir(parents=True)
        self.take()
        with raw.Client(self.server.start().port) as client:
            self.assertIn("open", client.metadata())


if __name__ == "__main__":
    unittest.main()
