"""Tiered storage against MinIO and SeaweedFS on loopback. LEAT_STORES has their programs."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest

from lib import bucket
from lib import case
from lib import command
from lib import leatd
from lib import tiered
from lib.compat.stores import STORES
from lib.compat.stores import MinioStore
from lib.compat.stores import Store
from lib.docs import pages
from lib.docs import runner


class StoreTests(Store):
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


class Minio(StoreTests, MinioStore):
    pass


class Seaweed(StoreTests, unittest.TestCase):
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
        session = runner.Session(self.folder, environment)
        self.addCleanup(session.close)
        for line in session.follow(pages.ROOT / "docs/object-storage.md", is_complete=True):
            print("not run:", line)


if __name__ == "__main__":
    unittest.main()
