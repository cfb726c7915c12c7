"""ACLs and subject permissions are enforced on every path to the records of a stream or topic."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import json
import unittest

from lib import case
from lib import copies
from lib import leatd
from lib import rights
from lib.nats_cases.stream_rights import ALLOW
from lib.nats_cases.stream_rights import LITERAL
from lib.nats_cases.stream_rights import TIMEOUT_S
from lib.nats_cases.stream_rights import AclsCase
from lib.nats_cases.stream_rights import RightsCase
from lib.nats_cases.stream_rights import numbers

OWNER = (rights.CREATE, rights.READ, rights.ALTER_CONFIGS, rights.DELETE)


class PermissionsTest(RightsCase):
    users = """authorization { users: [
        { user: admin, password: p }
        { user: app, password: p, permissions {
            publish: ["app.>", "$JS.API.>"], subscribe: ["app.>", "_INBOX.>"] } }
        { user: reader, password: p, permissions { publish: "$JS.API.>" } }
        { user: limited, password: p, permissions { publish { deny: "$JS.API.STREAM.DELETE.*" } } }
        { user: owner, password: p, permissions {
            publish: ["kafka.*", "$JS.API.>"], subscribe: ["kafka.>", "_INBOX.>"] } }
        { user: listener, password: p, permissions { publish { deny: ">" }, subscribe: ">" } }
        { user: eve, password: p, permissions {
            publish { deny: ["$KV.vault.>", "$KV.half.no", "sec.>", "$JS.>"] }
            subscribe { deny: ["$KV.vault.>", "$KV.half.no", "sec.>"] } } }
    ] }"""

    def test_adoption_needs_permissions_on_the_topic(self):
        name = self.topic()
        for user in ("app", "reader", "limited"):
            with self.subTest(user=user):
                answer = self.adopt(self.dial(user), name)
                self.assert_refused(answer, name, "may not adopt")
        self.assertEqual(self.adopt(self.dial("owner"), name)["state"]["messages"], 3)

    def test_adoption_must_be_asked_for(self):
        admin, origin = self.dial(), self.topic()
        self.assertNotIn("error", self.adopt(admin, origin))
        for config in ({}, {"retention": "workqueue"}, {"max_age": 7200 * 10**9},
                       {"storage": "memory"}, {"sources": [{"name": origin}]}):
            with self.subTest(config=config):
                name = self.topic()
                self.assert_refused(self.create(admin, name, **config), name, "leat.adopt")
                self.assertIn("error", admin.api(f"STREAM.DELETE.{name}"))
                self.assertEqual(self.adopt(admin, name, max_msgs=2)["state"]["last_seq"], 3)

    def test_an_empty_topic_is_not_taken_either(self):
        name = f"topic-{next(numbers)}"
        self.kafka().ask("CreateTopics", topics=[
            {"name": name, "num_partitions": 1, "replication_factor": 1}])
        for config in ({}, {"mirror": {"name": "origin"}, "subjects": []}):
            self.assert_refused(self.create(self.dial(), name, **config), "leat.adopt")

    def test_a_topic_with_records_cannot_take_other_sequences(self):
        admin, origin = self.dial(), self.topic()
        self.adopt(admin, origin)
        for config in ({"mirror": {"name": origin}, "subjects": []}, {"first_seq": 100}):
            self.assert_refused(self.adopt(admin, self.topic(), **config), "offsets of its own")

    def test_a_bucket_over_a_topic(self):
        name = self.topic(name="KV_taken")
        self.assert_refused(self.create(self.dial(), name, subjects=["$KV.taken.>"],
                                        max_msgs_per_subject=1), "leat.adopt")
        self.topic(name="KV_console")
        status, _ = self.http("app", "POST", "/api/v1/buckets/create?bucket=console&holds=keys")
        self.assertNotEqual(status, 200)
        self.assertIn("error", self.dial().api("STREAM.INFO.KV_console"))

    def test_a_restore_leaves_a_topic_alone(self):
        name, admin = self.topic(), self.dial()
        self.assertIn("error", admin.api(f"STREAM.RESTORE.{name}", {
            "config": {"name": name, "max_msgs": 1}, "state": {}}))
        self.assertEqual(self.adopt(admin, name)["state"]["messages"], 3)

    def test_the_view_applies_the_subjects_of_buckets(self):
        admin, eve = self.dial(), self.dial("eve")
        for bucket in ("vault", "half"):
            self.create(admin, f"KV_{bucket}", subjects=[f"$KV.{bucket}.>"])
        self.create(admin, "SEC", subjects=["sec.>"])
        for topic, key in (("KV_vault", "k"), ("KV_half", "no"), ("KV_vault", "a b"), ("SEC", "")):
            with self.subTest(topic=topic, key=key):
                answer = eve.request(f"kafka.{topic}", "x", [("Leat-Key", key)] if key else ())
                self.assert_refused(answer.json(), "subject is not allowed")
        self.assertEqual(eve.request("kafka.KV_half", "x", [("Leat-Key", "yes")]).json()["seq"], 1)
        sid = eve.subscribe("kafka.KV_half.0")
        eve.settle()
        admin.request("$KV.half.no", "secret")
        admin.request("$KV.half.no", "secret", [("Leat-Key", "yes")])
        self.produce(self.kafka(), "KV_half", [b"no"])
        admin.request("$KV.half.yes", "public")
        self.assertEqual(eve.next(sid).data, b"public")

    def test_sql_needs_the_permission_for_stored_messages(self):
        admin = self.dial()
        self.create(admin, "history")
        admin.must("CONSUMER.CREATE.history.c",
                   {"stream_name": "history", "config": {"durable_name": "c"}})
        internal = "__consumer_offsets" if leatd.IS_FOUNDED else "__jetstream"
        for user, topic, status in (("listener", "history", 403), ("reader", "history", 200),
                                    ("reader", internal, 403), ("admin", internal, 200)):
            self.assertEqual(self.select(user, topic), status, (user, topic))


class AccountsTest(RightsCase):
    users = """accounts { BANK { jetstream: enabled, users: [{ user: boss, password: p }] }
               SYS { users: [{ user: root, password: p }] } }
    system_account: SYS"""
    authorizer = "leat.audit.log: true"

    def test_internal_topics_show_accounts_to_the_system_account_only(self):
        boss, admin = self.dial("boss"), self.kafka()
        self.create(boss, "pay")
        boss.must("CONSUMER.CREATE.pay.c", {"stream_name": "pay", "config": {"durable_name": "c"}})
        self.kafka("boss").ask("OffsetCommit", 9, group_id="g", topics=[
            {"name": "pay", "partitions": [{"partition_index": 0, "committed_offset": 0}]}])
        for topic in ("__jetstream", "__consumer_offsets", "__audit_log"):
            with self.subTest(topic=topic):
                self.assertTrue(case.eventually(
                    lambda topic=topic: self.select("root", topic) == 200, TIMEOUT_S))
                self.assertEqual(self.select("admin", topic), 403)
                answer = admin.ask("Fetch", 12, topics=[
                    {"topic": topic, "partitions": [{"partition": 0, "partition_max_bytes": 999}]}])
                self.assertEqual(answer["responses"][0]["partitions"][0]["error_code"],
                                 rights.REFUSALS[rights.TOPIC])


class CoresTest(AclsCase):
    """The clients take turns on two cores, so at least one is not on the core of the stream."""

    placement = "cores: 3\ncore_placement: spread"

    def test_a_delivery_that_another_core_refuses_is_taken_back(self):
        for admin, user in self.PAIRS:
            self.grant(admin, user, other=[rights.READ])
            origin, sender = self.stream(admin), self.dial(admin)
            sender.burst([(f"{origin}.x", body, ()) for body in "abc"])
            readers = {"c": self.dial(user), "d": self.dial(user)}
            for name, reader in readers.items():
                reader.subscribe(f"to.{origin}.{name}")
                reader.settle()
                sender.must(f"CONSUMER.CREATE.{origin}.{name}", {"stream_name": origin, "config": {
                    "name": name, "deliver_subject": f"to.{origin}.{name}", "ack_policy": "none"}})

            def progress(sender=sender, origin=origin):
                return [(info.get("push_bound", False), info["num_pending"])
                        for info in sender.must(f"CONSUMER.LIST.{origin}")["consumers"]]
            case.eventually_equal(progress, [(False, 3)] * 2, TIMEOUT_S)
            for name, reader in readers.items():
                sid = sender.subscribe(f"to.{origin}.{name}")
                self.assertEqual([sender.next(sid).data for _ in range(3)], [b"a", b"b", b"c"])
                self.assertEqual(reader.settle(), [])


class AclsTest(AclsCase):
    def test_adoption_needs_every_right(self):
        for admin, user in self.PAIRS:
            name = self.topic(user=admin)
            for lacking in OWNER[1:]:
                with self.subTest(user=user, lacking=lacking):
                    self.grant(admin, user, **{name: set(OWNER) - {lacking}})
                    self.assert_refused(self.adopt(self.dial(user), name), "may not adopt")
            self.grant(admin, user, **{name: OWNER})
            self.assertEqual(self.adopt(self.dial(user), name)["state"]["messages"], 3)

    def test_snapshots_and_restores(self):
        for admin, user in self.PAIRS:
            name, other, client = self.stream(admin), self.stream(admin), self.dial(user)
            subject = f"$JS.API.STREAM.SNAPSHOT.{name}"
            self.grant(admin, user, cluster=[rights.DESCRIBE])
            self.assert_violation(client, subject, {"deliver_subject": "x"})
            self.assert_violation(client, "$JS.API.STREAM.RESTORE.new", {"config": {"name": "new"}})
            self.grant(admin, user, **{name: [rights.READ]})
            self.assert_violation(client, subject, {"deliver_subject": f"{other}.x"})
            client.must(f"STREAM.SNAPSHOT.{name}", {"deliver_subject": "x"})

    def test_a_restored_consumer_delivers_to_no_stream_without_write(self):
        admin, eve = self.dial(), self.dial("eve")
        name, target = self.stream("admin"), self.stream("admin")
        admin.must(f"CONSUMER.CREATE.{name}.c", {"stream_name": name, "config": {
            "durable_name": "c", "deliver_subject": f"{target}.x"}})
        sid, packed = admin.subscribe("backup"), b""
        about = admin.must(f"STREAM.SNAPSHOT.{name}", {"deliver_subject": "backup"})
        while (message := admin.next(sid)).data:
            packed += message.data
            if message.reply:
                admin.publish(message.reply)
        admin.must(f"STREAM.DELETE.{name}")
        for operation in (rights.READ, rights.WRITE):
            self.grant("admin", "eve", **{name: OWNER, target: [operation]})
            self.assertTrue(case.eventually(
                lambda: "error" in admin.api(f"STREAM.INFO.{name}"), TIMEOUT_S))
            subject = eve.must(f"STREAM.RESTORE.{name}", {
                "config": about["config"], "state": about["state"]})["deliver_subject"]
            answer = eve.request(subject, packed).data or eve.request(subject).data
            self.assertEqual(b"access denied" in answer, operation == rights.READ, answer)

    def test_a_refused_mirror_names_its_origin(self):
        origin, eve = self.stream("admin"), self.dial("eve")
        self.grant("admin", "eve", copy=OWNER)
        eve.publish("$JS.API.STREAM.CREATE.copy", json.dumps({"mirror": {"name": origin}}))
        self.assertIn(f'Publish to "$JS.API.STREAM.CREATE.copy": the ACLs deny access to {origin}',
                      eve.flush().decode())

    def test_a_request_without_a_rule_is_refused(self):
        for name in ("STREAM.UNKNOWN.s", "INFO.more", "STREAM.NAMESAKE"):
            self.assert_violation(self.dial(), f"$JS.API.{name}")

    def test_live_messages_need_read(self):
        """Includes streams whose names are not valid topic names, and unusual subjects."""
        for (admin, user), stem, last in itertools.product(
                self.PAIRS, ("s", "s+"), ("x", "*", "x" * 2000)):
            name, sender, client = self.stream(admin, stem), self.dial(admin), self.dial(user)
            client.subscribe(f"{name}.>")
            for operation in (rights.DESCRIBE, rights.READ):
                with self.subTest(user=user, name=name, last=last[:2], operation=operation):
                    self.grant(admin, user, **{name: [operation]})
                    client.settle()
                    sender.request(f"{name}.{last}", "secret")
                    self.assertEqual(len(client.settle()), int(operation == rights.READ))
            client.publish(f"{name}.{last}", "forged")
            client.flush()
            sender.request(f"{name}.x", "last")
            self.assertEqual(sender.must(f"STREAM.INFO.{name}")["state"]["messages"], 3)

    def test_deliveries_need_read_on_the_consumers_stream(self):
        for admin, user in self.PAIRS:
            origin, sender, client = self.stream(admin), self.dial(admin), self.dial(user)
            copy = self.stream(admin, subjects=[], mirror={"name": origin})
            sid = sender.subscribe(f"to.{copy}")
            client.subscribe(f"to.{copy}")
            sender.must(f"CONSUMER.CREATE.{copy}.c", {"stream_name": copy, "config": {
                "name": "c", "deliver_subject": f"to.{copy}", "ack_policy": "none"}})
            for readable in (origin, copy):
                with self.subTest(user=user, readable=readable):
                    self.grant(admin, user, **{readable: [rights.READ]})
                    self.kafka(admin).ask("CreateAcls", creations=[{
                        "resource_type": rights.GROUP, "resource_name": copy, "host": "*",
                        "principal": f"User:{user}", "resource_pattern_type": LITERAL,
                        "operation": rights.READ, "permission_type": ALLOW}])
                    client.settle()
                    sender.request(f"{origin}.x", "secret")
                    sender.next(sid)
                    self.assertEqual(len(client.settle()), int(readable == copy))

    def test_a_stream_captures_deliveries_only_with_read(self):
        for admin, user in self.PAIRS:
            origin, own, sender = self.stream(admin), f"own{next(numbers)}", self.dial(admin)
            self.grant(admin, user, **{own: OWNER})
            self.assertNotIn("error", self.create(self.dial(user), own))
            sender.request(f"{origin}.x", "secret")
            sender.must(f"CONSUMER.CREATE.{origin}.c", {"stream_name": origin, "config": {
                "name": "c", "deliver_subject": f"{own}.in", "ack_policy": "none"}})
            self.assertEqual(sender.next(sender.subscribe(f"{own}.in")).data, b"secret")
            self.assertEqual(sender.request(f"{own}.x", "first").json()["seq"], 1)
            self.grant(admin, user, **{own: OWNER, origin: [rights.READ]})
            sid = sender.subscribe(f"{own}.in")
            sender.request(f"{origin}.x", "shared")
            sender.next(sid)
            self.assertEqual(sender.request(f"{own}.x", "third").json()["seq"], 3)

    def test_a_subscriber_without_read_does_not_stall_a_push_consumer(self):
        origin, admin, eve = self.stream("admin"), self.dial(), self.dial("eve")
        self.grant("admin", "eve", other=[rights.READ])
        eve.subscribe(f"to.{origin}")
        eve.settle()
        admin.request(f"{origin}.x", "secret")
        admin.must(f"CONSUMER.CREATE.{origin}.c", {"stream_name": origin, "config": {
            "durable_name": "c", "deliver_subject": f"to.{origin}", "ack_policy": "none"}})
        self.assertTrue(case.eventually(
            lambda: not admin.must(f"CONSUMER.INFO.{origin}.c").get("push_bound"), TIMEOUT_S))
        self.assertEqual(admin.next(admin.subscribe(f"to.{origin}")).data, b"secret")
        self.assertEqual(eve.settle(), [])

    def test_a_copy_uses_a_consumer_only_with_read(self):
        origin, own = self.stream("admin", retention="workqueue"), f"own{next(numbers)}"
        admin, eve = self.dial(), self.dial("eve")
        source = copies.flow_consumer(admin, origin)
        config, acls = {"name": own, "sources": [source]}, {own: (*OWNER, rights.WRITE)}
        self.grant("admin", "eve", **acls)
        self.assert_violation(eve, f"$JS.API.STREAM.CREATE.{own}", config)
        self.grant("admin", "eve", **acls, **{origin: [rights.READ, rights.DELETE]})
        eve.must(f"STREAM.CREATE.{own}", config)
        admin.request(f"{origin}.x", "shared")
        copies.wait_for_floor(admin, origin, 1)
        self.grant("admin", "eve", **acls)
        sid = admin.subscribe(source["consumer"]["deliver_subject"])
        admin.request(f"{origin}.x", "secret")
        message = case.eventually(  # skips heartbeats
            lambda: not (each := admin.next(sid)).status and each, TIMEOUT_S)
        self.assertEqual(message.data, b"secret")
        self.assertEqual(copies.contents(admin, origin), {2: "secret"})
        self.assertEqual(copies.contents(admin, own), {1: "shared"})

    def test_mirrors_and_sources_need_write(self):
        for admin, user in self.PAIRS:
            origin, name = self.stream(admin), self.stream(admin)
            sender, client, mirror = self.dial(admin), self.dial(user), f"m{next(numbers)}"
            config = {"name": name, "sources": [{"name": origin}],
                      "num_replicas": leatd.BROKER_COUNT}
            acls = {origin: [rights.READ], name: OWNER, mirror: OWNER}
            self.grant(admin, user, **acls)
            self.assert_refused(client.api(f"STREAM.UPDATE.{name}", config), "WRITE")
            self.assert_refused(self.create(client, mirror, subjects=[], mirror={"name": origin}),
                                "WRITE")
            self.grant(admin, user, **{**acls, name: (*OWNER, rights.WRITE)})
            client.must(f"STREAM.UPDATE.{name}", config)
            self.grant(admin, user, **acls)
            sender.request(f"{origin}.x", "forged")

            def info(sender=sender, name=name):
                return sender.must(f"STREAM.INFO.{name}")

            self.assertTrue(case.eventually(lambda: "error" in info()["sources"][0], TIMEOUT_S))
            self.assertEqual(info()["state"]["messages"], 0)
            self.grant(admin, user, **{**acls, name: (*OWNER, rights.WRITE)})
            self.assertTrue(case.eventually(lambda: info()["state"]["messages"], TIMEOUT_S))

    def test_the_server_writes_to_no_stream_for_a_client_without_write(self):
        for admin, user in self.PAIRS:
            own, target, client = f"own{next(numbers)}", self.stream(admin), self.dial(user)
            self.grant(admin, user, **{own: (*OWNER, rights.WRITE)})
            self.create(client, own, republish={"src": f"{own}.>", "dest": f"{target}.>"})
            client.request(f"{own}.x", "forged")
            self.assert_violation(client, f"{own}.x", reply=f"{target}.x")
            self.assert_violation(client, f"$JS.API.CONSUMER.CREATE.{own}.c", {
                "stream_name": own, "config": {"name": "c", "deliver_subject": f"{target}.x"}})
            self.assertEqual(self.dial(admin).request(f"{target}.x", "first").json()["seq"], 1)

    def test_requests_with_a_domain_need_the_same_rights(self):
        for admin, user in self.PAIRS:
            name, client = self.stream(admin), self.dial(user)
            self.stream(admin)
            self.grant(admin, user, **{name: [rights.DESCRIBE]})
            self.assertIn("state", client.request(f"$JS.hub.API.STREAM.INFO.{name}").json())
            self.assertEqual(client.request("$JS.hub.API.STREAM.NAMES").json()["streams"], [name])
            for request in ("STREAM.DELETE", "STREAM.MSG.GET", "DIRECT.GET", "STREAM.SNAPSHOT"):
                self.assert_violation(client, f"$JS.hub.API.{request}.{name}")

    def test_reserved_subjects_need_a_right_on_the_cluster(self):
        for admin, user in self.PAIRS:
            name, client = f"s{next(numbers)}", self.dial(user)
            self.grant(admin, user, **{name: OWNER})
            for subject in ("_INBOX.>", "$SYS.>", "$JS.EVENT.ADVISORY.API", "*.*.*"):
                self.assert_refused(self.create(client, name, subjects=[subject], no_ack=True),
                                    subject, "ALTER on the cluster")
            self.assertNotIn("error", self.create(client, name))
            config = {"name": name, "subjects": ["_INBOX.audit.>"],
                      "num_replicas": leatd.BROKER_COUNT}
            self.assert_refused(client.api(f"STREAM.UPDATE.{name}", config), "ALTER on the cluster")
            self.grant(admin, user, **{name: OWNER}, cluster=[rights.ALTER])
            client.must(f"STREAM.UPDATE.{name}", config)
            self.grant(admin, user, **{name: OWNER})
            client.must(f"STREAM.UPDATE.{name}", {**config, "max_msgs": 5})

    def test_lists_show_the_streams_that_a_user_may_describe(self):
        for admin, user in self.PAIRS:
            name, hidden, client = self.stream(admin), self.stream(admin), self.dial(user)
            self.dial(admin).request(f"{hidden}.x", "secret")
            self.grant(admin, user, **{name: [rights.READ]})
            self.assertEqual(client.must("STREAM.NAMES")["streams"], [name])
            self.assertEqual(client.must("STREAM.NAMES", {"subject": f"{hidden}.x"})["total"], 0)
            self.assertEqual([each["config"]["name"]
                              for each in client.must("STREAM.LIST")["streams"]], [name])
            info = client.must("INFO")
            self.assertEqual((info["streams"], info["storage"]), (1, 0))
            self.grant(admin, user, cluster=[rights.DESCRIBE])
            self.assertIn(hidden, client.must("STREAM.NAMES")["streams"])


if __name__ == "__main__":
    unittest.main()
