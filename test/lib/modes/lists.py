"""Finds the scripts that run in both modes, and checks the lists that name some of their tests."""
# SPDX-License-Identifier: Apache-2.0
import ast
import functools
import pathlib
import sys

TESTS = pathlib.Path(__file__).resolve().parents[2]
FOLDER = TESTS / "modes"
sys.path.append(str(TESTS.parent / "tools/suites"))
import suites

LISTS = ("exceptions.txt", "differences.txt", "sample.txt")
# `./dev compare` runs these, and ctest does not.
COMPARISONS = ("nats/jetstream_compare.py", "nats/tool.py")


@functools.cache
def scripts():
    """Returns the scripts of test/SUITES that start a single server, the longest first, each with
    the CMake targets that its variables name."""
    found = {}
    for suite in sorted(suites.read(), key=lambda suite: -suite.wall_s):
        if suite.script and not suite.script.startswith("cluster/"):
            found.setdefault(suite.script, {}).update(
                each.split("=@") for each in suite.variables if "=@" in each)
    return found | {script: {} for script in COMPARISONS}


@functools.cache
def read(name):
    """Returns the entries of a list, each with its reason: the comment that begins its block."""
    entries = {}
    for block in (FOLDER / name).read_text(encoding="utf-8").split("\n\n"):
        lines = block.splitlines()
        reason = " ".join(line[1:].strip() for line in lines if line.startswith("#"))
        entries |= {line: reason for line in lines if line and not line.startswith("#")}
    return entries


def covers(entry, name):
    return name == entry or name.startswith((f"{entry}/", f"{entry}:", f"{entry}."))


def find(entries, name):
    return next((entry for entry in entries if covers(entry, name)), None)


@functools.cache
def classes_of(path):
    tree = ast.parse(path.read_text(encoding="utf-8"))
    return {each.name: each for each in tree.body if isinstance(each, ast.ClassDef)}


def tests_of(path, name):
    """Returns the methods of a class and of its base classes in the same directory."""
    if not path.exists() or not (tree := classes_of(path).get(name)):
        return set()
    found = {each.name for each in tree.body if isinstance(each, ast.FunctionDef)}
    for base in tree.bases:
        module, _, parent = ast.unparse(base).rpartition(".")
        found |= tests_of(path.with_stem(module) if module else path, parent)
    return found


def exists(entry):
    script, _, test = entry.partition(":")
    if not test:
        return any(covers(entry, each) for each in scripts())
    if script not in scripts():
        return False
    name, _, method = test.partition(".")
    path = TESTS / script
    return method in tests_of(path, name) if method else name in classes_of(path)


def mistakes():
    parts = [name for suite in suites.read() if suite.arguments[:1] == ["both-modes"]
             for name in suite.arguments[1:]]
    found = [f"{suites.TABLE}: no suite runs {script} in both modes"
             for script in scripts() if not find(parts, script)]
    for name in LISTS:
        earlier = [entry for other in LISTS[:LISTS.index(name)] for entry in read(other)]
        for entry, reason in read(name).items():
            if not exists(entry):
                found.append(f"test/modes/{name}: {entry} names no test")
            if not reason:
                found.append(f"test/modes/{name}: {entry} has no reason")
            if other := find(earlier, entry):
                found.append(f"test/modes/{name}: {entry} is in another list as {other}")
    return found
