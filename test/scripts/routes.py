"""The REST Proxy's produce routes, /api/v1/publish, and server-sent events."""
# SPDX-License-Identifier: Apache-2.0
import base64
import contextlib
import http.client
import json
import select
import socket
import time
import unittest
import urllib.parse

import kafka.partitioner.default

from lib import api
from lib import case
from lib import jetstream
from lib import masked
from lib import raw
from lib import sql

TIMEOUT_S = 30 * case.SLOWER
JSON = {"Content-Type": "application/vnd.kafka.json.v2+json"}
EVENT_SOURCE = {"Accept": "text/event-stream"}
BINARY = {"Content-Type": "application/vnd.kafka.binary.v2+json; charset=utf-8"}


def encoded(data):
    return base64.b64encode(data).decode()


class Http:
    """Requests to the port in http_port."""

    def start(self, method, path, body=None, headers=None):
        client = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=TIMEOUT_S)
        self.addCleanup(client.close)
        client.request(method, path, json.dumps(body) if isinstance(body, dict) else body,
                       headers or {})
        response = client.getresponse()
        self.addCleanup(response.close)
        return response

    def send(self, path, body, headers=None):
        """Returns the status and the list of JSON values in the response."""
        response = self.start("POST", path, body, headers)
        return response.status, [json.loads(line) for line in response]

    def follow(self, path, headers=None):
        """Returns an iterator over the events, each as a dict of its fields."""
        response = self.start("GET", path, headers=headers)
        self.assertEqual((response.status, response.getheader("Content-Type")),
                         (200, "text/event-stream"))

        def events():
            event, deadline = {}, time.monotonic() + TIMEOUT_S
            for line in response:
                if time.monotonic() > deadline:  # Heartbeats prevent a timeout of the socket.
                    raise TimeoutError(path)
                name, _, value = line.decode().rstrip("\n").partition(": ")
                if name:
                    event[name] = json.loads(value) if name == "data" else value
                elif event:
                    yield event
                    event = {}
        return events()


def until_id(events, count):
    """Returns the next rows, and the id that follows them."""
    rows = []
    for event in events:
        rows += [event["data"]] if "data" in event and event.get("event") != "progress" else []
        if "id" in event and len(rows) >= count:
            return rows, event["id"]
    raise AssertionError(f"The stream has ended after {rows}.")


