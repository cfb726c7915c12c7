"""The JetStream API of a cluster, with the answers that three nats-server 2.15 give."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest

from lib import nkey
from lib.cluster import placed
from lib.cluster import trio

ACCOUNTS = """
accounts {
    A { jetstream: enabled, users: [{user: a, password: a}] }
    L { jetstream { max_file: 10MB, max_streams: 2 }, users: [{user: l, password: l}] }
    SYS { users: [{user: sys, password: sys}] }
}
system_account: SYS
kafka { anonymous: true }
"""
PEER_IDS = {"n1": "fjFyEjc1", "n2": "44jzkV9D", "n3": "BXScrY9i"}
NO_PEERS = "no suitable peers for placement"
ALL = ["n1", "n2", "n3"]


def config(node):
    return f'server_tags: ["az:{node}", "{"hdd" if node == 3 else "ssd"}"]{ACCOUNTS}'


class Events:
    """The advisories that a client's account receives."""

    def __init__(self, client):
        self.client, self.seen = client, []
        self.sid = client.subscribe("$JS.EVENT.ADVISORY.>")
        client.settle()

    def take(self, name):
        subject = f"$JS.EVENT.ADVISORY.{name}"
        while not (found := [each for each in self.seen if each.subject == subject]):
            self.seen.append(self.client.next(self.sid))
        self.seen = [each for each in self.seen if each.subject != subject]
        return found[-1].json()


