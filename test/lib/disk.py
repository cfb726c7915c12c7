"""Small test file systems in a mount namespace, which disappear when the process exits."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import os
import pathlib
import subprocess
import sys

INSIDE = "LEAT_INSIDE_NAMESPACE"
BALLAST = "ballast"
MARGIN_BYTES = 32 << 20
STEP_BYTES = 4 << 20
DISK_BYTES = 256 << 20


def is_inside():
    """Returns whether this process runs in the namespace and can mount."""
    return bool(os.environ.get(INSIDE))


def enter():
    """Reruns this program in a mount namespace; returns its exit code or an error message."""
    unshare = ["unshare", "--mount", "--propagation", "private"]
    if os.geteuid() != 0:
        unshare += ["--user", "--map-root-user"]
    probe = subprocess.run([*unshare, "true"], check=False, stdout=subprocess.PIPE,
                           stderr=subprocess.STDOUT)
    if probe.returncode != 0:
        return (f"needs a mount namespace, and '{' '.join(unshare)}' was refused: "
                f"{probe.stdout.decode().strip()}\nRun it as root, or allow user namespaces.")
    return subprocess.run([*unshare, sys.executable, *sys.argv], check=False,
                          env={**os.environ, INSIDE: "yes"}).returncode


def mount(folder, size_bytes):
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size_bytes}", "leat-test", str(folder)],
                   check=True)


def resize(folder, size_bytes):
    """Returns False if the files need more than that size."""
    return subprocess.run(["mount", "-o", f"remount,size={size_bytes}", str(folder)], check=False,
                          capture_output=True).returncode == 0


def unmount(folder):
    subprocess.run(["umount", str(folder)], check=True)


def free_bytes(folder):
    space = os.statvfs(folder)
    return space.f_bavail * space.f_frsize


def fill(folder, margin_bytes=MARGIN_BYTES):
    """Allocates all free space except a small margin for concurrent writers."""
    with open(pathlib.Path(folder) / BALLAST, "wb") as file:
        size = 0
        # A running server takes space meanwhile, so the free space is read before each step.
        while (step := min(free_bytes(folder) - margin_bytes, STEP_BYTES)) > 0:
            os.posix_fallocate(file.fileno(), size, step)
            size += step


def free(folder):
    """Releases the space that fill() allocated."""
    (pathlib.Path(folder) / BALLAST).unlink()


def fill_up(folder):
    with open(folder / BALLAST, "wb", 0) as file, contextlib.suppress(OSError):
        while True:
            file.write(bytes(1 << 20))
