"""The schema registry: taking over and handing back its topic, and use by real clients."""
# SPDX-License-Identifier: Apache-2.0
import base64
import json
import os
import pathlib
import struct
import subprocess
import unittest
import urllib.error
import urllib.request

import confluent_kafka
import kafka
import kafka.admin
from confluent_kafka import admin

from lib import case
from lib import leatd
from lib import raw
from lib.registry import DEADLINE_S
from lib.registry import Registry

FOLDER = pathlib.Path(__file__).resolve().parent / "js"
INT = '"int"'
# Records as Confluent's registry writes them, and one as Redpanda does.
TAKEN = [
    ('{"keytype":"NOOP","magic":0}', None),
    ('{"keytype":"SCHEMA","subject":"old","version":1,"magic":1}',
     '{"subject":"old","version":1,"id":7,"schemaType":"AVRO","schema":"\\"int\\"",'
     '"deleted":false}'),
    ('{"keytype":"CONFIG","subject":"old","magic":0}',
     '{"subject":"old","compatibilityLevel":"NONE"}'),
    ('{"keytype":"SCHEMA","subject":"panda","version":1,"magic":1,"seq":3,"node":1}',
     '{"subject":"panda","version":1,"id":9,"schema":"\\"long\\""}'),
    ("no JSON", "at all"),
]


def topic_records(address):
    """Everything in _schemas, as another registry would read it."""
    consumer = confluent_kafka.Consumer({**case.connect(address), "group.id": "reader",
                                         "enable.partition.eof": True})
    consumer.assign([confluent_kafka.TopicPartition("_schemas", 0, 0)])
    records = []
    try:
        while True:
            message = consumer.poll(DEADLINE_S)
            if message is None:
                raise TimeoutError("_schemas has no end")
            if message.error():
                return records
            value = message.value()
            records.append((message.key().decode(), value and value.decode()))
    finally:
        consumer.close()


