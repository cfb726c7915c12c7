"""The configuration examples in the security manual are valid as written."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import re
import shutil
import tempfile
import unittest

from lib import api
from lib import leatd
from lib import pki

EXAMPLE = re.compile(r"^```([^\n]*)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
PAGES = ("security", "tls", "authentication", "acls", "accounts", "audit-log")
CERTIFICATES = {"clients.crt": "ca.crt", "login-ca.pem": "ca.crt", "accounts-ca.pem": "ca.crt"}


class ManualTest(unittest.TestCase):
    def test_examples(self):
        folder = pathlib.Path(tempfile.mkdtemp(prefix="leat-manual-"))
        self.addCleanup(shutil.rmtree, folder)
        pki.Authority(folder).sign("server")
        for name, same in CERTIFICATES.items():
            shutil.copyfile(folder / same, folder / name)
        text = "".join((api.ROOT / f"docs/{page}.md").read_text(encoding="utf-8") for page in PAGES)
        examples = [body for kind, body in EXAMPLE.findall(text)
                    if not kind and "eyJ0" not in body]  # skips examples that contain a JWT
        self.assertGreater(len(examples), 10)
        for body in examples:
            is_kafkas = re.search(r"^[\w.]+=", body, re.MULTILINE)
            path = folder / ("server.properties" if is_kafkas else "leat.conf")
            path.write_text(body.replace("/etc/leat", str(folder)), encoding="utf-8")
            code, said = leatd.run(
                ["--check", "--kafka-config" if is_kafkas else "--config", str(path)])
            self.assertEqual(code, 0, body + said)


if __name__ == "__main__":
    unittest.main()
