"""Runs a real object store on loopback. LEAT_STORES has the programs."""
# SPDX-License-Identifier: Apache-2.0
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

from lib import bucket
from lib import case
from lib import leatd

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


class MinioStore(Store, unittest.TestCase):
    def start(self):
        self.spawn(STORES / "minio", "server", "--address", f"127.0.0.1:{self.port}", "data",
                   MINIO_ROOT_USER=bucket.ACCESS_KEY, MINIO_ROOT_PASSWORD=bucket.SECRET_KEY)
