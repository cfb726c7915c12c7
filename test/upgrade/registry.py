"""Opens the samples with locks on masks. `registry.py --write COMMIT` writes them."""
# SPDX-License-Identifier: Apache-2.0
#
# COMMIT-registry-* are standalone servers with entries in the catalogue. COMMIT-marked is the only
# node of a cluster, whose __leat_metadata has conditional writes. A change of a mask succeeds only
# if the node has read these entries and can replace them.
import contextlib
import json
import sys
import unittest

from lib.cluster import trio
from lib.upgrade import clustered
from lib.upgrade import make
from lib.upgrade import masks
from lib.upgrade import secured

MEMBER = {"count": 1, "routes": False, "jetstream": False,
          "config": "accounts { SHOP { users: [{ user: ann, password: n }] } }\n"
                    "kafka { anonymous: true }",
          "settings": "super.users=User:ann;User:ANONYMOUS\nauthorizer.class.name="
                      "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}


def write(commit):
    make.write(f"{commit}-registry", masks.populate, masks.see, secured.Server)
    with contextlib.closing(trio.Trio(cores=1, **MEMBER)) as cluster:
        masks.populate(cluster.start()[1], ["ann"])
        clustered.pack(cluster, f"{commit}-marked", masks.see(cluster[1], ["ann"]))


class RegistryTest(unittest.TestCase):
    def assert_whole(self, server, seen):
        self.assertEqual(masks.see(server, seen), seen)
        for admin, rules in seen.items():
            masks.create(server, admin, "added", "email=null")
            self.assertEqual(masks.rules(server, admin),
                             {**rules, "added": ["email=null", "key=null"]})

    def test_a_standalone_server(self):
        for name in make.samples("registry"):
            with self.subTest(name), contextlib.closing(secured.Server()) as server:
                make.unpack(server, name)
                seen = json.loads((make.FOLDER / f"{name}.json").read_text(encoding="utf-8"))
                self.assert_whole(server.start(), seen)

    def test_a_member(self):
        paths = sorted(make.FOLDER.glob("*-marked.json"))
        self.assertTrue(paths)
        for path in paths:
            sample = json.loads(path.read_text(encoding="utf-8"))
            cluster = self.enterContext(contextlib.closing(trio.Trio(cores=2, **MEMBER)))
            trio.show_on_failure(self, cluster)
            clustered.restore_metadata(cluster.controller, sample)
            # A real controller would not hand out the ids of the sample's producers again.
            cluster.controller.producer_id = 1 << 30
            make.unpack(cluster[1], path.stem)
            cluster.start().barrier()
            self.assert_whole(cluster[1], sample["seen"])


if __name__ == "__main__":
    if sys.argv[1:2] == ["--write"]:
        write(sys.argv[2])
    else:
        unittest.main()
