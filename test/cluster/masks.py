"""Masks on cluster members: stored by the controller, and applied by the node that is asked."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import socket
import time
import unittest
import uuid

from lib import api
from lib import batch
from lib import browser
from lib import case
from lib import controller
from lib import jetstream
from lib import leatd
from lib import raw
from lib.cluster import queries

WAIT_S = 20 * leatd.SLOWER
TOPIC_ID, REGISTRY_ID = b"\5" * 16, b"\6" * 16
ALTER_CONFIGS, REFUSED, POLICY_VIOLATION = 11, 29, 44
# The nodes read from each other without a login.
SETTINGS = """
listeners=INTERNAL://{address},CLIENT://127.0.0.1:{port}
advertised.listeners=INTERNAL://{address},CLIENT://127.0.0.1:{port}
listener.security.protocol.map=CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT,CLIENT:SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN
listener.name.client.plain.sasl.jaas.config=\
org.apache.kafka.common.security.plain.PlainLoginModule required \
user_admin="p" user_ana="p" user_ops="p";
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin;User:ANONYMOUS
"""


class Controllers(queries.Controllers):
    """Also stores ACLs and cluster-wide settings."""

    def on_createacls(self, request):
        for acl in request["creations"]:
            self.append(controller.record(18, "access_control_entry", 0, id=uuid.uuid4().bytes,
                                          pattern_type=acl.pop("resource_pattern_type"), **acl))
        return {"results": [{} for _ in request["creations"]]}

    on_incrementalalterconfigs = controller.Controller.store_settings


class MasksTest(queries.Case):
    def setUp(self):
        self.controller = Controllers()
        self.addCleanup(self.controller.close)
        self.leader, self.other = self.member(7), self.member(8)
        self.controller.add(*queries.topic("pay", TOPIC_ID, 7),
                            *queries.topic("__leat_metadata", REGISTRY_ID, 7))

    def member(self, node_id, settings=SETTINGS):
        node = self.node(node=node_id)
        node.client_port = leatd.free_port()
        node.write(f"127.0.0.1:{self.controller.port}", "broker", node_id,
                   settings.format(address=node.address, port=node.client_port))
        lines = node.properties.read_text(encoding="utf-8").splitlines()
        last = {line.split("=")[0]: line for line in lines}
        node.properties.write_text("\n".join(last.values()), encoding="utf-8")
        node.start()
        self.wait_running(node)
        return node

    def kafka(self, user):
        client = api.Client(self.leader.client_port, timeout_s=WAIT_S)
        self.addCleanup(client.close)
        client.login(user, "p")
        return client

    def change(self, verb, **body):
        status, text = browser.Client(self.other.http_port, "admin", "p").post(
            f"masks/{verb}", json.dumps({"name": "m", **body}))
        self.assertEqual(status, 200, text)

    def fetched(self):
        """Returns what ana fetches from the leader: a value or an error code."""
        part = self.kafka("ana").ask("Fetch", 12, session_epoch=-1, topics=[
            {"topic": "pay", "partitions": [{"partition_max_bytes": 1000}]}]
        )["responses"][0]["partitions"][0]
        return part["error_code"] or [json.loads(record[2]) for each in batch.split(part["records"])
                                      for record in each.records()]

    def selected(self):
        """Returns what ana selects at the node that does not lead the partition."""
        status, text = browser.Client(self.other.http_port, "ana", "p").post(
            "sql", json.dumps({"sql": "SELECT card FROM pay"}))
        return json.loads(text) if status == 200 else status

    def test_masks_of_a_cluster(self):
        admin = self.kafka("admin")
        records = batch.build([(None, b'{"card": "4111111111111234"}', ())],
                              int(time.time() * 1000))
        self.assertTrue(case.eventually(lambda: not browser.error_codes(admin.ask(
            "Produce", 12, acks=-1, timeout_ms=10000, topic_data=[
                {"name": "pay", "partition_data": [{"records": records}]}])), WAIT_S))
        status, text = browser.Client(self.other.http_port, "admin", "p").post(
            "masks/create",
            json.dumps({"name": "m", "definition": {"topic": "pay", "rules": ["crad=last:4"]}}))
        self.assertEqual((status, b"matches none of the 1 newest" in text), (400, True), text)
        self.change("create", definition={"topic": "pay", "rules": ["card=last:4"]})
        self.assertEqual((self.fetched(), self.selected()), (REFUSED, 403))
        self.change("allow", user="ana")
        self.assertEqual(self.selected(), {"card": "****1234"})
        self.assertTrue(case.eventually(lambda: self.fetched() == [{"card": "****1234"}], WAIT_S))

        self.controller.take_snapshot()
        self.other.restart()
        self.wait_running(self.other)
        self.assertTrue(case.eventually(lambda: self.selected() == {"card": "****1234"}, WAIT_S))

        # The controller would accept these changes of the masks, but a Leat node does not.
        self.controller.add(controller.record(
            18, "access_control_entry", 0, id=b"\7" * 16, resource_type=4,
            resource_name="kafka-cluster", pattern_type=3, principal="User:ops", host="*",
            operation=ALTER_CONFIGS, permission_type=3))
        ops = self.kafka("ops")
        case.eventually_equal(lambda: browser.error_codes(ops.ask(
            "IncrementalAlterConfigs", resources=[
                {"resource_type": 4, "configs": [{"name": "leat.mask.m", "value": "{}"}]}]
        )), {POLICY_VIOLATION}, WAIT_S)
        answer = self.kafka("ops").ask("AlterConfigs", resources=[{"resource_type": 4}])
        self.assertEqual(browser.error_codes(answer), {POLICY_VIOLATION})

        # A second mask, which was stored through another broker, ends the access.
        self.controller.set("leat.mask.second", json.dumps(
            {"prefix": "p", "rules": ["id=null"], "users": ["ana"]}))
        self.assertTrue(case.eventually(lambda: self.fetched() == REFUSED, WAIT_S))
        self.controller.set("leat.mask.second", "not JSON")
        self.assertTrue(case.eventually(lambda: self.selected() == {"card": "****1234"}, WAIT_S))
        self.change("delete")
        self.assertEqual(self.selected(), 403)
        self.assertNotIn("have no effect on this node: leat.mask", self.leader.log.read_text())

    def test_a_node_without_the_authorizer_refuses_all_clients(self):
        node = self.member(9, SETTINGS.partition("authorizer.class.name")[0])
        self.assertFalse(node.report()["halted"])
        self.change("create", definition={"topic": "pay", "rules": ["card=last:4"]})
        for is_restarted in False, True:
            if is_restarted:
                node.restart()
            case.eventually(lambda: node.report()["halted"], WAIT_S)
            status, text = browser.Client(node.http_port, "ana", "p").post(
                "sql", json.dumps({"sql": "SELECT card FROM pay"}))
            self.assertEqual((status, b"add authorizer.class.name=" in text), (503, True), text)
            with (self.assertRaises((raw.Closed, ConnectionError)),
                  contextlib.closing(api.Client(node.client_port, timeout_s=WAIT_S)) as client):
                client.login("ana", "p")


class LocalTest(queries.Case):
    """A member serves its local streams without the controllers, who have the masks."""

    AUTHORIZER = ("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
                  "allow.everyone.if.no.acl.found=true")

    def heard(self, node):
        """Returns what a request for the stream's message yields."""
        with jetstream.Client(node.nats_port) as client:
            client.ask("$JS.API.DIRECT.GET.pay", '{"seq": 1}')
            while not (line := client.spoken()).startswith((b"-ERR", b"HMSG")):
                pass
            return line if line.startswith(b"-ERR") else client.take(int(line.split()[-1]))

    def test_a_node_that_has_seen_masks_serves_no_record_before_it_has_them_again(self):
        self.controller = Controllers()
        self.addCleanup(self.controller.close)
        node = self.node(extra=self.AUTHORIZER, nats_port=leatd.free_port())
        node.config += "jetstream: enabled\n"
        self.wait_running(node.start())
        with jetstream.Client(node.nats_port) as client:
            client.must("STREAM.CREATE.pay", {"name": "pay", "allow_direct": True})
            client.request("pay", b'{"card": "4111"}')

        def restart(address, extra):
            node.write(address, "broker", extra=extra)
            node.restart()

        def wait_listed(count):
            def listed():
                status, text = browser.Client(node.http_port).post("masks", "{}")
                return status == 200 and [len(json.loads(text)["masks"])]
            case.eventually_equal(listed, [count], WAIT_S)
        live = f"127.0.0.1:{self.controller.port}"
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        down = f"127.0.0.1:{silent.getsockname()[1]}"
        self.controller.set("leat.mask.m", json.dumps({"topic": "pay", "rules": ["key=keep"]}))
        wait_listed(1)
        restart(down, self.AUTHORIZER)
        self.assertIn(b"Permissions Violation", self.heard(node))
        restart(down, "")
        self.assertTrue(node.report()["halted"])
        with self.assertRaises((AssertionError, ConnectionError)):  # no greeting
            jetstream.Client(node.nats_port)

        restart(live, self.AUTHORIZER)
        wait_listed(1)
        self.controller.set("leat.mask.m", None)
        wait_listed(0)
        self.assertIn(b"4111", self.heard(node))
        restart(down, "")
        self.assertIn(b"4111", self.heard(node))


class StandaloneTest(unittest.TestCase):
    def test_a_server_with_masks_does_not_start_without_the_authorizer(self):
        port = leatd.free_port()
        line = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
        plain = f'http: "127.0.0.1:{port}"\nkafka {{ allow.everyone.if.no.acl.found: true\n%s }}'
        server = self.enterContext(contextlib.closing(leatd.Server(config=plain % line))).start()

        def change(verb, **body):
            status, text = browser.Client(port).post(f"masks/{verb}",
                                                     json.dumps({"name": "m", **body}))
            self.assertEqual(status, 200, text)
        change("create", definition={"topic": "pay", "rules": ["card=last:4"]})
        server.config = plain % ""
        with self.assertRaisesRegex(leatd.ServerError, f"has masks.*add {line}"):
            server.restart()
        server.config = plain % line
        server.start()
        change("delete")
        server.config = plain % ""
        server.restart()


if __name__ == "__main__":
    unittest.main()
