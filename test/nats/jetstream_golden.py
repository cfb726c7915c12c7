#!/usr/bin/env python3
"""Replays JetStream requests and expects the responses recorded from nats-server 2.15."""
# SPDX-License-Identifier: Apache-2.0
#
# jetstream_golden.txt holds the exchanges; its header describes the notation. To record the
# responses again from the server that LEATD names:
#   LEATD=.../nats-server PYTHONPATH=test test/nats/jetstream_golden.py --record [SECTION]
import pathlib
import re
import sys
import unittest

from lib import case
from lib import jetstream
from lib import leatd

FILE = pathlib.Path(__file__).with_suffix(".txt")
NEEDS_CLUSTER = re.compile(r'"err_code":(10010|10074)\b')  # only a single server refuses these
# On a cluster, a client's next message can overtake one that another node republishes.
AFTER_STORING = re.compile(r"after (\w+) has stored a message")
QUIET_S = 0.15  # when recording: the idle time after which no more responses are expected


class Exchange:
    """One request and its responses, as strings."""

    def __init__(self, line):
        self.line = line
        self.words = []
        self.listens = False
        self.request = ""
        self.headers = []
        self.answers = []


def parse(text):
    """Returns the file header and [(section name, [exchange, ...]), ...]."""
    head, _, rest = text.partition("\n== ")
    sections = []
    words = []
    for number, line in enumerate(("== " + rest).splitlines(), head.count("\n") + 2):
        mark, _, rest = line.partition(" ")
        if mark == "==":
            sections.append((rest, []))
        elif mark == "#":
            words.append(rest)
        elif mark in (">", "~"):
            exchange = Exchange(number)
            exchange.listens = mark == "~"
            exchange.words, words = words, []
            exchange.request = rest
            sections[-1][1].append(exchange)
        elif mark == "+":
            sections[-1][1][-1].headers.append(rest.split(": ", 1))
        elif mark == "<":
            sections[-1][1][-1].answers.append(line)
        elif mark in (":", "="):
            sections[-1][1][-1].answers[-1] += "\n" + line
        elif line:
            raise ValueError(f"{FILE.name}:{number}: {line}")
    return head, sections


class Talk:
    """Sends the requests of one section and formats the responses in the file's notation."""

    def __init__(self, client):
        self.client = client
        self.acks = {}  # "C.3": the ack subject of the third delivery of consumer C
        self.listening = {}  # subject: its subscription

    def send(self, exchange):
        """Sends the request and returns the subscription that receives the responses."""
        if stream := AFTER_STORING.fullmatch(" ".join(exchange.words)):
            case.eventually(lambda: self.client.must(f"STREAM.INFO.{stream[1]}")["state"]["bytes"],
                            jetstream.TIMEOUT_S)
        if exchange.listens:
            if exchange.request not in self.listening:
                self.listening[exchange.request] = self.client.subscribe(exchange.request)
            return self.listening[exchange.request]
        subject, _, body = exchange.request.partition(" ")
        if subject.startswith("@"):
            subject = self.acks[subject[1:]]
        return self.client.ask(subject, body, exchange.headers)

    def show(self, message):
        if message.reply.startswith("$JS.ACK."):
            words = message.reply.split(".")
            self.acks[f"{words[3]}.{words[6]}"] = message.reply
        return jetstream.show(message, self.client.inbox)

    def late(self):
        """Returns the unexpected responses that have arrived."""
        others = self.client.settle()
        kept = set(self.listening.values())
        self.client.others = [message for message in others if message.sid in kept]
        return [self.show(message) for message in others if message.sid not in kept]


class Golden(jetstream.StreamCase):
    maxDiff = None

    def play(self, exchange, talk):
        sid = talk.send(exchange)
        shown = []
        for _ in exchange.answers:
            try:
                shown.append(talk.show(talk.client.next(sid)))
            except jetstream.NoAnswer:
                shown.append("(silence)")
                break
        more = talk.late()
        self.assertEqual("\n".join(shown), "\n".join(exchange.answers),
                         f"line {exchange.line}: > {exchange.request}")
        self.assertEqual(more, [], f"line {exchange.line} or before: nothing more was expected")

    def test_same_answers(self):
        for name, exchanges in parse(FILE.read_text(encoding="utf-8"))[1]:
            talk = Talk(self.client())
            talk.client.forget_streams()
            for exchange in exchanges:
                if leatd.IS_FOUNDED and NEEDS_CLUSTER.search("".join(exchange.answers)):
                    continue
                with self.subTest(name, line=exchange.line):
                    self.play(exchange, talk)


def write(exchange):
    """Formats the exchange in the file's notation."""
    return "\n".join([*(f"# {line}" for line in exchange.words),
                      f"{'~' if exchange.listens else '>'} {exchange.request}",
                      *("+ " + ": ".join(header) for header in exchange.headers),
                      *exchange.answers])


def record_one(exchange, talk):
    sid = talk.send(exchange)
    expires = re.search(r'"expires":(\d+)', exchange.request)
    talk.client.socket.settimeout(QUIET_S + int(expires[1] if expires else 0) / 1e9)
    exchange.answers = []
    try:
        while True:
            exchange.answers.append(talk.show(talk.client.next(sid)))
    except jetstream.NoAnswer:
        pass
    if late := talk.late():
        print(f"line {exchange.line}: {late} belongs to an earlier request")


def record(words):
    """Records the server's responses for the sections whose name contains `words`."""
    head, sections = parse(FILE.read_text(encoding="utf-8"))
    server = jetstream.server()
    server.start()
    try:
        for name, exchanges in sections:
            if words not in name:
                continue
            with jetstream.Client(server.nats_port) as client:
                client.forget_streams()
                talk = Talk(client)
                for exchange in exchanges:
                    record_one(exchange, talk)
    finally:
        server.close()
    out = [head.strip()]
    for name, exchanges in sections:
        out += [f"== {name}", *map(write, exchanges)]
    FILE.write_text("\n\n".join(out) + "\n", encoding="utf-8")


if __name__ == "__main__":
    if sys.argv[1:2] == ["--record"]:
        record(" ".join(sys.argv[2:]))
    else:
        unittest.main()
