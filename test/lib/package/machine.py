"""Runs processes in a root directory with their own mount, PID and network namespaces."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import subprocess
import tempfile

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
DEADLINE_S = 120

# Arguments: a work directory, the root, and a directory to mount as /mnt. The root is not modified:
# writes go to the work directory. Process 1 reaps children; killing it ends all processes.
START = """
set -eu
mkdir "$1/upper" "$1/work" "$1/root"
mount -t overlay -o "lowerdir=$2,upperdir=$1/upper,workdir=$1/work" overlay "$1/root"
cd "$1/root"
mkdir -p proc dev mnt
mount -t tmpfs tmpfs dev
mkdir dev/pts
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
for device in null zero full random urandom; do
    : >"dev/$device"
    mount --bind "/dev/$device" "dev/$device"
done
ln -s /proc/self/fd dev/fd
mount --bind "$3" mnt
ip link set lo up
read -r process rest </proc/self/stat
mount -t proc proc proc
exec chroot . /bin/sh -c 'echo "$0"; cat; exit' "$process"
"""


class Machine:
    """A set of namespaces that lasts until close()."""

    def __init__(self, root, work, shared):
        folder = tempfile.mkdtemp(prefix="machine-", dir=work)
        self.started = []
        self.process = subprocess.Popen(
            ["unshare", "--mount", "--pid", "--net", "--fork", "--kill-child",
             "sh", "-c", START, "sh", folder, root, shared],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.leader = self.process.stdout.readline().strip()
        if not self.leader:
            self.close()
            raise RuntimeError(f"{root} cannot be used as a root folder; see above")

    def path(self, path):
        """Returns the host path of a file in the machine."""
        return pathlib.Path(f"/proc/{self.leader}/root") / path

    def _command(self, words, user, folder):
        return ["/usr/bin/nsenter", f"--target={self.leader}", "--mount", "--pid", "--net",
                "--root", f"--wdns={folder}", f"--setuid={user}", f"--setgid={user}", *words]

    def run(self, *words, check=True, stdin="", user=0, folder="/", environment=None):
        done = subprocess.run(self._command(words, user, folder), input=stdin, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False,
                              env={"PATH": PATH, **(environment or {})}, timeout=DEADLINE_S)
        if check and done.returncode != 0:
            raise AssertionError(f"{' '.join(words)} ended with {done.returncode}: {done.stdout}")
        return done

    def start(self, *words, user=0, folder="/", environment=None):
        """Starts a process with pipes; it is killed when the machine is closed."""
        process = subprocess.Popen(self._command(words, user, folder), text=True,
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                   stderr=subprocess.STDOUT,
                                   env={"PATH": PATH, **(environment or {})})
        self.started.append(process)
        return process

    def close(self):
        self.process.kill()
        self.process.communicate()
        for process in self.started:
            process.kill()
            process.wait()
            process.stdin.close()
            process.stdout.close()
