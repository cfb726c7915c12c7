#!/usr/bin/env python3
"""Writes an archive whose programs run on any Linux with glibc 2.36, after unpacking."""
# SPDX-License-Identifier: Apache-2.0
import argparse
import pathlib
import sys
import tarfile
import tempfile

sys.dont_write_bytecode = True
import image
import image_packages

TARGETS = ("leatd_archive", "leat_archive")
TEST_PACKAGES = ("libcmocka-dev", "libnats-dev")  # ./dev arm-test builds tests in the same root


def write(build: pathlib.Path, architecture: str, folder: pathlib.Path) -> pathlib.Path:
    """The same commit gives the same bytes."""
    epoch, version = image.output(str(image.ROOT / "tools/package/commit.sh")).split()
    name = f"leat-{version}-linux-{architecture}"

    def normalize(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        entry.uid = entry.gid = 0
        entry.uname = entry.gname = "root"
        entry.mtime = int(epoch)
        entry.mode = 0o755 if entry.mode & 0o100 else 0o644
        return entry

    for earlier in folder.glob(f"leat-*-linux-{architecture}.tar.xz"):
        earlier.unlink()
    path = folder / f"{name}.tar.xz"
    with tempfile.TemporaryDirectory() as stage:
        image.run("cmake", "--install", str(build), "--component", "archive", "--prefix", stage,
                  "--strip")
        with tarfile.open(path, "w:xz") as archive:
            archive.add(stage, name, filter=normalize)
    return path


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=pathlib.Path, required=True,
                        help="the release build for this machine's architecture")
    parser.add_argument("--folder", type=pathlib.Path, required=True, help="where to write")
    parser.add_argument("--work", type=pathlib.Path, required=True,
                        help="where to keep a cross build")
    parser.add_argument("--packages", required=True, type=str.split,
                        help="the Debian packages that a build of leatd and leat needs")
    parser.add_argument("architecture", choices=image_packages.TRIPLETS)
    options = parser.parse_args()
    build, architecture = options.build, options.architecture
    options.folder.mkdir(parents=True, exist_ok=True)
    try:
        if architecture != image.output("dpkg", "--print-architecture"):
            work = options.work.resolve() / architecture
            names = [*options.packages, "base-files", *TEST_PACKAGES]
            sysroot = image_packages.Sysroot(
                work / "root", image_packages.download(architecture, names, work / "apt"))
            build = image.configure_cross(architecture, sysroot, work / "build")
        image.compile_targets(build, *TARGETS)
        print(write(build, architecture, options.folder))
    except image_packages.PackagesError as error:
        print(f"archive: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