class RegistryTest(case.ServerCase):

    @classmethod
    def setUpClass(cls):
        cls.port, cls.http_port = leatd.free_port(), leatd.free_port()
        cls.config = (f"http: 127.0.0.1:{cls.http_port}\n"
                      f'schema_registry: "http://127.0.0.1:{cls.port}"\n')
        super().setUpClass()
        client = admin.AdminClient(case.connect(cls.server.address))
        topic = admin.NewTopic("_schemas", 1, 1, config={"cleanup.policy": "compact"})
        client.create_topics([topic])["_schemas"].result(DEADLINE_S)
        producer = confluent_kafka.Producer(case.connect(cls.server.address))
        for key, value in TAKEN:
            producer.produce("_schemas", value, key)
        if producer.flush(DEADLINE_S):
            raise TimeoutError("the topic was not filled")

    def setUp(self):
        super().setUp()
        self.registry = Registry(self.port)

    def test_topic_is_taken_over_and_handed_back(self):
        registry = self.registry
        status, old = registry.ask("GET", "/subjects/old/versions/latest")
        self.assertEqual((status, old["id"], old["schema"]), (200, 7, INT))
        self.assertEqual(registry.ask("GET", "/schemas/ids/9/schema"), (200, "long"))
        self.assertEqual(registry.ask("GET", "/config/old"), (200, {"compatibilityLevel": "NONE"}))
        status, new = registry.register("old", '{"type": "string"}')
        self.assertEqual((status, new["version"]), (200, 2))
        self.assertGreater(new["id"], 9)
        self.assertIn(
            ('{"keytype":"SCHEMA","subject":"old","version":2,"magic":1}',
             f'{{"subject":"old","version":2,"id":{new["id"]},"schemaType":"AVRO",'
             '"schema":"\\"string\\"","deleted":false}'), topic_records(self.server.address))

    def test_registered_schema_survives_a_kill(self):
        status, registered = self.registry.register("kept", INT)
        self.assertEqual((status, registered["id"]), (200, 7))
        self.server.restart(kill=True)
        self.assertEqual(self.registry.ask("GET", "/subjects/kept/versions"), (200, [1]))

    def test_serialized_extensions_name_their_extendee(self):
        schema = """syntax = "proto2"; message Base { extensions 10 to 20; }
            extend Base { optional int32 top = 10; }
            message Outer { optional int32 own = 1; extend Base { optional int32 inner = 11; } }"""
        number = self.registry.register("extended", schema, schemaType="PROTOBUF")[1]["id"]
        found = self.registry.ask("GET", f"/schemas/ids/{number}?format=serialized")[1]
        descriptor = base64.b64decode(found["schema"])
        for field in (b"top\x12\x05.Base\x18\x0a", b"inner\x12\x05.Base\x18\x0b",
                      b"own\x18\x01"):
            self.assertIn(field, descriptor)  # name, extendee, number

    def test_http_port_serves_it_too(self):
        status, registered = self.registry.register("both", INT)
        self.assertEqual(status, 200)
        other = Registry(self.http_port)
        self.assertEqual(other.ask("GET", "/subjects/both/versions/1")[1]["id"], registered["id"])
        self.assertEqual(other.ask("GET", "/config"), (200, {"compatibilityLevel": "BACKWARD"}))

    def test_sql_reads_records_by_their_schema(self):
        schema = {"type": "record", "name": "Sale", "fields": [
            {"name": "what", "type": "string"}, {"name": "price", "type": "double"}]}
        number = self.registry.register("sales-value", json.dumps(schema))[1]["id"]
        producer = confluent_kafka.Producer(case.connect(self.server.address))
        head = struct.pack(">bi", 0, number)
        for value in (head + b"\x06tea" + struct.pack("<d", 2.25), head + b"no", b"\0\0\0\0\0"):
            producer.produce("sales", value)
        self.assertEqual(producer.flush(DEADLINE_S), 0)
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.http_port}/api/v1/sql",
            json.dumps({"sql": "SELECT what, price, _value FROM sales ORDER BY _offset"}).encode())
        with urllib.request.urlopen(request, timeout=DEADLINE_S) as answer:
            rows = [json.loads(line) for line in answer]
        self.assertEqual(rows[0], {"what": "tea", "price": 2.25,
                                   "_value": '{"what":"tea","price":2.25}'})
        self.assertEqual([row["what"] for row in rows], ["tea", None, None])

    def turns(self):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}/metrics") as answer:
            return next(int(line.split()[1]) for line in answer if line.startswith(b"leat_turns_"))

    def test_sql_looks_each_of_many_schemas_up_once(self):
        """Each lookup takes a turn of core 0."""
        heads = []
        for i in range(200):
            schema = {"type": "enum", "name": "E", "symbols": [f"s{i}"]}
            number = self.registry.register(f"kind-{i}", json.dumps(schema))[1]["id"]
            heads.append(struct.pack(">bi", 0, number))
        producer = confluent_kafka.Producer(case.connect(self.server.address))
        for i in range(20000):
            producer.produce("kinds", heads[i * 77 % 200] + b"\0", partition=0)
        self.assertEqual(producer.flush(DEADLINE_S), 0)
        query = ("SELECT count(*) AS n FROM kinds "
                 "WHERE _value = json_quote('s' || (_offset * 77 % 200))")
        before = self.turns()
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}/api/v1/sql",
                                    json.dumps({"sql": query}).encode(), DEADLINE_S) as answer:
            self.assertEqual(json.load(answer), {"n": 20000})
        self.assertLess(self.turns() - before, 10000)

    def test_a_chain_of_references_names_its_limit(self):
        references = []
        for i in range(52):
            schema = json.dumps({"type": "fixed", "name": f"C{i}", "size": 1})
            status, answer = self.registry.register(f"chain-{i}", schema, references=references)
            references = [{"name": f"C{i}", "subject": f"chain-{i}", "version": 1}]
        self.assertEqual(status, 422)
        self.assertIn("a depth of 50", answer["message"])

    def test_schemas_are_taken_as_they_are_on_disk(self):
        register = self.registry.register
        plain = ('{"type":"record","name":"a","doc":"\\"// /* kept */","fields":['
                 '{"name":"d","type":"double","default":"NaN"}]}')
        commented = '\ufeff/* "licence" */ // a "line\n' + plain[:-1] + "/**/} // end"
        self.assertEqual(register("disk", commented)[0], 200)
        self.assertEqual(self.registry.ask("GET", "/subjects/disk/versions/1")[1]["schema"], plain)
        for wrong in (plain + "/* open", "/ " + plain, plain.replace("NaN", "none")):
            self.assertEqual(register("disk-wrong", wrong)[1]["error_code"], 42201)
        self.assertEqual(register("disk-json", "\ufeff{}", schemaType="JSON")[0], 200)
        self.assertEqual(register("disk-proto", """\ufeffsyntax = "proto3";
            import "google/protobuf/descriptor.proto"; import "google/protobuf/type.proto";
            import "google/type/phone_number.proto";
            message M { google.protobuf.FieldDescriptorProto.Label a = 1;
                        google.protobuf.Field.Kind b = 2; google.protobuf.SourceCodeInfo c = 3;
                        google.type.PhoneNumber.ShortCode d = 4; }""",
                                  schemaType="PROTOBUF")[0], 200)

    def test_json_references_are_resolved_as_uris(self):
        text = {"type": "string"}
        self.registry.register("uri-part", json.dumps(text), schemaType="JSON")
        more = {"schemaType": "JSON",
                "references": [{"name": "address.json", "subject": "uri-part", "version": 1}]}

        def schema(base, target):
            return json.dumps({**base, "properties": {"b": target}, "$defs": {
                "A": text, "N": {"type": "number"}, "H": {"$anchor": "here", **text},
                "B": {"$id": "sub/b.json", "$ref": "#/$defs/N", "$defs": {"N": text}}}})

        base = {"$id": "https://example.org/v1/order.json"}
        cases = [(base, target) for target in (
            "order.json#/$defs/A", "../v1/./order.json#/$defs/A", "/v1/order.json#here",
            "//example.org/v1/sub/b.json#/$defs/N", "https://example.org/v1/sub/b.json",
            "./address.json", "address.json")] + [({}, "./address.json"), ({}, "./sub/b.json")]
        for number, (root, target) in enumerate(cases):
            with self.subTest(target):  # the second version is compatible only with a string
                for one in (text, {"$ref": target}):
                    status, answer = self.registry.register(f"uri-{number}", schema(root, one),
                                                            **more)
                    self.assertEqual(status, 200, answer)
        for target in ("../order.json#/$defs/A", "b.json", "https://example.com/v1/order.json"):
            answer = self.registry.register("uri-wrong", schema(base, {"$ref": target}), **more)[1]
            self.assertEqual(answer["error_code"], 42201)

    def test_latest_version_with_metadata(self):
        for release, team in (("1", "a b"), ("2", "a b"), ("3", "c")):
            self.registry.register("tagged", INT,
                                   metadata={"properties": {"release": release, "team": team}})

        def found(query):
            answer = self.registry.ask("GET", "/subjects/tagged/metadata?" + query)[1]
            return answer.get("version") or answer["error_code"]

        self.assertEqual(found("key=team&value=a+b"), 2)
        self.assertEqual(found("key=team&key=release&value=a%2520b&value=1"), 1)
        self.assertEqual(found("key=team&value=c&key=release&value=1"), 40403)
        self.assertEqual(found("key=team"), 40403)
        self.registry.ask("DELETE", "/subjects/tagged/versions/2")
        self.assertEqual(found("key=team&value=a+b"), 1)
        self.assertEqual(found("key=team&value=a+b&deleted=true"), 2)

    def test_a_long_chunked_body(self):
        schema = json.dumps({"type": "fixed", "name": "F", "size": 1, "doc": "x" * 300000})
        body = json.dumps({"schema": schema}).encode()
        request = urllib.request.Request(
            self.registry.url + "/subjects/chunked/versions",
            (body[at:at + 1000] for at in range(0, len(body), 1000)),
            {"Content-Type": "application/json"})
        with urllib.request.urlopen(request, timeout=DEADLINE_S) as answer:
            self.assertEqual(json.loads(json.load(answer)["schema"]), json.loads(schema))

    def test_requests_that_no_client_should_send(self):
        ask = self.registry.ask
        self.assertEqual(ask("GET", "/subjects", Accept="text/html")[0], 406)
        self.assertEqual(ask("GET", "/subjects", Accept="text/html, */*; q=0.2")[0], 200)
        self.assertEqual(ask("POST", "/subjects/x", {}, **{"Content-Type": "text/plain"})[0], 415)
        self.assertEqual(ask("GET", "/nowhere"), (404, {"error_code": 404,
                                                        "message": "HTTP 404 Not Found"}))

    def test_nothing_is_written_where_it_would_be_deleted(self):
        with raw.Client(self.server.port) as client:
            client.alter_setting(raw.TOPIC, "_schemas", "cleanup.policy", "compact,delete")
            status, answer = self.registry.register("lost", '"float"')
            client.alter_setting(raw.TOPIC, "_schemas", "cleanup.policy", "compact")
        self.assertEqual((status, answer["error_code"]), (500, 50001))
        self.assertIn("cleanup.policy=compact", answer["message"])
        self.assertEqual(self.registry.register("lost", '"float"')[0], 200)

    def test_nothing_is_written_beside_another_registry(self):
        """Confluent's registries join a group; a consumer simulates one."""
        consumer = confluent_kafka.Consumer({**case.connect(self.server.address),
                                             "group.id": "schema-registry"})
        try:
            consumer.subscribe(["_schemas"])
            self.assertTrue(case.eventually(
                lambda: consumer.poll(0.1) is not None or consumer.assignment(), DEADLINE_S))
            status, answer = self.registry.register("beside", '"bytes"')
            self.assertEqual((status, answer["error_code"]), (500, 50004))
            self.assertEqual(self.registry.ask("GET", "/subjects/old/versions/1")[0], 200)
        finally:
            consumer.close()
        self.assertEqual(self.registry.register("beside", '"bytes"')[0], 200)

    def test_kafkajs(self):
        self.assertTrue((FOLDER / "node_modules").is_dir(),
                        f"the client is not installed: cd {FOLDER} && npm ci --ignore-scripts")
        done = subprocess.run(
            ["node", "--test", str(FOLDER / "registry.test.js")], check=False,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=100 * case.SLOWER,
            env={**os.environ, "LEAT_REGISTRY": self.registry.url})
        self.assertEqual(done.returncode, 0, done.stdout.decode(errors="replace")[-12000:])


