#!/usr/bin/env python3
"""Administration in Chromium: topics, groups, streams, schemas, users, queries and a cluster."""
# SPDX-License-Identifier: Apache-2.0
import base64
import json
import os
import pathlib
import subprocess
import time
import types
import unittest
import urllib.request

import confluent_kafka
from confluent_kafka.admin import AdminClient
from confluent_kafka.admin import NewTopic

from lib import api
from lib import browser
from lib import bucket
from lib import case
from lib import command
from lib import controller
from lib import jetstream
from lib import leatd
from lib import rights
from lib import tiered

FOLDER = pathlib.Path(__file__).resolve().parent

from lib.cluster import trio
from lib.cluster.member import Member
from lib.mqtt import device

TASKS_S = 400 * leatd.SLOWER
CONFIG = """
listen: "127.0.0.1:{nats}"\nhttp: "127.0.0.1:{http}"\nping_interval: "1h"
authorization {{ users: [ {{ user: admin, password: "pä:ss" }} ] }}
kafka {{ listeners: "SASL_PLAINTEXT://127.0.0.1:{kafka}"
         sasl.enabled.mechanisms: "PLAIN,SCRAM-SHA-256", users {{ kate: k }}
         group.consumer.session.timeout.ms: 600000, group.consumer.max.session.timeout.ms: 600000
         group.share.session.timeout.ms: 600000, group.share.max.session.timeout.ms: 600000
         group.streams.session.timeout.ms: 600000, group.streams.max.session.timeout.ms: 600000
         group.initial.rebalance.delay.ms: 0
         authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
         super.users: "User:admin;User:kate" }}
"""


