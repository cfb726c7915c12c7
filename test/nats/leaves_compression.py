#!/usr/bin/env python3
"""Compressed leaf connections: the negotiation, the bytes on the wire, and invalid frames."""
# SPDX-License-Identifier: Apache-2.0
import json
import random
import tempfile
import time
import unittest

from lib import batch
from lib import leatd
from lib import leaves
from lib import pki
from lib import routes
from lib import sites
from lib.routes import meet
from lib.routes import until

START = b"\xff\x06\x00\x00S2sTwO"
ALWAYS_BETTER = '{ mode: s2_auto, rtt_thresholds: ["0s", "0s", "1h"] }'
NEVER_FAST = '{ mode: s2_auto, rtt_thresholds: ["1h", "2h"] }'
# The settings of a hub and of its spoke, and the modes that they then report.
MODES = [("s2_fast", "s2_best", "s2_fast", "s2_best"),
         ("accept", "better", "s2_better", "s2_better"),
         (NEVER_FAST, "accept", "s2_uncompressed", "s2_fast"),
         ("accept", ALWAYS_BETTER, "s2_fast", "s2_better"),
         ("accept", "accept", "off", "off"),
         ("false", "s2_fast", "off", "off"),
         ("s2_fast", "off", "off", "off")]
TEXT = b"".join(b'{"sensor":%d,"unit":"celsius","state":"normal"}' % (n % 50)
                for n in range(15_000))


def nats_server_compresses():
    return routes.nats_server_version() >= (2, 10)


def frame(kind, body):
    return bytes([kind]) + len(body).to_bytes(3, "little") + body


def checksum(data):
    crc = batch.crc32c(data)
    return (((crc >> 15 | crc << 17) + 0xa282ead8) & 0xffffffff).to_bytes(4, "little")


def plain(data):
    return frame(1, checksum(data) + data)


def declaring(size):
    """Returns a compressed frame that claims this size, but has no contents."""
    return frame(0, bytes(4) + bytes(size >> shift & 127 | 128 for shift in (0, 7, 14))
                 + bytes([size >> 21]))


class Leaf(leaves.Leaf):
    """A leaf that sends and expects uncompressed frames of S2."""

    def __init__(self, port):
        self.framed = None
        super().__init__(port)
        self.send(b'INFO {"compression":"s2_uncompressed"}\r\n')
        self.framed = b""
        self.info = json.loads(self.line()[5:])
        self.socket.sendall(START)

    def send(self, data):
        super().send(data if self.framed is None else plain(data))

    def _more(self):
        if self.framed is None:
            return super()._more()
        before, self.buffer = self.buffer, self.framed
        has_more = super()._more()
        self.framed, self.buffer = self.buffer, before
        while len(self.framed) >= (end := 4 + int.from_bytes(self.framed[1:4], "little")):
            kind, body, self.framed = self.framed[0], self.framed[4:end], self.framed[end:]
            if kind != 0xff:
                assert (kind, body[:4]) == (1, checksum(body[4:]))
                self.buffer += body[4:]
        return has_more


