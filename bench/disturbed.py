"""Runs another row with a slow disk, or beside a program that competes for the CPUs."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import os
import subprocess
from collections.abc import Callable
from collections.abc import Iterator
from typing import Any
from unittest import mock

import rounds


class SlowSync:
    """Each sync of a server or a floor lasts at least 1 ms. Go programs bypass the library, but
    nats-server does not sync during a load unless it is configured to."""

    def __init__(self, load: Any) -> None:
        self.load, self.metrics = load, load.metrics

    @contextlib.contextmanager
    def prepared(self, bench: Any) -> Iterator[Callable[[], Any]]:
        library = bench.floor_path.with_name("libbench_slow_sync.so")
        if not library.exists():
            raise bench.failed(f"{library} is not there; ./dev bench builds it")
        with (mock.patch.dict(os.environ, LD_PRELOAD=str(library)),
              rounds.opened(bench, self.load) as measure):
            yield measure


class Neighbour:
    """A process with the servers' priority computes all the time on each CPU. It begins after the
    warm-up of a JVM, which it would only prolong."""

    def __init__(self, load: Any) -> None:
        self.load, self.metrics = load, load.metrics

    @contextlib.contextmanager
    def prepared(self, bench: Any) -> Iterator[Callable[[], Any]]:
        with rounds.opened(bench, self.load) as measure, contextlib.ExitStack() as stack:
            for cpu in bench.all_cpus:
                process = stack.enter_context(subprocess.Popen(["sha256sum", "/dev/zero"]))
                stack.callback(process.kill)
                os.sched_setaffinity(process.pid, {cpu})
            yield measure
