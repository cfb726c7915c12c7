#!/usr/bin/env python3
"""Runs random operations on a stream and its consumers, and checks each against a model."""
# SPDX-License-Identifier: Apache-2.0
#
# The model is lib/nats_cases/jetstream_reference.py.
# A game is one stream and about 60 steps. A failing game is
# shrunk to the steps that matter. To run thousands of games:
#   LEAT_GAMES=5000 LEATD=build/dev/leatd PYTHONPATH=test test/nats/jetstream_model.py
# LEAT_SEED=<n> starts with that game; LEATD=.../nats-server tests the original.
import base64
import json
import os
import random
import time
import unittest

from lib import case
from lib import jetstream
from lib.nats_cases import jetstream_reference as reference
from lib.seed import SEED

GAMES = int(os.environ.get("LEAT_GAMES", "12")) // case.SLOWER or 1
STEPS = 60
FAULTS_SHOWN = 4
SILENCE_S = 3 * case.SLOWER
SHORTEN_S = 60  # time limit for shrinking one game
SOON_S = 1 * case.SLOWER
SUBJECTS = ("s.a", "s.b", "s.c.d", "s.c.e")
FILTERS = ("s.a", "s.b", "s.*", "s.c.*", "s.>")
HOUR_NS = 3600 * 10**9
SHORT_NS = 30 * 10**6  # ack wait of consumer T
SHARES = {"C": "s.a", "D": "s.b", "T": "s.c.>"}  # consumer filters on a work queue


class Difference(AssertionError):
    """The server's behaviour differs from the model's."""


