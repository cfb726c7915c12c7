"""A test case with masked users, and records whose marker they must never see."""
# SPDX-License-Identifier: Apache-2.0
import base64
import json
import pathlib
import tempfile
import time

from lib import api
from lib import batch
from lib import browser
from lib import case
from lib import jetstream
from lib import leatd
from lib import rights

TIMEOUT_S = 60 * case.SLOWER
MARKER = "zq-clear-marker-zq"
# The marker as it appears in base64, at each of the three alignments.
SPELLINGS = [MARKER.encode()] + [base64.b64encode(b"x" * i + MARKER.encode())[4:-4]
                                 for i in range(3)]
RULES = ["card=last:4", "email=hash", "header:ssn=null"]
UNPARSABLE = b'{"card": "%s' % MARKER.encode()
ALL, ALLOW, DENY, CORRUPT, REFUSED = 2, 3, 2, 2, 29


def value(number):
    return json.dumps({"id": number, "card": f"{MARKER}-{number:04}",
                       "email": f"{MARKER}@example.org"}).encode()


class Nats(jetstream.Client):
    """Keeps all that the server has sent."""

    heard = b""

    def _more(self):
        size = len(self.buffer)
        result = super()._more()
        self.heard += self.buffer[size:]
        return result

    def is_refused(self, subject, body=b""):
        self.ask(subject, body)
        self.send(b"PING\r\n")
        is_refused = False
        while (line := self.spoken()) != b"PONG":
            is_refused |= line.startswith(b"-ERR 'Permissions Violation")
            if not line.startswith(b"-ERR"):
                self.take(int(line.split()[-1]) + 2)
        return is_refused


