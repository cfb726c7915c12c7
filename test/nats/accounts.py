#!/usr/bin/env python3
"""Accounts: the subjects, topics and services of one account are invisible to the others."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest

from lib import case
from lib import jetstream
from lib import leatd
from lib import nats

SLOWER = case.SLOWER


class AccountCase(case.ServerCase):
    nats = True
    cores = 2

    def client(self, user, **fields):
        """Connects with the user name as password; without a user, sends no credentials."""
        named = {"user": user, "pass": user} if user else {}
        client = nats.Client(self.server.nats_port, 10 * SLOWER, **{**named, **fields})
        self.addCleanup(client.close)
        return client

    def request(self, client, subject, body=b""):
        """Sends a request and returns the response as (line, payload)."""
        client.send(b"SUB in.box r\r\nPUB %s in.box %d\r\n%s\r\n" % (subject, len(body), body))
        answer = client.message()
        client.send(b"UNSUB r\r\n")
        return answer


class Isolation(AccountCase):
    config = """
        accounts {
            A { users: [ { user: ann, password: ann }, { user: abe, password: abe } ] }
            B { users: [ { user: bob, password: bob } ]
                limits { max_connections: 2, max_subscriptions: 3, max_payload: 100 } }
            C { users: [ { user: cat, password: cat },
                         { user: cid, password: cid, permissions { publish: "other" } } ]
                default_permissions { publish: "free", subscribe: ">" } }
            SYS { users: [ { user: sys, password: sys } ] }
        }
        system_account: SYS
        authorization { users: [ { user: gil, password: gil } ] }
        kafka { anonymous: true }
    """

    def test_subjects_are_an_accounts_own(self):
        clients = {name: self.client(name) for name in ("ann", "abe", "bob", "gil", "sys")}
        for client in clients.values():
            client.send(b"SUB > 1\r\nSUB x pool 2\r\n")
            client.flush()
        clients["ann"].send(b"PUB x 1\r\na\r\n")
        got = {name: client.flush() for name, client in clients.items()}
        both = got["ann"] + got["abe"]
        self.assertEqual(both.count(b"MSG x 1 1\r\na\r\n"), 2)
        self.assertEqual(both.count(b"MSG x 2 1\r\na\r\n"), 1)
        self.assertEqual([got[name] for name in ("bob", "gil", "sys")], [b"", b"", b""])
        clients["gil"].send(b"PUB x 1\r\ng\r\n")
        self.assertEqual(clients["gil"].flush().count(b"g\r\n"), 2)
        self.assertEqual(clients["ann"].flush(), b"")

    def test_no_responders_across_accounts(self):
        service = self.client("gil")
        service.send(b"SUB svc 1\r\n")
        service.flush()
        line, payload = self.request(self.client("ann"), b"svc")
        self.assertIn(b"503", payload)
        self.assertTrue(line.startswith(b"HMSG in.box r "), line)

    def test_topics_belong_to_the_global_account(self):
        ann, gil = self.client("ann"), self.client("gil")
        for client in ann, gil:
            client.send(b"SUB kafka.> 1\r\nSUB kafka.seen.0 2\r\n")
            client.flush()
        topic = self.make_topic()
        line, payload = self.request(gil, b"kafka." + topic.encode(), b"record")
        self.assertIn(b"in.box", line)
        self.assertEqual(json.loads(payload)["seq"], 1, payload)
        line, payload = self.request(ann, b"kafka." + topic.encode(), b"mine")
        self.assertEqual((line.split()[:2], payload), ([b"MSG", b"kafka." + topic.encode()],
                                                       b"mine"))
        self.assertIn(b"record", gil.message()[1])
        self.assertEqual(ann.flush(), b"")
        self.assertEqual(gil.flush(), b"")

    def test_what_clients_are_told(self):
        ann = self.client("ann")
        ann.send(b"PING\r\n")
        self.assertEqual(ann.line(), b"PONG")
        info = json.loads(ann.line()[5:])
        self.assertEqual((info["remote_account"], info["connect_info"]), ("A", True))
        self.assertNotIn("acc_is_sys", info)
        sys = self.client("sys")
        sys.send(b"PING\r\n")
        self.assertEqual(sys.line(), b"PONG")
        self.assertTrue(json.loads(sys.line()[5:])["acc_is_sys"])

    def test_services_tell_of_the_own_account_alone(self):
        ann, gil = self.client("ann"), self.client("gil", name="secret")
        gil.send(b"SUB hidden 1\r\n")
        gil.flush()
        user = json.loads(self.request(ann, b"$SYS.REQ.USER.INFO")[1])["data"]
        self.assertEqual((user["user"], user["account"]), ("ann", "A"))
        stat = json.loads(self.request(ann, b"$SYS.REQ.ACCOUNT.PING.STATZ")[1])["data"]
        stat, = stat["account_statz"]
        self.assertEqual((stat["acc"], stat["conns"]), ("A", 1))
        said = self.request(ann, b"$SYS.REQ.ACCOUNT.PING.CONNZ")[1]
        self.assertEqual(len(json.loads(said)["data"]["connections"]), 1)
        self.assertNotIn(b"secret", said)

    def test_limits(self):
        first = self.client("bob")
        first.flush()
        self.client("bob").flush()
        self.assertEqual(self.client("bob").until_closed(),
                         b"-ERR 'maximum account active connections exceeded'\r\n")
        first.send(b"SUB a 1\r\nSUB b 2\r\nSUB c 3\r\nSUB d 4\r\n")
        self.assertEqual(first.flush(), b"-ERR 'maximum subscriptions exceeded'\r\n")
        first.send(b"PUB a 101\r\n")
        self.assertIn(b"Maximum Payload Violation", first.until_closed())

    def test_default_permissions_are_an_accounts_own(self):
        cat, cid = self.client("cat"), self.client("cid")
        for client in cat, cid:
            client.send(b"PUB free 0\r\n\r\nPUB other 0\r\n\r\n")
        violation = b"-ERR 'Permissions Violation for Publish to \"%s\"'\r\n"
        self.assertEqual(cat.flush(), violation % b"other")
        self.assertEqual(cid.flush(), violation % b"free")


class Imports(AccountCase):
    config = """
        accounts {
            A { users: [ { user: ann, password: ann } ]
                exports: [ { stream: "pub.>" }, { stream: "priv.x", accounts: [B] }
                           { service: "svc.echo" }, { service: "svc.*.many", response: stream } ] }
            B { users: [ { user: bob, password: bob } ]
                imports: [ { stream { account: A, subject: "pub.>" }, prefix: fromA }
                           { stream { account: A, subject: "pub.*" }, to: "px.$1" }
                           { stream { account: A, subject: "priv.x" } }
                           { service { account: A, subject: "svc.echo" }, to: echo }
                           { service { account: A, subject: "svc.*.many" }, to: "many.*" } ] }
            D { users: [ { user: dan, password: dan } ] }
        }
        kafka { anonymous: true }
    """

    def test_streams(self):
        ann, bob, dan = self.client("ann"), self.client("bob"), self.client("dan")
        for client in bob, dan:
            client.send(b"SUB > 1\r\n")
            client.flush()
        ann.send(b"PUB pub.one re.ply 1\r\na\r\nPUB pub.one.two 1\r\nb\r\nPUB priv.x 1\r\nc\r\n"
                 b"PUB priv.y 1\r\nd\r\n")
        ann.flush()
        got = sorted(bob.message() for _ in range(4))
        self.assertEqual(got, [(b"MSG fromA.pub.one 1 re.ply 1", b"a"),
                               (b"MSG fromA.pub.one.two 1 1", b"b"),
                               (b"MSG priv.x 1 1", b"c"), (b"MSG px.one 1 re.ply 1", b"a")])
        self.assertEqual((bob.flush(), dan.flush()), (b"", b""))

    def test_a_service_answers_once(self):
        ann, bob = self.client("ann"), self.client("bob")
        ann.send(b"SUB svc.> 1\r\n")
        ann.flush()
        bob.send(b"SUB in.* r\r\nPUB echo in.1 2\r\nhi\r\n")
        line, payload = ann.message()
        _, subject, _, reply, *_ = line.split()
        self.assertEqual(subject, b"svc.echo")
        self.assertRegex(reply, rb"^_R_\.\w{6}\.\w{6}$")
        head, body = payload.split(b"\r\n\r\n")
        self.assertEqual(body, b"hi")
        info = json.loads(head.split(b"Nats-Request-Info: ")[1])
        self.assertEqual(info["acc"], "B")
        ann.send(b"PUB %s 3\r\none\r\nPUB %s 3\r\ntwo\r\n" % (reply, reply))
        ann.flush()
        self.assertEqual(bob.message(), (b"MSG in.1 r 3", b"one"))
        self.assertEqual(bob.flush(), b"")

    def test_a_streamed_service_ends_with_an_empty_answer(self):
        ann, bob = self.client("ann"), self.client("bob")
        ann.send(b"SUB svc.*.many 1\r\n")
        ann.flush()
        bob.send(b"SUB in.* r\r\nPUB many.x in.2 0\r\n\r\n")
        _, subject, _, reply, *_ = ann.message()[0].split()
        self.assertEqual(subject, b"svc.x.many")
        for body in b"1", b"2", b"", b"3":
            ann.send(b"PUB %s %d\r\n%s\r\n" % (reply, len(body), body))
        ann.flush()
        self.assertEqual([bob.message()[1] for _ in range(3)], [b"1", b"2", b""])
        self.assertEqual(bob.flush(), b"")

    def test_nobody_answers(self):
        bob, dan = self.client("bob"), self.client("dan")
        self.assertIn(b"503", self.request(bob, b"echo")[1])
        self.assertIn(b"503", self.request(bob, b"svc.echo")[1])
        self.assertIn(b"503", self.request(dan, b"echo")[1])

    def test_only_the_serving_account_can_answer(self):
        ann, bob, dan = self.client("ann"), self.client("bob"), self.client("dan")
        ann.send(b"SUB svc.echo 1\r\n")
        ann.flush()
        bob.send(b"SUB in.* r\r\nPUB echo in.3 0\r\n\r\n")
        reply = ann.message()[0].split()[3]
        for client in dan, bob:
            client.send(b"PUB %s 5\r\nwrong\r\n" % reply)
            client.flush()
        ann.send(b"PUB %s 5\r\nright\r\n" % reply)
        ann.flush()
        self.assertEqual(bob.message()[1], b"right")
        bob.send(b"PUB echo _R_.abcdef.abcdef 0\r\n\r\n")
        self.assertIn(b"Permissions Violation for Publish with Reply of", bob.flush())


class Mappings(AccountCase):
    config = """
        mappings { "old.*.*": "new.$2.$1", gone: [ { destination: gone, weight: 0% } ] }
        accounts {
            A { users: [ { user: ann, password: ann },
                         { user: abe, password: abe, permissions { publish: "to" } } ]
                exports: [ { service: svc } ]
                mappings { from: to, svc: svc.v2, "tail.>": "end.>"
                           "hash.*": "hash.{{partition(5,1)}}.$1", "dash.*": "{{split(1,-)}}.x"
                           most: [ { destination: most.a, weight: 50% }
                                   { destination: most.b, weight: 50% } ] } }
            B { users: [ { user: bob, password: bob } ]
                imports: [ { service { account: A, subject: svc } } ] }
        }
        authorization { users: [ { user: gil, password: gil } ] }
        kafka { anonymous: true }
    """

    def test_the_global_account(self):
        gil = self.client("gil")
        gil.send(b"SUB > 1\r\nPUB old.a.b re 1\r\nx\r\nPUB gone 0\r\n\r\nPUB from 0\r\n\r\n")
        self.assertEqual(gil.flush(), b"MSG new.b.a 1 re 1\r\nx\r\nMSG from 1 0\r\n\r\n")

    def test_an_account(self):
        ann = self.client("ann")
        ann.send(b"SUB > 1\r\n" + b"".join(
            b"PUB %s 0\r\n\r\n" % name
            for name in (b"from", b"tail.a.b", b"hash.alpha", b"dash.a-b-c", b"old.a.b")))
        self.assertEqual(ann.flush(), b"".join(
            b"MSG %s 1 0\r\n\r\n" % name
            for name in (b"to", b"end.a.b", b"hash.2.alpha", b"a.b.c.x", b"old.a.b")))
        ann.send(b"PUB most 0\r\n\r\n" * 200)
        got = ann.flush()
        self.assertEqual(got.count(b"MSG"), 200)
        self.assertGreater(got.count(b"MSG most.a "), 50)
        self.assertGreater(got.count(b"MSG most.b "), 50)

    def test_the_new_subject_must_be_allowed(self):
        abe = self.client("abe")
        abe.send(b"SUB > 1\r\nPUB from 0\r\n\r\nPUB tail.x 0\r\n\r\n")
        self.assertEqual(abe.flush(), b"MSG to 1 0\r\n\r\n"
                         b"-ERR 'Permissions Violation for Publish to \"end.x\"'\r\n")

    def test_a_service_that_is_imported(self):
        ann, bob = self.client("ann"), self.client("bob")
        ann.send(b"SUB svc.v2 1\r\n")
        ann.flush()
        bob.send(b"PUB svc 0\r\n\r\n")
        self.assertTrue(ann.message()[0].startswith(b"HMSG svc.v2 1 "))


class StreamLimits(AccountCase):
    config = """
        jetstream { }
        accounts { A {
            users: [ { user: ann, password: ann } ]
            jetstream { max_ack_pending: 100, mem_max_stream_bytes: 2048,
                        store_max_stream_bytes: 4096, max_bytes_required: true }
        } }
        kafka { anonymous: true }
    """

    def error(self, client, name, body):
        """Returns the code and description of the API error."""
        fault = client.api(name, body)["error"]
        return fault["err_code"], fault["description"]

    def test_limits(self):
        """The errors match those of nats-server."""
        client = jetstream.Client(self.server.nats_port, user="ann", **{"pass": "ann"})
        self.addCleanup(client.close)
        stream = {"name": "S"}
        self.assertEqual(self.error(client, "STREAM.CREATE.S", stream), (
            10113, "account requires a stream config to have max bytes set"))
        for storage, size in ("file", 4096), ("memory", 2048):
            stream = {"name": "S", "storage": storage, "max_bytes": size + 1}
            self.assertEqual(self.error(client, "STREAM.CREATE.S", stream), (
                10122, "stream max bytes exceeds account limit max stream bytes"))
        client.must("STREAM.CREATE.S", stream | {"max_bytes": 2048})
        consumer = {"stream_name": "S", "config": {"name": "c", "ack_policy": "explicit"}}
        made = client.must("CONSUMER.CREATE.S.c", consumer)
        self.assertEqual(made["config"]["max_ack_pending"], 100)
        consumer["config"] |= {"name": "d", "max_ack_pending": 101}
        self.assertEqual(self.error(client, "CONSUMER.CREATE.S.d", consumer), (
            10121, "consumer max ack pending exceeds system limit of 100"))
        limits = client.must("INFO")["limits"]
        self.assertEqual([limits[name] for name in (
            "max_ack_pending", "memory_max_stream_bytes", "storage_max_stream_bytes",
            "max_bytes_required")], [100, 2048, 4096, True])


class SystemAlone(AccountCase):
    config = "accounts { $SYS { users: [ { user: sys, password: sys } ] } }"

    def test_everybody_else_is_in_the_global_account(self):
        silent, sys = self.client(None), self.client("sys")
        self.assertTrue(silent.info["auth_required"])
        for client in silent, sys:
            client.send(b"SUB a 1\r\n")
            client.flush()
        silent.send(b"PUB a 0\r\n\r\n")
        self.assertEqual((silent.flush(), sys.flush()), (b"MSG a 1 0\r\n\r\n", b""))
        self.assertEqual(self.client("eve").until_closed(),
                         b"-ERR 'Authorization Violation'\r\n")
        with open(self.server.log, encoding="utf-8") as log:
            self.assertIn("clients without credentials have all rights", log.read())

    def test_other_machines_are_admitted_only_by_a_line_that_says_so(self):
        def check(lines, *command):
            path = self.server.folder / "checked.conf"
            path.write_text(f"{self.config}\n{lines}\n", encoding="utf-8")
            return leatd.run([*(command or ["--check"]), "-c", str(path)])[:2]
        for block in 'listen: "{}:4222"', 'websocket {{ listen: "{}:8080", no_tls: true }}':
            code, words = check(block.format("0.0.0.0"))
            self.assertNotEqual(code, 0)
            self.assertRegex(words, "only the system account has users.*no_auth_user: ANONYMOUS")
            for accepted in (check(block.format("localhost")),
                             check(block.format("0.0.0.0") + "\nno_auth_user: ANONYMOUS"),
                             check(block.format("0.0.0.0"), "nats-server", "-t")):
                self.assertEqual(accepted[0], 0, accepted)


class Sharing(AccountCase):
    config = """
        accounts {
            A { users: [ { user: ann, password: ann } ], exports: [ { service: "ask.*" } ] }
            B { users: [ { user: bob, password: secret } ], exports: [ { service: "open" } ]
                imports: [ { service: { account: A, subject: ask.open }, to: open, share: true },
                           { service: { account: A, subject: ask.shut }, to: shut } ] }
            C { users: [ { user: cat, password: secret } ]
                imports: [ { service: { account: B, subject: open }, to: shut } ] }
            D { users: [ { user: dan, password: secret } ]
                imports: [ { service: { account: B, subject: open }, share: true } ] }
            SYS { users: [ { user: sys, password: sys } ] }
        }
        system_account: SYS
        kafka { anonymous: true }
    """

    def info(self, user, subject):
        """Returns the client information that the service receives with a request."""
        ann = self.client("ann")
        ann.send(b"SUB ask.* 1\r\n")
        ann.flush()
        self.client(user, name="app", **{"pass": "secret"}).send(b"PUB %s r 0\r\n\r\n" % subject)
        head = ann.message()[1]
        self.assertNotIn(b"secret", head)
        return json.loads(head.split(b"Nats-Request-Info: ")[1])

    def test_a_shared_import_names_the_client(self):
        info = self.info("bob", b"open")
        self.assertEqual([info[key] for key in ("acc", "user", "name", "host", "kind")],
                         ["B", "bob", "app", "127.0.0.1", "Client"])
        self.assertLessEqual(set(self.info("bob", b"shut")), {"acc", "rtt"})

    def test_the_first_import_of_a_chain_decides(self):
        self.assertLessEqual(set(self.info("cat", b"shut")), {"acc", "rtt"})
        info = self.info("dan", b"open")
        self.assertEqual([info[key] for key in ("acc", "svc", "user")], ["D", "B", "dan"])

    def test_the_account_report_shows_it(self):
        answer = json.loads(self.request(self.client("sys"), b"$SYS.REQ.ACCOUNT.B.INFO")[1])
        shared = {one["subject"]: one["share"] for one in answer["data"]["imports"]}
        self.assertEqual((shared["ask.open"], shared["ask.shut"]), (True, False))


if __name__ == "__main__":
    unittest.main()
