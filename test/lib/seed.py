"""The seed of random tests: LEAT_SEED, else the one that CI chose for its run, else a new one."""
# SPDX-License-Identifier: Apache-2.0
import os
import random

SEED = (int(os.environ.get("LEAT_SEED") or os.environ.get("LEAT_DEFAULT_SEED") or 0)
        or random.SystemRandom().randrange(1, 2**31))
