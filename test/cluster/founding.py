"""Tests how nodes found and join a cluster and run their controllers, with a script as Java."""
# SPDX-License-Identifier: Apache-2.0
import base64
import contextlib
import hashlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time
import unittest
import urllib.error
import urllib.request

from lib import api
from lib import command
from lib import founders
from lib import jetstream
from lib import leatd
from lib import measure
from lib import pki
from lib.cluster.founding import ID_BASE
from lib.cluster.founding import QUICK
from lib.cluster.founding import FakeJavaCase
from lib.cluster.founding import QuorumCase
from lib.cluster.founding import admits
from lib.cluster.founding import calls
from lib.cluster.founding import properties

AUTHORIZER = 'authorizer.class.name: "kafka.security.authorizer.AclAuthorizer"'
NOT_CONTROLLER = 41


def is_running(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


class FoundingTest(FakeJavaCase):

    def test_three_files_found_one_cluster_and_a_fourth_joins(self):
        *nodes, fourth = self.nodes(4)
        nodes[2].start()
        nodes[0].start()
        self.until_why(nodes[0], "1 of the configured routes has not answered")
        with jetstream.Client(nodes[0].nats_port) as one, \
                jetstream.Client(nodes[2].nats_port) as two:
            one.subscribe("early")
            self.until(lambda: two.publish("early", "core NATS works") or one.settle())
            self.until_why(nodes[2], "1 of the configured routes has not answered")
            error = two.api("STREAM.NAMES")["error"]
            self.assertEqual(error["err_code"], 10008)
            self.assertIn("unavailable: 1 of the configured routes", error["description"])
        self.assertFalse(calls(nodes[0], "") or nodes[0].controller.exists())

        cluster = self.found(nodes)
        voters = ",".join("{id}@{host}:{port}:{directory}".format(**each)
                          for each in nodes[0].stored()["voters"])
        for node in nodes:
            (call,) = calls(node, "StorageTool")
            self.assertIn(f"--cluster-id {cluster} ", call)
            self.assertTrue(call.endswith(f"--initial-controllers {voters}"), call)
            self.assertIn(f"{node.report()['node_id'] + ID_BASE}@127.0.0.1:{node.route_port + 1}:",
                          voters)
            self.assertFalse((node.controller / "founders").exists())

        fourth.start()
        self.until(lambda: f"{cluster}, as a broker only" in fourth.tail())
        self.assertFalse(calls(fourth, "") or fourth.controller.exists())

    def test_adjacent_route_ports(self):
        def is_usable(port):
            return all(each in leatd.ports.RANGE and each not in leatd.ports.taken
                       and leatd.ports.lock(each) and leatd.ports.is_free(each)
                       for at in (port + 10000, port + 20000) for each in range(at, at + 3))
        nodes = self.nodes()
        first = next(filter(is_usable, iter(founders.three_ports, None)))
        for index, node in enumerate(nodes):
            node.route_port = first + index
        for node in nodes:
            node.configure(nodes, more=f"kafka {{\n{QUICK}}}")
        self.found(nodes)
        self.assertCountEqual([each["port"] for each in nodes[0].stored()["voters"]],
                              [node.route_port + 10000 for node in nodes])

    def test_two_nodes_say_that_they_are_too_few(self):
        nodes = self.nodes(2)
        for node in nodes:
            self.assertIn("cluster.routes lists fewer than 3 nodes", node.start().tail())
        why = "a cluster needs 3 Leat nodes with JetStream, and 2 are connected: add a node"
        self.until_why(nodes[0], why)
        with self.assertRaises(urllib.error.HTTPError) as health:
            urllib.request.urlopen(f"http://127.0.0.1:{nodes[0].http_port}/healthz",
                                   timeout=self.timeout_s)
        with health.exception:
            self.assertIn(why, health.exception.read().decode())

    def test_a_seed_without_routes_founds_a_cluster_only_on_request(self):
        seed, *others = nodes = self.nodes()
        seed.configure([])
        self.assertRegex("".join(seed.start().lines), "WRN.*single server.*'seed: true'")
        seed.stop()
        seed.configure([], "seed: true", f"kafka {{ {QUICK} }}")
        for node in others:
            node.configure([seed], more=f"kafka {{ {QUICK} }}")
        self.found(nodes)

    def test_emptied_disks_never_found_again(self):
        nodes = self.nodes()
        cluster = self.found(nodes)
        nodes[2].kill()
        for node in nodes[:2]:
            node.wipe()
            (node.folder / "java.log").unlink()
            node.start()
        self.until_why(nodes[0], "1 of the configured routes has not answered")
        self.assertEqual(self.found(nodes), cluster)
        for node in nodes[:2]:
            self.assertIn("--no-initial-controllers", calls(node, "StorageTool")[0])

        # Controllers that have lost their metadata get no vote, so they cannot elect an empty log.
        for node in nodes:
            node.kill()
            shutil.rmtree(node.controller)
            (node.folder / "java.log").unlink()
        self.assertEqual(self.found(nodes), cluster)
        for node in nodes:
            self.assertIn("--no-initial-controllers", calls(node, "StorageTool")[0])

        # This is what a restore from leat backup leaves.
        for node in nodes:
            node.kill()
            shutil.rmtree(node.controller)
            (node.data / "cluster.setup").unlink()
        for node in nodes:
            node.start()
        for node in nodes:
            self.until_why(node, "belongs to an existing cluster")

    def test_a_voter_without_its_log_gets_no_vote(self):
        node, *others = self.nodes()
        self.found([node, *others])
        node.kill()
        shutil.rmtree(node.controller / "metadata/__cluster_metadata-0")
        (node.folder / "java.log").unlink()
        self.found([node])
        self.assertIn("--no-initial-controllers", "".join(calls(node, "StorageTool")))
        node.kill()
        node.args = ["--recover", "controller"]
        with self.assertRaisesRegex(leatd.ServerError, "needs a voter's copy"):
            node.start()

    def test_a_founder_continues_after_crashes(self):
        nodes = self.nodes()
        founder = nodes[0]
        (founder.folder / "format-fails").touch()
        for node in nodes:
            node.start()
        self.until(lambda: "cluster" in founder.stored())
        cluster = founder.stored()["cluster"]
        founder.restart(kill=True)
        self.until(lambda: "failed with status 3" in founder.tail())
        founder.kill()
        (founder.folder / "format-fails").unlink()
        self.assertEqual(self.found(nodes), cluster)
        self.assertIn("--initial-controllers", calls(founder, "StorageTool")[-1])

    def test_nodes_on_every_interface_find_their_hosts(self):
        """n1 and n2 are listed by a name, and n3 is not listed."""
        nodes = self.nodes()
        for node, routes in zip(nodes, (nodes[:2], nodes[:1], nodes[:1])):
            node.route_host = "0.0.0.0"
            node.configure(routes, more=f"kafka {{ {QUICK} }}", url="nats://localhost")
        self.found(nodes)
        first, second, third = (each["host"] for each in nodes[0].stored()["voters"])
        self.assertEqual((first, third), ("localhost", "127.0.0.1"))
        # n2 learns its name only if the route from n1 opens before the cluster is founded.
        self.assertIn(second, ("localhost", "127.0.0.1"))
        self.assertEqual(properties(nodes[0])["listeners"],
                         f"CONTROLLER://:{nodes[0].route_port + 1}")

    def test_the_child_is_restarted_and_ends_with_its_parent(self):
        nodes = self.nodes()
        self.found(nodes)
        os.kill(nodes[0].children()[0], signal.SIGKILL)
        self.until(lambda: len(calls(nodes[0], "kafka.Kafka")) == 2 == len(nodes[0].children()))
        self.assertIn("the controller exited with status 137", nodes[0].tail())
        self.assertEqual(len(calls(nodes[0], "StorageTool")), 1)
        self.assertTrue(is_running(nodes[0].children()[-1]))
        self.assertEqual(nodes[0].stop(), 0)
        self.assertFalse(is_running(nodes[0].children()[-1]))
        nodes[1].kill()
        self.until(lambda: not is_running(nodes[1].children()[-1]))

    def test_a_service_manager_runs_the_controller(self):
        nodes = self.nodes()
        service = subprocess.Popen([leatd.BINARY, "controller", "--data", nodes[1].data],
                                   env={**os.environ, **nodes[1].variables})
        self.addCleanup(service.wait)
        self.addCleanup(service.kill)
        nodes[1].variables = {"LEAT_CONTROLLER": "external"}
        self.found(nodes)
        self.assertEqual(nodes[1].children(), [])
        self.assertEqual(int(calls(nodes[1], "kafka.Kafka")[0].split()[0]), service.pid)

    def test_a_controller_does_not_outlive_its_directory(self):
        nodes = self.nodes()
        self.found(nodes)
        for node, lose in ((nodes[0], lambda: shutil.rmtree(nodes[0].controller / "metadata")),
                           (nodes[1], lambda: nodes[1].data.rename(nodes[1].folder / "old"))):
            pid = node.children()[0]
            lose()
            self.until(lambda pid=pid: not is_running(pid))
        self.until(lambda: len(calls(nodes[0], "kafka.Kafka")) == 2)
        self.assertIn("--no-initial-controllers", calls(nodes[0], "StorageTool")[1])

    def test_the_environment_chooses_the_garbage_collector(self):
        nodes = self.nodes()
        nodes[0].variables["JDK_JAVA_OPTIONS"] = "-Xmx256m -XX:+UseG1GC"
        self.found(nodes)
        self.assertEqual([len(calls(node, "+UseSerialGC")) for node in nodes], [0, 2, 2])

    def test_java_gets_only_options_that_it_knows(self):
        """Java must not ignore unknown options, which may be the user's mistakes."""
        nodes = self.nodes()
        for node, version in zip(nodes, ("17.0.8", "17.0.15", "25")):
            home = node.variables["JAVA_HOME"] = self.home / version
            shutil.copytree(self.home / "bin", home / "bin")
            (home / "release").write_text(f'JAVA_VERSION="{version}"\n')
        self.found(nodes)
        self.assertEqual([len(calls(node, "TrimNativeHeap")) for node in nodes], [0, 1, 1])
        self.assertEqual([calls(node, "IgnoreUnrecognized") for node in nodes], [[], [], []])
        self.assertEqual([len(calls(node, "unsafe-memory-access")) for node in nodes], [0, 0, 1])

    def test_secrets_are_private(self):
        authority = pki.Authority(self.home)
        authority.sign("node")
        pki.openssl("ec", "-in", "node.key", "-out", "old.key", folder=self.home)
        nodes = self.nodes(
            kafka='authorizer.class.name: "org.apache.kafka.metadata.authorizer.StandardAuthorizer"'
                  '\nsuper.users: "User:zoë"', url="nats://route:s3cret@127.0.0.1",
            cluster=f'authorization {{ user: route, password: s3cret }}\ntls {{ cert_file: '
                    f'"{self.home}/node.crt", key_file: "{self.home}/old.key", '
                    f'ca_file: "{authority.certificate}" }}')
        self.found(nodes)
        node, found = nodes[0], properties(nodes[0])
        self.assertEqual(found["listener.security.protocol.map"], "CONTROLLER:SASL_SSL")
        self.assertEqual(found["listener.name.controller.ssl.client.auth"], "required")
        self.assertEqual(found["super.users"], "User:zo\\u00eb;User:__leat_node")
        self.assertIn("BEGIN PRIVATE KEY", (node.controller / "keystore.pem").read_text())
        self.assertEqual(node.controller.stat().st_mode & 0o777, 0o700)
        secret = re.search(r'password="(\S+)"', str(found))[1]
        public = str((calls(node, ""), node.lines, node.stored(), node.report()))
        self.assertNotIn(secret, public)
        self.assertNotIn("s3cret", public + str(found))

    def test_the_controller_gets_no_value_that_kafka_refuses(self):
        nodes = self.nodes(kafka="compression.gzip.level: 0\ncompression.lz4.level: 1\n"
                                 "log.cleaner.dedupe.buffer.size: 1048576")
        self.found(nodes)
        names = [name for name in properties(nodes[0]) if name.startswith(("compr", "log.clean"))]
        self.assertEqual(names, ["compression.lz4.level"])

    def test_no_file_of_an_encrypted_node_has_a_credential(self):
        authority = pki.Authority(self.home)
        authority.sign("node")
        node, *_ = nodes = self.nodes(
            cluster=authority.block("node") + "authorization { user: route, password: s3cret }")
        secrets = ("BEGIN PRIVATE KEY",
                   base64.urlsafe_b64encode(hashlib.sha256(b"s3cret").digest()).decode()[:43])
        self.found(nodes)
        node.stop()
        node.encryption = f"key: {'k' * 32}"
        node.variables = {**node.variables, "LEAT_CONTROLLER": "external"}
        node.start()
        service = subprocess.Popen([leatd.BINARY, "controller", "--data", node.data],
                                   env={**os.environ, **node.variables})
        self.addCleanup(service.wait)
        self.addCleanup(service.kill)
        self.until(lambda: calls(node, "kafka.Kafka")[-1].startswith(f"{service.pid} "))
        for secret in secrets:
            self.assertIn(secret, (node.folder / "java.secrets").read_text())
            self.assertEqual([path for path in node.data.rglob("*")
                              if path.is_file() and secret.encode() in path.read_bytes()], [])

    def test_only_the_certificates_of_nodes_open_the_other_ports(self):
        authority = pki.Authority(self.home)
        authority.sign("alice", names="DNS:alice")
        nodes = self.nodes(4, cluster="TLS")
        for node in nodes:
            authority.sign(node.name, f"/O=a.b/CN={node.name}")
            node.config = node.config.replace("TLS", authority.block(node.name))
        first, replication = nodes[0], nodes[0].route_port + 2

        def rules():
            return sorted(properties(first)["ssl.principal.mapping.rules"].split("RULE:")[1:])
        self.found(nodes[:3])
        self.assertEqual([rule.rstrip(",") for rule in rules()],
                         [f"^CN=n{i},O=a\\u005cx2eb$/__leat_node/" for i in (1, 2, 3)])
        self.assertEqual([name for name in ("n1", "n2", "n4", "alice")
                          if authority.kafka_admits(name, replication)], ["n1", "n2"])
        before = calls(first, "kafka.Kafka")
        nodes[3].start()
        self.until(lambda: calls(first, "kafka.Kafka") != before)
        for node in nodes:
            node.stop()
        first.start()
        self.assertEqual(len(rules()), 4)
        first.process.send_signal(signal.SIGHUP)
        self.until(lambda: "Reloaded server configuration" in first.tail())
        self.assertEqual([name for name in ("n4", "alice")
                          if authority.kafka_admits(name, replication)], ["n4"])

    def test_a_copy_restores_a_controller(self):
        nodes = self.nodes()
        cluster = self.found(nodes)
        lost, own = nodes[1], nodes[1].stored()["voters"][1]
        lost.wipe()
        shutil.copytree(nodes[0].controller / "metadata", lost.controller / "metadata")
        shutil.copy(nodes[0].data / "cluster.setup", lost.data)
        with self.assertRaisesRegex(leatd.ServerError, "start once with --recover controller"):
            lost.start()
        lost.args = ["--recover", "controller"]
        lost.start()
        self.until(lambda: len(calls(lost, "kafka.Kafka")) == 2)
        self.assertEqual(len(calls(lost, "StorageTool")), 1)
        self.assertEqual((lost.controller / "metadata/meta.properties").read_text(),
                         f"version=1\ncluster.id={cluster}\ndirectory.id={own['directory']}\n"
                         f"node.id={own['id']}\n")


class SettingsTest(FakeJavaCase):

    def refused(self, node, message):
        with self.assertRaisesRegex(leatd.ServerError, message):
            node.start()
        node.lines.clear()

    def test_without_java_or_jars(self):
        (node,) = self.nodes(1)
        node.variables = {"JAVA_HOME": "", "PATH": self.home, "LEAT_KAFKA_JARS": self.home}
        self.refused(node, "java was not found: install the package leat-controller")
        (self.home / "bin/kafka_2.13-4.3.0.jar.bak").touch()
        node.variables = {"JAVA_HOME": self.home, "LEAT_KAFKA_JARS": self.home / "bin"}
        self.refused(node, "jars are not in .*/bin: install the package leat-controller")
        checked = subprocess.run([*node.command(), "-t"], capture_output=True, text=True,
                                 check=True, timeout=self.timeout_s)
        self.assertRegex(checked.stdout, "valid, but it cannot start .* jars are not in")
        (self.home / "release").write_text('IMPLEMENTOR="Debian"\nJAVA_VERSION="11.0.24"\n')
        node.variables = {"JAVA_HOME": self.home, "LEAT_KAFKA_JARS": self.home}
        self.refused(node, "needs Java 17 or later")
        self.assertFalse(node.data.exists())
        node.configure([node], more="kafka { leat.cluster.member: no }")
        node.start()
        self.assertFalse((node.data / "cluster.setup").exists())

    def test_wrong_jars(self):
        (node,) = self.nodes(1)
        for jar in list(self.home.glob("*.jar")):
            jar.rename(self.home / "away")
            self.refused(node, f"jars in .* lack {re.split('-[0-9]', jar.name)[0]}: install")
            (self.home / "away").rename(jar)
        (self.home / "kafka-raft-4.1.0.jar").touch()
        self.refused(node, "has jars of both Kafka")
        for jar in list(self.home.glob("kafka*.jar")):
            jar.rename(self.home / re.sub(r"-[0-9.]+jar", "-4.1.0.jar", jar.name))
        self.refused(node, "are of Kafka 4.1.0, which is too old")

    @unittest.skipUnless(os.environ.get("LEAT"), "this build has no leat")
    def test_doctor_names_the_reason_to_wait(self):
        node, *others = self.nodes(kafka='listen: "KAFKA_ADDRESS"')
        self.until_why(node.start(), "2 of the configured routes")
        done = subprocess.run([os.environ["LEAT"], "doctor", "-b", node.address, "--http",
                               f"127.0.0.1:{node.http_port}"], capture_output=True, text=True,
                              check=False, timeout=self.timeout_s)
        self.assertRegex(done.stdout, "problem .* of the configured routes have not answered")
        for other in others:
            self.assertIn(f"127.0.0.1:{other.route_port}", done.stdout)
        self.assertIn("waiting for its cluster", done.stderr)
        self.assertNotIn("login", done.stderr)

    def test_open_ports_are_named(self):
        (node,) = self.nodes(1, more="authorization { token: t }")
        node.config = node.config.replace(f"  listen: 127.0.0.1:{node.route_port}",
                                          f"  listen: 0.0.0.0:{node.route_port}")
        log = "".join(node.start().lines)
        self.assertIn("any host may open a route", log)
        self.assertIn(f"; controller on port {node.route_port + 1}", log)

    def test_refusals(self):
        (node,) = self.nodes(1)
        good = node.config
        for old, new, message in (
                ("server_name: n1", "", "requires `server_name`"),
                ("name: founders", "", "requires `cluster.name`"),
                (f":{node.route_port}\n", ":65534\n", "uses the next two ports"),
                (QUICK, "node.id: 1000000", "node.id must be from 1 to 999999"),
                (QUICK, "broker.session.timeout.ms: 300", "at most half of"),
                (QUICK, "inter.broker.listener.name: X", "remove the inter-broker settings"),
                ("cluster {", "authorization { stored_users: true }\ncluster {",
                 "any host that opens a route could create users"),
                (QUICK, AUTHORIZER, "the nodes must authenticate")):
            node.config = good.replace(old, new)
            self.refused(node, message)
        node.config = good
        node.start().stop()
        (node.data / "cluster.setup").write_text('{"version":1,')
        self.refused(node, "cluster.setup is damaged")

    def test_implied_settings_of_leat_conf(self):
        (node,) = self.nodes(1, more='server_tags: ["ssd", "az:west"]')
        path = node.folder / "leat.conf"
        path.write_text(node.config.replace("jetstream {", 'jetstream { unique_tag: "az:",'))
        code, output = leatd.run(["--check", str(path)])
        self.assertEqual(code, 0, output)
        for line in (r"node\.id\W+\d{4,6}\b", r"broker\.rack\W+az:west",
                     r"default\.replication\.factor +3 ", r"min\.insync\.replicas +2 ",
                     f"REPLICATION://127.0.0.1:{node.route_port + 2}"):
            self.assertRegex(output, line)
        path.write_text(re.sub(r"jetstream \{.*", "", node.config.replace(QUICK, "")))
        self.assertNotIn("REPLICATION", leatd.run(["--check", str(path)])[1])


class VotersTest(QuorumCase):
    def test_a_node_knows_the_voters_when_it_begins_to_serve(self):
        quorum, (node, *_) = self.members(3)
        self.assertEqual(node.stop(), 0)
        quorum.fence(1)
        quorum.release(1)
        node.config = node.config.replace(QUICK, "")  # The node now polls them once a second.
        node.start()
        self.until(lambda: node.report()["state"] == "running", node.report)
        begun = time.monotonic()
        self.until(lambda: node.report()["has_quorum"], node.report)
        measure.below(time.monotonic() - begun, 0.2, "seconds without a report of the voters")

    def test_doctor_does_not_take_unknown_voters_for_failed_ones(self):
        quorum, (node, *_) = self.members(3, kafka='listen: "KAFKA_ADDRESS"')
        self.assertEqual(node.stop(), 0)
        quorum.fence(1)
        quorum.release(1)
        quorum.has_leader = False
        node.start()
        self.until(lambda: node.report()["state"] == "running", node.report)
        found = command.run(node.address, "doctor", "--nats", f"127.0.0.1:{node.nats_port}").out
        self.assertRegex(found, "problem +the node does not know the voters yet")
        self.assertNotIn("no controller is active", found)

    def test_a_client_cannot_log_in_for_replication(self):
        quorum, (node, *_) = self.members(
            3, url="nats://route:old@127.0.0.1",
            cluster="authorization { user: route, password: old }", more="no_auth_user: ANONYMOUS",
            kafka='listeners: "SASL_PLAINTEXT://KAFKA_ADDRESS"\nsasl.enabled.mechanisms: PLAIN\n'
                  'users { ann: "a" }')
        with contextlib.closing(api.Client(quorum.port)) as client:
            client.ask("AlterUserScramCredentials", 0, upsertions=[{
                "name": "eve", "mechanism": 1, "iterations": 4096, "salt": b"salt",
                "salted_password": hashlib.pbkdf2_hmac("sha256", b"e", b"salt", 4096)}])
        for user, password in ("ann", "a"), ("eve", "e"):
            self.until(lambda: admits(node.port, user, password))
            self.assertFalse(admits(node.route_port + 2, user, password), user)

    def test_a_reload_keeps_the_password_of_replication(self):
        (node,) = self.nodes(1, cluster="authorization { user: route, password: first }")
        node.start()
        secret = base64.urlsafe_b64encode(hashlib.sha256(b"first").digest()).decode().rstrip("=")
        node.config = node.config.replace("password: first", "password: second")
        node.command()
        node.process.send_signal(signal.SIGHUP)
        self.until(lambda: "a restart to take effect: cluster.authorization" in node.tail())
        self.until(lambda: "Reloaded server configuration" in node.tail())
        self.assertTrue(admits(node.route_port + 2, "__leat_node", secret))

    def test_a_broker_replaces_the_voter_of_a_removed_server(self):
        quorum, nodes = self.members(4)
        self.assertEqual(nodes[0].report()["brokers"][3]["listeners"],
                         {"REPLICATION": ["127.0.0.1", nodes[3].route_port + 2],
                          "NATS_ROUTE": ["127.0.0.1", nodes[3].route_port]})

        nodes[2].kill()
        quorum.fence(3)
        quorum.behind = [ID_BASE + 3]
        self.until(lambda: not nodes[0].report()["voters"][2]["current"])
        self.assertFalse(nodes[0].report()["stop"]["safe"])
        self.assertEqual(len(quorum.voters), 3)

        # The controller of node 3 runs again, and the majority depends on it.
        quorum.behind = [ID_BASE + 2]
        with contextlib.closing(api.Client(quorum.port)) as client:
            client.ask("UnregisterBroker", 0, broker_id=3)
        enough = quorum.reports + 4 * 15
        self.until(lambda: quorum.reports >= enough)
        self.assertEqual(len(quorum.voters), 3)
        quorum.behind = [ID_BASE + 3]
        self.until(lambda: calls(nodes[3], "kafka.Kafka"), lambda: quorum.voters)
        self.until(lambda: quorum.voters == [ID_BASE + 1, ID_BASE + 2], lambda: quorum.voters)
        self.assertIn("--no-initial-controllers", calls(nodes[3], "StorageTool")[0])
        quorum.voters = [*quorum.voters, ID_BASE + 4]
        self.until(lambda: [each["id"] for each in nodes[0].stored()["voters"]] == quorum.voters)

        # The removed node returns with its old list of voters.
        nodes[2].start()
        self.until(lambda: "so this node stops its controller" in nodes[2].tail())
        self.until(lambda: not (nodes[2].controller / "server.properties").exists())

    def test_a_node_without_a_majority_does_not_await_the_approval_of_its_shutdown(self):
        quorum, (*others, last) = self.members(3)

        def peers():
            with urllib.request.urlopen(f"http://127.0.0.1:{last.http_port}/routez",
                                        timeout=self.timeout_s) as page:
                return {each.get("remote_name") for each in json.load(page)["routes"]}
        self.until(lambda: peers() >= {node.name for node in others}, peers)
        for node in others:
            node.kill()
        self.until(lambda: not peers(), peers)
        quorum.on_brokerheartbeat = lambda _: {"error_code": NOT_CONTROLLER}
        self.assertEqual(last.stop(), 0)
        self.assertIn("most voters are unreachable, so broker 3 stops without", last.tail())

    def test_former_voters_do_not_block_higher_levels_and_are_then_unregistered(self):
        def registration(node, level):
            return {"controller_id": ID_BASE + node, "incarnation_id": b"\1" * 16, "listeners": [
                {"name": "CONTROLLER", "host": f"n{node}", "port": 1, "security_protocol": 0}],
                "features": [{"name": "metadata.version", "min_supported_version": 7,
                              "max_supported_version": level}]}

        def sent(name):
            """Returns the requests by node, once the nodes have had time to send more."""
            with quorum.changed:
                quorum.commit()
            self.until(lambda: all(each.report()["metadata_offset"] == quorum.end for each in live))
            enough = quorum.reports + 4 * 5
            self.until(lambda: quorum.reports >= enough)
            return {request["controller_id"] - ID_BASE: request
                    for api_name, request in list(quorum.requests) if api_name == name}
        quorum, live = self.members(4, kafka='listen: "KAFKA_ADDRESS"')
        # Node 4 runs no controller, 8 is down, and 9 is not registered.
        quorum.add_foreign_broker(8)
        quorum.fence(8)
        with quorum.changed:
            for node in (1, 2, 3, 4, 8, 9):
                quorum.on_controllerregistration(registration(node, 30))
        self.assertEqual(sent("ControllerRegistration"), {})

        with quorum.changed:
            quorum.on_controllerregistration(registration(2, 33))
        self.until(lambda: sent("ControllerRegistration").keys() >= {4, 9})
        renewed = sent("ControllerRegistration")
        self.assertEqual(renewed.keys(), {4, 9})
        for node, request in renewed.items():
            for field in "listeners", "features":
                self.assertEqual(request[field], registration(node, 33)[field])
            self.assertNotEqual(request["incarnation_id"], b"\1" * 16)
        self.assertEqual(sent("UnregisterController"), {})

        self.assertEqual(command.run(f"127.0.0.1:{live[0].port}", "cluster", "upgrade",
                                     "--yes").code, command.OK)
        self.until(lambda: sent("UnregisterController").keys() == {4, 9})
        self.assertEqual(command.run(f"127.0.0.1:{live[0].port}", "cluster", "unregister", "8",
                                     "--yes").code, command.OK)
        self.until(lambda: sent("UnregisterController").keys() == {4, 8, 9})
        # The nodes apply the records, and so stop asking.
        self.until(lambda: quorum.requests.clear() or not sent("UnregisterController"))

    def test_five_nodes_get_five_voters(self):
        _, nodes = self.members(6)
        for node in nodes[3:5]:
            self.until(lambda node=node: calls(node, "kafka.Kafka"))
        self.assertEqual(calls(nodes[5], ""), [])

    def test_a_dead_voter_is_removed_after_its_replacement_has_joined(self):
        quorum, nodes = self.members(4, kafka="leat.repair.dead.ms: 500")
        nodes[2].kill()
        quorum.fence(3)
        quorum.behind = [ID_BASE + 3]
        self.until(lambda: calls(nodes[3], "kafka.Kafka"))
        self.assertIn(ID_BASE + 3, quorum.voters)
        quorum.voters = [*quorum.voters, ID_BASE + 4]
        self.until(lambda: quorum.voters == [ID_BASE + 1, ID_BASE + 2, ID_BASE + 4])

    def test_a_fourth_voter_resigns_and_returns_if_the_majority_is_lost(self):
        quorum, (*_, last) = self.members(4, voter_count=4)
        self.until(lambda: "stops its controller" in last.tail())
        self.until(lambda: not is_running(last.children()[0]))
        self.assertEqual(len(quorum.voters), 4)
        quorum.behind = [ID_BASE + 4]
        self.until(lambda: len(last.stored()["voters"]) == 3)
        self.assertEqual((len(last.children()), ID_BASE + 4 in quorum.voters), (1, False))
        quorum.has_leader = False
        self.until(lambda: len(last.children()) == 2)

    @unittest.skipUnless(command.BINARY, "this build has no leat")
    def test_the_tools_count_the_voters(self):
        def verdicts():
            done = command.run(nodes[0].address, "cluster", "status", "--format", "json")
            rows = sorted(json.loads(done.out)["brokers"], key=lambda row: row["broker"])
            return ([row["safe_to_stop"] for row in rows],
                    [node.report()["stop"]["safe"] for node in nodes])
        quorum, nodes = self.members(4, kafka='listen: "KAFKA_ADDRESS"')
        quorum.behind = [ID_BASE + 3]
        self.until(lambda: verdicts() == ([False, False, True, True],) * 2, verdicts)
        # Only a founded cluster has the voters' columns. Their order is that of version 0.4.
        self.assertRegex(command.run(nodes[0].address, "cluster", "status", "--format", "csv").out,
                         "^partitions,without_leader,under_replicated,voters,current_voters,"
                         "brokers,not_in_sync[,\n]")
        quorum.has_leader = False
        self.until(lambda: verdicts() == ([False] * 4,) * 2, verdicts)
        self.assertRegex(command.run(nodes[0].address, "cluster", "info").out, "controller +-1\n")
        nodes[2].kill()
        for options in (), ("--http", f"127.0.0.1:{nodes[0].http_port}"):
            done = command.run(nodes[0].address, "doctor", *options)
            self.assertRegex(done.out, "problem +no controller is active: a majority")
            self.assertNotRegex(done.out, "down or behind|advertised.listeners")


if __name__ == "__main__":
    unittest.main()
