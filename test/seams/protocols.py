"""Uses JetStream together with the transactions and groups of Kafka clients."""
# SPDX-License-Identifier: Apache-2.0
import time
import unittest

from lib import batch
from lib import transactional
from seams import capabilities
from seams import contexts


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
        """As a stream, as a bucket, to a consumer and in a mirror."""
        nats, topic = self.site.nats, "KV_prices"
        self.site.create(topic)
        self.transact(topic, b"apple", b"committed", True)
        self.transact(topic, b"apple", b"aborted", False)
        producer = self.transact(topic, b"apple", b"open", None)
        config = {"name": topic, "subjects": ["$KV.prices.>"], "allow_direct": True}
        for limits in ({}, {"max_msgs_per_subject": 1}):
            answer = nats.api(f"STREAM.CREATE.{topic}", config | limits)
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

    def test_a_group_reads_a_stream(self):
        """Its offsets end when a NATS client deletes the stream."""
        groups = capabilities.Groups()
        self.site.add_stream("grouped")
        self.site.publish("grouped.a", "1")
        groups.commit(self.site, "readers", 1)
        self.assertEqual(groups.committed(self.site, "readers"), [1])
        self.site.nats.must("STREAM.DELETE.grouped")
        self.site.add_stream("grouped")
        self.site.until(lambda: groups.committed(self.site, "readers"), [])


if __name__ == "__main__":
    unittest.main()
