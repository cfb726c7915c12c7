"""A raw JetStream client, and a test case that runs against leatd or nats-server."""
# SPDX-License-Identifier: Apache-2.0
#
# If LEATD names a program called nats-server, the JetStream tests run against it. This verifies
# their expectations on the original before they are applied to leatd.
import importlib
import json
import os
import re
import typing
import uuid

from lib import case
from lib import leatd
from lib import nats

TIMEOUT_S = 20 * case.SLOWER


class Message(typing.NamedTuple):
    """A received message. A delivery has the stored subject, and its ack subject as reply."""

    sid: int
    subject: str
    reply: str
    headers: bytes  # the whole header block, or empty
    data: bytes

    @property
    def status(self):
        """The status of a status message, such as "404 No Messages"; otherwise empty."""
        return self.headers.split(b"\r\n")[0][9:].decode()

    def header(self, name):
        found = re.search(rb"\r\n%s: ([^\r]*)" % name.encode(), self.headers)
        return found[1].decode() if found else None

    def json(self):
        return json.loads(self.data)


# Values that may differ between two servers: (placeholder, pattern that matches the value).
MAY_DIFFER = (
    ("TIME", re.compile(r"\b(?!0001|2000|2099)\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z")),
    ("NS", re.compile(r"(?<=\.)\d{19}(?=\.)")),  # the timestamp in an ack subject
    ("MADE_UP", re.compile(r'(?<=")(?=\w*[A-Z0-9])[0-9A-Za-z]{8}(?=")')),  # generated consumer name
    ("MADE_UP", re.compile(r'(?<="name":")[a-z]{8}(?=")')),  # the same, by chance in lower case
    ("VERSION", re.compile(r'(?<="_nats.ver":")[^"]+')),
    ("SERVER", re.compile(r'(?<="leader":")[^"]+')),
    ("ID", re.compile(r'(?<="id":")\w+')),  # advisory id
    ("FC", re.compile(r"(?<=\$JS\.FC\.)\S+")),  # flow control reply subject
    ("DELAY", re.compile(r'(?<="ack_time":)\d+')),  # ack latency
    ("COUNTED", re.compile(r'(?<="level":5,)"total":\d+,"errors":\d+')),  # API call counters
    ("", re.compile(r" in {{[^\"]*")),  # the invalid part of a subject transform
    ("NAMES", re.compile(r"(?<=violates consumers: )[^\"]*")),  # their order varies
    ("PIN", re.compile(r"(?<=Nats-Pin-Id: )\S+")),
    ("LEFT", re.compile(r'(?<="pause_remaining":)\d+')),
)


def show(message, inbox):
    """Formats a message in the notation of nats/jetstream_golden.txt."""
    subject = message.subject.replace(f"{inbox}.{message.sid}", "_")
    lines = ["< " + subject + (message.reply and " ") + message.reply]
    lines += [": " + line for line in message.headers.decode().split("\r\n")[:-2]]
    if message.data:
        lines.append("= " + message.data.decode())
    shown = "\n".join(lines)
    for name, pattern in MAY_DIFFER:
        shown = pattern.sub(name, shown)
    if leatd.IS_FOUNDED:  # a single nats-server names no cluster, and a leader only in STREAM.INFO
        kept = ',"cluster":{"leader":"SERVER"}' if "stream_info_response" in shown else ""
        shown = re.sub(r',"cluster":{"name":"both-modes",[^[}]*(\[{[^}]*},{[^}]*}\])?}',
                       kept, shown)
        shown = re.sub(r',"alternates":\[[^]]*\]', "", shown)
    return shown


class NoAnswer(AssertionError):
    """The server did not respond in time."""


