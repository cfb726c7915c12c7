"""The leatd in LEAT_RELEASED, of 0.4 or later, continues the state that this version wrote."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import os
import unittest
import unittest.mock

from lib import leatd
from upgrade import resumed


class RevertedTest(unittest.TestCase):
    def test_the_release_continues_each_kind_of_state(self):
        for kind, (form, end) in itertools.product(resumed.KINDS, resumed.FORMS):
            name, sample = f"{kind.kind}-{form}-{end}", kind()
            with self.subTest(name):
                try:
                    sample.begin(name)
                    sample.populate()
                    sample.end(is_kill=end == "killed")
                    with unittest.mock.patch.object(leatd, "BINARY", os.environ["LEAT_RELEASED"]):
                        sample.resume()
                finally:
                    sample.doCleanups()


if __name__ == "__main__":
    unittest.main()
