"""Only its own user takes part in an operation, and the ACLs see a request as the API does."""
# SPDX-License-Identifier: Apache-2.0
import functools
import json
import os
import unittest

from lib import case
from lib import jetstream
from lib import masked
from lib import rights
from lib.nats_cases import replies
from lib.nats_cases.replies import ALL
from lib.nats_cases.replies import TIMEOUT_S
from lib.nats_cases.replies import heard
from lib.nats_cases.replies import listen

DONE = (("Nats-Last-Consumer", 1), ("Nats-Last-Stream", 1))
# Bodies in which the API finds the field KEY with the value VALUE.
SPELLINGS = ('{"Key":"VALUE"}', '{"ESCAPED":"VALUE"}', '{"key":"decoy","KEY":"VALUE"}',
             '{"key":"VALUE","key":null}')


def spellings(key, value, around="%s"):
    names = {"key": key, "Key": key.title(), "KEY": key.upper(), "VALUE": value,
             "ESCAPED": f"\\u{ord(key[0]):04x}{key[1:]}"}
    for body in SPELLINGS:
        yield around % '"'.join(names.get(word, word) for word in body.split('"'))
    for first in "{}", "null ":
        yield first + around % json.dumps({key: value})


def await_flow_control(client, stream, name):
    """Creates a consumer that waits for a response after one message. Returns its subject."""
    sid = client.subscribe(f"to.{stream}.{name}")
    client.must(f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": {
        "durable_name": name, "deliver_subject": f"to.{stream}.{name}", "flow_control": True,
        "ack_policy": "flow_control", "idle_heartbeat": 10**9, "max_ack_pending": 1}})
    while not (subject := client.next(sid).reply).startswith("$JS.FC."):
        pass
    return subject


def unacked(client, stream, name):
    return client.must(f"CONSUMER.INFO.{stream}.{name}")["num_ack_pending"]


class OperationsCase(replies.RepliesCase):
    def backup(self, client, name):
        """Deletes the stream, and returns the request and the chunks that restore it."""
        sid, chunks = client.subscribe(f"_INBOX.{name}"), []
        backup = client.must(f"STREAM.SNAPSHOT.{name}", {"deliver_subject": f"_INBOX.{name}"})
        while (chunk := client.next(sid)).data:
            chunks.append(chunk.data)
        client.must(f"STREAM.DELETE.{name}")
        return {key: backup[key] for key in ("config", "state")}, chunks

    def begin_restore(self, admin, client):
        name = self.secret(admin)
        request, chunks = self.backup(self.dial(admin), name)
        return client.must(f"STREAM.RESTORE.{name}", request)["deliver_subject"], chunks

    def upload(self, client, to, chunks):
        client.must("STREAM.NAMES")  # the core of a second connection learns the subject later
        answers = [client.request(to, chunk) for chunk in (*chunks, b"")]
        self.assertEqual(answers[-1].json().get("state", {}).get("messages"), 1, answers[-1])


