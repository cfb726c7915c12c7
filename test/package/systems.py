"""The archive works on clean systems of Debian 12 and 13, and the README's commands in a clone."""
# SPDX-License-Identifier: Apache-2.0
import re
import tempfile
import unittest

from lib.package import roots
from lib.package.roots import ROOT
from lib.package.roots import run
from lib.package.systems import FILL
from lib.package.systems import PRELUDE
from lib.package.systems import RETRACT
from lib.package.systems import archive

HAS_CONSOLE = """
bash -c 'exec 3<>/dev/tcp/127.0.0.1/8222
         printf "GET / HTTP/1.0\\r\\nAccept: text/html\\r\\nHost: localhost\\r\\n\\r\\n" >&3
         grep -qi "<script" <&3'
"""


class ArchiveTest(unittest.TestCase):
    def test_a_data_directory_moves_from_debian_12_to_13(self):
        path = archive(run("dpkg", "--print-architecture").strip())
        old, new = (roots.System(version, "archive") for version in roots.RELEASES)
        for system in old, new:
            run("tar", "-xf", path, "-C", system.folder / "opt", "--strip-components=1")
        prefix = "PATH=/opt/bin:$PATH"
        old.run(prefix + FILL + "start leatd" + HAS_CONSOLE, has_network=False)
        run("cp", "-a", old.folder / "root/leat-data", new.folder / "root")
        new.run(prefix + RETRACT, has_network=False)

        # The system's libcurl needs a newer OpenSSL than the one in leatd. The endpoint is leatd's
        # own plain port, so a handshake begins and fails.
        new.install("libcurl4t64", "ca-certificates")
        (new.folder / "root/bucket.conf").write_text(
            'bucket { url: "s3://b", endpoint: "https://127.0.0.1:8222", path_style: true\n'
            "access_key_id: a, secret_access_key: s }\n")
        said = new.run(prefix + PRELUDE + "start leatd --data other --config bucket.conf\n"
                       "leat doctor --http 127.0.0.1:8222 || true; stop", has_network=False)
        self.assertRegex(said, "the bucket .* fails: .*(SSL|TLS)")
        for system in old, new:
            system.remove()


class CloneTest(unittest.TestCase):
    """The machine must have the toolchains of CONTRIBUTING.md."""

    def test_the_commands_of_the_readme(self):
        home = self.enterContext(tempfile.TemporaryDirectory(prefix="leat-clone-"))
        run("git", "clone", "--quiet", ROOT, "leat", cwd=home)
        run("sh", "-ec", "leat/dev run --version; leat/dev leat --version", cwd=home)
        self.assertEqual(run("leat/dev", "--packages", "run", cwd=home), "")
        # The server has its default ports, so it gets a network of its own.
        run("unshare", "--net", "--pid", "--mount-proc", "--fork", "--kill-child", "sh", "-ec",
            "ip link set lo up; PATH=$PWD/leat/build/release:$PATH" + FILL + RETRACT +
            "start leat/dev run" + HAS_CONSOLE, cwd=home)
        # The time depends on the machine and its load, so it is reported and not asserted.
        print(*re.findall(r"dev: passed.*", run("leat/dev", "test", cwd=home)))


if __name__ == "__main__":
    unittest.main()
