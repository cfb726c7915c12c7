"""Mirrors and sources whose origin is behind a leaf connection, and the causes of their lag."""
# SPDX-License-Identifier: Apache-2.0
import json
import pathlib
import random
import shutil
import subprocess
import unittest

from lib import case
from lib import command
from lib import copies
from lib import jetstream
from lib import leatd
from lib import masked
from lib import sites
from lib.nats_cases.remote import Case

SAMPLE = pathlib.Path(__file__).parents[1] / "upgrade/remote-sources-killed.tar.xz"
ACCOUNT = """accounts { A { jetstream: enabled, users: [ { user: a, password: a } ] }
           B { jetstream: enabled, users: [ { user: b, password: b } ] } }
kafka { anonymous: true }
"""
USERS = """authorization { users: [
    { user: all, password: all }
    { user: local, password: local, permissions: { publish: { deny: "$JS.hub.>" } } } ] }
no_auth_user: all
kafka { anonymous: true }
"""


class RemoteTest(Case):
    """The edge copies from the hub."""

    kinds = "LL"

    def setUp(self):
        self.join(self.kinds)
        self.near, self.far = self.client(self.edge), self.client(self.hub)

    def leat(self, *args, code):
        done = command.run("127.0.0.1:1", "stream", "why", *args, "--nats",
                           f"127.0.0.1:{self.edge.ports()[0]}")
        self.assertEqual(done.code, code, done)
        return done.out + done.err

    def test_copying(self):
        """The parts share their servers, because a cluster takes long to start."""
        for part in (self.filters_and_headers, self.a_full_copy_leaves_the_queue_alone,
                     self.a_recreated_origin, self.more_than_a_window, self.an_outage,
                     self.the_consumer_of_a_copy, self.wider_filters):
            with self.subTest(part.__name__):
                part()

    def wider_filters(self):
        self.create(self.hub, "WIDE", subjects=["WIDE.*"])
        self.publish(self.far, "WIDE.b", "b")
        self.publish(self.far, "WIDE.a", "a")
        self.create(self.edge, "WIDER",
                    sources=[sites.origin(self.hub, "WIDE", filter_subject="WIDE.a")])
        self.wait_texts(self.near, "WIDER", "a")
        config = sites.ask(self.near, "STREAM.INFO.WIDER")["config"]
        sites.ask(self.near, "STREAM.UPDATE.WIDER",
                  config | {"sources": [sites.origin(self.hub, "WIDE", filter_subject="WIDE.*")]})
        self.publish(self.far, "WIDE.a", "c")
        self.wait_texts(self.near, "WIDER", "abc")

    def test_an_origin_that_returns_to_an_earlier_state(self):
        origins = {"Q": "workqueue", "L": "limits", "SHORT": "limits", "M": "workqueue"}
        for name, retention in origins.items():
            self.create(self.hub, name, retention=retention)
            link = sites.origin(self.hub, name)
            self.create(self.edge, f"{name}C",
                        **{"mirror": link} if name == "M" else {"sources": [link]})

        def publish(texts, expected):
            for name in origins:
                self.publish(self.client(self.hub), name, texts)
                self.wait_texts(self.client(self.edge), f"{name}C", expected)
        data, saved = (pathlib.Path(self.hub.node.folder, name) for name in ("data", "saved"))
        publish("ab", "ab")
        self.hub.end(None, is_kill=False)
        shutil.copytree(data, saved)
        self.hub.start()
        publish("cde", "abcde")
        # After a kill, only the log has the time of the last copies.
        self.edge.end(random.Random(1), is_kill=True)
        self.proxy.cut()
        self.hub.end(None, is_kill=False)
        shutil.rmtree(data)
        saved.rename(data)
        self.hub.start()
        self.edge.start()
        near, far = self.client(self.edge), self.client(self.hub)
        for name in origins:
            self.publish(far, name, "v" if name == "SHORT" else "vwxyz")
        self.proxy.heal()
        for name, texts in ("Q", "vwxyz"), ("L", "vwxyz"), ("SHORT", "v"):
            self.wait_texts(near, f"{name}C", "abcde" + texts)
        copies.wait_for(far, "Q", messages=0)
        self.why(near, "MC", "origin_recreated")
        self.assertLessEqual(set("vwxyz"), set(copies.contents(far, "M").values()))

    def filters_and_headers(self):
        self.create(self.hub, "F", subjects=["f.*"])
        self.far.burst([(f"f.{key}", text, [("Key", text)])
                        for key, text in zip("abcab", "12345", strict=True)])
        self.create(self.edge, "FM", mirror=sites.origin(self.hub, "F", filter_subject="f.b"))
        self.create(self.edge, "FS", sources=[sites.origin(
            self.hub, "F", opt_start_seq=2,
            subject_transforms=[{"src": "f.a", "dest": "x"}, {"src": "f.c", "dest": "y"}])])
        self.wait_texts(self.near, "FS", "34")
        self.assertEqual([(each.subject, each.header("Key"))
                          for each in sites.messages(self.near, "FS")], [("y", "3"), ("x", "4")])
        copies.wait_for(self.near, "FM", messages=2)
        self.assertEqual(copies.contents(self.near, "FM"), {2: "2", 5: "5"})

    def a_full_copy_leaves_the_queue_alone(self):
        self.create(self.hub, "Q", retention="workqueue")
        self.publish(self.far, "Q", "abcde")
        config = {"sources": [sites.origin(self.hub, "Q")], "discard": "new"}
        self.create(self.edge, "QS", **config, max_msgs=2)
        self.assertEqual(self.why(self.near, "QS", "destination_full")["lag"], 3)
        # A heartbeat that repeats a flow control request shows that it has had no response.
        sid = self.far.subscribe("$JS.S.>")
        case.eventually(lambda: self.far.next(sid).header("Nats-Consumer-Stalled"), sites.WAIT_S)
        self.far.unsubscribe(sid)
        self.assertLessEqual({3, 4, 5}, copies.contents(self.far, "Q").keys())
        sites.ask(self.near, "STREAM.UPDATE.QS",
                  {"name": "QS", "num_replicas": self.edge.replicas, **config})
        self.wait_texts(self.near, "QS", "abcde")
        copies.wait_for(self.far, "Q", messages=0, consumer_count=1)
        sites.ask(self.near, "STREAM.DELETE.QS")
        copies.wait_for(self.far, "Q", consumer_count=0)

    def a_recreated_origin(self):
        self.create(self.edge, "RS", sources=[sites.origin(self.hub, "R")])
        self.why(self.near, "RS", "no_origin")
        self.create(self.hub, "R")
        self.publish(self.far, "R", "abc")
        self.wait_texts(self.near, "RS", "abc")
        self.proxy.cut()
        self.why(self.near, "RS", "no_link")
        sites.ask(self.far, "STREAM.DELETE.R")
        self.create(self.hub, "R")
        self.publish(self.client(self.hub), "R", "de")
        self.proxy.heal()
        self.wait_texts(self.near, "RS", "abcde")
        self.assertIn("created again", self.why(self.near, "RS", "current")["notes"][0])

    def more_than_a_window(self):
        """The backlog exceeds both the bytes and the messages that a consumer sends unanswered."""
        texts = [f"{i}" + "." * (200_000 if i % 100 == 0 else 0) for i in range(2500)]
        self.create(self.hub, "B", retention="workqueue")
        self.publish(self.far, "B", texts)
        self.create(self.edge, "BM", mirror=sites.origin(self.hub, "B"))
        self.wait_texts(self.near, "BM", texts)
        copies.wait_for(self.far, "B", messages=0)

    def the_consumer_of_a_copy(self):
        """It ignores a wildcard, and a new leader of the copy takes it from a failed one."""
        client = self.client(self.hub)
        self.create(self.hub, "W", retention="workqueue")
        self.publish(client, "W", "a")
        client.subscribe("to.>")
        for subject in "to.first", "to.second":
            config = {"name": "c", "deliver_subject": subject, "sourcing": True, "direct": True,
                      "ack_policy": "none", "flow_control": True, "idle_heartbeat": 10**9}
            client.must("CONSUMER.CREATE.W", {"stream_name": "W", "config": config})
            self.assertFalse(client.must("CONSUMER.INFO.W.c").get("push_bound"))
            self.assertEqual(client.next(client.subscribe(subject)).data, b"a")

    def an_outage(self):
        self.assertIn("stream not found", self.leat("OM", code=command.NOT_FOUND))
        self.create(self.hub, "O", max_msgs=3)
        self.create(self.edge, "OM", mirror=sites.origin(self.hub, "O"))
        self.publish(self.far, "O", "ab")
        self.wait_texts(self.near, "OM", "ab")
        self.assertEqual(self.leat("OM", code=command.OK),
                         "OM < O at $JS.hub.API: it has copied all messages\n")
        self.proxy.cut()
        self.why(self.near, "OM", "no_link")
        self.assertRegex(self.leat("OM", code=command.FAILED),
                         r"no leaf node connection.*\nLag: 0 messages behind at the last contact, "
                         r"\d+ s ago\nNext: check /leafz")
        self.publish(self.far, "O", "cdefg")
        self.proxy.heal()
        copies.wait_for(self.near, "OM", last_seq=7)
        self.assertEqual(copies.contents(self.near, "OM"), {1: "a", 2: "b", 5: "e", 6: "f", 7: "g"})
        row, = json.loads(self.leat("OM", "--format", "json", code=command.OK))
        self.assertEqual((row["cause"], row["lag"], row["notes"]), (
            "current", 0, ["the origin removed its sequences 3 to 4 before they were copied"]))


