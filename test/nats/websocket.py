#!/usr/bin/env python3
"""Byte-level tests of the WebSocket listener; they also pass with LEATD=nats-server."""
# SPDX-License-Identifier: Apache-2.0
import json
import shutil
import signal
import ssl
import tempfile
import unittest
import urllib.request

from lib import leatd
from lib import nats
from lib import pki
from lib import websocket
from lib.websocket import BINARY
from lib.websocket import CLOSE
from lib.websocket import COMPRESSED
from lib.websocket import FINAL
from lib.websocket import PING
from lib.websocket import PONG
from lib.websocket import TEXT

TIMEOUT_S = 10 * leatd.SLOWER


class WebSocketCase(unittest.TestCase):
    def serve(self, config="", block="no_tls: true"):
        server = websocket.Server(config, block)
        self.addCleanup(server.close)
        return server

    def dial(self, server, **headers):
        client = websocket.Client(server.port, TIMEOUT_S, **headers)
        self.addCleanup(client.close)
        return client

    def status(self, server, start="GET / HTTP/1.1", **headers):
        client = websocket.Client.__new__(websocket.Client)
        client.buffer = b""
        client.socket = websocket.socket.create_connection(("127.0.0.1", server.port), TIMEOUT_S)
        self.addCleanup(client.close)
        status, fields = client.request(
            start, {name.replace("_", "-"): value for name, value in headers.items()})
        if status != 101:
            self.assertEqual(fields["sec-websocket-version"], "13")
        return status


class Handshake(WebSocketCase):
    def test_answer(self):
        server = self.serve(block="no_tls: true\nheaders { X-Two: 'b c' }\ncompression: true")
        client = self.dial(server, Sec_WebSocket_Protocol="x", Connection="keep-alive, upgrade",
                           Sec_WebSocket_Extensions="x, permessage-deflate; client_max_window_bits")
        self.assertEqual(client.status, 101)
        self.assertEqual(client.headers, {
            "upgrade": "websocket", "connection": "Upgrade", "x-two": "b c",
            "sec-websocket-accept": websocket.accept_of(websocket.KEY),
            "sec-websocket-extensions":
                "permessage-deflate; server_no_context_takeover; client_no_context_takeover"})
        self.assertNotIn("sec-websocket-extensions", self.dial(server).headers)

    def test_refusals(self):
        server = self.serve()
        for status, start, headers in (
                (101, "GET /any/path?x=y HTTP/1.1", {}),
                (404, "GET /mqtt HTTP/1.1", {}),
                (405, "POST / HTTP/1.1", {"Content_Length": "0"}),
                (400, "GET / HTTP/1.1", {"Upgrade": "h2c"}),
                (400, "GET / HTTP/1.1", {"Upgrade": None}),
                (400, "GET / HTTP/1.1", {"Connection": "keep-alive"}),
                (400, "GET / HTTP/1.1", {"Sec_WebSocket_Key": "c2hvcnQ="}),
                (400, "GET / HTTP/1.1", {"Sec_WebSocket_Key": None}),
                (400, "GET / HTTP/1.1", {"Sec_WebSocket_Version": "8"})):
            with self.subTest(start=start, headers=headers):
                self.assertEqual(self.status(server, start, **headers), status)

    def test_origins(self):
        any_page = self.serve()
        self.assertEqual(self.status(any_page, Origin="https://evil.example"), 101)
        same = self.serve(block="no_tls: true\nsame_origin: true")
        listed = self.serve(block="no_tls: true\nallowed_origins: "
                                  "['https://a.example', 'http://b.example:8080']")
        for server, status, host, origin in (
                (same, 101, "me.example", None),
                (same, 101, "me.example", "http://ME.example:80"),
                (same, 101, "me.example:8080", "http://me.example:8080"),
                (same, 403, "me.example", "https://me.example"),
                (same, 403, "me.example", "http://me.example:81"),
                (same, 403, "me.example", "null"),
                (listed, 101, "me.example", None),
                (listed, 101, "me.example", "https://a.example"),
                (listed, 101, "me.example", "https://a.example:443"),
                (listed, 101, "me.example", "http://b.example:8080"),
                (listed, 403, "me.example", "http://a.example"),
                (listed, 403, "me.example", "http://b.example"),
                (listed, 403, "me.example", "http://me.example")):
            with self.subTest(host=host, origin=origin):
                self.assertEqual(self.status(server, Host=host, Origin=origin), status)

    def test_slow_request(self):
        server = self.serve(block="no_tls: true\nhandshake_timeout: 1s")
        with websocket.socket.create_connection(("127.0.0.1", server.port), TIMEOUT_S) as wire:
            wire.sendall(b"GET / HTTP/1.1\r\nHost: ")
            self.assertEqual(wire.recv(100), b"")

    def test_early_data(self):
        """A client must wait for the handshake response before it sends frames."""
        server = self.serve()
        with websocket.socket.create_connection(("127.0.0.1", server.port), TIMEOUT_S) as wire:
            lines = [f"{name}: {value}" for name, value in websocket.HEADERS.items()]
            wire.sendall("\r\n".join(["GET / HTTP/1.1", *lines, "", ""]).encode() + b"x")
            self.assertEqual(wire.recv(100), b"")