class Maker:
    """Generates steps: names of Game methods, with arguments that are valid in any state."""

    def __init__(self, seed):
        self.dice = random.Random(seed)
        self.retention = self.dice.choice(("limits", "limits", "interest", "workqueue"))
        self.fixed = {"name": "S", "subjects": ["s.>"], "retention": self.retention} | self.some(
            0.2, storage=["memory"], deny_delete=[True], deny_purge=[True], first_seq=[1, 9],
            max_msg_size=[90])
        if "deny_purge" not in self.fixed and self.dice.random() < 0.5:
            self.fixed["allow_rollup_hdrs"] = True

    def steps(self):
        kinds = {self.publish: 30, self.pull: 20, self.acknowledge: 24, self.refuse_later: 2,
                 self.pull_timed: 3, self.delete_message: 4, self.purge: 3, self.update_stream: 3,
                 self.create_consumer: 6, self.update_consumer: 2, self.delete_consumer: 1,
                 self.read: 2, self.restart: 1}
        made = self.dice.choices(list(kinds), list(kinds.values()), k=STEPS)
        return [("create_stream", self.stream_config()), self.create_consumer(),
                *(make() for make in made), ("read",)]

    def some(self, chance, **fields):
        """Returns a random subset of the fields, each with a random value from its list."""
        return {name: self.dice.choice(values) for name, values in fields.items()
                if self.dice.random() < chance}

    def stream_config(self):
        config = self.fixed | self.some(
            0.3, max_msgs=[1, 3, 8], max_bytes=[100, 250, 600], max_msgs_per_subject=[1, 2, 3],
            discard=["new"])
        if config.get("discard") and "max_msgs_per_subject" in config:
            config |= self.some(0.5, discard_new_per_subject=[True])
        return config

    def update_stream(self):
        return ("update_stream", self.stream_config())

    def create_consumer(self):
        name = self.dice.choice("CCCDDT")
        config = {"durable_name": name, "ack_policy": "explicit", "ack_wait": HOUR_NS}
        if self.retention == "workqueue":
            config["filter_subject"] = SHARES[name]
        else:
            config |= self.some(0.4, ack_policy=["all", "none"]) | self.some(
                0.5, filter_subject=FILTERS)
            if "filter_subject" not in config:
                config |= self.some(0.2, filter_subjects=[["s.a", "s.c.>"], ["s.a", "s.b"]])
        if self.retention == "limits":
            config |= self.some(0.5, deliver_policy=["last", "new", "last_per_subject",
                                                     "by_start_sequence"])
        if config.get("deliver_policy") == "by_start_sequence":
            config["opt_start_seq"] = self.dice.randrange(1, 12)
        if config.get("deliver_policy") == "last_per_subject" and "filter_subjects" not in config:
            config.setdefault("filter_subject", "s.>")
        if config["ack_policy"] != "none":
            config |= self.some(0.3, max_ack_pending=[1, 2, 4])
        if name == "T":
            config |= {"ack_policy": "explicit", "ack_wait": SHORT_NS}
            config |= self.some(0.3, backoff=[[SHORT_NS, 2 * SHORT_NS]])
        else:
            config |= self.some(0.3, max_deliver=[1, 2, 3])
        return ("create_consumer", name, config)

    def update_consumer(self):
        changes = self.some(0.6, max_ack_pending=[1, 3, 1000], max_deliver=[-1, 1, 2, 4])
        if self.retention != "workqueue":
            changes |= self.some(0.3, filter_subject=FILTERS)
        return ("update_consumer", self.dice.choice("CD"), changes)

    def delete_consumer(self):
        return ("delete_consumer", self.dice.choice("CDT"))

    def publish(self):
        """Publishes several messages at once; the server batches those received in one turn."""
        return ("publish", [self.message() for _ in range(self.dice.choice((1, 1, 2, 5)))])

    def message(self):
        """Numbers in the headers are offsets from the correct value."""
        wrong = self.dice.choice((0, 0, 0, 1))
        headers = self.some(0.05, **{
            "Nats-Expected-Stream": ["S", "S", "T"], "Nats-Expected-Last-Sequence": [wrong],
            "Nats-Expected-Last-Subject-Sequence": [wrong], "Nats-Expected-Last-Msg-Id": [wrong],
            "Nats-Rollup": ["sub", "sub", "all"], "Color": ["red"]})
        headers |= self.some(0.2, **{"Nats-Msg-Id": "123456"})
        return (self.dice.choice(SUBJECTS), headers, "x" * self.dice.choice((0, 1, 10, 10, 60)))

    def pull(self):
        return ("pull", self.dice.choice("CCD"), self.dice.choice((1, 1, 2, 5, 20)))

    def pull_timed(self):
        return ("pull_timed", self.dice.choice((1, 2, 4)))

    def acknowledge(self):
        """Usually acknowledges a recent delivery."""
        what = self.dice.choice(("", "+ACK", "+ACK", "+ACK", "-NAK", "-NAK", "+WPI", "+TERM why",
                                 '+NXT {"batch":2,"no_wait":true}'))
        back = self.dice.choice((1, 1, 2, 3, 5, 9))
        return ("acknowledge", self.dice.choice("CCCDDT"), back, what, self.dice.random() < 0.5)

    def refuse_later(self):
        return ("refuse_later", self.dice.choice("CD"))

    def delete_message(self):
        return ("delete_message", self.dice.random())

    def purge(self):
        body = self.some(0.5, filter=FILTERS)
        return ("purge", body | self.dice.choice(({}, {"keep": 1}, {"keep": 2}, {"seq": 0.5})))

    def read(self):
        return ("read",)

    def restart(self):
        return ("restart",)


def wanted_part(wanted, found):
    """Returns the part of a response that the model predicts; omitted fields count as empty."""
    if isinstance(wanted, dict):
        return {name: wanted_part(value, (found or {}).get(name)) for name, value in wanted.items()}
    return None if wanted is None else found or type(wanted)()


