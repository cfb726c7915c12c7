#!/usr/bin/env python3
"""A cluster's nodes by name, its controllers, leaves and regions, in Chromium and in leat."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import pathlib
import pty
import re
import subprocess
import unittest
import urllib.error
import urllib.request
from unittest import mock

from lib import api
from lib import command
from lib import controller
from lib import kraft
from lib import leatd
from lib import voters

FOLDER = pathlib.Path(__file__).resolve().parent

from lib.cluster import founding
from lib.cluster import trio

KAFKA = 'listen: "KAFKA_ADDRESS"\nbroker.session.timeout.ms: 20000'
# Without no_advertise, the leaf of a dead node would move to another.
MORE = ('leafnodes { listen: "127.0.0.1:-1", no_advertise: true }\n'
        "accounts { SYS {} }\nsystem_account: SYS")
ACLS = "kafka { authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer }"


def get(port, path):
    """Returns the status, and the JSON of a successful response."""
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=60) as response:
            return response.status, json.load(response)
    except urllib.error.HTTPError as error:
        return error.code, None


def on_terminal(node, *words):
    """Returns what leat prints on a terminal."""
    master, slave = pty.openpty()
    with subprocess.Popen([command.BINARY, *words], stdout=slave,
                          env=command.environment(node.address) | {"NO_COLOR": "1"}):
        os.close(slave)
        output = command.read_terminal(master)
    os.close(master)
    return output.decode()


def browse(case, port, tasks, step=None):
    with subprocess.Popen(
            ["node", FOLDER / "topology.mjs", f"http://127.0.0.1:{port}/", str(leatd.SLOWER),
             os.environ.get("LEAT_SHOTS", "")], env=os.environ | {"LEAT_TASKS": tasks},
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as browser:
        line = browser.stdout.readline()
        if line == "step\n":
            step()
            line = browser.communicate("\n")[0]
    case.assertEqual((browser.returncode, line), (0, "fine\n"))


class Topology(founding.FakeJavaCase):
    """Three nodes that believe they run the controllers, for which a mock answers."""

    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch.object(controller, "NODE_ID", founding.ID_BASE + 1))
        self.quorum, self.members = founding.QuorumCase.members(
            self, 3, kafka=KAFKA, more=MORE)
        self.quorum.report_no_authorizer()
        with api.Client(self.quorum.port) as client:
            client.ask("CreateTopics", topics=[
                {"name": name, "num_partitions": -1, "replication_factor": -1, "assignments": [
                    {"partition_index": at, "broker_ids": ids} for at, ids in enumerate(places)]}
                for name, places in (("orders", [[1, 2, 3], [3, 1, 2]]), ("sensors", [[1]]),
                                     ("visits", [[3]]))])
        self.until(lambda: self.names() == {1: "n1", 2: "n2", 3: "n3"}, self.names)

    def leat(self, *words, code=command.OK):
        done = command.run(self.members[1].address, *words)
        self.assertEqual(done.code, code, done)
        return done.out + done.err

    def names(self):
        done = command.run(self.members[1].address, "cluster", "info", "--format", "json")
        rows = json.loads(done.out)["brokers"] if done.code == command.OK else []
        return {row["broker"]: row.get("name") for row in rows}

    def kill_n3(self):
        self.members[2].kill()
        self.quorum.fence(3)
        self.quorum.behind = [founding.ID_BASE + 3]
        self.until(lambda: 3 not in self.names())

    def add_leaf(self, name, hub):
        """Returns the leaf's HTTP port."""
        port = re.search(r"leaf nodes on 127.0.0.1:(\d+)", "".join(hub.lines))[1]
        http = leatd.free_port()
        leaf = leatd.Server(nats=True, cores=1, config=(
            f"server_name: {name}\nhttp: 127.0.0.1:{http}\n"
            f'leafnodes {{ remotes: [{{ url: "nats://127.0.0.1:{port}" }}] }}'))
        self.addCleanup(leaf.close)
        leaf.start()
        return http

    def test_page(self):
        port = self.members[1].http_port
        spoke = self.add_leaf("shop-oslo", self.members[1])
        self.add_leaf("shop-lima", self.members[2])
        for node, status in ("3", 200), ("9", 404), ("n3", 400):
            self.assertEqual(get(port, f"/api/v1/cluster/leaves?node={node}")[0], status)
        browse(self, port, "healthy,broken", self.kill_n3)
        browse(self, spoke, "spoke")

    def test_leat_takes_and_shows_names(self):
        node = self.members[1]
        self.assertRegex(on_terminal(node, "cluster", "info"), r"BROKER +NAME .*\n +1 +n1 ")
        self.assertRegex(on_terminal(node, "topic", "describe", "orders"), r" 1 +n3 +n3,n1,n2 ")
        self.assertRegex(self.leat("topic", "describe", "orders"), r" 1 +3 +3,1,2 ")
        self.assertNotIn("NAME", self.leat("cluster", "info"))
        moves = command.run(node.address, "cluster", "move", "n3", "1", "visits", "--dry-run",
                            "--format", "json")
        self.assertEqual([(row["from"], row["to"]) for row in json.loads(moves.out)], [(3, 1)])
        self.assertIn("neither a broker id nor the name",
                      self.leat("cluster", "leave", "n9", code=command.USAGE))
        self.assertEqual(self.leat("config", "show", "broker", "n3", "node.id"),
                         self.leat("config", "show", "broker", "3", "node.id"))
        self.assertRegex(on_terminal(node, "cluster", "balance", "--dry-run", "--http",
                                     f"127.0.0.1:{node.http_port}"), r"NODE +STATE .*\nn1 ")
        self.kill_n3()
        self.assertIn("broker 3 is down",
                      self.leat("cluster", "status", "n3", code=command.NOT_FOUND))
        self.assertRegex(on_terminal(node, "cluster", "status"), "visits .* 3 +n3 .* is down")
        self.assertIn("Unregistered broker 3", self.leat("cluster", "unregister", "n3", "--yes"))

    def test_leat_reports_failures(self):
        def ask(*words, node=self.members[1]):
            return json.loads(command.run(node.address, *words, "--format", "json").out)

        def findings():
            rows = ask("doctor", "--nats", f"127.0.0.1:{self.members[1].nats_port}")
            return "".join(f"{row['result']} {row['what']}: {row['fix']}\n" for row in rows)

        for node in self.members:
            self.until(lambda node=node: ask("cluster", "info", node=node)["controller"] == 1)
            rows = ask("cluster", "info", node=node)["brokers"]
            self.assertEqual([row["broker"] for row in rows if row["controller"]], [1])
        self.kill_n3()
        self.assertRegex(findings(), r"warning broker 3 \(n3\) at .* is down or fenced: start it")
        status = ask("cluster", "status")
        self.assertEqual([(row["name"], row["replicas"]) for row in status["down"]], [("n3", 3)])
        self.assertIn("orders", [row["topic"] for row in status["not_in_sync"]])
        self.assertNotRegex(on_terminal(self.members[1], "cluster", "status"), "(?m)^orders ")

        # No controller fences the second node or replaces its leaders, as without a majority.
        self.members[0].kill()
        self.assertRegex(findings(), "problem .* partitions have a leader that does not respond")