class Frames(WebSocketCase):
    def setUp(self):
        self.server = self.serve("max_payload: 200000")

    def talk(self, **headers):
        client = self.dial(self.server, **headers)
        client.info()
        self.assertEqual(client.connect(), [])
        return client

    def test_info(self):
        info = self.dial(self.server).info()
        self.assertEqual((info["host"], info["port"]), ("127.0.0.1", self.server.port))
        self.assertNotIn("tls_required", info)
        self.assertNotIn("auth_required", info)
        self.assertEqual(info["client_ip"], "127.0.0.1")

    def test_frames_and_operations(self):
        """Frame boundaries are independent of the boundaries of protocol operations."""
        client = self.talk()
        wire = b"SUB x 1\r\nPUB x 5\r\nhello\r\nPUB x 2\r\nyo\r\nPING\r\n"
        wanted = [b"MSG x 1 5", b"hello", b"MSG x 1 2", b"yo"]
        client.send(wire, FINAL | TEXT)
        self.assertEqual(client.until_pong(), wanted)
        client.send(b"UNSUB 1\r\n")
        for i in range(len(wire)):
            client.send(wire[i:i + 1], mask=bytes([i, 1, 2, 3]))
        self.assertEqual(client.until_pong(), wanted)

    def test_messages_in_parts(self):
        client = self.talk()
        client.send(b"SUB x 1\r\nPU", BINARY)
        client.send(b"", 0)
        client.send(b"in between", FINAL | PING)
        client.send(b"B x 3\r\nab", 0)
        client.send(b"c\r\nPING\r\n", FINAL)
        self.assertEqual(client.frame(), (FINAL | PONG, b"in between"))
        self.assertEqual(client.until_pong(), [b"MSG x 1 3", b"abc"])

    def test_bytes_one_by_one(self):
        client = self.talk()
        for byte in websocket.frame(b"SUB x 1\r\nPUB x 3\r\nabc\r\nPING\r\n"):
            client.socket.sendall(bytes([byte]))
        self.assertEqual(client.until_pong(), [b"MSG x 1 3", b"abc"])

    def test_sizes(self):
        client = self.talk()
        client.send(b"SUB x 1\r\n")
        for size in (0, 1, 100, 125, 126, 1000, 65000, 65536, 70000, 200000):
            with self.subTest(size=size):
                payload = bytes((i * 7 + size) % 251 for i in range(size)).replace(b"\r", b"-")
                client.send(b"PUB x %d\r\n%s\r\nPING\r\n" % (size, payload))
                self.assertTrue(client.until_pong() == [b"MSG x 1 %d" % size, payload])

    def test_unmasked(self):
        client = self.dial(self.server, Nats_No_Masking="true")
        self.assertEqual(client.headers["nats-no-masking"], "true")
        client.info()
        client.masks = False
        self.assertEqual(client.connect(), [])

    def test_control_frames(self):
        client = self.talk()
        client.send(b"x" * 125, FINAL | PING)
        self.assertEqual(client.frame(), (FINAL | PONG, b"x" * 125))
        client.send(b"unasked", FINAL | PONG)
        client.send(b"\x03\xe8bye", FINAL | CLOSE)
        self.assertEqual(client.frame(), (FINAL | CLOSE, b"\x03\xe8bye"))
        self.assertIsNone(client.frame())

    def test_other_clients(self):
        """Messages pass in both directions between WebSocket and TCP clients."""
        browser = self.talk()
        with nats.Client(self.server.nats_port, TIMEOUT_S) as other:
            other.send(b"SUB to.other 1\r\n")
            other.flush()
            browser.send(b"SUB to.browser 1\r\nPUB to.other 2\r\nhi\r\nPING\r\n")
            self.assertEqual(browser.until_pong(), [])
            self.assertEqual(other.message(), (b"MSG to.other 1 2", b"hi"))
            other.send(b"PUB to.browser 2\r\nho\r\n")
            self.assertEqual([browser.line(), browser.line()], [b"MSG to.browser 1 2", b"ho"])

    def test_farewells(self):
        """The close frame contains the reason."""
        for sent, words, status, reason in (
                (b"PUB x 300000\r\n", b"-ERR 'Maximum Payload Violation'\r\n", 1009,
                 b"Maximum Message Payload Exceeded"),):
            client = self.talk()
            client.send(sent)
            self.assertEqual(client.frame(), (FINAL | BINARY, words))
            first, payload = client.frame()
            self.assertEqual(first, FINAL | CLOSE)
            self.assertEqual((int.from_bytes(payload[:2], "big"), payload[2:]), (status, reason))
            self.assertIsNone(client.frame())

    def test_broken_rules(self):
        for name, sent in (
                ("no mask", websocket.frame(b"PING\r\n", mask=None)),
                ("reserved bit", websocket.frame(b"PING\r\n", FINAL | BINARY | 0x20)),
                ("compressed", websocket.frame(b"PING\r\n", FINAL | BINARY | COMPRESSED)),
                ("opcode 3", websocket.frame(b"PING\r\n", FINAL | 3)),
                ("long ping", websocket.frame(b"x" * 126, FINAL | PING)),
                ("ping in parts", websocket.frame(b"x", PING)),
                ("continues nothing", websocket.frame(b"PING\r\n", FINAL)),
                ("begins inside", websocket.frame(b"PI", BINARY) + websocket.frame(b"NG\r\n")),
                ("close of one byte", websocket.frame(b"x", FINAL | CLOSE)),
                ("close with 1005", websocket.frame(b"\x03\xed", FINAL | CLOSE))):
            with self.subTest(name):
                client = self.talk()
                client.socket.sendall(sent)
                got = client.frame()
                self.assertTrue(got is None or got[0] == FINAL | CLOSE, got)
                self.assertIsNone(client.frame())

    def test_monitoring(self):
        client = self.talk()
        client.send(b"SUB x 1\r\nPING\r\n")
        client.until_pong()

        def page(name):
            url = f"http://127.0.0.1:{self.server.http_port}/{name}"
            with urllib.request.urlopen(url, timeout=TIMEOUT_S) as answer:
                return json.load(answer)

        kinds = [(conn["kind"], conn["type"]) for conn in page("connz")["connections"]]
        self.assertEqual(kinds, [("Client", "websocket")])
        told = page("varz")["websocket"]
        self.assertEqual((told["host"], told["port"], told["no_tls"]),
                         ("127.0.0.1", self.server.port, True))


