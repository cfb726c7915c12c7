"""Draws ACLs and revokes the grants one by one. No operation of any protocol may become allowed."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import random
import unittest

import psycopg

from lib import batch
from lib import case
from lib import guarded
from lib import jetstream
from lib import leatd
from lib import rights
from lib import seed
from lib.mqtt import device
from lib.nats_cases.replies import heard

ROUNDS, GRANTS = 4, 6
DENY, ALLOW, LITERAL, PREFIXED, ALL = 2, 3, 3, 4, 2
OPERATIONS = {
    rights.TOPIC: (ALL, ALL, rights.READ, rights.READ, rights.WRITE, rights.CREATE, rights.DELETE,
                   rights.DESCRIBE, rights.ALTER_CONFIGS),
    rights.GROUP: (ALL, rights.READ, rights.DELETE),
    rights.CLUSTER: (rights.ALTER, rights.CREATE, rights.DESCRIBE)}
RESOURCES = [(rights.TOPIC, LITERAL, name) for name in ("*", "log", "jobs", "new", "_schemas")] + [
    (rights.TOPIC, PREFIXED, name) for name in ("lo", "j", "_subjects:", "_schemas:")] + [
    (rights.GROUP, LITERAL, "*"), (rights.GROUP, LITERAL, "jobs"),
    (rights.CLUSTER, LITERAL, "kafka-cluster")]
EVERYTHING = [(kind, LITERAL, name, ALL, "User:*", ALLOW) for kind, name in (
    (rights.TOPIC, "*"), (rights.GROUP, "*"), (rights.CLUSTER, "kafka-cluster"))]
SCHEMA = {"schema": '"int"'}


def consumer(stream, name):
    return {"stream_name": stream, "config": {"durable_name": name, "ack_policy": "explicit"}}


class GlobalTest(guarded.Case):
    def setUp(self):
        super().setUp()
        self.owner = self.enterContext(self.dial(self.admin))
        self.administrator = self.kafka(self.admin)
        self.administrator.ask("DeleteAcls", filters=[rights.any_acl(None)])
        for name, more in (("log", {"republish": {"src": "log", "dest": "live"}}),
                           ("jobs", {"retention": "workqueue"})):
            self.owner.must(f"STREAM.CREATE.{name}", {
                "name": name, "subjects": [name], "num_replicas": leatd.BROKER_COUNT, **more})
        self.owner.must("CONSUMER.CREATE.jobs.c", consumer("jobs", "c"))
        self.owner.request("log", b"1")

    def dial(self, user):
        return jetstream.Client(self.ports["nats"], timeout_s=guarded.TIMEOUT_S, user=user,
                                **{"pass": user})

    def ask(self, subject, body=None):
        """Returns whether the user's request succeeds. A refusal by the ACLs has no response."""
        with self.dial(self.user) as client:
            sid = client.ask(subject, b"" if body is None else json.dumps(body))
            client.send(b"PING\r\n")
            while (line := client.line()) != b"PONG":
                if line.startswith(b"-ERR"):
                    return False
                if b"MSG " in line[:5]:
                    client.others.append(
                        client.parse(line, client.take(int(line.split()[-1]) + 2)[:-2]))
            answer = client.next(sid)
        return not answer.status.startswith("403") and b'"error"' not in answer.data

    def probe_nats(self):
        self.owner.must("CONSUMER.CREATE.log.c", consumer("log", "c"))
        self.owner.api("STREAM.DELETE.new")
        found = {name: self.ask(f"$JS.API.{name}", body) for name, body in (
            ("STREAM.INFO.log", None), ("STREAM.MSG.GET.log", {"seq": 1}),
            ("STREAM.PURGE.jobs", None), ("CONSUMER.MSG.NEXT.jobs.c", {"no_wait": True}),
            ("CONSUMER.DELETE.log.c", None),
            ("STREAM.CREATE.new", {"name": "new", "subjects": ["rpc"]}))}
        found["publish"] = self.ask("log", 1)
        with self.dial(self.user) as client:
            subjects = {client.subscribe(each): each for each in ("log", "live")}
            client.settle()
            self.owner.request("log", b"1")
            self.owner.must("STREAM.INFO.log")
            got = {each.sid for each in heard(client, self.owner)}
        return found | {f"receive {name}": sid in got for sid, name in subjects.items()}

    def probe_kafka(self):
        client = self.kafka()
        record = batch.build([(b"log", b"1")], 1)
        with contextlib.closing(client):
            codes = {
                "Produce": client.produce("log", 0, record)[0],
                "Fetch": client.fetch("log", 0, 0, wait_ms=0)[0],
                "DescribeAcls": client.ask("DescribeAcls", **rights.any_acl(None))["error_code"],
                "DescribeGroups":
                    client.ask("DescribeGroups", groups=["jobs"])["groups"][0]["error_code"]}
        return {name: code not in rights.REFUSALS.values() for name, code in codes.items()}

    def probe_http(self):
        subject = f"/subjects/s{next(case.names)}"
        self.assertEqual(self.http("POST", f"{subject}/versions", SCHEMA, self.admin)[0], 200)
        return {name: self.http(*request)[0] == 200 for name, request in {
            "SQL": ("POST", "/api/v1/sql", {"sql": "SELECT count(*) FROM log"}),
            "HTTP publish": ("POST", "/api/v1/publish/nats?subject=log", 1),
            "read a schema": ("GET", f"{subject}/versions"),
            "register a schema": ("POST", f"{subject}/versions", SCHEMA),
            "delete a schema": ("DELETE", subject)}.items()}

    def probe_others(self):
        with contextlib.closing(device.Device(self.ports["mqtt"], "d", clean=True, expiry_s=0,
                                              login=(self.user, self.user))) as sensor:
            found = {"MQTT": sensor.publish("log", b"1") < 0x80, "PostgreSQL": False}
        with (psycopg.connect(host="127.0.0.1", port=self.ports["sql"], user=self.user,
                              password=self.user, autocommit=True) as connection,
              contextlib.suppress(psycopg.errors.InsufficientPrivilege,
                                  psycopg.errors.UndefinedTable)):
            found["PostgreSQL"] = bool(connection.execute("SELECT count(*) FROM log").fetchall())
        return found

    def probe(self):
        leatd.settle()
        return self.probe_nats() | self.probe_kafka() | self.probe_http() | self.probe_others()

    def change(self, acl, is_added):
        kind, pattern, name, operation, principal, permission = acl
        common = {"operation": operation, "permission_type": permission}
        if is_added:
            (result,) = self.administrator.ask("CreateAcls", creations=[common | {
                "resource_type": kind, "resource_name": name, "resource_pattern_type": pattern,
                "principal": principal, "host": "*"}])["results"]
        else:
            (result,) = self.administrator.ask("DeleteAcls", filters=[common | {
                "resource_type_filter": kind, "resource_name_filter": name,
                "pattern_type_filter": pattern, "principal_filter": principal}])["filter_results"]
        self.assertEqual(result["error_code"], 0, result)

    def draw(self, rng, permission):
        kind, pattern, name = rng.choice(RESOURCES)
        return (kind, pattern, name, rng.choice(OPERATIONS[kind]),
                f"User:{rng.choice((self.user, self.user, '*', 'other'))}", permission)

    def revoke_all(self, grants, denials):
        """Returns the results with all the rules."""
        for acl in grants + denials:
            self.change(acl, True)
        first = before = self.probe()
        for index, acl in enumerate(grants):
            self.change(acl, False)
            after = self.probe()
            self.assertEqual([name for name in after if after[name] and not before[name]], [],
                             f"LEAT_SEED={seed.SEED}: {acl} of {grants[index:] + denials}")
            before = after
        self.assertEqual([name for name in before if before[name]], [])
        for acl in denials:
            self.change(acl, False)
        return first

    def test_a_revocation_allows_nothing(self):
        found = self.revoke_all(EVERYTHING, [])
        self.assertEqual([name for name in found if not found[name]], [])  # each probe can succeed
        rng = random.Random(f"{seed.SEED} {self.user}")
        for _ in range(ROUNDS):
            self.revoke_all(list(dict.fromkeys(self.draw(rng, ALLOW) for _ in range(GRANTS))),
                            [self.draw(rng, DENY) for _ in range(rng.randrange(2))])


class AccountTest(GlobalTest):
    admin, user = "boss", "clerk"


if __name__ == "__main__":
    unittest.main()
