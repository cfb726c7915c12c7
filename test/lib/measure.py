"""Bounds on durations and CPU time, which hold only on a machine that runs nothing else."""
# SPDX-License-Identifier: Apache-2.0
#
# `./dev measure` runs the scripts that have such bounds one at a time, and enforces the bounds.
# `./dev test all` runs the same scripts side by side, for their other assertions.
import os

IS_ON = bool(os.environ.get("LEAT_MEASURE"))


def below(value, limit, what):
    if IS_ON and value >= limit:
        raise AssertionError(f"{what}: {value:g} is not below {limit:g}")
