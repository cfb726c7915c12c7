"""Startup with a broker.properties file: member or standalone, and the requirements to join."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import http.client
import ssl
import tempfile
import unittest
import uuid

from lib import api
from lib import case
from lib import controller
from lib import flex
from lib import leader
from lib import leatd
from lib import nats
from lib import pki
from lib.cluster.member import Member

NOT_LEADER, NOT_COORDINATOR = 6, 16
ONE_COPY = "offsets.topic.replication.factor=1\n"


class StartTest(unittest.TestCase):
    def setUp(self):
        self.controller = controller.Controller()
        self.addCleanup(self.controller.close)
        self.address = f"127.0.0.1:{self.controller.port}"

    def member(self, address=None, **options):
        member = Member(address or self.address, **options)
        self.addCleanup(member.close)
        self.addCleanup(lambda: case.has_failed(self) and print(member.tail()))
        return member

    def wait(self, check):
        self.assertTrue(case.eventually(check, 20 * leatd.SLOWER))

    def wait_line(self, member, words):
        self.wait(lambda: any(words in line for line in member.lines))

    @staticmethod
    def check(member):
        return leatd.run(["--check", "--data", str(member.data), *member.args], cwd=member.folder)

    def test_an_unedited_file_joins_and_waits_for_its_controllers(self):
        member = self.member(f"127.0.0.1:{leatd.free_port()}", member=None, extra=ONE_COPY)
        self.assertRegex(self.check(member)[1], r"leat.cluster.member +broker")
        member.start()
        self.wait_line(member, "leat.cluster.member=no for a standalone server")
        member.kill()  # the directory is now neither empty nor a standalone server's
        member.write(self.address, member=None)
        member.start()
        self.wait(lambda: member.report()["state"] == "running")

    def test_a_stored_user_is_not_refused_before_the_metadata_is_known(self):
        def answer():
            with nats.Client(member.nats_port, user="ann", **{"pass": "a"}) as client:
                return client.until_closed()

        member = self.member(f"127.0.0.1:{leatd.free_port()}", member="broker",
                             nats_port=leatd.free_port())
        member.config += "authorization { stored_users: true }, kafka { anonymous: true }"
        member.start()
        self.assertEqual(answer(), b"-ERR 'Authentication Timeout'\r\n")
        member.kill()
        member.write(self.address, member="broker")
        member.start()
        self.wait(lambda: answer() == b"-ERR 'Authorization Violation'\r\n")

    def test_no_topic_is_unknown_before_the_metadata_is_known(self):
        member = self.member(f"127.0.0.1:{leatd.free_port()}", member="broker").start()
        with flex.Client(member.port) as client:
            self.assertEqual(client.commit("g", "", -1, uuid.uuid4(), 0, 1), NOT_COORDINATOR)
            self.assertEqual(client.committed("g", "", -1, uuid.uuid4(), 0)[1], NOT_COORDINATOR)
        with api.Client(member.port) as client:
            answer = client.ask("ShareFetch", 2, group_id="g", member_id="m", max_records=1,
                                topics=[{"topic_id": uuid.uuid4().bytes, "partitions": [{}]}])
            self.assertEqual(answer["responses"][0]["partitions"][0]["error_code"], NOT_LEADER)
            answer = client.ask("AlterReplicaLogDirs", dirs=[
                {"path": str(member.data), "topics": [{"name": "t", "partitions": [0]}]}])
            self.assertEqual(answer["results"][0]["partitions"][0]["error_code"], NOT_LEADER)

    def test_http_clients_are_told_to_wait_for_the_metadata(self):
        member = self.member(f"127.0.0.1:{leatd.free_port()}", member="broker").start()

        def ask(path, body=None):
            with contextlib.closing(http.client.HTTPConnection(
                    "127.0.0.1", member.http_port, timeout=20 * leatd.SLOWER)) as connection:
                connection.request("GET" if body is None else "POST", "/api/v1/" + path, body,
                                   {"Content-Type": "application/json"})
                response = connection.getresponse()
                return response.status, response.read().decode()
        for request in (("publish?topic=t", "x"), ("groups/offsets?group=g&topic=t", "0 0"),
                        ("topics/delete?topic=t", ""), ("groups/why?group=g",), ("masks",)):
            with self.subTest(request[0]):
                self.assertEqual(ask(*request)[0], 503)
        self.assertIn("rows may be missing",
                      ask("sql", '{"sql": "SELECT * FROM sys.topics", "stats": true}')[1])

    def test_the_folder_of_a_standalone_server_stays_standalone(self):
        member = self.member(member="broker").start()
        self.assertEqual(member.stop(), 0)
        member.write(self.address, member="no", extra=ONE_COPY)
        self.assertEqual(member.start().stop(), 0)
        member.write(self.address, member=None, extra=ONE_COPY)
        self.assertIn("this node stays standalone", self.check(member)[1])
        self.assertNotIn("leat.cluster.member  ", self.check(member)[1])
        member.start()
        self.wait_line(member, "this node stays standalone")

    def test_refusals_name_the_setting_for_clusters(self):
        member = self.member("a:1,b:1", member="no", extra="min.insync.replicas=2")
        code, words = self.check(member)
        self.assertEqual((code, words.count("leat.cluster.member=broker")), (2, 3), words)

    def test_reasons_for_settings_without_effect(self):
        member = self.member(extra="replica.fetch.max.bytes=1\n"
                             "unclean.leader.election.enable=true\n"
                             "leader.replication.throttled.rate=1")
        words = self.check(member)[1]
        self.assertRegex(words, "throttled.rate .*does not throttle")
        self.assertNotRegex(words, "single node|one node")

    def test_the_id_of_the_cluster_replaces_the_right_to_ask_for_it(self):
        self.controller.on_describecluster = lambda _: {"error_code": 31, "cluster_id": ""}
        member = self.member().start()
        self.wait_line(member, "needs Alter on the cluster); set leat.cluster.id")
        member.kill()
        member.write(self.address, extra="leat.cluster.id=mistyped")
        member.start()
        self.wait_line(member, "it belongs to another cluster")
        member.kill()
        member.write(self.address, extra=f"leat.cluster.id={controller.CLUSTER_ID}")
        member.start()
        self.wait(lambda: member.report()["state"] == "fenced")
        self.assertIn(controller.CLUSTER_ID, (member.data / "cluster.properties").read_text())

    def test_a_cordon_that_the_controllers_ignore(self):
        self.controller.add(controller.record(12, "feature_level", 0, name="metadata.version",
                                              feature_level=29))
        member = self.member(member="broker", extra="cordoned.log.dirs=*").start()
        self.wait_line(member, "ignore cordoned log directories below metadata.version 4.3")

    def secure(self):
        """Returns a CA and a server TLS context whose certificate names another host."""
        folder = tempfile.TemporaryDirectory(prefix="leat-pki-")
        self.addCleanup(folder.cleanup)
        authority = pki.Authority(folder.name)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(authority.sign("other", names="DNS:other.invalid"))
        return authority, tls

    def test_tls_between_brokers(self):
        authority, tls = self.secure()
        broker = leader.Leader(tls=tls)
        self.addCleanup(broker.close)
        broker.write(b"a")
        self.controller.add(controller.record(
            0, "register_broker", 4, broker_id=1, incarnation_id=b"\3" * 16, broker_epoch=1,
            features=[], rack=None, fenced=False, log_dirs=[b"\4" * 16], end_points=[
                {"name": name, "host": "127.0.0.1", "port": port, "security_protocol": protocol}
                for name, port, protocol in (("PLAINTEXT", leatd.free_port(), 0),
                                             ("SSL", broker.port, 1))]))
        self.controller.assign(1, 7)
        settings = (f"listeners=SSL://127.0.0.1:{leatd.free_port()}\nadvertised.listeners=\n"
                    "listener.security.protocol.map=CONTROLLER:PLAINTEXT,SSL:SSL\n"
                    "inter.broker.listener.name=\nsecurity.inter.broker.protocol=SSL\n"
                    f"ssl.keystore.location={authority.sign('leat')}\n")
        trust = f"ssl.truststore.location={authority.certificate}\n"
        any_host = "ssl.endpoint.identification.algorithm=\n"
        member = self.member()
        for more, words in ((trust, "IP address mismatch"), (any_host, "local issuer")):
            member.write(self.address, extra=settings + more)
            member.start()
            self.wait_line(member, words)
            self.assertEqual((member.stop(), broker.asked), (0, []))
        member.write(self.address, extra=settings + trust + any_host)
        member.start()
        self.wait(lambda: [each["end"] for each in member.report("?topics=1")["copies"]] == [1])


if __name__ == "__main__":
    unittest.main()