class ClusterTest(RemoteTest):
    kinds = "LC"


class LimitTest(Case):
    def test_a_message_above_max_payload_is_named_as_the_cause(self):
        self.join("LL", edge_config="max_payload: 4096\n")
        near, far = self.client(self.edge), self.client(self.hub)
        self.create(self.hub, "O")
        self.publish(far, "O", ["a", "b" * 5000, "c"])
        self.create(self.edge, "S", sources=[sites.origin(self.hub, "O")])
        self.assertIn("max_payload", self.why(near, "S", "undeliverable")["fix"])
        sites.ask(far, "STREAM.MSG.DELETE.O", {"seq": 2})
        self.wait_texts(near, "S", "ac")
        self.why(near, "S", "current")


class NatsServerTest(Case):
    def test_both_directions(self):
        """Limits retention works with every version of nats-server."""
        self.join("NL")
        pairs = (self.hub, self.edge), (self.edge, self.hub)
        for site, _ in pairs:
            self.create(site, site.domain)
            self.publish(self.client(site), site.domain, "ab")
        case.eventually(lambda: self.client(self.hub).request("$JS.edge.API.INFO").data,
                        sites.WAIT_S)
        for site, other in pairs:
            self.create(other, "M", mirror=sites.origin(site, site.domain))
            self.create(other, "S", sources=[sites.origin(site, site.domain)])
            for name in "MS":
                self.wait_texts(self.client(other), name, "ab")
        self.edge.end(random, is_kill=True)
        self.publish(self.client(self.hub), "hub", "cd")
        self.edge.start()
        for name in "MS":
            self.wait_texts(self.client(self.edge), name, "abcd")
        self.assertNotIn("refuses the consumer", self.edge.logs())