class Compression(leaves.Case):
    def join(self, kinds, hub_mode=None, spoke_mode=None, tls=""):
        """Returns a hub, its spoke, and the proxy between them."""
        hub = self.hub(f"compression: {hub_mode}\n{tls}" if hub_mode else tls,
                       is_leat=kinds[0] == "L")
        wire = sites.Proxy([hub.leaf_port])
        self.addCleanup(wire.close)
        setting = f"compression: {spoke_mode}" if spoke_mode else ""
        spoke = self.spoke(f'{{ url: "nats://127.0.0.1:{wire.port}"\n{setting}\n{tls} }}',
                           is_leat=kinds[1] == "L")
        hub.wait_links(1)
        spoke.wait_links(1)
        return hub, spoke, wire

    def exchange(self, hub, spoke, wire):
        """Returns whether the hub compresses, and whether the spoke does."""
        noise, results = random.Random(1).randbytes(200_000), []
        for here, there, way in (hub, spoke, "down"), (spoke, hub, "up"):
            publisher, subscriber = self.client(here), self.client(there)
            subscriber.subscribe(f"data.{way}")
            received, before = meet(publisher, subscriber), wire.sizes[way]
            payloads = [TEXT, noise, *(TEXT[:size] for size in range(300))]
            for payload in payloads:
                publisher.publish(f"data.{way}", payload)
            self.assertEqual([got[2] for got in received()], payloads)
            results.append(wire.sizes[way] - before < len(noise) + len(TEXT) // 2)
        return results

    def modes(self, *nodes):
        return [link["compression"] for node in nodes for link in node.links()]

    def test_each_side_selects_its_mode(self):
        for kinds in ("LL", "LN", "NL", "NN") if nats_server_compresses() else ("LL",):
            for hub_mode, spoke_mode, *modes in MODES:
                with self.subTest(kinds=kinds, hub=hub_mode, spoke=spoke_mode):
                    hub, spoke, wire = self.join(kinds, hub_mode, spoke_mode)
                    self.assertEqual(self.modes(hub, spoke), modes)
                    self.assertEqual(self.exchange(hub, spoke, wire),
                                     [mode not in ("off", "s2_uncompressed") for mode in modes])

    def test_without_the_setting_the_other_side_must_ask(self):
        self.assertEqual(self.modes(*self.join("LL")[:2]), ["off", "off"])
        pairs = [self.join("LL", "s2_fast"), self.join("LL", None, "s2_fast")]
        if nats_server_compresses():
            pairs += [self.join("LN"), self.join("NL")]
        for hub, spoke, wire in pairs:
            self.assertEqual([mode[:3] for mode in self.modes(hub, spoke)], ["s2_"] * 2)
            self.exchange(hub, spoke, wire)

    def test_a_server_without_compression_gets_plain_bytes(self):
        old = '"not supported"' if nats_server_compresses() else None
        for kinds, hub_mode, spoke_mode in ("LN", "s2_fast", old), ("NL", old, "s2_fast"):
            hub, spoke, wire = self.join(kinds, hub_mode, spoke_mode)
            self.assertEqual(self.exchange(hub, spoke, wire), [False, False])
            self.assertIn(self.modes(hub if hub.is_leat else spoke), (["not supported"], ["off"]))

    def test_auto_follows_the_round_trip(self):
        hub = self.hub('compression { mode: s2_auto, rtt_thresholds: ["0s", "50ms", "1h"] }',
                       'ping_interval: "200ms", ping_max: 1000')
        leaf = self.leaf(hub)
        leaf.send(b'INFO {"compression":"s2_fast"}\r\n')
        leaf.take(len(START))
        leaf.send(START + plain(b"CONNECT {}\r\n"))

        def answer(mode, is_late):
            if leaf._more() and is_late:
                time.sleep(0.06)  # this is the length of the line, and not a wait for the server
            leaf.send(plain(b"PONG\r\n"))
            return self.modes(hub) == [mode]
        for mode in "s2_fast", "s2_better", "s2_fast":
            until(lambda mode=mode: answer(mode, mode == "s2_better"), f"the mode is never {mode}")

    def test_compression_runs_inside_tls(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory()))
        authority.sign("both")
        for kinds in ("LL", "LN", "NL") if nats_server_compresses() else ("LL",):
            for more in "", "handshake_first: true":
                joined = self.join(kinds, "s2_fast", "s2_fast", authority.block("both", more))
                self.assertEqual(self.exchange(*joined), [True, True])

    def test_a_link_over_websocket_is_not_compressed(self):
        for kinds in ("LL", "LN", "NL") if nats_server_compresses() else ("LL",):
            port = leatd.free_port()
            hub = self.hub("compression: s2_fast", is_leat=kinds[0] == "L",
                           config=f"websocket {{ listen: 127.0.0.1:{port}, no_tls: true }}")
            spoke = self.spoke(f'{{ url: "ws://127.0.0.1:{port}", compression: s2_fast }}',
                               is_leat=kinds[1] == "L")
            meet(self.client(hub), self.client(spoke))
            self.assertEqual(self.modes(hub, spoke), ["off", "off"])

    def test_clusters_join_with_links_on_several_cores(self):
        hubs = self.group("H", "LL", lambda _: "compression: s2_fast", listens=True)
        spokes = self.group("S", "LLL", lambda _: "remotes: [" + hubs[0].remote(
            more="compression: accept, ignore_discovered_servers: true") + "]")
        hubs[0].wait_links(3)
        self.assertEqual(self.modes(hubs[0], *spokes), ["s2_fast"] * 6)
        for index, spoke in enumerate(spokes):
            for way, (here, there) in enumerate(((hubs[1], spoke), (spoke, hubs[1]))):
                publisher, subscriber = self.client(here), self.client(there)
                subscriber.subscribe(f"data.{index}.{way}")
                received = meet(publisher, subscriber)
                publisher.publish(f"data.{index}.{way}", TEXT)
                self.assertEqual([got[2] for got in received()], [TEXT])

    def framed_leaf(self, hub, logs_in=True):
        leaf = Leaf(hub.leaf_port)
        self.addCleanup(leaf.close)
        if logs_in:
            leaf.say("CONNECT {}")
        return leaf

    def test_frames_may_be_large_padded_and_split_anywhere(self):
        hub = self.hub("compression: accept")
        leaf, subscriber = self.framed_leaf(hub), self.client(hub)
        subscriber.subscribe("a")
        subscriber.flush()
        empty = frame(0xfe, bytes(9)) + START + plain(b"")
        for byte in plain(b"LMSG a 1\r") + empty + plain(b"\nx\r\n"):
            leaf.socket.sendall(bytes([byte]))
            hub.links()  # the server reads meanwhile
        leaf.send(b"LMSG a %d\r\n%s\r\n" % (len(TEXT), TEXT) + b"LMSG a 1\r\ny\r\n")
        self.assertEqual([subscriber.next()[2] for _ in range(3)], [b"x", TEXT, b"y"])

    def test_an_invalid_frame_closes_only_its_link(self):
        hub = self.hub("compression: accept", "authorization { timeout: 600 }")
        witness, subscriber = self.framed_leaf(hub), self.client(hub)
        subscriber.subscribe("a")
        subscriber.flush()
        invalid = [b"PING\r\n", frame(1, bytes(4) + b"PING\r\n"), frame(2, b""), frame(1, b"abc"),
                   frame(0xff, b"S2sTwo"), frame(0, bytes(4) + b"\x09\x15\x01"),
                   declaring((4 << 20) + 1), declaring(4 << 20), b"\x00\xff\xff\xff",
                   b"\x80\xff\xff\xff"]
        for data in invalid:
            leaf = self.framed_leaf(hub)
            leaf.socket.sendall(plain(b"LMSG a 1\r\nx\r\n") + data)
            leaf.until_closed()
            self.assertEqual(subscriber.next()[2], b"x")
        early = self.framed_leaf(hub, logs_in=False)
        early.socket.sendall(b"\x01\x00\x00\x10")  # 1 MiB is too much before the login
        self.assertEqual(early.until_closed(), b"")
        until(lambda: hub.log().count("its compressed data is invalid") == len(invalid) + 1,
              "the log lacks the reason")
        self.assertEqual(witness.frames(), [])

    def test_a_reload_applies_to_new_links(self):
        hub = self.hub("compression: accept")
        leaf = self.framed_leaf(hub)
        hub.write("compression: s2_slow", listens=True).reload()
        hub.wait_log("must be a mode such as s2_auto")
        hub.write("compression: off", listens=True).reload()
        self.assertEqual((leaf.frames(), self.leaf(hub).info["compression"]), ([], "off"))


if __name__ == "__main__":
    unittest.main()
