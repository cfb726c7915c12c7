"""Two servers that a gateway joins, each the only one of its region."""
# SPDX-License-Identifier: Apache-2.0
import contextlib

from lib import case
from lib import jetstream
from lib import leatd
from lib.upgrade import make
from lib.upgrade import secured


class Region(leatd.Server):
    def __init__(self, name):
        super().__init__(nats=True, cores=1)
        self.name, self.gateway_port, self.http_port = name, leatd.free_port(), leatd.free_port()

    def join(self, other):
        self.config = f"""server_name: {self.name}1
            jetstream: enabled
            kafka {{ {make.NO_EXPIRY} }}
            gateway {{ name: {self.name}, listen: "127.0.0.1:{self.gateway_port}", gateways: [
                {{ name: {other.name}, url: "nats://127.0.0.1:{other.gateway_port}" }}] }}"""

    def nats(self):
        return jetstream.Client(self.nats_port)

    def wait_other(self, **wanted):
        """Waits until this region reports the other one with these fields."""
        with self.nats() as client:
            def other():
                (found,) = client.must("GATEWAY.INFO")["regions"]
                return {key: found[key] for key in wanted}
            case.eventually_equal(other, wanted, secured.TIMEOUT_S, 0.05)


def pair(enter):
    """Returns the east and the west, not yet started. enter() takes a context that closes each."""
    east, west = (enter(contextlib.closing(Region(name))) for name in ("east", "west"))
    east.join(west)
    west.join(east)
    return east, west
