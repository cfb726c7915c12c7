"""Tests of mirrors and sources that run on a single server and on a cluster."""
# SPDX-License-Identifier: Apache-2.0
import base64
import json

from lib import case
from lib import jetstream

WAIT_S = 6 * jetstream.TIMEOUT_S
EXTERNAL = {"api": "A.API", "deliver": "copy"}
ACCOUNTS = """accounts {
    A { jetstream: enabled, users: [ { user: a, password: a } ]
        exports: [ { service: "$JS.API.CONSUMER.>", response_type: stream },
                   { service: "$JS.FC.>" }, { stream: "copy.>" } ] }
    B { jetstream: enabled, users: [ { user: b, password: b } ]
        imports: [ { service: { account: A, subject: "$JS.API.CONSUMER.>" },
                     to: "A.API.CONSUMER.>" },
                   { service: { account: A, subject: "$JS.FC.>" } },
                   { stream: { account: A, subject: "copy.>" } } ] }
    DEAF { jetstream: enabled, users: [ { user: deaf, password: deaf } ]
           imports: [ { service: { account: A, subject: "$JS.API.CONSUMER.>" },
                        to: "A.API.CONSUMER.>" } ] }
    PART { jetstream: enabled, users: [ { user: part, password: part } ]
           imports: [ { service: { account: A, subject: "$JS.API.CONSUMER.CREATE.O.*.o.open" },
                        to: "A.API.CONSUMER.CREATE.O.*.o.open" },
                      { stream: { account: A, subject: "copy.>" } } ] }
}
kafka { anonymous: true }
"""


def info(client, name):
    return client.api(f"STREAM.INFO.{name}")


def wait_for(client, name, **state):
    def has():
        found = info(client, name).get("state", {})
        return all(found.get(key) == value for key, value in state.items())
    case.eventually(has, WAIT_S,
                    what=lambda: f"{name} does not reach {state}: {info(client, name)}")


def contents(client, name):
    """Returns the payload of each message, by sequence."""
    state = client.must(f"STREAM.INFO.{name}")["state"]
    found = (client.api(f"STREAM.MSG.GET.{name}", {"seq": seq}).get("message")
             for seq in range(max(state["first_seq"], 1), state["last_seq"] + 1))
    return {each["seq"]: base64.b64decode(each["data"]).decode() for each in found if each}


class External:
    """For a test case with the method user(name), and with ACCOUNTS."""

    def test_an_edited_source_copies_only_what_the_stream_has_not_had(self):
        client = self.user("a")
        client.must("STREAM.CREATE.JOBS", {"name": "JOBS", "subjects": ["j.*"]})

        def edit(verb, texts, wanted, **source):
            """Each text is the last token of a subject, and then a number."""
            client.must(f"STREAM.{verb}.WORK", {"name": "WORK", "retention": "workqueue",
                                                "sources": [{"name": "JOBS", **source}]})
            for text in texts:
                client.request(f"j.{text[0]}", text)
            case.eventually(lambda: texts[-1] in contents(client, "WORK").values(), WAIT_S)
            self.assertEqual(list(contents(client, "WORK").values()), wanted)
            client.must("STREAM.PURGE.WORK")
        client.request("j.a", "a1")
        edit("CREATE", ["b2", "a3"], ["a3"], filter_subject="j.a", opt_start_seq=2)
        edit("UPDATE", ["a4", "b5"], ["a1", "b2", "a4", "b5"], filter_subject="j.*")
        edit("UPDATE", ["b6", "a7"], ["a7"], filter_subject="j.a")
        edit("UPDATE", ["b8"], ["b2", "b5", "b6", "b8"],
             subject_transforms=[{"src": "j.b", "dest": "w.b"}])
        edit("UPDATE", ["b9"], ["a1", "a3", "a4", "a7", "b9"],
             subject_transforms=[{"src": "j.*", "dest": "w.{{wildcard(1)}}"}])

    def test_an_external_origin_needs_both_imports(self):
        owner = self.user("a")
        owner.must("STREAM.CREATE.O", {"name": "O", "subjects": ["o.*"]})
        for subject in ("o.open", "o.secret"):
            owner.request(subject, subject)
        origin = {"name": "O", "external": EXTERNAL}
        for name in ("deaf", "part", "b"):
            self.user(name).must("STREAM.CREATE.M", {"name": "M", "mirror": origin})
        reader, part = self.user("b"), self.user("part")
        reader.must("STREAM.CREATE.O", {"name": "O", "subjects": ["o.*"],
                                        "sources": [origin]})
        part.must("STREAM.CREATE.S", {"name": "S",
                                      "sources": [{**origin, "filter_subject": "o.open"}]})
        owner.request("o.open", "later")
        for client, name, count in ((reader, "M", 3), (reader, "O", 3), (part, "S", 2)):
            wait_for(client, name, messages=count)
        self.assertEqual(contents(reader, "M"), {1: "o.open", 2: "o.secret", 3: "later"})
        self.assertEqual(contents(part, "S"), {1: "o.open", 2: "later"})
        self.assertEqual(info(reader, "M")["mirror"]["external"], EXTERNAL)
        headers = reader.must("STREAM.MSG.GET.O", {"seq": 2})["message"]["hdrs"]
        self.assertRegex(base64.b64decode(headers), rb"Nats-Stream-Source: O:\w{8} 2 > > o.secret")
        for name in ("deaf", "part"):
            client = self.user(name)
            self.assertTrue(case.eventually(lambda c=client: "error" in info(c, "M")["mirror"],
                                            WAIT_S))
            self.assertEqual(contents(client, "M"), {})

    def test_a_new_work_queue_keeps_the_messages_that_its_old_mirror_skips(self):
        client = self.user("a")
        queue = {"name": "Q", "subjects": ["q"], "retention": "workqueue"}
        client.must("STREAM.CREATE.Q", queue)
        client.must("STREAM.CREATE.M", {"name": "M", "mirror": {"name": "Q"}})
        for text in "ab":
            client.request("q", text)
        wait_for(client, "Q", messages=0)
        client.must("STREAM.DELETE.Q")
        client.must("STREAM.CREATE.Q", queue)
        for text in "xyz":
            client.request("q", text)
        wait_for(client, "Q", messages=2)
        self.assertEqual(contents(client, "Q"), {1: "x", 2: "y"})
        self.assertEqual(contents(client, "M"), {1: "a", 2: "b", 3: "z"})


