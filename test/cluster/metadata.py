"""How a member applies cluster metadata: snapshots, stray replicas, settings and ACLs."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import time
import unittest

from lib import api
from lib import batch
from lib import case
from lib import controller
from lib import leatd
from lib import raw
from lib.cluster.member import Member

DAY_MS = 86_400_000
AUTHORIZER = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"


class MetadataCase(unittest.TestCase):
    def setUp(self):
        self.controller = controller.Controller()
        self.addCleanup(self.controller.close)
        self.controller.add_broker(1)

    def start(self, extra="", member="broker"):
        self.member = Member(f"127.0.0.1:{self.controller.port}", member=member, extra=extra)
        self.addCleanup(self.member.close)
        self.addCleanup(lambda: case.has_failed(self) and print(self.member.tail()))
        self.member.start()
        self.data = pathlib.Path(self.member.data)

    def wait(self, check):
        self.assertTrue(case.eventually(check, 20 * leatd.SLOWER))

    def ask(self, *request, client_id="test", **fields):
        client = api.Client(self.member.port, client_id=client_id)
        try:
            return client.ask(*request, **fields)
        finally:
            client.close()

    def produce(self, value=b"v", age_ms=0):
        data = batch.build([(b"k", value, ())], int(time.time() * 1000) - age_ms)
        answer = self.ask("Produce", 13, acks=-1, timeout_ms=20000, topic_data=[
            {"topic_id": controller.ASSIGNED, "partition_data": [{"index": 0, "records": data}]}])
        return answer["responses"][0]["partition_responses"][0]["error_code"]

    def offsets(self):
        """Returns the log start and the high watermark, or None if the node is not the leader."""
        try:
            part = self.ask("Fetch", 18, max_wait_ms=0, session_epoch=-1, topics=[
                {"topic_id": controller.ASSIGNED, "partitions": [
                    {"partition": 0, "fetch_offset": 0, "partition_max_bytes": 1}]}]
                )["responses"][0]["partitions"][0]
        except raw.Closed:  # the node has not loaded the ACLs yet
            return None
        is_led = part["error_code"] in (0, 1)  # OFFSET_OUT_OF_RANGE
        return (part["log_start_offset"], part["high_watermark"]) if is_led else None

    def lead(self, *values):
        self.controller.assign(7)
        self.wait(self.offsets)
        for value in values:
            self.assertEqual(self.produce(value), 0)

    def strays(self):
        return sorted(self.data.glob("stray/*"))


class SnapshotTest(MetadataCase):
    def test_a_replica_that_is_newer_than_the_snapshot_survives_a_restart(self):
        self.controller.take_snapshot()
        self.start()
        self.lead(b"a", b"b")
        for kill in (False, True):
            self.member.restart(kill=kill)
            self.wait(self.offsets)
            self.assertEqual(self.offsets(), (0, 2))
        self.assertEqual(self.strays(), [])

    def test_a_snapshot_is_not_used_without_the_high_watermark(self):
        self.start(member="fenced")
        self.controller.assign(1, 7)
        self.wait(lambda: self.member.report("?topics=1").get("copies"))
        self.member.kill()
        self.controller.take_snapshot()
        self.controller.is_elected, self.controller.refusals = True, [101] * 100
        self.member.start()
        self.controller.fetches.clear()
        self.controller.wait(lambda c: c.fetches.count(c.snapshot_end) > 2)
        self.assertFalse(self.member.report().get("brokers"))
        self.controller.is_elected = False  # no record follows the snapshot
        self.wait(lambda: self.member.report().get("brokers"))


class StrayTest(MetadataCase):
    def test_a_stray_replica_is_kept_for_a_day(self):
        self.start()
        self.lead(b"precious")
        self.controller.assign(1, epoch=1)
        self.wait(self.strays)
        kept, = self.strays()
        self.assertIn(b"precious", b"".join(path.read_bytes() for path in kept.glob("*.log")))
        self.assertEqual(list(self.data.glob("logs/" + kept.stem)), [])
        self.assertEqual(self.member.stop(), 0)
        old = kept.with_suffix(f".{int(kept.suffix[1:]) - DAY_MS}")
        old.mkdir()
        (old / "0.log").write_bytes(b"old")
        self.member.start()
        self.wait(lambda: not old.exists())
        self.assertEqual(self.strays(), [kept])

    def test_a_topic_that_is_missing_at_the_start_is_set_aside_after_the_registration(self):
        self.start()
        self.lead(b"precious")
        self.member.kill()
        self.controller.add(controller.record(9, "remove_topic", 0, topic_id=controller.ASSIGNED))
        self.controller.refusals = [101] * 100
        self.member.start()
        self.wait(lambda: self.member.report().get("brokers"))
        self.assertEqual(len(self.member.report("?topics=1")["copies"]), 1)
        self.controller.refusals = []
        self.wait(self.strays)
        self.assertIn(b"precious", next(self.strays()[0].glob("*.log")).read_bytes())

    def test_a_deleted_topic_is_deleted_at_once(self):
        self.start()
        self.lead(b"a")
        self.member.restart()
        self.wait(self.offsets)
        folder, = self.data.glob("logs/AQEB*")
        self.controller.add(controller.record(9, "remove_topic", 0, topic_id=controller.ASSIGNED))
        self.wait(lambda: not folder.exists())
        self.assertEqual(self.strays(), [])


class SettingsTest(MetadataCase):
    def test_the_order_of_topic_broker_cluster_and_file(self):
        self.start("message.max.bytes=1000")
        self.lead()

        def wait_limit(size):
            self.wait(lambda: self.produce(bytes(size - 200)) == 0
                      and self.produce(bytes(size)) == 10)  # MESSAGE_TOO_LARGE
        wait_limit(1000)
        self.controller.set("message.max.bytes", 2000)
        wait_limit(2000)
        self.controller.set("message.max.bytes", 9000, broker=1)
        self.controller.set("message.max.bytes", 3000, broker=7)
        wait_limit(3000)
        self.controller.set("max.message.bytes", 4000, topic="assigned")
        wait_limit(4000)
        self.controller.set("max.message.bytes", None, topic="assigned")
        self.controller.set("message.max.bytes", None, broker=7)
        wait_limit(2000)
        answer = self.ask("IncrementalAlterConfigs", resources=[
            {"resource_type": 4, "resource_name": "7", "configs": [
                {"name": "message.max.bytes", "config_operation": 0, "value": "5000"}]}])
        self.assertEqual(answer["responses"][0]["error_code"], 0)
        wait_limit(5000)

    def test_the_retention_of_all_brokers_holds(self):
        self.controller.set("log.retention.ms", -1)
        self.controller.set("log.retention.bytes", 1)
        self.controller.set("retention.bytes", -2, topic="assigned")  # Kafka reads it as no limit
        self.controller.set("segment.ms", 1, topic="assigned")
        self.start("log.retention.check.interval.ms=10")
        self.lead()
        self.assertEqual(self.produce(age_ms=20 * DAY_MS), 0)
        self.assertEqual(self.produce(age_ms=10 * DAY_MS), 0)
        self.assertEqual(self.produce(), 0)
        self.member.restart()
        self.wait(self.offsets)
        self.assertEqual(self.offsets(), (0, 3))
        self.controller.set("log.retention.ms", 15 * DAY_MS)
        self.wait(lambda: self.offsets() != (0, 3))
        self.assertEqual(self.member.report("?topics=1")["copies"][0]["start"], 1)

    def test_min_insync_replicas_of_the_file(self):
        self.start("min.insync.replicas=2")
        self.controller.set("min.insync.replicas", None)
        self.controller.assign(7, 1)
        self.wait(self.offsets)
        self.assertEqual(self.produce(), 19)  # NOT_ENOUGH_REPLICAS
        self.controller.set("min.insync.replicas", 1)
        self.wait(lambda: self.produce() == 0)

    def test_settings_without_effect_are_named_once(self):
        self.controller.set("max.connections", 0)  # a single server refuses this value too
        self.controller.set("remote.storage.enable", "true", topic="assigned")
        self.controller.set("min.insync.replicas", 1, topic="assigned")
        self.start()
        self.lead(b"a")
        self.wait(lambda: any("no tiered storage" in line for line in self.member.lines))
        self.assertEqual(self.member.stop(), 0)
        warnings = [line for line in self.member.lines if "no effect on this node" in line]
        self.assertEqual(len(warnings), 2, warnings)
        self.assertRegex(warnings[0], "broker settings .*max.connections")
        self.assertRegex(warnings[1], "topic assigned .*: remote.storage.enable\\. ")


class RightsTest(MetadataCase):
    def acl(self, number, **fields):
        """Adds an ACL. By default it denies everyone WRITE on the topic."""
        self.controller.add(controller.record(18, "access_control_entry", 0, **{
            "id": bytes([number]) * 16, "resource_type": 2, "resource_name": "assigned",
            "pattern_type": 3, "principal": "User:*", "host": "*", "operation": 4,
            "permission_type": 2, **fields}))

    def test_acls_that_match_nobody(self):
        self.start(AUTHORIZER + "allow.everyone.if.no.acl.found=true")
        self.lead(b"a")
        self.acl(1, host="app1.example.org")
        self.wait(lambda: self.produce() == 29)  # the topic has an ACL now, but none that allows
        self.acl(2, host="128.0.0.0/8")
        self.acl(3, principal=":x")
        self.acl(4, resource_name="assigned" * 200, pattern_type=4)
        self.acl(5, resource_name="", resource_type=3)
        self.acl(6, permission_type=3, operation=2)
        self.wait(lambda: self.produce() == 0)
        self.member.restart()
        self.wait(self.offsets)
        self.assertEqual(self.produce(), 0)
        self.acl(7, resource_name="", pattern_type=4)
        self.wait(lambda: self.produce() == 29)

    def test_networks(self):
        def remove(number):
            self.controller.add(
                controller.record(19, "remove_access_control_entry", 0, id=bytes([number]) * 16))
        self.start(AUTHORIZER + "allow.everyone.if.no.acl.found=true")
        self.lead(b"a")
        self.acl(1, permission_type=3, host="127.0.0.0/33")
        self.wait(lambda: self.produce() == 29)
        self.acl(2, permission_type=3, host="127.0.0.0/8")
        self.wait(lambda: self.produce() == 0)
        for number, host in ((3, "127.0.0.0/30"), (4, "192.0.2.0/33")):
            self.acl(number, host=host)
            self.wait(lambda: self.produce() == 29)
            remove(number)
            self.wait(lambda: self.produce() == 0)
        self.assertEqual(self.member.stop(), 0)
        (warning,) = [line for line in self.member.lines if "not a valid network" in line]
        self.assertIn("192.0.2.0/33", warning)

    def test_a_node_that_cannot_apply_the_acls_is_fenced(self):
        self.start(AUTHORIZER)
        self.wait(lambda: self.member.report()["state"] == "running")
        self.acl(1, pattern_type=99)
        self.controller.wait(lambda c: c.is_fenced)
        self.controller.add(controller.record(19, "remove_access_control_entry", 0, id=b"\1" * 16))
        self.controller.wait(lambda c: not c.is_fenced)

    def quota(self, key, value, client="slow"):
        self.controller.add(controller.record(
            14, "client_quota", 0, key=key, value=value or 0.0, remove=not value,
            entity=[{"entity_type": "client-id", "entity_name": client}]))

    def test_quotas_of_the_cluster(self):
        def is_throttled(client_id):
            data = batch.build([(None, bytes(20000), ())], int(time.time() * 1000))
            topic = {"topic_id": controller.ASSIGNED,
                     "partition_data": [{"index": 0, "records": data}]}
            return self.ask("Produce", 13, client_id=client_id, acks=1,
                            topic_data=[topic])["throttle_time_ms"] > 0
        self.quota("consumer_byte_rate", 1e9)
        self.quota("producer_byte_rate", 100.0)
        self.quota("request_percentage", 1e6)
        self.quota("producer_byte_rate", 1e9, client=None)
        self.start()
        self.lead()
        self.wait(lambda: is_throttled("slow"))
        self.assertFalse(is_throttled("other"))
        self.quota("producer_byte_rate", None)
        self.wait(lambda: not is_throttled("slow"))

    def test_replication_is_exempt_from_quotas(self):
        def is_throttled(replica_id):
            return self.ask("Fetch", 18, max_wait_ms=0, session_epoch=-1, replica_state={
                "replica_id": replica_id, "replica_epoch": 1}, topics=[])["throttle_time_ms"] > 0
        self.start()
        self.lead()
        self.quota("request_percentage", 1e-9, client=None)
        self.wait(lambda: is_throttled(-1))
        self.assertFalse(is_throttled(1))


if __name__ == "__main__":
    unittest.main()
