"""Runs `leat` commands and HTTP requests, and returns their CSV headers and JSON fields."""
# SPDX-License-Identifier: Apache-2.0
#
# A step is a command line, or a request: its method, target, content type and body. A release's
# file has its steps, so the servers below must keep the objects that those steps name.
import base64
import contextlib
import http.client
import json
import shlex
import subprocess

from lib import bucket
from lib import case
from lib import command
from lib import jetstream
from lib import leatd
from lib import transactional
from lib.cluster import trio
from lib.mqtt import device
from lib.upgrade import interface
from lib.upgrade import regions
from lib.upgrade import secured
from lib.upgrade import streams
from lib.upgrade import views

STANDALONE = """
version
help
topic create shop extra -p 1
topic list
topic grow extra 2
topic add-partitions extra --num 1
topic config shop retention.ms=1000000000
topic config shop
topic alter-config shop --set retention.bytes=1000000000
produce shop '{"card":"4111111111111111"}'
topic produce shop '{"card":"4111111111111111"}'
topic describe shop
demo demo-orders demo-payments -n 1 --yes
sql 'SELECT * FROM sys.topics'
query list
query describe counted
query why counted
query pause counted
query resume counted
dashboard import copied dashboard.json
dashboard list
dashboard delete copied --yes
schema create shop-value schema.avsc
schema list
schema versions shop-value
schema show shop-value
schema check shop-value schema.avsc
schema compatibility shop-value full
schema compatibility shop-value
schema delete shop-value --yes
group seek readers shop extra --to start --yes
group list
group describe readers
group lag readers
group why readers --watch 0
group forget readers extra --yes
group delete readers --yes
stream why copy
consumer why jobs half
txn list
txn describe open
txn producers events
txn hanging
txn resolve
config set topic shop segment.bytes=2000000
config show topic shop
config show broker --all
config unset topic shop segment.bytes
user create alice
user list
user delete alice --yes
token create
token list
token renew @TOKEN@
token delete @TOKEN@ --yes
acl allow alice read shop
acl deny alice write shop
acl list
acl why alice read shop
acl delete alice --yes
mqtt list
mqtt groups
mqtt delete worker --yes
mask scan shop
mask create cards shop card=last:4
mask allow cards mia
mask list
mask why mia shop
mask test cards
mask revoke cards mia
mask delete cards --yes
quota set user:alice producer_byte_rate=1000000
quota list
quota unset user:alice producer_byte_rate
cert create localhost
cert show localhost.crt
key create master.key
key status --data data
cluster info
cluster status
cluster apis
doctor
upgrade check
backup copy --data data
bucket check
bucket trash
bucket release --dry-run
topic trim shop --before 1 --yes
topic delete extra --yes
profile create work bootstrap=@ADDRESS@
profile set work client.id=two
profile use work
profile list
profile show work
profile delete work --yes
""".strip().splitlines()
CLUSTER = """
cluster info
cluster status
cluster status 2
cluster elect preferred spread --yes
cluster balance --dry-run
cluster move 1 3 spread --dry-run
cluster leave 2 --dry-run
cluster join later --dry-run
cluster join later --yes
""".strip().splitlines()
REGIONS = ["gateway list", "gateway conflicts"]
# These print records, a file for another program, or only a confirmation.
WITHOUT_CSV = {"consume", "topic consume", "generate dashboard", "generate alerts", "completion",
               "cluster unregister", "cluster upgrade", "dashboard export", "txn abort",
               "cluster backup", "cluster restore", "txn commit",
               "gateway excuse", "gateway forget"}


class Site(contextlib.ExitStack):
    """A subclass starts `server`, to which all steps go."""

    server = None
    options = ()
    headers = {}
    nats_login = ""

    def leat(self, line):
        server = self.server
        if "@TOKEN@" in line:
            line = line.replace("@TOKEN@", self.leat("token list").split("\n")[1].split(",")[0])
        line = line.replace("@ADDRESS@", server.address)
        variables = {"LEAT_HTTP": f"127.0.0.1:{server.http_port}",
                     "LEAT_REGISTRY": f"127.0.0.1:{server.http_port}",
                     "NATS_URL": f"nats://{self.nats_login}127.0.0.1:{server.nats_port}",
                     "XDG_CONFIG_HOME": str(server.folder), "XDG_STATE_HOME": str(server.folder)}
        done = subprocess.run(
            [command.BINARY, *shlex.split(line), *self.options, "--format", "csv", "--timeout",
             f"{secured.TIMEOUT_S}s"], input="a password\n", capture_output=True, text=True,
            timeout=command.TIMEOUT_S, check=False, cwd=server.folder,
            env=command.environment(server.address) | variables)
        # A command that explains something exits with 1 if its answer is negative.
        assert done.returncode == 0 or (done.returncode == 1 and done.stdout), (line, done.stderr)
        return done.stdout

    def request(self, method, target, media_type=None, body=None):
        if "@CLUSTER@" in target:
            target = target.replace("@CLUSTER@", self.server.must(
                "GET", "/v3/clusters")["data"][0]["cluster_id"])
        if "@CONNECTION@" in target:
            self.enter_context(self.server.nats("admin")).flush()
            target = target.replace("@CONNECTION@", self.server.sql(
                "SELECT id FROM sys.connections WHERE id LIKE 'nats-%'")[0][0])
        connection = http.client.HTTPConnection("127.0.0.1", self.server.http_port,
                                                timeout=secured.TIMEOUT_S)
        with contextlib.closing(connection):
            connection.request(method, target, body,
                               self.headers | ({"Content-Type": media_type} if media_type else {}))
            response = connection.getresponse()
            found = response.headers.get_content_type()
            fields = interface.fields_of(json.load(response)) if found.endswith(
                ("/json", "+json")) else ()
            return {"status": response.status, "type": found,
                    "names": " ".join(sorted(filter(None, fields)))}

    def run(self, step):
        return self.leat(step).partition("\n")[0] if isinstance(step, str) else self.request(*step)


