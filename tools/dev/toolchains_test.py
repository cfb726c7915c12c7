"""./dev and CMake name a toolchain that is missing or too old, and build nothing."""
# SPDX-License-Identifier: Apache-2.0
import os
import pathlib
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]


class ToolchainTest(unittest.TestCase):
    def run_with(self, program, script, *command):
        """Returns the error output of the command, with the script in the program's place."""
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / program).write_text(f"#!/bin/sh\n{script}\n")
        (folder / program).chmod(0o755)
        done = subprocess.run(command, cwd=folder, text=True, capture_output=True, check=False,
                              timeout=60,
                              env=os.environ | {"PATH": f"{folder}:{os.environ['PATH']}", "CC": ""})
        self.assertEqual(done.returncode, 1, done.stderr)
        return done.stderr

    def test_dev_names_an_old_toolchain(self):
        for command, program, output, need, found in (
                ("run", "cc", "12", "GCC 16", "12"),
                ("run", "cc", "clang version 14.0.6", "Clang 22", "14.0.6"),
                ("leat", "cmake", "cmake version 3.25.1", "CMake 4.4", "3.25.1"),
                ("demo", "python3", "Python 3.9.2", "Python 3.14", "3.9.2"),
                ("test", "node", "v18.20.4", "Node.js 26", "18.20.4"),
                ("cluster", "java", "openjdk 17.0.15", "Java 25", "17.0.15")):
            with self.subTest(need):
                self.assertEqual(
                    self.run_with(program, f"echo {output}", ROOT / "dev", command),
                    f"dev: {command} needs {need} or later, but {program} has version {found}\n")

    def test_dev_names_a_missing_toolchain(self):
        self.assertEqual(self.run_with("node", "exit 127", ROOT / "dev", "run"),
                         "dev: run needs Node.js 26 or later, but has found no node\n")

    def test_cmake_refuses_an_old_compiler(self):
        older = "-w -U__GNUC__ -D__GNUC__=12 -U__clang_major__ -D__clang_major__=14"
        said = self.run_with("old", f'exec cc {older} "$@"', "cmake", "-G", "Ninja", "-S", ROOT,
                             "-DCMAKE_C_COMPILER=old")
        self.assertIn("Leat needs GCC 16 or Clang 22", said)


if __name__ == "__main__":
    unittest.main()
