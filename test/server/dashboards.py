"""Metrics have the names that dashboards for nats-server, Kafka and Redpanda expect."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest
import urllib.error
import urllib.request

import confluent_kafka

from lib import case
from lib import exposition
from lib import jetstream
from lib import leatd

TOPIC = {"topic": "t"}
PLACE = TOPIC | {"partition": "0"}
REDPANDA = {"redpanda_namespace": "kafka", "redpanda_topic": "t"}
# page: {name prefix: (names, labels that one of the series has)}
PAGES = {
    "/metrics": {
        "nats_varz_": ("""connections cpu mem in_msgs out_msgs in_bytes out_bytes slow_consumers
            subscriptions jetstream_config_max_memory jetstream_config_max_storage
            jetstream_stats_memory jetstream_stats_storage""", {}),
        "nats_server_total_": ("streams consumers messages message_bytes", {}),
        "nats_stream_": ("""total_messages total_bytes first_seq last_seq consumer_count
            subject_count limit_bytes limit_messages""", {"stream_name": "S"}),
        "nats_consumer_": ("""delivered_consumer_seq delivered_stream_seq num_ack_pending
            num_pending num_redelivered num_waiting ack_floor_stream_seq ack_floor_consumer_seq
            last_delivery_seconds last_ack_seconds""", {"stream_name": "S", "consumer_name": "c"}),
    },
    "/metrics/kafka": {
        "kafka_": ("brokers broker_info", {}),
        "kafka_topic_": ("partitions", TOPIC),
        "kafka_topic_partition_": ("""current_offset oldest_offset in_sync_replica leader replicas
            leader_is_preferred under_replicated_partition""", PLACE),
        "kafka_consumergroup_": ("current_offset lag", PLACE | {"consumergroup": "g"}),
        "kafka_consumergroup_current_offset": ("_sum", TOPIC | {"consumergroup": "g"}),
        "kafka_consumergroup_lag": ("_sum", TOPIC | {"consumergroup": "g"}),
        "kafka_consumergroup_m": ("embers", {"consumergroup": "g"}),
        "kafka_server_brokertopicmetrics_": ("""messagesin_total bytesin_total bytesout_total
            totalproducerequests_total totalfetchrequests_total failedproducerequests_total
            failedfetchrequests_total""", TOPIC),
        "kafka_server_replicamanager_": ("partitioncount leadercount underreplicatedpartitions",
                                         {}),
        "kafka_cluster_partition_": ("underminisr atminisr replicascount", PLACE),
        "kafka_controller_": ("""kafkacontroller_activecontrollercount
            kafkacontroller_offlinepartitionscount controllerstats_uncleanleaderelections_total""",
                              {}),
        "kafka_log_log_": ("size", PLACE),
        "kafka_network_socketserver_": ("networkprocessoravgidle_percent", {}),
        "kafka_server_": ("""kafkarequesthandlerpool_requesthandleravgidle_percent
            socket_server_metrics_connection_count kafkaserver_linux_disk_read_bytes
            kafkaserver_linux_disk_write_bytes""", {}),
        "kafka_server_raftmetrics_": ("""current_leader current_epoch current_vote current_state
            high_watermark log_end_offset commit_latency_avg append_records_rate
            fetch_records_rate""", {}),
        "kafka_server_raftchannelmetrics_": ("""incoming_byte_total outgoing_byte_total
            request_total response_total""", {}),
    },
    "/public_metrics": {
        "redpanda_": ("""application_uptime_seconds_total application_build cluster_brokers
            cluster_topics cluster_partitions cluster_unavailable_partitions
            cpu_busy_seconds_total memory_available_memory memory_available_memory_low_water_mark
            memory_free_memory memory_allocated_memory storage_disk_total_bytes
            storage_disk_free_bytes storage_disk_free_space_alert io_queue_total_read_ops
            io_queue_total_write_ops raft_leadership_changes""", {}),
        "redpanda_kafka_": ("partitions replicas records_produced_total records_fetched_total",
                            REDPANDA),
        "redpanda_kafka_request_bytes": ("_total", REDPANDA | {"redpanda_request": "consume"}),
        "redpanda_kafka_max": ("_offset", REDPANDA | {"redpanda_partition": "0"}),
        "redpanda_kafka_under": ("_replicated_replicas", REDPANDA | {"redpanda_partition": "0"}),
        "redpanda_kafka_request_latency": ("_seconds_bucket", {"redpanda_request": "produce"}),
        "redpanda_kafka_handler_latency": ("_seconds_bucket", {"handler": "fetch"}),
        "redpanda_kafka_consumer_group_": ("consumers topics lag_sum", {"redpanda_group": "g"}),
        "redpanda_kafka_consumer_group_committed": ("_offset", REDPANDA | {"redpanda_group": "g"}),
        "redpanda_rpc_": ("""active_connections request_errors_total
            request_latency_seconds_bucket""", {"redpanda_server": "kafka"}),
        "redpanda_schema_registry_": ("""request_latency_seconds_bucket
            request_latency_seconds_count cache_schema_count""", {}),
        "redpanda_schema_registry_request_errors": ("_total", {"redpanda_status": "4xx"}),
    },
}


class Dashboards(case.ServerCase):
    nats = True

    @classmethod
    def serve(cls, **options):
        cls.port = leatd.free_port()
        cls.config = f"http: 127.0.0.1:{cls.port}"
        super().serve(**options)

    def series(self, path):
        """Returns {name: [(labels, value)]} for a metrics page."""
        with urllib.request.urlopen(f"http://127.0.0.1:{self.port}{path}", timeout=30) as page:
            text = page.read().decode()
        found = {}
        for family in exposition.read(text).values():
            for (name, labels), value in family.series.items():
                found.setdefault(name, []).append((dict(labels), value))
        return found

    def register(self):
        """Registers a schema and requests a version that does not exist."""
        url = f"http://127.0.0.1:{self.port}/subjects/t-value/versions"
        schema = json.dumps({"schema": '"string"'}).encode()
        urllib.request.urlopen(url, schema, timeout=30).close()
        with self.assertRaises(urllib.error.HTTPError) as missing:
            urllib.request.urlopen(f"{url}/7", timeout=30)
        missing.exception.close()

    def test_names(self):
        broker = {"bootstrap.servers": self.server.address}
        producer = confluent_kafka.Producer(broker)
        for _ in range(10):
            producer.produce("t", b"x" * 100)
        self.assertEqual(producer.flush(30), 0)
        consumer = confluent_kafka.Consumer(broker | {
            "group.id": "g", "auto.offset.reset": "earliest"})
        self.addCleanup(consumer.close)
        consumer.subscribe(["t"])
        self.assertEqual(len(consumer.consume(10, 30)), 10)
        consumer.commit(asynchronous=False)
        client = jetstream.Client(self.server.nats_port)
        self.addCleanup(client.close)
        client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["S"]})
        client.must("CONSUMER.CREATE.S.c", {"stream_name": "S", "config": {
            "name": "c", "ack_policy": "explicit"}})
        client.request("S", b"x")
        for message in client.pull("S", "c", 1)[0]:
            client.request(message.reply)
        self.register()
        for path, families in PAGES.items():
            series = self.series(path)
            for beginning, (names, labels) in families.items():
                for name in names.split():
                    with self.subTest(path, name=beginning + name):
                        some = series.get(beginning + name, [])
                        self.assertTrue(some, "there is no such metric")
                        fitting = [have for have, _ in some if labels.items() <= have.items()]
                        self.assertTrue(fitting, (some[:3], labels))
        for name in ("bytesin", "bytesout"):
            values = {have["topic"]: value for have, value in self.series("/metrics/kafka")[
                f"kafka_server_brokertopicmetrics_{name}_total"]}
            self.assertGreater(values["t"], 1000)
        self.assertEqual(self.series("/metrics/kafka")["kafka_consumergroup_members"],
                         [({"consumergroup": "g"}, 1)])
        registry = self.series("/public_metrics")
        for name, expected in (("cache_schema_count", [1]), ("request_latency_seconds_count", [2]),
                               ("request_errors_total", [0, 1, 0])):
            found = [value for _, value in registry[f"redpanda_schema_registry_{name}"]]
            self.assertEqual(found, expected, name)


if __name__ == "__main__":
    unittest.main()
