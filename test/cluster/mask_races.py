"""Simultaneous changes of a mask all take effect, on one server and through several nodes."""
# SPDX-License-Identifier: Apache-2.0
import concurrent.futures
import contextlib
import json
import re
import unittest

from lib import api
from lib import browser
from lib import case
from lib import leatd
from lib import raw
from lib import rights
from lib.cluster import trio

LITERAL, ALL, ALLOW = 3, 2, 3
BROKER = 4
EXPIRY_S = 60  # of the lock
NO_EFFECT = re.compile(rb"mask is unchanged|node has not (completed|received|loaded)")
USERS = [f"user{number}" for number in range(6)]
ACCOUNTS = """accounts { SHOP { users: [ { user: alice, password: p } ] } }
kafka { anonymous: true, users { gus: p } }
"""
# The nodes read from each other without a login.
SETTINGS = """listeners=INTERNAL://{node.address},CLIENT://127.0.0.1:{node.client_port}
advertised.listeners=INTERNAL://{node.address},CLIENT://127.0.0.1:{node.client_port}
listener.security.protocol.map=CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT,CLIENT:SASL_PLAINTEXT
inter.broker.listener.name=INTERNAL
sasl.enabled.mechanisms=PLAIN
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:gus;User:alice;User:ANONYMOUS
"""


class Races:
    """A subclass sets `nodes`. gus belongs to the default account, and alice to another."""

    nodes = ()

    def post(self, node, admin, path, **body):
        """Repeats a request that had no effect because a slow node exceeded a time limit."""
        def send():
            status, text = browser.Client(node.http_port, admin, "p").post(path, json.dumps(body))
            return not (status == 503 and NO_EFFECT.search(text)) and (status, text.decode())
        return case.eventually(send, trio.WAIT_S, 0.2)

    def together(self, admin, changes):
        """Sends each change to the next node, all at once. Returns the responses."""
        with concurrent.futures.ThreadPoolExecutor(len(changes)) as pool:
            sent = [pool.submit(self.post, self.nodes[index % len(self.nodes)], admin,
                                f"masks/{verb}", name="m", **body)
                    for index, (verb, body) in enumerate(changes)]
            return [each.result() for each in sent]

    def change_together(self, admin, changes):
        responses = self.together(admin, changes)
        self.assertEqual({status for status, _ in responses}, {200}, responses)

    def assert_mask(self, admin, rules, users):
        self.barrier()
        for node in self.nodes:
            (mask,) = json.loads(self.post(node, admin, "masks")[1])["masks"]
            self.assertEqual(mask["definition"]["rules"], [*rules, "key=null"])
            self.assertCountEqual(mask["definition"]["users"], users)

    def race(self, admin):
        def creation(rule, **more):
            return "create", {"definition": {"topic": "pay", "rules": [rule], "others": "keep"},
                              "unchecked": True, **more}
        creations = [creation(f"field{index}=null") for index in range(3)]
        statuses = [status for status, _ in self.together(admin, creations)]
        self.assertEqual(sorted(statuses), [200, 409, 409])
        rules = [f"field{statuses.index(200)}=null"]

        self.change_together(admin, [("allow", {"user": user}) for user in USERS])
        self.assert_mask(admin, rules, USERS)

        # Neither a grant nor new rules may bring a revoked user back.
        self.change_together(admin, [
            ("revoke", {"user": USERS[0]}), ("allow", {"user": "late"}),
            creation("card=null", replace=True),
            ("revoke", {"user": USERS[1]})])
        self.assert_mask(admin, ["card=null"], [*USERS[2:], "late"])

    def test_a_mask_of_the_default_account(self):
        self.race("gus")

    def test_a_mask_of_another_account(self):
        def is_allowed():
            """A node closes the connection of an account's client until it has the registry."""
            with contextlib.closing(api.Client(self.nodes[0].client_port,
                                               timeout_s=trio.WAIT_S)) as client, \
                    contextlib.suppress(raw.Closed, ConnectionError):
                client.login("alice", "p")
                return not browser.error_codes(client.ask("CreateAcls", creations=[{
                    "resource_type": rights.CLUSTER, "resource_name": "kafka-cluster",
                    "resource_pattern_type": LITERAL, "principal": "User:alice", "host": "*",
                    "operation": ALL, "permission_type": ALLOW}]))
            return False
        case.eventually(is_allowed, trio.WAIT_S)
        self.barrier()
        self.race("alice")


