"""leatd import: clients see the same state in Leat as in the imported Kafka broker."""
# SPDX-License-Identifier: Apache-2.0
import json
import pathlib
import shutil
import subprocess
import unittest

from lib import flex
from lib import leatd
from lib.upgrade import make
from lib.upgrade import state

HERE = pathlib.Path(__file__).parent
REFUSED = 1


class ImportTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.server = leatd.Server(config=f"kafka {{ {make.NO_EXPIRY} }}")
        self.addCleanup(self.server.close)
        self.kafka = pathlib.Path(self.server.folder) / "kafka"
        self.kafka.mkdir()
        subprocess.run(["tar", "-C", self.kafka, "-xJf", HERE / "kafka.tar.xz"], check=True)

    def take(self, *folders, code=0):
        """Runs leatd import and returns its output."""
        done = subprocess.run([leatd.BINARY, "import", *folders, "--data", self.server.data],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              check=False)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def check(self):
        expected = json.loads((HERE / "kafka.json").read_text(encoding="utf-8"))
        found = json.loads(json.dumps(state.of(self.server.start().port)))
        for name, topic in expected["topics"].items():
            if topic["internal"]:
                topic["settings"] = found["topics"][name]["settings"]
            topic["settings"].pop("min.insync.replicas", None)  # a cluster-wide default
            found["topics"][name]["settings"].pop("min.insync.replicas", None)
        for key, values in expected.items():
            self.assertEqual(found[key], values, key)

    def test_everything_comes_along(self):
        self.assertIn("8 topics with 17 partitions", self.take(self.kafka / "data"))
        self.check()
        # Producers and groups resume at their old offsets.
        with flex.Client(self.server.port) as client:
            end = client.list_offset("emptied", 0, -1)[2]
            self.assertEqual(client.produce("emptied", 0, make.records(0, 1))[0], 0)
            self.assertEqual(client.list_offset("emptied", 0, -1)[2], end + 1)
            self.assertEqual(client.commit("classic", "", -1, client.topic_id("plain"), 0, 9), 0)
        self.server.restart()

    def test_a_run_that_was_broken_off_goes_on(self):
        self.take(self.kafka / "data")
        data = pathlib.Path(self.server.data)
        whole, torn, *_ = sorted(path.name for path in (data / "logs").iterdir())
        for name in ("catalogue", "journal"):
            shutil.rmtree(data / name)
        for path in (data / "logs" / torn).iterdir():
            path.write_bytes(path.read_bytes()[:50])
        (data / "incomplete-import").write_text(f"{whole}\n", encoding="utf-8")
        refused = subprocess.run([leatd.BINARY, "--data", data, "--listen", "none",
                                  "--nats-listen", "none"], capture_output=True, text=True,
                                 check=False)
        self.assertEqual(refused.returncode, REFUSED)
        self.assertIn("run the same leatd import again", refused.stderr)
        self.take(self.kafka / "data")
        self.check()

    def test_wrong_folders(self):
        self.assertIn("no meta.properties", self.take(self.kafka, code=REFUSED))
        self.take(self.kafka / "data")
        self.assertIn("is in use", self.take(self.kafka / "data", code=REFUSED))


if __name__ == "__main__":
    unittest.main()
