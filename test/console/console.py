#!/usr/bin/env python3
"""The console in Chromium, on a real server with records from Kafka and NATS clients."""
# SPDX-License-Identifier: Apache-2.0
import base64
import hashlib
import json
import os
import pathlib
import subprocess
import threading
import time
import unittest
import urllib.error
import urllib.request

import confluent_kafka
from confluent_kafka.admin import AdminClient
from confluent_kafka.admin import NewTopic

from lib import command
from lib import flex
from lib import jetstream
from lib import leatd
from lib import nats

FOLDER = pathlib.Path(__file__).resolve().parent
TASKS_S = 400 * leatd.SLOWER
# The idle test clients do not respond to PING, hence the long ping_interval.
CONFIG = 'kafka {{ {kafka} }}\nhttp: "127.0.0.1:{port}"\nping_interval: "1h"\n{more}'
# Content that a careless page or spreadsheet would execute.
NASTY = '<img src=x onerror="window.hacked=1">'


# Anonymous clients are super users; ACLs apply to everyone else.
GUARD = ("authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
         'super.users: "User:ANONYMOUS"')


def serve(test, more="", kafka=""):
    """Starts a server with HTTP; returns it and its URL."""
    port = leatd.free_port()
    server = leatd.Server(config=CONFIG.format(port=port, more=more, kafka=kafka), nats=True)
    test.addCleanup(server.close)
    server.start()
    return server, f"http://127.0.0.1:{port}/"


def status(url, body=None, **headers):
    """Sends a request and returns the HTTP status."""
    request = urllib.request.Request(url, data=body, headers=headers)
    try:
        with urllib.request.urlopen(request, timeout=30) as answer:
            return answer.status
    except urllib.error.HTTPError as error:
        return error.code


