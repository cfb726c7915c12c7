"""A node describes topics as the controller does, and reads do not delay changes."""
# SPDX-License-Identifier: Apache-2.0
import concurrent.futures
import contextlib
import unittest
from unittest import mock

from lib import api
from lib.cluster import trio

TOPIC, GROUP, OWN, DEFAULT = 2, 32, 1, 5
UNKNOWN_TOPIC = 3
# Kafka's code of the type, the default, and the function that normalizes a value.
SETTINGS = {"retention.ms": (5, "604800000", int), "segment.ms": (5, "604800000", int),
            "min.cleanable.dirty.ratio": (6, "0.5", float), "preallocate": (1, "false", str.lower),
            "compression.type": (2, "producer", str.strip),
            "cleanup.policy": (7, "delete", lambda text: text.replace(" ", ""))}
USUAL = {
    "all": {"retention.ms": "-1", "segment.ms": "60000", "min.cleanable.dirty.ratio": "0.01",
            "preallocate": "true", "compression.type": "lz4", "cleanup.policy": "compact,delete"},
    **{f"own-{i}": {"retention.ms": str(i)} for i in range(10)},
    "other": {"segment.ms": "70000"}, "plain": {}}
UNUSUAL = {f"unusual-{i}": dict([pair]) for i, pair in enumerate((
    ("retention.ms", "+5"), ("retention.ms", "007"), ("retention.ms", "-0"),
    ("min.cleanable.dirty.ratio", "0.10"), ("min.cleanable.dirty.ratio", "1"),
    ("min.cleanable.dirty.ratio", "0."), ("preallocate", "TRUE"), ("compression.type", " lz4"),
    ("cleanup.policy", "compact, delete")))}


def resources_of(names, keys=None):
    return [{"resource_type": TOPIC, "resource_name": name, "configuration_keys": keys}
            for name in names]


def new_topic(name, settings):
    return {"name": name, "num_partitions": 1, "replication_factor": 1,
            "configs": [{"name": key, "value": value} for key, value in settings.items()]}