class OwnerTest(OperationsCase):
    def test_a_restore_ignores_the_chunks_of_another_user(self):
        for admin, user, other in self.TRIPLES:
            client, forger, own = self.dial(user), self.dial(other), self.secret(admin)
            self.grant(admin, other, **{own: [ALL]})
            to, chunks = self.begin_restore(admin, client)
            watcher = listen(self.dial(admin), to)
            forger.publish(to, b"not a backup")
            forger.publish(to)
            forger.publish(f"$JS.API.STREAM.INFO.{own}", reply=to)
            for _ in range(3):
                watcher.read()
            self.upload(self.dial(user), to, chunks)

    def test_a_super_user_may_send_the_chunks(self):
        for admin, user, _ in self.TRIPLES:
            self.upload(self.dial(admin), *self.begin_restore(admin, self.dial(user)))

    def test_a_backup_ignores_the_acknowledgements_of_another_user(self):
        for admin, user, other in self.TRIPLES:
            name, client, forger = self.stream(admin), self.dial(user), self.dial(other)
            client.request(f"{name}.x", os.urandom(8000))
            sid = client.subscribe(f"_INBOX.{name}")
            client.must(f"STREAM.SNAPSHOT.{name}", {
                "deliver_subject": f"_INBOX.{name}", "chunk_size": 1024, "window_size": 1024})
            for sender in client, self.dial(admin):
                sender.publish(client.next(sid).reply)
            forger.publish(client.next(sid).reply)
            heard(forger, forger)
            client.must(f"STREAM.INFO.{name}")
            self.assertEqual([each.status for each in client.settle() if each.data], [])

    def test_flow_control_needs_read(self):
        for admin, user, other in self.TRIPLES:
            name, client, forger = self.secret(admin), self.dial(user), self.dial(other)
            flow = await_flow_control(client, name, "c")
            self.grant(admin, other, relay=[ALL])
            self.create(forger, "relay", republish={"src": "relay.x", "dest": flow})
            for _ in range(2):  # the first copy is sent before the second PubAck
                forger.request("relay.x", b"", DONE)
            forger.must("STREAM.DELETE.relay")
            self.assertEqual(unacked(client, name, "c"), 1)
            for subject in flow, flow.replace("$JS.FC.", "$JS.FC.hub.relay."):
                self.assert_violation(forger, subject)
            client.publish(flow, headers=DONE)
            case.eventually_equal(functools.partial(unacked, client, name, "c"), 0, TIMEOUT_S)

    def test_another_writer_cannot_end_a_batch(self):
        for admin, user, other in self.TRIPLES:
            name = self.stream(admin, allow_atomic=True, allow_batched=True)
            self.grant(admin, other, **{name: [rights.WRITE]})
            client, forger, subject = self.dial(user), self.dial(other), f"{name}.x"
            first, second, last = ([("Nats-Batch-Id", "b"), ("Nats-Batch-Sequence", number)]
                                   for number in (1, 2, 3))
            commit = [("Nats-Batch-Commit", 1)]
            client.request(subject, b"", first)
            self.assert_refused(forger.request(subject, b"", second + commit).json(),
                                "ID is invalid")
            client.publish(subject, b"", second)
            self.assertEqual(client.request(subject, b"", last + commit).json()["count"], 3)

            def fast(sender, ending, subject=subject):
                return sender.next(sender.ask(subject, ending=f".b.9.fail.{ending}.$FI")).json()
            self.assertEqual(fast(client, "1.0")["type"], "ack")
            self.assert_refused(fast(forger, "2.2"), "ID is invalid")
            self.assertEqual(fast(client, "2.2")["count"], 2)


class MaskedTest(masked.MaskedCase):
    def test_a_mask_allows_flow_control_for_its_own_consumers(self):
        port = int(self.nats.split(":")[1])
        admin, ana = (self.enterContext(jetstream.Client(port, user=user, **{"pass": user}))
                      for user in ("admin", "ana"))
        admin.must("STREAM.CREATE.s", {"name": "s"})
        admin.request("s", b'{"card":1}')
        self.mask("s", "card=null")
        for client, name, pending in (admin, "clear", 1), (ana, "own", 0):
            ana.publish(await_flow_control(client, "s", name), headers=DONE)
            ana.api("STREAM.MSG.GET.s", {"seq": 1})  # takes the same path, and comes later
            case.eventually_equal(functools.partial(unacked, admin, "s", name), pending, TIMEOUT_S)


class SharedTest(OperationsCase):
    more = "leat.nats.replies: shared"

    def test_any_user_may_send_the_chunks(self):
        for admin, user, other in self.TRIPLES:
            self.upload(self.dial(other), *self.begin_restore(admin, self.dial(user)))


