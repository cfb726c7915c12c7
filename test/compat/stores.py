"""Tiered storage against MinIO and SeaweedFS on loopback. LEAT_STORES has their programs."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

from lib import bucket
from lib import case
from lib import command
from lib import leatd
from lib import tiered

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "docs"))
import pages

STORES = pathlib.Path(os.environ["LEAT_STORES"]) / "bin"
START_S = 180 * case.SLOWER
os.environ.update(AWS_EC2_METADATA_DISABLED="true", MINIO_UPDATE="off", MINIO_BROWSER="off")


class Store:
    """A subclass starts the store at self.port, in start()."""

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory("-leat-store")))
        self.port = leatd.free_port()
        self.endpoint = f"http://127.0.0.1:{self.port}"
        self.start()
        case.eventually(lambda: self.curl("-X", "PUT").returncode == 0, START_S, 0.5,
                        lambda: (self.folder / "store.log").read_text()[-2000:])

    def spawn(self, *words, **variables):
        with open(self.folder / "store.log", "ab") as log:
            process = subprocess.Popen(words, cwd=self.folder, stdout=log, stderr=log,
                                       env=os.environ | variables | {"HOME": str(self.folder)})
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

    def curl(self, *words, query=""):
        return subprocess.run(
            ["curl", "-sf", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user",
             f"{bucket.ACCESS_KEY}:{bucket.SECRET_KEY}", "-H",
             "x-amz-content-sha256: UNSIGNED-PAYLOAD", *words,
             f"{self.endpoint}/{bucket.NAME}{query}"], capture_output=True, text=True, check=False)

    def keys(self, prefix=""):
        done = self.curl(query=f"?list-type=2&prefix={prefix}")
        self.assertEqual(done.returncode, 0)
        return re.findall(r"<Key>(.*?)</Key>", done.stdout)

    def node(self, *args, secret=bucket.SECRET_KEY):
        server = leatd.Server(args, cores=2)
        self.addCleanup(server.close)
        server.http = f"127.0.0.1:{leatd.free_port()}"
        server.config = f"http: {server.http}\n" + bucket.Bucket.config(
            self, "a b/ü=1", trash=1).replace(bucket.SECRET_KEY, secret)
        return server.start()

    def doctor(self, server):
        done = command.run(server.address, "doctor", "--http", server.http, "--format", "json")
        return [row["result"] for row in json.loads(done.out) if "bucket" in row["what"]]

    def test_copy_read_restore_and_delete(self):
        self.assertEqual(self.doctor(self.node(secret="wrong")), ["problem"])
        server = self.node()
        log = tiered.Log("orders", server.port)
        with log.client() as client:
            self.assertEqual(client.create_topic(log.name, 1, tiered.SETTINGS)[0], 0)
        for _ in range(3):
            log.fill(4)
            server.restart(kill=True)
        end = log.wait_tiered()
        self.assertEqual(self.doctor(server), ["ok"])
        with log.client() as client:
            self.assertEqual(client.delete_records(log.name, 0, 15), (15, 0))
        log.check(15)
        case.eventually(lambda: any("start-" in key for key in self.keys()), tiered.WAIT_S, 0.2)
        server.kill()

        server = self.node("--recover", "bucket")
        log.port = server.port
        log.sent = {offset: log.sent[offset] for offset in range(end)}
        log.fill(2)
        log.wait_tiered()
        log.check(15)
        with log.client() as client:
            self.assertEqual(client.delete_topic(log.name), 0)
        done = command.run(server.address, "bucket", "release", "--yes", "--http", server.http)
        self.assertEqual(done.code, command.OK, done.err)
        case.eventually_equal(lambda: [key for key in self.keys() if "/ledgers/" not in key], [],
                              tiered.WAIT_S, 0.2)


class Minio(Store, unittest.TestCase):
    def start(self):
        self.spawn(STORES / "minio", "server", "--address", f"127.0.0.1:{self.port}", "data",
                   MINIO_ROOT_USER=bucket.ACCESS_KEY, MINIO_ROOT_PASSWORD=bucket.SECRET_KEY)


class Seaweed(Store, unittest.TestCase):
    def start(self):
        (self.folder / "data").mkdir()
        (self.folder / "s3.json").write_text(json.dumps({"identities": [{
            "name": "leat", "actions": ["Admin", "Read", "Write", "List"],
            "credentials": [{"accessKey": bucket.ACCESS_KEY, "secretKey": bucket.SECRET_KEY}]}]}))
        ports = [f"-{name}={leatd.free_port()}" for name in (
            "master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port",
            "filer.port.grpc", "s3.port.grpc")]
        self.spawn(STORES / "weed", "server", "-dir=data", "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
                   "-master.telemetry=false", "-master.volumeSizeLimitMB=256", "-volume.max=40",
                   "-s3", f"-s3.port={self.port}", "-s3.port.iceberg=0", "-s3.config=s3.json",
                   *ports)


class Manual(pages.Case):
    def test_object_storage(self):
        environment = pages.install_programs(self.folder) | {"HOME": str(self.folder)}
        (self.folder / "bin/minio").symlink_to(STORES / "minio")
        session = pages.runner.Session(self.folder, environment)
        self.addCleanup(session.close)
        for line in session.follow(pages.ROOT / "docs/object-storage.md", is_complete=True):
            print("not run:", line)


if __name__ == "__main__":
    unittest.main()
