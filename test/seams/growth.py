"""Compares the CPU time of every workload beside 30 and 300 unrelated objects of each kind."""
# SPDX-License-Identifier: Apache-2.0
import ctypes
import json
import time
import unittest

from lib import measure
from lib.seams import capabilities
from lib.seams import contexts

FEW, MANY = 30, 300
FACTOR_MAX = 2


def add_unrelated(site, count):
    """Topics, groups, users, ACLs, subscriptions, streams and consumers that no workload uses."""
    names = [f"unrelated-{number}" for number in range(count)]
    answer = site.kafka.ask("CreateTopics", timeout_ms=int(site.timeout_s * 1000), topics=[
        {"name": f"topic-{name}", "num_partitions": 1, "replication_factor": 1} for name in names])
    capabilities.expect.assertEqual({topic["error_code"] for topic in answer["topics"]}, {0})
    users = site.kafka.ask("AlterUserScramCredentials", upsertions=[
        {"name": name, "mechanism": 1, "iterations": 4096, "salt": b"salt",
         "salted_password": bytes(32)} for name in names])
    acls = site.kafka.ask("CreateAcls", creations=[
        {"resource_type": 2, "resource_name": f"guarded-{name}", "resource_pattern_type": 3,
         "principal": f"User:{name}", "host": "*", "operation": 3, "permission_type": 3}
        for name in names])
    capabilities.expect.assertEqual(
        {each["error_code"] for each in users["results"] + acls["results"]}, {0})
    for name in names:
        capabilities.Groups().commit(site, name, 1)
        site.nats.subscribe(f"subscribed.{name}.*")
    for request, body in (
            ("STREAM.CREATE.%s", lambda name: {"name": name}),
            ("CONSUMER.CREATE.%s.c", lambda name: {"stream_name": name, "config": {
                "durable_name": "c", "ack_policy": "explicit"}})):
        for at in range(0, count, FEW):
            for sid in [site.nats.ask("$JS.API." + request % name, json.dumps(body(name)))
                        for name in names[at:at + FEW]]:
                capabilities.expect.assertNotIn("error", site.nats.next(sid).json())


def cost_ns(server, site, capability):
    """Returns the CPU time that all server threads spend on a workload, excluding waits."""
    clock = ctypes.c_int()
    assert ctypes.CDLL(None).clock_getcpuclockid(server.process.pid, ctypes.byref(clock)) == 0
    before = time.clock_gettime_ns(clock.value)
    capability.check(site)
    capability.use(site)
    return time.clock_gettime_ns(clock.value) - before


class GrowthTest(contexts.ContextCase):
    def grown(self, count):
        server = self.server().start()
        self.each(server, "write", of=capabilities.WITH_USERS)
        site = self.enterContext(server.site())
        add_unrelated(site, count)
        return server, site

    def test_growth(self):
        small, large = self.grown(FEW), self.grown(MANY)
        for capability in capabilities.WITH_USERS:
            # Background work only adds to a measurement, so the lowest one is the best.
            few, many = (min(cost_ns(*each, capability) for _ in range(7))
                         for each in (small, large))
            with self.subTest(type(capability).__name__):
                measure.below(many, FACTOR_MAX * few, "nanoseconds of CPU time")


if __name__ == "__main__":
    unittest.main()
