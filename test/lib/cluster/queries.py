"""A test case whose nodes answer SQL and the console under a mock controller."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import unittest
import urllib.parse

from lib import case
from lib import controller
from lib import leatd
from lib.cluster.member import Member


class Controllers(controller.Controller):
    """A mock controller that supports several live brokers."""

    def __init__(self):
        self.brokers = {}  # id: [epoch, whether it is fenced]
        super().__init__()

    def on_brokerregistration(self, request):
        answer = super().on_brokerregistration(request)
        self.brokers[request["broker_id"]] = [answer["broker_epoch"], True]
        return answer

    def on_brokerheartbeat(self, request):
        broker = self.brokers[request["broker_id"]]
        self.epoch, self.is_fenced = broker
        answer = super().on_brokerheartbeat(request)
        broker[1] = self.is_fenced
        return answer

    def on_allocateproducerids(self, request):
        self.epoch = self.brokers[request["broker_id"]][0]
        return super().on_allocateproducerids(request)

    def on_assignreplicastodirs(self, request):
        return {"directories": request["directories"]}


def topic(name, topic_id, *leaders, epoch=0):
    """Returns the metadata records of a topic with one replica per partition, on `leaders`."""
    return [controller.record(2, "topic", 0, name=name, topic_id=topic_id), *(
        controller.record(3, "partition", 2, partition_id=i, topic_id=topic_id, replicas=[node],
                          isr=[node], leader=node, leader_epoch=epoch, partition_epoch=epoch,
                          directories=[bytes(16)]) for i, node in enumerate(leaders))]


class Pages(Member):
    """A member with helpers for its HTTP API."""

    def connect(self):
        return http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=30 * leatd.SLOWER)

    def post(self, path, body, **fields):
        if path != "/api/v1/sql":
            self.need_console()
        connection = self.connect()
        connection.request("POST", f"{path}?{urllib.parse.urlencode(fields)}", body,
                           {"Content-Type": "application/json"})
        answer = connection.getresponse()
        text = answer.read().decode()
        connection.close()
        return answer.status, [json.loads(line) for line in text.splitlines()]

    def need_console(self):
        """Skips the test if leatd has no console, as in a build without npm."""
        connection = self.connect()
        connection.request("GET", "/api/v1/console")
        status = connection.getresponse().status
        connection.close()
        if status == 404:
            raise unittest.SkipTest("leatd was built without the console")

    def why(self, group):
        self.need_console()
        connection = self.connect()
        connection.request("GET", f"/api/v1/groups/why?group={group}&watch=0")
        answer = json.loads(connection.getresponse().read())
        connection.close()
        return answer

    def sql(self, query, **params):
        return self.post("/api/v1/sql", json.dumps({"sql": query, "params": params}))

    def rows(self, query, **params):
        status, lines = self.sql(query, **params)
        assert status == 200 and not any("@error" in line for line in lines), lines
        return [tuple(line.values()) for line in lines]

    def error(self, query):
        return self.sql(query)[1][0]["error"]["message"]


class Case(unittest.TestCase):
    def node(self, **options):
        node = Pages(f"127.0.0.1:{self.controller.port}", member="broker", **options)
        self.addCleanup(node.close)
        self.addCleanup(lambda: case.has_failed(self) and print(node.tail()))
        return node

    def wait_running(self, *nodes):
        for node in nodes:
            case.eventually(lambda node=node: node.report()["state"] == "running",
                            20 * leatd.SLOWER, what=node.report)
