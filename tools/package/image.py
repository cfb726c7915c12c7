#!/usr/bin/env python3
"""Writes a container image of Leat for several architectures, without a container engine."""
# SPDX-License-Identifier: Apache-2.0
import argparse
import datetime
import json
import os
import pathlib
import posixpath
import re
import shutil
import subprocess
import sys
from typing import Any

sys.dont_write_bytecode = True
import image_packages
from image_oci import Layer
from image_oci import Layout

ROOT = pathlib.Path(__file__).resolve().parents[2]
USER = 65532
DATA = "var/lib/leat"
# Packages in the image besides the libraries: a shell with its tools, common licences, CA
# certificates, time zones, and the terminal descriptions and UTF-8 locale that libedit needs.
EXTRA_PACKAGES = ["busybox-static", "base-files", "ca-certificates", "tzdata", "ncurses-base",
                  "libc-bin"]
COPIED = re.compile(r"usr/share/(common-licenses|zoneinfo(?!/right/|/posix/))/"
                    r"|usr/lib/terminfo/|usr/lib/locale/C\.utf8/LC_CTYPE"
                    # glibc loads these for the usual values of leat's --encoding.
                    r"|usr/lib/[^/]+/gconv/(gconv-modules(?!\.cache)|UTF-|CP12|ISO8859-|MACINTOSH)")
JAVA_PACKAGE = "openjdk-17-jre-headless"
# The parts of Java that Kafka's controller does not load, and whose libraries the image lacks.
JAVA_UNUSED = re.compile(r".*/(man|legal|docs|zero|bin/(?!java$)|lib/(ct|jexec|lib(awt|fontmanager"
                         r"|instrument|j2|javajpeg|jsound|lcms|mlib)))|.*_nocoops\.jsa")
AUTHORITIES = "usr/share/ca-certificates/mozilla/"
TOOLS = """[ awk base64 basename cat chmod chown cp cut date dd df diff dirname du echo env expr
    false find grep gunzip gzip head hostname id kill less ln ls md5sum mkdir mktemp more mv nc
    netstat nproc nslookup od pidof ping printf ps pwd readlink realpath rm rmdir sed seq sh
    sha256sum sleep sort stat strings tail tar tee test time timeout top touch tr true uname uniq vi
    wc wget which whoami xargs""".split()


def run(*command: str, **environment: str) -> None:
    """Runs a command and shows its output only if it fails."""
    done = subprocess.run(command, check=False, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, env=os.environ | environment)
    if done.returncode != 0:
        raise image_packages.PackagesError(f"{' '.join(command)} failed:\n{done.stdout[-5000:]}")


def compile_targets(build: pathlib.Path, *targets: str) -> None:
    """Shows its progress on standard error, because it takes minutes."""
    if subprocess.call(["cmake", "--build", build, "--target", *targets], stdout=sys.stderr) != 0:
        raise image_packages.PackagesError(f"the build in {build} has failed")


def output(*command: str) -> str:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()


def configure_cross(architecture: str, sysroot: image_packages.Sysroot,
                    build: pathlib.Path) -> pathlib.Path:
    run("cmake", "-S", str(ROOT), "--preset", "release", "-B", str(build),
        "--toolchain", str(ROOT / "cmake/cross.cmake"),
        f"-DLEAT_TRIPLET={image_packages.TRIPLETS[architecture]}",
        f"-DLEAT_SYSROOT={sysroot.folder}")
    return build