class SitesTest(Case):
    def test_a_hub_collects_queues_of_one_name_in_an_account(self):
        self.hub = self.site("L", "hub", None, ACCOUNT)
        login = f"a:a@127.0.0.1:{self.hub.leaf_ports[0]}"
        edges = [self.site("L", domain, login, "") for domain in ("one", "two")]
        for edge, texts in zip(edges, ("abc", "ABCDE"), strict=True):
            self.create(edge, "Q", retention="workqueue", subjects=[edge.domain])
            self.publish(self.client(edge), edge.domain, texts)
        owner, other = (self.client(self.hub, **{"user": name, "pass": name}) for name in "ab")
        for client in other, owner:
            client.must("STREAM.CREATE.ALL",
                        {"name": "ALL", "sources": [sites.origin(edge, "Q") for edge in edges]})
        for edge in edges:
            copies.wait_for(self.client(edge), "Q", messages=0, consumer_count=1)
        texts = "".join(copies.contents(owner, "ALL").values())
        self.assertEqual("".join(sorted(texts, key=str.isupper)), "abcABCDE")
        self.why(other, "ALL", "no_link")
        self.assertEqual(copies.contents(other, "ALL"), {})

    def test_the_stored_sample(self):
        """The hub has the work queue Q, and the edge its source S. Both were killed after "ab" had
        been copied and "cd" had been published without a link."""
        self.join("LL")
        for site in self.edge, self.hub:
            site.end(random, is_kill=True)
        for site in self.hub, self.edge:
            subprocess.run(["tar", "-C", site.node.folder, "--strip-components=1",
                            "--recursive-unlink", "-xJf", SAMPLE, site.domain], check=True)
            site.start()
        self.wait_texts(self.client(self.edge), "S", "abcd")
        copies.wait_for(self.client(self.hub), "Q", messages=0, consumer_count=1)


