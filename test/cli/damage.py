"""leat after records are lost on disk: consume fails and doctor suggests a remedy."""
# SPDX-License-Identifier: Apache-2.0
import re
import unittest

from lib import case
from lib import command
from lib import damaged


class DamageTest(command.CommandCase):

    @classmethod
    def setUpClass(cls):
        cls.server = damaged.filled(nats=True)
        damaged.zero_end(cls.server)
        cls.server.start()

    def test_from_the_damage_to_its_end(self):
        before = self.leat("consume", damaged.TOPIC, "-e", code=command.FAILED)
        values = [line.split()[0] for line in before.splitlines()]
        self.assertEqual(values, [str(i) for i in range(len(values))])
        lost = f"from offset {len(values)} to {damaged.COUNT - 1}"
        text = self.leat("doctor", code=command.FAILED)
        self.assertIn(f"{damaged.TOPIC} partition 0 has records that are damaged or missing on "
                      f"disk, {lost}", re.sub(r"\s+", " ", text))
        (problem,) = [row for row in self.leat_json("doctor", code=command.FAILED)
                      if row["result"] == "problem"]
        advice = re.search(r"leat (topic accept-loss .*)$", problem["fix"])[1]
        self.leat(*advice.split(), "--yes")
        self.assertNotIn("damaged", self.leat("doctor"))
        self.assertEqual(self.leat("consume", damaged.TOPIC, "-e"), before)


class GroupsTest(command.CommandCase):
    """All logs are lost, including the committed offsets of a group."""

    @classmethod
    def setUpClass(cls):
        cls.server = damaged.filled(nats=True)
        cls.server.start()
        command.run(cls.server.address, "consume", damaged.TOPIC, "-g", "billing", "-n", "5")
        cls.server.stop()
        damaged.lose_logs(cls.server)
        cls.server.start()

    def damaged(self):
        code = command.FAILED
        return [row["what"].split()[0] for row in self.leat_json("doctor", code=code)
                if "damaged" in row["what"]]

    def test_groups_heal(self):
        """Once the surviving group state is known, the groups' log is rewritten."""
        self.leat("consume", damaged.TOPIC, "-g", "billing", "-e", code=command.FAILED)
        case.eventually(lambda: self.damaged() == [damaged.TOPIC], 20 * case.SLOWER, 0.2,
                        what=self.damaged)
        self.leat("topic", "accept-loss", "--all", "--yes")
        self.assertEqual(self.leat("consume", damaged.TOPIC, "-g", "billing", "-e"), "")


if __name__ == "__main__":
    unittest.main()
