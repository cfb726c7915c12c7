#!/usr/bin/env python3
"""Runs clang-tidy on the C files named on standard input, unless it has passed them before."""
# SPDX-License-Identifier: Apache-2.0
# A pass is recorded in the user's cache directory, as ccache records an object file. Its key covers
# the file, every header that it includes, the compiler's flags, the checks and the tool's version.
import argparse
import concurrent.futures
import functools
import hashlib
import json
import os
import pathlib
import subprocess
import sys

import ci

PROGRAM = "clang-tidy-22"
ROOT = pathlib.Path(__file__).resolve().parents[2]
# With its own limit of 225,000 states for a function, the analyzer takes five times as long.
FOR_SOURCES = [f"--extra-arg={word}"
               for word in ("-Xclang", "-analyzer-config", "-Xclang", "max-nodes=30000")]
# The analyzer takes most of the time, and tests run under the sanitizers.
FOR_TESTS = ["--checks=-clang-analyzer-*"]


@functools.cache
def digest(path: pathlib.Path) -> str:
    return hashlib.sha256(path.read_bytes()).hexdigest()


def options_of(source: str) -> list[str]:
    # The commands name no standard, because C23 is the default of GCC. It is not Clang's.
    return ["--extra-arg=-std=gnu23", *(FOR_TESTS if source.endswith("_test.c") else FOR_SOURCES)]


class Checker:
    def __init__(self, build: pathlib.Path) -> None:
        commands = ci.read(build / "compile_commands.json")
        self.build = build
        self.version = ci.output_of(PROGRAM, "--version")
        self.commands = {entry["file"]: entry["command"] for entry in json.loads(commands)}
        self.inputs = ci.inputs_of(ci.output_of("ninja", "-C", str(build), "-t", "deps"), build)
        home = os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache"
        self.passed = pathlib.Path(home, "leat", "tidy")
        self.passed.mkdir(parents=True, exist_ok=True)

    def marker(self, source: str) -> pathlib.Path | None:
        """The file that records a pass, or None if the build has not compiled the source."""
        if source not in self.inputs or source not in self.commands:
            return None
        parts = [self.version, self.commands[source].replace(str(ROOT), ""), *options_of(source),
                 *map(digest, [ROOT / ".clang-tidy", *self.inputs[source]])]
        return self.passed / hashlib.sha256("\n".join(parts).encode()).hexdigest()

    def has_passed(self, source: str) -> bool:
        marker = self.marker(source)
        return marker is not None and marker.exists()

    def passes(self, source: str) -> bool:
        marker = self.marker(source)
        done = subprocess.run([PROGRAM, "-p", self.build, "--quiet", *options_of(source), source],
                              capture_output=True, text=True, check=False)
        if done.returncode != 0:
            print(done.stdout or done.stderr, end="", flush=True)
        elif marker:
            marker.touch()
        return done.returncode == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path)
    parser.add_argument("--limit", type=int, help="read at most so many files")
    options = parser.parse_args()
    checker = Checker(options.build.resolve())
    unread = [source for source in sys.stdin.read().splitlines() if not checker.has_passed(source)]
    chosen = unread[:options.limit]
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        results = list(pool.map(checker.passes, chosen))
    if left := len(unread) - len(chosen):
        print(f"dev: clang-tidy has not read {left} more files; ./dev check reads all")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
