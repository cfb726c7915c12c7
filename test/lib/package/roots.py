"""Makes minimal Debian systems in directories, and runs scripts in them. It needs root."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import shutil
import subprocess

from lib.package import machine

ROOT = pathlib.Path(__file__).resolve().parents[3]
FOLDER = ROOT / "build/systems"
RELEASES = {12: "bookworm", 13: "trixie"}

# Arguments: the root, a user and a script. The root uses this machine's resolver and its CA
# certificates, which a mirror may need. Unlike chroot, pivot_root allows user namespaces.
ENTER = """
mount --bind "$1" "$1"
cd "$1"
mount -t proc proc proc
mount --rbind /dev dev
mount --rbind /sys sys
cp -L /etc/resolv.conf /etc/hosts etc
cp /etc/ssl/certs/ca-certificates.crt etc/mirror.crt
pivot_root . mnt
umount -l /mnt
exec setpriv --reuid="$2" --regid="$2" --init-groups --reset-env \\
    env NODE_EXTRA_CA_CERTS=/etc/mirror.crt sh -ec "cd; $3"
"""


def run(*command, **options):
    """Returns the command's output, and shows its end if the command fails."""
    done = subprocess.run([str(word) for word in command], text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, errors="replace", check=False, **options)
    if done.returncode != 0:
        raise AssertionError(f"a command ended with {done.returncode}:\n{done.stdout[-20000:]}")
    return done.stdout


def mirror(*releases):
    sources = run("apt-get", "indextargets", "--format", "$(ORIGIN) $(RELEASE) $(REPO_URI)",
                  "Created-By: Packages").splitlines()
    return next(words[2] for words in map(str.split, sources)
                if words[0] == "Debian" and words[1] in (releases or RELEASES.values()))


def minimal(version):
    """Returns a system with only the required packages. It is kept, so do not change it."""
    folder = FOLDER / RELEASES[version]
    if not folder.exists():
        partial = folder.with_suffix(".partial")
        shutil.rmtree(partial, ignore_errors=True)
        FOLDER.mkdir(parents=True, exist_ok=True)
        run("debootstrap", "--variant=minbase", RELEASES[version], partial, mirror())
        partial.rename(folder)
    return folder


class System:
    """A copy of a minimal system. It stays after a failure, until the next run."""

    def __init__(self, version, name):
        self.folder = FOLDER / f"{name}-{version}"
        shutil.rmtree(self.folder, ignore_errors=True)
        run("cp", "-a", minimal(version), self.folder)
        # No service may start, because the network is that of this machine.
        policy = self.folder / "usr/sbin/policy-rc.d"
        policy.write_text("#!/bin/sh\nexit 101\n")
        policy.chmod(0o755)

    def run(self, script, user="root", has_network=True):
        """All processes end with the script."""
        isolate = [] if has_network else ["--net"]
        enter = ENTER if has_network else "ip link set lo up" + ENTER
        return run("unshare", "--mount", "--pid", *isolate, "--fork", "--kill-child", "sh", "-ec",
                   enter, "-", self.folder, user, script, stdin=subprocess.DEVNULL,
                   env={"PATH": machine.PATH})

    def install(self, *packages):
        self.run("apt-get update; DEBIAN_FRONTEND=noninteractive "
                 f"apt-get install -y --no-install-recommends {' '.join(packages)}")

    def remove(self):
        shutil.rmtree(self.folder)