class Manage(unittest.TestCase):
    def run_tasks(self, port, **environment):
        done = subprocess.run(
            ["node", FOLDER / "manage.mjs", f"http://127.0.0.1:{port}/", str(leatd.SLOWER),
             os.environ.get("LEAT_SHOTS", "")],
            env=os.environ | environment, capture_output=True, text=True, timeout=TASKS_S,
            check=False)
        self.assertEqual((done.returncode, done.stdout), (0, "fine\n"), done.stderr)

    def fill(self, port):
        """Writes 100 orders. Creates two idle groups, and one group of each kind."""
        broker = {"bootstrap.servers": f"127.0.0.1:{port}", "security.protocol": "sasl_plaintext",
                  "sasl.mechanisms": "PLAIN", "sasl.username": "kate", "sasl.password": "k"}
        admin = AdminClient(broker)
        admin.create_topics([NewTopic("orders", 2, 1)])["orders"].result(30)
        producer = confluent_kafka.Producer(broker)
        for number in range(100):
            order = {"shop": ("Oslo", "Lima", "Pune", "Graz")[number % 4], "total": number,
                     "buyer": {"id": number}}
            producer.produce("orders", json.dumps(order), partition=number % 2,
                             timestamp=int(time.time() - (100 - number) ** 2 * 3) * 1000)
        self.assertEqual(producer.flush(30), 0)
        kate = api.Client(port)
        self.addCleanup(kate.close)
        kate.login("kate", "k")
        kate.ask("FindCoordinator", 3, key="idle")
        for group in ("idle", "stale"):
            kate.ask("OffsetCommit", 9, group_id=group, topics=[
                {"name": "orders", "partitions": [{"partition_index": 0, "committed_offset": 0}]}])
        subscription = {"subscribed_topic_names": ["orders"]}
        for kind, fields in (
                ("Consumer", subscription | {"rebalance_timeout_ms": 1000, "topic_partitions": []}),
                ("Share", subscription),
                ("Streams", rights.streams_join(types.SimpleNamespace(topic="orders")))):
            beat = kate.ask(f"{kind}GroupHeartbeat", group_id=kind, member_id="m", **fields)
            self.assertEqual(beat["error_code"], 0, beat)
        consumer = confluent_kafka.Consumer(broker | {
            "group.id": "billing", "client.id": "till-1", "auto.offset.reset": "earliest"})
        self.addCleanup(consumer.close)
        consumer.subscribe(["orders"])
        self.assertIsNotNone(consumer.poll(30 * leatd.SLOWER))
        return kate

    def test_server(self):
        http, nats, kafka = (leatd.free_port() for _ in range(3))
        server = leatd.Server(listens=False,
                              config=CONFIG.format(nats=nats, http=http, kafka=kafka))
        self.addCleanup(server.close)
        server.start()
        kate = self.fill(kafka)
        self.run_tasks(http)

        settings = kate.ask("DescribeConfigs", resources=[{
            "resource_type": 2, "resource_name": "orders", "configuration_keys": ["retention.ms"]}])
        self.assertEqual(settings["results"][0]["configs"][0]["value"], str(36 * 3600 * 1000))
        with api.Client(kafka) as client:
            self.assertEqual(client.login_scram("Zoe", "second")["error_code"], 0)
        with jetstream.Client(nats, user="admin", **{"pass": "pä:ss"}) as client:
            config = client.must("STREAM.INFO.KEPT")["config"]
        self.assertEqual((config["max_age"], config["max_bytes"], config["subjects"]),
                         (365 * 86400 * 10**9, 2**30, ["kept.>", "more.*"]))

    def test_masks(self):
        """Also checks the users' logins, the fields of a wide record and the list of tables."""
        http, nats, kafka = (leatd.free_port() for _ in range(3))
        config = CONFIG.format(nats=nats, http=http, kafka=kafka)
        server = leatd.Server(listens=False, config=config.replace(
            "users: [", "users: [ { user: kate, password: k },"))
        self.addCleanup(server.close)
        server.start()
        login = {"Authorization": "Basic " + base64.b64encode("admin:pä:ss".encode()).decode(),
                 "Content-Type": "application/json"}

        def post(path, body):
            with urllib.request.urlopen(urllib.request.Request(
                    f"http://127.0.0.1:{http}/api/v1/{path}", json.dumps(body).encode(), login),
                    timeout=60) as response:
                return json.load(response)
        definition = {"prefix": "pay", "rules": ["card=last:4", '"a=b"=const:x'], "others": "null",
                      "unparsable": "stop"}
        post("masks/create", {"name": "support", "definition": definition})
        post("masks/allow", {"name": "support", "user": "ana"})
        with api.Client(kafka) as kate:
            kate.login("kate", "k")
            self.assertEqual(kate.create_topic("wide", 1)[0], 0)
        post("publish?topic=wide", {f"field{number}": "some text" for number in range(14)})
        self.run_tasks(http, LEAT_TASKS="masks,logins,fields,tables")
        found = {mask["name"]: mask["definition"] for mask in post("masks", {})["masks"]}
        self.assertEqual(found, {
            "support": definition | {"rules": ["card=last:2", "name=const:a, b", "key=null"],
                                     "users": ["ana"]},
            "audit": {"topic": "orders", "rules": ["buyer=null", "key=null"], "others": "null",
                      "unparsable": "omit", "users": ["bob"]}})

    def test_audit_log(self):
        http, nats, kafka = (leatd.free_port() for _ in range(3))
        config = CONFIG.format(nats=nats, http=http, kafka=kafka)
        server = leatd.Server(listens=False,
                              config=config.replace("kafka {", "kafka { leat.audit.log: true,"))
        self.addCleanup(server.close)
        server.start()
        self.fill(kafka).ask("AlterUserScramCredentials", upsertions=[
            {"name": "<b>x", "mechanism": 1, "iterations": 4096, "salt": b"salt",
             "salted_password": bytes(32)}])
        self.run_tasks(http, LEAT_TASKS="audit")

    def test_a_failing_bucket(self):
        store, http = self.enterContext(bucket.Bucket()), leatd.free_port()
        store.fault = lambda *_: 403
        server = leatd.Server(config=f"http: 127.0.0.1:{http}\n{store.config()}")
        self.addCleanup(server.close)
        with api.Client(server.start().port) as client:
            self.assertEqual(client.create_topic("orders", 1, tiered.SETTINGS)[0], 0)
        case.eventually(lambda: tiered.warning(http), tiered.WAIT_S)
        self.run_tasks(http, LEAT_TASKS="bucket")

    def test_devices(self):
        http, port = leatd.free_port(), leatd.free_port()
        server = leatd.Server(nats=True, config=(
            f"http: 127.0.0.1:{http}\nmqtt {{ listen: 127.0.0.1:{port}, leat_max_queued: 3 }}"))
        self.addCleanup(server.close)
        server.start()
        device.Device(port, "<b> &c", 4).subscribe("t/+", 1).subscribe("$share/g/t/0", 1).leave()
        pump = device.Device(port, "pump", expiry_s=3600).subscribe("own", 1)
        self.addCleanup(pump.close)
        for number in range(5):
            pump.publish(f"t/{number}", b"x", retain=True)
        pump.send_message("own", b"never acknowledged")
        for number in range(230):  # Their long identifiers fill the first page.
            device.Device(port, f"z{number:03}".ljust(1024, "z"), clean=True).leave()
        self.run_tasks(http, LEAT_TASKS="devices")
        back = device.Device(port, "<b> &c")
        self.addCleanup(back.close)
        self.assertFalse(back.connack.is_present)

    def test_cluster(self):
        mock = controller.Controller()
        self.addCleanup(mock.close)
        node = Member(f"127.0.0.1:{mock.port}", member="broker")
        self.addCleanup(node.close)
        node.start()
        self.assertTrue(case.eventually(lambda: node.report()["state"] == "running",
                                        20 * leatd.SLOWER))
        mock.add_broker(leatd.free_port())
        mock.assign(7, 1)
        mock.moving = [(mock.topic, {"partition_index": 0, "replicas": [7, 1],
                                     "adding_replicas": [1], "removing_replicas": []})]
        self.run_tasks(node.http_port, LEAT_TASKS="cluster", LEAT_PARTITION=f"{mock.topic}/0")
        self.assertEqual([topic["partitions"][0]["replicas"] for topic in mock.reassignments],
                         [None, [1, 7]])

    def test_uneven_leaders(self):
        cluster = trio.start(self, jetstream=False, settings="offsets.topic.num.partitions=1")
        cluster.create_topic("orders", [[1, 2, 3], [2, 3, 1], [3, 1, 2]] * 4)
        for index in range(12):
            cluster.lead(1, "orders", index)
        self.run_tasks(cluster[2].http_port, LEAT_TASKS="leaders")

    def test_outage(self):
        cluster = trio.start(self, jetstream=False,
                             settings="offsets.topic.num.partitions=1\nleat.repair=advise")
        cluster.create_topic("orders", [[1], [2], [3]])
        console = browser.Client(cluster[1].http_port)
        for number in range(6):
            self.assertEqual(console.post(f"publish?topic=orders&partition={number % 3}")[0], 200)
        with api.Client(cluster[1].port) as client:
            trio.until(lambda: client.ask("FindCoordinator", 3, key="idle")["error_code"] == 0)
        cluster.lead(1, "__consumer_offsets")
        trio.until(lambda: console.post("groups/offsets?group=idle&topic=orders", "0 2")[0] == 200)
        # A node that is down has a name only if it has written it to the registry.
        trio.until(lambda: '"n3"' in command.run(cluster[2].address, "cluster", "info",
                                                 "--format", "json").out)
        cluster.kill(3)
        cluster.settle()
        self.run_tasks(cluster[2].http_port, LEAT_TASKS="outage",
                       LEAT_PID=str(cluster[1].process.pid))


if __name__ == "__main__":
    unittest.main()