class ServerTest(Races, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        http_port, client_port = leatd.free_port(), leatd.free_port()
        server = leatd.Server(listens=False, config=f"""
            http: "127.0.0.1:{http_port}"
            accounts {{ SHOP {{ users: [ {{ user: alice, password: p }} ] }} }}
            kafka {{
                listeners: "SASL_PLAINTEXT://127.0.0.1:{client_port}"
                users {{ gus: p }}
                authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
                super.users: "User:gus;User:alice"
            }}""")
        cls.addClassCleanup(server.close)
        server.http_port, server.client_port = http_port, client_port
        cls.nodes = [server.start()]

    def barrier(self):
        """A response of a single server follows the change."""


class ClusterTest(Races, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = trio.Trio(routes=False, jetstream=False, config=ACCOUNTS)
        cls.addClassCleanup(cls.cluster.close)
        for node in cls.cluster:
            node.client_port = leatd.free_port()
            cls.cluster.configure(node, settings=SETTINGS.format(node=node))
        cls.nodes = list(cls.cluster.start())

    def setUp(self):
        trio.show_on_failure(self, self.cluster)

    def barrier(self):
        self.cluster.barrier()


class LateWritesTest(unittest.TestCase):
    """The controller confirms the write of a holder of the lock, but applies it only on request."""

    post = Races.post

    def setUp(self):
        self.cluster = trio.Trio(routes=False, jetstream=False, config=ACCOUNTS)
        self.addCleanup(self.cluster.close)
        trio.show_on_failure(self, self.cluster)
        for node in self.cluster:
            node.client_port = leatd.free_port()
            self.cluster.configure(node, settings=SETTINGS.format(node=node))
        self.cluster.start()
        self.controller = self.cluster.controller
        self.pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(2))
        self.assertEqual(self.change(1, "create",
                                     definition={"topic": "pay", "rules": ["card=null"]}), 200)
        self.assertEqual(self.change(1, "allow", user="ana"), 200)
        self.cluster.wait_in_sync()

    def change(self, node, verb, **body):
        return self.post(self.cluster[node], "gus", f"masks/{verb}", name="m", **body)[0]

    def hold(self, node, verb, **body):
        """Begins a change. Returns its future status, and a function that applies its write."""
        held = []

        def keep(request):
            (resource,) = request["resources"]
            if resource["configs"][0]["name"] != "leat.mask.m":
                return None
            held.append(resource)
            del self.controller.before["IncrementalAlterConfigs"]
            return {"responses": [{"resource_type": resource["resource_type"]}]}

        def apply():
            with self.controller.changed:
                self.controller.alter_configs(held[0], False, True)
                self.controller.commit()
        self.controller.before["IncrementalAlterConfigs"] = keep
        status = self.pool.submit(self.change, node, verb, **body)
        trio.until(lambda: held, timeout_s=EXPIRY_S / 2)
        return status, apply

    def settings(self):
        with self.controller.changed:
            return {name: value for name, value in self.controller.configs[BROKER, ""].items()
                    if name.startswith("leat.mask.")}

    def assert_users(self, users):
        self.cluster.barrier()
        for node in self.cluster.running():
            masks = json.loads(self.post(node, "gus", "masks")[1])["masks"]
            self.assertEqual([each["definition"].get("users", []) for each in masks],
                             [] if users is None else [users])

    def test_the_write_of_a_failed_holder_does_not_bring_a_user_or_a_mask_back(self):
        _, apply = self.hold(1, "allow", user="bob")
        self.cluster.kill(1)
        _, revoke = self.hold(2, "revoke", user="ana")  # without waiting for the lock to expire
        revoke()
        self.assert_users([])
        apply()
        self.assert_users([])

        # The nodes ignore a late write also after a deletion.
        self.assertEqual(self.change(2, "delete"), 200)
        apply()
        self.cluster.barrier()
        self.assertIn("leat.mask.m", self.settings())
        self.assertEqual(json.loads(self.post(self.cluster[3], "gus", "masks")[1])["masks"], [])

    def test_a_holder_that_has_lost_the_lock_does_not_confirm_its_change(self):
        status, revoke = self.hold(1, "revoke", user="ana")
        self.controller.fence(1)
        _, allow = self.hold(2, "allow", user="bob")
        self.controller.release(1)
        revoke()
        self.assertEqual(status.result(), 503)
        allow()
        self.assert_users(["ana", "bob"])


if __name__ == "__main__":
    unittest.main()