class Regions(unittest.TestCase):
    def start(self, name, others=(), config=""):
        """Returns the server, its HTTP port and its entry in the list of gateways."""
        http, port = leatd.free_port(), leatd.free_port()
        server = leatd.Server(nats=True, cores=1, config=(
            f"server_name: {name}-1\nhttp: 127.0.0.1:{http}\nping_interval: 1\n{config}\n"
            f"jetstream: false\ngateway {{ name: {name}, listen: 127.0.0.1:{port}\n"
            f"authorization {{ user: peer, password: peer }}\ngateways: [{', '.join(others)}] }}"))
        self.addCleanup(server.close)
        return server.start(), http, f'{{ name: {name}, url: "nats://127.0.0.1:{port}" }}'

    def test_the_map_shows_the_other_regions(self):
        west, _, entry = self.start("west")
        _, http, _ = self.start("east", [entry, self.start("south")[2]])
        browse(self, http, "regions", west.kill)

    def test_the_regions_need_the_right_to_describe_the_cluster(self):
        _, http, _ = self.start("east", [self.start("west")[2]], ACLS)
        browse(self, http, "hiddenRegions")


class ExternalControllers(unittest.TestCase):

    def test_leat_names_the_active_controller(self):
        self.enterContext(mock.patch.object(kraft, "Controller", voters.Quorum))
        cluster = trio.start(self, count=2, routes=False, jetstream=False)
        done = command.run(cluster[2].address, "cluster", "info", "--format", "json")
        found = json.loads(done.out)
        self.assertEqual((found["controller"], [row["controller"] for row in found["brokers"]]),
                         (controller.NODE_ID, [False, False]))


if __name__ == "__main__":
    unittest.main()