class RightsTest(case.ServerCase):
    """Access to the registry follows the permissions on its topic."""

    @classmethod
    def setUpClass(cls):
        cls.port = leatd.free_port()
        cls.config = (
            f"schema_registry: 127.0.0.1:{cls.port}\n"
            "kafka { anonymous: true }\n"
            "authorization { users: [\n"
            "  { user: all, password: a }\n"
            '  { user: reader, password: r, permissions: { publish: "other" } }\n'
            '  { user: other, password: o, permissions: { subscribe: "other" } }\n'
            "] }\n")
        super().setUpClass()

    def test_rights_are_those_of_the_topic(self):
        writer, reader, other = (Registry(self.port, login)
                                 for login in ("all:a", "reader:r", "other:o"))
        self.assertEqual(writer.register("s", INT)[0], 200)
        self.assertEqual(reader.ask("GET", "/subjects"), (200, ["s"]))
        self.assertEqual(reader.register("s", INT)[1]["error_code"], 40301)
        self.assertEqual(other.ask("GET", "/subjects")[1]["error_code"], 40301)
        with self.assertRaises(urllib.error.HTTPError) as caught:
            urllib.request.urlopen(urllib.request.Request(
                f"{writer.url}/subjects", headers={"Authorization": "Basic YWxsOng="}))
        with caught.exception as error:
            self.assertEqual(error.code, 401)


