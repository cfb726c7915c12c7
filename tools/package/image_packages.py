"""Unpacks Debian packages of any architecture into a sysroot for the compiler."""
# SPDX-License-Identifier: Apache-2.0
import io
import os
import pathlib
import posixpath
import re
import shutil
import subprocess
import tarfile

TRIPLETS = {"amd64": "x86_64-linux-gnu", "arm64": "aarch64-linux-gnu"}
# Top-level directories that Debian's packages still use instead of those in /usr.
MERGED = ("bin", "lib", "lib64", "sbin")


class PackagesError(Exception):
    """An image cannot be built from the packages; the message says why."""


def download(architecture: str, names: list[str], folder: pathlib.Path) -> list[pathlib.Path]:
    """Downloads the packages and their dependencies. apt keeps its state in `folder`, so the host's
    installed packages and architectures are neither used nor changed."""
    archives = folder / "cache/archives"
    for part in ("state/lists/partial", "cache/archives/partial"):
        (folder / part).mkdir(parents=True, exist_ok=True)
    (folder / "state/status").touch()
    options = {
        "APT::Architecture": architecture, "APT::Architectures": architecture,
        "APT::Sandbox::User": "root", "Acquire::Languages": "none",
        "Dir::State": f"{folder}/state", "Dir::State::status": f"{folder}/state/status",
        "Dir::Cache": f"{folder}/cache",
    }
    apt = ["apt-get", "-qq", *(f"-o{name}={value}" for name, value in options.items())]
    install = [*apt, "--no-install-recommends", "--yes", "install"]
    # Updating a source may fail for a foreign architecture; only missing packages are an error.
    subprocess.run([*apt, "update"], check=False)
    plan = subprocess.run([*install, "--simulate", *names], capture_output=True, text=True,
                          check=False)
    done = plan
    if plan.returncode == 0:
        done = subprocess.run([*install, "--download-only", *names], capture_output=True,
                              text=True, check=False)
    if done.returncode != 0:
        raise PackagesError(f"apt cannot get Debian's packages for {architecture}, which the image "
                            f"needs, on this machine:\n{done.stderr}")
    found: list[pathlib.Path] = []
    for name, version in re.findall(r"^Inst (\S+) \((\S+)", plan.stdout, flags=re.MULTILINE):
        found += archives.glob(f"{name}_{version.replace(':', '%3a')}_*.deb")
    return sorted(found)


def merged(path: str) -> str:
    path = path.lstrip("./")
    return "usr/" + path if path.partition("/")[0] in MERGED else path


class Sysroot:
    """Unpacked packages, and the package that owns each file."""

    def __init__(self, folder: pathlib.Path, packages: list[pathlib.Path]) -> None:
        self.folder = folder
        self.owners: dict[str, str] = {}
        self.controls: dict[str, str] = {}
        shutil.rmtree(folder, ignore_errors=True)
        (folder / "usr").mkdir(parents=True)
        for name in MERGED:
            (folder / name).symlink_to(f"usr/{name}")
        for package in packages:
            self._unpack(package)

    def _unpack(self, package: pathlib.Path) -> None:
        control = subprocess.run(["dpkg-deb", "--field", str(package)], capture_output=True,
                                 text=True, check=True).stdout
        match = re.search(r"^Package: (\S+)$", control, flags=re.MULTILINE)
        name = match[1] if match else package.name
        self.controls[name] = control
        content = subprocess.run(["dpkg-deb", "--fsys-tarfile", str(package)], capture_output=True,
                                 check=True).stdout
        with tarfile.open(fileobj=io.BytesIO(content)) as archive:
            for entry in archive:
                path = merged(entry.name)
                if entry.isdir() or not path:
                    continue
                self.owners[path] = name
                self._write(archive, entry, self.folder / path)

    def _write(self, archive: tarfile.TarFile, entry: tarfile.TarInfo, path: pathlib.Path) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.unlink(missing_ok=True)
        if entry.issym():
            target = entry.linkname
            if target.startswith("/"):
                target = posixpath.relpath(merged(target), path.parent.relative_to(self.folder))
            path.symlink_to(target)
        elif entry.islnk():
            path.hardlink_to(self.folder / merged(entry.linkname))
        elif file := archive.extractfile(entry):
            path.write_bytes(file.read())
            path.chmod(entry.mode & 0o755)
            # Keep the mtime: headers that look new would trigger a rebuild.
            os.utime(path, (entry.mtime, entry.mtime))

    def resolve(self, path: str) -> str:
        """Resolves the symbolic links in `path`; the result is relative to the sysroot."""
        return str((self.folder / path).resolve().relative_to(self.folder.resolve()))

    def libraries(self, triplet: str, programs: list[pathlib.Path]) -> dict[str, str]:
        """Returns the programs' shared libraries, as {lookup path: resolved file}. Libraries
        that are among the programs are left out."""
        own = {program.name for program in programs}
        found: dict[str, str] = {}
        rest = list(programs)
        while rest:
            program = rest.pop()
            text = subprocess.run(["readelf", "--wide", "--dynamic", "--program-headers",
                                   str(program)], capture_output=True, text=True, check=True).stdout
            needed = [f"usr/lib/{triplet}/{name}"
                      for name in re.findall(r"\(NEEDED\).*\[(.*)\]", text) if name not in own]
            needed += [merged(path) for path in re.findall(r"interpreter: (\S+)\]", text)]
            for path in needed:
                if path not in found:
                    if path not in self.owners:
                        raise PackagesError(f"{program.name} needs {path}, which no package has")
                    found[path] = self.resolve(path)
                    rest.append(self.folder / found[path])
        return found
