"""Streams are created, used, listed and mirrored from any region, and survive a silent one."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import unittest

from lib import jetstream
from lib.cluster import placed
from lib.cluster import region
from lib.cluster import trio

NO_PEERS, UNAVAILABLE, NAME_EXISTS, NOT_FOUND, OVERLAP = 10005, 10008, 10058, 10059, 10065
WEST = {"cluster": "west"}
ACCOUNTS = """accounts {
  A { jetstream: true, users: [{ user: a, password: a }]
      exports: [{ service: "$JS.API.>", response_type: stream }, { service: "$JS.ACK.>" }
                { service: "s.>" }, { stream: "out.>" }] }
  B { jetstream: true, users: [{ user: b, password: b }]
      imports: [{ service: { account: A, subject: "$JS.API.>" }, to: "a.API.>" }
                { service: { account: A, subject: "$JS.ACK.>" } }
                { service: { account: A, subject: "s.>" } }
                { stream: { account: A, subject: "out.>" } }] }
  C { jetstream: true, users: [{ user: c, password: c }]
      imports: [{ stream: { account: A, subject: "out.>" }, prefix: a }] }
}
kafka { anonymous: true }"""


def once(client, name, body=None):
    """Sends a request without repeating it."""
    return jetstream.Client.api(client, name, body)


def leat(place, *words):
    return subprocess.run([os.environ["LEAT"], *words, "--nats",
                           f"127.0.0.1:{place.nodes[0].nats_port}"],
                          capture_output=True, text=True, timeout=trio.WAIT_S, check=False)


def doctor(place):
    node = place.nodes[0]
    return leat(place, "doctor", "-b", f"127.0.0.1:{node.port}", "--http",
                f"127.0.0.1:{node.http_port}").stdout


def count(client, stream):
    return client.must(f"STREAM.INFO.{stream}")["state"]["messages"]


def consumer(client, stream, name, **config):
    client.must(f"CONSUMER.CREATE.{stream}.{name}", {
        "stream_name": stream,
        "config": {"durable_name": name, "ack_policy": "explicit", **config}})


class Tests:
    """The clients are in the east, and most streams in the west."""

    def start(self, user=None, config=""):
        self.east = self.region("east", self.is_east_cluster, config=config)
        self.west = self.region("west", not self.is_east_cluster,
                                config=f"{config}\nserver_tags: [wet]")
        region.join([self.east, self.west])
        self.near, self.far = self.client(self.east, user), self.client(self.west, user)

    def place(self, name, **config):
        created = self.near.create(name, placement=WEST, **config)
        self.assertEqual(created.get("cluster", {}).get("name"), "west", created)

    def copies(self, client):
        """Returns the number of streams that the client's region knows of the other."""
        return client.must("GATEWAY.INFO")["regions"][0]["streams"]

    def test_a_stream_is_used_from_another_region(self):
        self.start()
        self.place("S", subjects=["s.*"], allow_direct=True)
        self.assertEqual((self.copies(self.near), self.copies(self.far)), (1, 0))
        acks = self.near.burst([("s.1", str(number), ()) for number in range(300)])
        self.assertEqual([json.loads(each)["seq"] for each in acks], list(range(1, 301)))
        self.assertEqual(self.near.request("$JS.API.DIRECT.GET.S.s.1").data, b"299")

        consumer(self.near, "S", "pull")
        messages, _ = self.near.pull("S", "pull", 300, trio.WAIT_S)
        self.assertEqual([(each.subject, int(each.data)) for each in messages],
                         [("s.1", number) for number in range(300)])
        for message in messages[:-1]:
            self.near.publish(message.reply, b"+ACK")
        self.assertFalse(self.near.request(messages[-1].reply, b"+ACK").status)
        self.assertEqual(self.near.must("CONSUMER.INFO.S.pull")["num_ack_pending"], 0)
        self.assertEqual(self.near.request("$JS.ACK.S.none.1.1.1.1.0", b"+ACK").status, "503")

        sid = self.near.subscribe("pushed")
        consumer(self.near, "S", "push", deliver_subject="pushed")
        self.assertEqual([int(self.near.next(sid).data) for _ in range(300)], list(range(300)))

        self.assertNotIn("error", self.near.update("S", subjects=["s.*", "t"], placement=WEST))
        self.assertEqual(self.near.request("t").json()["seq"], 301)
        self.assert_error(self.near.update("S", placement={"cluster": "east"}), NO_PEERS)
        self.near.must("STREAM.DELETE.S")
        self.assert_error(once(self.near, "STREAM.INFO.S"), NOT_FOUND)
        trio.until(lambda: self.near.request("t").status == "503")

    def test_a_pull_request_ends_with_its_subscription(self):
        self.start()
        self.place("S")
        consumer(self.near, "S", "c")
        self.near.store("S", b"first")
        sid = self.near.ask("$JS.API.CONSUMER.MSG.NEXT.S.c", "10")
        self.near.next(sid)
        self.near.unsubscribe(sid)
        trio.until(lambda: self.near.must("CONSUMER.INFO.S.c")["num_waiting"] == 0)
        self.near.store("S", b"second")
        self.assertEqual(self.near.pull("S", "c", 1, trio.WAIT_S)[0][0].data, b"second")

    def test_names_subjects_and_placement(self):
        self.start()
        self.assertNotIn("error", self.far.create("S", subjects=["s.*"]))
        self.assertNotIn("error", self.near.create("S", subjects=["s.*"]))
        self.assert_error(self.near.create("S", subjects=["x"]), NAME_EXISTS)
        self.assert_error(self.near.create("T", subjects=["s.1"]), OVERLAP)
        self.assert_error(self.near.create("T", placement={"cluster": "north"}), NO_PEERS)
        self.assert_error(self.near.create("T", placement={"tags": ["dry"]}), NO_PEERS)
        self.assertEqual(self.copies(self.far), 0)
        self.assertNotIn("error", self.near.create("T"))
        self.assert_error(self.near.update("T", subjects=["T", "s.1"]), OVERLAP)
        self.assertNotIn("error", self.near.create("U", placement={"tags": ["wet"]}))
        self.assertEqual((self.copies(self.near), self.copies(self.far)), (2, 1))
        self.assert_error(self.near.update("T", placement={"tags": ["wet"]}), NO_PEERS)
        single = self.far if self.is_east_cluster else self.near
        self.assertEqual(len(single.create("R", num_replicas=3)["cluster"]["replicas"]), 2)

    def test_a_full_region_places_a_stream_in_another(self):
        self.start(config="jetstream { max_file_store: 1GB }")
        places = [self.near.create(name, max_bytes=1 << 29 | 1, num_replicas=1, placement=placement)
                  for name, placement in (("S", WEST), ("T", None))]
        self.assertEqual([each["cluster"]["name"] for each in places], ["west", "east"])
        single = self.far if self.is_east_cluster else self.near
        self.assertEqual(single.create("U", max_bytes=1 << 29 | 1)["cluster"]["name"],
                         "east" if self.is_east_cluster else "west")

    def test_lists_have_the_streams_of_all_regions(self):
        self.start()
        names = [f"S{number:03}" for number in range(280)]
        for number, name in enumerate(names):
            client = self.near if number % 20 == 0 else self.far
            self.assertNotIn("error", client.create(name, storage="memory"))
        self.assertEqual(self.near.must("STREAM.NAMES")["streams"], names)
        self.assertEqual(self.far.must("STREAM.NAMES", {"subject": "S020"})["streams"], ["S020"])
        for offset in 0, 7, 256, 280:
            page = self.near.must("STREAM.LIST", {"offset": offset})
            self.assertEqual([each["config"]["name"] for each in page["streams"]],
                             names[offset:offset + 256])
            self.assertEqual((page["total"], page.get("missing")), (280, None))

    def test_rivals_create_one_stream(self):
        self.start()
        clients = self.near, self.far
        self.assertNotIn("error", self.near.create("first"))
        for number in range(30):
            kind = number % 3
            names = [f"S{number}", f"T{number}" if kind == 2 else f"S{number}"]
            sids = [client.ask(f"$JS.API.STREAM.CREATE.{name}", json.dumps(
                {"name": name, "subjects": [f"s{number}"], "max_msgs": 1 + index * (kind == 1)}))
                    for index, (client, name) in enumerate(zip(clients, names))]
            codes = {client.next(sid).json().get("error", {}).get("err_code")
                     for client, sid in zip(clients, sids)} - {UNAVAILABLE}
            self.assertLessEqual(codes, {None, (None, NAME_EXISTS, OVERLAP)[kind]})
            self.assertIn(None, codes)
        self.assertEqual(self.copies(self.near) + self.copies(self.far), 31)

    def test_a_silent_region(self):
        self.start()
        self.place("FAR")
        self.assertNotIn("error", self.near.create("NEAR"))
        trio.until(lambda: self.near.must("GATEWAY.INFO")["regions"][0]["state"] == "member")
        self.assertIn("answers", self.near.api("GATEWAY.EXCUSE.west")["error"]["description"])
        self.west.stop()
        self.east.stop()
        self.east.start()
        near = self.client(self.east)
        self.assertEqual(near.store("NEAR"), 1)
        consumer(near, "NEAR", "c")
        self.assertNotIn("error", near.create("NEAR"))
        self.assertNotIn("error", near.update("NEAR", max_msgs=5))
        self.assertEqual(near.request("FAR").status, "503")
        self.assert_error(once(near, "STREAM.INFO.FAR"), UNAVAILABLE)
        self.assert_error(near.api("STREAM.INFO.OTHER"), NOT_FOUND)
        self.assertEqual(near.must("STREAM.LIST")["missing"], ["FAR"])
        refusal = once(near, "STREAM.CREATE.NEW", {"name": "NEW"})
        self.assert_error(refusal, UNAVAILABLE)
        self.assertIn("the region west does not answer", refusal["error"]["description"])

        self.assertEqual(leat(self.east, "gateway", "excuse", "west", "--yes").returncode, 0)
        (row,) = json.loads(leat(self.east, "gateway", "list", "--format", "json").stdout)
        self.assertEqual(row, {"region": "west", "state": "excused", "connected": False,
                               "answers": False, "shared_users": False, "streams": 1})
        self.assertNotIn("error", near.create("NEW"))
        self.assert_error(near.create("OTHER", subjects=["FAR"]), OVERLAP)
        self.assert_error(once(near, "STREAM.CREATE.FAR", {"name": "FAR"}), UNAVAILABLE)
        self.west.start()
        trio.until(lambda: near.must("GATEWAY.INFO")["regions"][0]["state"] == "member")
        self.assertEqual(near.store("FAR"), 1)
        far = self.client(self.west)
        trio.until(lambda: far.must("STREAM.NAMES")["streams"] == ["FAR", "NEAR", "NEW"])

        self.west.stop()
        trio.until(lambda: not leat(self.east, "gateway", "forget", "west", "--yes").returncode)
        self.assertNotIn("error", near.create("FAR"))

    def test_a_conflict_deletes_nothing(self):
        regions = [self.region("east", self.is_east_cluster),
                   self.region("west", not self.is_east_cluster), self.region("north")]
        for number, each in enumerate(regions[:2], 1):
            each.configure(()).start()
            client = self.client(each)
            self.assertNotIn("error", client.create("S"))
            self.assertNotIn("error", client.create(each.name, subjects=["both"]))
            for _ in range(number):
                client.store("S")
            each.stop(kill=False)
        region.join(regions)
        east, west, north = (self.client(each) for each in regions)
        trio.until(lambda: east.must("GATEWAY.INFO")["conflict_count"] == 2)
        listed = leat(regions[0], "gateway", "conflicts", "--format", "json")
        self.assertEqual({each["stream"]: each["kind"] for each in json.loads(listed.stdout)},
                         {"S": "name", "west": "subjects"})
        self.assertEqual(listed.returncode, 1)
        trio.until(lambda: "leat gateway conflicts" in doctor(regions[0]))
        trio.until(lambda: "cluster north, with a round trip of " in doctor(regions[0]))
        trio.until(lambda: north.must("STREAM.NAMES")["streams"] == ["S", "east", "west"])
        self.assertEqual([count(each, "S") for each in (east, west, north)], [1, 2, 1])
        for client in east, west, north:
            client.store("both")
        self.assertEqual(count(east, "east") + count(east, "west"), 3)
        east.must("STREAM.DELETE.S")
        self.assertEqual([count(each, "S") for each in (east, west, north)], [2, 2, 2])
        regions[1].stop()
        regions[1].start()
        west = self.client(regions[1])
        for client in east, north:
            self.assertIn("own region", client.api("STREAM.DELETE.S")["error"]["description"])
        self.assertEqual(count(west, "S"), 2)
        west.must("STREAM.DELETE.S")
        self.assertNotIn("error", west.create("S"))
        east.must("STREAM.DELETE.S")

    def test_mirrors_and_sources_continue_after_kills(self):
        self.start()
        self.assertNotIn("error", self.near.create("EARLY", mirror={"name": "S"}))
        self.place("S", allow_direct=True, max_consumers=1)
        consumer(self.near, "S", "c")
        self.place("Q", retention="workqueue")
        self.assertTrue(self.near.create("M", mirror={"name": "S"})["config"]["mirror_direct"])
        self.assertNotIn("error", self.near.create("ALL", sources=[{"name": "S"}, {"name": "Q"}]))
        refusal = self.far.update("S", sources=[{"name": "ALL"}], placement=WEST, max_consumers=1)
        self.assertIn("cycle", refusal["error"]["description"])
        total = 0
        for victim in self.west, self.east, None:
            far = self.client(self.west)
            for _ in range(40):
                total = far.store("S", bytes(100_000))
                far.store("Q")
            if victim:
                victim.stop()
                victim.start()
        near = self.client(self.east)
        for stream, wanted in ("EARLY", total), ("M", total), ("ALL", 2 * total), ("Q", 0):
            trio.until(lambda stream=stream, wanted=wanted: count(near, stream) == wanted,
                       lambda stream=stream: near.api(f"STREAM.WHY.{stream}"))
        self.west.stop()
        self.assertEqual(near.request("$JS.API.DIRECT.GET.S.S").header("Nats-Stream"), "M")

    def test_accounts_stay_apart_and_imports_cross(self):
        self.start("a", ACCOUNTS)
        other = self.client(self.east, "b")
        self.place("S", subjects=["s.*"])
        self.assert_error(other.api("STREAM.INFO.S"), NOT_FOUND)
        self.assertIn("system account", other.api("GATEWAY.INFO")["error"]["description"])
        self.assertEqual(other.store("s.1", b"imported"), 1)
        consumer(self.near, "S", "c")
        message = other.request("a.API.CONSUMER.MSG.NEXT.S.c")
        self.assertEqual((message.subject, message.data), ("s.1", b"imported"))
        self.assertFalse(other.request(message.reply, b"+ACK").status)
        self.assertNotIn("error", other.create("S", mirror={
            "name": "S", "external": {"api": "a.API", "deliver": "out"}}))
        trio.until(lambda: count(other, "S") == 1, lambda: other.api("STREAM.WHY.S"))

    def test_streams_store_imported_messages_once_from_every_node(self):
        self.start("a", ACCOUNTS)
        for own, importing in (self.east, self.west), (self.west, self.east):
            word = own.name
            streams = [(self.client(own, "a"), f"out.{word}.*"),
                       (self.client(importing, "b"), f"out.{word}.*"),
                       (self.client(own, "c"), f"a.out.{word}.*")]
            for client, subject in streams:
                self.assertNotIn("error", client.create(word, subjects=[subject]))

            def stored(last, word=word, streams=streams):
                return [client.must(f"STREAM.INFO.{word}", {"subjects_filter": subject[:-1] + last})
                        ["state"].get("subjects", {}).get(subject[:-1] + last, 0)
                        for client, subject in streams]
            for place in self.east, self.west:
                for index, node in enumerate(place.nodes):
                    publisher, subject = self.client(place, "a", index), f"out.{word}.{node.name}"
                    trio.until(lambda publisher=publisher, subject=subject, node=node: (
                        publisher.publish(f"{subject}-probe") or all(stored(f"{node.name}-probe"))))
                    for last in [""] * 5 + ["-end"]:
                        publisher.publish(subject + last)
                    trio.until(lambda node=node: all(stored(f"{node.name}-end")))
                    self.assertEqual(stored(node.name), [5, 5, 5])

    def test_a_backup_is_restored_into_another_region(self):
        self.start()
        self.place("S")
        self.near.store("S", b"kept")
        sid = self.near.subscribe("chunks")
        described = self.near.must("STREAM.SNAPSHOT.S", {"deliver_subject": "chunks"})
        chunks = []
        while (chunk := self.near.next(sid)).data:
            chunks.append(chunk.data)
            if chunk.reply:
                self.near.publish(chunk.reply)
        self.near.must("STREAM.DELETE.S")
        subject = self.near.must("STREAM.RESTORE.S", {
            "config": described["config"], "state": described["state"]})["deliver_subject"]
        # The response can overtake the subscription, which takes another connection.
        trio.until(lambda: self.near.request(subject, chunks[0]).status != "503")
        for chunk in chunks[1:]:
            self.assertEqual(self.near.request(subject, chunk).data, b"")
        self.assertEqual(self.near.request(subject).json()["state"]["messages"], 1)
        self.assertEqual((self.copies(self.near), count(self.near, "S")), (1, 1))