class AclTest(case.ServerCase):
    """Kafka's ACLs apply, including their match on the client's address."""

    @classmethod
    def setUpClass(cls):
        cls.port, cls.kafka_port = leatd.free_port(), leatd.free_port()
        cls.config = f"""
            schema_registry: 127.0.0.1:{cls.port}
            kafka {{
                listeners: "SASL_PLAINTEXT://127.0.0.1:{cls.kafka_port}"
                sasl.enabled.mechanisms: PLAIN
                users {{ admin: a, near: n, far: f }}
                authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
                super.users: "User:admin"
            }}"""
        cls.serve(listens=False)

    def test_addresses_count(self):
        client = kafka.KafkaAdminClient(
            bootstrap_servers=f"127.0.0.1:{self.kafka_port}", security_protocol="SASL_PLAINTEXT",
            sasl_mechanism="PLAIN", sasl_plain_username="admin", sasl_plain_password="a")
        self.addCleanup(client.close)
        topic = kafka.admin.ResourcePattern(kafka.admin.ResourceType.TOPIC, "_schemas")
        client.create_acls([
            kafka.admin.ACL(principal=f"User:{user}", host=host, resource_pattern=topic,
                            operation=kafka.admin.ACLOperation.READ,
                            permission_type=kafka.admin.ACLPermissionType.ALLOW)
            for user, host in (("near", "127.0.0.1"), ("far", "10.0.0.1"))])
        self.assertEqual(Registry(self.port, "admin:a").register("s", INT)[0], 200)
        near = Registry(self.port, "near:n")
        self.assertEqual(near.ask("GET", "/subjects"), (200, ["s"]))
        self.assertEqual(near.register("s", INT)[1]["error_code"], 40301)
        self.assertEqual(Registry(self.port, "far:f").ask("GET", "/subjects")[0], 403)