class FieldsTest(OperationsCase):
    spoke_node, spoke = replies.RepliesCase.spoke_node, replies.RepliesCase.spoke

    def assert_denied(self, client, subject, bodies):
        for body in bodies:
            with self.subTest(body=body):
                client.publish(f"$JS.API.{subject}", body)
                self.assertIn(b"the ACLs deny access to", client.flush())

    def test_every_spelling_needs_the_right(self):
        for admin, _, other in self.TRIPLES:
            own, secret, client = self.stream(admin), self.secret(admin), self.dial(other)
            self.grant(admin, other, **{own: [ALL], "copy": [ALL]})
            self.assert_denied(client, f"STREAM.SNAPSHOT.{own}",
                               spellings("deliver_subject", f"{secret}.x"))
            self.assert_denied(client, f"CONSUMER.CREATE.{own}", spellings(
                "deliver_subject", f"{secret}.x", f'{{"stream_name":"{own}","Config":%s}}'))
            self.grant(admin, other, copy=[ALL], decoy=[ALL])
            for around in '{"name":"copy","Mirror":%s}', '{"name":"copy","sources":[{},%s]}':
                self.assert_denied(client, "STREAM.CREATE.copy", spellings("name", secret, around))

    def test_the_body_cannot_name_another_stream_than_the_subject(self):
        for admin, _, other in self.TRIPLES:
            own, secret, client = self.stream(admin), self.secret(admin), self.dial(other)
            self.grant(admin, other, **{own: [ALL], "new": [ALL]})
            for subject, bodies in (
                    ("STREAM.CREATE.new", spellings("name", secret)),
                    (f"STREAM.UPDATE.{own}", spellings("name", secret)),
                    ("STREAM.RESTORE.new", [json.dumps({"config": {"Name": secret}})]),
                    (f"CONSUMER.CREATE.{own}",
                     spellings("stream_name", secret, '{"config":{}}%s'))):
                for body in bodies:
                    self.assert_refused(client.request(f"$JS.API.{subject}", body).json(), "match")

    def assert_private(self, client, stranger, subject, to):
        for number, body in enumerate(spellings("deliver_subject", f"{to}.NUMBER")):
            with self.subTest(body=body):
                sid = client.subscribe(f"{to}.{number}")
                answer = client.request(subject, body.replace("NUMBER", str(number)))
                self.assertIn("config", answer.json())
                self.assertTrue(client.next(sid).data)
                self.assertEqual(client.next(sid).data, b"")
                self.assertEqual(heard(stranger, client), [])

    def test_a_backup_reaches_only_its_asker(self):
        for admin, user, other in self.TRIPLES:
            name, client, far = self.secret(admin), self.dial(user), self.spoke(admin)
            far.must("STREAM.CREATE.far", {"name": "far"})
            stranger = listen(self.dial(other), "_INBOX.>")
            heard(far, client)
            self.assert_private(client, stranger, f"$JS.API.STREAM.SNAPSHOT.{name}", "_INBOX.near")
            self.assert_private(client, stranger, f"$JS.edge-{admin}.API.STREAM.SNAPSHOT.far",
                                "_INBOX.far")

    def test_every_message_of_a_direct_get_from_another_domain_is_private(self):
        far, client = self.spoke("admin"), self.dial("app")
        far.must("STREAM.CREATE.far", {"name": "far", "allow_direct": True})
        for _ in range(2):
            far.request("far", b"secret")
        stranger = listen(self.dial("eve"), "_INBOX.>")
        heard(far, client)
        for body, count in ('{"seq":1,"Batch":2}', 2), ('{"Multi_Last":["far"]}', 1):
            sid = client.ask("$JS.edge-admin.API.DIRECT.GET.far", body)
            self.assertEqual([client.next(sid).status for _ in range(count + 1)],
                             [""] * count + ["204 EOB"])
        self.assertEqual(heard(stranger, client), [])


class AuditTest(OperationsCase):
    more = "leat.audit.log: true"

    def test_every_spelling_of_a_durable_name_is_recorded(self):
        name, client = self.stream("admin"), self.dial("app")
        bodies = list(spellings("durable_name", "NAME", f'{{"stream_name":"{name}","config":%s}}'))
        for number, body in enumerate(bodies):
            answer = client.request(f"$JS.API.CONSUMER.CREATE.{name}.c{number}",
                                    body.replace('"NAME"', f'"c{number}"')).json()
            self.assertEqual(answer["config"]["durable_name"], f"c{number}")

        def recorded():
            query = json.dumps({"sql": "SELECT _value FROM __audit_log"})
            text = self.http("admin", "POST", "/api/v1/sql", query)[1].decode()
            return [f'\\"consumer\\":\\"c{number}\\"' in text for number in range(len(bodies))]
        case.eventually_equal(recorded, [True] * len(bodies), TIMEOUT_S, 0.1)


if __name__ == "__main__":
    unittest.main()
