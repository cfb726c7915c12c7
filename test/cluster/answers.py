"""A single server and the nodes of a cluster answer the same administrative requests alike."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import re
import time
import unittest
from unittest import mock

from lib import api
from lib import batch
from lib import browser
from lib import case
from lib import command
from lib import kraft_state
from lib import leatd
from lib import raw
from lib import reference
from lib.cluster import trio

UNKNOWN_TOPIC, NOT_LEADER, DENIED, UNSUPPORTED, NO_LOG_DIR, UNKNOWN_ID = 3, 6, 29, 35, 57, 100
GROUP_DENIED, INVALID_CONFIG, INVALID_REQUEST, POLICY_VIOLATION = 30, 40, 42, 44
TOPIC, GROUP, READ, WRITE, CREATE, DESCRIBE = 2, 3, 3, 4, 5, 8
STATIC, DEFAULT = 4, 5  # sources of a setting
INVALID_TOPIC, INVALID_PARTITIONS, NOT_TOLD = 17, 37, -2**31
AUDIT = "__audit_log"
CONFIG = """accounts { SHOP { users: [ { user: alice, password: a } ] } }
kafka { users { root: r, eve: e }, anonymous: true }
"""
SETTINGS = """listeners=INTERNAL://{node.address},CLIENT://127.0.0.1:{node.client_port}
advertised.listeners=INTERNAL://{node.address},CLIENT://127.0.0.1:{node.client_port}
listener.security.protocol.map=CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT,CLIENT:SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:root;User:alice;User:ANONYMOUS
leat.audit.log=true
num.partitions=2
log.retention.minutes=120
log.segment.bytes=1073741824
offsets.topic.num.partitions=1
share.coordinator.state.topic.num.partitions=1
group.min.session.timeout.ms=0
group.consumer.assignment.interval.ms=0
"""
ONLY_FIRST = "group.coordinator.rebalance.protocols=classic,consumer\n"
SHORT_SESSIONS = """listener.security.protocol.map=CONTROLLER:PLAINTEXT,INTERNAL:SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\
  username="node" password="n" user_node="n";
