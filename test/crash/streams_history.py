"""Proves that the checker of JetStream histories detects each kind of violation."""
# SPDX-License-Identifier: Apache-2.0
import unittest

from lib import streams_history


def event(op, stream, seq=0, value=None, **fields):
    return {"op": op, "stream": stream, "seq": seq, **({"value": value} if value else {}), **fields}


VALID = [
    event("publish", "LOG", 1, "a"), event("publish", "LOG", 2, "b"),
    event("deliver", "LOG", 1, "a"), event("ack", "LOG", 1),
    event("may_delete", "LOG", 2), event("delete", "LOG", 2),
    event("scan", "LOG", 1, "a"), event("scanned", "LOG"),
    event("publish", "QUEUE", 1, "a"), event("deliver", "QUEUE", 1, "a"), event("ack", "QUEUE", 1),
    event("scanned", "QUEUE"),
    event("publish", "KV_B", 1, "a", key="k"), event("get_key", "KV_B", 1, "a", key="k"),
    event("publish", "KV_B", 3, "b", key="k", expected=1),
    event("scan", "KV_B", 3, "b"), event("scanned", "KV_B"),
]
VIOLATIONS = [
    ("is lost", event("get", "LOG", 1)),
    ("is lost", event("scanned", "LOG")),
    ("replaced", event("get", "LOG", 1, "c")),
    ("stored twice", event("deliver", "LOG", 3, "a")),
    ("before an earlier one", event("publish", "KV_B", 2, "c", key="other")),
    ("undone", event("get", "LOG", 2, "b")),
    ("undone", event("scan", "QUEUE", 1, "a")),
    ("after its double acknowledgement", event("deliver", "LOG", 1, "a")),
    ("never delivered", event("publish", "QUEUE", 2, "b")),
    ("stale", event("get_key", "KV_B", 1, "a", key="k")),
    ("stale", event("get_key", "KV_B", key="k")),
    ("compare-and-set", event("publish", "KV_B", 4, "c", key="k", expected=1)),
    ("compare-and-set", event("get_key", "KV_B", 2, key="k")),
    ("replicas differ", event("scanned", "KV_B")),
]


def judge(events):
    return streams_history.judge([{"sent": 2 * i + 1, "done": 2 * i + 2, **each}
                                  for i, each in enumerate(events)])


class CheckerTest(unittest.TestCase):
    def test_accepts_a_valid_history(self):
        self.assertEqual(judge(VALID), [])

    def test_accepts_old_results_of_concurrent_requests(self):
        for late in event("get", "LOG", 2, "b"), event("get_key", "KV_B", 1, "a", key="k"):
            self.assertEqual(judge([*VALID, {**late, "sent": 5}]), [])

    def test_detects_each_violation(self):
        for words, wrong in VIOLATIONS:
            with self.subTest(wrong):
                self.assertIn(words, "\n".join(judge([*VALID, wrong])))


if __name__ == "__main__":
    unittest.main()
