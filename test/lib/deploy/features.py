"""Uses the features that every way to start Leat must give, through different nodes."""
# SPDX-License-Identifier: Apache-2.0
import dataclasses
import json
import os
import socket
import ssl
import subprocess
import unittest

from lib import bucket
from lib import case
from lib.deploy import hosts
from lib.deploy.hosts import run

TIMEOUT_S = 240 * case.SLOWER


@dataclasses.dataclass
class Node:
    """The addresses of a node, as host:port. HTTP requests run with the prefix `enter`."""

    kafka: str
    nats: str
    http: str
    registry: str
    enter: tuple = ()


def local(index):
    """The ports of the compose files and of ./dev cluster."""
    return Node(*(f"localhost:{port + index}" for port in (9092, 4222, 8222, 8081)))


class Case(unittest.TestCase):
    login = None  # a user and a password
    authority = None  # the file with which clients verify the server
    hosts = ()

    def until(self, action):
        """Repeats the action until it succeeds with a true result."""
        errors = [None]

        def attempt():
            for host in self.hosts:
                self.assertIsNone(host.process.poll(), host.log()[-3000:])
            try:
                return action()
            except (AssertionError, OSError) as error:
                errors[0] = error
                return None
        return case.eventually(attempt, TIMEOUT_S, 0.2, lambda: "\n".join(
            [str(errors[0]), *(host.log()[-2000:] for host in self.hosts)]))

    def leat(self, node, *words):
        protocol = ("sasl_" if self.login else "") + ("ssl" if self.authority else "plaintext")
        settings = [f"security.protocol={protocol}"]
        if self.authority:
            settings.append(f"ssl.ca.location={self.authority}")
        if self.login:
            settings += ["sasl.mechanism=SCRAM-SHA-512", f"sasl.username={self.login[0]}",
                         f"sasl.password={self.login[1]}"]
        return run(os.environ["LEAT"], *words, "-b", node.kafka, "--profile", "none",
                   *(word for each in settings for word in ("-X", each)), stdin=subprocess.DEVNULL)

    def http(self, node, address, body=None):
        options = ["--user", ":".join(self.login)] if self.login else []
        options += ["--cacert", self.authority] if self.authority else []
        if body is not None:
            options += ["--header", "Content-Type: application/json", "--data", json.dumps(body)]
        return run(*node.enter, "curl", "-sS", "--fail-with-body", "--noproxy", "*", "-m", 60,
                   *options, ("https://" if self.authority else "http://") + address)

    def request(self, node, subject, body):
        """Returns the JSON response to a NATS request."""
        host, port = node.nats.split(":")
        conn = socket.create_connection((host, int(port)), 20)
        with conn.makefile("rb") as lines:
            lines.readline()
        if self.authority:
            conn = ssl.create_default_context(cafile=self.authority).wrap_socket(
                conn, server_hostname=host)
        fields = {"verbose": False, **dict(zip(("user", "pass"), self.login or (), strict=False))}
        with conn, conn.makefile("rb") as lines:
            conn.sendall(f"CONNECT {json.dumps(fields)}\r\nSUB _INBOX.a 1\r\n"
                         f"PUB {subject} _INBOX.a {len(body)}\r\n{body}\r\n".encode())
            while not (line := lines.readline()).startswith(b"MSG "):
                self.assertRegex(line, b"^(INFO|PING)")
            response = json.loads(lines.readline())
        self.assertNotIn("error", response)
        return response

    def start_bucket(self):
        """Returns the endpoint by which containers reach a mock store."""
        self.bucket = self.enterContext(bucket.Bucket())
        port = hosts.publish(self, (hosts.GATEWAY, 0), self.bucket.server_address)
        return f"http://{hosts.GATEWAY}:{port}"

    def check_bucket(self, node):
        self.leat(node, "topic", "create", "tiered", "-c", "remote.storage.enable=true",
                  "-c", "local.retention.ms=1000")
        self.leat(node, "produce", "tiered", "tiered-marker")
        self.until(lambda: any(key.endswith(".v2") for key in list(self.bucket.objects)))
        self.assertEqual(self.leat(node, "consume", "tiered", "-e", "-q"), "tiered-marker\n")

    def wait_healthy(self, nodes):
        for node in nodes:
            self.until(lambda node=node: self.http(node, f"{node.http}/healthz?caught-up=true"))

    def check_features(self, nodes):
        first, second, third = (nodes * 3)[:3]
        replicas = min(len(nodes), 3)
        self.wait_healthy(nodes)
        self.until(lambda: self.leat(first, "topic", "create", "orders", "--if-not-exists") or True)
        self.leat(second, "produce", "orders", "kafka")
        self.assertEqual(self.request(third, "kafka.orders", "nats")["offset"], 1)
        self.assertEqual(self.leat(first, "consume", "orders", "-e", "-q"), "kafka\nnats\n")
        stream = json.dumps({"name": "EVENTS", "subjects": ["events"], "num_replicas": replicas})
        self.until(lambda: self.request(second, "$JS.API.STREAM.CREATE.EVENTS", stream))
        self.assertEqual(self.request(third, "events", "one")["seq"], 1)
        self.assertEqual(self.leat(first, "consume", "EVENTS", "-e", "-q"), "one\n")
        registered = json.loads(self.until(lambda: self.http(
            first, f"{first.registry}/subjects/orders-value/versions", {"schema": '"long"'})))
        self.assertIn("long", self.until(lambda: self.http(
            third, f"{third.registry}/schemas/ids/{registered['id']}")))
        self.assertIn("<html", self.http(second, f"{second.http}/"))
        rows = self.http(second, f"{second.http}/api/v1/sql", {
            "sql": "SELECT 'replicas=' || json_array_length(replicas) AS found FROM sys.partitions "
                   "WHERE topic IN ('orders', 'EVENTS')"})
        self.assertEqual(rows.count(f"replicas={replicas}"), 2, rows)