connections.max.reauth.ms=1500
"""


def new_topic(name, partitions=1):
    return {"name": name, "num_partitions": partitions, "replication_factor": 1}


class Requests:
    """The tests for both. A subclass has `nodes` and barrier()."""

    def ask(self, user, name, version=None, node=-1, **fields):
        client = api.Client(self.nodes[node].client_port, timeout_s=trio.WAIT_S)
        self.addCleanup(client.close)
        self.assertEqual(client.login(user, user[0])["error_code"], 0)
        return client.ask(name, version, **fields)

    def create(self, user, *topics):
        found = self.ask(user, "CreateTopics", topics=list(topics))["topics"]
        self.assertEqual([each["error_code"] for each in found], [0] * len(topics))
        self.barrier()

    def allow(self, operation, prefix, kind=TOPIC):
        self.ask("root", "CreateAcls", creations=[{
            "resource_type": kind, "resource_name": prefix, "resource_pattern_type": 4,
            "principal": "User:eve", "host": "*", "operation": operation, "permission_type": 3}])
        self.barrier()

    def leat(self, *args, stdin=None):
        done = command.run(self.nodes[-1].address, *args, stdin=stdin)
        self.assertEqual(done.code, 0, done)
        self.barrier()
        return done.out

    def produce(self, topic, index, node=-1):
        records = batch.build([(None, b"{}", ())], int(time.time() * 1000))
        return self.ask("root", "Produce", 12, node, acks=-1, timeout_ms=60000, topic_data=[
            {"name": topic, "partition_data": [{"index": index, "records": records}]}]
        )["responses"][0]["partition_responses"][0]["error_code"]

    def alter(self, kind, name, *changes):
        """Returns the error code. A change without a value is a deletion."""
        (found,) = self.ask("root", "IncrementalAlterConfigs", resources=[{
            "resource_type": kind, "resource_name": name, "configs": [
                {"name": key, "value": value, "config_operation": int(value is None)}
                for key, value in changes]}])["responses"]
        self.barrier()
        return found["error_code"]

    def described(self):
        """Returns the value and the source of each setting of the last node."""
        return {each["name"]: (each["value"], each["config_source"]) for each in self.ask(
            "root", "DescribeConfigs", resources=[
                {"resource_type": raw.BROKER, "resource_name": str(self.nodes[-1].id)}]
        )["results"][0]["configs"]}

    def coordinator(self, key_type=0, key="g"):
        """Returns the index of the node that coordinates all groups."""
        return trio.until(lambda: max(0, self.ask(
            "root", "FindCoordinator", key_type=key_type, coordinator_keys=[key]
        )["coordinators"][0]["node_id"])) - 1

    def events(self):
        done = command.run(self.nodes[-1].address, "consume", AUDIT, "--exit", "--quiet")
        return [json.loads(line) for line in done.out.splitlines()]

    def test_a_topic_that_the_user_may_not_create_is_refused_and_the_others_are_created(self):
        self.allow(WRITE, "auto")
        self.allow(CREATE, "auto-mine")

        def codes():
            return [each["error_code"] for each in self.ask(
                "eve", "Metadata", allow_auto_topic_creation=True,
                topics=[{"name": "auto-other"}, {"name": "auto-mine"}])["topics"]]
        case.eventually_equal(codes, [DENIED, 0], trio.WAIT_S)

    def test_partitions_that_do_not_exist_are_unknown(self):
        self.create("root", new_topic("one"))
        for name, index in ("none", 0), ("one", 1):
            with self.subTest(topic=name):
                self.assertEqual(self.produce(name, index), UNKNOWN_TOPIC)
                for request, named, member in (("Fetch", "topic", "partition"),
                                               ("ListOffsets", "name", "partition_index"),
                                               ("DeleteRecords", "name", "partition_index"),
                                               ("OffsetForLeaderEpoch", "topic", "partition")):
                    more = {"replica_id": -1} if request != "DeleteRecords" else {}
                    answer = self.ask("root", request, 12 if request == "Fetch" else None, **more,
                                      topics=[{named: name, "partitions": [{member: index}]}])
                    (topic,) = answer.get("topics") or answer["responses"]
                    self.assertEqual(topic["partitions"][0]["error_code"], UNKNOWN_TOPIC, request)
        by_id = self.ask("root", "Fetch", 15, topics=[
            {"topic_id": b"\7" * 16, "partitions": [{"partition": 0}]}])
        self.assertEqual(by_id["responses"][0]["partitions"][0]["error_code"], UNKNOWN_ID)
        case.eventually_equal(
            lambda: sorted(self.produce("one", 0, node) for node in range(len(self.nodes))),
            [0] + [NOT_LEADER] * (len(self.nodes) - 1), trio.WAIT_S)

    def test_a_marker_for_a_partition_that_does_not_exist_is_refused_as_unknown(self):
        self.create("root", new_topic("marked"))
        (marker,) = self.ask("root", "WriteTxnMarkers", markers=[{"producer_id": 1, "topics": [
            {"name": "none", "partition_indexes": [0]},
            {"name": "marked", "partition_indexes": [1]}]}])["markers"]
        self.assertEqual([each["partitions"][0]["error_code"] for each in marker["topics"]],
                         [UNKNOWN_TOPIC] * 2)

    def test_a_topic_that_does_not_exist_is_described_with_the_authorized_operations(self):
        self.allow(WRITE, "absent")
        rights = 1 << WRITE | 1 << DESCRIBE
        wanted = {"absent": (UNKNOWN_TOPIC, rights), "absent!": (INVALID_TOPIC, rights),
                  "secret": (DENIED, NOT_TOLD)}
        for name, more in (("DescribeTopicPartitions", {}),
                           ("Metadata", {"include_topic_authorized_operations": True,
                                         "allow_auto_topic_creation": False})):
            found = self.ask("eve", name, topics=[{"name": each} for each in wanted], **more)
            self.assertEqual(wanted, {
                each["name"]: (each["error_code"], each["topic_authorized_operations"])
                for each in found["topics"]}, name)

    def test_a_page_does_not_reveal_the_partitions_of_a_hidden_topic(self):
        self.create("root", new_topic("hidden-wide", 3))
        found = self.ask("eve", "DescribeTopicPartitions", response_partition_limit=1,
                         topics=[{"name": "hidden-wide"}])
        self.assertEqual(([each["error_code"] for each in found["topics"]], found["next_cursor"]),
                         ([DENIED], None))

    def test_finding_a_coordinator_needs_the_right_in_every_version(self):
        self.coordinator()
        old = self.ask("eve", "FindCoordinator", 3, key="secret")
        (new,) = self.ask("eve", "FindCoordinator", 4, coordinator_keys=["secret"])["coordinators"]
        self.assertEqual([(each["error_code"], each["node_id"]) for each in (old, new)],
                         [(GROUP_DENIED, -1)] * 2)

    def test_malformed_lookups_get_the_same_answers(self):
        def codes(version, *topics):
            return [each["error_code"] for each in self.ask(
                "root", "Metadata", version, topics=list(topics), allow_auto_topic_creation=False
            )["topics"]]
        self.assertEqual(codes(12, {"name": "twice"}, {"name": "twice"}), [UNKNOWN_TOPIC])
        self.assertEqual(codes(11, {"name": "", "topic_id": b"\7" * 16}), [INVALID_REQUEST])
        found = self.ask("eve", "FindCoordinator", 3, key="g", key_type=9)
        self.assertEqual((found["error_code"], found["node_id"]), (INVALID_REQUEST, -1))
        found = self.ask("root", "InitProducerId", 4, producer_id=5, producer_epoch=-1)
        self.assertEqual(found["error_code"], INVALID_REQUEST)

    def test_a_huge_number_of_partitions_is_refused(self):
        self.create("root", new_topic("growing"))
        (found,) = self.ask("root", "CreatePartitions", topics=[
            {"name": "growing", "count": 2**31 - 1, "assignments": None}])["results"]
        self.assertEqual(found["error_code"], INVALID_PARTITIONS)
        self.assertIn("10000", found["error_message"])

    def test_an_acl_filter_with_an_unknown_element_is_invalid(self):
        every = {"resource_type_filter": 1, "pattern_type_filter": 1, "operation": 1,
                 "permission_type": 1}
        for field in every:
            found = self.ask("root", "DescribeAcls", **every | {field: 0})
            self.assertEqual(found["error_code"], INVALID_REQUEST, field)

    def test_an_internal_topic_that_exists_cannot_be_created_deleted_or_grown(self):
        def code():
            self.ask("root", "FindCoordinator", coordinator_keys=["first"])
            self.ask("root", "JoinGroup", group_id="first", session_timeout_ms=30000,
                     protocol_type="consumer", protocols=[{"name": "p", "metadata": b""}])
            return self.ask("root", "CreateTopics", validate_only=True,
                            topics=[new_topic("__consumer_offsets")])["topics"][0]["error_code"]
        case.eventually_equal(code, 36, trio.WAIT_S, 0.1)
        for name in ["__consumer_offsets"] + ["__leat_metadata"] * (len(self.nodes) > 1):
            found = self.ask("root", "DeleteTopics", 5, topic_names=[name])["responses"]
            found += self.ask("root", "CreatePartitions", topics=[
                {"name": name, "count": 60, "assignments": None}])["results"]
            self.assertEqual([each["error_code"] for each in found], [DENIED] * 2, name)
        for name in ("__leat_metadata", "__mqtt") * (len(self.nodes) > 1):
            self.assertEqual(self.alter(TOPIC, name, ("retention.ms", "1000")), DENIED)

    def test_a_fetch_past_the_end_of_its_last_epoch_gets_the_diverging_epoch(self):
        self.create("root", new_topic("diverged"))
        case.eventually(lambda: 0 in [self.produce("diverged", 0, node)
                                      for node in range(len(self.nodes))], trio.WAIT_S)
        found = [self.ask("root", "Fetch", 12, node, replica_id=-1, topics=[{
            "topic": "diverged",
            "partitions": [{"partition": 0, "fetch_offset": 99, "last_fetched_epoch": 0}]}]
        )["responses"][0]["partitions"][0] for node in range(len(self.nodes))]
        self.assertEqual([each["diverging_epoch"] for each in found if not each["error_code"]],
                         [{"epoch": 0, "end_offset": 1}])

    def test_the_error_for_a_scram_user_names_the_user(self):
        found = self.ask("root", "DescribeUserScramCredentials",
                         users=[{"name": name} for name in ("nobody", "twice", "twice")])
        self.assertEqual([(each["error_code"], each["error_message"].partition(": ")[2])
                          for each in found["results"]], [(91, "nobody"), (92, "twice")])

    def test_the_cluster_is_described_with_the_authorized_operations(self):
        for user, wanted in ("root", 1 << DESCRIBE), ("eve", 0):
            found = self.ask(user, "DescribeCluster", include_cluster_authorized_operations=True)
            self.assertGreaterEqual(found["cluster_authorized_operations"], 0)
            self.assertEqual(found["cluster_authorized_operations"] & 1 << DESCRIBE, wanted)

    def test_the_status_says_that_the_user_may_not_describe_the_cluster(self):
        login = ("security.protocol=sasl_plaintext", "sasl.mechanism=PLAIN", "sasl.username=eve",
                 "sasl.password=e")
        done = command.run(f"127.0.0.1:{self.nodes[-1].client_port}", "cluster", "status",
                           *(word for each in login for word in ("-X", each)))
        self.assertIn("You lack DESCRIBE on the cluster", done.err)

    def test_a_setting_cannot_be_set_to_null(self):
        self.create("root", new_topic("null"))
        for name in "AlterConfigs", "IncrementalAlterConfigs":
            found = self.ask("root", name, resources=[{
                "resource_type": TOPIC, "resource_name": "null",
                "configs": [{"name": "retention.ms", "value": None}]}])
            self.assertEqual(found["responses"][0]["error_code"], 42, name)

    def test_an_invalid_resource_does_not_keep_the_others_from_changing(self):
        for user, request, version in (("root", "AlterConfigs", 0), ("alice", "AlterConfigs", 2),
                                       ("root", "IncrementalAlterConfigs", 1)):
            names = [f"{request}-{version}-{index}" for index in range(3)]
            self.create(user, *map(new_topic, names))
            valid = [{"name": "retention.ms", "value": "7000"}]
            bound = [{"name": "nats.subjects", "value": names[2]}] * (user == "root")
            found = self.ask(user, request, version, resources=[
                {"resource_type": TOPIC, "resource_name": name, "configs": configs}
                for name, configs in zip(names, (valid, valid * 2, valid + bound))])["responses"]
            self.assertEqual(sorted((each["resource_name"], each["error_code"]) for each in found),
                             list(zip(names, (0, INVALID_REQUEST, 0))))
            self.barrier()
            found = self.ask(user, "DescribeConfigs", resources=[
                {"resource_type": TOPIC, "resource_name": name} for name in names])["results"]
            self.assertEqual([sorted(config["value"] for config in each["configs"]
                                     if config["config_source"] == 1) for each in found],
                             [["7000"], [], ["7000", *(each["value"] for each in bound)]])

    def test_each_filter_reports_the_acls_that_it_has_deleted(self):
        def filter_of(name, pattern, principal):
            return {"resource_type_filter": TOPIC, "resource_name_filter": name, "operation": 1,
                    "pattern_type_filter": pattern, "principal_filter": principal,
                    "host_filter": None, "permission_type": 1}
        for name in ("gone-a", "gone-b", "gone-bb", "gone-c"):
            self.allow(READ, name)
        filters = [filter_of("gone-c", 4, "User:eve"), filter_of("gone-bbb", 2, None),
                   filter_of("gone-a", 4, "User:other"), filter_of("gone-a", 1, "User:eve")]
        for wanted in ([["gone-c"], ["gone-b", "gone-bb"], [], ["gone-a"]], [[]] * 4):
            found = self.ask("root", "DeleteAcls", filters=filters)["filter_results"]
            self.assertEqual([sorted(acl["resource_name"] for acl in each["matching_acls"])
                              for each in found], wanted)

    def test_an_unknown_type_of_resource_cannot_be_listed(self):
        found = self.ask("root", "ListConfigResources", resource_types=[TOPIC, 77])
        self.assertEqual((found["error_code"], found["config_resources"]), (UNSUPPORTED, []))

    def test_a_node_describes_the_settings_that_the_check_prints(self):
        code, output = leatd.run([*self.nodes[-1].command()[1:], "--check"])
        self.assertEqual(code, 0, output)
        printed, found = reference.printed(output), self.described()
        self.assertGreater(len(printed), 100)
        hidden = {"anonymous": None, "nats_users": None, "super.users": None}
        self.assertEqual({name: found.get(name, [None])[0] for name in printed}, printed | hidden)
        self.assertEqual([found[f"log.{name}"] for name in (
            "retention.ms", "retention.hours", "roll.hours", "segment.bytes")], [
                ("7200000", STATIC), ("2", STATIC), ("168", DEFAULT), ("1073741824", STATIC)])

    def test_a_throttle_is_described_only_while_it_is_set(self):
        name = "leader.replication.throttled.rate"
        for broker in "", str(self.nodes[-1].id):
            for value in "1000000000", None:
                self.assertEqual(self.alter(raw.BROKER, broker, (name, value)), 0)
                self.assertEqual(self.described().get(name, [None])[0], value)

    def test_settings_of_all_brokers_apply_to_the_node(self):
        node = self.nodes[-1]
        self.assertEqual(self.alter(raw.BROKER, "", ("num.io.threads", "3")), 0)
        self.assertEqual(self.described()["num.io.threads"][0], "3")
        with api.Client(node.client_port, timeout_s=trio.WAIT_S) as first:
            first.login("root", "r")

            def is_admitted():
                with (contextlib.suppress(ConnectionError, raw.Closed),
                      raw.Client(node.client_port, timeout_s=trio.WAIT_S) as other):
                    return bool(other.api_versions())
                return False
            for broker, value, wanted in (("", "1", False), (str(node.id), "1000", True),
                                          (str(node.id), None, False), ("", None, True)):
                self.assertEqual(first.alter_setting(raw.BROKER, broker, "max.connections", value,
                                                     int(value is None))[0], 0)
                case.eventually_equal(is_admitted, wanted, trio.WAIT_S)
                if len(self.nodes) > 1:  # the other nodes still connect
                    with raw.Client(node.port, timeout_s=trio.WAIT_S) as inner:
                        inner.api_versions()
        self.barrier()

    def test_a_topic_with_state_refuses_retention(self):
        self.ask("root", "ConsumerGroupHeartbeat", node=self.coordinator(), group_id="creator",
                 member_id="m", subscribed_topic_names=[], topic_partitions=[],
                 rebalance_timeout_ms=1000)
        self.barrier()
        for change in (("cleanup.policy", "compact,delete"), ("cleanup.policy", None),
                       ("retention.bytes", "1")):
            self.assertEqual(self.alter(TOPIC, "__consumer_offsets", change), INVALID_CONFIG)
        self.assertEqual(self.alter(TOPIC, "__consumer_offsets", ("segment.ms", "600000")), 0)

    def test_a_topic_is_created_automatically_with_the_settings_of_the_node(self):
        found = trio.until(lambda: self.ask(
            "root", "Metadata", allow_auto_topic_creation=True, topics=[{"name": "sized"}]
        )["topics"][0]["partitions"])
        self.assertEqual([len(each["replica_nodes"]) for each in found],
                         [min(len(self.nodes), 2)] * 2)

    def test_only_a_member_refuses_the_protocol_that_its_file_omits(self):
        for kind, is_refused in ("Streams", len(self.nodes) > 1), ("Consumer", False):
            codes = [self.ask("root", f"{kind}GroupHeartbeat", node=0, group_id="g")["error_code"],
                     self.ask("root", f"{kind}GroupDescribe", node=0,
                              group_ids=["g"])["groups"][0]["error_code"]]
            self.assertEqual([code == UNSUPPORTED for code in codes], [is_refused] * 2)

    def test_an_expression_matches_the_topics_that_the_member_may_describe(self):
        self.create("root", new_topic("match-a"), new_topic("match-b"))
        self.allow(READ, "matcher", GROUP)
        self.allow(DESCRIBE, "match-a")
        names = {each["topic_id"]: each["name"]
                 for each in self.ask("root", "Metadata", topics=None)["topics"]}
        client = api.Client(self.nodes[self.coordinator()].client_port, timeout_s=trio.WAIT_S)
        self.addCleanup(client.close)
        client.login("eve", "e")
        state = {"member_epoch": 0, "topic_partitions": []}

        def owned():
            found = client.ask("ConsumerGroupHeartbeat", group_id="matcher", member_id="m", **state,
                               subscribed_topic_regex="match-.*", rebalance_timeout_ms=600000)
            if found["assignment"]:
                state.update(found["assignment"], member_epoch=found["member_epoch"])
            return {names[each["topic_id"]] for each in state["topic_partitions"]}
        self.assertEqual(trio.until(owned), {"match-a"})
        self.allow(DESCRIBE, "match-b")
        case.eventually_equal(owned, {"match-a", "match-b"}, trio.WAIT_S, 0.1)
        self.ask("root", "DeleteAcls", filters=[{
            "resource_type_filter": TOPIC, "resource_name_filter": "match-a",
            "pattern_type_filter": 4, "operation": DESCRIBE, "permission_type": 3}])
        case.eventually_equal(owned, {"match-b"}, trio.WAIT_S, 0.1)

    def test_a_subscription_to_client_metrics_applies_at_every_node(self):
        found = self.ask("root", "IncrementalAlterConfigs", resources=[{
            "resource_type": 16, "resource_name": "all", "configs": [
                {"name": "metrics", "value": "a.,b."}, {"name": "interval.ms", "value": "7000"}]}])
        self.assertEqual(found["responses"][0]["error_code"], 0)
        self.barrier()
        for node in range(len(self.nodes)):
            found = self.ask("eve", "GetTelemetrySubscriptions", node=node)
            self.assertEqual((found["requested_metrics"], found["push_interval_ms"]),
                             (["a.", "b."], 7000))

    def test_a_replica_stays_in_the_only_directory(self):
        self.create("root", new_topic("stays"))
        path = self.ask("root", "DescribeLogDirs", topics=[])["results"][0]["log_dir"]
        for directory, wanted in (path, 0), ("/elsewhere", NO_LOG_DIR):
            found = self.ask("root", "AlterReplicaLogDirs", dirs=[
                {"path": directory, "topics": [{"name": "stays", "partitions": [0]}]}])
            self.assertEqual(found["results"][0]["partitions"][0]["error_code"], wanted)

    def test_an_account_sees_its_own_topics_and_not_the_disk(self):
        self.create("root", new_topic("global", 6))
        self.create("alice", new_topic("own", 6))

        def log_dir(user):
            return self.ask(user, "DescribeLogDirs", topics=None)["results"][0]
        case.eventually_equal(lambda: {each["name"] for each in log_dir("alice")["topics"]},
                              {"own"}, trio.WAIT_S)
        found = log_dir("alice")
        self.assertEqual((found["log_dir"], found["total_bytes"]), ("SHOP", -1))
        self.assertEqual([each for each in log_dir("root")["topics"] if "own" in each["name"]], [])

    def test_the_command_line_creates_and_deletes_a_user(self):
        def users():
            return [each["mechanism"] for each in json.loads(
                self.leat("user", "list", "--format", "json")) if each["user"] == "carol"]
        self.leat("user", "create", "carol", stdin="secret\n")
        self.assertEqual(sorted(users()), ["SCRAM-SHA-256", "SCRAM-SHA-512"])
        self.leat("user", "delete", "carol", "--yes")
        self.assertEqual(users(), [])

    def test_the_audit_log_has_the_changes_of_an_account(self):
        self.create("alice", new_topic("changed"))
        self.ask("alice", "CreatePartitions", topics=[{"name": "changed", "count": 2}])
        for name in "AlterConfigs", "IncrementalAlterConfigs":
            self.ask("alice", name, resources=[{
                "resource_type": raw.TOPIC, "resource_name": "changed",
                "configs": [{"name": "retention.ms", "value": "7200000"}]}])
        case.eventually_equal(
            lambda: sorted(each["api"] for each in self.events() if "changed" in str(each)),
            ["AlterConfigs", "CreatePartitions", "CreateTopics", "IncrementalAlterConfigs"],
            trio.WAIT_S, 0.2)

    def test_one_audit_log_has_the_changes_and_refusals_of_all_nodes(self):
        self.ask("root", "CreateTopics", node=0, topics=[new_topic("audited")])
        self.barrier()
        self.ask("root", "CreatePartitions", node=len(self.nodes) // 2, topics=[
            {"name": "absent", "count": 7}, {"name": "audited", "count": 2}])
        self.allow(DESCRIBE, "audited")
        self.ask("eve", "DeleteTopics", topics=[{"name": "audited"}])
        self.ask("root", "DeleteTopics", topics=[{"name": "audited"}])

        def found():
            return sorted((each["event"], each["api"], each["principal"], each.get("partitions"))
                          for each in self.events() if "audited" in str(each))
        case.eventually_equal(found, [
            ("change", "CreateAcls", "User:root", None),
            ("change", "CreatePartitions", "User:root", 2),
            ("change", "CreateTopics", "User:root", None),
            ("change", "DeleteTopics", "User:root", None),
            ("refusal", "DeleteTopics", "User:eve", None)], trio.WAIT_S, 0.2)
        for node in range(len(self.nodes)):
            self.assertNotEqual(self.produce(AUDIT, 0, node), 0)
        self.assertNotEqual(self.ask("root", "DeleteTopics", topics=[{"name": AUDIT}])[
            "responses"][0]["error_code"], 0)


class SingleTest(Requests, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        node = trio.Node(1)
        cls.addClassCleanup(node.close)
        node.client_port = leatd.free_port()
        node.config, node.settings = CONFIG, SETTINGS.format(node=node) + ONLY_FIRST
        cls.nodes = [node.start()]

    def barrier(self):
        pass

    def test_the_refusal_of_too_many_acls_names_the_limit(self):
        rest = b"\3" + raw.string("User:eve") + raw.string("*") + bytes((READ, 3))
        with api.Client(self.nodes[0].client_port, timeout_s=trio.WAIT_S) as client:
            client.login("root", "r")
            reader = client.call(client.schemas["CreateAcls"].api.key, 1, raw.array(
                [bytes((TOPIC,)) + raw.string(str(i)) + rest for i in range(100001)]))
        self.assertEqual(reader.take("iih")[2], POLICY_VIOLATION)
        self.assertEqual(reader.string(), "The request would exceed the limit of 100000 ACLs")


class ClusterTest(Requests, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = trio.Trio(config=CONFIG)
        cls.addClassCleanup(cls.cluster.close)
        cls.nodes = list(cls.cluster)
        for node in cls.nodes:
            node.client_port = leatd.free_port()
            cls.cluster.configure(node, settings=SETTINGS.format(node=node) + (
                ONLY_FIRST if node.id == 1 else "default.replication.factor=2"))
        cls.cluster.start()
        cls.cluster.intrude("SHOP", cls.nodes[0].client_port, "alice", "a")

        def delete(request):
            """The mock has no authorizer, and eve's deletion is the only one for it to refuse."""
            if cls.is_refusing and request["topics"]:
                cls.is_refusing = False
                return {"responses": [{"name": each["name"], "error_code": DENIED}
                                      for each in request["topics"]]}
            return None
        cls.is_refusing = True
        cls.cluster.controller.before["DeleteTopics"] = delete

    def setUp(self):
        trio.show_on_failure(self, self.cluster)
        self.barrier()

    def barrier(self):
        self.cluster.barrier()

    def test_a_topic_and_a_group_show_the_settings_of_the_node(self):
        def described(kind, key, source):
            """The controller's value is 1, from the given source."""
            config = {"name": key, "value": "1", "config_source": source,
                      "synonyms": [{"name": key, "value": "1", "source": source}]}

            def describe(request):
                asked = request["resources"][0]
                return None if asked["resource_name"] != "layers" else {"results": [
                    {"resource_type": kind, "resource_name": "layers", "configs": [config]}]}
            with mock.patch.dict(self.cluster.controller.before, DescribeConfigs=describe):
                found, = self.ask("root", "DescribeConfigs", include_synonyms=True, resources=[
                    {"resource_type": kind, "resource_name": "layers"}])["results"][0]["configs"]
            return found["value"], [(each["value"], each["source"]) for each in found["synonyms"]]

        def change(name, value):
            found = self.ask("root", "IncrementalAlterConfigs", resources=[{
                "resource_type": raw.BROKER, "resource_name": str(self.nodes[-1].id), "configs": [
                    {"name": name, "config_operation": int(value is None), "value": value}]}])
            self.assertEqual(found["responses"][0]["error_code"], 0)
        self.create("root", new_topic("layers"))
        for kind, own, key, name in (
                (TOPIC, 1, "max.message.bytes", "message.max.bytes"),
                (32, 8, "share.assignment.interval.ms", "group.share.assignment.interval.ms")):
            change(name, "9000")
            try:
                self.assertEqual(described(kind, key, DEFAULT), ("9000", [("9000", 2), ("1", 5)]))
                self.assertEqual(described(kind, key, own), ("1", [("1", own), ("9000", 2)]))
            finally:
                change(name, None)

    def set_feature(self, name, level):
        with self.cluster.controller.changed:
            self.cluster.controller.append(kraft_state.record(12, "feature_level", 0, name=name,
                                                              feature_level=level))
            self.cluster.controller.commit()
        self.barrier()

    def test_requests_that_would_exhaust_a_controller_do_not_reach_it(self):
        self.allow(READ, "x" * 30000)
        name = "t" * 30000
        every = {"resource_type_filter": 1, "pattern_type_filter": 1, "operation": 1,
                 "permission_type": 1, "resource_name_filter": None, "principal_filter": None,
                 "host_filter": None}
        requests = [
            ("CreateTopics", {"topics": [new_topic(each, 2**31 - 1) for each in "ab"]}),
            ("ElectLeaders", {"topic_partitions": [{"topic": name, "partitions": [0] * 1200}]}),
            ("AlterPartitionReassignments", {"topics": [
                {"name": name, "partitions": [{"replicas": [1]}] * 1200}]}),
            ("DescribeConfigs", {"resources": [
                {"resource_type": TOPIC, "resource_name": AUDIT}] * 200}),
            ("DescribeConfigs", {"include_documentation": True, "resources": [
                {"resource_type": 32, "resource_name": str(each)} for each in range(2100)]}),
            ("DeleteAcls", {"filters": [every] * 1200})]
        seen = []
        with mock.patch.dict(self.cluster.controller.before):
            for request, fields in requests:
                def note(asked, request=request):
                    if request != "DescribeConfigs" or len(asked["resources"]) > 100:
                        seen.append(request)
                    return {} if seen else None
                self.cluster.controller.before[request] = note
                self.assertEqual(set(browser.error_codes(self.ask("root", request, **fields))),
                                 {POLICY_VIOLATION}, request)
            with self.assertRaises((raw.Closed, ConnectionError)):
                self.ask("root", "CreateTopics", topics=[new_topic(name, 0)] * 150)
        self.assertEqual(seen, [])

    def test_an_id_that_a_node_does_not_know_deletes_nothing(self):
        def id_of(name):
            found = self.ask("root", "Metadata", node=0, topics=[{"name": name}])["topics"][0]
            return not found["error_code"] and found["topic_id"]
        self.create("root", new_topic("known"))
        self.cluster.controller.deafen(3)
        self.addCleanup(self.cluster.controller.hear, 3)
        self.ask("root", "FindCoordinator", node=0, key_type=1, coordinator_keys=["t"])
        internal, known = trio.until(lambda: id_of("__transaction_state")), id_of("known")
        with mock.patch.dict(self.cluster.controller.before, clear=True):
            found = self.ask("root", "DeleteTopics", topics=[
                {"name": None, "topic_id": each} for each in (internal, known)])["responses"]
        self.assertEqual({each["topic_id"]: each["error_code"] for each in found},
                         {internal: UNKNOWN_ID, known: 0})
        (found,) = self.ask("root", "DeleteTopics", node=0,
                            topics=[{"name": None, "topic_id": internal}])["responses"]
        self.assertEqual(found["error_code"], DENIED)
        self.assertIn("__transaction_state", self.cluster.topics())

    def test_the_state_of_share_groups_is_neither_compacted_nor_limited(self):
        self.coordinator(2, f"g:{'A' * 22}:0")
        self.barrier()
        for change in ("cleanup.policy", "compact"), ("retention.ms", None):
            self.assertEqual(self.alter(TOPIC, "__share_group_state", change), INVALID_CONFIG)
        self.assertEqual(self.alter(TOPIC, "__share_group_state", ("segment.ms", "600000")), 0)

    def test_a_node_that_is_not_the_coordinator_adds_no_message(self):
        def messages():
            self.ask("root", "FindCoordinator", coordinator_keys=["far"])
            found = [self.ask("root", "ConsumerGroupHeartbeat", node=node, group_id="far",
                              member_id="one", member_epoch=1) for node in range(len(self.nodes))]
            return [each["error_message"] for each in found if each["error_code"] == 16]
        case.eventually_equal(messages, [None, None], trio.WAIT_S, 0.1)

    def test_a_share_consumer_at_the_wrong_node_is_told_the_leader(self):
        self.create("root", {"name": "shared", "num_partitions": -1, "replication_factor": -1,
                             "assignments": [{"partition_index": 0, "broker_ids": [2]}]})
        (topic,) = self.ask("root", "Metadata", topics=[{"name": "shared"}])["topics"]
        client = api.Client(self.cluster[3].client_port, timeout_s=trio.WAIT_S)
        self.addCleanup(client.close)
        client.login("root", "r")
        acknowledged = [{"first_offset": 0, "last_offset": 0, "acknowledge_types": [1]}]
        for epoch, name, batches in (0, "ShareFetch", []), (1, "ShareAcknowledge", acknowledged):
            answer = client.ask(name, group_id="lost", member_id="one", topics=[{
                "topic_id": topic["topic_id"],
                "partitions": [{"partition_index": 0, "acknowledgement_batches": batches}]}],
                share_session_epoch=epoch, **({} if epoch else {"max_records": 1}))
            self.assertEqual(answer["error_code"], 0, answer)
            (part,) = answer["responses"][0]["partitions"]
            self.assertEqual((part["error_code"], part["current_leader"]["leader_id"]),
                             (NOT_LEADER, 2), name)
            self.assertEqual([(each["node_id"], each["port"]) for each in answer["node_endpoints"]],
                             [(2, self.cluster[2].client_port)], name)

    def test_a_refused_streams_heartbeat_has_an_empty_status(self):
        answer = self.ask("eve", "StreamsGroupHeartbeat", group_id="forbidden")
        self.assertEqual((answer["error_code"], answer["status"]), (30, []))

    def test_disabled_kinds_of_groups_are_refused(self):
        def code(request):
            return self.ask("root", request, group_ids=["g"])["groups"][0]["error_code"]
        for feature, kind in ("group", "Consumer"), ("share", "Share"), ("streams", "Streams"):
            self.assertNotEqual(code(f"{kind}GroupDescribe"), UNSUPPORTED)
            self.set_feature(f"{feature}.version", 0)
            self.assertEqual(code(f"{kind}GroupDescribe"), UNSUPPORTED)
            self.assertEqual(self.ask("root", f"{kind}GroupHeartbeat", group_id="g")["error_code"],
                             UNSUPPORTED)
            self.set_feature(f"{feature}.version", 1)


