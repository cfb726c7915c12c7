"""A standalone leatd's topics join the cluster with records, settings and committed offsets."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import time
import unittest

from lib import api
from lib import batch
from lib import case
from lib import command
from lib import controller
from lib import leatd
from lib.cluster import loner

PARTIAL = 8
ORDERS = b"orders".ljust(16, b"\2")  # the id that the mock controller assigns


class JoinsTest(unittest.TestCase):
    def setUp(self):
        self.controller = controller.Controller()
        self.addCleanup(self.controller.close)
        self.controller.topic = "__consumer_offsets"
        self.controller.taken.add("taken")
        self.member = loner.Loner(f"127.0.0.1:{self.controller.port}", member="broker")
        self.addCleanup(self.member.close)
        self.addCleanup(lambda: case.has_failed(self) and print(self.member.tail()))

    def begin(self, more=0):
        self.member.start_alone(more)
        self.assertEqual(self.member.stop(), 0)
        self.start()
        self.controller.assign(7)

    def start(self):
        self.member.start()
        case.eventually(lambda: self.member.report()["state"] == "running", 20 * leatd.SLOWER,
                        what=self.member.report)

    def client(self):
        client = api.Client(self.member.port)
        self.addCleanup(client.close)
        return client

    def join(self, *args, code=0):
        done = command.run(self.member.address, "cluster", "join", "--format", "json", "--http",
                           f"127.0.0.1:{self.member.http_port}", *args)
        self.assertEqual(done.code, code, done)
        return {each["topic"]: each for each in json.loads(done.out)}

    def wait_led(self):
        client = self.client()
        self.assertTrue(case.eventually(
            lambda: loner.fetch(client, ORDERS)["error_code"] == 0, 20 * leatd.SLOWER))
        return client

    def post(self, what):
        connection = http.client.HTTPConnection("127.0.0.1", self.member.http_port, timeout=20)
        self.addCleanup(connection.close)
        connection.request("POST", f"/api/v1/cluster/join/{what}?topic=orders", body=b"")
        response = connection.getresponse()
        answer = json.loads(response.read())
        self.assertEqual(response.status, 200, answer)
        return answer

    def test_a_node_that_dies_meanwhile_has_the_old_topic(self):
        self.begin(more=100)
        self.post("announce")
        made = self.client().ask("CreateTopics", 7, topics=[
            {"name": "orders", "num_partitions": -1, "replication_factor": -1,
             "assignments": [{"partition_index": 0, "broker_ids": [7]}]}])
        self.assertEqual(made["topics"][0]["error_code"], 0, made)
        for _ in range(2):
            self.assertTrue(case.eventually(
                lambda: self.post("move")["state"] == "copies", 20 * leatd.SLOWER))
            self.assertEqual(loner.fetch(self.client(), ORDERS)["error_code"], 6)
            self.member.kill()
            self.start()
        self.assertEqual(self.join("--dry-run", "orders")["orders"]["state"], "joins")
        self.assertEqual(self.join("--yes", "orders")["orders"]["state"], "joined")
        self.assertEqual(loner.read(self.wait_led(), ORDERS), self.member.before)

    def test_topics_join(self):
        self.begin()
        plan = self.join("--dry-run")
        states = {"orders": "joins", "empty": "joins", "bound": "stays", "taken": "taken"}
        self.assertEqual({name: each["state"] for name, each in plan.items()}, states)
        self.assertEqual(plan["orders"]["left_out"], "leat.durability")
        self.assertEqual(self.controller.taken, {"taken"})

        done = self.join("--yes", "--replicas", "2", code=PARTIAL)
        states.update(orders="joined", empty="joined")
        self.assertEqual({name: each["state"] for name, each in done.items()}, states)
        client = self.wait_led()
        self.assertEqual(loner.read(client, ORDERS), self.member.before)
        ids = {each.producer_id
               for each in batch.split(loner.fetch(client, ORDERS)["records"])}
        none, allocated = sorted(ids)
        self.assertEqual((none, allocated % 2**30), (-1, 5000))  # the controllers' number
        wanted = {each["name"]: [part["replicas"] for part in each["partitions"]]
                  for each in self.controller.reassignments}
        self.assertEqual(set(wanted), {"orders", "empty"})
        self.assertEqual([(len(each), each[0]) for each in wanted["empty"]], [(2, 7)] * 3)
        self.assertEqual(loner.committed(client), (3, "so far"))

        # A cluster producer that reuses a standalone producer's id is not treated as a duplicate.
        known = batch.build([(None, b"new", ())], int(time.time() * 1000),
                            producer_id=loner.OWN, producer_epoch=0, sequence=0)
        self.assertEqual(loner.produce(client, known), 0)
        self.member.kill()
        self.start()
        batches, aborted = loner.read(self.wait_led(), ORDERS)
        self.assertEqual((batches[:-1], aborted), self.member.before)
        self.assertEqual(batches[-1][2][0][2], b"new")
        self.assertEqual(set(self.join("--dry-run")), {"bound", "taken"})


if __name__ == "__main__":
    unittest.main()
