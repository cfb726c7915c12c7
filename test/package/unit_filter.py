"""Writes the seccomp filter of a systemd unit as a BPF program: unit_filter.py UNIT FILE."""
# SPDX-License-Identifier: Apache-2.0
#
# The system call groups come from the installed systemd. A forbidden call kills the process
# regardless of SystemCallErrorNumber, so that no test can overlook it.
import errno
import mmap
import pathlib
import socket
import subprocess
import sys

import pyseccomp as seccomp

ADDRESS_FAMILY_MAX = 64


def values_of(unit, name):
    return [line.partition("=")[2] for line in unit.splitlines() if line.startswith(name + "=")]


def groups():
    """{group: its system calls and groups}"""
    found = {}
    listed = subprocess.run(["systemd-analyze", "syscall-filter", "--no-pager"], check=True,
                            text=True, capture_output=True).stdout
    for block in listed.split("\n\n"):
        words = [line.strip() for line in block.splitlines() if not line.strip().startswith("#")]
        if words and words[0].startswith("@"):
            found[words[0]] = words[1:]
    return found


def expand(names, known):
    calls = set()
    for name in names:
        calls |= expand(known[name], known) if name.startswith("@") else {name}
    return calls


def allowed_calls(unit):
    known = groups()
    calls = expand(["@default"], known)
    for value in values_of(unit, "SystemCallFilter"):
        named = expand(value.lstrip("~").split(), known)
        calls = calls - named if value.startswith("~") else calls | named
    return calls


def filter_of(unit):
    rules = seccomp.SyscallFilter(seccomp.KILL_PROCESS)
    calls = allowed_calls(unit)
    families = [getattr(socket, name) for value in values_of(unit, "RestrictAddressFamilies")
                for name in value.split()]
    if families:
        calls.remove("socket")
        for family in range(ADDRESS_FAMILY_MAX):
            action = seccomp.ALLOW if family in families else seccomp.ERRNO(errno.EAFNOSUPPORT)
            rules.add_rule(action, "socket", seccomp.Arg(0, seccomp.EQ, family))
    if values_of(unit, "MemoryDenyWriteExecute") == ["yes"]:
        calls -= {"mmap", "mprotect"}
        for call, bit in (("mmap", mmap.PROT_WRITE), ("mmap", mmap.PROT_EXEC),
                          ("mprotect", mmap.PROT_EXEC)):
            rules.add_rule(seccomp.ALLOW, call, seccomp.Arg(2, seccomp.MASKED_EQ, bit, 0))
    if values_of(unit, "RestrictNamespaces") == ["yes"]:
        calls.remove("clone3")
        rules.add_rule(seccomp.ERRNO(errno.ENOSYS), "clone3")
    for call in sorted(calls):
        # Negative numbers stand for calls that this architecture does not have.
        if seccomp.resolve_syscall(seccomp.Arch.NATIVE, call) >= 0:
            rules.add_rule(seccomp.ALLOW, call)
    return rules


if __name__ == "__main__":
    with open(sys.argv[2], "wb") as program:
        filter_of(pathlib.Path(sys.argv[1]).read_text(encoding="utf-8")).export_bpf(program)