class SessionTest(unittest.TestCase):
    def test_a_follower_logs_in_again_on_its_connection(self):
        cluster = trio.start(self, count=2, routes=False, jetstream=False, settings=SHORT_SESSIONS,
                             config="authorization { user: a, password: a }")
        cluster.create_topic("followed", [[1, 2]])

        def requests(name):
            return sum(map(float, re.findall(rf'^leat_kafka_requests_total{{api="{name}"}} (.*)',
                                             cluster[1].fetch("/metrics")[1].decode(), re.M)))
        # Each connection of a node begins with one ApiVersions.
        case.eventually(lambda: requests("SaslHandshake") > requests("ApiVersions") > 0,
                        trio.WAIT_S, 0.2)
        fetches = requests("Fetch")
        case.eventually(lambda: requests("Fetch") > fetches + 1, trio.WAIT_S, 0.2)


class LocalTopicTest(unittest.TestCase):
    def test_no_node_creates_a_topic_that_waits_to_join(self):
        cluster = trio.Trio()
        self.addCleanup(cluster.close)
        trio.show_on_failure(self, cluster)
        cluster.controller.report_no_authorizer()
        first = cluster[1]
        first.config, first.settings = "kafka {}", f"listeners=PLAINTEXT://{first.address}"
        first.start()
        self.assertEqual(command.run(first.address, "produce", "orders", "old").code, 0)
        self.assertEqual(first.stop(), 0)
        cluster.configure(first, settings="leat.cluster.member=broker")
        cluster.start()

        def codes(node):
            client = api.Client(node.port, timeout_s=trio.WAIT_S)
            self.addCleanup(client.close)
            return [each["error_code"] for each in client.ask(
                "Metadata", allow_auto_topic_creation=True,
                topics=[{"name": "orders"}, {"name": f"new-{node.id}"}])["topics"]]
        for node in reversed(list(cluster)):
            case.eventually_equal(lambda node=node: codes(node), [UNKNOWN_TOPIC, 0], trio.WAIT_S)
        self.assertIn('wait for "leat cluster join": orders', "".join(first.lines))
        http = "--http", f"127.0.0.1:{first.http_port}"
        waiting = "has not joined the cluster, such as orders"
        self.assertIn(waiting, command.run(first.address, "doctor", *http).out)
        self.assertEqual(command.run(first.address, "cluster", "join", "--yes", *http).code, 0)
        self.assertNotIn(waiting, command.run(first.address, "doctor", *http).out)
        self.assertEqual(command.run(cluster[2].address, "produce", "orders", "new").code, 0)
        self.assertEqual(command.run(cluster[3].address, "consume", "orders", "-e", "-q").out,
                         "old\nnew\n")


if __name__ == "__main__":
    unittest.main()
