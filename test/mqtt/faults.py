"""Devices publish, subscribe and move while servers fail; a checker verifies QoS 1 and 2."""
# SPDX-License-Identifier: Apache-2.0
#
# LEAT_MQTT_FAULTS sets the number of faults of each test, and LEAT_SEED their choice.
import collections
import contextlib
import os
import random
import re
import signal
import socket
import threading
import unittest

from lib import case
from lib import command
from lib import cutter
from lib import leatd
from lib.cluster import trio
from lib.mqtt import device

FAULTS = int(os.environ.get("LEAT_MQTT_FAULTS", "0"))
SEED = int(os.environ.get("LEAT_SEED", "1"))
TIMEOUT_S = 60 * case.SLOWER
SILENCE_S = 1  # after which a device tries another node
WINDOW = 8
NODES = (1, 2, 3)
BINDING = "t.p4q2,t.p5q2"
PADDING = b" " * 2000  # so that a long run cleans the log


class Client(threading.Thread):
    """Keeps its session as the standard demands, and sometimes moves without closing."""

    def __init__(self, run, name, qos, version):
        super().__init__(name=name, daemon=True)
        self.load, self.qos, self.version = run, qos, version
        self.random = random.Random(f"{SEED}{name}")
        self.has_session = False
        self.error = self.connection = None

    def serve(self, connection):
        assert connection.connack.is_present or not self.has_session, "the session is lost"
        self.connection = connection
        self.resume(connection)
        self.has_session = True
        while not self.load.is_over.is_set() and self.random.random() > 0.003:
            self.step(connection)

    def run(self):
        abandoned = None
        while not self.load.is_over.is_set():
            connection = None
            try:
                connection = device.Device(self.random.choice(self.load.ports()), self.name,
                                           self.version, window=WINDOW, timeout_s=SILENCE_S)
                if connection.connack.reason == 0:
                    self.serve(connection)
            except (OSError, IndexError):
                self.load.is_over.wait(0.02)
            except AssertionError as error:
                self.error = error
                self.load.is_over.set()
            if abandoned:
                abandoned.close()
            abandoned = connection
        if abandoned:
            abandoned.close()

    def receive(self, connection):
        packet = connection.receive()
        if packet.kind == device.DISCONNECT:
            raise ConnectionResetError(packet.reason)
        return packet


class Publisher(Client):
    def __init__(self, *args):
        super().__init__(*args)
        self.count = 0
        self.pending = {}  # by packet identifier, oldest first: the number, or None after PUBREC

    def message(self, connection, packet_id, duplicate):
        connection.send_message(f"t/{self.name}", b"%d" % self.pending[packet_id] + PADDING,
                                self.qos, packet_id, duplicate=duplicate)

    def resume(self, connection):
        for packet_id, number in self.pending.items():
            if number is None:
                connection.acknowledge(device.PUBREL, packet_id)
            else:
                self.message(connection, packet_id, True)

    def step(self, connection):
        while len(self.pending) < WINDOW and self.load.wants_more(self):
            packet_id = min(set(range(1, WINDOW + 1)) - set(self.pending))
            self.pending[packet_id] = self.count
            self.count += 1
            self.message(connection, packet_id, False)
        if not self.pending:
            self.load.is_over.wait(0.005)
            return
        packet = self.receive(connection)
        assert packet.reason < 0x80 or packet.kind == device.PUBCOMP, packet
        if packet.kind == device.PUBREC:
            self.pending[packet.id] = None
            connection.acknowledge(device.PUBREL, packet.id)
        else:
            del self.pending[packet.id]


class Subscriber(Client):
    def __init__(self, *args):
        super().__init__(*args)
        self.unreleased = set()
        self.next = {}  # by publisher
        self.duplicates = 0

    def resume(self, connection):
        if not self.has_session:
            connection.subscribe("t/+", self.qos)

    def check(self, packet):
        sender, number = packet.topic[2:], int(packet.payload)
        expected = self.next.get(sender, 0)
        assert number == expected or (packet.qos == 1 and number < expected), (
            f"{self.name} expects {expected} of {sender} and gets {number} with QoS {packet.qos}")
        self.duplicates += number < expected
        self.next[sender] = max(expected, number + 1)

    def step(self, connection):
        packet = self.receive(connection)
        if packet.kind == device.PUBREL:
            self.unreleased.discard(packet.id)
            connection.acknowledge(device.PUBCOMP, packet.id)
            return
        assert packet.qos == min(self.qos, int(packet.topic[-1])), packet
        if packet.id not in self.unreleased:
            self.check(packet)
        if packet.qos == 2:
            self.unreleased.add(packet.id)
        connection.acknowledge(device.PUBREC if packet.qos == 2 else device.PUBACK, packet.id)