class ApiTest(placed.Case):
    def test_the_life_of_a_cluster(self):
        self.start(config=config)
        self.a, self.system = self.client(1, "a"), self.client(2, "sys")
        self.events = Events(self.client(1, "a"))
        self.system_events = Events(self.client(1, "sys"))
        for part in (self.create, self.refusals, self.consumers, self.lists, self.limits,
                     self.step_down, self.scale, self.peers, self.servers, self.purge,
                     self.one_server_is_dead, self.two_servers_are_dead, self.all_restart):
            part()

    def create(self):
        wanted = {"subjects": ["s.>"], "num_replicas": 3, "allow_direct": True}
        answer = self.a.create("S", **wanted)
        self.assertEqual(list(answer), ["type", "config", "created", "state", "cluster", "ts",
                                        "did_create"], answer)
        group = answer["cluster"]
        self.assertEqual(list(group), ["name", "raft_group", "leader", "leader_since",
                                       "system_account", "traffic_account", "replicas"])
        self.assertRegex(group["raft_group"], r"^S-R3F-.{8}$")
        self.assertEqual((group["name"], placed.names_of(group)), (trio.CLUSTER_NAME, ALL))
        for replica in group["replicas"]:
            self.assertEqual((replica["current"], replica["peer"]),
                             (True, PEER_IDS[replica["name"]]))
        # Every node routes the subjects when the creation is confirmed.
        for node in self.cluster:
            self.assertEqual(self.client(node, "a").request("s.k", "v").json()["seq"], node.id)
        self.assertEqual(self.events.take("STREAM.CREATED.S")["action"], "create")
        elected = self.system_events.take("STREAM.LEADER_ELECTED.S")
        self.assertEqual((elected["account"], elected["leader"], len(elected["replicas"])),
                         ("A", group["leader"], 3))
        self.assertNotIn("account", self.events.take("STREAM.LEADER_ELECTED.S"))
        self.assertEqual(self.a.create("S", **wanted)["created"], answer["created"])
        self.assertEqual(list(self.a.create("ONE", subjects=["one"])["cluster"]),
                         ["name", "leader"])
        two = self.a.create("TWO", num_replicas=2, placement={"tags": ["SSD"]})
        self.assertEqual(placed.names_of(two["cluster"]), ["n1", "n2"])
        memory = self.a.create("M", subjects=["m"], num_replicas=3, storage="memory")
        self.assertRegex(memory["cluster"]["raft_group"], "^S-R3M-")
        self.a.store("m")
        self.a.create("W", subjects=["w"], num_replicas=3, retention="workqueue")

    def refusals(self):
        for wanted, code, description in (
                ({"subjects": ["s.x"]}, 10065, "subjects overlap with an existing stream"),
                ({"num_replicas": 5}, 10005, NO_PEERS),
                ({"num_replicas": 6}, 10052, "maximum replicas is 5"),
                ({"num_replicas": 3, "persist_mode": "async"}, 10052,
                 "async persist mode is not supported on replicated streams"),
                ({"num_replicas": 3, "placement": {"tags": ["ssd"]}}, 10005,
                 NO_PEERS + ", tags not matched ['ssd']"),
                ({"num_replicas": 2, "placement": {"tags": ["!ssd"]}}, 10005,
                 NO_PEERS + ", tags excluded ['ssd']"),
                ({"placement": {"cluster": "Z"}}, 10005, NO_PEERS),
                ({"placement": {"preferred": "n2"}}, 10052,
                 "preferred server not permitted in placement")):
            self.assert_error(self.a.create("X", **wanted), code, description)
        self.assert_error(self.a.create("S", subjects=["other"]), 10058)
        self.assert_error(self.a.update("X"), 10059)
        self.assert_error(self.a.api("STREAM.DELETE.X"), 10059)
        self.assert_error(self.a.update("ONE", subjects=["s.one"]), 10065)
        self.assert_error(self.a.update("ONE", subjects=["one"], storage="memory"), 10052)
        self.assert_error(self.a.update("ONE", subjects=["one"], num_replicas=2,
                                        placement={"tags": ["ssd"]}), 10123)

    def consumer(self, stream, name, **wanted):
        return self.a.api(f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": {
            "durable_name": name, "ack_policy": "explicit", **wanted}})

    def consumers(self):
        group = self.consumer("S", "D")["cluster"]
        self.assertRegex(group["raft_group"], "^C-R3F-")
        self.assertEqual(placed.names_of(group), ALL)
        self.assertEqual(self.system_events.take("CONSUMER.LEADER_ELECTED.S.D")["consumer"], "D")
        self.assertEqual(self.consumer("S", "E", num_replicas=3)["config"]["num_replicas"], 3)
        self.assert_error(self.consumer("S", "F", num_replicas=5), 10126)
        self.assert_error(self.consumer("W", "F", num_replicas=1), 10134)
        self.assert_error(
            self.a.update("S", subjects=["s.>"], num_replicas=3,
                          consumer_limits={"max_ack_pending": 1}),
            10069, "change to limits violates consumers: D, E")

    def lists(self):
        names = ["M", "ONE", "S", "TWO", "W"]
        self.assertEqual(self.a.must("STREAM.NAMES")["streams"], names)
        self.assertEqual(self.a.must("STREAM.NAMES", {"subject": "s.a"})["streams"], ["S"])
        listed = self.a.must("STREAM.LIST", {"offset": 1})
        self.assertEqual([each["config"]["name"] for each in listed["streams"]], names[1:])
        self.assertEqual((listed["total"], listed["streams"][1]["state"]["messages"]), (5, 3))
        self.assertEqual(placed.names_of(listed["streams"][1]["cluster"]), ALL)
        usage = self.a.must("INFO")
        self.assertEqual((usage["streams"], usage["consumers"], usage["storage"]),
                         (5, 2, 3 * listed["streams"][1]["state"]["bytes"]))

    def limits(self):
        limited = self.client(3, "l")
        self.assert_error(limited.create("B", num_replicas=3, max_bytes=4 << 20), 10047)
        self.assertNotIn("error", limited.create("B", num_replicas=3, max_bytes=3 << 20))
        self.assert_error(limited.update("B", num_replicas=3, max_bytes=4 << 20), 10047)
        usage = limited.must("INFO")
        self.assertEqual((usage["reserved_storage"], usage["streams"]), (3 << 20, 1))
        # The same name and subjects as in the account A.
        self.assertNotIn("error", limited.create("S", subjects=["s.>"], num_replicas=3))
        self.assert_error(limited.create("C"), 10027)
        # 10 MB hold three replicas of three such messages, whichever nodes lead the streams.
        for _ in range(3):
            limited.store("s.large", bytes(1000_000))
        refused = trio.until(lambda: limited.request("B", bytes(1000_000)).json().get("error"))
        self.assertEqual(refused["err_code"], 10002)

    def leader(self, name):
        return self.a.must(f"STREAM.INFO.{name}")["cluster"]["leader"]

    def step_down(self):
        before = self.leader("S")
        pull = self.a.ask("$JS.API.CONSUMER.MSG.NEXT.S.D", json.dumps({"batch": 4}))
        for _ in range(3):
            self.a.next(pull)
        self.assertTrue(self.a.must("CONSUMER.LEADER.STEPDOWN.S.D")["success"])
        self.assertEqual(self.a.next(pull).status, "409 Leadership Change")
        leader = self.events.take("STREAM.LEADER_ELECTED.S")["leader"]
        self.assertNotEqual(leader, before)
        self.a.settled("S")
        for placement, description in (
                ({"preferred": leader}, f'preferred server "{leader}" is already leader'),
                ({"preferred": "n9"}, 'preferred server "n9" not known'),
                ({"tags": ["nope"]}, "no replacement peer connected")):
            self.assert_error(self.a.api("STREAM.LEADER.STEPDOWN.S", {"placement": placement}),
                              10005, description)
        self.a.must("STREAM.LEADER.STEPDOWN.S", {"placement": {"preferred": before}})
        self.assertEqual(self.leader("S"), before)
        self.assertTrue(self.a.must("STREAM.LEADER.STEPDOWN.ONE")["success"])
        self.assert_error(self.a.api("STREAM.LEADER.STEPDOWN.NONE"), 10059)
        self.assert_error(self.a.api("CONSUMER.LEADER.STEPDOWN.S.NONE"), 10014)

        meta = self.cluster.leader(placed.REGISTRY)
        self.a.ask("$JS.API.META.LEADER.STEPDOWN")
        self.a.must("STREAM.NAMES")
        self.assertEqual((self.a.settle(), self.cluster.leader(placed.REGISTRY)), ([], meta))
        self.assertTrue(self.system.must("META.LEADER.STEPDOWN")["success"])
        successor = self.cluster.leader(placed.REGISTRY)
        self.assertNotEqual(successor, meta)
        trio.until(lambda: self.system_events.take("DOMAIN.LEADER_ELECTED")["leader"]
                   == PEER_IDS[successor.name])
        self.cluster.barrier()
        self.system.settle()
        for node in self.cluster.others(successor):
            self.system.ask("$SYS.REQ.SERVER.PING.JSZ",
                            json.dumps({"leader_only": True, "server_name": node.name}))
        answer = self.system.request("$SYS.REQ.SERVER.PING.JSZ", '{"leader_only":true}').json()
        self.assertEqual((answer["server"]["name"], self.system.settle()), (successor.name, []))

    def scale(self):
        topic, requests = "__stream.A.ONE", self.cluster.controller.requests
        changes = ("AlterPartitionReassignments", "IncrementalAlterConfigs")
        for _ in range(3):
            self.a.store("one")
        leader = self.leader("ONE")
        # min.insync.replicas rises after the stream has grown, and falls before it shrinks.
        for count, in_sync_min, order in ((3, "2", changes), (1, "1", changes[::-1])):
            requests.clear()
            self.a.must("STREAM.UPDATE.ONE", {"name": "ONE", "subjects": ["one"],
                                              "num_replicas": count})
            info = self.a.settled("ONE", lambda names, count=count: len(names) == count)
            self.assertEqual((info["cluster"]["leader"], info["state"]["messages"]), (leader, 3))
            self.assertEqual(self.setting(topic, "min.insync.replicas"), in_sync_min)
            self.assertEqual(tuple(dict.fromkeys(name for name, request in requests
                                                 if name in changes and topic in str(request))),
                             order)
        self.assertEqual(self.events.take("STREAM.UPDATED.ONE")["action"], "modify")
        for node in (2, 3):
            self.a.update("ONE", subjects=["one"], placement={"tags": [f"az:{node}"]})
            info = self.a.settled("ONE", lambda names, node=node: names == [f"n{node}"])
            self.assertEqual(info["state"]["messages"], 3)
        self.assert_error(self.a.api("STREAM.CANCEL_MOVE.ONE"), 10129)

    def peers(self):
        self.assert_error(self.a.api("STREAM.PEER.REMOVE.W", {"peer": "n9"}), 10040)
        self.assert_error(self.a.api("STREAM.PEER.REMOVE.W", {}), 10003)
        self.assert_error(self.a.api("STREAM.PEER.REMOVE.W", {"peer": "n3"}), 10075)
        self.assert_error(self.a.api("STREAM.PEER.EVACUATE.M", {"peer": "n3"}), 10075)
        self.assertEqual(placed.names_of(self.a.settled("W")["cluster"]), ALL)
        self.cluster.add()
        trio.until(lambda: self.a.api("STREAM.PEER.REMOVE.M", {"peer": PEER_IDS["n3"]})
                   .get("success"))
        info = self.a.settled("M", lambda names: names == ["n1", "n2", "n4"])
        self.assertEqual(info["state"]["messages"], 1)

        # A move to a node that does not copy stays pending until it is cancelled.
        self.cluster.controller.deafen(4)
        self.a.must("STREAM.PEER.EVACUATE.W", {"peer": "n3"})
        trio.until(lambda: self.cluster.partition("__stream.A.W").adding)
        desired = self.a.must("STREAM.INFO.W")["cluster"]["desired"]
        self.assertEqual(sorted(each["name"] for each in desired["replicas"]), ["n1", "n2", "n4"])
        self.assert_error(self.a.api("STREAM.LEADER.STEPDOWN.W"), 10226)
        self.a.must("STREAM.CANCEL_MOVE.W")
        self.a.settled("W", lambda names: names == ALL)
        move = "ACCOUNT.STREAM.MOVE.A.W"
        for name, body, code in ((move, {"server": "n9"}, 10044), (move, {"server": "n4"}, 10040),
                                 (move, {"tags": ["none"]}, 10005), (move + "X", {}, 10059),
                                 ("ACCOUNT.STREAM.MOVE.NONE.W", {}, 10035),
                                 ("META.RESCUE", {"quorum_needed": 1}, 10224)):
            self.assert_error(self.system.api(name, body), code)
        self.assert_error(self.a.api("CONSUMER.PEER.REMOVE.W.C", {"peer": "n3"}), 10036)
        for client in (self.system, self.a):
            self.assertEqual(client.must(move, {"server": "n3"})["config"]["name"], "W")
            trio.until(lambda: self.cluster.partition("__stream.A.W").adding)
            client.must("ACCOUNT.STREAM.CANCEL_MOVE.A.W")
            self.a.settled("W", lambda names: names == ALL)
        self.cluster.controller.hear(4)

    def servers(self):
        self.assert_error(self.system.api("SERVER.REMOVE", {"peer": "n9"}), 10044)
        self.assertTrue(self.system.must("SERVER.EVACUATE", {"peer": "n4"})["success"])
        self.a.settled("M", lambda names: names == ALL)
        self.assert_error(self.a.create("X", num_replicas=4), 10005,
                          NO_PEERS + ", peer is being emptied (see leat cluster leave --cancel)")
        trio.until(lambda: 4 not in self.cluster.partition(placed.REGISTRY).replicas)
        self.cluster.settle()
        self.assertEqual(placed.names_of(self.cluster[1].get("/jsz")["meta_cluster"]), [*ALL, "n4"])
        self.assertTrue(self.system.must("SERVER.REMOVE", {"peer": "n4"})["success"])
        removed = self.system_events.take("SERVER.REMOVED")
        self.assertEqual((removed["server"], removed["cluster"]), ("n4", trio.CLUSTER_NAME))
        self.assertFalse([each for each in self.cluster.partitions().values()
                          if 4 in each.replicas])
        self.cluster.kill(4)
        self.cluster.nodes.pop(4).close()
        trio.until(lambda: self.cluster[1].report()["leaving_nodes"] == [])

    def purge(self):
        self.assertTrue(self.system.must("ACCOUNT.PURGE.L")["initiated"])
        self.assertIsNone(self.client(1, "l").must("STREAM.NAMES")["streams"])
        self.assertTrue(self.a.must("STREAM.DELETE.TWO")["success"])
        self.assertEqual(self.events.take("STREAM.DELETED.TWO")["action"], "delete")
        self.assertEqual([each for each in self.cluster.topics() if "__stream" in each],
                         [f"__stream.A.{name}" for name in ("M", "ONE", "S", "W")])

    def one_server_is_dead(self):
        self.cluster.kill(3)

        def dead_replica():
            group = self.a.must("STREAM.INFO.S")["cluster"]
            return [each for each in group["replicas"] if each.get("offline")]
        (dead,) = trio.until(dead_replica)
        self.assertEqual((dead["name"], dead["current"]), ("n3", False))
        trio.until(lambda: self.a.must("STREAM.LIST").get("missing") == ["ONE"])
        self.assertEqual(self.a.must("STREAM.NAMES")["streams"], ["M", "ONE", "S", "W"])
        self.assertEqual(placed.names_of(self.a.create("Y", num_replicas=3)["cluster"]), ALL)
        self.assertEqual(self.a.store("Y"), 1)

    def two_servers_are_dead(self):
        self.cluster.lead(1, "__stream.A.S")
        self.a.must("CONSUMER.INFO.S.D")
        self.cluster.kill(2)
        self.cluster.settle()
        lost = self.system_events.take("STREAM.QUORUM_LOST.S")
        self.assertEqual({each["name"]: each["current"] for each in lost["replicas"]},
                         {"n1": True, "n2": False, "n3": False})
        self.assertEqual(self.system_events.take("CONSUMER.QUORUM_LOST.S.D")["account"], "A")
        refused = self.a.request("$JS.API.STREAM.CREATE.Z", json.dumps({"name": "Z"}))
        self.assert_error(refused.json(), placed.UNAVAILABLE)

    def all_restart(self):
        alone = self.cluster.restart(1, kill=True)
        self.assertEqual([alone.fetch(f"/healthz{query}")[0]
                          for query in ("", "?js-enabled-only=true", "?js-server-only=true")],
                         [503, 200, 200])
        self.cluster.start()
        client = self.client(2, "a")
        self.assertEqual(client.must("STREAM.NAMES")["streams"], ["M", "ONE", "S", "W", "Y"])
        # Unlike in nats-server, the memory stream has kept its message.
        self.assertEqual([client.must(f"STREAM.INFO.{name}")["state"]["messages"]
                          for name in ("M", "ONE", "S")], [1, 3, 3])
        for node in self.cluster:
            self.cluster.stop(node)


