"""Networks as the hosts of ACLs, with clients of every protocol at several loopback addresses."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import socket
import subprocess
import unittest
import unittest.mock

import kafka
import kafka.errors
import psycopg

from lib import browser
from lib import case
from lib import command
from lib import guarded

NETWORK, DENIED_NETWORK = "127.8.0.0/13", "127.9.0.0/17"
INSIDE, OUTSIDE, DENIED = "127.15.255.254", "127.16.0.1", "127.9.127.1"
EXPECTED = {INSIDE: True, OUTSIDE: False, DENIED: False}
TOPIC_DENIED, CLUSTER_DENIED, INVALID_REQUEST = 29, 31, 42
DENY, ALLOW = 2, 3


def creation(user, topic, host, permission):
    """An ACL for all operations on the topic."""
    return {"resource_type": 2, "resource_name": topic, "resource_pattern_type": 3, "host": host,
            "principal": f"User:{user}", "operation": 2, "permission_type": permission}


@contextlib.contextmanager
def coming_from(address):
    """Binds the sockets that Python's clients connect."""
    def bound(connect):
        def wrapper(self, target):
            if self.family == socket.AF_INET and self.getsockname()[1] == 0:
                self.bind((address, 0))
            return connect(self, target)
        return wrapper
    with unittest.mock.patch.multiple(socket.socket, connect=bound(socket.socket.connect),
                                      connect_ex=bound(socket.socket.connect_ex)):
        yield