class Load:
    """The messages with QoS 2 also go into a topic, through the Kafka listener at address()."""

    def __init__(self, test, ports, address):
        self.test, self.address = test, address
        self.ports, self.is_over, self.is_ending = ports, threading.Event(), False
        self.faults = collections.Counter()
        kinds = [(2, 5), (2, 4), (1, 5)]
        self.subscribers = [Subscriber(self, f"s{v}q{qos}", qos, v) for qos, v in kinds]
        self.publishers = [Publisher(self, f"p{v}q{qos}", qos, v) for qos, v in kinds]
        self.clients = self.subscribers + self.publishers
        test.addCleanup(self.stop)
        for group in self.subscribers, self.publishers:
            for client in group:
                client.start()
            self.wait(lambda group=group: all(client.has_session for client in group))

    def received(self, publisher):
        return min(each.next.get(publisher.name, 0) for each in self.subscribers)

    def wants_more(self, publisher):
        return not self.is_ending and publisher.count < self.received(publisher) + 100

    def wait(self, condition):
        case.eventually(lambda: self.is_over.is_set() or condition(), TIMEOUT_S,
                        what=lambda: [vars(each) for each in self.clients])
        for client in self.clients:
            if client.error:
                raise client.error

    def progress(self):
        """Waits until every subscriber has a message that each publisher has yet to send."""
        marks = [(each, each.count + 20) for each in self.publishers]
        self.wait(lambda: all(self.received(each) > mark for each, mark in marks))

    def each_fault(self, kinds):
        """Yields each kind once, and in a long run further random ones. Messages flow between."""
        choose = random.Random(SEED)
        for kind in kinds + choose.choices(kinds, k=max(FAULTS - len(kinds), 0)):
            self.progress()
            self.faults[kind] += 1
            yield kind

    def cut(self):
        """Ends the connections of all devices in the middle of their exchanges."""
        for client in self.clients:
            with contextlib.suppress(OSError):  # The device has just left that connection.
                client.connection.socket.shutdown(socket.SHUT_RDWR)

    def finish(self):
        self.progress()
        self.is_ending = True
        self.wait(lambda: all(not each.pending and self.received(each) == each.count
                              for each in self.publishers))
        done = command.run(self.address(), "consume", "t", "-e", "-f", "%k %v\\n")
        stored = collections.defaultdict(list)
        for key, number in map(str.split, done.out.splitlines()):
            stored[key].append(int(number))
        self.test.assertEqual(dict(stored), {f"t.{each.name}": list(range(each.count))
                                             for each in self.publishers if each.qos == 2})
        print(f"seed {SEED}: {dict(self.faults)}, "
              f"messages by publisher { {each.name: each.count for each in self.publishers} }, "
              f"{sum(each.duplicates for each in self.subscribers)} duplicates with QoS 1")

    def stop(self):
        self.is_over.set()
        for client in self.clients:
            if client.ident:
                client.join()


def reload(server):
    """Changes a setting of the listener, and waits until the server has applied it."""
    count = len(server.lines)
    server.config = re.sub(r"max_ack_pending: (\d+)",
                           lambda found: f"max_ack_pending: {int(found[1]) ^ 8}", server.config)
    server.command()  # writes the file
    server.process.send_signal(signal.SIGHUP)
    case.eventually(lambda: "configuration reloaded" in "".join(server.lines[count:]), TIMEOUT_S,
                    what=server.tail)


def listener(port):
    return f"mqtt {{ listen: 127.0.0.1:{port}, max_ack_pending: 12 }}"


def start_cluster(test, proxies=None):
    """Returns a cluster, and the MQTT port of each node id. The routes to a node pass through its
    proxy."""
    ports = {node: leatd.free_port() for node in NODES}
    cluster = trio.Trio(cores=2, config=lambda node: listener(ports[node]), cluster=lambda node: (
        f'advertise: "127.0.0.1:{proxies[node].port}"' if proxies else ""))
    test.addCleanup(cluster.close)
    trio.show_on_failure(test, cluster)
    for target, proxy in (proxies or {}).items():
        proxy.target_port = cluster[target].route_port
        for node in cluster:
            own = f'"nats://127.0.0.1:{proxy.target_port}"'
            if node.id != target:
                node.config = node.config.replace(own, f'"nats://127.0.0.1:{proxy.port}"')
    cluster.start().create_topic("t", [list(NODES)])
    test.assertEqual(command.run(cluster[1].address, "topic", "config", "t",
                                 f"nats.subjects={BINDING}").code, command.OK)
    cluster.barrier()
    return cluster, ports


