"""A region copies a directory that needs several answers, and applies its ACLs to all of it."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest

from lib.cluster import region
from lib.cluster import trio

COUNT = 16000  # near the limit on the subjects of $G; one answer describes 4,096 streams
BURST = 200


class GrowthTest(region.Case):
    def guarded(self, name, memory):
        place = self.region(name, config=region.USERS + region.SINGLE_USERS, gateway=region.SHARED,
                            settings=region.SINGLE_LOGINS + region.AUTHORIZER)
        place.nodes[0].memory = memory
        return place

    def check_copy(self, east, names):
        admin = self.client(east, "admin")
        trio.until(lambda: admin.must("GATEWAY.INFO")["regions"][0]["streams"] == COUNT)
        ana = self.client(east, "ana")
        for name in names:
            ana.publish(f"{name}.k", "denied")
        ana.publish("unbound", "allowed")
        ana.send(b"PING\r\n")
        denials = [line for line in iter(ana.spoken, b"PONG") if b"Permissions Violation" in line]
        self.assertEqual(len(denials), COUNT)
        last_page = {"offset": COUNT - 3}
        trio.until(lambda: admin.must("STREAM.NAMES", last_page)["streams"] == names[-3:])
        return admin

    def test_a_large_directory(self):
        east, west = self.guarded("east", "128m"), self.guarded("west", "2g")
        west.configure([]).start()
        owner = self.client(west, "admin")
        names = [f"S{number:05}" for number in range(COUNT)]
        for start in range(0, COUNT, BURST):
            answers = owner.burst([
                (f"$JS.API.STREAM.CREATE.{name}",
                 json.dumps({"name": name, "subjects": [f"{name}.*"]}), ())
                for name in names[start:start + BURST]])
            self.assertEqual([each for each in answers if b'"error"' in each], [])
        west.stop(kill=False)
        region.join([east, west])
        admin = self.check_copy(east, names)
        for name in names[::COUNT // 50]:
            self.assertEqual(admin.store(f"{name}.k"), 1)
        self.assertEqual(admin.create("late", subjects=[f"{names[-1]}.k"])["error"]["err_code"],
                         10065)
        east.stop()
        east.start()
        self.check_copy(east, names)


if __name__ == "__main__":
    unittest.main()
