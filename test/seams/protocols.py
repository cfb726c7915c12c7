"""Uses JetStream together with the transactions and groups of Kafka clients."""
# SPDX-License-Identifier: Apache-2.0
import re
import time
import unittest

from lib import batch
from lib import command
from lib import leatd
from lib import rights
from lib import transactional
from lib.seams import capabilities
from lib.seams import contexts

INVALID_CONFIG, POLICY_VIOLATION = 40, 44


class ProtocolsTest(contexts.ContextCase):
    def setUp(self):
        self.running = self.server().start()
        self.site = self.enterContext(self.running.site())

    def restart(self):
        self.site = self.enterContext(self.running.restart(kill=True).site())

    def producer(self, name):
        made = []
        self.site.until(lambda: made.append(transactional.Producer(
            self.site.kafka, name, 1, capabilities.TRANSACTION_TIMEOUT_MS)) or made[-1].code, 0)
        return made[-1]

    def transact(self, topic, key, value, commit):
        """One record in one transaction, which stays open if commit is None."""
        producer = self.producer(f"{topic}-{commit}")
        self.assertEqual(producer.add({topic: [0]}), {(topic, 0): 0})
        producer.batch = lambda: batch.build(
            [(key, value, ())], int(time.time() * 1000), attributes=transactional.TRANSACTIONAL,
            producer_id=producer.id, producer_epoch=producer.epoch, sequence=0)
        self.assertEqual(producer.produce(topic), 0)
        if commit is not None:
            self.assertEqual(producer.end(commit), 0)
            self.wait_for_marker(topic)
        return producer

    def wait_for_marker(self, topic):
        def unstable():
            answer = self.site.kafka.ask("Fetch", 12, session_epoch=-1, topics=[
                {"topic": topic, "partitions": [{"partition": 0}]}])
            part = answer["responses"][0]["partitions"][0]
            return part["high_watermark"] - part["last_stable_offset"]
        self.site.until(unstable, 0)

    def test_an_adopted_topic_shows_only_committed_records(self):
        """Checked through the stream, the bucket, a consumer and a mirror."""
        nats, topic = self.site.nats, "KV_prices"
        self.site.create(topic)
        self.transact(topic, b"apple", b"committed", True)
        self.transact(topic, b"apple", b"aborted", False)
        producer = self.transact(topic, b"apple", b"open", None)
        config = {"name": topic, "subjects": ["$KV.prices.>"], "allow_direct": True,
                  "num_replicas": leatd.BROKER_COUNT, "metadata": {"leat.adopt": "true"}}
        answer = nats.api(f"STREAM.CREATE.{topic}", config)
        self.assertIn("has an open transaction", answer["error"]["description"])
        self.assertEqual(producer.end(False), 0)
        self.wait_for_marker(topic)
        nats.must(f"STREAM.CREATE.{topic}", config | {"max_msgs_per_subject": 1})
        self.site.publish("$KV.prices.pear", "published")
        self.site.add_stream("mirror", mirror={"name": topic})
        for consumer in ("before", "after"):
            site = self.site
            for stream in (topic, "mirror"):
                site.until(lambda site=site, stream=stream: site.messages(stream),
                           {1: b"committed", 7: b"published"})
            found = site.nats.request(f"$JS.API.DIRECT.GET.{topic}.$KV.prices.apple")
            self.assertEqual(found.data, b"committed")
            site.nats.must(f"CONSUMER.CREATE.{topic}.{consumer}", {"stream_name": topic, "config": {
                "durable_name": consumer, "ack_policy": "explicit"}})
            messages, _ = site.nats.pull(topic, consumer, 2, site.timeout_s)
            self.assertEqual([each.data for each in messages], [b"committed", b"published"])
            self.restart()

    def test_a_view_counts_only_committed_records(self):
        site, workload = self.site, capabilities.Transactions()
        workload.write(site)
        site.produce("transactions", (None, b"after the open transaction"))
        site.sql("CREATE MATERIALIZED VIEW v AS SELECT count(*) AS n FROM transactions")
        site.until(lambda: site.sql("SELECT n FROM v"), [[1]])
        workload.transact(site, "open", "transactions", True)  # aborts the open one
        site.until(lambda: site.sql("SELECT n FROM v"), [[3]])

    def test_a_table_loses_a_key_whose_tombstone_was_compacted_during_a_pause(self):
        site = self.site
        site.create("events")
        site.create("prices", cleanup_policy="compact", min_cleanable_dirty_ratio="0",
                    segment_ms="1", delete_retention_ms="1")
        site.produce("prices", (b"a", b'{"price":1}'))
        site.produce("events", (b"a", b"{}"))
        site.sql("CREATE MATERIALIZED VIEW v AS SELECT price FROM events e "
                 "LEFT JOIN LATEST(prices) p ON p._key = e._key")
        site.until(lambda: site.consume("v"), [(b"a", b'{"price":1}')])
        site.sql("ALTER MATERIALIZED VIEW v PAUSE")
        site.produce("prices", (b"a", None))
        site.until(lambda: site.produce("prices", (b"b", b"{}")) or
                   b"a" in dict(site.consume("prices")), False)
        site.produce("events", (b"a", b"{}"))
        site.sql("ALTER MATERIALIZED VIEW v RESUME")
        site.until(lambda: site.consume("v")[1:], [(b"a", b'{"price":null}')])

    def test_a_group_reads_a_stream(self):
        """The group's offsets are removed when a NATS client deletes the stream."""
        groups = capabilities.Groups()
        self.site.add_stream("grouped")
        self.site.publish("grouped.a", "1")
        groups.commit(self.site, "readers", 1)
        self.assertEqual(groups.committed(self.site, "readers"), [1])
        self.site.nats.must("STREAM.DELETE.grouped")
        self.site.add_stream("grouped")
        self.site.until(lambda: groups.committed(self.site, "readers"), [])

    def test_a_bucket_takes_its_keys_from_subjects(self):
        self.site.add_stream("KV_b", subjects=["$KV.b.>"], allow_direct=True)
        self.site.publish("$KV.b.open", "value", ("Leat-Key", "secret"))
        self.assertEqual(self.site.consume("KV_b"), [(b"open", b"value")])
        found = self.site.nats.request("$JS.API.DIRECT.GET.KV_b.$KV.b.open")
        self.assertEqual((found.data, found.header("Leat-Key")), (b"value", "secret"))

    def test_a_stream_cannot_take_the_topic_of_the_registry(self):
        answer = self.site.nats.api("STREAM.CREATE._schemas", {"name": "_schemas"})
        self.assertIn("reserved", answer["error"]["description"])
        self.site.http("POST", "/subjects/a/versions", {"schema": '"int"'})

    def test_alter_configs_keeps_the_settings_of_streams_views_and_subjects(self):
        kafka = self.site.kafka
        self.site.create("sales", **{"nats.subjects": "sales.>", "segment.ms": "60000"})
        self.site.add_stream("KV_b", subjects=["$KV.b.>"])
        self.site.sql("CREATE MATERIALIZED VIEW totals AS "
                      "SELECT _key, count(*) AS n FROM sales GROUP BY _key")
        self.site.wait_for("totals", True)
        change = {"max.message.bytes": "2000000"}
        for topic, reset in ("KV_b", {}), ("totals", {}), ("sales", {"segment.ms": "604800000"}):
            before = kafka.describe_topic(topic)
            code = kafka.ask("AlterConfigs", resources=[{
                "resource_type": 2, "resource_name": topic,
                "configs": [{"name": name, "value": value} for name, value in change.items()]}]
            )["responses"][0]["error_code"]
            if topic == "KV_b" and leatd.IS_FOUNDED:
                self.assertEqual((code, kafka.describe_topic(topic)), (POLICY_VIOLATION, before))
            else:
                self.site.until(lambda t=topic: kafka.describe_topic(t), before | change | reset)

    def test_a_huge_retention_becomes_the_longest_age_of_a_stream(self):
        self.site.add_stream("ancient")
        self.assertEqual(self.site.kafka.alter_topic("ancient", "retention.ms", str(10**13))[0], 0)
        self.assertEqual(self.site.nats.must("STREAM.INFO.ancient")["config"]["max_age"],
                         (2**63 - 1) // 10**6 * 10**6)

    def test_a_retention_limits_the_duplicate_window_but_not_a_sealed_stream(self):
        nats = self.site.nats
        for name in "brief", "sealed":
            self.site.add_stream(name)
            config = nats.must(f"STREAM.INFO.{name}")["config"]
            nats.must(f"STREAM.UPDATE.{name}", config | {"sealed": name == "sealed"})
            self.site.kafka.alter_topic(name, "retention.ms", "1000")
            config = nats.must(f"STREAM.INFO.{name}")["config"]
            self.assertEqual(config["max_age"], 10**9 * (name == "brief"))
            nats.must(f"STREAM.UPDATE.{name}", config)

    def test_topics_with_state_refuse_retention(self):
        self.site.add_stream("grouped")
        self.site.nats.must("CONSUMER.CREATE.grouped.c", {
            "stream_name": "grouped", "config": {"durable_name": "c"}})
        capabilities.Groups().commit(self.site, "readers", 0)
        self.producer("writer")

        def alter(request, topic, *configs):
            return self.site.kafka.ask(request, resources=[{
                "resource_type": 2, "resource_name": topic,
                "configs": [{"name": name, "value": value} for name, value in configs]}]
            )["responses"][0]["error_code"]
        own = () if leatd.IS_FOUNDED else ("__jetstream",)
        for topic in (*own, "__consumer_offsets", "__transaction_state"):
            for config in (("cleanup.policy", "delete"), ("cleanup.policy", "compact,delete"),
                           ("retention.ms", "1"), ("retention.bytes", "1")):
                self.assertEqual(alter("IncrementalAlterConfigs", topic, config), INVALID_CONFIG)
            self.assertEqual(alter("AlterConfigs", topic), 0)
            self.assertEqual(self.site.kafka.describe_topic(topic)["cleanup.policy"], "compact")
            self.assertEqual(alter("IncrementalAlterConfigs", topic, ("segment.ms", "60000")), 0)


class AuthorizerTest(contexts.ContextCase):
    def start(self, super_users):
        server = self.server(has_accounts=True)
        server.config = re.sub(r"super\.users.*", f'super.users: "{super_users}"', server.config)
        server.config = server.config.replace(
            "{ user: ann,", "{ user: boss, password: boss }, { user: ann,")
        return server.start()

    def test_adoption_in_an_account_needs_more_than_create(self):
        server = self.start("User:boss")
        with server.site("boss") as boss, server.site("ann") as ann:
            boss.create("secret")
            boss.produce("secret", (b"key", b"value"))
            boss.kafka.ask("CreateAcls", creations=[
                {"resource_type": rights.TOPIC, "resource_name": "*", "principal": "User:ann",
                 "host": "*", "operation": rights.CREATE, "permission_type": 3}])
            leatd.settle()
            answer = ann.nats.api("STREAM.CREATE.secret",
                                  {"name": "secret", "num_replicas": leatd.BROKER_COUNT})
            self.assertIn("may not adopt", answer["error"]["description"])
            ann.add_stream("own")
            boss.add_stream("secret", metadata={"leat.adopt": "true"})
            self.assertEqual(boss.messages("secret"), {1: b"value"})

    def test_consume_needs_no_right_on_a_group(self):
        server = self.start("User:admin")

        def leat(user, *args):
            login = ("security.protocol=sasl_plaintext", "sasl.mechanism=PLAIN",
                     f"sasl.username={user}", f"sasl.password={user}")
            return command.run(server.address, *args, *(f"-X{each}" for each in login))
        for args in (("produce", "orders", "a"), ("acl", "allow", "bob", "read", "orders")):
            done = leat("admin", *args)
            self.assertEqual(done.code, 0, done)
        for _ in range(4):  # the group's error races with the records
            done = leat("bob", "consume", "orders", "-e")
            self.assertEqual((done.code, done.out), (0, "a\n"), done)
        self.assertIn("authorization failed", leat("bob", "consume", "orders", "-e", "-g", "g").err)


if __name__ == "__main__":
    unittest.main()
