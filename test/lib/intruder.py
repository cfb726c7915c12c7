"""A user without rights who listens to JetStream's requests and replies, and forges answers."""
# SPDX-License-Identifier: Apache-2.0
#
# lib/intruders puts them beside each server with ACLs. A test whose client takes a forged
# answer fails by itself, and close() fails if the intruder has overheard anything.
import contextlib
import re
import socket
import ssl
import threading

from lib import jetstream

FILTERS = ("_INBOX.>", "$JS.>", "$JSC.>", "$MQTT.>")
PRIVATE_SUBJECT = re.compile(r"\$JS\.([^.]+\.)?API\.|\$JS\.SNAPSHOT\.RESTORE\.|\$MQTT\.JSA\.|"
                             r"\$JS\.EVENT\.ADVISORY\.API$")
PRIVATE_REPLY = re.compile(rb'{"type":"io\.nats\.jetstream\.api\.|{"stream":|{"error":')
REFUSAL = b"-ERR 'Authorization Violation'"
FORGED = b'{"stream":"forged","seq":1}'


def is_private(message):
    return bool(PRIVATE_SUBJECT.match(message.subject) or PRIVATE_REPLY.match(message.data)
                or message.header("Nats-Stream") or message.reply.startswith("$JS."))


class Intruder:
    """Listens until its connection ends. The constructor returns when the server has the
    subscriptions, and raises OSError if the server did not complete the login."""

    filters = FILTERS
    is_forbidden = staticmethod(is_private)

    def __init__(self, port, user, password):
        self.user, self.overheard, self.is_refused = user, [], False
        self.lock = threading.Lock()  # keeps close() from using a descriptor that has been reused
        with contextlib.ExitStack() as on_error:
            self.client = on_error.enter_context(jetstream.Client(port, connect=False))
            if self.client.info.get("tls_required"):
                context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
                context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
                self.client.socket = context.wrap_socket(self.client.socket)
            self.client.connect(user=user, **{"pass": password})
            for each in self.filters:
                self.client.subscribe(each)
            self.client.send(b"PING\r\n")
            if not self.listen_until(b"PONG") and not self.is_refused:
                raise ConnectionError(f"the server closed the connection of {user}")
            self.client.socket.settimeout(None)
            on_error.pop_all()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def listen_until(self, last):
        """Returns False if the connection ends before that line."""
        while (line := self.client.spoken()) not in (last, None):
            if line.startswith((b"MSG ", b"HMSG ")):
                payload = self.client.take(int(line.split()[-1]) + 2)[:-2]
                # A Kafka record or an MQTT topic can give a subject that is not UTF-8.
                self.take(self.client.parse(line.decode(errors="replace").encode(), payload))
            self.is_refused |= line == REFUSAL
        return line is not None

    def take(self, message):
        if self.is_forbidden(message):
            self.overheard.append(message)
            if message.reply:
                self.client.publish(message.reply, FORGED)

    def run(self):
        with contextlib.suppress(OSError, AssertionError):  # a killed server cuts a message off
            self.listen_until(None)
        with self.lock:
            self.client.close()

    def close(self):
        with self.lock, contextlib.suppress(OSError):
            socket.socket.shutdown(self.client.socket, socket.SHUT_RDWR)  # also below TLS
        self.thread.join()
        assert not self.overheard, f"{self.user} overheard {self.overheard[:5]}"
        assert not self.is_refused, f"the server refused {self.user}; see test/intruders/README.md"


class Outsider(Intruder):
    """The only user of its account, so every message that reaches it has left another account."""

    filters = (">",)

    @staticmethod
    def is_forbidden(message):
        return True