class Client(nats.Client):
    """Gives each request its own inbox and subscription, to match responses to requests."""

    def __init__(self, port, **options):
        super().__init__(port, options.pop("timeout_s", TIMEOUT_S), **options)
        self.inbox = f"_INBOX.{uuid.uuid4().hex}"
        self.sid = 0
        self.others = []  # messages received while waiting on another subscription

    def subscribe(self, subject, queue=""):
        self.sid += 1
        self.send(f"SUB {subject} {queue} {self.sid}\r\n".encode())
        return self.sid

    def unsubscribe(self, sid):
        self.send(f"UNSUB {sid}\r\n".encode())
        self.others = [message for message in self.others if message.sid != sid]

    @staticmethod
    def encode(subject, body=b"", headers=(), reply=""):
        """headers: (name, value) pairs."""
        body = body.encode() if isinstance(body, str) else body
        if not headers:
            return f"PUB {subject} {reply} {len(body)}\r\n".encode() + body + b"\r\n"
        block = "NATS/1.0\r\n" + "".join(f"{name}: {value}\r\n" for name, value in headers) + "\r\n"
        block = block.encode()
        return (f"HPUB {subject} {reply} {len(block)} {len(block) + len(body)}\r\n".encode()
                + block + body + b"\r\n")

    def publish(self, subject, body=b"", headers=(), reply=""):
        self.send(self.encode(subject, body, headers, reply))

    def burst(self, messages):
        """Sends (subject, body, headers) triples in one write; returns the response bodies."""
        inbox = f"{self.inbox}.{self.sid + 1}"
        sid = self.subscribe(f"{inbox}.*")
        self.send(b"".join(self.encode(*message, f"{inbox}.{number}")
                           for number, message in enumerate(messages)))
        answers = {answer.subject: answer.data for answer in (self.next(sid) for _ in messages)}
        self.unsubscribe(sid)
        return [answers[f"{inbox}.{number}"] for number in range(len(messages))]

    def ask(self, subject, body=b"", headers=(), ending=""):
        """Sends a request and returns the subscription that receives its responses. ending: a
        suffix for the reply subject, for requests that encode data there."""
        reply = f"{self.inbox}.{self.sid + 1}"
        sid = self.subscribe(f"{reply}.>" if ending else reply)
        self.publish(subject, body, headers, reply + ending)
        return sid

    def read(self):
        """Returns the next message of any subscription."""
        try:
            return self.parse(*self.message())
        except TimeoutError:
            raise NoAnswer("no answer") from None

    def settle(self):
        """Sends PING and returns the unread messages that arrived before the PONG."""
        self.send(b"PING\r\n")
        while (line := self.spoken()) != b"PONG":
            self.others.append(self.parse(line, self.take(int(line.split()[-1]) + 2)[:-2]))
        others, self.others = self.others, []
        return others

    @staticmethod
    def parse(line, payload):
        words = line.decode().split(" ")
        size = int(words[-2]) if words[0] == "HMSG" else 0
        reply = words[3] if len(words) > 4 + (words[0] == "HMSG") else ""
        return Message(int(words[2]), words[1], reply, payload[:size], payload[size:])

    def next(self, sid):
        """Returns the next message of this subscription and queues those of others."""
        for i, message in enumerate(self.others):
            if message.sid == sid:
                return self.others.pop(i)
        while (message := self.read()).sid != sid:
            self.others.append(message)
        return message

    def request(self, subject, body=b"", headers=()):
        """Sends a request and returns the first response."""
        sid = self.ask(subject, body, headers)
        message = self.next(sid)
        self.unsubscribe(sid)
        return message

    def api(self, name, body=None):
        """Returns the response of $JS.API.<name> as a dict."""
        answer = self.request(f"$JS.API.{name}", b"" if body is None else json.dumps(body))
        return answer.json()

    def must(self, name, body=None):
        """Like api(), but fails the test on an error response."""
        answer = self.api(name, body)
        if "error" in answer:
            raise AssertionError(f"{name} {body}: {answer['error']}")
        return answer

    def forget_streams(self):
        while names := self.must("STREAM.NAMES")["streams"]:
            for name in names:
                self.must(f"STREAM.DELETE.{name}")

    def pull(self, stream, consumer, batch, expires_s=0.0):
        """Sends a pull request and reads until it ends; returns (messages, status)."""
        wanted = {"batch": batch, "no_wait": True}
        if expires_s:
            wanted = {"batch": batch, "expires": int(expires_s * 1e9)}
        sid = self.ask(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{consumer}", json.dumps(wanted))
        got, status = [], ""
        while len(got) < batch and not status:
            message = self.next(sid)
            status = message.status
            if not status:
                got.append(message)
        self.unsubscribe(sid)
        return got, status


class Original(leatd.Server):
    """A nats-server with JetStream, wrapped in the interface of leatd.Server."""

    ready_words = re.compile("Server is ready")

    def __init__(self, binary, folder=None, config=None):
        super().__init__(folder=folder, nats=True, config=config)
        self.binary = binary

    def command(self):
        command = [self.binary, "-a", "127.0.0.1", "-p", str(self.nats_port), "-js", "-sd",
                   str(self.data)]
        if not self.config:
            return command
        (self.folder / "nats.conf").write_text(self.config, encoding="utf-8")
        return command + ["-c", str(self.folder / "nats.conf")]


AUTHORIZER = """
kafka { authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
        allow.everyone.if.no.acl.found: true }
"""
IS_ORIGINAL = os.path.basename(leatd.BINARY or "") == "nats-server"


def server(nats_config=None, **options):
    """Returns the server under test: a leatd, or the nats-server that LEATD names. nats_config
    applies to both; config applies only to leatd."""
    if IS_ORIGINAL:
        return Original(leatd.BINARY, config=nats_config)
    if nats_config:
        options["config"] = nats_config + (options.get("config") or "")
    if os.environ.get("LEAT_TEST_ACLS"):
        options["config"] = (options.get("config") or "") + AUTHORIZER
    if (kind := os.environ.get("LEAT_TEST_CLUSTER")) in ("1", "distant"):
        front = importlib.import_module("lib.cluster.front")
        return (front.Distant if kind == "distant" else front.Front)(options.get("config") or "")
    return leatd.Server(nats=True, **options)


class StreamCase(case.ServerCase):
    """Shares one JetStream server among the tests of a class."""

    nats = True
    nats_config = None

    @classmethod
    def serve(cls, **options):
        options.pop("nats", None)
        cls.server = server(cls.nats_config, config=cls.config, memory=cls.memory, **options)
        try:
            cls.server.start()
        except BaseException:
            cls.server.close()
            raise

    def client(self, **options):
        client = Client(self.server.nats_port, **options)
        self.addCleanup(client.close)
        return client
