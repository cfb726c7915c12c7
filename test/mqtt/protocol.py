"""The packets of MQTT 3.1.1 and 5, their translation to NATS, and real clients on each port."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import pathlib
import queue
import ssl
import subprocess
import tempfile
import time
import unittest

from paho.mqtt import client as paho

from lib import leatd
from lib import pki
from lib import routes
from lib import websocket
from lib.mqtt import client
from lib.mqtt import device
from lib.mqtt.device import string

NO_LOCAL, KEEP_RETAIN, RETAINED_NEW, RETAINED_NEVER = 4, 8, 16, 32


class MessagesTest(client.Case):
    config = 'max_payload: 4096\nmappings { "old.*": "new.{{wildcard(1)}}" }'
    block = "leat_max_keep_alive: 600"

    def test_topics_are_subjects_as_in_nats_server(self):
        nats, sid = self.listen(">")
        sender, reader = self.connect(version=4), self.connect(version=4).subscribe("#", 0)
        for topic, subject in (("T/a", "T.a"), ("/T", "/.T"), ("T/", "T./"), ("T//a", "T./.a"),
                               ("T.d/e", "T//d.e"), ("a b/*", "a/%20b./%2A"), ("é", "é")):
            sender.post(topic)
            self.assertEqual((nats.next(sid).subject, reader.next().topic), (subject, topic))
            nats.publish(subject)
            self.assertEqual((nats.next(sid).subject, reader.next().topic), (subject, topic))
        nats.publish("T.a/b")
        self.assertEqual(reader.next().topic, "T/a%2Fb")

    def test_filters(self):
        sender, reader = self.connect(), self.connect()
        for text in "a/#/b", "a+", "", "$share/g", "$share/a b/c", "$MQTT/x":
            self.assertEqual(reader.ask_for(text), 0x8F, text)
        self.assertEqual(self.connect(version=4).ask_for("a+"), client.UNSPECIFIED)
        for qos in 0, 1:
            reader = self.connect().subscribe("p/#", qos).subscribe("+/q", qos)
            for topic in "$x/q", "pp", "p", "p/1/2", "/q":
                sender.publish(topic)
            self.assertEqual([each.topic for each in reader.take(3)], ["p", "p/1/2", "/q"])

    def test_each_qos_arrives_once_with_the_lower_qos(self):
        for version in 4, 5:
            sender = self.connect(version=version)
            readers = [self.connect(version=version).subscribe("qos", qos) for qos in range(3)]
            for sent in 0, 1, 2, 0:
                self.assertEqual(sender.publish("qos", b"%d" % sent, sent), 0)
                for granted, reader in enumerate(readers):
                    got = reader.expect(device.PUBLISH)
                    self.assertEqual((got.payload, got.qos), (b"%d" % sent, min(sent, granted)))
        self.assertEqual(sender.publish("unwanted"), client.NO_SUBSCRIBERS)

    def test_a_mapping_applies_to_every_destination(self):
        nats, sid = self.listen("new.1")
        reader = self.connect().subscribe("new/+", 1)
        self.connect().publish("old/1")
        self.assertEqual((nats.next(sid).subject, reader.next().topic), ("new.1", "new/1"))

    def test_properties_are_headers(self):
        users = [("a", "1"), ("b c", " é\r\n"), ("a", "2"), ("Nats-Rollup", "all")]
        sent = {"format": 1, "content_type": "text/plain", "correlation": b"\0\xff",
                "response": "back/here", "user": users}
        nats, sid = self.listen("props")
        readers = [self.connect().subscribe("props", qos) for qos in (0, 1)]
        old = self.connect(version=4).subscribe("props", 0)
        self.connect().publish("props", b"body", **sent)
        self.assertEqual([each.next().properties for each in readers], [sent, sent])
        self.assertEqual(old.next().payload, b"body")
        got = nats.next(sid)
        self.assertEqual((got.reply, got.data), ("back.here", b"body"))
        self.assertEqual([got.header(name) for name in (
            "a", "Content-Type", "Mqtt-Correlation-Data", "Mqtt-Payload-Format")],
            ["1", "text/plain", "AP8=", "1"])
        self.assertNotIn(b"Nats-Rollup", got.headers)
        nats.publish("props", b"", [("Content-Type", "a/b"), ("k", "v")])
        self.assertEqual(readers[1].next().properties,
                         {"content_type": "a/b", "user": [("k", "v")]})

    def test_requests_in_both_directions(self):
        nats, sid = self.listen("service")
        asker = self.connect().subscribe("answers/1", 0)
        asker.post("service", b"?", response="answers/1", correlation=b"7")
        request = nats.next(sid)
        nats.publish(request.reply, b"!",
                     [("Mqtt-Correlation-Data", request.header("Mqtt-Correlation-Data"))])
        answer = asker.next()
        self.assertEqual((answer.payload, answer.properties), (b"!", {"correlation": b"7"}))
        responder = self.connect().subscribe("lamp", 1)
        inbox = nats.ask("lamp", b"on?")
        responder.post(responder.next().properties["response"], b"yes")
        self.assertEqual(nats.next(inbox).data, b"yes")

    def test_shared_subscriptions_divide_the_messages(self):
        sender = self.connect()
        for qos in 0, 1:
            topic = f"jobs{qos}"
            members = [self.connect().subscribe(f"$share/g/{topic}", qos).subscribe("end", qos)
                       for _ in range(2)]
            for number in range(40):
                sender.publish(topic, b"%d" % number, qos)
            sender.publish("end", b"", qos)
            shares = [list(iter(lambda each=each: each.next().payload, b"")) for each in members]
            self.assertTrue(all(shares), shares)
            self.assertEqual(sorted(map(int, shares[0] + shares[1])), list(range(40)))
        self.assertEqual(sender.ask_for("$share/g/x", 2), 1)

    def test_a_shared_subscription_is_a_queue_group(self):
        nats = self.nats()
        sid = nats.subscribe("work", "g")
        nats.subscribe("work-end")
        member = self.connect().subscribe("$share/g/work", 0).subscribe("work-end", 0)
        for _ in range(40):
            nats.publish("work", b"x")
        nats.publish("work-end")
        taken = len(list(iter(lambda: member.next().payload, b"")))
        self.assertEqual(taken + sum(each.sid == sid for each in nats.settle()), 40)

    def test_shared_subscriptions_with_one_name_differ_by_their_filters(self):
        sender = self.connect()
        for qos, sent in (0, 0), (0, 1), (1, 0):
            root = f"plant{qos}{sent}"
            members = [self.connect().subscribe(f"$share/g/{root}/{levels}", qos)
                       .subscribe("over", 0) for levels in ("#", "#", "+/alarm")]
            for number in range(40):
                sender.publish(f"{root}/1/alarm", b"%d" % number, sent)
            sender.post("over", b"")
            got = [list(iter(lambda each=each: each.next().payload, b"")) for each in members]
            self.assertEqual([sorted(map(int, each)) for each in (got[0] + got[1], got[2])],
                             [list(range(40))] * 2)
        listed = self.page("/subsz?subs=1")["subscriptions_list"]
        self.assertEqual({each["qgroup"] for each in listed
                          if each["subject"].startswith("plant") and "qgroup" in each}, {"g"})

    def test_expiry(self):
        nats, reader = self.nats(), self.connect().subscribe("expiry", 0)
        self.connect().post("expiry", expiry=1000)
        self.assertIn(reader.next().properties["expiry"], range(900, 1001))
        nats.publish("expiry", b"late", [("Mqtt-Expires", str(int(time.time() - 60) * 1000))])
        nats.publish("expiry", b"lasting")
        self.assertEqual(reader.next().payload, b"lasting")

    def test_aliases_in_both_directions(self):
        reader = self.connect(aliases=1).subscribe("alias/+", 0)
        sender = self.connect()
        for topic, alias in ("alias/a", 64), ("", 64), ("alias/b", 64), ("", 64):
            sender.post(topic, alias=alias)
        self.assertEqual([(each.topic, each.properties) for each in reader.take(4)], [
            ("alias/a", {"alias": 1}), ("", {"alias": 1}), ("alias/b", {}), ("alias/b", {})])

    def test_options_of_subscriptions(self):
        for qos in 0, 1:
            topic, own, other = f"options{qos}", self.connect(), self.connect()
            other.publish(topic, b"old", retain=True)
            own.ask_for(topic, qos | NO_LOCAL | KEEP_RETAIN | RETAINED_NEVER, subscription=300)
            own.publish(topic, b"own")
            other.publish(topic, b"other", retain=True)
            got = own.next()
            self.assertEqual((got.payload, got.is_retained, got.properties),
                             (b"other", True, {"subscription": [300]}))
            own.ask_for(topic, qos | RETAINED_NEW)
            other.publish(topic, b"last", retain=True)
            self.assertEqual(own.next()[-3:], (False, topic, b"last"))
            other.publish(topic, b"", retain=True)

    def test_overlapping_subscriptions(self):
        new, old = self.connect(), self.connect(version=4)
        for text, qos, number in ("over/#", 1, 1), ("over/+", 2, 2), ("end", 1, 3):
            new.ask_for(text, qos, subscription=number)
            old.ask_for(text, qos)
        for topic in "over/a", "over", "end":
            self.connect().publish(topic, qos=2)
        got = [new.expect(device.PUBLISH) for _ in range(3)]
        self.assertEqual([(each.qos, sorted(each.properties["subscription"])) for each in got],
                         [(2, [1, 2]), (1, [1]), (1, [3])])
        self.assertEqual([old.expect(device.PUBLISH).topic for _ in range(4)],
                         ["over/a", "over/a", "over", "end"])

    def test_a_message_above_the_size_of_the_client_is_skipped(self):
        readers = [self.connect(size=100, window=1).subscribe("size", qos) for qos in (0, 1)]
        sender = self.connect()
        sender.publish("size", b"x" * 100)
        sender.publish("size", b"small")
        self.assertEqual([each.next().payload for each in readers], [b"small"] * 2)

    def test_the_announced_packet_size_is_accepted_and_fits_max_payload(self):
        nats, sid = self.listen("s")
        sender = self.connect()
        self.assertEqual(sender.publish("s", b"x" * (sender.connack.properties["size"] - 9)), 0)
        got = nats.next(sid)
        self.assertLessEqual(len(got.headers + got.data), 4096)
        sender.post("s", b"x" * 4090, 1)
        self.assertEqual(sender.ending(), client.TOO_LARGE)

    def test_properties_that_grow_beyond_max_payload_keep_the_connection(self):
        sender = self.connect()
        size = sender.connack.properties["size"] - 1020
        self.assertEqual(sender.publish("s", b"x" * size, correlation=bytes(1000)), client.QUOTA)
        self.assertEqual(sender.publish("s"), client.NO_SUBSCRIBERS)
        self.assertEqual(self.dial().log_in(size=32).reason, client.TOO_LARGE)

    def test_version_3_1_and_bridges(self):
        self.connect("oldest", 4, level=3, clean=False).subscribe("oldest", 1).leave()
        self.connect().publish("oldest")
        self.assertEqual(self.connect("oldest", 4, level=3, clean=False).next().topic, "oldest")
        self.connect(level=133)
        for level, qos in (131, 0), (132, 1):
            topic = f"bridge{level}"
            bridge = self.connect(topic, 4, level=level).subscribe(topic, qos)
            bridge.publish(topic, b"own")
            self.connect().publish(topic, b"other", retain=True)
            self.assertEqual(bridge.next()[-3:], (True, topic, b"other"))
            self.connect().publish(topic, b"", retain=True)

    def test_a_retained_message_goes_out_when_stored_and_is_not_overtaken(self):
        reader, sender = self.connect().subscribe("order", 0), self.connect()
        for number in range(100):
            sender.post("order", b"%d" % number, retain=number % 3 == 0)
        sender.post("order", b"", retain=True)
        sender.leave()
        self.assertEqual([each.payload for each in reader.take(101)],
                         [b"%d" % number for number in range(100)] + [b""])

    def test_a_retained_message_before_disconnect_also_goes_out_when_stored(self):
        reader, sender = self.connect().subscribe("left/+", 0), self.connect(will="left/will")
        sender.socket.sendall(b"\x33\x0b" + string("left/1") + b"\0\1\0" + b"\xe0\0")
        sender.expect(device.PUBACK)  # the connection has lasted until then
        self.assertEqual(sender.socket.recv(1), b"")
        self.connect().publish("left/2")
        self.assertEqual([each.topic for each in reader.take(2)], ["left/1", "left/2"])

    def test_a_connect_does_not_overtake_the_disconnect_before_it(self):
        reader = self.connect().subscribe("again/+", 1)
        options = {"will": "again/will", "clean": False, "session_expiry": 60}
        old = self.connect("again", **options)
        for number in range(60):
            new = self.dial()
            # The old connection's core is still busy with these when CONNECT arrives.
            busy = (b"\x30\x07" + string("busy") + b"\0") * (number % 3 * 2000)
            old.socket.sendall(busy + b"\xe0\x07\0\x05\x11\0\0\0\0")  # with an expiry of 0
            self.assertEqual(new.log_in("again", **options).reason, 0)
            old.close()
            old = new
        old.publish("again/end")
        self.assertEqual(reader.next().topic, "again/end")
        self.connect("again", clean=False)
        self.assertEqual((old.ending(), reader.next().topic), (0x8E, "again/will"))

    def test_a_filter_gets_no_live_copy_of_what_its_client_has_sent_before(self):
        own = self.connect()
        own.socket.sendall(b"\x31\x09" + string("own/1") + b"\0x"
                           + b"\x82\x0b\0\1\0" + string("own/+") + b"\x20")  # no retained ones
        own.expect(device.SUBACK)
        own.post("own/2")
        self.assertEqual(own.next().topic, "own/2")
        self.connect().publish("own/1", b"", retain=True)

    def test_a_new_subscriber_misses_no_retained_message(self):
        sender, readers = self.connect(), [self.connect() for _ in range(20)]
        topics = {f"race/{number}" for number in range(2000)}
        for number, topic in enumerate(topics):
            sender.post(topic, retain=True)
            if number % 100 == 50:
                readers[number // 100].send(device.SUBSCRIBE,
                                            b"\0\1\0" + string("race/+") + b"\0", 2)
        for reader in readers:
            reader.expect(device.SUBACK)
        sender.post("race/end")
        for reader in readers:
            self.assertEqual(topics - set(iter(lambda each=reader: each.next().topic, "race/end")),
                             set())
            reader.leave()
        for topic in topics:
            sender.post(topic, b"", retain=True)
        sender.sync()

    def test_connect(self):
        properties = self.connect().connack.properties
        self.assertRegex(properties.pop("assigned_id"), r"^auto-\w{32}$")
        self.assertEqual(properties,
                         {"window": 1024, "aliases": 64, "size": 4020, "keep_alive": 600})
        self.assertEqual(self.dial(4).log_in(clean=False).reason, 2)
        self.assertEqual(self.dial(3).log_in().reason, 1)
        self.assertEqual(self.dial().log_in(method="SCRAM-SHA-1").reason, 0x8C)
        self.assertEqual(self.dial().log_in(will="a/+").reason, client.BAD_TOPIC)

    def test_silence_ends_a_connection_and_publishes_its_will(self):
        nats, sid = self.listen("will")
        mute, silent = self.dial(), self.connect(keep_alive_s=1, will="will")
        self.assertEqual(silent.ending(), 0x8D)
        self.assertEqual(nats.next(sid).data, b"gone")
        self.assertIsNone(mute.ending())

    def test_a_bad_packet_closes_only_its_connection(self):
        bystander = self.connect().subscribe("alive", 0)
        malformed, error = client.MALFORMED, client.PROTOCOL_ERROR
        for first, body, reason, words in (
                (0x36, string("t") + b"\0\1\0", malformed, "flags of PUBLISH"),
                (0x32, string("t") + b"\0\0\0", error, "identifier is 0"),
                (0x30, string(b"\xff") + b"\0", malformed, "UTF-8"),
                (0x30, string("t/#") + b"\0", client.BAD_TOPIC, "wildcard"),
                (0x30, b"\0\x09t", malformed, "ends too early"),
                (0x80, b"\0\1\0" + string("t") + b"\0", malformed, "first byte"),
                (0x10, b"", error, "only the first"), (0xC0, b"x", malformed, "after its last"),
                (0x30, string("t") + b"\0" + bytes(4097), client.TOO_LARGE, "max_payload"),
                (0x30, bytes(1 << 20), client.TOO_LARGE, "too large")):
            for version in (4, 5) if len(body) < 10000 else (5,):
                start, sender = len(self.server.lines), self.connect(version=version)
                sender.send(first >> 4, body, first & 15)
                self.assertEqual(sender.ending(), reason if version == 5 else None, words)
                self.expect_log(words, start)
        for properties, reason in (({"alias": 65}, 0x94), ({"alias": 1}, error),
                                   ({"subscription": 1}, error), ({"window": 1}, malformed)):
            sender = self.connect()
            sender.post("", **properties)
            self.assertEqual(sender.ending(), reason, properties)
        for start in b"GET / HTTP/1.1\r\n", b"\x10\xff\xff\xff\x7f", b"\x10\xff\xff\xff\xff\x01":
            stranger = self.dial()
            stranger.socket.sendall(start)
            self.assertIsNone(stranger.ending())
        self.connect().post("alive")
        self.assertEqual(bystander.next().topic, "alive")

    def test_the_receive_maximum(self):
        sender = self.connect()
        for number in range(1025):
            sender.post("window", qos=2, packet_id=number + 1)
        while (packet := sender.receive()).kind == device.PUBREC:
            pass
        self.assertEqual((packet.kind, packet.reason), (device.DISCONNECT, 0x93))

    def test_monitoring(self):
        self.connect("other")
        self.connect("a b", version=4)
        (found,) = self.page("/connz?mqtt_client=a%20b")["connections"]
        self.assertEqual((found["type"], found["mqtt_client"], found["version"]),
                         ("mqtt", "a b", "3.1.1"))
        self.assertEqual(self.page("/varz")["mqtt"]["port"], self.port)


class SharesTest(routes.Case):
    """Two shared subscriptions of one name, and a member of the queue group, on several servers."""

    def subscribe(self, port, levels):
        member = self.enterContext(contextlib.closing(client.Client(port)))
        member.log_in()
        return member.subscribe(f"$share/g/{levels}", 0)

    def spread(self, publisher, members, near):
        """Returns the numbers that the NATS clients in near have got, and those of each member."""
        received = [routes.meet(publisher, each) for each in near]
        for number in range(200):
            publisher.publish("plant.1.alarm", b"%d" % number)
        taken = {int(got[2]) for each in received for got in each()}
        got = [[] for _ in members]

        def are_all_there():
            """A marker could overtake a message that one node has passed to another."""
            for member, numbers in zip(members, got):
                member.send(device.PINGREQ)
                while (packet := member.receive()).kind == device.PUBLISH:
                    numbers.append(int(packet.payload))
            return sum(map(len, got)) >= 2 * (200 - len(taken))
        routes.until(are_all_there, "messages are missing")
        return taken, got

    def check(self, publishers, ports, near):
        members = [self.subscribe(ports[0], "plant/#"), self.subscribe(ports[1], "plant/#"),
                   self.subscribe(ports[1], "plant/+/alarm")]
        for has_rival in False, True:
            if has_rival:
                near[0].subscribe("plant.>", "g")
            for publisher in publishers:
                taken, got = self.spread(publisher, members, near)
                self.assertEqual(bool(taken), has_rival)
                self.assertTrue(all(got), got)
                self.assertEqual([sorted(got[0] + got[1]), sorted(got[2])],
                                 [sorted(set(range(200)) - taken)] * 2)

    def test_over_routes(self):
        ports = [leatd.free_port() for _ in range(2)]
        nodes = self.cluster("LLN", lambda index: f"mqtt {{ listen: 127.0.0.1:{ports[index]} }}"
                             if index < 2 else "")
        self.check([self.client(node) for node in nodes], ports,
                   [self.client(node) for node in nodes[:2]])

    def test_from_a_leaf_node(self):
        port, hub_port = leatd.free_port(), leatd.free_port()
        hub, leaf = (self.enterContext(contextlib.closing(
            leatd.Server(nats=True, cores=2, config=config))).start() for config in (
            f"mqtt {{ listen: 127.0.0.1:{port} }}\nleafnodes {{ listen: 127.0.0.1:{hub_port} }}",
            f'leafnodes {{ remotes: [{{ url: "nats://127.0.0.1:{hub_port}" }}] }}'))
        self.check([self.client(hub), self.client(leaf)], [port, port], [self.client(hub)])


class TransportsTest(client.Case):
    """The MQTT port has TLS, and takes the user from the certificate."""

    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        authority = pki.Authority(cls.folder)
        authority.sign("server")
        for name in "sensor", "stranger":
            authority.sign(name, names=f"email:{name}@example.com")
        cls.authority, cls.websocket_port = str(authority.certificate), leatd.free_port()
        cls.block = authority.block("server", "verify_and_map: true")
        cls.config = (f"websocket {{ listen: 127.0.0.1:{cls.websocket_port}\n"
                      "no_auth_user: web\n"
                      f"{authority.block('server')} }}\nauthorization {{ users: [\n"
                      '{user: "sensor@example.com"}, {user: web, password: web}\n'
                      "{user: app, password: app, allowed_connection_types: [MQTT]}] }")
        super().setUpClass()

    def mosquitto(self, program, name, *words):
        return subprocess.run(
            [f"mosquitto_{program}", "-h", "127.0.0.1", "-p", str(self.port), "--cafile",
             self.authority, "--cert", self.folder / f"{name}.crt", "--key",
             self.folder / f"{name}.key", *words],
            capture_output=True, text=True, check=False, timeout=device.TIMEOUT_S)

    def browser(self, protocol, user):
        """Returns Paho's client on the WebSocket port, and a queue of its events."""
        events = queue.Queue()
        web = paho.Client(paho.CallbackAPIVersion.VERSION2, protocol=protocol,
                          transport="websockets")
        web.on_connect = lambda *args: events.put(args[3] == 0)
        web.on_subscribe = lambda *_: events.put("subscribed")
        web.on_message = lambda *args: events.put(args[2].payload)
        web.tls_set_context(ssl.create_default_context(cafile=self.authority))
        web.username_pw_set(user, user)
        web.connect("127.0.0.1", self.websocket_port)
        self.addCleanup(lambda: web.socket() and web.socket().close())

        def event():
            while events.empty():
                self.assertTrue(web.loop(device.TIMEOUT_S) == 0 or not events.empty())
            return events.get()
        return web, event

    def test_mosquitto_over_tls_and_paho_over_websocket(self):
        for protocol, version in (paho.MQTTv311, "311"), (paho.MQTTv5, "5"):
            web, event = self.browser(protocol, "web")
            self.assertTrue(event())
            web.subscribe(f"up/{version}", 2)
            self.assertEqual(event(), "subscribed")
            for qos in "012":
                done = self.mosquitto("pub", "sensor", "-V", version, "-q", qos, "-t",
                                      f"up/{version}", "-m", qos * 70000)
                self.assertEqual((done.returncode, event()), (0, qos.encode() * 70000), done.stderr)
            web.publish(f"up/{version}", b"kept", 1, retain=True)
            self.assertEqual(event(), b"kept")
            self.assertEqual(self.mosquitto("sub", "sensor", "-V", version, "-q", "2", "-C", "1",
                                            "-t", f"up/{version}").stdout, "kept\n")

    def test_each_port_checks_its_logins(self):
        self.assertIn("not authorised",
                      self.mosquitto("pub", "stranger", "-t", "t", "-n").stderr)
        for user in "app", "nobody", None:
            self.assertFalse(self.browser(paho.MQTTv311, user)[1]())
        with self.assertRaises(ConnectionError):  # without TLS
            self.dial().log_in(user="web")

    def test_packets_may_span_frames(self):
        context = ssl.create_default_context(cafile=self.authority)
        web = websocket.Client.__new__(websocket.Client)
        web.socket = self.enterContext(context.wrap_socket(
            client.Client(self.websocket_port).socket, server_hostname="localhost"))
        web.buffer, web.masks = b"", True
        status, headers = web.request("GET /mqtt HTTP/1.1", {"Sec-WebSocket-Protocol": "mqtt"})
        self.assertEqual((status, headers["sec-websocket-protocol"]), (101, "mqtt"))
        body = string("MQTT") + b"\4\xc2\0\0" + string("") + string("web") * 2
        for byte in b"\x10" + bytes([len(body)]) + body:
            web.send(bytes([byte]))
        self.assertEqual(web.frame(), (websocket.FINAL | websocket.BINARY, b"\x20\2\0\0"))


if __name__ == "__main__":
    unittest.main()
