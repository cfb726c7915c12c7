"""The archive and the store's tests run under QEMU on an arm64 kernel with pages of 16 KiB."""
# SPDX-License-Identifier: Apache-2.0
import os
import re
import shutil
import subprocess
import unittest

from lib.package import roots
from lib.package import systems
from lib.package.roots import ROOT
from lib.package.roots import run

CROSS = ROOT / "build/cross/arm64"
FOLDER = roots.FOLDER / "arm"
TESTS = os.environ.get("LEAT_ARM_TESTS", "store_.*|base_buf|base_crc32c|function_fixed")
DEADLINE_S = 3600
MODULES = ("fs/ext4", "fs/jbd2", "fs/mbcache*", "lib/crc16*", "crypto/crc32c*", "drivers/virtio",
           "drivers/block/virtio_blk*")

INIT = """#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t devtmpfs dev /dev
depmod
for module in virtio_blk crc32c_generic ext4; do modprobe $module; done
until [ -e /dev/vda ]; do sleep 0.1; done
mount -t ext4 /dev/vda /disk
mount -t proc proc /disk/proc
mount -t sysfs sys /disk/sys
mount -t devtmpfs dev /disk/dev
ip link set lo up
chroot /disk /busybox/busybox sh -e /job.sh
echo "the job has ended with $?"
poweroff -f
"""
JOB = """
/busybox/busybox --install -s /busybox
export PATH=/opt/bin:/busybox
ln -s /busybox/busybox /bin/sh  # Some tests call system().
cd /root
grep -m 1 KernelPageSize /proc/self/smaps
""" + systems.RETRACT + r"""
start leatd
leat topic create load --partitions 4
leat sql 'CREATE SOURCE load (n INT)'
leat sql 'CREATE MATERIALIZED VIEW sums AS SELECT sum(n) AS v FROM load'
seq 100000 | sed 's/.*/{"n": &}/' | leat produce load --quiet
printf 'CONNECT {}\r\nPUB kafka.load 8\r\n{"n": 1}\r\nPING\r\n' >requests
nc 127.0.0.1 4222 -e sh -c 'cat requests; grep -q PONG'
becomes 'SELECT v FROM sums' 5000050001
kill -9 $server
start leatd
[ "$(leat consume load --exit --quiet | wc -l)" = 100001 ]
becomes 'SELECT v FROM sums' 5000050001
stop
ls /tests/* | xargs -P 2 -n 1 sh -c '
    $0 >$0.log 2>&1 && echo "passed: $0" || grep -v " RUN  \|  OK " $0.log | tail -n 30'
"""


def boot_files():
    """Returns Debian 13's kernel, and an initial file system with BusyBox and the drivers."""
    system = roots.System(13, "kernel")
    system.run("""
        dpkg --add-architecture arm64; apt-get update
        apt-get download busybox-static:arm64 $(apt-cache depends linux-image-arm64-16k:arm64 |
            sed -n 's/^ *Depends: //p')
        for package in *.deb; do dpkg-deb -x $package /opt; done""")
    initial = FOLDER / "initial"
    for name in "bin", "dev", "disk":
        (initial / name).mkdir(parents=True)
    shutil.copy(system.folder / "opt/usr/bin/busybox", initial / "bin")
    (modules,) = (system.folder / "opt/usr/lib/modules").iterdir()
    drivers = initial / "lib/modules" / modules.name
    drivers.mkdir(parents=True)
    for pattern in MODULES:
        for path in (modules / "kernel").glob(pattern):
            run("cp", "-r", path, drivers)
    (initial / "init").write_text(INIT)
    (initial / "init").chmod(0o755)
    run("sh", "-c", "find . -name '*.xz' -exec unxz {} +; find . | cpio -o -H newc >../initrd",
        cwd=initial)
    shutil.copy(system.folder / f"opt/boot/vmlinuz-{modules.name}", FOLDER / "kernel")
    system.remove()
    return FOLDER / "kernel", FOLDER / "initrd"


def build_tests():
    build = CROSS / "build"
    run("cmake", "-DLEAT_TESTS=ON", "-DLEAT_MOLD=", build)
    targets = run("ninja", "-C", build, "-t", "targets", "all")
    names = re.findall(rf"(?m)^((?:{TESTS})_test): phony", targets)
    run("ninja", "-C", build, *names)
    return [next(build.rglob(name)) for name in names]


def fill_disk(disk):
    """The tests get the libraries of the cross build, and leatd a data directory from amd64."""
    archive = systems.archive("arm64")
    run("cp", "-a", CROSS / "root", disk)
    for name in "opt", "root", "proc", "sys", "dev", "tmp", "tests", "busybox":
        (disk / name).mkdir(exist_ok=True)
    run("tar", "-xf", archive, "-C", disk / "opt", "--strip-components=1")
    shutil.copy(FOLDER / "initial/bin/busybox", disk / "busybox")
    (disk / "job.sh").write_text(JOB)
    native = roots.System(12, "native")
    run("tar", "-xf", systems.archive("amd64"), "-C", native.folder / "opt", "--strip-components=1")
    native.run("PATH=/opt/bin:$PATH" + systems.FILL, has_network=False)
    run("cp", "-a", native.folder / "root/leat-data", disk / "root")
    native.remove()
    tests = build_tests()
    run("install", "-s", "--strip-program=aarch64-linux-gnu-strip", *tests, disk / "tests")
    return {test.name for test in tests}


class ArmTest(unittest.TestCase):
    def test_with_pages_of_16_kib(self):
        shutil.rmtree(FOLDER, ignore_errors=True)
        kernel, initrd = boot_files()
        tests = fill_disk(FOLDER / "disk")
        run("mke2fs", "-q", "-t", "ext4", "-d", FOLDER / "disk", FOLDER / "disk.img", "8G")
        console = FOLDER / "console.log"
        run("qemu-system-aarch64", "-machine", "virt", "-cpu", "cortex-a76", "-smp", "2",
            "-m", "2G", "-nic", "none", "-display", "none", "-no-reboot",
            "-serial", f"file:{console}",
            "-drive", f"file={FOLDER}/disk.img,format=raw,if=virtio,cache=unsafe",
            "-kernel", kernel, "-initrd", initrd, "-append", "console=ttyAMA0 quiet panic=-1",
            stdin=subprocess.DEVNULL, timeout=DEADLINE_S)
        said = console.read_text(errors="replace")
        self.assertIn("the job has ended with 0", said)
        self.assertRegex(said, r"KernelPageSize: +16 kB")
        self.assertEqual(set(re.findall(r"passed: /tests/(\w+)", said)), tests, said)
        print(f"{len(tests)} test programs passed")
        shutil.rmtree(FOLDER)


if __name__ == "__main__":
    unittest.main()