def fill(server):
    """Writes orders over both protocols and lets a group read some. Returns the open clients."""
    broker = {"bootstrap.servers": server.address}
    topics = [NewTopic("orders", 3, 1, config={"nats.subjects": "orders.>"}),
              NewTopic("clickstream", 2, 1)]
    admin = AdminClient(broker)  # keep a reference: destroying it cancels its calls
    for made in admin.create_topics(topics).values():
        made.result(30)
    producer = confluent_kafka.Producer(broker | {"client.id": "shop"})
    for number in range(300):
        order = {"order": f"o-{number}", "status": ("paid", "placed", "failed")[number % 3],
                 "total": number * 10.5, "items": [{"sku": "BK-2210", "count": 1}]}
        # Spread over an hour, at an increasing rate.
        time_ms = int(time.time() * 1000) - (300 - number) ** 2 * 40
        producer.produce("orders", json.dumps(order), key=f"c-{number % 20}", timestamp=time_ms,
                         headers={"trace-id": f"t{number}"})
        producer.produce("clickstream", NASTY, key=NASTY)
    assert producer.flush(30) == 0
    with nats.Client(server.nats_port) as client:
        for number in range(20):
            text = json.dumps({"order": f"n-{number}", "status": "paid", "total": 5}).encode()
            client.send(b"PUB orders.eu.paid %d\r\n%s\r\n" % (len(text), text))
        client.flush()
    consumer = confluent_kafka.Consumer(broker | {
        "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe(["orders"])
    assert len(consumer.consume(50, 30)) == 50
    consumer.commit(offsets=[confluent_kafka.TopicPartition("orders", partition, 20)
                             for partition in range(3)], asynchronous=False)
    consumer.close()
    return producer, nats.Client(server.nats_port, name="till")


def add_viewer(server):
    """Creates a user and an ACL that lets it read orders."""
    for words, text in ((("user", "create", "viewer"), "secret\n"),
                        (("acl", "allow", "viewer", "read", "orders"), "")):
        done = command.run(server.address, *words, stdin=text)
        assert done.code == command.OK, done


def fill_buckets(port):
    """Creates a key with a history and an object in two chunks, as NATS clients do."""
    content = bytes(range(256)) * 400
    digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode()
    about = {"name": "notes.bin", "bucket": "files", "nuid": "N1", "size": len(content),
             "chunks": 2, "digest": f"SHA-256={digest}"}
    name = base64.urlsafe_b64encode(b"notes.bin").decode()
    with jetstream.Client(port) as client:
        client.must("STREAM.CREATE.KV_prices", {
            "name": "KV_prices", "subjects": ["$KV.prices.>"], "max_msgs_per_subject": 5,
            "allow_rollup_hdrs": True, "deny_delete": True, "allow_direct": True})
        client.must("STREAM.CREATE.OBJ_files", {
            "name": "OBJ_files", "subjects": ["$O.files.C.>", "$O.files.M.>"],
            "allow_rollup_hdrs": True})
        client.must("STREAM.CREATE.letters", {"name": "letters", "subjects": ["letters.>"]})
        for price in (b"3", b"4"):
            client.request("$KV.prices.apple", price)
        client.request("$O.files.C.N1", content[:65536])
        client.request("$O.files.C.N1", content[65536:])
        client.request(f"$O.files.M.{name}", json.dumps(about), [("Nats-Rollup", "sub")])


AVRO = {"type": "record", "name": "r", "fields": [{"name": "name", "type": "string"}]}
ODD = b'{"id":9007199254740993,"u":18446744073709551615,"file":"\xe2\x80\xaeevil\\u001b"}\r\n'


def register(url, subject, **schema):
    """Registers a schema and returns the prefix that identifies it in a value."""
    request = urllib.request.Request(f"{url}subjects/{subject}/versions",
                                     json.dumps(schema).encode(),
                                     {"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=30) as answer:
        return b"\0" + json.load(answer)["id"].to_bytes(4, "big")


def fill_times(server, url):
    """A record in Avro and one in Protobuf, with dates and timestamps."""
    def logical(name, kind="long"):
        return {"type": kind, "logicalType": name}
    types = {"day": logical("date", "int"), "plain": "int",
             "early": ["null", logical("timestamp-micros")],
             "local": logical("local-timestamp-nanos"),
             "list": {"type": "array", "items": logical("timestamp-millis")}}
    avro = register(url, "times-value", schema=json.dumps(
        AVRO | {"fields": [{"name": name, "type": kind} for name, kind in types.items()]}))
    protobuf = register(url, "stamps", schemaType="PROTOBUF", schema=(
        'syntax = "proto3"; import "google/protobuf/timestamp.proto";'
        "message M { google.protobuf.Timestamp at = 1; }"))
    producer = confluent_kafka.Producer({"bootstrap.servers": server.address})
    producer.produce("times", avro + bytes.fromhex("9ac502 9ac502 0201 0a 020600"), partition=0)
    producer.produce("times", protobuf + bytes.fromhex("00 0a02 0807"), partition=0)
    assert producer.flush(30) == 0


def fill_odd(server, url):
    """Writes records that JavaScript strings cannot preserve; returns the first one."""
    value = register(url, "odd-value", schema=json.dumps(AVRO)) + b"\x08Oslo"
    broker = {"bootstrap.servers": server.address}
    admin = AdminClient(broker)
    admin.create_topics([NewTopic("odd", 5, 1)])["odd"].result(30)
    encoded = {"key": (42).to_bytes(8, "big"), "value": value, "partition": 4,
               "headers": [("trace", b"\xff\n"), ("none", None)]}
    producer = confluent_kafka.Producer(broker)
    producer.produce("odd", **encoded)
    producer.produce("odd", ODD, key="\x1b'k", partition=1)
    producer.produce("odd", '{"id":9007199254740992,"u":18446744073709551614}', partition=1)
    assert producer.flush(30) == 0
    return encoded


def fill_zones(server, count):
    """Creates many topics whose names sort after the others."""
    admin = AdminClient({"bootstrap.servers": server.address})
    for made in admin.create_topics([NewTopic(f"zone.{i}", 1, 1) for i in range(count)]).values():
        made.result(30)


def click(producer, stop):
    """Produces clickstream records continuously."""
    while not stop.wait(0.02):
        producer.produce("clickstream", NASTY)
        producer.poll(0)
    producer.flush(30)


class Console(unittest.TestCase):
    def test_tasks(self):
        server, url = serve(self, kafka=GUARD)
        producer, client = fill(server)
        add_viewer(server)
        fill_buckets(server.nats_port)
        shots = os.environ.get("LEAT_SHOTS", "")  # directory for the manual's screenshots
        if not shots and not leatd.IS_FOUNDED:  # A cluster needs minutes to create them.
            fill_zones(server, 2000)
        self.addCleanup(client.close)
        stop = threading.Event()
        clicks = threading.Thread(target=click, args=(producer, stop))
        clicks.start()
        self.addCleanup(clicks.join)
        self.addCleanup(stop.set)
        done = subprocess.run(["node", FOLDER / "tasks.mjs", url, str(leatd.SLOWER), shots],
                              capture_output=True, text=True, timeout=TASKS_S, check=False)
        self.assertEqual((done.returncode, done.stdout), (0, "fine\n"), done.stderr)

    def browse(self, url, tasks):
        done = subprocess.run(["node", FOLDER / "tasks.mjs", url, str(leatd.SLOWER)],
                              env=os.environ | {"LEAT_TASKS": tasks},
                              capture_output=True, text=True, timeout=TASKS_S, check=False)
        self.assertEqual((done.returncode, done.stdout), (0, "fine\n"), done.stderr)

    def test_dates(self):
        server, url = serve(self)
        fill_times(server, url)
        self.browse(url, "dates")

    def test_stored_bytes(self):
        """Resend, Hex, Download and Copy use the stored bytes, and no integer is rounded."""
        server, url = serve(self)
        sent = fill_odd(server, url)
        self.browse(url, "storedBytes,largeIntegers")
        consumer = confluent_kafka.Consumer({"bootstrap.servers": server.address, "group.id": "g"})
        self.addCleanup(consumer.close)
        consumer.assign([confluent_kafka.TopicPartition("odd", 4, 1)])
        resent = consumer.poll(30 * leatd.SLOWER)
        self.assertEqual({name: getattr(resent, name)() for name in sent}, sent)
        for wrong in ("partition=5", "partition=-1", "hex_headers=6", "hex_headers=61:6x,"):
            self.assertEqual(status(f"{url}api/v1/publish?topic=odd&{wrong}", b"x"), 400, wrong)

    def test_buckets(self):
        """NATS clients see the puts and deletes made through the console."""
        server, url = serve(self)
        fill_buckets(server.nats_port)
        publish = url + "api/v1/publish?topic=KV_prices"
        self.assertEqual(status(publish + "&key=pear", b"7"), 200)
        self.assertEqual(status(publish + "&key=apple&delete=1", b""), 200)
        self.assertEqual(status(publish + "&key=plum&delete=true", b"7"), 200)
        self.assertEqual(status(publish + "&key=pear&delete=yes", b""), 400)
        self.assertEqual(status(url + "api/v1/publish/nats?subject=a&wait=yes", b""), 400)
        self.assertEqual(status(publish + "&key=two%20words", b"7"), 400)
        self.assertEqual(status(publish, b"7"), 400, "a key is needed")
        with jetstream.Client(server.nats_port) as client:
            get = "$JS.API.DIRECT.GET.KV_prices.$KV.prices."
            self.assertEqual(client.request(get + "pear").data, b"7")
            for key in "apple", "plum":
                self.assertEqual(client.request(get + key).header("KV-Operation"), "DEL")

    def test_reasons(self):
        """The console gives the same explanations as leat, word for word."""
        server, url = serve(self)
        fill(server)[1].close()
        with flex.Client(server.port, client_id="worker") as client:
            beat = client.heartbeat("modern", "m", 0, topics=["orders"], owned={},
                                    rebalance_ms=60000)
            self.assertEqual(beat["code"], 0, beat)
            for group in ("billing", "modern"):
                why = f"{url}api/v1/groups/why?group={group}&watch=500"
                with urllib.request.urlopen(why, timeout=30) as answer:
                    found = json.load(answer)
                done = command.run(server.address, "group", "why", group, "--watch", "500ms",
                                   "--format", "json")
                expected = json.loads(done.out)
                for name in ("reason", "stuck", "lag", "what", "fix"):
                    self.assertEqual(found[name], expected[name], group)
            query = b'{"sql": "select members from sys.groups where name = \'modern\'"}'
            with urllib.request.urlopen(url + "api/v1/sql", query, timeout=30) as answer:
                self.assertEqual(json.load(answer), {"members": 1})
        with jetstream.Client(server.nats_port) as client:
            client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
            client.must("CONSUMER.CREATE.S.c", {"stream_name": "S", "config": {"name": "c"}})
            client.request("s", b"x")
            told = client.must("CONSUMER.WHY.S.c")
        with urllib.request.urlopen(url + "api/v1/groups/why?type=jetstream&group=S/c") as answer:
            self.assertEqual(json.load(answer), told)

    def test_logins(self):
        """NATS users can log in to the console, even if the Kafka listener is disabled."""
        port, nats_port = leatd.free_port(), leatd.free_port()
        server = leatd.Server(listens=False, config=f"""
            kafka {{ listen: none }}\nlisten: "127.0.0.1:{nats_port}"
            http: "127.0.0.1:{port}"
            accounts {{ ELSE {{ users: [ {{ user: zoe, password: s }} ] }} }}
            authorization {{ users: [
                {{ user: ann, password: s }}
                {{ user: bob, password: s, permissions: {{ subscribe: ["kafka.*.*", "o.>"] }} }}
                {{ user: cat, password: s, permissions: {{ subscribe: "o.>" }} }}
                {{ user: dan, password: s, permissions: {{
                    subscribe: {{ allow: ">", deny: "o.secret" }} }} }} ] }}""")
        self.addCleanup(server.close)
        server.start()
        with jetstream.Client(nats_port, user="ann", **{"pass": "s"}) as client:
            client.must("STREAM.CREATE.O", {"name": "O", "subjects": ["o.>"]})

        url = f"http://127.0.0.1:{port}/api/v1/sql"

        def ask(user, query):
            login = {"Authorization": "Basic " + base64.b64encode(user + b":s").decode()}
            request = urllib.request.Request(url, json.dumps({"sql": query}).encode(), login)
            try:
                with urllib.request.urlopen(request, timeout=30) as answer:
                    return answer.status, answer.read().decode()
            except urllib.error.HTTPError as error:
                return error.code, error.read().decode()

        read = "SELECT count(*) AS n FROM O"
        names = "SELECT name FROM sys.topics WHERE name NOT GLOB '__*'"  # such as the audit log
        self.assertEqual(status(url, b'{"sql": "select 1"}'), 401)
        self.assertEqual(ask(b"eve", "SELECT 1")[0], 401)
        self.assertEqual(ask(b"zoe", names), (200, ""), "another account")
        self.assertIn("There is no topic O", ask(b"zoe", read)[1])
        for user in b"ann", b"bob":
            self.assertEqual(ask(user, read), (200, '{"n":0}\n'))
            self.assertIn("O", ask(user, names)[1])
        for user, subject in ((b"cat", "kafka.O.*"), (b"dan", "o.>")):
            code, words = ask(user, read)
            self.assertEqual(code, 403)
            self.assertIn(f"requires permission to subscribe to {subject}.", words)
            self.assertEqual(ask(user, names), (200, ""))
            self.assertEqual(ask(user, "SELECT * FROM sys.users"), (200, ""))

    def test_rights(self):
        """ACLs apply to the console too, and a console visitor does not count as a client."""
        _, url = serve(self, kafka=GUARD.replace("ANONYMOUS", "admin"))
        for path in ("connections/disconnect?id=nats-1", "topics/create?topic=t",
                     "topics/delete?topic=t", "buckets/create?bucket=b&holds=keys",
                     "objects?bucket=b&part=N1", "objects?bucket=b&purge=N1"):
            self.assertEqual(status(f"{url}api/v1/{path}", b""), 403, path)
        for why in ("acls/why?user=ann&operation=read&kind=topic&name=t", "groups/why?group=g"):
            self.assertEqual(status(f"{url}api/v1/{why}"), 403)
        _, url = serve(self)
        query = b'{"sql": "select count(*) as n from sys.connections"}'
        with urllib.request.urlopen(url + "api/v1/sql", query, timeout=30) as answer:
            self.assertEqual(json.load(answer), {"n": 0})

    def test_accounts(self):
        """The console can change only the resources of the user's own account."""
        port, kafka_port, nats_port = (leatd.free_port() for _ in range(3))
        server = leatd.Server(listens=False, config=f"""
            listen: "127.0.0.1:{nats_port}"\nhttp: "127.0.0.1:{port}"
            accounts {{ SHOP {{ jetstream: enabled, users: [ {{ user: ann, password: a }} ] }}
                        BANK {{ users: [ {{ user: bob, password: b }} ] }} }}
            kafka {{ listeners: "SASL_PLAINTEXT://127.0.0.1:{kafka_port}"
                     sasl.enabled.mechanisms: PLAIN, users {{ root: r }} }}""")
        self.addCleanup(server.close)
        server.start()

        def ask(user, path, body=b""):
            login = base64.b64encode(f"{user}:{user[0]}".encode()).decode()
            return status(f"http://127.0.0.1:{port}/api/v1/{path}", body,
                          Authorization=f"Basic {login}")
        users = "ann", "bob", "root"
        for user in users:
            self.assertEqual(ask(user, "topics/create?topic=my.topic&partitions=1"), 200, user)
            self.assertEqual(ask(user, "topics/create?topic=my.topic"), 409, user)
            self.assertEqual(ask(user, "publish?topic=my.topic", user.encode()), 200, user)
            self.assertEqual(ask(user, "groups/offsets?group=g&topic=my.topic", b"0 1"), 200, user)
        for user in users:
            settings = {"bootstrap.servers": f"127.0.0.1:{kafka_port}", "group.id": "g",
                        "security.protocol": "sasl_plaintext", "sasl.mechanisms": "PLAIN",
                        "sasl.username": user, "sasl.password": user[0]}
            consumer = confluent_kafka.Consumer(settings)
            place = confluent_kafka.TopicPartition("my.topic", 0)
            self.assertEqual(consumer.committed([place], 30)[0].offset, 1)
            consumer.assign([confluent_kafka.TopicPartition("my.topic", 0, 0)])
            self.assertEqual(consumer.poll(30).value(), user.encode())
            consumer.close()
            self.assertEqual(ask(user, "groups/why?group=g&watch=0", None), 200, user)
        self.assertEqual(ask("ann", "buckets/create?bucket=b&holds=keys"), 200)
        self.assertEqual(ask("ann", "publish?topic=KV_b&key=k", b"7"), 200)
        with jetstream.Client(nats_port, user="ann", **{"pass": "a"}) as client:
            self.assertEqual(client.request("$JS.API.DIRECT.GET.KV_b.$KV.b.k").data, b"7")
            sid = client.subscribe("hello")
            client.flush()
            self.assertEqual(ask("bob", "publish/nats?subject=hello", b"bob"), 200)
            self.assertEqual(ask("ann", "publish/nats?subject=hello", b"ann"), 200)
            self.assertEqual(client.next(sid).data, b"ann")
        self.assertEqual(ask("bob", "publish?topic=KV_b&key=k", b"8"), 404)
        self.assertEqual(ask("ann", "connections/disconnect?id=nats-1"), 403)
        self.assertEqual(ask("ann", "topics/delete?topic=my.topic"), 200)
        self.assertEqual(ask("ann", "topics/delete?topic=my.topic"), 404)
        self.assertEqual(ask("bob", "publish?topic=my.topic", b"x"), 200)

    def test_anonymous_kafka_clients_do_not_act_as_nats_clients(self):
        _, url = serve(self, "authorization { user: ann, password: a }", "anonymous: true")
        ann = {"Authorization": "Basic " + base64.b64encode(b"ann:a").decode()}
        self.assertEqual(status(f"{url}api/v1/topics/create?topic=t", b""), 200)
        for path in ("publish/nats?subject=s", "buckets/create?bucket=b&holds=objects",
                     "objects?bucket=b&part=p"):
            self.assertEqual(status(f"{url}api/v1/{path}", b"x"), 403, path)
            self.assertEqual(status(f"{url}api/v1/{path}", b"x", **ann), 200, path)

    def test_audit(self):
        """The audit log records each change and each denial, with user, address and operation."""
        server, url = serve(self, kafka=GUARD + "\nleat.audit.log: true")
        add_viewer(server)
        viewer = {"Authorization": "Basic " + base64.b64encode(b"viewer:secret").decode()}
        acts = [("topics/create?topic=t%2E1&partitions=1", "create", "topic", "t.1"),
                ("publish?topic=t.1&key=secret", "write", "topic", "t.1"),
                ("groups/offsets?group=g&topic=t.1", "alter", "group", "g"),
                ("publish/nats?subject=s", "write", "subject", "s"),
                ("buckets/create?bucket=b&holds=objects", "create", "bucket", "b"),
                ("objects?bucket=b&part=N1", "write", "bucket", "b"),
                ("topics/delete?topic=t.1", "delete", "topic", "t.1")]
        expected = []
        for path, operation, resource, name in acts:
            body = b"0 1" if "offsets" in path else b"content"
            for headers, what in ((viewer, "refusal"), ({}, "change")):
                # users without ACLs may publish to subjects that are not bound to a topic
                code = 200 if "nats" in path or what == "change" else 403
                self.assertEqual(status(f"{url}api/v1/{path}", body, **headers), code, path)
                expected.append(("change" if code == 200 else "refusal", operation, resource, name,
                                 "User:viewer" if headers else "User:ANONYMOUS"))
        self.assertEqual(status(f"{url}api/v1/connections/disconnect?id=nats-1", b"", **viewer),
                         403)
        expected.append(("refusal", "delete", "connection", "nats-1", "User:viewer"))
        query = b'{"sql": "select * from hidden"}'
        self.assertEqual(status(f"{url}api/v1/sql", query, **viewer), 403)
        expected.append(("refusal", "read", "query", "/api/v1/sql", "User:viewer"))
        consumer = confluent_kafka.Consumer({"bootstrap.servers": server.address, "group.id": "a"})
        self.addCleanup(consumer.close)
        consumer.assign([confluent_kafka.TopicPartition("__audit_log", 0, 0)])
        found = []
        while len(found) < len(expected):
            message = consumer.poll(30)
            self.assertIsNotNone(message, found)
            event = {} if message.error() else json.loads(message.value())
            self.assertNotIn("content", str(event))
            if event.get("api") == "HTTP":
                self.assertEqual(event["address"], "127.0.0.1")
                self.assertEqual("reason" in event, event["event"] == "refusal", event)
                found.append(tuple(event[key] for key in
                                   ("event", "operation", "resource", "name", "principal")))
        self.assertEqual(found, expected)
        self.assertIn("may not read", event["reason"])

    def test_strangers(self):
        _, url = serve(self, "console { read_only: true }")
        query = b'{"sql": "select 1"}'
        self.assertEqual(status(url + "api/v1/sql", query), 200)
        self.assertEqual(status(url + "api/v1/sql", query, Origin="http://example.org"), 403)
        self.assertEqual(status(url + "api/v1/sql", query, Host="example.org"), 403)
        self.assertEqual(status(url + "api/v1/publish?topic=t", b"x"), 405, "it is read-only")
        self.assertEqual(status(url + "api/v1/groups/offsets?group=g&topic=t", b"0 0"), 405)
        self.assertEqual(status(url + "api/v1/connections/disconnect?id=nats-1", b""), 405)
        self.assertEqual(status(url + "api/v1/topics/delete?topic=t", b""), 405)
        self.assertEqual(status(url + "api/v1/buckets/create?bucket=b&holds=keys", b""), 405)
        self.assertEqual(status(url + "api/v1/objects?bucket=b&part=N1", b"x"), 405)
        with urllib.request.urlopen(url + "api/v1/console", timeout=30) as answer:
            self.assertTrue(json.load(answer)["read_only"])


if __name__ == "__main__":
    unittest.main()
