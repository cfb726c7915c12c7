"""Where ACLs apply, JetStream's replies reach only their asker, and no client can forge one."""
# SPDX-License-Identifier: Apache-2.0
import base64
import http.client
import itertools
import json
import unittest

from lib import case
from lib import command
from lib import copies
from lib import intruder
from lib import jetstream
from lib import leatd
from lib import rights
from lib import routes
from lib.mqtt import client as mqtt
from lib.nats_cases import stream_rights
from lib.nats_cases.replies import ALL
from lib.nats_cases.replies import TIMEOUT_S
from lib.nats_cases.replies import RepliesCase
from lib.nats_cases.replies import heard
from lib.nats_cases.replies import listen
from lib.nats_cases.replies import users
from lib.nats_cases.stream_rights import numbers

DESCRIBE = "/api/v1/jetstream/describe?api="


def get(name, prefix="$JS.API"):
    """Returns the subject that gets the key k of a stream."""
    return f"{prefix}.DIRECT.GET.{name}.{name}.k"


class ReadingTest(RepliesCase):
    def use_everything(self, client):
        """Returns the number of replies that are no deliveries, at least."""
        name = f"s{next(numbers)}"
        self.create(client, name, allow_direct=True, allow_atomic=True, allow_batched=True)
        self.assertEqual(client.request(f"{name}.k", b"secret").json()["seq"], 1)
        refused = client.request(f"{name}.k", b"", [("Nats-Expected-Stream", "x")])
        self.assertIn("error", refused.json())
        atomic = [("Nats-Batch-Id", "b"), ("Nats-Batch-Sequence", 1), ("Nats-Batch-Commit", 1)]
        self.assertEqual(client.request(f"{name}.a", b"secret", atomic).json()["seq"], 2)
        fast = client.ask(f"{name}.f", b"secret", ending=".id.1.ok.1.0.$FI")
        self.assertEqual(client.next(fast).json()["type"], "ack")
        client.must(f"STREAM.MSG.GET.{name}", {"seq": 1})
        self.assertEqual(client.request(get(name)).data, b"secret")
        self.assertIn("404", client.request(f"$JS.hub.API.DIRECT.GET.{name}.{name}.no").status)
        batch = client.ask(f"$JS.API.DIRECT.GET.{name}", '{"seq":1,"batch":2}')
        self.assertEqual([client.next(batch).status for _ in range(3)], ["", "", "204 EOB"])
        self.assertIn(name, client.must("STREAM.NAMES")["streams"])
        client.must(f"CONSUMER.CREATE.{name}.c", {"stream_name": name, "config": {
            "durable_name": "c", "ack_policy": "explicit", "filter_subject": f"{name}.k"}})
        (message,), status = client.pull(name, "c", 2)
        self.assertEqual((status[:2], client.request(message.reply, b"+ACK").data), ("40", b""))
        self.back_up_and_restore(client, name)
        return 16

    def back_up_and_restore(self, client, name):
        sid, chunks = client.subscribe(f"_INBOX.{name}"), []
        backup = client.must(f"STREAM.SNAPSHOT.{name}", {"deliver_subject": f"_INBOX.{name}"})
        while (chunk := client.next(sid)).data:
            chunks.append(chunk.data)
        client.must(f"STREAM.DELETE.{name}")
        to = client.must(f"STREAM.RESTORE.{name}",
                         {key: backup[key] for key in ("config", "state")})
        answers = [client.request(to["deliver_subject"], chunk) for chunk in (*chunks, b"")]
        self.assertEqual(answers[-1].json()["state"]["messages"], 3)

    def test_only_the_asker_and_super_users_get_requests_and_replies(self):
        for admin, user, other in self.TRIPLES:
            client, stranger = self.dial(user), listen(self.dial(other), ">")
            allowed = [listen(self.dial(each), "_INBOX.>") for each in (admin, user)]
            count = self.use_everything(client)
            public = "$JS.EVENT.ADVISORY.", "$JS.ACK.", "$SYS.ACCOUNT."
            self.assertEqual([each for each in heard(stranger, client)
                              if intruder.is_private(each) or not each.subject.startswith(public)],
                             [])
            for listener in allowed:
                self.assertGreaterEqual(len(heard(listener, client)), count)

    def test_the_heartbeats_of_a_push_consumer_need_read(self):
        for (admin, user, other), prefix in itertools.product(self.TRIPLES, ("_INBOX", "out")):
            name, client, stranger = self.stream(admin), self.dial(user), self.dial(other)
            heard(listen(stranger, f"{prefix}.>"), client)
            sid = client.subscribe(f"{prefix}.{name}")
            self.dial(admin).must(f"CONSUMER.CREATE.{name}", {"stream_name": name, "config": {
                "deliver_subject": f"{prefix}.{name}", "idle_heartbeat": 10**8}})
            self.assertEqual([client.next(sid).status[:3] for _ in range(2)], ["100"] * 2)
            self.assertEqual(heard(stranger, client), [])
            self.dial(admin).must(f"STREAM.DELETE.{name}")

    def test_the_pubacks_of_topics(self):
        name, client, stranger = self.topic(), self.dial("app"), listen(self.dial("eve"), ">")
        self.assertEqual(client.request(f"kafka.{name}", b"x").json()["offset"], 3)
        self.assertEqual(heard(stranger, client), [])
        self.assertIn("offset", self.race(client, f"kafka.{name}").json())

    def test_a_stream_stores_the_replies_of_others_only_for_an_administrator(self):
        for admin, _, other in self.TRIPLES:
            name, client = self.secret(admin), self.dial(admin)
            for on_cluster, expected in ([], 1), ([rights.ALTER], 2):
                self.grant(admin, other, trap=[ALL], cluster=on_cluster,
                           **{"_subjects:box.>": [ALL]})
                self.dial(other).must("STREAM.CREATE.trap", {"name": "trap", "subjects": ["box.>"]})
                leatd.settle()
                asker = self.dial(admin)
                asker.inbox = "box"
                self.assertEqual(asker.request(get(name)).data, b"secret")
                # The reply has another publisher than the last message, which could overtake it.
                case.eventually(lambda client=client, stored=expected - 1: client.must(
                    "STREAM.INFO.trap")["state"]["messages"] == stored, TIMEOUT_S)
                self.assertEqual(client.request("box.end").json()["seq"], expected)
                client.must("STREAM.DELETE.trap")

    def test_mqtt_and_http_subscribers(self):
        for admin, user, other in self.TRIPLES:
            name, client = self.secret(admin), self.dial(user)
            device = self.device(other).subscribe("#", 0)
            receipts = listen(self.dial(other), "$MQTT.>")
            page = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=TIMEOUT_S)
            self.addCleanup(page.close)
            login = base64.b64encode(f"{other}:p".encode()).decode()
            page.request("GET", "/api/v1/events/nats?subject=_INBOX.%3E",
                         headers={"Authorization": f"Basic {login}"})
            events = page.getresponse()
            self.assertEqual(self.device(user).publish(f"{name}/m"), 0)
            self.assertEqual(client.request(get(name)).data, b"secret")
            client.publish("_INBOX.end")
            self.assertEqual(device.next().topic, "_INBOX/end")
            self.assertIn(b"_INBOX.end", next(line for line in events if line.startswith(b"data:")))
            self.assertEqual(heard(receipts, client), [])

    def test_the_console_shares_its_replies_with_nobody(self):
        for admin, _, _ in self.TRIPLES:
            name, listener = self.secret(admin), listen(self.dial(admin), "_INBOX.>", "$JSC.>")
            status, body = self.http(admin, "POST", f"{DESCRIBE}STREAM.MSG.GET.{name}", '{"seq":1}')
            self.assertEqual((status, json.loads(body)["message"]["data"]), (200, "c2VjcmV0"))
            self.assertEqual(heard(listener, self.dial(admin)), [])