class AccountsTest(case.ServerCase):
    """Each account has schemas of its own."""

    @classmethod
    def setUpClass(cls):
        cls.http_port, cls.kafka_port = leatd.free_port(), leatd.free_port()
        cls.config = f"""
            listen: "127.0.0.1:{leatd.free_port()}"\nhttp: "127.0.0.1:{cls.http_port}"
            accounts {{ SHOP {{ users: [ {{ user: ann, password: a }} ] }}
                        BANK {{ users: [ {{ user: bob, password: b }} ] }} }}
            kafka {{ listeners: "SASL_PLAINTEXT://127.0.0.1:{cls.kafka_port}"
                     sasl.enabled.mechanisms: PLAIN, users {{ root: r }} }}"""
        cls.serve(listens=False)

    def test_same_names_side_by_side(self):
        users = {"ann": "shop", "bob": "bank", "root": "own"}
        for user, field in users.items():
            registry = Registry(self.http_port, f"{user}:{user[0]}")
            self.assertEqual(registry.ask("GET", "/subjects"), (200, []))
            schema = {"type": "record", "name": "R", "fields": [{"name": field, "type": "int"}]}
            self.assertEqual(registry.register("t-value", json.dumps(schema))[1]["id"], 1)
            producer = confluent_kafka.Producer({
                **case.connect(f"127.0.0.1:{self.kafka_port}"), "sasl.username": user,
                "security.protocol": "sasl_plaintext", "sasl.mechanism": "PLAIN",
                "sasl.password": user[0]})
            producer.produce("t", struct.pack(">bi", 0, 1) + b"\x06")
            self.assertEqual(producer.flush(DEADLINE_S), 0)
        self.server.restart()
        for user, field in users.items():
            registry = Registry(self.http_port, f"{user}:{user[0]}")
            self.assertEqual(registry.ask("GET", "/subjects"), (200, ["t-value"]))
            self.assertEqual(registry.ask("POST", "/api/v1/sql", {"sql": "SELECT _value FROM t"}),
                             (200, {"_value": f'{{"{field}":3}}'}))


if __name__ == "__main__":
    unittest.main()