class Compression(WebSocketCase):
    def setUp(self):
        self.server = self.serve("max_payload: 2000000", "no_tls: true\ncompression: true")

    def test_both_ways(self):
        client = self.dial(self.server, Sec_WebSocket_Extensions="permessage-deflate")
        client.info()
        self.assertEqual(client.connect(), [])
        client.send(b"SUB x 1\r\n")
        for size in (1, 100, 5000, 66000, 1000000):
            with self.subTest(size=size):
                payload = bytes((i * i // 7) % 251 for i in range(size)).replace(b"\r", b"-")
                wire = websocket.deflate(b"PUB x %d\r\n%s\r\nPING\r\n" % (size, payload))
                half = len(wire) // 2
                client.send(wire[:half], BINARY | COMPRESSED)
                client.send(wire[half:], FINAL)
                self.assertTrue(client.until_pong() == [b"MSG x 1 %d" % size, payload])

    def test_slow_reader(self):
        """Output that is queued for a slow reader is still framed correctly."""
        for offer in (None, "permessage-deflate"):
            with self.subTest(offer):
                client = self.dial(self.server, Sec_WebSocket_Extensions=offer)
                client.info()
                self.assertEqual(client.connect(), [])
                client.send(b"SUB x 1\r\nPING\r\n")
                client.until_pong()
                sizes = [(i * 37) % 9000 for i in range(3000)]
                with nats.Client(self.server.nats_port, TIMEOUT_S) as other:
                    for i, size in enumerate(sizes):
                        other.send(b"PUB x %d\r\n%s\r\n" % (size, bytes([97 + i % 26]) * size))
                    other.flush()
                wanted = b"".join(b"MSG x 1 %d\r\n%s\r\n" % (size, bytes([97 + i % 26]) * size)
                                  for i, size in enumerate(sizes))
                got = []
                while sum(map(len, got)) < len(wanted):
                    first, payload = client.frame()
                    got.append(websocket.inflate(payload) if first & COMPRESSED else payload)
                self.assertTrue(b"".join(got) == wanted)

    def test_small_is_plain(self):
        client = self.dial(self.server, Sec_WebSocket_Extensions="permessage-deflate")
        self.assertEqual(client.frame()[0], FINAL | BINARY | COMPRESSED)  # INFO
        client.send(b'CONNECT {"verbose":false}\r\nPING\r\n')
        self.assertEqual(client.frame(), (FINAL | BINARY, b"PONG\r\n"))


class Certificates(WebSocketCase):
    """The TLS handshake precedes the upgrade request."""

    def test_secure(self):
        folder = tempfile.mkdtemp(prefix="leat-tls-")
        self.addCleanup(shutil.rmtree, folder)
        authority = pki.Authority(folder)
        authority.sign("server")
        authority.sign("alice")
        server = self.serve(
            "authorization { users: [ {user: 'CN=alice'} ] }",
            f'tls {{ cert_file: "{folder}/server.crt", key_file: "{folder}/server.key"\n'
            f'ca_file: "{authority.certificate}", verify_and_map: true }}\ncompression: true')
        context = ssl.create_default_context(cafile=authority.certificate)
        context.load_cert_chain(f"{folder}/alice.pem")
        client = self.dial(server, context=context, Sec_WebSocket_Extensions="permessage-deflate")
        info = client.info()
        self.assertTrue(info["tls_required"])
        self.assertEqual(client.connect(), [])
        payload = b"abc" * 30000
        client.send(b"SUB x 1\r\nPUB x %d\r\n%s\r\nPING\r\n" % (len(payload), payload))
        self.assertTrue(client.until_pong() == [b"MSG x 1 %d" % len(payload), payload])
        with nats.Client(server.nats_port, TIMEOUT_S) as other:  # TLS is for WebSocket only
            self.assertNotIn("tls_required", other.info)


class Logins(WebSocketCase):
    def enters(self, server, cookie=None, **fields):
        client = self.dial(server, Cookie=cookie)
        client.info()
        return client.connect(**fields) == []

    def test_cookies(self):
        server = self.serve("authorization { users: [ {user: u, password: p} ] }",
                            "no_tls: true\nuser_cookie: who\npass_cookie: 'secret'")
        self.assertTrue(self.enters(server, "a=b; who=u; secret=p"))
        self.assertTrue(self.enters(server, 'secret="p"', user="u"))
        self.assertTrue(self.enters(server, "who=x; secret=x", user="u", **{"pass": "p"}))
        self.assertFalse(self.enters(server, "who=u"))
        self.assertFalse(self.enters(server, "WHO=u; secret=p"))

    def test_token_cookie(self):
        server = self.serve("authorization { token: t }", "no_tls: true\ntoken_cookie: k")
        self.assertTrue(self.enters(server, "k=t"))
        self.assertFalse(self.enters(server, "k=x"))
        self.assertTrue(self.enters(server, "k=x", auth_token="t"))

    def test_own_authorization(self):
        server = self.serve("", "no_tls: true\nauthorization { username: u, password: p }")
        self.assertTrue(self.dial(server).info()["auth_required"])
        self.assertTrue(self.enters(server, user="u", **{"pass": "p"}))
        self.assertFalse(self.enters(server))
        with nats.Client(server.nats_port, TIMEOUT_S) as other:
            other.flush()
        server = self.serve("authorization { token: a }",
                            "no_tls: true\nauthorization { token: b }")
        self.assertTrue(self.enters(server, auth_token="b"))
        self.assertFalse(self.enters(server, auth_token="a"))

    def test_silent_user(self):
        server = self.serve("authorization { users: [ {user: u, password: p},"
                            "{user: guest, password: g, permissions: {publish: 'a'}} ] }",
                            "no_tls: true\nno_auth_user: guest")
        client = self.dial(server)
        client.info()
        self.assertEqual(client.connect(), [])
        client.send(b"PUB b 0\r\n\r\nPING\r\n")
        self.assertEqual(client.until_pong(),
                         [b"-ERR 'Permissions Violation for Publish to \"b\"'"])
        with nats.Client(server.nats_port, TIMEOUT_S) as other:
            self.assertIn(b"Authorization Violation", other.until_closed())

    def test_reload(self):
        """A reload disconnects removed users and keeps the others connected."""
        users = "authorization { users: [ {user: a, password: p}%s ] }"
        server = self.serve(users % ", {user: b, password: p}")
        stays, goes = self.dial(server), self.dial(server)
        for client, name in ((stays, "a"), (goes, "b")):
            client.info()
            self.assertEqual(client.connect(user=name, **{"pass": "p"}), [])
        server.configure(users % "")
        server.process.send_signal(signal.SIGHUP)
        while (got := goes.frame())[0] != FINAL | CLOSE:
            self.assertIn(b"Authorization Violation", got[1])
        self.assertIsNone(goes.frame())
        stays.send(b"SUB x 1\r\nPUB x 2\r\nhi\r\nPING\r\n")
        self.assertEqual(stays.until_pong(), [b"MSG x 1 2", b"hi"])

    def test_connection_types(self):
        server = self.serve("authorization { users: ["
                            "{user: a, password: p, allowed_connection_types: [WEBSOCKET]},"
                            "{user: b, password: p, allowed_connection_types: [STANDARD]} ] }")
        self.assertTrue(self.enters(server, user="a", **{"pass": "p"}))
        self.assertFalse(self.enters(server, user="b", **{"pass": "p"}))
        with nats.Client(server.nats_port, TIMEOUT_S, user="a", **{"pass": "p"}) as other:
            self.assertIn(b"Authorization Violation", other.until_closed())
        with nats.Client(server.nats_port, TIMEOUT_S, user="b", **{"pass": "p"}) as other:
            other.flush()


if __name__ == "__main__":
    unittest.main()