class ForgingTest(RepliesCase):
    def test_an_inbox_with_very_many_tokens_does_not_stall_the_server(self):
        name, client = self.stream("admin"), self.dial("app")
        heard(listen(self.dial("eve"), "_INBOX.>"), client)
        made = client.must(f"CONSUMER.CREATE.{name}.c", {"stream_name": name, "config": {
            "deliver_subject": "_INBOX" + ".a" * 200_000, "durable_name": "c"}})
        self.assertFalse(made.get("push_bound"))
        client.must(f"CONSUMER.DELETE.{name}.{made['name']}")

    def test_a_listener_does_not_start_the_consumer_of_an_inbox(self):
        for admin, user, other in self.TRIPLES:
            name, client = self.secret(admin), self.dial(user)
            heard(listen(self.dial(admin), ">"), listen(self.dial(other), "_INBOX.>", "*.*"))
            for to in "_INBOX.a", "_INBOX.b.1", "deliver.c":
                made = client.must(f"CONSUMER.CREATE.{name}", {"stream_name": name, "config": {
                    "deliver_subject": to, "ack_policy": "none"}})
                info = client.must(f"CONSUMER.INFO.{name}.{made['name']}")
                self.assertFalse(info.get("push_bound"))
                self.assertEqual(client.next(client.subscribe(to)).data, b"secret")

    def test_no_client_answers_before_the_server(self):
        for admin, user, _ in self.TRIPLES:
            name, client = self.secret(admin), self.dial(user)
            self.assertEqual(self.race(client, f"{name}.x").json()["seq"], 2)
            self.assertIn("config", self.race(client, f"$JS.API.STREAM.INFO.{name}").json())
            self.assertEqual(self.race(client, get(name)).data, b"secret")

    def test_no_reader_answers_a_publish_over_http(self):
        name, reader = self.stream("admin"), self.dial("app")
        heard(listen(reader, f"{name}.>"), self.dial("admin"))
        path = f"/api/v1/publish/nats?subject={name}.x&wait=1"
        status, body = self.http("admin", "POST", path, "x")
        self.assertEqual((status, b"seq" in body), (200, True), body)
        self.assert_violation(reader, reader.read().reply)

    def test_a_fast_batch_covers_all_its_reply_subjects(self):
        name, client = self.stream("admin", allow_batched=True), self.dial("app")
        sid = client.subscribe("_INBOX.fast.id.>")
        client.send(client.encode(f"{name}.x", reply="_INBOX.fast.id.1.ok.1.0.$FI")
                    + client.encode("_INBOX.fast.id.other", b"forged"))
        self.assertEqual(client.next(sid).json()["type"], "ack")

    def test_nobody_makes_the_server_answer_on_another_users_reply_subject(self):
        for admin, user, other in self.TRIPLES:
            name, own, client = self.stream(admin), self.secret(admin), self.dial(user)
            self.grant(admin, other, **{own: [ALL]})
            for stream in name, own:
                client.must(f"CONSUMER.CREATE.{stream}.c", {"stream_name": stream, "config": {
                    "durable_name": "c", "ack_policy": "explicit"}})
            sid = client.ask(f"$JS.API.CONSUMER.MSG.NEXT.{name}.c", '{"batch":2}')
            reply, forger = f"{client.inbox}.{sid}", self.dial(other)
            watcher = self.dial(admin)
            seen = watcher.subscribe(reply)
            for each in client, watcher:
                each.settle()
            for number in range(2):
                forger.publish(reply, b"forged")
                forger.publish(get(own), reply=reply)
                forger.publish(f"$JS.API.CONSUMER.MSG.NEXT.{own}.c", '{"no_wait":true}',
                               reply=reply)
                for _ in range(3):
                    watcher.next(seen)
                client.request(f"{name}.x", str(number))
                self.assertEqual(client.next(sid).data, str(number).encode())
                watcher.next(seen)
            forger.publish(reply, b"after the last answer")
            self.assertEqual(client.next(sid).data, b"after the last answer")

    def test_clients_answer_core_requests_and_those_that_a_stream_only_stores(self):
        for admin, user, _ in self.TRIPLES:
            client = self.dial(user)
            for subject in "core", f"{self.stream(admin, no_ack=True)}.x":
                responder = listen(self.dial(admin), subject)
                heard(responder, client)
                sid = client.ask(subject)
                responder.publish(responder.read().reply, b"mine")
                self.assertEqual(client.next(sid).data, b"mine")

    def test_only_servers_publish_where_the_server_awaits_answers(self):
        for admin, user, _ in self.TRIPLES:
            name, client = self.secret(admin), self.dial(user)
            for subject in "$JS.M.x", "$JS.S.x", "$JSC.R.x", "$MQTT.JSA.x":
                self.assert_violation(client, subject)
                self.assert_violation(client, f"$JS.API.DIRECT.GET.{name}", {"seq": 1}, subject)
                self.assert_violation(client, f"$JS.API.CONSUMER.CREATE.{name}",
                                      {"stream_name": name, "config": {"deliver_subject": subject}})

    def test_a_publish_without_write_has_no_effect(self):
        for admin, user, other in self.TRIPLES:
            name, client = self.stream(admin), self.dial(other)
            reader = listen(self.dial(user), f"{name}.>")
            self.assertEqual(self.device(user).publish(f"{name}/r", b"kept", retain=True), 0)
            self.assertEqual(self.device(other).publish(f"{name}/r", b"", retain=True),
                             mqtt.NOT_AUTHORIZED)
            self.assert_violation(client, f"{name}.x")
            if admin == "boss":
                self.assertEqual(client.request(f"{name}.x").json()["error"]["code"], 503)
            self.assertEqual([each.data for each in heard(reader, client)], [b"kept"])
            self.assertEqual(self.device(user).subscribe(f"{name}/r", 1).next().payload, b"kept")
            self.assertEqual(reader.must(f"STREAM.INFO.{name}")["state"]["messages"], 1)