def flow_consumer(client, stream, name="C", **config):
    """Creates a consumer for a mirror or source, and returns the origin that names it."""
    deliver = f"copy.{stream}.{name}"
    client.must(f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": {
        "durable_name": name, "ack_policy": "flow_control", "deliver_subject": deliver, **config}})
    return {"name": stream, "consumer": {"name": name, "deliver_subject": deliver}}


def wait_for_floor(client, stream, seq, name="C"):
    def consumer():
        return client.api(f"CONSUMER.INFO.{stream}.{name}")
    case.eventually(lambda: consumer().get("ack_floor", {}).get("stream_seq") == seq, WAIT_S,
                    what=consumer)


def wait_for_error(client, name, text):
    def error():
        found = info(client, name)
        return (found.get("mirror") or found["sources"][0]).get("error", {}).get("description", "")
    case.eventually(lambda: text in error(), WAIT_S, what=error)


class ThroughConsumers:
    """Copying through a consumer, for the same kind of test case as External. The parts of the one
    test share a server, because a cluster takes long to start."""

    def test_copying_through_a_consumer(self):
        for part in (self.only_stored_copies_are_acknowledged, self.the_consumer_selects,
                     self.a_new_consumer_of_a_work_queue_loses_nothing,
                     self.a_restored_work_queue_loses_nothing,
                     self.unfit_consumers_are_reported):
            with self.subTest(part.__name__):
                part(self.user("a"))

    def only_stored_copies_are_acknowledged(self, client):
        for retention in ("workqueue", "interest", "limits"):
            origin, copy = retention.upper(), f"{retention.upper()}_COPY"
            client.must(f"STREAM.CREATE.{origin}", {"name": origin, "retention": retention})
            source = flow_consumer(client, origin, max_ack_pending=3)
            client.burst([(origin, text, ()) for text in "abcdefg"])
            if retention == "interest":  # the copy also gets what a subscriber has received
                client.next(client.subscribe(source["consumer"]["deliver_subject"]))
            config = {"name": copy, "sources": [source], "discard": "new"}
            client.must(f"STREAM.CREATE.{copy}", {**config, "max_msgs": 2})
            wait_for_floor(client, origin, 2)
            wait_for(client, origin, messages=7 if retention == "limits" else 5)
            # The limit is one byte short of a fourth message with its Nats-Stream-Source header.
            size = info(client, copy)["state"]["bytes"] // 2
            client.must(f"STREAM.UPDATE.{copy}", {**config, "max_bytes": 4 * size - 1})
            wait_for_floor(client, origin, 3)
            self.assertEqual(info(client, copy)["state"]["bytes"], 3 * size)
            client.must(f"STREAM.UPDATE.{copy}", config)
            wait_for_floor(client, origin, 7)
            self.assertEqual(contents(client, copy), dict(enumerate("abcdefg", 1)))
            wait_for(client, origin, messages=7 if retention == "limits" else 0)

    def the_consumer_selects(self, client):
        client.must("STREAM.CREATE.O", {"name": "O", "subjects": ["o.*"]})
        client.burst([(f"o.{text}", text, ()) for text in "aabab"])
        source = flow_consumer(client, "O", filter_subject="o.a", opt_start_seq=2,
                               deliver_policy="by_start_sequence")
        reader = self.user("b")
        reader.must("STREAM.CREATE.M", {"name": "M", "mirror": {**source, "external": EXTERNAL}})
        wait_for_floor(client, "O", 4)
        client.must("CONSUMER.PAUSE.O.C", {"pause_until": "2099-01-01T00:00:00Z"})
        client.burst([("o.a", text, ()) for text in ("skipped", "last")])
        client.must("CONSUMER.RESET.O.C", {"seq": 7})
        client.must("CONSUMER.PAUSE.O.C")
        wait_for_floor(client, "O", 7)
        self.assertEqual(contents(reader, "M"), {2: "a", 4: "a", 7: "last"})
        self.assertIs(client.must("CONSUMER.INFO.O.C").get("push_bound"), True)

    def a_new_consumer_of_a_work_queue_loses_nothing(self, client):
        client.must("STREAM.CREATE.Q", {"name": "Q", "subjects": ["q.*"],
                                        "retention": "workqueue"})
        client.burst([(f"q.{text}", text, ()) for text in "ba"])
        source = flow_consumer(client, "Q", filter_subject="q.a")
        client.must("STREAM.CREATE.QS", {"name": "QS", "sources": [source]})
        wait_for_floor(client, "Q", 2)
        self.assertIn("has passed", client.api("CONSUMER.RESET.Q.C", {"seq": 1})["error"][
            "description"])
        client.must("CONSUMER.DELETE.Q.C")
        wait_for_error(client, "QS", "consumer not found")
        flow_consumer(client, "Q")
        wait_for(client, "Q", messages=0)
        self.assertEqual(contents(client, "QS"), {1: "a", 2: "b"})
        # A mirror cannot go back, so it leaves such messages in the queue.
        client.must("STREAM.DELETE.QS")
        client.must("CONSUMER.DELETE.Q.C")
        client.burst([(f"q.{text}", text, ()) for text in "ba"])
        flow_consumer(client, "Q", filter_subject="q.a")
        client.must("STREAM.CREATE.QM", {"name": "QM", "mirror": source})
        wait_for_floor(client, "Q", 4)
        client.must("CONSUMER.DELETE.Q.C")
        flow_consumer(client, "Q")
        wait_for_error(client, "QM", "below the mirror's last sequence")
        self.assertEqual(contents(client, "Q"), {3: "b"})

    def a_restored_work_queue_loses_nothing(self, client):
        """The restored queue gives a new message a sequence that the source has passed."""
        client.must("STREAM.CREATE.R", {"name": "R", "subjects": ["r.*"],
                                        "retention": "workqueue"})
        client.request("r.other", "stays")
        source = flow_consumer(client, "R", filter_subject="r.a")
        sid, packed = client.subscribe("backup"), b""
        about = client.must("STREAM.SNAPSHOT.R", {"deliver_subject": "backup"})
        while (message := client.next(sid)).data:
            packed += message.data
            if message.reply:
                client.publish(message.reply)
        client.must("STREAM.CREATE.RS", {"name": "RS", "sources": [source]})
        client.request("r.a", "before")
        wait_for_floor(client, "R", 2)
        client.must("STREAM.DELETE.R")
        subject = client.must("STREAM.RESTORE.R", {"config": about["config"],
                                                   "state": about["state"]})["deliver_subject"]
        client.request(subject, packed)
        self.assertNotIn("error", client.request(subject).json())
        # The client's node has no responder until it learns of the restored stream.
        stored = case.eventually(lambda: client.request("r.a", "after").data, WAIT_S)
        self.assertEqual(json.loads(stored)["seq"], 2)
        wait_for_floor(client, "R", 2)
        self.assertEqual(contents(client, "RS"), {1: "before", 2: "after"})

    def unfit_consumers_are_reported(self, client):
        client.must("STREAM.CREATE.U", {"name": "U"})
        client.request("U", "secret")
        for name, config, text in (("ACKS", {"ack_policy": "explicit"}, "requires flow control"),
                                   ("ELSE", {"deliver_subject": "else"}, "another deliver subject"),
                                   ("HEAD", {"headers_only": True}, "headers-only")):
            source = flow_consumer(client, "U", name, **config)
            client.must(f"STREAM.CREATE.{name}", {"name": name, "sources": [source]})
            wait_for_error(client, name, text)
            self.assertEqual(contents(client, name), {})
        twice = [{**source, "subject_transforms": [{"src": ">", "dest": f"{to}.>"}]} for to in "ab"]
        refused = client.api("STREAM.CREATE.TWICE", {"name": "TWICE", "sources": twice})
        self.assertEqual(refused["error"]["err_code"], 10216)
