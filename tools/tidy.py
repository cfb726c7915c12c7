#!/usr/bin/env python3
"""Runs clang-tidy on the C files named on standard input, unless it has passed them before."""
# SPDX-License-Identifier: Apache-2.0
# A pass is recorded in the user's cache directory, as ccache records an object file. Its key covers
# the file, every header that it includes, the compiler's flags, the checks and the tool's version.
import concurrent.futures
import functools
import hashlib
import json
import os
import pathlib
import subprocess
import sys

import ci

PROGRAM = "clang-tidy-14"
ROOT = pathlib.Path(__file__).resolve().parents[1]
# With its own limit of 225,000 states for a function, the analyzer takes five times as long.
FOR_SOURCES = [f"--extra-arg={word}"
               for word in ("-Xclang", "-analyzer-config", "-Xclang", "max-nodes=30000")]
# The analyzer takes most of the time, and tests run under the sanitizers.
FOR_TESTS = ["--checks=-clang-analyzer-*"]


@functools.cache
def digest(path: pathlib.Path) -> str:
    return hashlib.sha256(path.read_bytes()).hexdigest()


class Checker:
    def __init__(self, build: pathlib.Path) -> None:
        # Clang 14 knows C23 only by the name of its draft.
        commands = ci.read(build / "compile_commands.json").replace("-std=gnu23", "-std=gnu2x")
        self.database = build / "tidy"
        self.database.mkdir(exist_ok=True)
        (self.database / "compile_commands.json").write_text(commands)
        self.version = ci.output_of(PROGRAM, "--version")
        self.commands = {entry["file"]: entry["command"] for entry in json.loads(commands)}
        self.inputs = ci.inputs_of(ci.output_of("ninja", "-C", str(build), "-t", "deps"), build)
        home = os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache"
        self.passed = pathlib.Path(home, "leat", "tidy")
        self.passed.mkdir(parents=True, exist_ok=True)

    def marker(self, source: str, options: list[str]) -> pathlib.Path | None:
        """The file that records a pass, or None if the build has not compiled the source."""
        if source not in self.inputs or source not in self.commands:
            return None
        parts = [self.version, self.commands[source].replace(str(ROOT), ""), *options,
                 *map(digest, [ROOT / ".clang-tidy", *self.inputs[source]])]
        return self.passed / hashlib.sha256("\n".join(parts).encode()).hexdigest()

    def passes(self, source: str) -> bool:
        options = FOR_TESTS if source.endswith("_test.c") else FOR_SOURCES
        marker = self.marker(source, options)
        if marker and marker.exists():
            return True
        done = subprocess.run([PROGRAM, "-p", str(self.database), "--quiet", *options, source],
                              capture_output=True, text=True, check=False)
        if done.returncode != 0:
            print(done.stdout or done.stderr, end="", flush=True)
        elif marker:
            marker.touch()
        return done.returncode == 0


def main() -> int:
    checker = Checker(pathlib.Path(sys.argv[1]).resolve())
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        results = list(pool.map(checker.passes, sys.stdin.read().splitlines()))
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