class ImportsAndLeavesTest(RepliesCase):
    def test_the_importing_user_is_the_asker(self):
        name, client = self.secret("boss"), self.dial("buyer")
        thief = listen(self.dial("thief"), "_INBOX.>")
        ana = listen(self.dial("ana"), "_R_.>", "$JS.API.>")
        self.assertEqual(self.race(client, get(name, "B.API")).data, b"secret")
        self.assertEqual([each.data for each in heard(thief, client)], [b"forged"])
        self.assertEqual(heard(ana, self.dial("boss")), [])

    def test_no_user_of_the_exporting_account_answers_for_its_server(self):
        name, client, boss = self.stream("boss"), self.dial("buyer"), self.dial("boss")
        boss.must(f"CONSUMER.CREATE.{name}.c",
                  {"stream_name": name, "config": {"durable_name": "c"}})
        requests = listen(self.dial("boss"), "$JS.API.CONSUMER.MSG.NEXT.>")
        heard(requests, boss)
        sid, forger = client.ask(f"B.API.CONSUMER.MSG.NEXT.{name}.c", "1"), self.dial("ana")
        forger.publish(requests.read().reply, b"forged")
        heard(boss, forger)
        boss.request(f"{name}.x", b"real")
        self.assertEqual(client.next(sid).data, b"real")

    def test_a_queue_group_on_both_sides_gets_no_second_copy_of_an_answer(self):
        subject = get(self.secret("admin"), "$JS.hub.API")
        node = self.spoke_node("app", ", leat_user: up", f"""
            authorization {{ {users("up", "a", "e")} }}
            kafka {{ super.users: "User:up"
            authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer }}""")
        client, stranger = (
            self.enterContext(jetstream.Client(node.port, user=user, **{"pass": "p"}))
            for user in "ae")
        members = [self.dial("eve") for _ in range(2)]
        for member in *members, stranger:
            member.subscribe("_INBOX.>", "group")
            member.settle()
        heard(members[0], listen(stranger, "_INBOX.>"))
        for _ in range(50):
            self.assertEqual(client.request(subject).data, b"secret")
        self.assertEqual(heard(stranger, members[0]), [])

    def test_a_link_gets_only_the_replies_of_its_own_user(self):
        for admin, user, other in self.TRIPLES:
            subject, far = get(self.secret(admin), "$JS.hub.API"), self.spoke(user)
            stranger = listen(self.spoke(other), "_INBOX.>")
            near = listen(self.dial(other), "_INBOX.>")
            heard(stranger, near)
            case.eventually_equal(lambda far=far, subject=subject: far.request(subject).data,
                                  b"secret", TIMEOUT_S)
            self.assertEqual(self.dial(user).request(subject).data, b"secret")
            self.assertEqual(heard(stranger, near) + heard(near, far), [])

    def test_the_reply_of_another_domain(self):
        for admin, user, other in self.TRIPLES:
            far, client = self.spoke(admin), self.dial(user)
            far.must("STREAM.CREATE.far", {"name": "far"})
            stranger = listen(self.dial(other), "_INBOX.>", f"$JS.edge-{admin}.>")
            heard(far, client)
            answer = self.race(client, f"$JS.edge-{admin}.API.STREAM.INFO.far")
            self.assertIn("config", answer.json())
            chunks = client.subscribe(f"_INBOX.{user}")
            client.request(f"$JS.edge-{admin}.API.STREAM.SNAPSHOT.far",
                           json.dumps({"deliver_subject": f"_INBOX.{user}"}))
            self.assertTrue(client.next(chunks).data)
            self.assertEqual([each.data for each in heard(stranger, client)], [b"forged"])

    def assert_copies(self, admin, far, name):
        """The source must copy a new message, and have neither a gap nor another message."""
        count, near = far.request(name, b"real").json()["seq"], self.dial(admin)
        copies.wait_for(near, f"{name}-copy", messages=count)
        self.assertEqual(list(copies.contents(near, f"{name}-copy").values()), ["real"] * count)
        self.assertNotIn(f"origin={name} reason=deliveries were lost", "".join(self.server.lines))

    def test_a_link_without_rights_passes_the_flow_control_of_its_own_streams(self):
        for admin, _, other in self.TRIPLES:
            far, near, name = self.spoke(other), self.dial(admin), f"far{next(numbers)}"
            far.must(f"STREAM.CREATE.{name}", {"name": name, "retention": "workqueue"})
            far.burst([(name, b"x", ())] * 1500)
            self.create(near, f"{name}-copy", sources=[
                {"name": name, "external": {"api": f"$JS.edge-{other}.API"}}])
            self.addCleanup(near.must, f"STREAM.DELETE.{name}-copy")
            copies.wait_for(near, f"{name}-copy", messages=1500)
            copies.wait_for(far, name, messages=0)

    def test_no_client_restarts_a_source_with_a_heartbeat(self):
        for admin, _, other in self.TRIPLES:
            far, name, config = self.remote_source(admin)
            heard(self.dial(admin), self.forge_heartbeat(other, config))
            self.assert_copies(admin, far, name)

    def test_no_consumer_of_a_client_restarts_a_source(self):
        for admin, _, other in self.TRIPLES:
            (far, name, config), own = self.remote_source(admin), self.stream(admin)
            self.assert_copies(admin, far, name)
            self.grant(admin, other, **{own: [ALL]})
            watcher = listen(self.dial(admin), config["deliver_subject"])
            self.dial(other).must(f"CONSUMER.CREATE.{own}", {"stream_name": own, "config": {
                "deliver_subject": config["deliver_subject"], "idle_heartbeat": 10**8}})
            while watcher.read().header("Nats-Last-Consumer") != "0":
                pass
            self.dial(other).must(f"STREAM.DELETE.{own}")
            self.assert_copies(admin, far, name)

    def test_no_consumer_of_a_client_feeds_a_source(self):
        """The client's stream and consumer have the names of those at the origin."""
        for admin, _, other in self.TRIPLES:
            far, name, config = self.remote_source(admin)
            self.grant(admin, other, **{name: [ALL]})
            watcher, forger = listen(self.dial(admin), config["deliver_subject"]), self.dial(other)
            self.create(forger, name)
            forger.request(f"{name}.x", b"forged")
            forger.must(f"CONSUMER.CREATE.{name}", {"stream_name": name, "config": {
                key: config[key] for key in ("name", "deliver_subject")}})
            while watcher.read().data != b"forged":
                pass
            forger.must(f"STREAM.DELETE.{name}")
            self.assert_copies(admin, far, name)


