"""Each entry of the lists in this directory names a test and has a reason."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from lib.modes import lists

if __name__ == "__main__":
    sys.exit("\n".join(lists.mistakes()) or None)