class RoutesTest(Http, sql.SqlCase):
    memory = "256m"

    def topic(self, partitions=1, **settings):
        name = self.topic_name()
        with raw.Client(self.server.port) as client:
            self.assertEqual(client.create_topic(name, partitions, settings)[0], 0)
        return name

    def stored(self, topic):
        rows = self.rows("SELECT _partition, _offset, _raw_key IS NULL AS no_key, "
                         "hex(_raw_key) AS k, _raw_value IS NULL AS no_value, hex(_raw_value) AS v "
                         f'FROM "{topic}"')
        return {(row["_partition"], row["_offset"]):
                (None if row["no_key"] else bytes.fromhex(row["k"]),
                 None if row["no_value"] else bytes.fromhex(row["v"])) for row in rows}

    def v2(self, path, records, headers=JSON):
        status, (body,) = self.send(f"/topics/{path}", {"records": records}, headers)
        self.assertEqual(status, 200, body)
        return body["offsets"]

    def test_json_and_binary(self):
        topic = self.topic(3)
        places = self.v2(f"{topic}/partitions/1", [
            {"key": "k", "value": {"a": [1, 'b " \\ c']}}, {"key": None, "value": None},
            {"value": 10**30, "partition": 2}])
        self.assertEqual(places[1],
                         {"partition": 1, "offset": 1, "error_code": None, "error": None})
        self.v2(topic, [{"key": "", "value": encoded(b"\0\xff"), "partition": 0}], BINARY)
        self.assertEqual(self.stored(topic), {
            (1, 0): (b'"k"', b'{"a":[1,"b \\" \\\\ c"]}'), (1, 1): (None, None),
            (2, 0): (None, str(10**30).encode()), (0, 0): (b"", b"\0\xff")})

    def test_many_records_keep_their_order_and_kafkas_partitions(self):
        topic = self.topic(5, **{"max.message.bytes": "4000"})
        pairs = [(str(i % 50).encode(), b"%0100d" % i) for i in range(1000)]
        pairs[7] = (b"7", bytes(5000))
        places = self.v2(topic, [{"key": encoded(key), "value": encoded(value)}
                                 for key, value in pairs], BINARY)
        self.assertEqual((places.pop(7)["error_code"], pairs.pop(7)[0]), (50002, b"7"))
        wanted, ends = [], [0] * 5
        for key, _ in pairs:
            partition = (kafka.partitioner.default.murmur2(key) & 0x7FFFFFFF) % 5
            wanted.append((partition, ends[partition]))
            ends[partition] += 1
        self.assertEqual([(place["partition"], place["offset"]) for place in places], wanted)
        self.assertEqual(self.stored(topic), dict(zip(wanted, pairs, strict=True)))

    def test_a_bad_request_of_version_2_writes_nothing(self):
        topic = self.topic()
        good = {"value": "YQ=="}
        for path, body, headers, status, code in (
                (topic, {"records": [good, {"value": "?"}]}, BINARY, 400, 400),
                (topic, {"records": [good, {"vaule": 1}]}, JSON, 400, 400),
                (topic, {"records": [good, {"partition": 1}]}, JSON, 404, 40402),
                (topic, {"records": []}, JSON, 422, 422),
                (topic, {"records": [{}] * 100001}, JSON, 422, 422),
                (topic, '{"records": [{}]', JSON, 422, 422),
                (topic, {"records": [good]}, {"Content-Type": "application/vnd.kafka.avro.v2+json"},
                 415, 415),
                (f"{topic}/partitions/1", {"records": [good]}, JSON, 404, 40402),
                (f"{topic}/other", {"records": [good]}, JSON, 404, 404),
                ("absent", {"records": [good]}, JSON, 404, 40401)):
            found, (error,) = self.send(f"/topics/{path}", body, headers)
            self.assertEqual((found, error["error_code"]), (status, code), error)
        self.assertEqual(self.stored(topic), {})

    def test_version_3_reports_each_record(self):
        topic = self.topic(2)
        cluster = json.load(self.start("GET", "/v3/clusters"))["data"][0]["cluster_id"]
        with api.Client(self.server.port) as client:
            self.assertEqual(cluster, client.ask("Metadata", 12, topics=[])["cluster_id"])
        records = [
            {"partition_id": 1, "timestamp": "2026-02-05T20:14:42.5+01:00",
             "headers": [{"name": "h", "value": encoded(b"1")}, {"name": "none"}],
             "key": {"type": "STRING", "data": "é"}, "value": {"type": "JSON", "data": [1, 2]}},
            {"value": {"type": "BINARY", "data": 1}}, {"value": {"schema_id": 1, "data": 1}},
            {"partition_id": 2}, {"partition_id": 1, "value": {"type": "BINARY"}}]
        status, reports = self.send(f"/v3/clusters/{cluster}/topics/{topic}/records",
                                    "\n".join(map(json.dumps, records)) + "\n")
        self.assertEqual((status, [report["error_code"] for report in reports]),
                         (200, [200, 400, 400, 400, 200]))
        self.assertEqual(reports[0], {
            "error_code": 200, "cluster_id": cluster, "topic_name": topic, "partition_id": 1,
            "offset": 0, "timestamp": "2026-02-05T19:14:42.500Z",
            "key": {"type": "STRING", "size": 2}, "value": {"type": "JSON", "size": 5}})
        self.assertEqual(self.stored(topic),
                         {(1, 0): ("é".encode(), b"[1,2]"), (1, 1): (None, None)})
        self.assertEqual(self.rows(f'SELECT _timestamp, _headers FROM "{topic}" WHERE _offset = 0'),
                         [{"_timestamp": 1770318882500, "_headers": '{"h":"1","none":null}'}])

    def test_an_unsupported_route_names_the_supported_ones(self):
        status, (error,) = self.send(f"/v3/clusters/c/topics/{self.topic()}/records:batch",
                                     {"entries": []})
        self.assertEqual((status, error["error_code"]), (404, 404))
        self.assertRegex(error["message"], "not supported.*/v3/clusters/ID/topics/TOPIC/records")

    def test_json_keys_keep_their_spelling(self):
        topic, keys = self.topic(), [b'"\\u00e9"', '"é"'.encode(), b"1.0", b"1.00"]
        body = b'{"records": [%s]}' % b",".join(b'{"key": %s}' % key for key in keys)
        self.assertEqual(self.send(f"/topics/{topic}", body, JSON)[0], 200)
        self.assertEqual(self.stored(topic), {(0, i): (key, None) for i, key in enumerate(keys)})

    def test_events_of_a_topic_resume_after_their_id(self):
        topic = self.topic(2)
        self.v2(topic, [{"value": {"n": 1}}])
        new = self.follow(f"/api/v1/events?topic={topic}")
        self.assertEqual(next(new).keys(), {"id"})
        # Some browsers ignore the id of an event without data.
        browser = self.follow(f"/api/v1/events?topic={topic}", EVENT_SOURCE)
        self.assertEqual(next(browser).keys(), {"event", "data", "id"})
        path = f"/api/v1/events?topic={topic}&from=start&where={urllib.parse.quote('n <> 3')}"
        rows, position = until_id(self.follow(path), 1)
        self.assertEqual([row["n"] for row in rows], [1])
        self.v2(topic, [{"value": {"n": n}} for n in (2, 3, 4)])
        self.assertEqual([row["n"] for row in until_id(new, 3)[0]], [2, 3, 4])
        resumed = self.follow(path, {"Last-Event-ID": position})
        self.assertEqual([row["n"] for row in until_id(resumed, 2)[0]], [2, 4])
        with raw.Client(self.server.port) as client:
            client.delete_topic(topic)
        self.assertEqual(list(resumed)[-1]["event"], "error")
        for query in ("", "topic=absent", "topic=a%22b", f"topic={self.topic()}&from=1",
                      f"topic={self.topic()}&after=x%27"):
            self.assertEqual(self.start("GET", f"/api/v1/events?{query}").status, 400, query)

    def test_events_of_thousands_of_partitions_resume(self):
        topic = self.topic(4500)
        path = f"/api/v1/events?topic={topic}"
        _, position = until_id(self.follow(path), 0)
        self.assertGreater(len(position), 8192)
        self.v2(topic, [{"value": {"n": 1}, "partition": 4499}])
        header = {"Last-Event-ID": position}
        for query, headers in (("", header), (f"&after={position}", {}),
                               (f"&after={position}", header)):
            (row,), _ = until_id(self.follow(path + query, headers), 1)
            self.assertEqual((row["_partition"], row["n"]), (4499, 1))
        for target, headers in ((f"{path}&where={position}", {}), (path, {"Other": position}),
                                (path, {"Last-Event-ID": "0" * 65536}), ("/varz", header),
                                (f"/connz?after={position}", {})):
            self.assertEqual(self.start("GET", target, None, headers).status, 431, target[:60])

    def test_events_of_a_subject_are_whole(self):
        events = self.follow("/api/v1/events/nats?subject=site.%3E")
        with jetstream.Client(self.server.nats_port) as client:
            client.publish("site.a", b"\xff", [("A", "1"), ("A", "2")], "back")
            client.send(b"".join(client.encode("site.b", b"%d\n" % i) for i in range(2000)))
            client.publish("site.c", b"x" * 100000)
            client.flush()
        self.assertEqual(next(events)["data"], {
            "subject": "site.a", "reply": "back", "headers": [["A", "1"], ["A", "2"]],
            "data": {"base64": "/w=="}})
        self.assertEqual([next(events)["data"]["data"] for _ in range(2001)],
                         [f"{i}\n" for i in range(2000)] + ["x" * 100000])
        self.assertEqual(self.send("/api/v1/publish/nats?subject=site.d", "last")[0], 200)
        self.assertEqual(next(events)["data"], {"subject": "site.d", "data": "last"})

    def test_a_slow_reader_of_a_subject_gets_an_error_instead_of_a_gap(self):
        events = self.follow("/api/v1/events/nats?subject=flood")
        with jetstream.Client(self.server.nats_port) as client:
            for i in range(60):
                client.publish("flood", b"%0500000d" % i)
                client.flush()
        # A slow server would otherwise find that the reader keeps up.
        case.eventually(lambda: b'"flood"' not in self.start("GET", "/connz?subs=1").read(),
                        TIMEOUT_S, 0.1)
        *messages, last = events
        self.assertEqual(last,
                         {"event": "error", "data": {"error": "The client reads too slowly."}})
        self.assertEqual([int(each["data"]["data"][-9:]) for each in messages],
                         list(range(len(messages))))