class Game:
    """Applies steps to a server and to the model, and compares the results."""

    def __init__(self, server):
        self.server = server
        self.is_original = isinstance(server, jetstream.Original)
        self.client = jetstream.Client(server.nats_port, timeout_s=SILENCE_S)
        self.client.forget_streams()
        self.stream = None
        self.deliveries = {}  # consumer: [(ack subject, Delivery), ...]
        self.waited = set()  # consumers whose position depends on timing
        self.sent_s = {}  # sequence: time of the pull for its last delivery to T
        self.is_early = False  # an unconfirmed ack may be in flight

    def close(self):
        self.client.close()

    def play(self, steps):
        for step in steps:
            kind, *arguments = step
            if self.stream or kind == "create_stream":
                getattr(self, kind)(*arguments)
                if self.is_original and self.stream.is_unlike_original:
                    return
                self.compare_infos()

    def expect(self, what, wanted, found):
        found = wanted_part(wanted, found)
        if wanted != found:
            raise Difference(f"{what}\n  is     {found}\n  not    {wanted}")

    def ask_all(self, requests):
        """Pipelines the (name, body) API requests and returns their responses."""
        sids = [self.client.ask(f"$JS.API.{name}", json.dumps(body) if body else b"")
                for name, body in requests]
        answers = [self.client.next(sid).json() for sid in sids]
        for sid in sids:
            self.client.unsubscribe(sid)
        return answers

    def compare_infos(self):
        """Retries, because nats-server confirms some acks before it has applied them."""
        deadline = time.monotonic() + (SOON_S if self.is_original or self.is_early else 0)
        self.is_early = False
        while True:
            try:
                return self.compare_infos_now()
            except Difference:
                if time.monotonic() > deadline:
                    raise

    def compare_infos_now(self):
        consumers = self.stream.consumers
        info, *others = self.ask_all(
            [("STREAM.INFO.S", {"deleted_details": True, "subjects_filter": ">"}),
             *((f"CONSUMER.INFO.S.{name}", None) for name in consumers)])
        self.expect("the stream", self.stream.info(), info.get("state"))
        for (name, consumer), found in zip(consumers.items(), others):
            wanted = consumer.info()
            if self.is_original and name == "T":
                del wanted["ack_floor"]  # depends on the order in which deliveries timed out
            self.expect(f"consumer {name}", wanted, found)

    # --- steps on the stream ---

    def is_made(self, config):
        answer = self.client.api("STREAM.CREATE.S", config)
        if "error" not in answer and answer["state"]["messages"] > 0:
            self.client.must("STREAM.DELETE.S")
            return False
        return "error" not in answer

    def create_stream(self, config):
        if self.is_original:  # nats-server may still be deleting the previous stream
            case.eventually(lambda: self.is_made(config), SILENCE_S)
        self.client.must("STREAM.CREATE.S", config)
        self.stream = reference.Stream(config)

    def update_stream(self, config):
        self.client.must("STREAM.UPDATE.S", config)
        self.stream.update(config)

    def real_headers(self, subject, headers):
        stream = self.stream
        right = {"Nats-Expected-Last-Sequence": stream.last,
                 "Nats-Expected-Last-Subject-Sequence": max(stream.matching(subject), default=0)}
        real = {name: str(right[name] + value) if name in right else value
                for name, value in headers.items()}
        if "Nats-Expected-Last-Msg-Id" in real:
            wrong = real.pop("Nats-Expected-Last-Msg-Id")
            if stream.last_id is not None:
                real["Nats-Expected-Last-Msg-Id"] = "wrong" if wrong else stream.last_id or "none"
        return tuple(real.items())

    def publish(self, messages):
        messages = [reference.Message(subject, self.real_headers(subject, headers), data)
                    for subject, headers, data in messages]
        sids = [self.client.ask(message.subject, message.data, message.headers)
                for message in messages]
        for message, sid in zip(messages, sids):
            answer = self.client.next(sid).json()
            answer["error"] = answer.get("error", {}).get("err_code")
            self.client.unsubscribe(sid)
            wanted = self.stream.publish(message, "duplicate" in answer)
            self.expect(f"answer to {message}", {"error": 0, "duplicate": False} | wanted, answer)

    def delete_message(self, part):
        """Deletes an existing message, or tries the next unused sequence."""
        seqs = [*self.stream.messages, self.stream.last + 1]
        seq = seqs[int(part * len(seqs))]
        answer = self.client.api("STREAM.MSG.DELETE.S", {"seq": seq})
        is_done = seq in self.stream.messages and "deny_delete" not in self.stream.config
        self.expect(f"deletion of {seq}", {"success": is_done}, answer)
        if is_done:
            self.stream.remove([seq])

    def purge(self, body):
        if "seq" in body:
            body = body | {"seq": int(body["seq"] * (self.stream.last + 1)) + 1}
        answer = self.client.api("STREAM.PURGE.S", body or None)
        if "deny_purge" in self.stream.config:
            self.expect("purge", {"success": False}, answer)
            return
        seqs = self.stream.to_purge(body)
        self.expect(f"purge {body}", {"success": True, "purged": len(seqs)}, answer)
        self.stream.purge(seqs, body.get("filter", ">"))

    def read(self):
        """Gets every sequence, and the last message of every subject."""
        stream = self.stream
        seqs = range(1, stream.last + 2)
        answers = self.ask_all([("STREAM.MSG.GET.S", {"seq": seq}) for seq in seqs] +
                               [("STREAM.MSG.GET.S", {"last_by_subj": name}) for name in SUBJECTS])
        last = [max(stream.matching(name), default=0) for name in SUBJECTS]
        for seq, answer in zip([*seqs, *last], answers):
            message = stream.messages.get(seq)
            found = answer.get("message", {})
            data = base64.b64decode(found.get("data", "")).decode()
            headers = base64.b64decode(found.get("hdrs", "")).decode()
            self.expect(f"message {seq}", {
                "seq": seq, "subject": message.subject, "data": message.data,
                "size": message.headers_size or 0,
            } if message else {"seq": 0}, found | {"data": data, "size": len(headers)})

    def restart(self):
        if self.is_original or self.stream.config.get("storage") == "memory":
            return  # nats-server loses pending redeliveries
        self.client.close()
        self.server.restart()
        self.client = jetstream.Client(self.server.nats_port, timeout_s=SILENCE_S)
        self.stream.restarted()
        self.read()

    # --- steps on consumers ---

    def create_consumer(self, name, config):
        if name in self.stream.consumers:
            return
        self.client.must(f"CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": config})
        self.stream.consumers[name] = reference.Consumer(self.stream, config)
        self.deliveries[name] = []

    def update_consumer(self, name, changes):
        consumer = self.stream.consumers.get(name)
        if not consumer or consumer.ack == "none":
            return
        if consumer.heads_until or "filter_subjects" in consumer.config or name in self.waited:
            changes = {key: value for key, value in changes.items() if key != "filter_subject"}
        config = consumer.config | changes
        self.client.must(f"CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": config})
        consumer.configure(config)
        self.stream.release_all()

    def delete_consumer(self, name):
        if name in self.stream.consumers:
            self.client.must(f"CONSUMER.DELETE.S.{name}")
            del self.stream.consumers[name]
            self.stream.release_all()

    def note(self, name, message):
        """Records a delivered message and returns it as the model's Delivery."""
        words = message.reply.split(".")
        if words[:2] != ["$JS", "ACK"]:
            raise Difference(f"consumer {name} delivers {message}")
        delivery = reference.Delivery(int(words[5]), int(words[4]), int(words[6]), int(words[8]))
        self.deliveries[name].append((message.reply, delivery))
        return delivery

    def pull(self, name, batch):
        if name in self.stream.consumers:
            sid = self.client.ask(f"$JS.API.CONSUMER.MSG.NEXT.S.{name}",
                                  json.dumps({"batch": batch, "no_wait": True}))
            self.take(name, sid, batch)

    def take(self, name, sid, batch):
        """Checks the responses to a no_wait pull request."""
        consumer, count = self.stream.consumers[name], 0
        has_any = bool(consumer.again or consumer.wanted())
        while has_any and count < batch and self.take_one(name, sid):
            count += 1
        is_over = count == batch
        if not is_over and (consumer.has_room() or not has_any):
            self.expect(f"status of {name}", "404 No Messages", self.client.next(sid).status)
            is_over = True
        if not is_over:
            self.waiting(name)  # ensures the server has the request before the UNSUB
        self.client.unsubscribe(sid)
        # An unfinished request waits for acks until its reply subject has no subscriber.
        if not is_over and not case.within(lambda: self.waiting(name) == 0, SOON_S):
            raise Difference(f"{self.waiting(name)} requests of {name} wait without a client")

    def take_one(self, name, sid):
        """Checks one delivery; returns False if the model has no message to deliver."""
        messages = dict(self.stream.messages)
        wanted = self.stream.consumers[name].deliver()
        if not wanted:
            return False
        found, message = self.client.next(sid), messages[wanted.seq]
        self.expect(f"delivery of {name}", wanted._asdict(), self.note(name, found)._asdict())
        self.expect(f"message {wanted.seq}", (message.subject, message.data.encode()),
                    (found.subject, found.data))
        return True

    def waiting(self, name):
        return self.client.must(f"CONSUMER.INFO.S.{name}")["num_waiting"]

    def pull_timed(self, count):
        """T redelivers messages whose ack wait expired; the model checks each delivery."""
        consumer = self.stream.consumers.get("T")
        for _ in range(count):
            if not consumer or not (consumer.pending or consumer.wanted()):
                return
            asked_s = time.monotonic()
            message = self.client.request("$JS.API.CONSUMER.MSG.NEXT.S.T", "1")
            found = self.note("T", message)
            known = consumer.pending.get(found.seq)
            if known:
                self.expect("number of deliveries", known.count + 1, found.count)
                if not self.may_be_due(known):
                    raise Difference(f"{found} came again too early")
            else:
                can = consumer.wanted()[:1] if consumer.has_room() else []
                self.expect("what T may deliver", can, [found.seq])
            self.sent_s[found.seq] = asked_s
            self.expect("delivery of T", consumer.send(found.seq)._asdict(), found._asdict())

    def may_be_due(self, known):
        """Returns whether T's ack wait for a delivery may have expired."""
        waits = self.stream.consumers["T"].config.get("backoff", [SHORT_NS])
        waited_s = time.monotonic() - self.sent_s[known.seq] + 0.002
        return waited_s >= waits[min(known.count, len(waits)) - 1] / 1e9

    def acknowledge(self, name, back, what, is_answered):
        """back: 1 for the last delivery, 2 for the one before it, and so on."""
        consumer, deliveries = self.stream.consumers.get(name), self.deliveries.get(name)
        is_next = what.startswith("+NXT")
        if not consumer or consumer.ack == "none" or not deliveries or (name == "T" and is_next):
            return
        subject, delivery = deliveries[-min(back, len(deliveries))]
        began_s = time.monotonic()
        sid = self.client.ask(subject, what) if is_answered or is_next else None
        if not sid:
            self.client.publish(subject, what)
            self.is_early = True
        if what == "-NAK":
            consumer.refuse(delivery)
        elif what != "+WPI":
            consumer.acknowledge(delivery)
        if is_next:
            self.take(name, sid, 2)
        elif is_answered:
            self.expect("answer to an acknowledgement", b"", self.client.next(sid).data)
            self.client.unsubscribe(sid)
        known = consumer.pending.get(delivery.seq)
        if name == "T" and known and what == "-NAK":
            self.sent_s[delivery.seq] = -1
        elif name == "T" and known and is_answered and not self.may_be_due(known):
            self.sent_s[delivery.seq] = began_s  # +WPI arrived in time

    def refuse_later(self, name):
        """Sends -NAK with a delay, but only if no other delivery can come first."""
        consumer = self.stream.consumers.get(name)
        if not consumer or consumer.again or (consumer.has_room() and consumer.wanted()):
            return
        known = [(subject, delivery) for subject, delivery in self.deliveries[name]
                 if consumer.may_refuse(delivery) and not consumer.is_last(delivery.seq)]
        if not known:
            return
        subject, delivery = known[0]
        self.waited.add(name)
        self.client.publish(subject, '-NAK {"delay": 1000000}')
        message = self.client.request(f"$JS.API.CONSUMER.MSG.NEXT.S.{name}", "1")
        self.expect(f"delivery of {name}", consumer.send(delivery.seq)._asdict(),
                    self.note(name, message)._asdict())


