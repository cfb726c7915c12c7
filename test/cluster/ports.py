"""The replication and controller ports serve no party without a login; see also server/ports.py."""
# SPDX-License-Identifier: Apache-2.0
#
# The controllers are a mock, so the test reads their properties. compat/founded.py and
# compat/upgraded.py visit real ones.
import contextlib
import http.client
import unittest

from lib import api
from lib import batch
from lib import nkey
from lib import pushes
from lib import raw
from lib.cluster import founding

MARK = "classified"
USERS = "authorization { users: [{ user: u, password: p }] }"
ROUTES = "authorization { user: route, password: r }"
PAGES = ("varz", "routez?subs=detail", "connz?auth=1", "jsz?config=1", "healthz", "accountz",
         "gatewayz", "leafz", "subsz?subs=1", "clusterz?topics=1", "metrics")


class PortsTest(founding.QuorumCase):

    def leaks(self, more="", kafka="anonymous: true", cluster=""):
        """Returns what a stranger gets from each node: a topic's name, and its record."""
        _, self.all = self.members(3, more=more, cluster=cluster, kafka=kafka)
        self.has_login = 'password="' in str(founding.properties(self.started(self.all[0])))
        with self.as_node(self.all[0]) as client:
            self.until(lambda: client.create_topic(MARK)[0] == 0)  # the brokers start fenced
        leader = self.until(lambda: next(filter(self.produce, self.all), None))
        return {kind for node in self.all for kind, request in (
            ("name", (3, 0, raw.array([]))),
            ("record", (1, 4, raw.Client.fetch_body(MARK, 0, 0, wait_ms=0))))
            if (node is leader or kind == "name")
            and f"{MARK}{' record' * (kind == 'record')}".encode() in self.response(node, request)}

    def started(self, node):
        self.until(lambda: founding.calls(node, "kafka.Kafka"))
        return node

    def as_node(self, node):
        client = api.Client(node.route_port + 2)
        if self.has_login:
            self.started(node).log_in_as_node(client)
        return client

    def produce(self, node):
        with self.as_node(node) as client:
            record = batch.build([(None, f"{MARK} record".encode(), ())], 1)
            return client.produce(MARK, 0, record)[0] == 0

    @staticmethod
    def response(node, request):
        with contextlib.suppress(raw.Closed, ConnectionResetError), \
                raw.Client(node.route_port + 2) as client:
            return bytes(client.call(*request).data)
        return b""

    def assert_closed(self, **options):
        self.assertEqual(self.leaks(**options), set())
        for node in self.all:
            found = founding.properties(node)
            self.assertEqual(found["listener.security.protocol.map"], "CONTROLLER:SASL_PLAINTEXT")
            secret = str(found).split('password="')[1].split('"')[0]
            for page in PAGES:  # these are open to all, as in nats-server
                connection = http.client.HTTPConnection("127.0.0.1", node.http_port, self.timeout_s)
                with contextlib.closing(connection):
                    connection.request("GET", f"/{page}")
                    self.assertNotIn(secret.encode(), connection.getresponse().read(), page)

    def test_without_logins_the_visit_succeeds(self):
        self.assertEqual(self.leaks(), {"name", "record"})

    def test_nkeys(self):
        user = nkey.Key("U", 1).public
        self.assert_closed(more=f"authorization {{ users: [{{ nkey: {user} }}] }}")

    def test_operator(self):
        operator = pushes.OPERATOR.token(pushes.OPERATOR, "operator", {})
        self.assert_closed(more=f"""operator: {operator}
            resolver: MEMORY\nsystem_account: {pushes.SYSTEM.public}
            resolver_preload {{ {pushes.SYSTEM.public}: {pushes.account(pushes.SYSTEM)} }}""")

    def test_callout(self):
        self.assert_closed(more=f"""authorization {{ users: [{{ user: u, password: p }}]
            auth_callout {{ issuer: {pushes.SYSTEM.public}, auth_users: [u] }} }}""")

    def test_kafkas_logins_and_a_password_for_routes(self):
        self.assert_closed(more=USERS, cluster=ROUTES,
                           kafka='listen: "SASL_PLAINTEXT://KAFKA_ADDRESS", nats_users: true')


if __name__ == "__main__":
    unittest.main()