class DescriptionsTest(unittest.TestCase):
    """The first two tests also run under Kafka's controllers."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = trio.start_for_class(cls, count=2, routes=False, jetstream=False)
        cls.controller = cls.cluster.controller
        if cls.cluster.is_mock:
            cls.controller.before["DescribeConfigs"] = cls.describe_with_defaults
            cls.controller.report_no_authorizer()
        made = cls.cluster.ask("CreateTopics", timeout_ms=60000, topics=[
            new_topic(*each) for each in {**USUAL, **UNUSUAL, "changed": {}}.items()])
        assert not any(each["error_code"] for each in made["topics"]), made

    @classmethod
    def describe_with_defaults(cls, request):
        def config(name, stored):
            kind, default, normalize = SETTINGS[name]
            synonyms = [{"name": "log." + name, "value": default, "source": DEFAULT}]
            if stored is not None:
                synonyms.insert(0, {"name": name, "value": str(normalize(stored)), "source": OWN})
            return {"name": name, "value": synonyms[0]["value"], "config_type": kind,
                    "config_source": synonyms[0]["source"],
                    "synonyms": synonyms if request["include_synonyms"] else [],
                    "documentation": name if request["include_documentation"] else None}
        response = cls.controller.on_describeconfigs(request)
        for asked, result in zip(request["resources"], response["results"]):
            if result["resource_type"] == TOPIC and not result["error_code"]:
                stored = {each["name"]: each["value"] for each in result["configs"]}
                result["configs"] = [config(name, stored.get(name)) for name in SETTINGS
                                     if name in (asked["configuration_keys"] or SETTINGS)]
        return response

    def setUp(self):
        trio.show_on_failure(self, self.cluster)

    def need_mock(self):
        if not self.cluster.is_mock:
            self.skipTest("it controls the controller")

    def ask(self, node, name, **fields):
        with contextlib.closing(api.Client(self.cluster[node].port, timeout_s=trio.WAIT_S)) as one:
            return one.ask(name, **fields)

    def change(self, value):
        found = self.ask(1, "IncrementalAlterConfigs", resources=[{
            "resource_type": TOPIC, "resource_name": "changed",
            "configs": [{"name": "retention.ms", "value": value}]}])
        self.assertEqual(found["responses"][0]["error_code"], 0)

    def read(self):
        found = self.ask(2, "DescribeConfigs",
                         resources=resources_of(["plain", "changed"], ["retention.ms"]))
        return found["results"][1]["configs"][0]["value"]

    def described_at_controller(self):
        return [each["resource_name"] for name, asked in self.controller.requests
                if name == "DescribeConfigs" for each in asked["resources"]
                if each["resource_type"] == TOPIC]

    def test_the_answer_is_that_of_the_controller(self):
        names = ["missing", *USUAL, "not valid", *UNUSUAL, "all"]
        for order, keys, is_long in ((1, None, True), (-1, [], False),
                                     (1, ["retention.ms", "unknown"], False)):
            fields = {"include_synonyms": is_long, "include_documentation": is_long, "resources": [
                {"resource_type": GROUP, "resource_name": "g"},
                *resources_of(names[::order], keys)]}
            self.assertEqual(self.ask(2, "DescribeConfigs", **fields),
                             self.cluster.send("DescribeConfigs", **fields))

    def test_a_change_is_visible_at_another_node(self):
        for value in map(str, range(1000, 1020)):
            self.change(value)
            self.assertEqual(self.read(), value)

    def test_a_node_that_is_behind_does_not_answer_from_its_metadata(self):
        self.need_mock()
        self.controller.deafen(2)
        self.addCleanup(self.controller.hear, 2)
        self.change("77")
        self.assertEqual(self.read(), "77")

    def test_a_node_knows_the_topics_that_it_has_created(self):
        self.need_mock()
        client = self.enterContext(api.Client(self.cluster[2].port, trio.WAIT_S))
        self.addCleanup(self.controller.hear, 2)

        def explicit(name):
            self.assertEqual(client.create_topic(name)[0], 0)
            return client.metadata([name])

        def automatic(name):
            return client.metadata([name], create=True)
        for create in explicit, automatic:
            name = create.__name__
            with self.subTest(name), concurrent.futures.ThreadPoolExecutor() as pool:
                self.controller.deafen(2)
                answer = pool.submit(create, name)
                self.cluster.partition(name)
                self.controller.hear(2)
                self.assertEqual(answer.result(), {name: (0, {0: 0})})
        self.controller.deafen(2)
        self.assertEqual(explicit("late"), {"late": (UNKNOWN_TOPIC, {})})

    def test_the_leader_of_a_new_topic_lists_its_offsets(self):
        self.need_mock()
        clients = {node: self.enterContext(api.Client(self.cluster[node].port, trio.WAIT_S))
                   for node in (1, 2)}
        for name in (f"fresh-{i}" for i in range(20)):
            topic, = clients[2].ask("Metadata", topics=[{"name": name}],
                                    allow_auto_topic_creation=True)["topics"]
            self.assertEqual(topic["error_code"], 0)
            leader = clients[topic["partitions"][0]["leader_id"]]

            def listed():
                found = leader.ask("ListOffsets", replica_id=-1, topics=[{
                    "name": name, "partitions": [{"partition_index": 0, "timestamp": -1}]}])
                partition = found["topics"][0]["partitions"][0]
                # The leader's metadata may be behind, and clients retry after this error.
                return partition["error_code"] != UNKNOWN_TOPIC and partition
            found = trio.until(listed)
            self.assertEqual((found["error_code"], found["offset"]), (0, 0), name)

    def test_the_controller_describes_only_enough_topics_to_show_the_defaults(self):
        self.need_mock()
        self.cluster.settle()
        self.controller.requests.clear()
        self.ask(2, "DescribeConfigs", resources=resources_of(USUAL))
        self.assertEqual(self.described_at_controller(), ["all", "own-0", "other"])

    def test_a_slow_read_delays_no_change(self):
        self.need_mock()
        reads = {"DescribeConfigs": {"resources": resources_of(["plain"])},
                 "DescribeAcls": {"resource_type_filter": 1, "operation": 1, "permission_type": 1},
                 "ListPartitionReassignments": {"timeout_ms": 60000}}
        for name, fields in reads.items():
            events, usual = [], self.controller.before.get(name)

            def hold(request, name=name, events=events, usual=usual):
                events.append("held")
                events.append(self.controller.changed.wait_for(
                    lambda: name in self.controller.partitions, 20))
                return usual and usual(request)
            with (mock.patch.dict(self.controller.before, {name: hold}),
                  concurrent.futures.ThreadPoolExecutor() as pool):
                read = pool.submit(self.ask, 2, name, **fields)
                trio.until(events.copy)
                self.ask(2, "CreateTopics", topics=[new_topic(name, {})])
                read.result()
            self.assertEqual(events, ["held", True], name)


if __name__ == "__main__":
    unittest.main()
