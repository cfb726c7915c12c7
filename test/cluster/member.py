"""leatd joins a Kafka cluster, simulated by a mock controller with a real controller's log."""
# SPDX-License-Identifier: Apache-2.0
import os
import pathlib
import ssl
import tempfile
import unittest
from unittest import mock

from lib import api
from lib import case
from lib import controller
from lib import leatd
from lib import pki
from lib import raw
from lib.cluster.member import Member

LEADER = {"metadata.version": 33, "kraft.version": 1, "streams.version": 1,
          "eligible.leader.replicas.version": 1}


class MemberTest(unittest.TestCase):
    def setUp(self):
        self.controller = controller.Controller()
        self.addCleanup(self.controller.close)

    def member(self, start=True, **options):
        address = options.pop("controllers", f"127.0.0.1:{self.controller.port}")
        member = Member(address, **options)
        self.addCleanup(member.close)
        self.addCleanup(lambda: case.has_failed(self) and print(member.tail()))
        return member.start() if start else member

    def wait_state(self, member, state):
        case.eventually(lambda: member.report()["state"] == state, 20 * leatd.SLOWER,
                        what=member.report)

    def test_registers_and_stays_fenced(self):
        member = self.member()
        self.wait_state(member, "fenced")
        self.controller.wait(lambda c: c.heartbeats[-1]["cordoned_log_dirs"])
        asked = self.controller.registrations[0]
        self.assertEqual(asked["broker_id"], 7)
        self.assertEqual(asked["cluster_id"], controller.CLUSTER_ID)
        self.assertEqual(asked["rack"], "r7")
        self.assertEqual(asked["listeners"], [{"name": "INTERNAL", "host": "127.0.0.1",
                                               "port": member.port, "security_protocol": 0}])
        features = {each["name"]: each["max_supported_version"] for each in asked["features"]}
        self.assertEqual({name: features[name] for name in LEADER}, LEADER)
        self.assertEqual(self.controller.heartbeats[-1]["cordoned_log_dirs"], asked["log_dirs"])
        self.assertTrue(all(each["want_fence"] for each in self.controller.heartbeats))

        report = member.report("?topics=1")
        self.assertEqual(report["cluster_id"], controller.CLUSTER_ID)
        self.assertEqual(report["controller"], controller.NODE_ID)
        self.assertEqual({each["id"]: each["fenced"] for each in report["brokers"]}[7], True)
        self.assertEqual([each["name"] for each in report["topics"] if each["name"] == "t"], ["t"])
        self.assertEqual(report["partition_count"], len(report["partitions"]))

    def test_prints_the_line_of_kafkas_images_when_unfenced(self):
        self.enterContext(mock.patch.dict(os.environ, KAFKA_NUM_PARTITIONS="1"))
        member = self.member(start=False, member="broker")
        member.args.append("--kafka-env")
        member.start()
        case.eventually(lambda: "Kafka Server started" in member.tail(), 20 * leatd.SLOWER,
                        what=member.tail)
        self.assertFalse(self.controller.is_fenced)

    def client(self, member):
        client = api.Client(member.port)
        self.addCleanup(client.close)
        return client

    def add_broker(self, fenced=False):
        """Registers broker 1 with its client endpoint."""
        self.controller.add(controller.record(
            0, "register_broker", 4, broker_id=1, incarnation_id=b"\3" * 16, broker_epoch=1,
            end_points=[{"name": "INTERNAL", "host": "there", "port": 7001,
                         "security_protocol": 0}],
            features=[], rack="r1", fenced=fenced, log_dirs=[b"\4" * 16]))

    def test_lists_fenced_brokers_while_none_is_alive(self):
        member = self.member()
        self.wait_state(member, "fenced")
        self.add_broker(fenced=True)
        client = self.client(member)
        case.eventually_equal(lambda: client.ask("Metadata", topics=None)["controller_id"], -1, 10)
        brokers = client.ask("Metadata", topics=None)["brokers"]
        self.assertLessEqual({1, 7}, {each["node_id"] for each in brokers})

    def test_answers_for_the_cluster(self):
        member = self.member()
        self.wait_state(member, "fenced")
        self.add_broker()
        client = self.client(member)

        def topics():
            return {each["name"]: each for each in client.ask("Metadata", topics=None)["topics"]}
        case.eventually_equal(lambda: client.ask("Metadata", topics=None)["brokers"],
                              [{"node_id": 1, "host": "there", "port": 7001, "rack": "r1"}], 10)
        self.assertIn("t", topics())
        answer = client.ask("DescribeCluster", endpoint_type=1, include_fenced_brokers=True)
        self.assertEqual(answer["cluster_id"], controller.CLUSTER_ID)
        self.assertEqual({each["broker_id"]: each["is_fenced"] for each in answer["brokers"]},
                         {1: False, 2: True, 7: True})
        self.assertEqual(answer["controller_id"], 1)
        levels = {each["name"]: each["max_version_level"] for each in client.ask(
            "ApiVersions", 3, client_software_name="x",
            client_software_version="1")["finalized_features"]}
        self.assertEqual(levels["metadata.version"], 30)

        # Requests for other brokers' groups and partitions get errors that redirect the client.
        answer = client.ask("Heartbeat", group_id="g", generation_id=1, member_id="m")
        self.assertEqual(answer["error_code"], 16)
        answer = client.ask("ListOffsets", replica_id=-1, topics=[
            {"name": "t", "partitions": [{"partition_index": 0, "timestamp": -1}]}])
        self.assertEqual(answer["topics"][0]["partitions"][0]["error_code"], 6)
        answer = client.ask("Fetch", topics=[{"topic_id": bytes(16), "partitions": [
            {"partition": 0, "fetch_offset": 0, "partition_max_bytes": 1}]}])
        self.assertEqual(answer["responses"][0]["partitions"][0]["error_code"], 6)

    def test_topics_page_by_page(self):
        member = self.member()
        self.wait_state(member, "fenced")
        self.add_broker()
        client = self.client(member)
        client.ask("CreateTopics", topics=[{"name": "p1", "num_partitions": 3},
                                           {"name": "p2", "num_partitions": 2}])
        self.assertTrue(case.eventually(lambda: client.ask(
            "Metadata", topics=[{"name": "p2"}])["topics"][0]["error_code"] == 0, 10))
        seen, cursor = [], None
        while cursor or not seen:
            answer = client.ask("DescribeTopicPartitions", response_partition_limit=2,
                                topics=[{"name": name} for name in ("p2", "none", "p1")],
                                cursor=cursor)
            seen += [(topic["name"], topic["error_code"],
                      [each["partition_index"] for each in topic["partitions"]])
                     for topic in answer["topics"]]
            cursor = answer["next_cursor"]
        self.assertEqual(seen, [("none", 3, []), ("p1", 0, [0, 1]), ("p1", 0, [2]),
                                ("p2", 0, [0]), ("p2", 0, [1])])

    def test_hands_changes_to_the_controller(self):
        member = self.member()
        self.wait_state(member, "fenced")
        client = self.client(member)
        self.controller.busy = 2
        answer = client.ask("CreateTopics", topics=[{"name": "made", "num_partitions": 2}])
        self.assertEqual([each["name"] for each in answer["topics"]], ["made"])
        name, asked, envelope = self.controller.envelopes[0]
        self.assertEqual((name, asked["topics"][0]["num_partitions"]), ("CreateTopics", 2))
        self.assertEqual(envelope["request_principal"], b"\0\0\5User\x0aANONYMOUS\0\0")
        self.assertEqual(envelope["client_host_address"], bytes((127, 0, 0, 1)))

        # Metadata auto-creates an unknown topic; FindCoordinator needs an internal topic.
        client.ask("Metadata", topics=[{"name": "asked"}], allow_auto_topic_creation=True)
        self.controller.wait(lambda c: len(c.envelopes) == 2)
        found = case.eventually(lambda: client.ask(
            "Metadata", topics=[{"name": "asked"}])["topics"][0]["error_code"] == 0, 10)
        self.assertTrue(found)
        self.add_broker()
        found = case.eventually(lambda: client.ask(
            "FindCoordinator", key_type=0, coordinator_keys=["g"])["coordinators"][0]["node_id"]
            == 1, 10)
        self.assertTrue(found)

        answer = client.ask("DescribeConfigs", resources=[{"resource_type": 2,
                                                           "resource_name": "t"}])
        self.assertEqual(answer["results"][0]["configs"][0]["value"], "7")
        ids = [client.ask("InitProducerId", transaction_timeout_ms=1)["producer_id"]
               for _ in range(5)]
        self.assertEqual([each % 2**30 for each in ids], list(range(5000, 5005)))
        with self.assertRaises((raw.Closed, OSError)):  # the controller lacks this version
            client.ask("UpdateFeatures", timeout_ms=1, feature_updates=[])

    def test_tells_quotas_and_users(self):
        member = self.member()
        self.wait_state(member, "fenced")
        client = self.client(member)

        def quota(user, key):
            return controller.record(14, "client_quota", 0, key=key, value=9.0, remove=False,
                                     entity=[{"entity_type": "user", "entity_name": user}])
        self.controller.add(
            quota("a", "producer_byte_rate"), quota("a", "consumer_byte_rate"),
            quota(None, "producer_byte_rate"),
            controller.record(11, "user_scram_credential", 0, name="a", mechanism=2, salt=b"s",
                              stored_key=b"k", server_key=b"k", iterations=4096))

        def entries(**asked):
            return [(each["entity"][0]["entity_name"], len(each["values"])) for each in client.ask(
                "DescribeClientQuotas", components=[{"entity_type": "user", **asked}])["entries"]]
        self.assertTrue(case.eventually(lambda: len(entries(match_type=2)) == 2, 10))
        self.assertEqual(entries(match_type=0, match="a"), [("a", 2)])
        self.assertEqual(entries(match_type=1), [(None, 1)])
        users = client.ask("DescribeUserScramCredentials", users=[{"name": "a"}, {"name": "b"}])
        self.assertEqual([(each["user"], each["error_code"], each["credential_infos"])
                          for each in users["results"]],
                         [("a", 0, [{"mechanism": 2, "iterations": 4096, "is_older": False}]),
                          ("b", 91, [])])

    def test_controllers_that_ask_for_a_certificate(self):
        folder = tempfile.TemporaryDirectory(prefix="leat-pki-")
        self.addCleanup(folder.cleanup)
        authority = pki.Authority(folder.name)
        authority.sign("leat")
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(authority.sign("controller"))
        tls.load_verify_locations(authority.certificate)
        tls.verify_mode = ssl.CERT_REQUIRED
        secure = controller.Controller(tls=tls)
        self.addCleanup(secure.close)
        trust = ("listener.security.protocol.map=CONTROLLER:SSL,INTERNAL:PLAINTEXT\n"
                 "ssl.truststore.type=PEM\nssl.keystore.type=PEM\n"
                 f"ssl.truststore.location={authority.certificate}\n")
        address = f"127.0.0.1:{secure.port}"
        member = self.member(controllers=address, extra=trust +
                             f"listener.name.controller.ssl.keystore.location={folder.name}/"
                             "leat.pem\n")
        self.wait_state(member, "fenced")
        self.assertEqual(member.stop(), 0, member.tail())
        member.write(address, extra=trust)  # without a certificate
        member.start()
        # The warning follows more than 30 failed handshakes.
        case.eventually(lambda: "no active controller responds" in member.tail(), 90 * leatd.SLOWER,
                        what=member.tail)
        self.assertEqual(len(secure.registrations), 1)

    def test_keeps_the_clusters_acls(self):
        member = self.member(extra="authorizer.class.name="
                             "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        self.wait_state(member, "fenced")
        client = self.client(member)

        def topics():
            return [each["name"] for each in client.ask("Metadata", topics=None)["topics"]]
        self.assertEqual(topics(), [])
        self.assertEqual(client.ask("Metadata", topics=[{"name": "t"}])["topics"][0]["error_code"],
                         29)
        self.assertEqual(client.ask("FindCoordinator", key_type=0, coordinator_keys=["g"])
                         ["coordinators"][0]["error_code"], 30)
        self.assertEqual(client.ask("InitProducerId", transaction_timeout_ms=1)["error_code"], 31)
        answer = client.ask("DescribeConfigs", resources=[{"resource_type": 2,
                                                           "resource_name": "t"}])
        self.assertEqual((answer["results"][0]["error_code"], answer["results"][0]["configs"]),
                         (29, []))
        self.controller.add(controller.record(
            18, "access_control_entry", 0, id=b"\7" * 16, resource_type=2, resource_name="t",
            pattern_type=3, principal="User:ANONYMOUS", host="*", operation=8, permission_type=3))
        case.eventually(lambda: topics() == ["t"], 10, what=topics)
        self.controller.add(controller.record(19, "remove_access_control_entry", 0,
                                              id=b"\7" * 16))
        case.eventually(lambda: topics() == [], 10, what=topics)

    def test_leaves_in_order_and_comes_back(self):
        member = self.member()
        self.wait_state(member, "fenced")
        self.assertEqual(member.stop(), 0, member.tail())
        self.assertTrue(self.controller.heartbeats[-1]["want_shut_down"])
        member.start()
        self.wait_state(member, "fenced")
        first, second = self.controller.registrations
        self.assertEqual(first["log_dirs"], second["log_dirs"])
        self.assertNotEqual(first["incarnation_id"], second["incarnation_id"])

    def test_waits_for_its_old_session_after_a_kill(self):
        member = self.member()
        self.wait_state(member, "fenced")
        member.kill()
        self.controller.refusals = [101, 101]
        member.start()
        self.wait_state(member, "refused")
        self.assertIn("another process is registered as broker 7", member.report()["why"])
        self.wait_state(member, "fenced")
        self.assertEqual(len(self.controller.registrations), 4)

    def test_lives_when_it_is_told_to(self):
        member = self.member(member="live")
        self.wait_state(member, "running")
        self.assertFalse(self.controller.is_fenced)
        self.controller.wait(lambda c: c.heartbeats[-1]["cordoned_log_dirs"])

    def test_fences_itself_when_it_gets_a_replica(self):
        member = self.member(member="live")
        self.wait_state(member, "running")
        self.controller.assign(7)
        self.wait_state(member, "fenced")
        self.assertIn("it does not lead", member.tail())
        self.assertEqual(member.report()["replicas_here"], 1)
        self.controller.assign(1)
        self.wait_state(member, "running")

    def test_registers_again_when_it_was_unregistered(self):
        member = self.member()
        self.wait_state(member, "fenced")
        with self.controller.changed:
            self.controller.epoch = -1
        self.controller.wait(lambda c: len(c.registrations) == 2)
        self.wait_state(member, "fenced")
        first, second = self.controller.registrations
        self.assertEqual(first["incarnation_id"], second["incarnation_id"])

    def test_outlives_its_controller(self):
        member = self.member()
        self.wait_state(member, "fenced")
        self.controller.close()
        case.eventually(lambda: "no active controller responds" in member.tail(), 20 * leatd.SLOWER,
                        what=member.tail)
        self.controller = controller.Controller(self.controller.port)
        self.addCleanup(self.controller.close)
        self.controller.wait(lambda c: c.registrations)
        self.wait_state(member, "fenced")

    def test_ends_without_a_controller(self):
        member = self.member(controllers=f"127.0.0.1:{leatd.free_port()}")
        self.assertEqual(member.report()["state"], "seeking")
        self.assertEqual(member.stop(), 0, member.tail())

    def test_keeps_its_identity(self):
        member = self.member()
        self.wait_state(member, "fenced")
        facts = (pathlib.Path(member.data) / "cluster.properties").read_text(encoding="ascii")
        self.assertIn(f"cluster.id={controller.CLUSTER_ID}\nnode.id=7\n", facts)
        self.assertEqual(member.stop(), 0)
        for change, words in (({"node": 8}, "the data directory belongs to the node 7"),
                              ({"extra": "leat.cluster.id=other"},
                               f"data directory belongs to the cluster {controller.CLUSTER_ID}")):
            member.write(f"127.0.0.1:{self.controller.port}", **change)
            with self.assertRaisesRegex(leatd.ServerError, words):
                member.start()

    def test_wrong_settings_are_refused_together(self):
        member = self.member(start=False, extra="process.roles=broker,controller")
        member.write("", extra="process.roles=broker,controller\nadvertised.listeners=\n")
        code, words = leatd.run(["--data", str(member.data), *member.args], cwd=member.folder)
        self.assertEqual(code, 2, words)
        for part in ("process.roles can only be broker", "needs controller.quorum.bootstrap"):
            self.assertIn(part, words)


if __name__ == "__main__":
    unittest.main()