class BrowserTest(Http, sql.SqlCase):
    memory = "256m"
    settings = 'console { event_origins: ["http://app:81"] }\nmonitoring { allowed_origins: "*" }'

    def test_only_listed_origins_read_events(self):
        def shared(method, path, origin):
            response = self.start(method, path, None, {"Origin": origin} | EVENT_SOURCE)
            self.assertIsNone(response.getheader("Access-Control-Allow-Credentials"))
            return response.status, response.getheader("Access-Control-Allow-Origin")

        with raw.Client(self.server.port) as client:
            client.create_topic("shared")
        for path in "/api/v1/events?topic=shared", "/api/v1/events/nats?subject=a":
            for method, refusal in ("GET", 200), ("OPTIONS", 405):
                self.assertEqual(shared(method, path, "http://app:81"), (200, "http://app:81"))
                self.assertEqual(shared(method, path, "http://app"), (refusal, None))
        self.assertEqual(shared("GET", "/api/v1/events", "http://app:81"), (400, "http://app:81"))
        self.assertEqual(shared("GET", "/v3/clusters", "http://app:81"), (200, None))
        for path in "/api/v1/sql", "/api/v1/subscribe?subject=a", "/api/v1/publish?topic=shared":
            self.assertEqual(shared("POST", path, "http://app:81"), (403, None))
            self.assertEqual(shared("OPTIONS", path, "http://app:81"), (405, None))
        case.eventually(lambda: "console { event_origins }" in "".join(self.server.lines),
                        TIMEOUT_S, 0.1)