class MaskCase(case.ServerCase):
    """admin is a super user, ana is masked, bob has another mask, and eve has no rights."""

    start = ""  # of the names of the account's users
    imports = ""  # another account
    listeners = ""

    @classmethod
    def setUpClass(cls):
        cls.port, cls.nats_port, cls.http_port = (leatd.free_port() for _ in range(3))
        folder = tempfile.TemporaryDirectory(prefix="leat-masks-")
        cls.addClassCleanup(folder.cleanup)
        key = pathlib.Path(folder.name) / "hash.key"
        key.write_text("0123456789abcdef" * 2 + "\n", encoding="ascii")

        def users(start):
            return ", ".join(f"{{ user: {start}{name}, password: p }}"
                             for name in ("admin", "ana", "bob", "eve"))
        cls.config = f"""
        listen: "127.0.0.1:{cls.nats_port}"
        http: "127.0.0.1:{cls.http_port}"
        jetstream: enabled
        {cls.listeners}
        masking {{ hash_key_file: "{key}" }}
        authorization {{ users: [ {users("")} ] }}
        accounts {{ SHOP {{ jetstream: enabled, users: [ {users("shop-")} ]
                            exports: [ {{ service: "$JS.API.>" }} ] }} {cls.imports} }}
        kafka {{
            listeners: "SASL_PLAINTEXT://127.0.0.1:{cls.port}"
            sasl.enabled.mechanisms: PLAIN
            nats_users: true
            leat.audit.log: true
            authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
            super.users: "User:admin;User:shop-admin;User:far-admin"
        }}"""
        cls.serve(listens=False, cores=2)
        if cls.start:
            cls.server.intruders.enter("SHOP", cls.port, "shop-admin", "p")

    def setUp(self):
        super().setUp()
        self.name = self.topic_name("PAY").replace("-", "")
        self.connect()
        for kind in (rights.GROUP, rights.TXN):
            self.acl("ana", "*", ALL, kind)

    def connect(self):
        self.admin, self.ana = self.kafka("admin"), self.kafka("ana")

    def kafka(self, user):
        client = api.Client(self.port, timeout_s=TIMEOUT_S)
        self.addCleanup(client.close)
        self.assertEqual(client.login(self.start + user, "p")["error_code"], 0)
        return client

    def nats(self, user):
        """No user but admin may ever receive the marker."""
        client = Nats(self.nats_port, user=self.start + user, **{"pass": "p"})
        self.addCleanup(client.close)
        if user != "admin":
            self.addCleanup(lambda: self.hidden(client.heard))
        return client

    def http(self, user):
        return browser.Client(self.http_port, self.start + user, "p")

    def hidden(self, data):
        for spelling in SPELLINGS:
            self.assertNotIn(spelling, data)
        return data

    def acl(self, user, name, operation, kind=rights.TOPIC, permission=ALLOW):
        answer = self.admin.ask("CreateAcls", creations=[{
            "resource_type": kind, "resource_name": name, "resource_pattern_type": 3,
            "principal": f"User:{self.start}{user}", "host": "*", "operation": operation,
            "permission_type": permission}])
        self.assertEqual(browser.error_codes(answer), set())

    def revoke_read(self, user):
        self.admin.ask("DeleteAcls", filters=[
            rights.any_acl(f"User:{self.start}{user}") | {"operation": rights.READ}])

    def masks(self, verb, status=200, **body):
        if "user" in body:
            body["user"] = self.start + body["user"]
        got, text = self.http("admin").post(f"masks{verb and '/'}{verb}", json.dumps(body))
        self.assertEqual(got, status, text)
        return json.loads(text)

    def mask(self, user="ana", name=None, rules=RULES, **definition):
        name = name or self.name
        if "prefix" not in definition:
            definition.setdefault("topic", self.name)
        if not any(rule.startswith("key=") for rule in rules):
            rules = [*rules, "key=keep"]
        self.masks("create", name=name, replace=True, unchecked=True,
                   definition={"rules": rules, "others": "keep", **definition})
        if user:
            self.masks("allow", name=name, user=user)

    def topic(self, name=None, **settings):
        answer = self.admin.ask("CreateTopics", topics=[{
            "name": name or self.name, "num_partitions": 1, "replication_factor": 1,
            "configs": [{"name": key.replace("_", "."), "value": text}
                        for key, text in settings.items()]}])
        self.assertEqual(browser.error_codes(answer), set())
        self.topic_id = answer["topics"][0]["topic_id"]

    def produce(self, *values, transactional_id=None, **fields):
        now_ms = int(time.time() * 1000)
        records = [(MARKER.encode() if fields.get("is_keyed") else b"k", each,
                    [(b"ssn", MARKER.encode())]) for each in values]
        answer = self.admin.ask(
            "Produce", 12, acks=-1, timeout_ms=30000, transactional_id=transactional_id,
            topic_data=[{"name": self.name, "partition_data": [
                {"index": 0, "records": batch.build(records, now_ms, **fields)}]}])
        return browser.error_codes(answer)

    def fetch(self, client=None, offset=0, wait_ms=0):
        """Returns the error code, or the records of an uncompressed topic by offset."""
        answer = (client or self.ana).ask(
            "Fetch", 12, max_wait_ms=wait_ms, min_bytes=1, session_epoch=-1, topics=[
                {"topic": self.name, "partitions": [
                    {"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1 << 20}]}])
        part = answer["responses"][0]["partitions"][0]
        return part["error_code"] or {record[0]: record[1:] for each in batch.split(part["records"])
                                      for record in each.records()}

    def cards(self, **options):
        records = self.fetch(**options)
        return records if isinstance(records, int) else {
            offset: json.loads(record[1])["card"] for offset, record in records.items()}

    def sql(self, query, user="ana"):
        status, text = self.http(user).post("sql", json.dumps({"sql": query}))
        self.assertEqual(status, 200, text)
        self.assertNotIn(b"@error", text)
        return [tuple(json.loads(line).values()) for line in self.hidden(text).splitlines()]

    def stream(self, count=3, **config):
        """Creates a stream whose second message cannot be parsed; returns admin's client."""
        admin = self.nats("admin")
        admin.must(f"STREAM.CREATE.{self.name}", {
            "name": self.name, "subjects": [f"{self.name}.>"], "allow_direct": True, **config})
        for seq in range(1, count + 1):
            admin.request(f"{self.name}.{seq}", UNPARSABLE if seq == 2 else value(seq),
                          [("ssn", MARKER)])
        return admin

    def consumer(self, client, name, **config):
        return client.api(f"CONSUMER.CREATE.{self.name}.{name}", {
            "stream_name": self.name,
            "config": {"durable_name": name, "ack_policy": "explicit", **config}})
