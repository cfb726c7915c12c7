"""Grants, the rules for binding subjects and the reports of access, hold through every node."""
# SPDX-License-Identifier: Apache-2.0
import base64
import itertools
import json
import types
import unittest

from lib import jetstream
from lib import leatd
from lib import nkey
from lib.cluster import tenants
from lib.cluster import trio
from lib.nats_cases import bindings
from lib.upgrade import accounts
from lib.upgrade import make
from nats import access_reports
from nats import binding_rights
from nats import grants

ISSUER = nkey.Key("A", 1)


class OnCluster(bindings.Case):
    users = bindings.USERS
    placement = None

    @classmethod
    def start(cls):
        cls.cluster = trio.Trio(
            cores=3 if cls.placement else None, placement=cls.placement,
            config=f"{cls.users}\nkafka {{ anonymous: true, {bindings.KAFKA_USERS} }}",
            settings=f"authorizer.class.name={bindings.AUTHORIZER}\nleat.audit.log=true\n"
                     "super.users=User:ANONYMOUS;User:admin;User:boss\n"
                     + (f"leat.nats.bindings={cls.rule}" if cls.rule else ""))
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.controller.report_no_authorizer()
        for node in cls.cluster:
            node.client_port = leatd.free_port()
            cls.cluster.configure(node, settings=tenants.LISTENERS.format(node=node))
        cls.cluster.start()
        return [bindings.Ports(node.client_port, node.nats_port, node.http_port)
                for node in cls.cluster]

    @classmethod
    def settle(cls):
        cls.cluster.barrier()


class DefaultTest(OnCluster, binding_rights.DefaultTest):
    pass


class SubscribableTest(OnCluster, binding_rights.SubscribableTest):
    pass


class GrantsTest(OnCluster, grants.GrantsTest):
    pass


class SpreadGrantsTest(GrantsTest):
    """The routes are away from core 0, as under load."""

    placement = "spread"


class JoiningTest(unittest.TestCase):
    def test_a_directory_from_before_0_7_opens_no_account_of_the_cluster(self):
        cluster = trio.Trio(
            config=f"accounts {{ {accounts.SHOP} }}\nkafka {{ anonymous: true }}",
            settings=f"authorizer.class.name={bindings.AUTHORIZER}\n"
                     "super.users=User:ANONYMOUS;User:ann\nleat.cluster.member=broker")
        self.addCleanup(cluster.close)
        trio.show_on_failure(self, cluster)
        make.unpack(cluster[1], accounts.SAMPLE)
        cluster.start()
        with jetstream.Client(cluster[2].nats_port, user="ann", **{"pass": "n"}) as client:
            trio.until(lambda: "error" not in client.api("STREAM.CREATE.S", {"name": "S"}))
        cluster.barrier()
        for node in cluster:
            with jetstream.Client(node.nats_port, user="mia", **{"pass": "m"}) as client:
                self.assertFalse(accounts.is_open(client), node)


class ReportsTest(OnCluster, access_reports.ReportsTest):
    pass


class CalloutTest(OnCluster):
    """Only the client's node has the permissions of such a user when its first request arrives."""

    rule = "subscribable"
    users = bindings.USERS.replace(
        "authorization {",
        f"authorization {{ timeout: {trio.WAIT_S}, "
        f"auth_callout {{ issuer: {ISSUER.public}, auth_users: [admin, mole, mole-OUTSIDE] }},")

    @classmethod
    def setUpClass(cls):
        cls.nodes = itertools.cycle(cls.start())
        cls.leat("admin", "acl", "allow", "*", "all", "--prefix", "t")

    def dial(self, user):
        port = next(self.nodes).nats
        with jetstream.Client(port, user="admin", **{"pass": "p"}) as service:
            sid = service.subscribe("$SYS.REQ.USER.AUTH")
            service.flush()
            client = self.enterContext(jetstream.Client(port, connect=False))
            client.connect(user=user)
            message = service.next(sid)
            claims = base64.urlsafe_b64decode(message.data.split(b".")[1] + b"==")
            asked = json.loads(claims)["nats"]
            key = types.SimpleNamespace(public=asked["user_nkey"])
            token = ISSUER.token(key, "user", {"sub": {"deny": ["rpc.>"]}}, aud="$G", name=user)
            service.publish(message.reply, ISSUER.token(
                key, "authorization_response", {"jwt": token}, aud=asked["server_id"]["id"]))
            client.flush()
        return client

    def test_the_first_request_of_a_user(self):
        for stem, is_allowed in ("open", True), ("rpc", False):
            for _ in self.cluster:
                name = bindings.new_name()
                self.assertEqual(self.may(name, "CREATE", name, f"{stem}.{name}"), is_allowed)


if __name__ == "__main__":
    unittest.main()