class Builder:
    """Builds the image of one architecture."""

    def __init__(self, architecture: str, options: argparse.Namespace) -> None:
        self.architecture = architecture
        self.options = options
        self.triplet = image_packages.TRIPLETS[architecture]
        self.folder = options.folder / architecture
        names = [*options.packages, *EXTRA_PACKAGES, *([JAVA_PACKAGE] if options.jars else [])]
        packages = image_packages.download(architecture, names, self.folder / "apt")
        self.sysroot = image_packages.Sysroot(self.folder / "root", packages)
        self.stage = self.folder / "stage"
        self.owners: set[str] = {"base-files", "libsqlite3-0"}  # leatd contains SQLite

    def install(self) -> None:
        """Installs the stripped programs into the stage, from the native build or a cross build."""
        build = self.options.build
        if self.architecture != self.options.native:
            build = configure_cross(self.architecture, self.sysroot, self.folder / "build")
            compile_targets(build, "leatd", "leat")
        shutil.rmtree(self.stage, ignore_errors=True)
        run("cmake", "--install", str(build), "--prefix", "/usr", "--strip",
            DESTDIR=str(self.stage))

    def copy(self, layer: Layer, path: str, mode: int = 0o644) -> None:
        """Copies the file that `path` resolves to in the sysroot, and records its package."""
        found = self.sysroot.resolve(path)
        self.owners |= {self.sysroot.owners[path], self.sysroot.owners[found]}
        layer.file(found, (self.sysroot.folder / found).read_bytes(), mode)
        if found != path:
            layer.link(path, posixpath.relpath(found, posixpath.dirname(path)))

    def libraries(self) -> Layer:
        """Returns the layer that changes only with Debian: libraries, shell, licences."""
        layer = Layer(self.options.epoch)
        for name in image_packages.MERGED:
            layer.link(name, f"usr/{name}")
            layer.folder(f"usr/{name}")
        programs = [self.stage / "usr/bin" / name for name in ("leatd", "leat")]
        # leatd loads these for a bucket and for endpoints.
        loaded = [f"usr/lib/{self.triplet}/{name}" for name in ("libcurl.so.4", "libpq.so.5")]
        programs += [self.sysroot.folder / self.sysroot.resolve(path) for path in loaded]
        for path in (*loaded, *self.sysroot.libraries(self.triplet, programs)):
            self.copy(layer, path, 0o755)
        # OpenSSL loads this module for key stores with outdated ciphers.
        self.copy(layer, f"usr/lib/{self.triplet}/ossl-modules/legacy.so", 0o755)
        self.copy(layer, "usr/bin/busybox", 0o755)
        for tool in TOOLS:
            layer.link(f"usr/bin/{tool}", "busybox")
        self.copy(layer, "usr/lib/os-release")
        layer.link("etc/os-release", "../usr/lib/os-release")
        for path in sorted(self.sysroot.owners):
            if COPIED.match(path) and self.sysroot.resolve(path) in self.sysroot.owners:
                self.copy(layer, path)
        self.authorities(layer)
        if self.options.jars:
            self.controller(layer)
        for owner in sorted(self.owners):
            text = self.sysroot.folder / self.sysroot.resolve(f"usr/share/doc/{owner}/copyright")
            layer.file(f"usr/share/doc/{owner}/copyright", text.read_bytes())
            # Image scanners look here for packages when there is no package manager.
            layer.file(f"var/lib/dpkg/status.d/{owner}", self.sysroot.controls[owner].encode())
        self.system(layer)
        return layer

    def authorities(self, layer: Layer) -> None:
        """Adds the CA certificates as one bundle, at OpenSSL's default location."""
        paths = [path for path in sorted(self.sysroot.owners) if path.startswith(AUTHORITIES)]
        self.owners |= {self.sysroot.owners[path] for path in paths}
        layer.file("etc/ssl/certs/ca-certificates.crt",
                   b"".join((self.sysroot.folder / path).read_bytes() for path in paths))
        layer.link("usr/lib/ssl/cert.pem", "/etc/ssl/certs/ca-certificates.crt")

    def controller(self, layer: Layer) -> None:
        """Adds Debian's Java runtime and the jars of Kafka's controller."""
        home = f"usr/lib/jvm/java-17-openjdk-{self.architecture}/"
        paths = [path for path in sorted(self.sysroot.owners)
                 if path.startswith(home) and not JAVA_UNUSED.match(path)
                 and self.sysroot.resolve(path) in self.sysroot.owners]
        programs = [self.sysroot.folder / path for path in paths
                    if path.endswith((".so", "/java", "/jspawnhelper"))]
        for path in paths:
            self.copy(layer, path, 0o755 if self.sysroot.folder / path in programs else 0o644)
        for path in self.sysroot.libraries(self.triplet, programs):
            self.copy(layer, path, 0o755)
        layer.link("usr/bin/java", f"/{home}bin/java")
        for jar in sorted(self.options.jars.glob("*.jar")):
            layer.file(f"usr/share/leat/controller/{jar.name}", jar.read_bytes())
        for name in ("debian/controller/copyright", "controller-jars.txt"):
            layer.file(f"usr/share/doc/leat-controller/{posixpath.basename(name)}",
                       (ROOT / "etc" / name).read_bytes())

    def system(self, layer: Layer) -> None:
        layer.file("etc/passwd", b"root:x:0:0:root:/root:/bin/sh\n"
                   b"leat:x:%d:%d:Leat:/%s:/bin/sh\n" % (USER, USER, DATA.encode()))
        layer.file("etc/group", b"root:x:0:\nleat:x:%d:\n" % USER)
        layer.file("etc/nsswitch.conf", b"hosts: files dns\n")
        layer.folder("tmp", 0o1777)
        layer.folder("root", 0o700)
        layer.folder("run/nats", owner=USER)
        layer.link("var/run", "../run")

    def programs(self) -> Layer:
        """Returns the layer that changes with Leat."""
        layer = Layer(self.options.epoch)
        for name in ("leatd", "leat"):
            layer.file(f"usr/bin/{name}", (self.stage / "usr/bin" / name).read_bytes(), 0o755)
        layer.link("usr/bin/nats-server", "leatd")
        layer.link("nats-server", "usr/bin/leatd")
        layer.file("usr/share/doc/leat/copyright", (ROOT / "LICENSE").read_bytes())
        layer.file("usr/share/doc/leat/sbom.spdx.json", self.materials())
        layer.file("etc/leat/leat.conf", (ROOT / "etc/leat.conf").read_bytes())
        scripts = ROOT / "etc/image"
        layer.file("usr/bin/bash", (scripts / "bash.sh").read_bytes(), 0o755)
        layer.file("entrypoint", (scripts / "entrypoint.sh").read_bytes(), 0o755)
        layer.file("etc/kafka/docker/run", (scripts / "run.sh").read_bytes(), 0o755)
        # The paths of Confluent's image; test libraries edit these files before they start it.
        folder = "etc/confluent/docker"
        layer.folder(folder, owner=USER)
        for name in ("run", "launch"):
            layer.link(f"{folder}/{name}", "/etc/kafka/docker/run")
        for name in ("configure", "ensure", "bash-config"):
            text = (scripts / "configure.sh").read_bytes() if name != "bash-config" else b""
            layer.file(f"{folder}/{name}", text, 0o755, owner=USER)
        layer.folder(DATA, 0o700, owner=USER)
        # A new volume gets the owner of the directory that it covers.
        for folder in ("data", "bitnami/kafka", "var/lib/kafka", "var/lib/kafka/data"):
            layer.folder(folder, owner=USER)
        return layer

    def materials(self) -> bytes:
        """The packages of the image as a bill of materials (SPDX 2.3)."""
        packages = [{"SPDXID": "SPDXRef-leat", "name": "leat", "versionInfo": self.options.version,
                     "licenseDeclared": "Apache-2.0", "downloadLocation": "NOASSERTION",
                     "filesAnalyzed": False}]
        for owner in sorted(self.owners):
            version = field(self.sysroot.controls[owner], "Version")
            packages.append({
                "SPDXID": "SPDXRef-" + re.sub(r"[^A-Za-z0-9.-]", "-", owner), "name": owner,
                "versionInfo": version, "supplier": "Organization: Debian",
                "downloadLocation": "NOASSERTION", "filesAnalyzed": False,
                "externalRefs": [{
                    "referenceCategory": "PACKAGE-MANAGER", "referenceType": "purl",
                    "referenceLocator":
                        f"pkg:deb/debian/{owner}@{version}?arch={self.architecture}"}]})
        if self.options.jars:
            packages += jar_materials()
        name = f"leat-{self.options.version}-{self.architecture}"
        return json.dumps({
            "spdxVersion": "SPDX-2.3", "dataLicense": "CC0-1.0", "SPDXID": "SPDXRef-DOCUMENT",
            "name": name, "documentNamespace": f"urn:leat:{name}",
            "creationInfo": {"created": created(self.options.epoch),
                             "creators": ["Tool: image.py"]},
            "packages": packages, "documentDescribes": ["SPDXRef-leat"]}, indent=1).encode()


