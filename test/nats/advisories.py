#!/usr/bin/env python3
"""Regression tests for the requests in security advisories of nats-server and Kafka."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest
import urllib.error
import urllib.request

from lib import api
from lib import case
from lib import jetstream
from lib import leatd
from lib import nats
from lib import rights

VIOLATION = b"-ERR 'Authorization Violation'\r\n"
SECRET = "s3cretword"


class AdvisoriesTest(case.ServerCase):
    """bob is denied some subjects; ann has all permissions."""

    @classmethod
    def setUpClass(cls):
        cls.port, cls.nats_port, cls.http_port = (leatd.free_port() for _ in range(3))
        cls.config = f"""
            listen: "127.0.0.1:{cls.nats_port}"\nhttp: "127.0.0.1:{cls.http_port}"
            monitoring {{ login: false }}
            accounts {{ SYS {{ users: [ {{ user: sys, password: {SECRET} }} ] }} }}
            system_account: SYS
            authorization {{ users: [
                {{ user: ann, password: {SECRET} }}
                {{ user: bob, password: {SECRET}, permissions: {{
                    publish: {{ allow: ["a.>", "$JS.API.STREAM.RESTORE.MINE", "_INBOX.>"] }}
                    subscribe: {{ allow: ">", deny: ["*.b.c", "q.deny"] }} }} }} ] }}
            kafka {{
                listeners: "SASL_PLAINTEXT://127.0.0.1:{cls.port}"
                users {{ ann: {SECRET} }}
                authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
                super.users: "User:ann"
            }}"""
        cls.serve(listens=False)

    def client(self, user, **fields):
        client = jetstream.Client(self.nats_port, user=user, **{"pass": SECRET}, **fields)
        self.addCleanup(client.close)
        return client

    def test_nobody_chooses_an_account(self):
        """CVE-2022-24450."""
        for more in ({"account": "SYS"}, {"account": "NEW", "new_account": True}):
            client = nats.Client(self.nats_port, 30 * case.SLOWER, connect=False)
            self.addCleanup(client.close)
            client.connect(user="bob", **{"pass": SECRET}, **more)
            self.assertEqual(client.until_closed(), VIOLATION)

    def test_what_overlaps_a_denied_subject(self):
        """CVE-2022-29946 and later: wildcards, with and without a queue."""
        ann, bob = self.client("ann"), self.client("bob")
        bob.send(b"SUB a.*.c 90\r\nSUB *.b.* g 91\r\nSUB q.* g 92\r\n")
        self.assertEqual(bob.flush(), b"")
        ann.send(b"PUB a.b.c 0\r\n\r\nPUB q.deny 0\r\n\r\nPUB a.x.c 0\r\n\r\n")
        ann.flush()
        self.assertEqual(bob.flush(), b"MSG a.x.c 90 0\r\n\r\n")
        bob.send(b"SUB q.deny g 93\r\n")
        self.assertIn(b"Permissions Violation for Subscription", bob.flush())

    def test_a_right_to_restore_one_stream(self):
        """The stream name in the subject applies, regardless of the name in the body."""
        self.kafka().ask("CreateAcls", creations=[{
            "resource_type": kind, "resource_name": name, "resource_pattern_type": 3, "host": "*",
            "operation": 2, "principal": "User:bob", "permission_type": 3}
            for kind, name in ((2, "*"), (4, "kafka-cluster"))])
        bob = self.client("bob")
        for name in "OTHER", "../MINE", "MINE/../OTHER":
            answer = bob.api("STREAM.RESTORE.MINE", {
                "config": {"name": name, "subjects": ["x"]}, "state": {}})
            self.assertIn("error", answer, name)
        ann = self.client("ann")
        self.assertEqual(ann.api("STREAM.NAMES").get("streams") or [], [])

    def test_short_keys(self):
        """Short keys crashed nats-server before authentication."""
        for fields in ({"nkey": "UA", "sig": "AA"}, {"jwt": "e30.e30.AA", "sig": "AA"},
                       {"nkey": "U" * 56, "sig": ""}):
            client = nats.Client(self.nats_port, 30 * case.SLOWER, connect=False)
            self.addCleanup(client.close)
            client.connect(**fields)
            self.assertEqual(client.until_closed(), VIOLATION)
        self.assertEqual(self.client("ann").flush(), b"")

    def test_pages_show_no_password(self):
        self.client("ann")
        pages = ("varz", "connz?auth=1&subs=detail&state=any", "accountz", "healthz", "metrics",
                 f"connz?offset={2**64 - 1}&limit={2**64 - 1}", "connz?offset=5&limit=-1")
        for page in pages:
            try:
                with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}/{page}",
                                            timeout=60) as answer:
                    text = answer.read().decode()
            except urllib.error.HTTPError as error:
                text = error.read().decode()
                self.assertEqual(error.code, 400, page)
            self.assertNotIn(SECRET, text, page)
        self.assertNotIn(SECRET, "".join(self.server.lines))

    def kafka(self):
        client = api.Client(self.port, timeout_s=30 * case.SLOWER)
        self.addCleanup(client.close)
        self.assertEqual(client.login("ann", SECRET)["error_code"], 0)
        return client

    def test_removing_an_acl_leaves_the_others(self):
        """CVE-2024-27309: removing an ACL also dropped a deny rule."""
        ann = self.kafka()
        common = {"resource_type": 2, "resource_name": "t", "resource_pattern_type": 3,
                  "host": "*", "operation": 3}
        ann.ask("CreateAcls", creations=[{**common, "principal": "User:x", "permission_type": 3},
                                         {**common, "principal": "User:*", "permission_type": 2}])
        ann.ask("DeleteAcls", filters=[rights.any_acl("User:x")])
        answer = ann.ask("DescribeAcls", resource_type_filter=2, pattern_type_filter=1, operation=1,
                         permission_type=1)
        left = [acl for found in answer["resources"] for acl in found["acls"]
                if found["resource_name"] == "t"]
        self.assertEqual([(acl["principal"], acl["permission_type"]) for acl in left],
                         [("User:*", 2)])
        ann.ask("DeleteAcls", filters=[rights.any_acl("User:*")])

    def test_settings_run_and_read_nothing(self):
        """CVE-2023-25194, CVE-2024-31141: login modules and ${env:...} in values from clients."""
        ann = self.kafka()
        module = "com.sun.security.auth.module.JndiLoginModule required x=y;"
        answer = ann.ask("IncrementalAlterConfigs", resources=[
            {"resource_type": 4, "resource_name": "1", "configs": [
                {"name": "listener.name.sasl_plaintext.plain.sasl.jaas.config",
                 "config_operation": 0, "value": module}]}])
        self.assertNotEqual(answer["responses"][0]["error_code"], 0)
        name = self.topic_name()
        answer = ann.ask("CreateTopics", topics=[
            {"name": name, "num_partitions": 1, "replication_factor": 1,
             "configs": [{"name": "nats.subjects", "value": "${env:HOME}"}]}])
        answer = ann.ask("DescribeConfigs", resources=[
            {"resource_type": 2, "resource_name": name, "configuration_keys": None}])
        self.assertNotIn("/", json.dumps([each["value"] for each in answer["results"][0]["configs"]
                                          if each["name"] == "nats.subjects"]))


if __name__ == "__main__":
    unittest.main()
