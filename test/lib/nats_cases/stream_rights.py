"""Test cases that reach streams and topics as users with different rights."""
# SPDX-License-Identifier: Apache-2.0
import base64
import http.client
import itertools
import json
import time

from lib import api
from lib import batch
from lib import case
from lib import jetstream
from lib import leatd
from lib import rights

TIMEOUT_S = 60 * case.SLOWER
ALLOW, LITERAL = 3, 3
numbers = itertools.count(1)


class RightsCase(case.ServerCase):
    """Every user has the password "p". One core keeps deliveries in the order of requests."""

    users = ""
    authorizer = ""
    placement = "cores: 1"

    @classmethod
    def setUpClass(cls):
        cls.port, cls.nats_port, cls.http_port = (leatd.free_port() for _ in range(3))
        cls.config = f"""{cls.placement}
        listen: "127.0.0.1:{cls.nats_port}"
        http: "127.0.0.1:{cls.http_port}"
        jetstream {{ domain: hub }}
        {cls.users}
        kafka {{
            listeners: "SASL_PLAINTEXT://127.0.0.1:{cls.port}"
            sasl.enabled.mechanisms: PLAIN
            users {{ admin: p }}
            {cls.authorizer}
        }}"""
        cls.serve(listens=False)

    def kafka(self, user="admin"):
        client = api.Client(self.port, timeout_s=TIMEOUT_S)
        self.addCleanup(client.close)
        self.assertEqual(client.login(user, "p")["error_code"], 0)
        return client

    def dial(self, user="admin"):
        client = jetstream.Client(self.nats_port, user=user, **{"pass": "p"})
        self.addCleanup(client.close)
        return client

    def topic(self, keys=(b"a", b"b", b"c"), name=None, user="admin"):
        name, client = name or f"topic-{next(numbers)}", self.kafka(user)
        client.ask("CreateTopics", topics=[
            {"name": name, "num_partitions": 1, "replication_factor": 1}])
        self.produce(client, name, keys)
        return name

    def produce(self, client, name, keys):
        records = batch.build([(key, b"secret") for key in keys], int(time.time()) * 1000)
        answer = client.ask("Produce", 12, acks=-1, timeout_ms=60000, topic_data=[
            {"name": name, "partition_data": [{"index": 0, "records": records}]}])
        self.assertEqual(answer["responses"][0]["partition_responses"][0]["error_code"], 0)

    @staticmethod
    def create(client, name, **config):
        return client.api(f"STREAM.CREATE.{name}",
                          {"name": name, "subjects": [f"{name}.>"],
                           "num_replicas": leatd.BROKER_COUNT, **config})

    def adopt(self, client, name, **config):
        return self.create(client, name, metadata={"leat.adopt": "true"}, **config)

    def assert_refused(self, answer, *words):
        for word in words:
            self.assertIn(word, answer.get("error", {}).get("description", ""), answer)

    def assert_violation(self, client, subject, body=None, reply=""):
        client.publish(subject, json.dumps(body), reply=reply)
        self.assertIn(b"Permissions Violation", client.flush())

    def http(self, user, method, path, body=None):
        client = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=TIMEOUT_S)
        self.addCleanup(client.close)
        login = base64.b64encode(f"{user}:p".encode()).decode()
        client.request(method, path, body, {"Authorization": f"Basic {login}"})
        answer = client.getresponse()
        return answer.status, answer.read()

    def select(self, user, topic):
        query = json.dumps({"sql": f'SELECT count(*) FROM "{topic}"'})
        return self.http(user, "POST", "/api/v1/sql", query)[0]


class AclsCase(RightsCase):
    users = """authorization { users: [{ user: admin, password: p }, { user: eve, password: p }] }
    accounts { BANK { jetstream: enabled, users: [
        { user: boss, password: p }, { user: ana, password: p }] } }"""
    authorizer = """authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
            super.users: "User:admin;User:boss" """
    PAIRS = (("admin", "eve"), ("boss", "ana"))  # (super user, ordinary user) of each account
    intruders = (("BANK", "boss"),)  # the named accounts that get one, with their super users

    def setUp(self):
        super().setUp()
        for account, admin in self.intruders:
            self.server.intruders.enter(account, self.port, admin, "p")

    def grant(self, admin, user, **topics):
        """Replaces the user's ACLs. The name "cluster" stands for the cluster."""
        client = self.kafka(admin)
        client.ask("DeleteAcls", filters=[rights.any_acl(f"User:{user}")])
        client.ask("CreateAcls", creations=[
            {"resource_type": rights.CLUSTER if name == "cluster" else rights.TOPIC,
             "resource_name": "kafka-cluster" if name == "cluster" else name,
             "principal": f"User:{user}", "host": "*", "resource_pattern_type": LITERAL,
             "operation": operation, "permission_type": ALLOW}
            for name, operations in topics.items() for operation in operations])

    def stream(self, admin, stem="s", **config):
        name = f"{stem}{next(numbers)}"
        self.assertNotIn("error", self.create(self.dial(admin), name, **config))
        return name