class Model(jetstream.StreamCase):
    def difference(self, steps):
        """Plays the steps; returns the first difference from the model, or None."""
        if not self.server.is_alive():
            self.server.start()
        game = Game(self.server)
        try:
            game.play(steps)
        except (AssertionError, OSError) as fault:
            return f"{type(fault).__name__}: {fault}"
        finally:
            game.close()
        return None

    def shorten(self, steps, found):
        """Removes the steps that are not needed to reproduce the difference."""
        size, until = len(steps) // 2, time.monotonic() + SHORTEN_S
        while size and time.monotonic() < until:
            end = len(steps)
            while end > 1:
                start = max(1, end - size)
                fewer = steps[:start] + steps[end:]
                if again := self.difference(fewer):
                    steps, found = fewer, again
                end = start
            size //= 2
        return steps, found

    def test_games(self):
        print(f"LEAT_SEED={SEED}", flush=True)
        faults = 0
        for seed in range(SEED, SEED + GAMES):
            steps = Maker(seed).steps()
            found = self.difference(steps)
            if not found:
                continue
            print(f"LEAT_SEED={seed}: {found}", flush=True)
            shorter, found = self.shorten(steps, found)
            with self.subTest(LEAT_SEED=seed):
                self.fail("\n".join([found, *map(str, shorter)]))
            faults += 1
            if faults == FAULTS_SHOWN:
                break


if __name__ == "__main__":
    unittest.main()
