"""Runs steps of every capability on a server at the default ports: installed.py STEP..."""
# SPDX-License-Identifier: Apache-2.0
import sys

from lib.seams import capabilities

if __name__ == "__main__":
    for capability in capabilities.ALL:
        for step in sys.argv[1:]:
            with capabilities.Site(9092, 4222, 8222) as site:
                getattr(capability, step)(site)