class DetailsTest(placed.Case):
    def test_consumers_mirrors_and_limits(self):
        self.start(cores=2, config=lambda node: f'server_tags: ["az:{node}"]',
                   jetstream="limits { max_ha_assets: 2 }")
        self.a = self.client(1)
        for part in (self.replicated_streams_are_limited, self.requests_are_counted_everywhere,
                     self.consumers_follow_their_stream, self.consumers_survive_a_leader,
                     self.mirrors_answer_for_their_origin, self.a_minority_names_no_meta_leader):
            part()

    def consumer(self, stream, name, **wanted):
        return self.a.must(f"CONSUMER.CREATE.{stream}.{name}", {
            "stream_name": stream, "action": "create",
            "config": {"name": name, "ack_policy": "explicit", **wanted}})

    def replicated_streams_are_limited(self):
        everything = {"subjects": [">"], "no_ack": True, "num_replicas": 3}
        self.assertNotIn("error", self.a.create("ALL", **everything))
        self.a.must("STREAM.DELETE.ALL")
        for name, replicas in (("S", 3), ("T", 3), ("ONE", 1)):
            self.assertNotIn("error", self.a.create(name, num_replicas=replicas))
        self.assert_error(self.a.create("X", num_replicas=2), 10005,
                          NO_PEERS + ", max_ha_assets reached")
        self.assert_error(self.a.update("ONE", num_replicas=3), 10023)
        self.assertNotIn("error", self.a.update("S", num_replicas=3, description="still changes"))
        self.a.must("STREAM.DELETE.T")
        self.assertNotIn("error", self.a.update("ONE", num_replicas=3))
        self.a.settled("ONE", lambda names: names == ALL)

    def requests_are_counted_everywhere(self):
        before = self.a.must("INFO")["api"]["errors"]
        for node, name in ((2, "S"), (3, "ONE")):
            self.cluster.lead(node, name)
            self.assert_error(self.a.api(f"CONSUMER.INFO.{name}.NONE"), 10014)
        trio.until(lambda: self.a.must("INFO")["api"]["errors"] >= before + 2)

    def consumers_follow_their_stream(self):
        def replicas():
            return [self.a.must(f"CONSUMER.INFO.ONE.{name}")["config"]["num_replicas"]
                    for name in ("C0", "C1", "C3")]
        for count in (0, 1, 3):
            self.consumer("ONE", f"C{count}", durable_name=f"C{count}", num_replicas=count)
        for change, wanted in (({"num_replicas": 2}, [0, 1, 2]),
                               ({"num_replicas": 2, "retention": "interest"}, [0, 2, 2]),
                               ({"num_replicas": 3, "retention": "interest"}, [0, 3, 3])):
            self.assertNotIn("error", self.a.update("ONE", **change))
            self.a.settled("ONE", lambda names, change=change: len(names) == change["num_replicas"])
            self.cluster.barrier()
            self.assertEqual(replicas(), wanted)
        # A creation may be repeated, although the server has added an inactive_threshold.
        for _ in range(2):
            self.consumer("S", "EPHEMERAL")

    def consumers_survive_a_leader(self):
        memory = {"mem_storage": True, "inactive_threshold": 3600 * 10**9}
        self.assertEqual(self.consumer("S", "LOCAL", num_replicas=1, **memory)["cluster"],
                         {"name": trio.CLUSTER_NAME, "leader": "n2"})
        self.consumer("S", "KEPT", num_replicas=3, **memory)
        self.a.store("S")
        (message,), _ = self.a.pull("S", "KEPT", 1, trio.WAIT_S)
        self.assertEqual(self.a.request(message.reply, "+ACK").status, "")
        before = self.a.must("CONSUMER.INFO.S.KEPT")
        self.cluster.wait_in_sync()
        self.cluster.restart(2, kill=True)
        after = self.a.must("CONSUMER.INFO.S.KEPT")
        for position in ("delivered", "ack_floor"):
            self.assertEqual(after[position]["stream_seq"], 1)
            self.assertEqual(after[position]["last_active"][:19],
                             before[position]["last_active"][:19])
        self.assert_error(self.a.api("CONSUMER.INFO.S.LOCAL"), 10014)
        for _ in range(2):
            self.a.settled("S")
            self.a.must("STREAM.LEADER.STEPDOWN.S")
            names = [each["name"] for each in self.a.settled("S")["cluster"]["replicas"]]
            self.assertEqual(names, sorted(names))

    def mirrors_answer_for_their_origin(self):
        def alternates():
            return [each["name"] for each in self.a.must("STREAM.INFO.O").get("alternates", ())]

        def source(answer):
            return answer.header("Nats-Stream"), answer.data
        get = "$JS.API.DIRECT.GET.O.O"
        self.a.create("O", allow_direct=True, placement={"tags": ["az:3"]})
        self.consumer("O", "C", durable_name="C")
        self.a.store("O", b"value")
        for name in ("M2", "M1", "M3"):
            self.a.create(name, mirror={"name": "O"}, placement={"tags": ["az:2"]})
        self.cluster.barrier()
        self.assertEqual(alternates(), ["O", "M1", "M2", "M3"])
        self.a.must("STREAM.DELETE.M2")
        self.assertNotIn("error", self.a.update("M3", placement={"tags": ["az:2"]}))
        self.cluster.barrier()
        self.assertEqual(self.a.must("STREAM.INFO.O")["alternates"],
                         [{"name": name, "cluster": trio.CLUSTER_NAME} for name in ("O", "M1")])
        trio.until(lambda: self.a.must("STREAM.INFO.M1")["state"]["messages"])
        self.assertEqual(source(self.a.request(get)), ("O", b"value"))

        self.cluster.kill(3)
        self.a.must("STREAM.NAMES")
        self.cluster.barrier()
        asked = [self.a.ask(subject) for subject in
                 (get, "$JS.API.STREAM.INFO.O", "$JS.API.CONSUMER.INFO.O.C")]
        self.assertEqual(source(self.a.next(asked[0])), ("M1", b"value"))
        self.assert_error(self.a.next(asked[1]).json(), 10118)
        self.assert_error(self.a.next(asked[2]).json(), 10119)
        self.a.must("STREAM.DELETE.O")
        for node in (1, 2):
            self.assertEqual(source(self.client(node).request(get)), ("M1", b"value"))

    def a_minority_names_no_meta_leader(self):
        self.cluster.lead(1, placed.REGISTRY)
        trio.until(lambda: self.cluster[1].get("/jsz")["meta_cluster"].get("leader") == "n1")
        self.cluster.kill(2, fence=False)
        trio.until(lambda: "leader" not in self.cluster[1].get("/jsz")["meta_cluster"])