class EastClusterTest(Tests, region.Case):
    is_east_cluster = True

    def test_a_mirror_reports_that_its_origin_was_restored(self):
        self.start()
        self.place("S")
        self.assertNotIn("error", self.near.create("M", mirror={"name": "S"}))
        data = pathlib.Path(self.west.nodes[0].folder, "data")
        self.far.store("S")
        self.west.stop(kill=False)
        shutil.copytree(data, data.with_name("saved"))
        self.west.start()
        for _ in range(3):
            self.client(self.west).store("S")
        trio.until(lambda: count(self.near, "M") == 4)
        self.west.stop(kill=False)
        shutil.rmtree(data)
        data.with_name("saved").rename(data)
        self.west.start()
        far = self.client(self.west)
        trio.until(lambda: self.near.must("STREAM.WHY.M")["sources"][0]["stuck"])
        trio.until(lambda: not self.near.must("STREAM.WHY.M")["sources"][0]["stuck"])
        self.assertEqual(far.store("S"), 2)
        trio.until(lambda: self.near.must("STREAM.WHY.M")["sources"][0]["notes"],
                   lambda: self.near.must("STREAM.WHY.M"))


class WestClusterTest(Tests, region.Case):
    is_east_cluster = False

    def test_doctor_reports_a_region_that_is_frozen(self):
        self.start()
        trio.until(lambda: self.near.must("GATEWAY.INFO")["regions"][0]["answers"])
        self.assertNotIn("does not answer", doctor(self.east))
        for node in self.west.nodes:
            self.west.cluster.freeze(node, fence=False)
        trio.until(lambda: "the region west does not answer" in doctor(self.east))

    def test_any_node_of_the_owner_may_die(self):
        self.start()
        self.place("S", num_replicas=3)
        acknowledged = set()

        def store(number):
            with contextlib.suppress(jetstream.NoAnswer), placed.Client(
                    self.east.nodes[0].nats_port, timeout_s=2) as client:
                answer = client.request("S", str(number), [("Nats-Msg-Id", number)])
                return not answer.status and answer.json().get("seq")
            return None
        for node in self.west.nodes:
            self.west.cluster.kill(node)
            for _ in range(10):
                acknowledged.add(trio.until(lambda: store(len(acknowledged))))
            self.west.cluster.start_node(node)
            self.west.cluster.wait_in_sync()
        self.assertEqual((acknowledged, count(self.near, "S")), (set(range(1, 31)), 30))


if __name__ == "__main__":
    unittest.main()