class Standalone(Site):
    options = [f"-X{each}" for each in ("security.protocol=sasl_plaintext", "sasl.mechanism=PLAIN",
                                        "sasl.username=kate", "sasl.password=k")]
    headers = {"Authorization": "Basic " + base64.b64encode(b"admin:a").decode()}
    nats_login = "admin:a@"

    def start(self):
        store, mqtt_port = self.enter_context(bucket.Bucket()), leatd.free_port()
        server = self.server = self.enter_context(contextlib.closing(views.Server()))
        server.config += f'\nmqtt {{ listen: "127.0.0.1:{mqtt_port}" }}\n{store.config(trash=None)}'
        server.start().leat("topic", "create", "events", "--partitions", "1")
        (server.folder / "schema.avsc").write_text('"string"', encoding="ascii")
        (server.folder / "dashboard.json").write_text('{"title": "T", "panels": []}', "ascii")
        server.leat("produce", "events", "one")
        server.leat("topic", "create", "cold", "-p", "1", "-c", "remote.storage.enable=true",
                    "-c", "local.retention.ms=1")
        server.leat("produce", "cold", "one")
        server.sql("CREATE MATERIALIZED VIEW counted AS SELECT count(*) AS n FROM events")
        server.sql("CREATE SINK lake INTO t WITH (connector = 'iceberg', commit = '10ms') "
                   "AS SELECT _offset FROM events")
        case.eventually_equal(lambda: server.sql("SELECT records_out FROM sys.queries"),
                              [[1], [1]], secured.TIMEOUT_S, 0.05)
        with server.kafka("kate") as client:
            producer = case.eventually(
                lambda: (each := transactional.Producer(client, "open", 2)).code == 0 and each,
                secured.TIMEOUT_S)
            assert producer.produce("events", 0, sequence=0) == 0
        with server.nats("admin") as client:
            client.must("STREAM.CREATE.jobs", {"name": "jobs"})
            client.must("STREAM.CREATE.copy", {"name": "copy", "mirror": {"name": "jobs"}})
            streams.consume(client, "jobs", "half", streams.CONSUMERS["half"])
        for name in "sensor-1", "worker":
            device.Device(mqtt_port, name, login=("admin", "a")).subscribe("$share/g/j", 1).leave()
        case.eventually(lambda: any(key.endswith(".v2") for key in list(store.objects)),
                        secured.TIMEOUT_S)
        return self


class Cluster(Site):
    """Node 1 has local topics and a local stream from its time as a single server."""

    def start(self):
        cluster = self.cluster = self.enter_context(contextlib.closing(
            trio.Trio(cores=1, config="accounts { SYS {} }\nsystem_account: SYS",
                      settings="leat.cluster.member=broker\nleat.repair.settle.ms=1")))
        with contextlib.closing(leatd.Server(config="jetstream {}", nats=True)) as single:
            single.start()
            for words in ("topic", "create", "orders", "later"), ("produce", "later", "one"):
                assert command.run(single.address, *words).code == 0
            with jetstream.Client(single.nats_port) as client:
                client.must("STREAM.CREATE.ALERTS", {"name": "ALERTS"})
            assert single.stop() == 0
            single.data.rename(cluster[1].data)
        self.server = cluster.start()[1]
        # A local topic can move only into a topic that its node leads.
        cluster.controller.place = lambda count, factor: [[1, 2, 3][:factor]] * count
        cluster.create_topic("spread", [[1, 2]])
        cluster.lead(2, "spread")
        cluster.create_topic("led", [[1, 2]])  # /clusterz has followers only where node 1 leads
        trio.until(lambda: self.server.get("/api/v1/cluster/repair").get("hold") == "")
        return self

    def run(self, step):
        self.cluster.wait_in_sync()
        self.cluster.barrier()
        return super().run(step)


class Regions(Site):
    """Both regions have created the same stream before they were joined."""

    def start(self):
        self.server, other = regions.pair(self.enter_context)
        for each in self.server, other:
            joined, each.config = each.config, "jetstream: enabled"
            with each.start().nats() as client:
                client.must("STREAM.CREATE.S", {"name": "S"})
            each.config = joined
            each.restart()
        self.server.wait_other(state="member", streams=1)
        return self


SITES = {"standalone": Standalone, "cluster": Cluster, "regions": Regions}
