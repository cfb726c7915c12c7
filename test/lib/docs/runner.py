"""Runs the code blocks of a Markdown page and compares their output (test/docs/README.md)."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import dataclasses
import os
import pathlib
import re
import select
import shlex
import signal
import subprocess
import time

from lib import leatd

FENCE = re.compile(r"^( *)```(.*)\n((?s:.*?))^\1```$", re.MULTILINE)
MARKS = {"file", "needs", "online", "fails", "retry", "skip"}
ISOLATED = (*leatd.UNSHARE, "--net", "sh", "-c",
            'ip link set lo up && exec "$@"', "-")
TIMEOUT_S = 300 * leatd.SLOWER
OUTPUT_TIMEOUT_S = (300 if leatd.IS_FOUNDED else 60) * leatd.SLOWER  # a cluster starts a JVM


@dataclasses.dataclass
class Block:
    place: str
    language: str
    marks: dict
    text: str

    def commands(self):
        """Returns each command with the output that the page shows, or None in an sh block."""
        found = []
        for line in re.findall(r"(?:.*\\\n)*.*\n", self.text):
            if self.language == "sh":
                if found and found[-1][0].startswith('leat sql "') and found[-1][0].count('"') % 2:
                    found[-1][0] += line
                elif line.strip() and not line.startswith("#"):
                    found.append([line, None])
            elif line.startswith("$ "):
                found.append([line[2:], ""])
            else:
                found[-1][1] += line
        return found


def blocks_of(page, heading=""):
    """Returns the blocks of a page, or of its section with that second-level heading. A block that
    is neither run nor marked is an error."""
    text = page.read_text(encoding="utf-8")
    start = text.index(f"\n## {heading}\n") + 1 if heading else 0
    end = f"{text}\n## ".index("\n## ", start) if heading else len(text)
    blocks = []
    for match in FENCE.finditer(text, start, end):
        place = f"{page.name}:{text.count(chr(10), 0, match.start()) + 1}"
        language, *words = shlex.split(match[2]) or [""]
        marks = dict(word.partition("=")[::2] for word in words)
        if unknown := marks.keys() - MARKS:
            raise AssertionError(f"{place}: unknown marks {sorted(unknown)}")
        runs = language in ("sh", "console") and "skip" not in marks
        if not (runs or marks.get("file") or marks.get("skip")):
            raise AssertionError(f'{place}: the block needs file=NAME or skip="REASON"')
        blocks.append(Block(place, language, marks, re.sub(f"(?m)^{match[1]}", "", match[3])))
    return blocks


def matches(shown, output):
    """Compares words, not spacing. '...' stands for any text."""
    pattern = ".*".join(re.escape(" ".join(part.split())) for part in shown.split("..."))
    return re.fullmatch(pattern, " ".join(output.split())) is not None


class Shell:
    """One bash whose variables and background jobs last until close()."""

    def __init__(self, folder, environment, prefix=()):
        self.process = subprocess.Popen(
            [*prefix, "bash", "-o", "pipefail"], cwd=folder, env=environment, text=True, bufsize=1,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)

    def run(self, command, log):
        """Returns the exit status, or a description if there is none."""
        self.process.stdin.write(f"eval {shlex.quote(command)} >'{log}' 2>&1 </dev/null; echo $?\n")
        if not select.select([self.process.stdout], [], [], TIMEOUT_S)[0]:
            return "timed out"
        status = self.process.stdout.readline()
        return int(status) if status else "the shell ended"

    def close(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.communicate()


class Session:
    """Follows one page in folder/work, in a network namespace that has only loopback."""

    def __init__(self, folder, environment):
        self.work = pathlib.Path(folder, "work")
        self.work.mkdir()
        self.logs = []
        self.shell = Shell(self.work, environment, ISOLATED)
        self.online_shell = Shell(self.work, environment)

    def close(self):
        self.shell.close()
        self.online_shell.close()

    def run_command(self, block, command, shown):
        shell = self.online_shell if "online" in block.marks else self.shell
        log = self.work.parent / f"{len(self.logs)}.log"
        self.logs.append(log)
        is_background = command.rstrip().endswith("&")
        deadline = time.monotonic() + OUTPUT_TIMEOUT_S
        status = shell.run(command, log)
        while True:
            output = log.read_text(errors="replace")
            has_ended = isinstance(status, int)
            if (has_ended and (status != 0) == ("fails" in block.marks)
                    and (shown is None or matches(shown + "..." * is_background, output))):
                return
            may_wait = has_ended and (is_background or "retry" in block.marks)
            if not may_wait or time.monotonic() > deadline:
                raise AssertionError(f"{block.place}: {command}exit status: {status}\n"
                                     f"--- the page shows\n{shown or ''}"
                                     f"--- the output\n{output[-3000:]}")
            time.sleep(0.05)
            if not is_background:
                status = shell.run(command, log)

    def follow(self, page, is_complete, heading=""):
        """Runs the page or one section, and returns a line for each block that was left out. Blocks
        that need other tools run only if is_complete."""
        left_out = []
        for block in blocks_of(page, heading):
            if "skip" in block.marks:
                left_out.append(f"{block.place}: {block.marks['skip']}")
            elif "needs" in block.marks and not is_complete:
                left_out.append(f"{block.place}: needs {block.marks['needs']} (./dev docs-test)")
            elif "file" in block.marks:
                path = self.work / block.marks["file"]
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_text(block.text, encoding="utf-8")
            else:
                for command, shown in block.commands():
                    self.run_command(block, command, shown)
        for log in self.logs:
            if leatd.FAULT.search(output := log.read_text(errors="replace")):
                raise AssertionError(f"leatd crashed:\n{output[-5000:]}")
        return left_out
