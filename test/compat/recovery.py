"""Runs the manual's recovery procedures, which are in recovery_*.py."""
# SPDX-License-Identifier: Apache-2.0
import pathlib


def load_tests(loader, *_):
    return loader.loadTestsFromNames(
        sorted(path.stem for path in pathlib.Path(__file__).parent.glob("recovery_*.py")))
