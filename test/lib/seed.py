"""The seed of randomized tests: LEAT_SEED, else the seed of the CI run, else a random one."""
# SPDX-License-Identifier: Apache-2.0
import os
import random

SEED = (int(os.environ.get("LEAT_SEED") or os.environ.get("LEAT_DEFAULT_SEED") or 0)
        or random.SystemRandom().randrange(1, 2**31))
