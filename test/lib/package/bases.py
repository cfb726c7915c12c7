"""Builds substitutes for the base images of the Dockerfile, so that its tests need no registry."""
# SPDX-License-Identifier: Apache-2.0
#
# Each is a minimal Debian 12, to which this machine's installation of the image's tools is added.
import pathlib
import shutil
import sys

from lib.package import roots

DEBIAN = "debian:12-slim"
JAVA_HOME = "opt/java/openjdk"


def make_debian(root):
    """Like Debian's own image, it has the security archive and no manual pages."""
    roots.run("cp", "-a", roots.minimal(12), root)
    shutil.rmtree(root / "usr/share/man")
    (root / "etc/hosts").touch()
    with (root / "etc/apt/sources.list").open("a") as sources:
        print("deb", roots.mirror("bookworm-security"), "bookworm-security main", file=sources)


def home_of(program):
    return pathlib.Path(shutil.which(program)).resolve().parents[1]


def dangling(folder, names):
    return [name for name in names if not pathlib.Path(folder, name).exists()]


def install(root, source, folder, **programs):
    """Copies an installation, and puts scripts that start its programs into /usr/local/bin.
    Through a link, Python would create environments that do not find its library."""
    shutil.copytree(source, root / folder, ignore=dangling)
    (root / "usr/local/bin").mkdir(parents=True, exist_ok=True)
    for name, path in programs.items():
        script = root / "usr/local/bin" / name
        script.write_text(f'#!/bin/sh\nexec /{folder}/{path} "$@"\n')
        script.chmod(0o755)


def add_python(root):
    install(root, sys.base_prefix, "opt/python", python3="bin/python3")


def add_node(root):
    install(root, home_of("npm"), "usr/local/lib/node_modules/npm", npm="bin/npm-cli.js")
    shutil.copy(shutil.which("node"), root / "usr/local/bin")


def add_java(root):
    install(root, home_of("java"), JAVA_HOME, java="bin/java")


def add_maven(root):
    add_java(root)
    install(root, home_of("mvn"), "usr/share/maven", mvn="bin/mvn")


# The function that adds the tools of each image to a directory.
TOOLS = {"python:3.14-slim-bookworm": add_python, "node:26-bookworm-slim": add_node,
         "eclipse-temurin:25-jre": add_java, "maven:3-eclipse-temurin-25": add_maven}