class TiersTest(placed.Case):
    def test_the_tier_of_a_stream_is_its_number_of_replicas(self):
        operator, account, user = nkey.Key("O", 1), nkey.Key("A", 2), nkey.Key("U", 3)
        unlimited = {"subs": -1, "payload": -1}
        tiers = {"R2": {"disk_storage": 1000, "streams": 1, "consumer": -1},
                 "R3": {"disk_storage": 5000, "streams": -1, "consumer": -1}}
        token = operator.token(account, "account", {"limits": {
            **unlimited, "conn": -1, "tiered_limits": tiers}})
        self.start(config=f"""operator: {operator.token(operator, "operator", {})}
            kafka {{ anonymous: true }}
            resolver: MEMORY
            resolver_preload {{ {account.public}: {token} }}""")
        client = self.client(connect=False)
        client.connect(jwt=account.token(user, "user", unlimited),
                       sig=user.sign(client.info["nonce"]))
        self.assert_error(client.create("A"), 10120)
        self.assertNotIn("error", client.create("A", num_replicas=2, max_bytes=900))
        self.assert_error(client.create("B", num_replicas=2), 10027)
        self.assertNotIn("error", client.create("B", num_replicas=3, max_bytes=4500))
        self.assert_error(client.update("A", num_replicas=3, max_bytes=900), 10047)
        self.assertEqual({name: (tier["streams"], tier["reserved_storage"])
                          for name, tier in client.must("INFO")["tiers"].items()},
                         {"R2": (1, 900), "R3": (1, 4500)})
        self.assertEqual(client.store("B", bytes(2000)), 1)


if __name__ == "__main__":
    unittest.main()
