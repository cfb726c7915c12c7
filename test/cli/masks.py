"""leat mask, and the check of masks in leat doctor."""
# SPDX-License-Identifier: Apache-2.0
import gzip
import hmac
import json
import shlex
import unittest

import confluent_kafka

from lib import case
from lib import command
from lib import masked

CARD = "4111111111111111"
EMAIL = "zoe@example.org"
IBAN = "DE89370400440532013000"
PHONE = "+49 30 12345678"


class MasksTest(masked.MaskedCase):
    def read(self, topic, *args, code=command.OK):
        return self.leat("consume", topic, "--exit", *args, user="ana", code=code).out

    def test_life_of_a_mask(self):
        self.leat("topic", "create", "pay")
        self.addCleanup(self.leat, "topic", "delete", "pay", "--yes")
        self.leat("produce", "pay", json.dumps({"card": CARD, "email": EMAIL, "n": 1}))
        rules = ["card=last:4", "email=hash"]
        self.leat("mask", "create", "support", "--topic", "pay", *rules, "--others", "keep")
        self.leat("mask", "create", "support", "pay", "n=null", code=command.FAILED)
        why = self.leat_json("mask", "why", "ana", "pay", code=command.FAILED)
        self.assertEqual(why["access"], "refused")
        self.leat("mask", "allow", "support", "User:ana")
        why = self.leat_json("mask", "why", "ana", "pay")
        self.assertEqual((why["access"], why["mask"]), ("masked", "support"))
        digest = hmac.new(masked.HASH_KEY.encode(), EMAIL.encode(), "sha256").hexdigest()
        self.assertEqual(json.loads(self.read("pay")),
                         {"card": "****1111", "email": digest[:32], "n": 1})
        (row,) = (row for row in self.leat_json("mask", "list") if row["name"] == "support")
        rules.append("key=null")
        self.assertEqual((row["topic"], row["users"], row["rules"]), ("pay", ["ana"], rules))
        self.assertEqual(self.leat_json("mask", "test", "support")["rules"],
                         [{"rule": rule, "matched": 1} for rule in rules])

        self.leat("mask", "create", "support", "pay", "--replace", "--unchecked", "N=keep")
        self.assertEqual(set(json.loads(self.read("pay")).values()), {None})
        self.assertIn("'N=keep' matched no record",
                      self.leat("mask", "test", "support", "pay", code=command.FAILED).err)

        self.assertIn("no masked user also has READ", self.leat("doctor").out)
        self.leat("acl", "allow", "ana", "read", "pay")
        self.assertRegex(self.leat("doctor", code=command.FAILED).out,
                         "problem +mask support: .*ana")
        self.leat("acl", "delete", "ana", "read", "pay", "--yes")

        self.leat("mask", "revoke", "support", "ana", user="ana", code=command.DENIED)
        self.leat("mask", "revoke", "support", "ana")
        self.read("pay", code=command.DENIED)
        self.leat("mask", "delete", "support", code=command.USAGE)
        self.leat("mask", "delete", "support", "--yes")
        self.leat("mask", "delete", "support", "--yes", code=command.NOT_FOUND)

    def test_a_rule_that_misses_a_renamed_field_is_reported(self):
        self.leat("topic", "create", "renamed")
        self.addCleanup(self.leat, "topic", "delete", "renamed", "--yes")
        self.leat("produce", "renamed", '{"pan":"1","pin":"2"}', '{"card":"1","pin":"2"}')
        self.leat("mask", "create", "renamed", "renamed", "card=null", "pin=null")
        self.addCleanup(self.leat, "mask", "delete", "renamed", "--yes")
        notes = self.leat("mask", "test", "renamed").err
        self.assertIn("'card=null' matched only 1 of 2 records", notes)
        self.assertNotIn("pin=null", notes)

    def create(self, topic, *args, code=command.OK):
        """Returns what ana reads through the new mask, or the reason for its refusal."""
        done = self.leat("mask", "create", topic, topic, "--replace", *args, code=code)
        if code:
            return done.err
        self.leat("mask", "allow", topic, "ana")
        return self.read(topic, "-q", "-f", "%k|%h|%v\\n")

    def test_a_new_mask_fails_closed(self):
        self.leat("topic", "create", "users", "-c", "cleanup.policy=compact")
        self.addCleanup(self.leat, "topic", "delete", "users", "--yes")
        self.addCleanup(self.leat, "mask", "delete", "users", "--yes")
        row = {"id": 1, "email": EMAIL}
        self.leat("produce", "users", "-k", EMAIL, "-H", f"to={EMAIL}",
                  json.dumps({"before": row, "after": row}, separators=(",", ":")))
        digest = hmac.new(masked.HASH_KEY.encode(), EMAIL.encode(), "sha256").hexdigest()[:32]
        for args in ["emial=null", "--others", "keep"], ["id=keep"], ["header:from=hash"]:
            self.assertIn(f"'{args[0]}' matches none of the 1 newest",
                          self.create("users", *args, code=command.USAGE))
        self.assertEqual(self.create("users", "after.id=keep"),
                         digest + '||{"before":null,"after":{"id":1,"email":null}}\n')
        for args in ["email=null"], ["after.email=null"], ["before.email=null", "--unchecked"]:
            self.assertEqual(
                self.create("users", *args, "header:to=const:x", "--others", "keep"), digest +
                '|to=x|{"before":{"id":1,"email":null},"after":{"id":1,"email":null}}\n')
        self.assertIn(EMAIL, self.create("users", "key=keep"))

    def test_mistakes(self):
        for args, words in ((["t", "card=last"], "the method must be"),
                            (["card=null"], "expected a topic"),
                            (["t", "--others", "keep"], "hides nothing"),
                            (["t", "a=null", "--others", "keep"], "none of the 0 newest"),
                            (["t", "a=null", "--others", "hide"], "others must be")):
            self.assertIn(words, self.leat("mask", "create", "m", *args, code=command.USAGE).err)
        self.assertIn("nowhere", self.leat("mask", "scan", "nowhere", code=command.USAGE).err)

    def scan_and_paste(self, topic):
        """Returns the findings, after checking that the suggested command hides them all."""
        done = self.leat("mask", "scan", topic, "--json", code=command.FAILED)
        _, *args = shlex.split(done.err.splitlines()[-1].replace("NAME", topic))
        self.leat(*args)
        self.leat("mask", "allow", topic, "ana")
        again = self.leat_json("mask", "scan", topic)
        self.assertEqual({tuple(row["hidden_by"]) for row in again}, {(topic,)})
        seen = self.read(topic, "--json")
        self.assertTrue(seen)
        for secret in CARD, EMAIL, IBAN, PHONE:
            self.assertNotIn(secret, done.out + done.err + seen)
        return {(row["path"], row["in"], *row["kinds"]) for row in json.loads(done.out)}

    def test_scan(self):
        self.leat("topic", "create", "leaky", "plain", "local", "typed", "clean")
        value = {"key": int(CARD), "it's a.b": [{"note": f"call {PHONE}"}], "time": 1700000000004,
                 "by": {EMAIL: {"iban": IBAN}, "other": {"iban": IBAN}}}
        self.leat("produce", "leaky", "-k", EMAIL, "-H", f"X-Card={CARD}", json.dumps(value))
        self.assertEqual(self.scan_and_paste("leaky"), {
            ("$.key", "value", "card"), ('"it\'s a.b"[].note', "value", "phone"),
            ("by", "names", "email"), ("by.*.iban", "value", "iban"), ("key", "key", "email"),
            ("header:x-card", "header", "card")})

        self.leat("produce", "plain", "-H", f"{EMAIL}=1", f"paid with {CARD} today")
        self.assertEqual(self.scan_and_paste("plain"),
                         {("$", "value", "card"), ("header:*", "names", "email")})

        local = "0301234567"
        self.leat("produce", "local", json.dumps(
            {"phones": [{"number": local}], "Tel": local, "by_phone": {local: {"to": EMAIL}}}))
        self.assertEqual(self.scan_and_paste("local"), {
            ("phones[].number", "value", "phone"), ("Tel", "value", "phone"),
            ("by_phone", "names", "phone"), ("by_phone.*.to", "value", "email")})

        schema = self.folder / "typed.proto"
        schema.write_text('syntax = "proto3"; message M { repeated string to = 1; }')
        self.leat("schema", "create", "typed-value", str(schema))
        self.leat("produce", "typed", "--schema", "typed-value", json.dumps({"to": [EMAIL]}))
        self.assertEqual(self.scan_and_paste("typed"), {("to[]", "value", "email")})

        self.leat("produce", "clean", '{"id": 1}')
        self.assertEqual(self.leat_json("mask", "scan", "clean"), [])
        self.leat("mask", "create", "loose", "--prefix", "lea", "$.key=last:12", "key=keep",
                  "--others", "keep")
        rows = [row for row in json.loads(self.leat("mask", "scan", "--json").out)
                if row["topic"] == "leaky"]
        self.assertEqual([row["shown_by"] for row in rows], [["loose"]] * 6)

    def test_a_compressed_value_is_not_called_clean(self):
        self.leat("topic", "create", "packed")
        self.addCleanup(self.leat, "topic", "delete", "packed", "--yes")
        producer = confluent_kafka.Producer({"bootstrap.servers": self.kafka,
                                             **self.login("admin")})
        producer.produce("packed", gzip.compress(EMAIL.encode() * 9, mtime=0))
        self.assertEqual(producer.flush(60 * case.SLOWER), 0)
        self.assertIn("compressed values that were not searched (1)",
                      self.leat("mask", "scan", "packed", code=command.FAILED).err)


class LargeBatchTest(masked.MaskedCase):
    settings = "memory: 32mib"

    def test_a_batch_that_needs_more_than_all_memory_is_read(self):
        self.leat("topic", "create", "large")
        self.mask("large", "card=null")
        producer = confluent_kafka.Producer(case.connect(self.kafka) | self.login("admin") | {
            "compression.type": "zstd", "message.max.bytes": 16 << 20})
        producer.produce("large", json.dumps({"card": "4" * (9 << 20), "n": 1}), partition=0)
        self.assertEqual(producer.flush(30 * case.SLOWER), 0)
        found = self.leat("consume", "large", "--exit", "--quiet", user="ana").out
        self.assertEqual(json.loads(found), {"card": None, "n": 1})


if __name__ == "__main__":
    unittest.main()
