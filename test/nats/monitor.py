#!/usr/bin/env python3
"""The monitoring pages while clients are there."""
# SPDX-License-Identifier: Apache-2.0
import base64
import http.client
import json
import signal
import socket
import unittest
import urllib.request

import confluent_kafka

from lib import case
from lib import exposition
from lib import jetstream
from lib import leatd
from lib import nats
from lib import raw

CLOSED_MAX = 4
STREAMS = 30
SILENT = 300  # there are places for 256
AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"


class Monitor(case.ServerCase):
    nats = True
    cores = 2

    @classmethod
    def setUpClass(cls):
        cls.http_port = leatd.free_port()
        cls.config = (f"http: 127.0.0.1:{cls.http_port}\nserver_name: unit\n"
                      f"max_closed_clients: {CLOSED_MAX}\n"
                      'monitoring { allowed_origins: "*" }\n')
        super().setUpClass()

    def setUp(self):
        super().setUp()
        self.http = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=20)
        self.addCleanup(self.http.close)

    def get(self, path, status=200):
        self.http.request("GET", path)
        answer = self.http.getresponse()
        body = answer.read()
        self.assertEqual(answer.status, status, body)
        return body

    def client(self, **fields):
        client = nats.Client(self.server.nats_port, **fields)
        self.addCleanup(client.close)
        client.flush()
        return client

    def test_varz_counts(self):
        before = json.loads(self.get("/varz"))
        client = self.client()
        client.send(b"SUB m 1\r\nPUB m 5\r\nhello\r\n")
        client.flush()
        after = json.loads(self.get("/varz"))
        self.assertEqual(after["server_name"], "unit")
        self.assertEqual(after["http_port"], self.http_port)
        self.assertEqual(after["port"], self.server.nats_port)
        self.assertEqual(after["max_payload"], 1 << 20)
        self.assertGreater(after["mem"], 1 << 20)
        self.assertGreaterEqual(after["cpu"], 0)
        for field, more in (("in_msgs", 1), ("out_msgs", 1), ("in_bytes", 5), ("out_bytes", 5),
                            ("total_connections", 1)):
            self.assertEqual(after[field] - before[field], more, field)

    def test_connz(self):
        clients = [self.client(name=f"n{number}") for number in range(5)]
        clients[0].send(b"SUB a.* 1\r\nSUB b q 2\r\n")
        clients[0].flush()
        page = json.loads(self.get("/connz?subs=1"))
        mine = [conn for conn in page["connections"] if conn.get("name", "").startswith("n")]
        mine = {conn["name"]: conn for conn in mine}
        first = mine["n0"]
        self.assertEqual(first["cid"], clients[0].info["client_id"])
        self.assertEqual(sorted(first["subscriptions_list"]), ["a.*", "b"])
        self.assertEqual(first["ip"], "127.0.0.1")
        self.assertEqual(first["port"], clients[0].socket.getsockname()[1])
        one = json.loads(self.get("/connz?limit=1&offset=1"))
        self.assertEqual(one["num_connections"], 1)
        self.assertEqual(one["connections"][0]["cid"], page["connections"][1]["cid"])
        by_id = json.loads(self.get(f"/connz?cid={first['cid']}"))
        self.assertEqual([conn["name"] for conn in by_id["connections"]], ["n0"])
        self.assertEqual(self.conns("mqtt_client=x"), [])
        clients[3].send(b"SUB a 1\r\nSUB b 2\r\nSUB kafka.t.0 view 3\r\n")
        clients[3].flush()
        sorted_by = json.loads(self.get("/connz?sort=subs&limit=2&subs=detail&auth=1"))
        self.assertEqual([conn["name"] for conn in sorted_by["connections"]], ["n3", "n0"])
        detail = {sub["subject"]: sub for sub in
                  sorted_by["connections"][0]["subscriptions_list_detail"]}
        self.assertEqual(detail["kafka.t.0"], {
            "account": "$G", "subject": "kafka.t.0", "qgroup": "view", "sid": "3", "msgs": 0,
            "cid": clients[3].info["client_id"]})
        self.assertEqual(sorted_by["connections"][0]["account"], "$G")
        some = json.loads(self.get("/subsz?subs=1&test=kafka%2Et.0&acc=%24G"))
        self.assertEqual([sub["sid"] for sub in some["subscriptions_list"]], ["3"])
        self.assertEqual(json.loads(self.get("/subsz?subs=1&limit=2"))["total"], 5)
        for path in ("/connz?limit=x", "/connz?sort=colour", "/connz?state=shut",
                     "/connz?sort=stop", "/connz?sort=reason&state=any", "/connz?user=%4",
                     "/subsz?test=a.*", "/subsz?acc=other"):
            self.get(path, 400)
        for path in "/connz?auth=yes", "/routez?subs=yes", "/jsz?streams=yes":
            self.get(path)
        page = json.loads(self.get("/connz?offset=-1&limit=-1&subs=True&sort=uptime"))
        self.assertEqual((page["offset"], page["limit"]), (0, 1024))
        self.assertIn("subscriptions_list", page["connections"][0])

    def test_the_shortest_uptime_comes_first(self):
        self.client()
        start = self.conns("")[-1]["start"]
        case.eventually(lambda: json.loads(self.get("/varz"))["now"] > start, 30)
        newest = self.client()
        # Each core measures the uptime of its connections when the request reaches it.
        case.eventually_equal(lambda: self.conns("sort=uptime")[0]["cid"], newest.info["client_id"],
                              30)

    def test_only_the_pages_of_nats_server_are_shared_with_other_origins(self):
        for path, allowed in (("/varz", "*"), ("/healthz", "*"), ("/connz?limit=x", "*"),
                              ("/", None), ("/clusterz", None), ("/metrics", None),
                              ("/api/v1/sql", None), ("/console/", None), ("/subjects", None)):
            for method in "GET", "OPTIONS":
                self.http.request(method, path, headers={"Origin": "https://other.example"})
                answer = self.http.getresponse()
                answer.read()
                self.assertEqual(answer.getheader("Access-Control-Allow-Origin"), allowed, path)

    def conns(self, query):
        return json.loads(self.get("/connz?" + query))["connections"]

    def test_closed_connections_are_remembered(self):
        here = self.client(name="here", user="ann b")
        gone = [self.client(name=f"gone{number}", user="ann b") for number in range(6)]
        gone[5].send(b"SUB s 1\r\nPUB s 2\r\nhi\r\n")
        gone[5].flush()
        for number, client in enumerate(gone):
            if number == 4:
                client.send(b"NONSENSE\r\n")
                client.until_closed()
            client.close()
            name = f"gone{number}"
            self.assertTrue(case.eventually(
                lambda: name in [each.get("name") for each in self.conns("state=closed")], 30))
        page = json.loads(self.get("/connz?state=closed&sort=stop&auth=1"))
        self.assertEqual(page["total"], CLOSED_MAX)
        stops = [each["stop"] for each in page["connections"]]
        self.assertEqual(stops, sorted(stops, reverse=True))
        found = {each["name"]: each for each in page["connections"]}
        self.assertEqual(sorted(found), ["gone2", "gone3", "gone4", "gone5"])
        last, broken = found["gone5"], found["gone4"]
        self.assertEqual((last["reason"], last["subscriptions"], last["in_msgs"],
                          last["authorized_user"]), ("Client Closed", 1, 1, "ann b"))
        self.assertEqual(last["cid"], gone[5].info["client_id"])
        self.assertGreaterEqual(last["stop"], last["start"])
        self.assertEqual(self.conns(f"state=closed&subs=1&cid={last['cid']}")[0][
            "subscriptions_list"], ["s"])
        self.assertIn(broken["reason"], ("Protocol Violation", "Parse Error"))
        self.assertEqual([each["reason"] for each in self.conns("state=closed&sort=reason")],
                         ["Client Closed"] * 3 + [broken["reason"]])
        names = [each["name"] for each in self.conns("state=any&user=ann%20b")]
        self.assertEqual(names, ["here", "gone2", "gone3", "gone4", "gone5"])
        self.assertEqual([each["name"] for each in self.conns("user=ann+b&acc=%24G")], ["here"])
        self.assertNotIn("stop", self.conns("user=ann+b")[0])
        self.assertEqual(self.conns("state=any&acc=other"), [])
        self.assertEqual(self.conns("state=any&user=bob"), [])
        self.assertEqual(self.conns(f"state=closed&cid={here.info['client_id']}"), [])

    def test_accounts(self):
        self.client()
        names = json.loads(self.get("/accountz"))["accounts"]
        self.assertEqual(names, ["$G", "$SYS"])
        detail = json.loads(self.get("/accountz?acc=%24G"))["account_detail"]
        self.assertGreaterEqual(detail["client_connections"], 1)
        self.assertIn(b"Account X does not exist", self.get("/accountz?acc=X", 400))
        used = json.loads(self.get("/accstatz"))["account_statz"]
        self.assertEqual([one["acc"] for one in used], ["$G"])
        self.assertEqual(len(json.loads(self.get("/accstatz?unused=1"))["account_statz"]), 2)

    def test_subsz_health_metrics(self):
        client = self.client()
        client.send(b"SUB s 1\r\n")
        client.flush()
        page = json.loads(self.get("/subsz"))
        self.assertGreaterEqual(page["num_subscriptions"], 1)
        self.assertEqual((page["total"], page["offset"], page["limit"]), (0, 0, 1024))
        self.assertEqual(json.loads(self.get("/routez"))["server_name"], client.info["server_name"])
        self.assertEqual(json.loads(self.get("/healthz")), {"status": "ok"})
        page = exposition.read(self.get("/metrics").decode())
        self.assertEqual(page["leat_nats_connections"].type, "gauge")
        self.assertGreaterEqual(self.value("/metrics", "nats_varz_connections"), 1)
        self.assertGreater(self.value("/metrics", "nats_varz_mem"), 1 << 20)
        self.get("/nothing", 404)

    def test_silent_connections_do_not_hide_it(self):
        address = ("127.0.0.1", self.http_port)
        for _ in range(SILENT):
            self.addCleanup(socket.create_connection(address, 20).close)
        self.assertEqual(json.loads(self.get("/healthz")), {"status": "ok"})

    def test_there_are_no_others(self):
        self.assertEqual(json.loads(self.get("/varz"))["cluster"], {})
        for page, field, none in (("/routez", "num_routes", 0), ("/leafz", "leafnodes", 0),
                                  ("/gatewayz", "outbound_gateways", {})):
            found = json.loads(self.get(page))
            self.assertEqual(found[field], none)
            self.assertEqual(found["server_id"], json.loads(self.get("/varz"))["server_id"])

    def ask(self, client, subject, request):
        """Asks JetStream, and returns the answer."""
        body = json.dumps(request)
        client.send(f"SUB answer 9\r\nUNSUB 9 1\r\n"
                    f"PUB {subject} answer {len(body)}\r\n{body}\r\n".encode())
        answer = json.loads(client.message()[1])
        self.assertNotIn("error", answer)
        return answer

    def test_jetstream(self):
        client = self.client()
        self.ask(client, "$JS.API.STREAM.CREATE.PAGES", {"name": "PAGES", "subjects": ["pages"]})
        self.addCleanup(self.ask, client, "$JS.API.STREAM.DELETE.PAGES", {})
        self.ask(client, "$JS.API.CONSUMER.CREATE.PAGES.reader",
                 {"stream_name": "PAGES", "config": {"name": "reader", "ack_policy": "explicit"}})
        self.ask(client, "pages", "a record")
        page = json.loads(self.get("/jsz?consumers=true"))
        self.assertEqual((page["streams"], page["consumers"], page["messages"]), (1, 1, 1))
        self.assertEqual(page["total"], len(page["account_details"]))
        self.assertGreater(min(page["config"]["max_memory"], page["config"]["max_storage"]), 0)
        self.assertEqual(page["account_details"][0]["reserved_storage"], 2**64 - 1)
        stream = page["account_details"][0]["stream_detail"][0]
        self.assertEqual((stream["name"], stream["state"]["messages"]), ("PAGES", 1))
        self.assertEqual(stream["consumer_detail"][0]["num_pending"], 1)
        self.assertEqual(self.value("/metrics", "nats_consumer_num_pending",
                                    stream_name="PAGES", consumer_name="reader"), 1)
        asked = "/healthz?account=$G&stream=PAGES"
        self.assertEqual(json.loads(self.get(asked + "&consumer=reader")), {"status": "ok"})
        self.assertEqual(json.loads(self.get(asked + "&consumer=none", 404))["error"],
                         'JetStream consumer "none" not found for stream "PAGES" on account "$G"')
        self.assertEqual(json.loads(self.get("/healthz?stream=PAGES", 400))["status"], "error")
        self.ask(client, "$JS.API.STREAM.CREATE.COPY",
                 {"name": "COPY", "mirror": {"name": "PAGES"}})
        self.addCleanup(self.ask, client, "$JS.API.STREAM.DELETE.COPY", {})
        copy = json.loads(self.get("/jsz?streams=true"))["account_details"][0]["stream_detail"][0]
        self.assertEqual((copy["name"], copy["mirror"]["name"]), ("COPY", "PAGES"))

    def value(self, page, name, **labels):
        """The one sample of that name with these labels."""
        wanted = {(key, str(value)) for key, value in labels.items()}
        found = [value for family in exposition.read(self.get(page).decode()).values()
                 for (series, own), value in family.series.items()
                 if series == name and wanted <= set(own)]
        self.assertEqual(len(found), 1, (name, labels))
        return found[0]

    def test_topics_and_groups(self):
        topic, group = self.topic_name(), 'watch"ers\\\n'
        with raw.Client(self.server.port, timeout_s=30) as client:
            self.assertEqual(client.create_topic(topic, 2, None)[0], 0)
        producer = confluent_kafka.Producer(case.connect(self.server.address))
        for number in range(9):
            producer.produce(topic, b"x", partition=int(number > 1))
        producer.flush(30)
        consumer = confluent_kafka.Consumer({**case.connect(self.server.address),
                                             "group.id": group})
        consumer.commit(offsets=[confluent_kafka.TopicPartition(topic, 0, 1),
                                 confluent_kafka.TopicPartition(topic, 1, 4)], asynchronous=False)
        consumer.close()
        one = {"topic": topic, "partition": 1}
        self.assertEqual(self.value("/metrics", "leat_partition_high_watermark", **one), 7)
        self.assertEqual(self.value("/metrics", "leat_group_lag", group=group, **one), 3)
        self.assertGreater(self.value("/metrics", "leat_partition_size_bytes", **one), 7)
        self.assertGreater(self.value("/metrics", "leat_kafka_requests_total", api="Produce"), 0)
        with raw.Client(self.server.port, timeout_s=30) as client:
            for _ in range(2):
                self.assertEqual(client.create_topic(topic, 1)[0], 36)
            self.assertEqual(client.fetch("nowhere", 0, 0)[0], 3)
        errors = "leat_kafka_errors_total"
        self.assertEqual(self.value("/metrics", errors, api="CreateTopics",
                                    error="TOPIC_ALREADY_EXISTS"), 2)
        self.assertEqual(self.value("/metrics", errors, api="Fetch",
                                    error="UNKNOWN_TOPIC_OR_PARTITION"), 1)
        self.assertGreater(self.value("/metrics", "leat_journal_commit_seconds_count"), 0)
        self.assertEqual(self.value("/metrics", "leat_partitions_offline"), 0)
        page = "/metrics/kafka"
        self.assertEqual(self.value(page, "kafka_topic_partitions", topic=topic), 2)
        self.assertEqual(self.value(page, "kafka_topic_partition_current_offset", **one), 7)
        self.assertEqual(self.value(page, "kafka_topic_partition_oldest_offset", **one), 0)
        self.assertEqual(self.value(page, "kafka_server_brokertopicmetrics_messagesin_total",
                                    topic=topic), 2 + 7)
        for name, sum_of in (("kafka_consumergroup_current_offset_sum", 1 + 4),
                             ("kafka_consumergroup_lag_sum", 1 + 3)):
            self.assertEqual(self.value(page, name, consumergroup=group, topic=topic), sum_of)
        self.assertEqual(self.value(page, "kafka_consumergroup_current_offset",
                                    consumergroup=group, **one), 4)
        self.assertEqual(self.value(page, "kafka_consumergroup_lag", consumergroup=group, **one),
                         3)
        self.assertEqual(self.value(page, "kafka_brokers"), 1)

    def test_who_leaves_is_not_well(self):
        """Last by name: the server is a lame duck afterwards, and is started again."""
        staying = self.client()
        self.assertIn(b"connect_info", staying.line())
        self.server.process.send_signal(signal.SIGUSR2)
        self.assertIn(b'"ldm":true', staying.line())
        answer = json.loads(self.get("/healthz", 503))
        self.assertEqual(answer["status"], "unavailable")
        self.assertIn("draining", answer["error"])
        self.server.restart(kill=True)