class MaskTest(masked.MaskedCase, Case):
    leaf_port = leatd.free_port()
    settings = f"jetstream {{ domain: hub }}\nleafnodes {{ listen: 127.0.0.1:{leaf_port} }}"

    def test_a_masked_link_gets_no_clear_copy(self):
        admin, ana = (self.enterContext(jetstream.Client(
            int(self.nats.split(":")[1]), **{"user": name, "pass": name}))
            for name in ("admin", "ana"))
        for name in "PAY", "HIDDEN":
            admin.must(f"STREAM.CREATE.{name}", {"name": name})
            self.publish(admin, name, ['{"card":"4111111111111111"}'])
        self.mask("PAY", "card=last:4")
        edge = self.site("L", "edge", f"ana:ana@127.0.0.1:{self.leaf_port}", "")
        near, external = self.client(edge), {"external": {"api": "$JS.hub.API"}}
        for name, words in ("PAY", "masked user"), ("HIDDEN", "ACLs deny"):
            self.create(edge, f"{name}_COPY", mirror={"name": name, **external})
            self.assertIn(words, self.why(near, f"{name}_COPY", "refused")["why"])
            self.assertEqual(copies.contents(near, f"{name}_COPY"), {})
        self.create(edge, "MASKED", mirror=copies.flow_consumer(ana, "PAY") | external)
        self.wait_texts(near, "MASKED", ['{"card":"****1111"}'])


class RightsTest(Case):
    def test_the_creator_needs_the_right_to_ask_the_origin(self):
        self.join("LL", edge_config=USERS)
        self.create(self.hub, "O")
        self.publish(self.client(self.hub), "O", "ab")
        local = self.client(self.edge, **{"user": "local", "pass": "local"})
        config = {"name": "S", "sources": [sites.origin(self.hub, "O")]}
        local.must("STREAM.CREATE.S", config)
        self.why(local, "S", "denied")
        self.edge.end(random, is_kill=True)
        self.edge.start()
        admin = self.client(self.edge)
        self.why(admin, "S", "denied")
        self.assertEqual(copies.contents(admin, "S"), {})
        admin.must("STREAM.UPDATE.S", config | {"description": "has another creator"})
        self.wait_texts(admin, "S", "ab")


if __name__ == "__main__":
    unittest.main()