class LimitsTest(Http, sql.SqlCase):
    memory = "256m"

    def test_a_temporary_failure_lets_an_event_source_reconnect(self):
        with raw.Client(self.server.port) as client:
            client.create_topic("busy")
        for path, count, words in (
                ("/api/v1/events?topic=busy", 128, "Too many subscriptions"),
                ("/api/v1/events/nats?subject=a", 32, "too many open subscriptions")):
            for _ in range(count):
                self.assertEqual(self.start("GET", path).status, 200)
            self.assertEqual(self.start("GET", path).status, 503)
            (event,) = self.follow(path, EVENT_SOURCE)
            self.assertEqual((set(event), event["event"]), ({"event", "data"}, "error"))
            self.assertIn(words, event["data"]["error"]["message"])
            self.assertEqual(self.start("GET", path.partition("?")[0], None, EVENT_SOURCE).status,
                             400)


class MemoryTest(Http, sql.SqlCase):
    memory = "64m"

    def test_an_accepted_request_leaves_memory_for_its_batches_and_replicas(self):
        with raw.Client(self.server.port) as client:
            client.create_topic("limit")
        statuses = []
        for count in range(130, 0, -2):  # until the three largest that fit have been written
            response = self.start("POST", "/topics/limit",
                                  {"records": [{"value": "x" * 100000}] * count}, JSON)
            statuses.append(response.status)
            if response.status == 200:
                self.assertEqual({each["error"] for each in json.load(response)["offsets"]}, {None})
            if statuses.count(200) == 3:
                break
        self.assertEqual(set(statuses), {200, 503})

    def test_large_requests_do_not_wait_for_each_others_memory(self):
        with raw.Client(self.server.port) as client:
            client.create_topic("large")
        body = json.dumps({"records": [{"value": "x" * 100000}] * 90}).encode()
        for framing, data in (
                (b"Content-Length: %d" % len(body), body),
                (b"Transfer-Encoding: chunked", b"%x\r\n%s\r\n0\r\n\r\n" % (len(body), body))):
            head = (b"POST /topics/large HTTP/1.1\r\nHost: localhost\r\nContent-Type: %s\r\n"
                    b"%s\r\n\r\n" % (JSON["Content-Type"].encode(), framing))
            with self.subTest(framing), contextlib.ExitStack() as stack:
                clients = [stack.enter_context(socket.create_connection(
                    ("127.0.0.1", self.http_port), TIMEOUT_S)) for _ in range(10)]
                request = memoryview(head + data)[:-1]
                for at in range(0, len(request), 1 << 20):
                    for client in clients:
                        client.sendall(request[at:at + (1 << 20)])
                # No request is complete, and the memory cannot hold them all.
                self.assertTrue(select.select(clients, [], [], TIMEOUT_S)[0])
                self.assertEqual(self.start("GET", "/healthz").status, 200)
                for client in clients:
                    client.sendall(data[-1:])
                    self.assertIn(client.recv(12, socket.MSG_WAITALL)[9:], (b"200", b"503"))
        # The memory has been released.
        status, (answer,) = self.send("/topics/large", {"records": [{"value": "x" * 100000}] * 30},
                                      JSON)
        self.assertEqual((status, {each["error"] for each in answer["offsets"]}), (200, {None}))


