"""Three nats-server.conf files with real controllers, which leatd configures and runs itself."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import subprocess

from lib import api
from lib import pki
from lib import raw
from lib.compat.founded import KAFKA
from lib.compat.founded import FoundedCase

LOGINS = """
authorization { users: [ { user: guest, password: g }, { user: ann, password: a } ] }
no_auth_user: guest
"""


class SampleTest(FoundedCase):

    def test_three_files_give_a_cluster_for_both_protocols(self):
        self.found()
        self.load_start()
        self.load_stop()
        self.judge()


class ProceduresTest(FoundedCase):

    def test_rolling_restart_and_an_emptied_disk_with_tls_and_authorization(self):
        folder = self.folder()
        authority = pki.Authority(folder)
        authority.sign("node")
        self.found(
            kafka='authorizer.class.name: "org.apache.kafka.metadata.authorizer.StandardAuthorizer"'
                  '\nsuper.users: "User:ANONYMOUS"', url="nats://route:s3cret@127.0.0.1",
            cluster=f'authorization {{ user: route, password: s3cret }}\n'
                    f'tls {{ cert_file: "{folder}/node.crt", key_file: "{folder}/node.key", '
                    f'ca_file: "{authority.certificate}" }}')
        self.load_start()
        for node in self.nodes:
            self.until(lambda node=node: node.report()["stop"]["safe"], node.report)
            node.restart()
            self.wait_whole()
            self.load_goes_on()
        before = self.nodes[0].stored()["voters"]
        self.nodes[0].wipe()
        self.load_goes_on()
        self.nodes[0].start()
        self.until(lambda: self.nodes[1].stored()["voters"] != before)
        self.wait_whole()
        self.nodes[1].kill()  # the new controller is now needed for a majority
        self.load_goes_on()
        self.load_stop()
        self.nodes[1].start()
        self.wait_whole()
        self.judge()

    def test_logins_close_the_controller_and_replication_ports(self):
        def is_served(port):
            with contextlib.suppress(raw.Closed, ConnectionResetError), api.Client(port) as client:
                return bool(client.ask("DescribeCluster", 1))
            return False

        self.found()
        ports = [node.route_port + step for node in self.nodes for step in (1, 2)]
        self.assertEqual([is_served(port) for port in ports], [True] * 6)
        self.load_start()
        for node in self.nodes:
            node.stop()
        for node in self.nodes:
            node.config = node.config.replace("kafka {", "kafka { anonymous: true") + LOGINS
            node.start()
        self.wait_whole()
        self.load_goes_on()
        self.nodes[0].wipe()
        self.nodes[0].start()
        self.wait_whole()
        self.assertEqual([is_served(port) for port in ports], [False] * 6)
        self.load_stop()
        self.judge()

    def test_two_lost_disks_are_restored_from_the_survivor(self):
        self.found()
        self.load_start()
        self.load_stop()
        self.wait_whole()
        *lost, survivor = self.nodes
        for node in lost:
            node.wipe()
        archive = self.folder() / "metadata.tar"
        self.until(lambda: survivor.report()["controller"] == -1, survivor.report)
        subprocess.run(["tar", "-cf", archive, "-C", survivor.data, "cluster.setup",
                        "controller/metadata"], check=True)
        for node in lost:
            node.data.mkdir()
            subprocess.run(["tar", "-xf", archive, "-C", node.data], check=True)
            node.args = ["--recover", "controller"]
            node.start()
        self.wait_whole()
        self.judge()

    def test_a_fourth_node_replaces_a_removed_voter(self):
        self.found()
        fourth = self.node("n4")
        fourth.configure(self.nodes, more=f"kafka {{\n{KAFKA}\n}}")
        fourth.start()
        self.until(lambda: fourth.report()["state"] == "running", fourth.report)
        self.assertEqual(fourth.children(), [])
        removed = self.nodes.pop()
        removed_id = removed.report()["node_id"]
        removed.kill()
        self.until(lambda: any(each["fenced"] for each in fourth.report()["brokers"]))
        with contextlib.closing(api.Client(fourth.port, timeout_s=self.timeout_s)) as client:
            self.assertEqual(client.ask("UnregisterBroker", broker_id=removed_id)["error_code"], 0)
        wanted = sorted(1_000_000 + node.report()["node_id"] for node in (*self.nodes, fourth))
        self.until(lambda: [each["id"] for each in fourth.report()["voters"]
                            if each["current"]] == wanted, fourth.report)
