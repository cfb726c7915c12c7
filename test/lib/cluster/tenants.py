"""Test cases for clusters with SCRAM users and accounts."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import hashlib
import time
import unittest

from lib import api
from lib import batch
from lib import leatd
from lib import racks
from lib import raw
from lib.cluster import trio

REGISTRY = "__leat_metadata"

ACCOUNTS = """accounts {
    SHOP { users: [ { user: alice, password: a } ] }
    BANK { users: [ { user: bob, password: b } ] }
}
kafka { anonymous: true, users { gus: g } }
"""
LISTENERS = """listeners=INTERNAL://{node.address},CLIENT://127.0.0.1:{node.client_port}
advertised.listeners=INTERNAL://{node.address},CLIENT://127.0.0.1:{node.client_port}
listener.security.protocol.map=CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT,CLIENT:SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256
offsets.topic.num.partitions=1
"""


def credential(name, password, mechanism=1):
    salted = hashlib.pbkdf2_hmac(f"sha{256 * mechanism}", password.encode(), b"salt", 4096)
    return {"name": name, "mechanism": mechanism, "iterations": 4096, "salt": b"salt",
            "salted_password": salted}


class Case(unittest.TestCase):
    settings = ""
    options = {"routes": False, "jetstream": False, "config": ACCOUNTS}

    def setUp(self):
        self.cluster = trio.Trio(**self.options)
        self.addCleanup(self.cluster.close)
        trio.show_on_failure(self, self.cluster)
        for node in self.cluster:
            node.client_port = leatd.free_port()
            self.cluster.configure(node, settings=LISTENERS.format(node=node) + self.settings)
        self.cluster.start()

    def connect(self, node, user, password=None):
        client = api.Client(self.cluster[node].client_port, timeout_s=trio.WAIT_S)
        self.addCleanup(client.close)
        self.assertEqual(client.login(user, password or user[0])["error_code"], 0)
        return client

    def ask(self, node, user, name, version=None, **fields):
        """A node closes the connection of an account's client until it has loaded the registry."""
        def attempt():
            with contextlib.suppress(raw.Closed, ConnectionError):
                return self.connect(node, user).ask(name, version, **fields)
            return None
        return trio.until(attempt)

    def may_log_in(self, node, user, password):
        with contextlib.closing(api.Client(node.client_port, timeout_s=trio.WAIT_S)) as client:
            return client.login_scram(user, password)["error_code"] == 0

    def add_user(self, node, creator, name):
        return self.ask(node, creator, "AlterUserScramCredentials",
                        upsertions=[credential(name, name[0])])["results"][0]["error_code"]

    def create(self, node, user, name):
        return self.ask(node, user, "CreateTopics", topics=[
            {"name": name, "num_partitions": 1, "replication_factor": 3}])["topics"][0]

    def topics(self, node, user):
        return [each["name"] for each in self.ask(node, user, "Metadata", topics=None)["topics"]]

    def produce(self, node, user, topic, value):
        records = batch.build([(b"k", value, ())], int(time.time() * 1000))
        return self.ask(node, user, "Produce", 12, acks=-1, timeout_ms=trio.WAIT_S * 1000,
                        topic_data=[{"name": topic,
                                     "partition_data": [{"index": 0, "records": records}]}]
                        )["responses"][0]["partition_responses"][0]["error_code"]

    def fetch(self, node, user, topic, replica=-1):
        """Returns the error code and the values."""
        found = self.ask(node, user, "Fetch", 12, replica_id=replica, session_epoch=-1, topics=[
            {"topic": topic, "partitions": [{"partition": 0, "partition_max_bytes": 1 << 20}]}]
        )["responses"][0]["partitions"][0]
        return found["error_code"], [value for each in batch.split(found["records"] or b"")
                                     for _, _, value, _ in each.records()]


def records(value, **fields):
    return batch.build([(None, value, ())], int(time.time() * 1000), **fields)


class RacksCase(Case):
    """The nodes are in racks, and apply ACLs."""

    settings = ("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
                "super.users=User:ANONYMOUS;User:alice;User:bob\n")
    options = Case.options | {"settings": racks.settings}
