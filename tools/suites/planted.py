#!/usr/bin/env python3
"""Plants known faults in the server, and reports after how many histories the simulation fails."""
# SPDX-License-Identifier: Apache-2.0
# usage: planted.py BUILD [NAME...]
# A patch is applied to copies of its C files. Their objects precede the libraries in the link of
# the simulation, and so replace the originals; the source tree and the build stay as they are.
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
PATCHES = ROOT / "test/sim/server/planted"
TARGET = "sim_server_test"
FIRST_SEED = int(os.environ.get("LEAT_SEED", "1"))
SEED_COUNT = 500


def with_output(words: list[str], path: pathlib.Path) -> list[str]:
    at = words.index("-o") + 1
    return [*words[:at], str(path), *words[at + 1:]]


def build_with(patch: pathlib.Path, build: pathlib.Path, work: pathlib.Path) -> pathlib.Path:
    commands = {entry["file"]: entry["command"]
                for entry in json.loads((build / "compile_commands.json").read_text())}
    names = re.findall(r"^\+\+\+ b/(\S+)", patch.read_text(), re.MULTILINE)
    for name in names:
        (work / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, work / name)
    subprocess.run(["patch", "--silent", "-p1", "-i", patch], cwd=work, check=True)
    objects = [(work / name).with_suffix(".o") for name in names]
    for name, output in zip(names, objects, strict=True):
        words = shlex.split(commands[str(ROOT / name)].replace(str(ROOT / name), str(work / name)))
        subprocess.run([*with_output(words, output), "-w"], cwd=build, check=True)
    steps = subprocess.check_output(["ninja", "-t", "commands", TARGET], cwd=build, text=True)
    link = shlex.split(steps.splitlines()[-1].split(" && ")[1])
    subprocess.run([link[0], *objects, *with_output(link, work / TARGET)[1:]],
                   cwd=build, check=True)
    return work / TARGET


def first_failure(program: pathlib.Path, first: int, last: int,
                  patch: pathlib.Path) -> tuple[int, str] | None:
    lines = re.findall(r"^(Only|Workload|Alone|Point): (.*)", patch.read_text(), re.MULTILINE)
    done = subprocess.run(
        [program], check=False, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        env={**os.environ, "LEAT_SEED": str(first), "LEAT_SEEDS": str(last + 1 - first),
             "LEAT_SIM_STOP": "1", **{f"LEAT_SIM_{name.upper()}": text for name, text in lines}})
    found = re.search(r"LEAT_SEED=(\d+).*", done.stdout)
    return (int(found[1]), found[0]) if found else None


def first_new_failure(program: pathlib.Path, unpatched: pathlib.Path, first: int, last: int,
                      patch: pathlib.Path) -> tuple[int, str] | None:
    """A seed counts only if it passes without the patch."""
    while first <= last and (failure := first_failure(program, first, last, patch)):
        if not (other := first_failure(unpatched, failure[0], failure[0], patch)):
            return failure
        print(f"{patch.stem}: also fails without the patch: {other[1]}", flush=True)
        first = failure[0] + 1
    return None


def last_seed(patch: pathlib.Path) -> int:
    own = re.search(r"^Seeds: (\d+)", patch.read_text(), re.MULTILINE)
    return FIRST_SEED + int(os.environ.get("LEAT_SEEDS", own[1] if own else SEED_COUNT)) - 1


def is_found(patch: pathlib.Path, build: pathlib.Path) -> bool:
    """The seed of the last run is tried first, so that a run is cheap to repeat."""
    note = build / "planted" / patch.stem
    known = int(note.read_text()) if note.exists() else -1
    last = last_seed(patch)
    with tempfile.TemporaryDirectory() as work:
        program = build_with(patch, build, pathlib.Path(work))
        unpatched = build / "test/sim" / TARGET
        failure = (FIRST_SEED <= known <= last
                   and first_new_failure(program, unpatched, known, known, patch)
                   ) or first_new_failure(program, unpatched, FIRST_SEED, last, patch)
    if failure:
        note.parent.mkdir(exist_ok=True)
        note.write_text(str(failure[0]))
    print(f"{patch.stem}: {failure[1] if failure else f'NOT FOUND up to {last}'}", flush=True)
    return bool(failure)


def main() -> int:
    build, *names = sys.argv[1:]
    patches = [PATCHES / f"{name}.patch" for name in names] or sorted(PATCHES.glob("*.patch"))
    found = [is_found(patch, pathlib.Path(build)) for patch in patches]
    print(f"{sum(found)} of {len(found)} planted faults were found")
    return 0 if all(found) else 1


if __name__ == "__main__":
    sys.exit(main())