class GlobalTest(guarded.Case):

    def stream(self):
        """Creates a stream that the user may use from NETWORK, except from DENIED_NETWORK."""
        name = f"s{next(case.names)}"
        self.assertNotIn("error", self.request(
            self.nats(self.admin), f"$JS.API.STREAM.CREATE.{name}",
            json.dumps({"name": name, "subjects": [f"{name}.>"]})))
        self.grant(name, "all")
        return name

    def topic(self):
        """The same for a topic, which the user may describe from any address."""
        name = f"t{next(case.names)}"
        self.leat("topic", "create", name)
        self.leat("acl", "allow", self.user, "describe", name)
        self.grant(name, "read,write")
        return name

    def grant(self, name, denied):
        self.leat("acl", "allow", self.user, "read,write", name, "--host", NETWORK)
        self.leat("acl", "deny", self.user, denied, name, "--host", DENIED_NETWORK)

    @staticmethod
    def request(client, subject, body=""):
        client.send(f"SUB _INBOX.r 1\r\nUNSUB 1 1\r\nPUB {subject} _INBOX.r {len(body)}\r\n"
                    f"{body}\r\n".encode())
        line = client.spoken()
        if line.startswith(b"-ERR 'Permissions Violation"):
            return {"error": line}
        return json.loads(client.take(int(line.split()[-1]) + 2))

    def expect(self, is_allowed):
        """Calls the function once from each address."""
        found = {}
        for address in EXPECTED:
            with coming_from(address):
                found[address] = is_allowed(address)
        self.assertEqual(found, EXPECTED)

    def stored(self, name):
        return self.leat("consume", name, "-e", "-f", "%v\\n").split()

    def test_kafka(self):
        name = self.topic()

        def produce(address):
            producer = kafka.KafkaProducer(
                bootstrap_servers=self.at["kafka"], security_protocol="SASL_PLAINTEXT",
                sasl_mechanism="PLAIN", sasl_plain_username=self.user, acks="all",
                sasl_plain_password=self.user, api_version=(2, 5, 0), enable_idempotence=False)
            with contextlib.closing(producer):
                try:
                    return bool(producer.send(name, address.encode()).get(guarded.TIMEOUT_S))
                except kafka.errors.TopicAuthorizationFailedError:
                    return False
        self.expect(produce)
        self.assertEqual(self.stored(name), [INSIDE])
        self.expect(lambda _: self.kafka().fetch(name, 0, 0)[0] != TOPIC_DENIED)
        self.expect(lambda _: self.kafka().init_producer_id()[0] != CLUSTER_DENIED)

    def test_nats(self):
        name = self.stream()
        self.expect(lambda address: "error" not in self.request(self.nats(), f"{name}.a", address))
        self.assertEqual(self.stored(name), [INSIDE])
        self.expect(lambda _: "error" not in self.request(
            self.nats(), f"$JS.API.STREAM.MSG.GET.{name}", '{"seq":1}'))

    def test_mqtt(self):
        name = self.stream()
        for address in (OUTSIDE, DENIED, INSIDE):
            subprocess.run(
                ["mosquitto_pub", "-A", address, "-h", "127.0.0.1", "-p", str(self.ports["mqtt"]),
                 "-V", "5", "-u", self.user, "-P", self.user, "-q", "1", "-t", f"{name}/a",
                 "-m", address], check=False, capture_output=True, timeout=guarded.TIMEOUT_S)
        case.eventually_equal(lambda: self.stored(name), [INSIDE], guarded.TIMEOUT_S)

    def test_http(self):
        name = self.topic()
        self.expect(lambda _: self.http("POST", f"/api/v1/publish?topic={name}", 1)[0] == 200)
        self.assertEqual(self.stored(name), ["1"])
        self.expect(lambda _: self.http(
            "POST", "/api/v1/sql", {"sql": f"SELECT count(*) FROM {name}"})[0] == 200)

    def test_the_console(self):
        name = self.stream()
        admin, user = (browser.Client(self.ports["http"], each, each)
                       for each in (self.admin, self.user))
        self.expect(lambda _: b"max_msgs" in user.post(
            f"jetstream/describe?api=STREAM.INFO.{name}")[1])
        (result,) = admin.kafka("alter", "CreateAcls", creations=[
            creation(self.user, name, f"{OUTSIDE}/32", ALLOW)])["results"]
        self.assertEqual(result["error_code"], 0)
        with coming_from(OUTSIDE):
            self.assertEqual(self.kafka().fetch(name, 0, 0)[0], 0)

    def test_postgres(self):
        """libpq cannot bind its socket, so the networks change instead of the client's address."""
        name = self.stream()

        def may_read():
            with psycopg.connect(host="127.0.0.1", port=self.ports["sql"], user=self.user,
                                 password=self.user, autocommit=True) as connection:
                try:
                    return connection.execute(f"SELECT count(*) FROM {name}").fetchall() == [(0,)]
                except (psycopg.errors.InsufficientPrivilege, psycopg.errors.UndefinedTable):
                    return False
        self.assertFalse(may_read())
        self.leat("acl", "allow", self.user, "read", name, "--host", "127.0.0.0/8")
        self.assertTrue(may_read())
        self.leat("acl", "deny", self.user, "read", name, "--host", "127.0.0.0/31")
        self.assertFalse(may_read())

    def test_a_job_keeps_the_address_of_its_creator(self):
        name = self.stream()
        copy, admin = f"copy{name}", self.nats(self.admin)
        self.leat("acl", "allow", self.user, "all", copy)
        with coming_from(INSIDE):
            self.assertNotIn("error", self.request(
                self.nats(), f"$JS.API.STREAM.CREATE.{copy}",
                json.dumps({"name": copy, "mirror": {"name": name}})))
        self.request(admin, f"{name}.a", "first")
        case.eventually_equal(lambda: self.stored(copy), ["first"], guarded.TIMEOUT_S)
        self.leat("acl", "deny", self.user, "read", name, "--host", f"{INSIDE}/24")
        self.request(admin, f"{name}.a", "second")
        case.eventually(lambda: self.request(admin, f"$JS.API.STREAM.INFO.{copy}")["mirror"].get(
            "error"), guarded.TIMEOUT_S, 0.05)
        self.assertEqual(self.stored(copy), ["first"])

    def test_a_deny_holds_for_the_requests_that_a_controller_serves(self):
        name = f"t{next(case.names)}"
        self.leat("acl", "allow", self.user, "all", name, "group:g")
        self.leat("acl", "deny", self.user, "create,alter,alter-configs,delete", name,
                  "--host", DENIED_NETWORK)
        self.leat("acl", "deny", self.user, "all", "group:g", "--host", DENIED_NETWORK)
        for change in (lambda client: client.create_topic(name)[0],
                       lambda client: client.create_partitions(name, 2)[1],
                       lambda client: client.alter_topic(name, "retention.ms", "9")[0],
                       lambda client: client.alter_setting(
                           32, "g", "consumer.session.timeout.ms", "50000")[0],
                       lambda client: client.delete_topic(name)):
            with coming_from(DENIED):
                self.assertIn(change(self.kafka()), (TOPIC_DENIED, 30))
            self.assertEqual(change(self.kafka()), 0)

    def test_rules_are_listed_explained_kept_and_deleted(self):
        name = self.stream()
        self.leat("acl", "allow", self.user, "read", name, "--host", "2001:db8::/32")

        def hosts():
            rules = json.loads(self.leat("acl", "list", self.user, "--format", "json"))
            self.assertEqual({rule["user"] for rule in rules}, {self.user})
            return sorted(rule["host"] for rule in rules)
        self.server.restart()
        self.assertEqual(hosts(), [NETWORK, NETWORK, DENIED_NETWORK, "2001:db8::/32"])
        self.expect(lambda _: self.kafka().fetch(name, 0, 0)[0] != TOPIC_DENIED)
        self.expect(lambda address: self.run_leat(
            "acl", "why", self.user, "read", name, "--host", address).code == command.OK)
        self.expect(lambda address: json.loads(self.http(
            "GET", f"/api/v1/acls/why?user={self.user}&operation=read&kind=topic&name={name}"
            f"&host={address}", user=self.admin)[1])["allowed"])
        self.assertIn("not a network", self.leat(
            "acl", "why", self.user, "read", name, "--host", NETWORK, code=command.USAGE))
        self.leat("acl", "delete", self.user, "--host", NETWORK, "--yes")
        self.assertEqual(hosts(), [DENIED_NETWORK, "2001:db8::/32"])

    def test_malformed_networks_are_refused(self):
        admin = self.kafka(self.admin)
        for host in ("127.0.0.0/33", "::ffff:127.0.0.0/104", "example.org/24"):
            (result,) = admin.ask("CreateAcls", creations=[
                creation(self.user, "t", host, DENY)])["results"]
            self.assertEqual(result["error_code"], INVALID_REQUEST)
            self.assertIn("10.0.0.0/8", result["error_message"])
            self.assertIn("10.0.0.0/8", self.leat("acl", "deny", self.user, "all", "t",
                                                  "--host", host, code=command.USAGE))
        self.assertEqual(json.loads(self.leat("acl", "list", self.user, "--format", "json")), [])


class AccountTest(GlobalTest):
    admin, user = "boss", "clerk"


if __name__ == "__main__":
    unittest.main()