class GuardsTest(Http, masked.MaskedCase):
    ana = {"Authorization": "Basic " + encoded(b"ana:ana")}

    def setUp(self):
        self.http_port = int(self.http.rpartition(":")[2])

    def writes(self, topic, headers, value="x"):
        """Returns the status of each route that writes."""
        return [self.start("POST", path, body, headers | JSON).status for path, body in (
            (f"/api/v1/publish?topic={topic}", value),
            (f"/topics/{topic}", {"records": [{"value": value}]}),
            (f"/v3/clusters/c/topics/{topic}/records", {"value": {"type": "JSON", "data": value}}))]

    def test_logins_acls_and_quotas(self):
        self.leat("topic", "create", "guarded")
        self.assertEqual(self.writes("guarded", {}), [401] * 3)
        self.assertEqual(self.writes("guarded", self.ana) + self.writes("absent", self.ana),
                         [403] * 6)
        self.assertEqual(self.start("GET", "/api/v1/events?topic=guarded").status, 401)
        self.assertEqual(self.start("GET", "/api/v1/events/nats?subject=a").status, 401)
        self.leat("acl", "allow", "ana", "write", "guarded")
        self.assertEqual(self.writes("guarded", self.ana), [200] * 3)
        self.assertEqual(self.start("GET", "/api/v1/events?topic=guarded", None, self.ana).status,
                         403)
        self.leat("quota", "set", "user:ana", "producer_byte_rate=10")
        self.assertEqual(self.writes("guarded", self.ana, "x" * 1000), [200, 429, 429])
        refused = self.start("POST", "/api/v1/publish?topic=guarded", "x", self.ana)
        self.assertGreater(int(refused.getheader("Retry-After")), 0)

    def test_events_are_masked(self):
        self.leat("topic", "create", "cards")
        self.mask("cards", "card=null")
        events = self.follow("/api/v1/events/nats?subject=%3E", self.ana)
        self.leat("produce", "cards", '{"card":"secret","n":1}')
        (row,), _ = until_id(self.follow("/api/v1/events?topic=cards&from=start", self.ana), 1)
        self.assertEqual(row["n"], 1)
        self.assertNotIn("secret", json.dumps(row))
        self.assertEqual(self.send("/api/v1/publish/nats?subject=last", "", self.ana)[0], 200)
        self.assertEqual(next(events)["data"]["subject"], "last")


if __name__ == "__main__":
    unittest.main()