def jar_materials() -> list[dict[str, Any]]:
    text = (ROOT / "etc/controller-jars.txt").read_text(encoding="ascii")
    return [{"SPDXID": "SPDXRef-" + name.replace("_", "-"), "name": name, "versionInfo": version,
             "licenseDeclared": licence, "downloadLocation": "NOASSERTION", "filesAnalyzed": False,
             "externalRefs": [{"referenceCategory": "PACKAGE-MANAGER", "referenceType": "purl",
                               "referenceLocator": f"pkg:maven/{group}/{name}@{version}"}]}
            for group, name, version, licence in re.findall(
                r"^([\w.-]+):(\S+):(\S+) \w+ (\S+)$", text, flags=re.MULTILINE)]


def field(control: str, name: str) -> str:
    match = re.search(rf"^{name}: (.*)$", control, flags=re.MULTILINE)
    return match[1] if match else ""


def created(epoch: int) -> str:
    return datetime.datetime.fromtimestamp(epoch, datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def config_of(version: str) -> dict[str, Any]:
    return {
        "User": f"{USER}:{USER}",
        "Env": ["PATH=/usr/bin:/usr/sbin"],
        "Entrypoint": ["/entrypoint"],
        "WorkingDir": "/" + DATA,
        "Volumes": {"/" + DATA: {}},
        "ExposedPorts": {"9092/tcp": {}, "4222/tcp": {}},
        "Labels": labels(version),
    }


def labels(version: str) -> dict[str, str]:
    return {"org.opencontainers.image.title": "Leat",
            "org.opencontainers.image.description": "One log for Kafka and NATS clients",
            "org.opencontainers.image.licenses": "Apache-2.0",
            "org.opencontainers.image.version": version}


def options_of(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=pathlib.Path, required=True,
                        help="the release build for this machine's architecture")
    parser.add_argument("--folder", type=pathlib.Path, required=True,
                        help="where to work and write")
    parser.add_argument("--packages", required=True, type=str.split,
                        help="the Debian packages that a build of leatd and leat needs")
    parser.add_argument("--jars", type=pathlib.Path,
                        help="the jars of Kafka's controller, for the image leat:cluster")
    parser.add_argument("architectures", nargs="*", metavar="ARCHITECTURE",
                        help="amd64 or arm64; both unless told")
    options = parser.parse_args(arguments)
    options.architectures = options.architectures or list(image_packages.TRIPLETS)
    if unknown := set(options.architectures) - set(image_packages.TRIPLETS):
        parser.error(f"no image is made for {', '.join(unknown)}: take amd64 or arm64")
    return options


def main(arguments: list[str]) -> int:
    options = options_of(arguments)
    epoch, options.version = output(str(ROOT / "tools/package/commit.sh")).split()
    options.epoch = int(epoch)
    options.native = output("dpkg", "--print-architecture")
    options.folder.mkdir(parents=True, exist_ok=True)
    options.folder = options.folder.resolve()
    shutil.rmtree(options.folder / "oci", ignore_errors=True)
    layout = Layout(options.folder / "oci")
    try:
        for architecture in options.architectures:
            builder = Builder(architecture, options)
            builder.install()
            layers = [builder.libraries(), builder.programs()]
            layout.image(architecture, created(options.epoch), config_of(options.version), layers)
    except image_packages.PackagesError as error:
        print(f"image: {error}", file=sys.stderr)
        return 1
    tag = options.version.replace("~", "-")
    layout.finish("leat:cluster" if options.jars else "leat:latest", labels(options.version))
    for old in options.folder.glob("leat-*.tar"):
        old.unlink()
    archive = options.folder / f"leat-{tag}.tar"
    layout.archive(archive, options.epoch)
    for architecture, size in layout.sizes.items():
        print(f"{architecture}: {size / 1e6:.1f} MB compressed")
    print(archive)
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