class LogTest(RepliesCase):
    def test_the_first_withheld_message_names_the_remedy(self):
        self.race(self.dial("app"), "$JS.API.INFO")
        case.eventually(lambda: "set leat.nats.replies to shared" in "".join(self.server.lines),
                        TIMEOUT_S)


class SharedTest(RepliesCase):
    more = "leat.nats.replies: shared"

    def test_replies_are_ordinary_messages(self):
        for admin, user, other in self.TRIPLES:
            name, client = self.secret(admin), self.dial(user)
            listener = listen(self.dial(other), "_INBOX.>", "$JS.API.>")
            heard(listener, client)
            self.assertEqual(self.race(client, f"{name}.x").data, b"forged")
            client.request(get(name))
            while (message := listener.read()).data != b"secret":
                self.assertNotEqual(message.subject[:7], "marker")

    def test_a_source_takes_the_heartbeats_of_clients(self):
        _, name, config = self.remote_source("admin")
        self.forge_heartbeat("eve", config)
        case.eventually(lambda: f"origin={name} reason=deliveries were lost"
                        in "".join(self.server.lines), TIMEOUT_S)


class WithoutAclsTest(stream_rights.RightsCase):
    users = f"authorization {{ {users('admin', 'eve')} }}"

    def test_only_the_replies_to_the_console_are_private(self):
        client, listener = self.dial(), listen(self.dial("eve"), "_INBOX.>")
        heard(listener, client)
        self.create(client, "open")
        self.assertEqual(listener.read().json()["config"]["name"], "open")
        self.assertEqual(self.http("admin", "POST", f"{DESCRIBE}STREAM.INFO.open", "")[0], 200)
        self.assertEqual(heard(listener, client), [])


class OlderPeerTest(routes.Case):
    def test_doctor_warns_of_a_peer_that_names_no_askers(self):
        port = leatd.free_port()
        guarded = f"""kafka {{ listeners: "PLAINTEXT://127.0.0.1:{port}"
            super.users: "User:ANONYMOUS"
            authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer }}"""
        node, new, old = self.cluster("LLN", lambda index: "" if index else guarded)
        page = f"127.0.0.1:{node.http_port}"
        said = command.run(f"127.0.0.1:{port}", "doctor", "--http", page).out
        self.assertIn(f"the server {old.name} does not protect JetStream's replies", said)
        self.assertNotIn(f"the server {new.name} does", said)


if __name__ == "__main__":
    unittest.main()