class OwnServer(unittest.TestCase):

    def start(self, config=""):
        self.port = leatd.free_port()
        server = leatd.Server(nats=True, config=f'http: "127.0.0.1:{self.port}"\n{config}')
        self.addCleanup(server.close)
        return server.start()

    def get(self, path):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.port}{path}", timeout=30) as page:
            return json.load(page)

    def test_the_first_report_after_a_start_has_the_stored_messages(self):
        server = self.start()
        with jetstream.Client(server.nats_port) as client:
            for number in range(STREAMS):
                client.must(f"STREAM.CREATE.s{number}", {"name": f"s{number}"})
                client.request(f"s{number}", "x")
        server.restart()
        self.assertEqual(self.get("/jsz")["messages"], STREAMS)

    def test_the_answer_to_a_ping_is_no_activity(self):
        server = self.start('ping_interval: "200ms", ping_max: 100000')
        with nats.Client(server.nats_port) as client:
            def is_idle():
                if client.line() == b"PING":
                    client.send(b"PONG\r\n")
                return self.get("/connz")["connections"][0]["idle"] not in ("0s", "1s")
            case.eventually(is_idle, 30)


class Login(unittest.TestCase):
    """The pages for those who may describe the server."""

    def test_other_origins_must_be_listed(self):
        port = leatd.free_port()
        listed = 'monitoring { allowed_origins: ["http://a:81", "https://B.example:443/"] }'
        for config, allowed in (("", []), (listed, ["http://a:81", "https://b.example"])):
            server = leatd.Server(config=f'http: "127.0.0.1:{port}"\n{config}')
            self.addCleanup(server.close)
            server.start()
            client = http.client.HTTPConnection("127.0.0.1", port, timeout=20)
            self.addCleanup(client.close)
            for origin in "http://a:81", "http://a", "https://b.example", "http://b.example":
                client.request("GET", "/varz", headers={"Origin": origin})
                answer = client.getresponse()
                answer.read()
                self.assertEqual(answer.getheader("Access-Control-Allow-Origin"),
                                 origin if origin in allowed else None)
                self.assertIsNone(answer.getheader("Access-Control-Allow-Credentials"))
            server.stop()
            self.assertEqual("".join(server.lines).count("monitoring { allowed_origins }"), 1)

    def test_who_sees_the_server(self):
        port, kafka_port = leatd.free_port(), leatd.free_port()
        server = leatd.Server(listens=False, config=f"""
            listen: "127.0.0.1:{leatd.free_port()}"
            http: "127.0.0.1:{port}"
            monitoring {{ login: true }}
            accounts {{ SYS {{ users: [ {{ user: sys, password: s }} ] }}
                        SHOP {{ users: [ {{ user: zoe, password: z }} ] }} }}
            system_account: SYS
            authorization {{ users: [ {{ user: ann, password: a }}, {{ user: cat, password: c }}
                {{ user: bob, password: b, permissions: {{ publish: ">" }} }} ] }}
            kafka {{ listeners: "SASL_PLAINTEXT://127.0.0.1:{kafka_port}"
                     users {{ root: r }}, super.users: "User:ann;User:root;User:zoe;User:bob"
                     authorizer.class.name: {AUTHORIZER} }}""")
        self.addCleanup(server.close)
        server.start()
        server.intruders.enter("SHOP", kafka_port, "zoe", "z")

        def ask(path, user=None, body=None):
            client = http.client.HTTPConnection("127.0.0.1", port, timeout=20)
            self.addCleanup(client.close)
            words = base64.b64encode(f"{user}:{user[0]}".encode()).decode() if user else ""
            client.request("POST" if body else "GET", path, body,
                           {"Authorization": f"Basic {words}"} if user else {})
            answer = client.getresponse()
            return answer.status, answer.read().decode()
        self.assertEqual(ask("/healthz")[0], 200)
        for path in "/metrics", "/varz", "/connz", "/jsz", "/public_metrics":
            self.assertEqual(ask(path)[0], 401)
            for user, status in (("ann", 200), ("root", 200), ("sys", 200), ("cat", 403),
                                 ("bob", 403), ("zoe", 403)):
                self.assertEqual(ask(path, user)[0], status, (path, user))
        query = '{"sql": "SELECT count(*) > 0 AS n FROM sys.metrics"}'
        self.assertEqual(ask("/api/v1/sql", "ann", query), (200, '{"n":1}\n'))


if __name__ == "__main__":
    unittest.main()
