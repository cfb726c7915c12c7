"""Reply subjects, trace destinations and malformed headers give a client no further rights."""
# SPDX-License-Identifier: Apache-2.0
import base64
import itertools
import json
import unittest

from lib import api
from lib import case
from lib import jetstream
from lib import leatd
from lib import rights

TIMEOUT_S = 60 * case.SLOWER
ALLOW, LITERAL = 3, 3
PAIRS = (("admin", "eve"), ("boss", "ana"))  # (super user, ordinary user) of each account
MALFORMED = (b"NATS/1.0\r\nnocolon\r\n\r\n", b"JUNK\r\n\r\n", b"NATS/1.0\r\nA: b",
             b"NATS/1.0\r\nLeat-Mandate: ::1 admin\r\n: x\r\n\r\n")
numbers = itertools.count(1)


class ReplyRightsTest(case.ServerCase):
    """desk and owner are super users. One core keeps messages in the order of requests."""

    @classmethod
    def setUpClass(cls):
        cls.port, cls.nats_port = leatd.free_port(), leatd.free_port()
        cls.config = f"""cores: 1
        listen: "127.0.0.1:{cls.nats_port}"
        jetstream {{ domain: hub }}
        authorization {{ users: [{{ user: admin, password: p }}, {{ user: eve, password: p }}] }}
        accounts {{
            DESK {{ jetstream: enabled, users: [{{ user: desk, password: p }}]
                    exports: [{{ service: "$JS.API.>" }}, {{ service: help }}] }}
            BANK {{ jetstream: enabled
                    users: [{{ user: boss, password: p }}, {{ user: ana, password: p }}]
                    imports: [{{ service: {{ account: DESK, subject: help }} }}] }}
            SHOP {{ jetstream: enabled
                    users: [{{ user: owner, password: p }}, {{ user: guest, password: p,
                        permissions {{ publish: [help, "*.API.DIRECT.>"] }} }}]
                    imports: [{{ service: {{ account: DESK, subject: help }} }},
                        {{ service: {{ account: DESK, subject: "$JS.API.>" }}, to: "D.API.>" }}] }}
        }}
        kafka {{
            listeners: "SASL_PLAINTEXT://127.0.0.1:{cls.port}"
            sasl.enabled.mechanisms: PLAIN
            users {{ admin: p }}
            authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
            super.users: "User:admin;User:boss;User:desk;User:owner"
        }}"""
        cls.serve(listens=False)
        cls.server.intruders.enter("BANK", cls.port, "boss", "p")

    def dial(self, user):
        client = jetstream.Client(self.nats_port, user=user, **{"pass": "p"})
        self.addCleanup(client.close)
        return client

    def grant(self, admin, user, topic, *operations):
        """Replaces the user's ACLs."""
        client = api.Client(self.port, timeout_s=TIMEOUT_S)
        self.addCleanup(client.close)
        self.assertEqual(client.login(admin, "p")["error_code"], 0)
        client.ask("DeleteAcls", filters=[rights.any_acl(f"User:{user}")])
        client.ask("CreateAcls", creations=[
            {"resource_type": rights.TOPIC, "resource_name": topic, "principal": f"User:{user}",
             "host": "*", "resource_pattern_type": LITERAL, "operation": operation,
             "permission_type": ALLOW} for operation in operations])

    @staticmethod
    def stream(client, **config):
        name = f"s{next(numbers)}"
        client.must(f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.>"], **config})
        return name

    @staticmethod
    def request_with(client, block, subject, body):
        reply = f"_INBOX.raw{next(numbers)}"
        sid = client.subscribe(reply)
        client.send(f"HPUB {subject} {reply} {len(block)} {len(block) + len(body)}\r\n".encode()
                    + block + body.encode() + b"\r\n")
        return client.next(sid).json()

    def assert_exists(self, client, name):
        """Creates another stream first, which waits for all earlier requests to finish."""
        self.stream(client)
        self.assertNotIn("error", client.api(f"STREAM.INFO.{name}"))

    def test_answer_of_an_imported_service_is_no_request(self):
        owner, guest, desk = self.dial("owner"), self.dial("guest"), self.dial("desk")
        self.grant("owner", "guest", "*", rights.READ, rights.DELETE)
        name, sid = self.stream(owner), desk.subscribe("help")
        desk.settle()
        guest.publish("help", reply=f"$JS.API.STREAM.DELETE.{name}")
        desk.publish(desk.next(sid).reply)
        desk.settle()
        self.assert_exists(owner, name)

    def test_answer_of_jetstream_is_no_request_in_another_account(self):
        guest = self.dial("guest")
        self.grant("owner", "guest", "*", rights.READ, rights.DELETE)
        for asked, prefix, victim in (("desk", "D", "owner"), ("owner", "$JS", "desk")):
            with self.subTest(asked=asked):
                client = self.dial(victim)
                get = f"{prefix}.API.DIRECT.GET.{self.stream(self.dial(asked), allow_direct=True)}"
                name = self.stream(client)
                other = "$JS" if prefix == "D" else "D"
                guest.publish(get, '{"seq":1}', reply=f"{other}.API.STREAM.DELETE.{name}")
                self.assertEqual(guest.request(get, '{"seq":1}').status[:3], "404")
                self.assert_exists(client, name)

    def test_reply_subject_of_any_request_needs_the_rights(self):
        for admin, user in PAIRS:
            name, client = self.stream(self.dial(admin)), self.dial(user)
            replies = [f"{name}.x", f"$JS.API.STREAM.PURGE.{name}",
                       f"$JS.hub.API.STREAM.PURGE.{name}"]
            replies += [f"kafka.{name}"] if admin == "admin" else []
            for operations in ((rights.READ,), (rights.WRITE, rights.DELETE)):
                self.grant(admin, user, name, *operations)
                for reply in replies:
                    with self.subTest(user=user, reply=reply, operations=operations):
                        client.publish("help", reply=reply)
                        self.assertEqual(b"Violation for Publish with Reply" in client.flush(),
                                         rights.WRITE not in operations)
                client.publish("help", reply="elsewhere")
                self.assertNotIn(b"Violation", client.flush())

    def test_trace_destination_needs_write(self):
        for admin, user in PAIRS:
            name, client = self.stream(self.dial(admin)), self.dial(user)
            for operation in (rights.READ, rights.WRITE):
                with self.subTest(user=user, operation=operation):
                    self.grant(admin, user, name, operation)
                    client.publish("nobody", "x", [("Nats-Trace-Dest", f"{name}.x")])
                    self.assertEqual(b"Violation" in client.flush(), operation == rights.READ)
            self.assertEqual(client.request(f"{name}.y").json()["seq"], 2)

    def test_malformed_headers_do_not_hide_who_asks(self):
        for admin, user in PAIRS:
            self.stream(self.dial(admin))
            self.grant(admin, user, "own", rights.CREATE)
            client = self.dial(user)
            config = json.dumps({"name": "own", "subjects": ["_INBOX.>"], "no_ack": True})
            for block in MALFORMED:
                with self.subTest(user=user, block=block):
                    names = self.request_with(client, block, "$JS.API.STREAM.NAMES", "{}")
                    self.assertFalse(names["streams"])
                    self.assertIn("error", self.request_with(client, block,
                                                             "$JS.API.STREAM.CREATE.own", config))

    def test_malformed_headers_do_not_hide_who_made_a_schedule(self):
        admin, eve = self.dial("admin"), self.dial("eve")
        name = self.stream(admin, allow_msg_schedules=True)
        self.grant("admin", "eve", name, rights.WRITE)
        start = f"NATS/1.0\r\nNats-Schedule: @every 1h\r\nNats-Schedule-Target: {name}.tick\r\n"
        for end in ("nocolon\r\n\r\n", "A: b"):
            with self.subTest(end=end):
                seq = self.request_with(eve, (start + end).encode(), f"{name}.plan", "")["seq"]
                stored = admin.must(f"STREAM.MSG.GET.{name}", {"seq": seq})["message"]
                self.assertRegex(base64.b64decode(stored["hdrs"]).decode(),
                                 r"\.tick\r\nLeat-Mandate: \S+ eve\r\n")


class DeniedSubjectsTest(jetstream.StreamCase):
    """The expectations are those of nats-server 2.15."""

    config = "kafka { anonymous: true }"
    nats_config = """
    accounts {
        A { jetstream: enabled, exports: [{stream: "out.>"}]
            users: [{user: a, password: p},
                    {user: watch_a, password: p, permissions {subscribe {deny: "secret.>"}}}] }
        B { imports: [{stream: {account: A, subject: "out.>"}}]
            users: [{user: watch_b, password: p, permissions {subscribe {deny: "secret.>"}}}] }
    }
    authorization { users: [{user: g, password: p},
                    {user: watch_g, password: p, permissions {subscribe {deny: "secret.>"}}}] }
    """

    def login(self, user):
        return self.client(user=user, **{"pass": "p"})

    def owner(self, user):
        """Returns a client whose stream S has 20 denied messages, and then an allowed one."""
        client = self.login(user)
        client.forget_streams()
        client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["secret.>", "open"]})
        client.burst([("secret.card", "4111", ())] * 20 + [("open", "x", ())])
        return client

    @staticmethod
    def read(client, kind, out, **config):
        """Has a new consumer deliver the stream to the subject `out`."""
        name = f"c{next(numbers)}"
        if kind == "push":
            config["deliver_subject"] = out
        client.must(f"CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": {
            "name": name, "ack_policy": "none", **config}})
        if kind == "pull":
            client.publish(f"$JS.API.CONSUMER.MSG.NEXT.S.{name}", "21", reply=out)

    @staticmethod
    def count_denied(watcher, sid):
        count = 0
        while (message := watcher.next(sid)).subject != "open":
            count += message.subject == "secret.card"
        return count

    def test_every_kind_of_delivery_is_checked_by_the_subject_that_is_shown(self):
        # The last subscription is counted. Only one that overlaps the rule starts the filter.
        cases = (((">",), "", 0), ((">",), "q", 0), (("*.card", "out.*"), "", 0),
                 (("out.*",), "", 20))
        for user, watch in (("g", "watch_g"), ("a", "watch_a"), ("a", "watch_b")):
            owner = self.owner(user)
            for kind, (filters, queue, count) in itertools.product(("push", "pull"), cases):
                if watch == "watch_b" and count == 0 and jetstream.IS_ORIGINAL:
                    continue  # nats-server checks the address of an imported delivery
                with self.subTest(watch=watch, kind=kind, filters=filters, queue=queue), \
                        self.login(watch) as watcher:
                    sid = [watcher.subscribe(each, queue) for each in filters][-1]
                    watcher.settle()
                    owner.subscribe(out := f"out.n{next(numbers)}")
                    self.read(owner, kind, out, headers_only=bool(queue))
                    self.assertEqual(self.count_denied(watcher, sid), count)

    def test_the_only_subscriber_is_checked_too(self):
        owner, watcher = self.owner("g"), self.login("watch_g")
        watcher.subscribe("*.card")
        sid = watcher.subscribe("out.only")
        watcher.settle()
        self.read(owner, "push", "out.only")
        self.read(owner, "push", "out.only", filter_subject="open")
        self.assertEqual(self.count_denied(watcher, sid), 0)


if __name__ == "__main__":
    unittest.main()
