"""A JetStream client and a test case for the tests of the meta leader."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import time
import unittest

from lib import api
from lib import batch
from lib import jetstream
from lib.cluster import trio

REGISTRY = "__leat_metadata"
UNAVAILABLE = 10008


def kafka(node, name, version=None, **fields):
    with contextlib.closing(api.Client(node.port, timeout_s=trio.WAIT_S)) as client:
        return client.ask(name, version, **fields)


def names_of(group):
    """Returns the sorted names of the leader and the other replicas in the member `cluster`."""
    return sorted([group["leader"], *(each["name"] for each in group.get("replicas", ()))])


class Client(jetstream.Client):
    def api(self, name, body=None):
        """Repeats a request while the cluster has no leader for it."""
        answer = {}

        def is_answered():
            answer.clear()
            answer.update(jetstream.Client.api(self, name, body))
            return answer.get("error", {}).get("err_code") != UNAVAILABLE
        trio.until(is_answered, lambda: (name, answer))
        return answer

    def create(self, name, **config):
        return self.api(f"STREAM.CREATE.{name}", {"name": name, **config})

    def update(self, name, **config):
        return self.api(f"STREAM.UPDATE.{name}", {"name": name, **config})

    def store(self, subject, body=b"x"):
        """Publishes until a leader acknowledges the message, and returns its sequence."""
        def attempt():
            answer = self.request(subject, body)
            return not answer.status and answer.json().get("seq")
        return trio.until(attempt)

    def settled(self, name, check=lambda names: True):
        """Returns the stream's info once no move is pending and its replicas pass the check."""
        def find():
            info = self.must(f"STREAM.INFO.{name}")
            group = info["cluster"]
            is_current = all(each["current"] for each in group.get("replicas", ()))
            return "desired" not in group and is_current and check(names_of(group)) and info
        return trio.until(find, lambda: self.api(f"STREAM.INFO.{name}"))


class Case(unittest.TestCase):
    cluster = None

    def start(self, **options):
        self.cluster = trio.start(self, **options)
        self.await_registry()

    def await_registry(self):
        count = len(self.cluster.nodes)
        trio.until(lambda: len(self.cluster.partition(REGISTRY).isr) == count, self.cluster.logs)
        self.cluster.settle()

    def client(self, node=1, user=None, **fields):
        if user:
            fields.update({"user": user, "pass": user})
        client = Client(self.cluster[node].nats_port, timeout_s=trio.WAIT_S, **fields)
        self.addCleanup(client.close)
        return client

    def setting(self, topic, name):
        (result,) = self.cluster.ask("DescribeConfigs", resources=[
            {"resource_type": 2, "resource_name": topic, "configuration_keys": [name]}])["results"]
        return result["configs"][0]["value"]

    def assert_error(self, answer, code, description=None):
        self.assertEqual(answer.get("error", {}).get("err_code"), code, answer)
        if description:
            self.assertEqual(answer["error"]["description"], description)


def produce(node, topic, key, value):
    records = batch.build([(key, value, ())], int(time.time() * 1000))
    return kafka(node, "Produce", 12, acks=-1, timeout_ms=trio.WAIT_S * 1000, topic_data=[
        {"name": topic, "partition_data": [{"index": 0, "records": records}]}]
    )["responses"][0]["partition_responses"][0]["error_code"]