class SingleTest(unittest.TestCase):
    def test_kills_and_restarts(self):
        port = leatd.free_port()
        server = leatd.Server(config=listener(port), nats=True, cores=2)
        self.addCleanup(server.close)
        server.start()
        self.assertEqual(command.run(server.address, "topic", "create", "t", "-c",
                                     f"nats.subjects={BINDING}").code, command.OK)
        load = Load(self, lambda: [port], lambda: server.address)
        for fault in load.each_fault(["kill", "cut", "kill", "reload", "stop"]):
            if fault == "cut":
                load.cut()
            elif fault == "reload":
                reload(server)
            else:
                server.restart(kill=fault == "kill")
        load.finish()


class ClusterTest(unittest.TestCase):
    def test_sessions_move_while_nodes_fail(self):
        cluster, ports = start_cluster(self)
        choose = random.Random(SEED)
        load = Load(self, lambda: [ports[node.id] for node in cluster.running()],
                    lambda: cluster[1].address)
        for fault in load.each_fault(["kill", "freeze", "elect", "stop"]):
            for name in "__mqtt", "t":
                cluster.wait_in_sync(name)
            leader = cluster.leader("__mqtt")
            other = choose.choice(cluster.others(leader))
            node = leader if load.faults[fault] == 1 or choose.random() < 0.7 else other
            if fault == "elect":
                for name in "__mqtt", "t":
                    cluster.lead(other, name)
                continue
            getattr(cluster, fault)(node)
            load.progress()
            (cluster.thaw if fault == "freeze" else cluster.start_node)(node)
        load.finish()

    def test_cut_routes_and_reloads(self):
        proxies = {node: self.enterContext(contextlib.closing(cutter.Cutter())) for node in NODES}
        cluster, ports = start_cluster(self, proxies)
        load = Load(self, lambda: list(ports.values()), lambda: cluster[1].address)
        for fault in load.each_fault(["cut routes", "reload", "cut"]):
            if fault == "cut":
                load.cut()
            elif fault == "reload":
                for node in cluster:
                    reload(node)
            else:
                cluster.wait_live(*cluster)
                before = sum(proxy.cuts for proxy in proxies.values())
                for proxy in proxies.values():
                    proxy.cut()
                self.assertGreaterEqual(sum(proxy.cuts for proxy in proxies.values()) - before, 3)
        load.finish()

    def test_a_connect_does_not_overtake_a_disconnect_on_another_node(self):
        _, ports = start_cluster(self)
        watcher = device.Device(ports[1], "watcher").subscribe("w/#", 1)
        self.addCleanup(watcher.close)
        busy = (b"\x30\x07" + device.string("busy") + b"\0") * 4000
        for number in range(30):
            mover = device.Device(ports[NODES[number % 3]], "mover", will=("w/will", b"will", 0))
            self.addCleanup(mover.close)
            self.assertEqual((mover.connack.reason, mover.connack.is_present), (0, False))
            mover.socket.sendall(busy + b"\xe0\x07\0\x05\x11\0\0\0\0")  # with an expiry of 0
        with contextlib.closing(device.Device(ports[2], "mover")) as last:
            last.publish("w/end", b"end")
        self.assertEqual(watcher.take(1)[0].payload, b"end")

    def test_a_failover_keeps_connections_and_publishes_the_wills_of_the_dead_node(self):
        cluster, ports = start_cluster(self)
        device.Device(ports[1], "first").leave()
        cluster.wait_in_sync("__mqtt")
        leader = cluster.leader("__mqtt")
        one, two = (ports[node.id] for node in cluster.others(leader))
        watcher = device.Device(one, "watcher", clean=True, expiry_s=0).subscribe("t/#", 1)
        sender = device.Device(two, "sender", will=("t/will", b"sender", 0))
        doomed = device.Device(ports[leader.id], "doomed", will=("t/will", b"doomed", 0))
        for each in watcher, sender, doomed:
            self.addCleanup(each.close)
        sender.publish("r", b"kept", retain=True)
        cluster.kill(leader)
        sender.publish("t/1", b"after")
        self.assertEqual([each.payload for each in watcher.take(2)], [b"after", b"doomed"])
        self.assertEqual(watcher.subscribe("r", 1).take(1)[0].payload, b"kept")
        moved = device.Device(one, "sender")
        self.addCleanup(moved.close)
        self.assertTrue(moved.connack.is_present)
        self.assertEqual(sender.expect(device.DISCONNECT).reason, 0x8E)
        self.assertEqual(watcher.take(1)[0].payload, b"sender")
        for node in cluster.running():
            self.assertEqual(node.get("/api/v1/mqtt/sessions")["total"], 4)


if __name__ == "__main__":
    unittest.main()
