"""Each node protects views and dead letters, also as a follower or without the definitions."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest

from lib import api
from lib import batch
from lib import browser
from lib import case
from lib import racks
from lib.cluster import tenants
from lib.cluster import trio

CARD, LETTERS = b'{"card":"4111111111111234"}', "report.dead"
RETRY, DENIED, INVALID_CONFIG = 3, 29, 40


class LettersTest(tenants.RacksCase):
    def wait_read(self, node, wanted, topic=LETTERS):
        case.eventually_equal(lambda: racks.values(self.ask(
            node, "gus", "Fetch", 12, session_epoch=-1, topics=racks.topics(topic)
        )["responses"][0]["partitions"][0]), wanted, trio.WAIT_S, 0.1)

    def fill(self, topic, nodes):
        self.cluster.create_topic(topic, [nodes])
        with api.Client(self.cluster[1].port, trio.WAIT_S) as client:
            trio.until(lambda: client.produce(topic, 0, tenants.records(CARD))[0] == 0)

    def mask(self, topic, **definition):
        self.cluster.ask("IncrementalAlterConfigs", resources=[{"resource_type": 4, "configs": [
            {"name": f"leat.mask.{topic}",
             "value": json.dumps({"topic": topic, "rules": ["card=null"]} | definition)}]}])

    def test_a_mask_from_another_broker_hides_what_it_does_not_name(self):
        self.fill("pay", [1, 2, 3])
        with api.Client(self.cluster[1].port, trio.WAIT_S) as client:
            client.produce("pay", 0, batch.build([(b"4111", b'{"id":1,"pin":7}', [])], 1))
        self.cluster.ask("CreateAcls", creations=[
            {"resource_type": 2, "resource_name": "pay", "resource_pattern_type": 3,
             "principal": "User:gus", "host": "*", "operation": 8, "permission_type": 3}])
        self.mask("pay", rules=["id=keep", "card=null"], users=["gus"])
        part = self.ask(1, "gus", "Fetch", 12, session_epoch=-1,
                        topics=racks.topics("pay", 1))["responses"][0]["partitions"][0]
        self.assertEqual([record[1:3] for each in batch.split(part["records"])
                          for record in each.records()], [(None, b'{"id":1,"pin":null}')])

    def test_a_follower_that_loses_the_definitions(self):
        self.fill("pay", [1, 2, 3])
        self.fill("plain", [1, 2])
        self.cluster.ask("CreateAcls", creations=[
            {"resource_type": 2, "resource_name": "*", "resource_pattern_type": 3,
             "principal": "User:gus", "host": "*", "operation": 2, "permission_type": 3}])
        statement = json.dumps({"sql": "CREATE MATERIALIZED VIEW IF NOT EXISTS report AS "
                                       "SELECT json_extract('{}', card) AS x FROM pay"})
        http = browser.Client(self.cluster[1].http_port, "gus", "g")
        trio.until(lambda: http.post("sql", statement)[0] == 200,
                   lambda: http.post("sql", statement))
        self.cluster.lead(1, LETTERS)
        self.cluster.lead(3, "__queries")
        self.wait_read(2, [CARD])
        self.cluster.ask("CreateAcls", creations=[
            {"resource_type": 2, "resource_name": name, "resource_pattern_type": 3,
             "principal": "User:gus", "host": "*", "operation": 3, "permission_type": 2}
            for name in ("pay", "other")])
        self.mask("other")
        self.wait_read(2, [CARD])
        self.cluster.freeze(3, fence=False)
        self.wait_read(2, RETRY)
        self.wait_read(2, RETRY, "report")
        self.wait_read(2, [CARD], "plain")
        # Node 2 sees only this of a new sink, which could write to any topic.
        self.cluster.create_topic("__queries.state.new", [[1]])
        self.wait_read(2, RETRY, "plain")
        self.cluster.thaw(3)
        self.wait_read(2, [CARD])
        self.wait_read(2, [CARD], "plain")
        self.mask("pay")
        for node in self.cluster:
            self.wait_read(node.id, DENIED)
            self.wait_read(node.id, DENIED, "report")
            answer = self.ask(node.id, "gus", "IncrementalAlterConfigs", resources=[
                {"resource_type": 2, "resource_name": LETTERS,
                 "configs": [{"name": "max.message.bytes", "value": "9999"}]}])
            self.assertEqual(browser.error_codes(answer), {INVALID_CONFIG})

    def post(self, node, user, path, **body):
        return browser.Client(self.cluster[node].http_port, user, user[0]).post(
            path, json.dumps(body))

    def sql(self, node, user, statement):
        trio.until(lambda: self.post(node, user, "sql", sql=statement)[0] == 200,
                   lambda: self.post(node, user, "sql", sql=statement))

    def test_a_copy_stays_closed_if_the_controller_deletes_the_topic_before_it(self):
        self.fill("pay", [1, 2, 3])
        self.cluster.create_topic("middle", [[1, 2, 3]])
        self.cluster.create_topic("last", [[1, 2, 3]])
        self.cluster.ask("CreateAcls", creations=[
            {"resource_type": 2, "resource_name": "*", "resource_pattern_type": 3,
             "principal": "User:gus", "host": "*", "operation": 2, "permission_type": 3}])
        for source, target in ("pay", "middle"), ("middle", "last"):
            self.sql(1, "gus", f"CREATE SINK IF NOT EXISTS to_{target} INTO {target} AS "
                               f"SELECT card FROM {source}")
        self.wait_read(1, [CARD], "last")
        self.mask("pay")
        for target in "last", "middle":
            self.sql(2, "gus", f"DROP SINK IF EXISTS to_{target}")
        self.cluster.ask("DeleteTopics", topics=[{"name": "middle"}], timeout_ms=30000)
        self.cluster.ask("CreateAcls", creations=[
            {"resource_type": 2, "resource_name": "pay", "resource_pattern_type": 3,
             "principal": "User:gus", "host": "*", "operation": 3, "permission_type": 2}])
        for node in self.cluster:
            self.wait_read(node.id, DENIED, "last")

        # A node that starts has the former sources only from the registry.
        self.cluster.lead(3, tenants.REGISTRY)
        self.cluster.lead(1, "__queries")
        self.cluster.stop(2)
        self.cluster.freeze(3, fence=False)
        self.cluster[2].start()
        trio.until(lambda: b"does not know yet" in self.post(
            2, "gus", "sql", sql="SELECT card FROM last")[1])
        self.cluster.thaw(3)
        self.wait_read(2, DENIED, "last")

    def test_a_node_without_the_authorizer_waits_for_the_masks_of_an_account(self):
        self.assertEqual(self.create(1, "alice", "pay")["error_code"], 0)
        stored, = (name for name in self.cluster.topics() if name.endswith("pay"))
        self.cluster.lead(1, stored)
        trio.until(lambda: self.produce(1, "alice", "pay", CARD) == 0)
        node = self.cluster[2]
        self.cluster.stop(node)
        trio.until(lambda: self.post(1, "alice", "masks/create", name="m", replace=True,
                                     definition={"topic": "pay", "rules": ["card=null"]})[0] == 200)
        self.cluster.lead(3, tenants.REGISTRY)
        self.cluster.freeze(3, fence=False)
        self.cluster.configure(node, settings=tenants.LISTENERS.format(node=node))
        node.start()
        trio.until(lambda: node.report()["state"] == "running")
        self.assertIn(b"cannot be read at offset 0",
                      self.post(2, "alice", "sql", sql="SELECT card FROM pay")[1])
        self.cluster.thaw(3, wait=False)
        trio.until(lambda: node.report()["halted"])


if __name__ == "__main__":
    unittest.main()
