"""Podman builds the Dockerfile, and runs its image. It needs root."""
# SPDX-License-Identifier: Apache-2.0
import json
import resource
import shutil
import subprocess
import unittest

from lib.package import bases
from lib.package import roots
from lib.package import systems
from lib.package.roots import ROOT
from lib.package.roots import run

FOLDER = roots.FOLDER / "podman"
# Unlike crun, runc also works on a system that mounts both versions of cgroups.
PODMAN = ("podman", "--runtime", "runc", "--root", FOLDER / "storage",
          "--runroot", "/run/leat-podman",
          "--cgroup-manager", "cgroupfs", "--events-backend", "none")
# A container can be given no higher limits than this process has.
LIMITS = (f"--ulimit=nofile={resource.getrlimit(resource.RLIMIT_NOFILE)[1]}",
          "--ulimit=nproc=4096")


def import_base(image):
    """A mirror may need this machine's CAs."""
    root = FOLDER / "base"
    shutil.rmtree(root, ignore_errors=True)
    FOLDER.mkdir(parents=True, exist_ok=True)
    bases.make_debian(root)
    if image in bases.TOOLS:
        bases.TOOLS[image](root)
    shutil.copy("/etc/ssl/certs/ca-certificates.crt", root / "etc/mirror.crt")
    run("tar", "-cf", FOLDER / "base.tar", "-C", root, ".")
    run(*PODMAN, "import", "--change", "ENV NODE_EXTRA_CA_CERTS=/etc/mirror.crt",
        "--change", "ENV PIP_CERT=/etc/mirror.crt", "--change", f"ENV PATH={roots.machine.PATH}",
        FOLDER / "base.tar", f"docker.io/library/{image}")
    (FOLDER / "base.tar").unlink()
    shutil.rmtree(root)


class EngineTest(unittest.TestCase):
    def start(self):
        name = run(*PODMAN, "run", "--detach", "--network", "none", *LIMITS, "--volume",
                   "data:/var/lib/leat", "leat").split()[-1]
        self.addCleanup(run, *PODMAN, "rm", "--force", name)
        self.inside(name, "until leat topic list; do sleep 0.1; done")
        return name

    def inside(self, name, script):
        return run(*PODMAN, "exec", name, "sh", "-ec", systems.PRELUDE + script, timeout=300)

    def test_the_image_keeps_its_records_in_a_volume(self):
        self.addCleanup(run, *PODMAN, "rmi", "--all", "--force")
        self.addCleanup(run, *PODMAN, "volume", "rm", "--all", "--force")
        for image in bases.DEBIAN, *bases.TOOLS:
            import_base(image)
        run(*PODMAN, "build", "--pull=never", "--network", "host", "--tag", "leat", ROOT,
            stdin=subprocess.DEVNULL)
        first = self.start()
        self.assertEqual(self.inside(first, "id -u"), "65532\n")
        self.assertIn("ok", self.inside(first, "wget -qO- http://127.0.0.1:8222/healthz"))
        self.inside(first, "leat produce greetings hello")
        run(*PODMAN, "stop", first)
        self.assertEqual(json.loads(run(*PODMAN, "inspect", first))[0]["State"]["ExitCode"], 0)
        second = self.start()
        self.assertEqual(self.inside(second, "leat consume greetings --exit --quiet"), "hello\n")
        self.inside(second, "becomes 'SELECT count(*) FROM greetings' 1")


if __name__ == "__main__":
    unittest.main()
