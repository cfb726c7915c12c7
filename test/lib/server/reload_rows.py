"""Two values for each setting of the reference without a range, and how to observe its effect."""
# SPDX-License-Identifier: Apache-2.0
#
# In a value, @NAME@ is a free port, @DIR@ the server's directory, and @PKI@ has the certificates.
import typing

from lib.server import reload_probes as probes


class Row(typing.NamedTuple):
    """Without `probe` and `proof`, the log must name the setting."""

    first: object
    second: object
    base: str = "plain"  # the configuration to which the setting is added
    needs: dict = {}  # settings that are added and removed together with it
    probe: object = None
    proof: str = ""  # "file::test" if another test observes the effect, or UNOBSERVED
    start: str = "shared"  # for its removal; "alone" needs a server of its own, and "" has none
    is_refused: bool = False  # the reload fails with an error that names the setting
    alias: str = ""  # another name that the log may use


UNOBSERVED = "the server reads the setting at each use, but no test observes that"
ACLS = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
JAAS = "org.apache.kafka.common.security.plain.PlainLoginModule required user_{0}=\"{0}\";"
KEYS = {"cert_file": "@PKI@/server.crt", "key_file": "@PKI@/server.key", "ca_file": "@PKI@/ca.crt"}
OTHER_KEYS = {**KEYS, "cert_file": "@PKI@/one.crt", "key_file": "@PKI@/one.key"}
SWITCH = (True, False)
# The server sends no request without a tiered topic.
BUCKET_KEYS = {"url": "s3://b", "endpoint": "http://127.0.0.1:@FIRST@", "access_key_id": "a",
               "secret_access_key": "s"}
A, G = {"user": "a", "pass": "a"}, {"user": "g", "pass": "g"}


def users(name):
    return [{"user": name, "password": name}]


def login(found):
    return {"user": found[0]["user"], "pass": found[0]["password"]}


def addresses(form="127.0.0.1:{}"):
    return form.format("@FIRST@"), form.format("@SECOND@")


def paths(name):
    return f"@DIR@/{name}1", f"@DIR@/{name}2"


def ports(name):
    return f"@{name}1@", f"@{name}2@"


def alone(*values, **fields):
    return Row(*values, start="alone", **fields)


def unstarted(*values, **fields):
    return Row(*values, start="", **fields)


def elsewhere(proof):
    return Row(None, None, proof=proof)


def within(base, rows):
    """A pair of values stands for a row with nothing else."""
    return {name: Row(*row)._replace(base=base) for name, row in rows.items()}


PLAIN = {"data": "@DIR@/data", "listen": "127.0.0.1:@NATS@", "http": "127.0.0.1:@HTTP@",
         "kafka": {"listeners": "127.0.0.1:@KAFKA@", "anonymous": True},
         "monitoring": {"login": False}}
BASES = {
    "plain": {},
    "accounts": {"authorization": {"users": users("g")},
                 "accounts": {"A": {"users": users("a")},
                              "B": {"users": users("b"), "exports": [{"stream": "b.*"}]}}},
    "tls": {"tls": KEYS, "kafka": {"listeners": "SSL://127.0.0.1:@KAFKA@"}},
    "ssl": {"tls": KEYS, "kafka": {"listeners": "SSL://127.0.0.1:@KAFKA@"},
            "authorization": {"token": "t"}},
    "verified": {"tls": {**KEYS, "verify": True}},
    "sasl": {"authorization": {"users": users("n")},
             "kafka": {"listeners": "SASL_PLAINTEXT://127.0.0.1:@KAFKA@", "nats_users": True}},
    "member": {"kafka": {"leat.cluster.member": "broker", "node.id": 1,
                         "controller.quorum.bootstrap.servers": "127.0.0.1:@CONTROLLER@"}},
    "websocket": {"websocket": {"listen": "127.0.0.1:@WEBSOCKET@", "no_tls": True},
                  "authorization": {"users": users("g") + users("h")}},
    "mqtt": {"mqtt": {"listen": "127.0.0.1:@MQTT@"},
             "authorization": {"users": users("g") + users("h")}},
    "leafnodes": {"leafnodes": {"listen": "127.0.0.1:@LEAF@"}},
    "cluster": {"cluster": {"name": "c", "listen": "127.0.0.1:@ROUTE@"}},
    "gateway": {"jetstream": False, "gateway": {"name": "g", "listen": "127.0.0.1:@ROUTE@"}},
    "gateway_login": {"gateway": {"name": "g", "listen": "127.0.0.1:@ROUTE@",
                                  "authorization": users("a")[0]}},
}

SERVER = within("plain", {
    "data": paths("data"), "cores": (1, 2), "memory": ("64mib", "65mib"), "scrub_rate": (1, 2),
    "core_placement": ("spread", "rotate"),
    "log_level": Row("debug", "trace", probe=probes.log_level(str)),
    "debug": Row(*SWITCH, probe=probes.log_level(lambda _: "debug")),
    "trace": Row(*SWITCH, probe=probes.log_level(lambda _: "trace")),
    "log_file": elsewhere("server/reloads.py::test_the_log_moves_to_another_file"),
    "pid_file": Row(*paths("pid"), probe=probes.pid_file),
    "ports_file_dir": ("@DIR@", "@DIR@/data"),
    "http": alone(*addresses()),
    "http_port": alone(*ports("HTTP"), needs={"http": None}, alias="http"),
    "https": alone(*addresses(), needs={"http": None}, alias="http"),
    "http_base_path": alone("/one", "/two"),
    "schema_registry": alone(*addresses()), "leat_view": ("one", "two"),
    "postgres": alone(*addresses()), "sql_dialect": ("postgres", "sqlite"),
    "earlier_sqlite": ("3.46.1", "3.45.1"),
    "console": ({"read_only": True}, {"trusted_networks": "10.0.0.0/8"}),
    "encryption": alone({"key": "1" * 32}, {"key": "2" * 32}),
    "bucket": alone(*({**BUCKET_KEYS, "url": f"s3://{name}"} for name in ("one", "two"))),
    "endpoints": alone(*({name: {"url": "http://127.0.0.1:9/", "secret_file": "@PKI@/hook.key",
                                 "users": "*"}} for name in ("one", "two"))),
    "masking": ({"hash_key_file": "@PKI@/one.key"}, {"hash_key_file": "@PKI@/two.key"}),
    "monitoring": alone({"login": True}, {"login": False, "hosts": "a.example"}),
    "kafka": elsewhere("server/reloads.py::test_the_broker"),
})
SERVER["https"] = SERVER["https"]._replace(base="tls")

ENCRYPTION = within("plain", {
    "key_file": unstarted(*paths("key"), alias="encryption"),
    "key": unstarted("1" * 32, "2" * 32, alias="encryption"),
    "key_credential": unstarted("one", "two", alias="encryption"),
    "key_command": unstarted(["cat", "one"], ["cat", "two"], alias="encryption"),
    "previous_key_file": elsewhere("seams/encrypted.py::test_online_rotation"),
})

BUCKET = {name: unstarted(*pair, needs={"bucket": BUCKET_KEYS}) for name, pair in {
    "url": ("s3://one", "s3://two"), "endpoint": addresses("http://127.0.0.1:{}"),
    "region": ("one", "two"), "path_style": SWITCH, "ca_file": paths("ca"), "timeout_ms": (1, 2),
    "access_key_id": ("one", "two"), "credentials_file": paths("keys"), "profile": ("one", "two"),
    "trash": (1, 2),
    "identity_token_file": paths("token"), "key_file": ("@PKI@/one.key", "@PKI@/two.key"),
}.items()} | {"credentials": elsewhere("bucket/client.py::test_each_source_of_credentials"),
             "previous_key_file": elsewhere("bucket/faults.py::test_keys_are_rotated")}

KAFKA_ACCESS = within("plain", {
    "listeners": alone(*addresses(), alias="kafka.listen"),
    "advertised.listeners": ("PLAINTEXT://one:1", "PLAINTEXT://two:1"),
    "listener.security.protocol.map": ("PLAINTEXT:PLAINTEXT", "PLAINTEXT:PLAINTEXT,B:SSL"),
    "controller.listener.names": ("ONE", "TWO"),
    "log.dirs": alone(*paths("logs"), needs={"data": None}, alias="data"),
    "anonymous": unstarted(False, "FALSE"),
    "config.providers": Row("one", "two", is_refused=True),
    "topics": Row({"one": {}}, {"two": {}}, probe=probes.topics),
    "authorizer.class.name": alone(ACLS, ACLS),
    "super.users": alone("User:a", "User:b", needs={"kafka": {"authorizer.class.name": ACLS}}),
    "allow.everyone.if.no.acl.found": alone(
        *SWITCH, needs={"kafka": {"authorizer.class.name": ACLS}}),
}) | within("sasl", {
    "users": Row({"one": "1"}, {"one": "2"},
                 probe=probes.kafka_login(lambda value: ("one", value["one"]))),
    "nats_users": Row(False, True, needs={"kafka": {"users": {"u": "u"}}},
                      probe=probes.kafka_login(lambda on: on and ("n", "n"), ("n", "n"))),
})

KAFKA_TLS = within("ssl", {
    "ssl.keystore.location": alone("@PKI@/one.pem", "@PKI@/two.pem"),
    "ssl.keystore.type": ("PEM", "PKCS12"), "ssl.keystore.password": ("1", "2"),
    "ssl.keystore.key": unstarted("1", "2"), "ssl.keystore.certificate.chain": unstarted("1", "2"),
    "ssl.key.password": ("1", "2"), "ssl.truststore.location": ("@PKI@/ca.crt", "@PKI@/one.crt"),
    "ssl.truststore.type": ("PEM", "JKS"), "ssl.truststore.password": ("1", "2"),
    "ssl.truststore.certificates": unstarted("1", "2"),
    **{f"ssl.{name}": Row("1", "2", is_refused=True,
                          needs={"kafka": {"ssl.client.auth": "required"}})
       for name in ("keystore.filename", "truststore.filename", "keystore.credentials",
                    "key.credentials", "truststore.credentials")},
    "ssl.client.auth": ("requested", "required"),
    "ssl.client.ocsp": alone("requested", "required",
                             needs={"kafka": {"ssl.client.auth": "required"}}),
    "ssl.enabled.protocols": ("TLSv1.3", "TLSv1.2"),
    "ssl.cipher.suites": ("TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384"),
    "ssl.principal.mapping.rules": ("RULE:^.*$/one/", "RULE:^.*$/two/"),
    "ssl.allow.dn.changes": SWITCH, "ssl.allow.san.changes": SWITCH,
})

KAFKA_SASL = within("sasl", {
    "sasl.enabled.mechanisms": ("PLAIN", "SCRAM-SHA-256"),
    "sasl.jaas.config": Row(JAAS.format("1"), JAAS.format("2"),
                            probe=probes.kafka_login(lambda entry: (entry[-3], entry[-3]))),
    "client.users": Row("one", "two", needs={"kafka": {"client.passwords": "p"}},
                        probe=probes.kafka_login(lambda name: (name, "p"))),
    "client.passwords": Row("1", "2", probe=probes.kafka_login(lambda word: ("user", word))),
    "inter.broker.user": ("one", "two"), "controller.user": ("one", "two"),
    "sasl.server.callback.handler.class": Row("a.One", "a.Two", is_refused=True),
    "sasl.server.max.receive.size": (5000, 6000), "connections.max.reauth.ms": (50000, 60000),
    "connection.failed.authentication.delay.ms": (1, 2), "delegation.token.secret.key": ("1", "2"),
    "sasl.kerberos.service.name": ("one", "two"),
    "sasl.kerberos.principal.to.local.rules": ("DEFAULT", "RULE:[1:$1]"),
    "sasl.oauthbearer.jwks.endpoint.url": ("file:///one", "file:///two"),
    **{f"sasl.oauthbearer.{name}": (1000, 2000)
       for name in ("jwks.endpoint.refresh.ms", "jwks.endpoint.retry.backoff.ms",
                    "jwks.endpoint.retry.backoff.max.ms", "expected.audience", "expected.issuer",
                    "clock.skew.seconds", "sub.claim.name")},
})

KAFKA_CLUSTER = within("member", {
    "leat.cluster.member": ("live", "fenced"), "leat.cluster.id": ("A" * 22, "B" * 21 + "A"),
    "process.roles": ("broker", "broker"), "controller.quorum.bootstrap.servers": addresses(),
    "broker.rack": ("one", "two"), "cordoned.log.dirs": ("*", "@DIR@/data"),
    "replica.selector.class": ("org.apache.kafka.common.replica.RackAwareReplicaSelector",) * 2,
    "inter.broker.listener.name": ("PLAINTEXT", "plaintext"),
    "sasl.mechanism.inter.broker.protocol": ("PLAIN", "SCRAM-SHA-256"),
    "sasl.mechanism.controller.protocol": ("PLAIN", "SCRAM-SHA-256"),
    "broker.heartbeat.interval.ms": (1000, 1500), "broker.session.timeout.ms": (7000, 8000),
    "group.coordinator.rebalance.protocols": ("classic", "classic,consumer"),
    "replica.lag.time.max.ms": (7000, 8000), "leat.replica.stall.time.max.ms": (700, 800),
})

REPAIR = within("member", {
    "leat.repair": ("off", "balance"),
    **{f"leat.repair.{name}": (50, 60)
       for name in ("dead.ms", "settle.ms", "cooldown.ms", "interval.ms", "rate", "moves.max",
                    "disk.max.percent", "imbalance.percent")},
})

OPERATORS = "nats/operators.py::test_a_reload_revokes_users_and_removes_accounts"
BALANCERS = elsewhere("nats/balancers.py::test_a_reload_changes_who_may_name_a_client")
NATS = within("plain", {
    "listen": alone(*addresses()),
    "host": alone("127.0.0.2", "127.0.0.3", alias="listen"),
    "port": alone(*ports("NATS"), alias="listen"),
    "server_name": ("one", "two"), "server_tags": ("one", ["one", "two"]),
    "feature_flags": ({"js_ack_fc_v2": True}, {"js_ack_fc_v2": False}),
    "server_metadata": elsewhere("nats/routes.py::test_tags_and_metadata_need_a_login"),
    "max_payload": Row(100, 200, probe=probes.limit(probes.payload)),
    "max_control_line": Row(200, 220, probe=probes.limit(probes.control_line)),
    "max_pending": (2 << 20, 3 << 20),
    "max_connections": Row(2, -1, probe=probes.max_connections),
    "max_subscriptions": Row(2, 3, probe=probes.limit(probes.subscriptions)),
    "max_sub_tokens": Row(2, 3, probe=probes.limit(probes.tokens)),
    "max_closed_clients": Row(1, 2, probe=probes.max_closed_clients),
    "ping_interval": Row("20ms", "30ms", probe=probes.ping_interval),
    "ping_max": Row(1, 3, needs={"ping_interval": "20ms"}, probe=probes.ping_max),
    "write_deadline": ("1s", "2s"),
    "lame_duck_duration": Row("40s", "50s", proof=UNOBSERVED),
    "lame_duck_grace_period": Row("1s", "2s", proof=UNOBSERVED),
    "no_header_support": Row(*SWITCH, probe=probes.headers),
    "no_fast_producer_stall": Row(*SWITCH, proof=UNOBSERVED),
    "proxy_protocol": BALANCERS, "leat_balancers": BALANCERS,
    "mappings": Row({"x": "one"}, {"x": "two"}, probe=probes.mapping()),
    "authorization": Row({"token": "1"}, {"token": "2"},
                         probe=probes.nats_login(lambda block: {"auth_token": block["token"]})),
    "accounts": Row({"A": {"users": users("a")}}, {"A": {"users": users("b")}},
                    probe=probes.nats_login(lambda block: login(block["A"]["users"]))),
    "operator": elsewhere(OPERATORS), "trusted_keys": Row(None, None, proof=UNOBSERVED),
    "resolver_pinned_accounts": elsewhere("nats/operators.py::test_only_pinned_accounts_log_in"),
    "default_sentinel": elsewhere(
        "nats/operators.py::test_a_default_sentinel_stands_for_a_missing_jwt"),
    "allowed_algorithms": elsewhere(
        "nats/operators.py::test_keys_without_an_effect_and_other_algorithms"),
    "resolver": elsewhere("nats/resolver.py::test_a_reload_fetches_all_again"),
    "resolver_preload": elsewhere(OPERATORS), "resolver_tls": Row(None, None, proof=UNOBSERVED),
    "tls": alone(KEYS, OTHER_KEYS),
    "websocket": alone(*({"listen": each, "no_tls": True} for each in addresses())),
    "mqtt": alone(*({"listen": each} for each in addresses())),
    "leafnodes": alone(*({"listen": each} for each in addresses())),
    "default_js_domain": unstarted({"$G": "one"}, {"$G": "two"}),
    "jetstream": alone(False, {"domain": "d"}),
    "cluster": alone(*({"name": "c", "listen": each} for each in addresses())),
    "gateway": alone(*({"name": "g", "listen": each} for each in addresses()),
                     needs={"jetstream": False}),
    "queue_groups": ({"balance": "least_loaded"}, {"balance": "random"}),
    "store_dir": alone(*paths("store"), needs={"data": None}, alias="data"),
}) | within("accounts", {
    "system_account": ("A", "B"), "no_auth_user": Row("a", "g", probe=probes.no_auth_user),
}) | within("tls", {
    "allow_non_tls": SWITCH,
    "ocsp_cache": elsewhere("nats/staples.py::test_the_cache_can_be_turned_off"),
    "ocsp": elsewhere("nats/staples.py::test_a_reload_changes_the_mode"),
}) | within("cluster", {"client_advertise": ("one", "two")})

AUTHORIZATION = within("plain", {
    "users": Row(users("a"), users("b"), probe=probes.nats_login(login)),
    "user": Row("a", "b", needs={"authorization": {"password": "p"}},
                probe=probes.nats_login(lambda name: {"user": name, "pass": "p"})),
    "password": Row("1", "2", needs={"authorization": {"user": "u"}},
                    probe=probes.nats_login(lambda word: {"user": "u", "pass": word})),
    "token": Row("1", "2", probe=probes.nats_login(lambda token: {"auth_token": token})),
    "stored_users": elsewhere("nats/stored_users.py::test_a_reload_turns_the_setting_off"),
    "proxy_required": elsewhere("nats/callout.py::test_a_user_that_requires_a_proxy_is_refused"),
    "timeout": Row(100000, 0, probe=probes.login_timeout),
    "auth_callout": elsewhere("nats/callout.py::test_a_reload_brings_a_callout"),
}) | within("accounts", {
    "default_permissions": Row({"publish": {"deny": "one"}}, {"publish": {"deny": "two"}},
                               probe=probes.denied_subject(**G)),
})

ACCOUNT = within("accounts", {
    "users": Row(users("c"), users("d"), probe=probes.nats_login(login, A)),
    "default_permissions": AUTHORIZATION["default_permissions"]._replace(
        probe=probes.denied_subject(**A)),
    "mappings": Row({"x": "one"}, {"x": "two"}, probe=probes.mapping(**A)),
    "limits": Row({"max_payload": 100}, {"max_payload": 200},
                  probe=probes.limit(probes.payload, lambda block: block["max_payload"], **A)),
    "exports": Row([{"stream": "one"}], [{"stream": "two"}], probe=probes.exports),
    "imports": Row(*([{"stream": {"account": "B", "subject": f"b.{name}"}}]
                     for name in ("one", "two")), probe=probes.imports),
    "msg_trace": Row("traces.one", "traces.two", probe=probes.trace_destination),
    "nkey": Row(None, None, proof=UNOBSERVED),
    "jetstream": Row({"max_streams": 3}, {"max_streams": 4}, probe=probes.account_jetstream),
})

TLS = within("tls", {
    "cert_file": alone("@PKI@/server.pem", "@PKI@/./server.crt"),
    "key_file": alone("@PKI@/server.pem", "@PKI@/./server.key"),
    "certs": alone(*([{"cert_file": f"@PKI@/{name}.crt", "key_file": f"@PKI@/{name}.key"}]
                     for name in ("one", "two")),
                   needs={"tls": {"cert_file": None, "key_file": None}}),
    "ca_file": ("@PKI@/one.crt", "@PKI@/two.crt"), "verify": alone(*SWITCH),
    "verify_and_map": alone(*SWITCH), "timeout": (30, 40), "handshake_first": (True, "auto"),
    "min_version": ("1.3", "1.2"), "insecure": SWITCH,
    "cipher_suites": (["TLS_AES_128_GCM_SHA256"], ["TLS_AES_256_GCM_SHA384"]),
    "curve_preferences": (["X25519"], ["CurveP256"]),
}) | within("verified", {
    "pinned_certs": Row(["@PIN_TWO@"], ["@PIN_ONE@"], probe=probes.pins), "ocsp_peer": SWITCH,
})

WEBSOCKET = within("websocket", {
    "listen": addresses(),
    "tls": Row(KEYS, OTHER_KEYS, needs={"websocket": {"no_tls": None}}, is_refused=True,
               start="alone"),
    "no_tls": elsewhere("server/reloads.py::test_websocket"),
    "same_origin": SWITCH, "allowed_origins": (["http://one"], ["http://two"]),
    "compression": SWITCH, "handshake_timeout": ("1s", "2s"), "ping_interval": ("1s", "2s"),
    "authorization": ({"timeout": 3}, {"timeout": 4}), "no_auth_user": ("g", "h"),
    "user_cookie": ("one", "two"), "pass_cookie": ("one", "two"), "token_cookie": ("one", "two"),
    "jwt_cookie": Row("one", "two", is_refused=True),
    "headers": ({"X-A": "1"}, {"X-A": "2"}), "advertise": ("one", "two"),
})

MQTT_RELOAD = elsewhere("mqtt/guards.py::test_a_reload_changes_the_settings_of_the_block")
MQTT = within("mqtt", {
    "listen": addresses(), "tls": Row(KEYS, OTHER_KEYS, is_refused=True, start="alone"),
    "authorization": ({"timeout": 3}, {"timeout": 4}), "no_auth_user": ("g", "h"),
    "ack_wait": MQTT_RELOAD, "max_ack_pending": MQTT_RELOAD, "leat_max_keep_alive": MQTT_RELOAD,
    "reject_qos2_publish": MQTT_RELOAD, "downgrade_qos2_subscribe": MQTT_RELOAD,
    "js_api_timeout": ("1s", "2s"),
    "consumer_inactive_threshold": MQTT_RELOAD, "leat_max_queued": MQTT_RELOAD,
    "stream_replicas": (1, 2), "js_domain": Row("one", "two", is_refused=True, start=""),
    "consumer_replicas": (1, 2), "consumer_memory_storage": SWITCH,
})

LEAF_RELOAD = elsewhere("nats/leaves.py::test_a_reload_changes_only_the_links_that_it_concerns")
LEAFNODES = within("leafnodes", {
    "listen": addresses(), "authorization": LEAF_RELOAD, "remotes": LEAF_RELOAD,
    "tls": Row(KEYS, OTHER_KEYS, is_refused=True, start="alone"),
    "advertise": ("one", "two"), "no_advertise": SWITCH,
    "min_version": ("2.8.0", "2.9.0"),
    "isolate_leafnode_interest": SWITCH, "reconnect": Row("1s", "2s", proof=UNOBSERVED),
    "dial_timeout": ("1s", "2s"), "write_deadline": ("1s", "2s"),
    "compression": elsewhere("nats/leaves_compression.py::test_a_reload_applies_to_new_links"),
})

CLUSTER = within("cluster", {
    "name": ("one", "two"), "listen": addresses(),
    "routes": elsewhere("nats/routes.py::test_reload_adds_a_route_and_an_account"),
    "seed": elsewhere("nats/routes.py::test_a_seed_needs_neither_routes_nor_a_name"),
    "authorization": Row({"user": "a", "password": "1"}, {"user": "a", "password": "2"},
                         probe=probes.route_login),
    "tls": Row(KEYS, OTHER_KEYS, is_refused=True, start="alone"),
    "permissions": Row({"export": "one"}, {"export": "two"}, proof=UNOBSERVED),
    "advertise": ("one", "two"), "no_advertise": SWITCH,
    "connect_retries": Row(1, 2, proof=UNOBSERVED),
    "connect_backoff": Row(*SWITCH, proof=UNOBSERVED),
    "ping_interval": Row("1s", "2s", proof=UNOBSERVED), "ping_max": Row(3, 4, proof=UNOBSERVED),
    "write_deadline": ("1s", "2s"), "pool_size": unstarted(1, 2),
})

GATEWAY = within("gateway", {
    "name": ("one", "two"), "listen": addresses(),
    "gateways": ([{"name": "one", "url": "127.0.0.1:@FIRST@"}],
                 [{"name": "two", "url": "127.0.0.1:@FIRST@"}]),
    "authorization": ({"user": "a", "password": "1"}, {"user": "a", "password": "2"}),
    "tls": Row(KEYS, OTHER_KEYS, is_refused=True, start="alone"),
    "advertise": ("one", "two"), "reject_unknown_cluster": SWITCH, "connect_retries": (1, 2),
    "connect_backoff": SWITCH, "write_deadline": ("1s", "2s"),
    "write_timeout": unstarted("close", "retry"),
}) | within("gateway_login", {"leat_shared_users": SWITCH})

JETSTREAM = within("plain", {
    "enabled": alone(False, True),
    "store_dir": alone(*paths("store"), needs={"data": None}, alias="data"),
    "max_file_store": Row(1 << 20, 2 << 20, probe=probes.stream_size("file")),
    "max_memory_store": Row(2 << 20, 1 << 20, probe=probes.stream_size("memory")),
    "domain": ("one", "two"),
    "unique_tag": ("one", "two"), "key": alone("1" * 32, "2" * 32, alias="encryption"),
    "prev_key": elsewhere("seams/encrypted.py::test_online_rotation"),
    "cipher": ("chacha", "aes"), "strict": SWITCH,
    "limits": Row({"max_ack_pending": 1}, {"max_ack_pending": 2}, probe=probes.server_limits),
})

# The title of a table in the reference: the block of its settings, and their rows.
TABLES = {
    "Server": ((), SERVER),
    "The block encryption": (("encryption",), ENCRYPTION),
    "The block bucket": (("bucket",), BUCKET),
    "Kafka listeners and access": (("kafka",), KAFKA_ACCESS),
    "Kafka TLS": (("kafka",), KAFKA_TLS),
    "Kafka SASL": (("kafka",), KAFKA_SASL),
    "Kafka cluster": (("kafka",), KAFKA_CLUSTER),
    "Repair and balancing": (("kafka",), REPAIR),
    "NATS": ((), NATS),
    "The block authorization": (("authorization",), AUTHORIZATION),
    "An account": (("accounts", "A"), ACCOUNT),
    "The block tls": (("tls",), TLS),
    "The block websocket": (("websocket",), WEBSOCKET),
    "The block mqtt": (("mqtt",), MQTT),
    "The block leafnodes": (("leafnodes",), LEAFNODES),
    "The block cluster": (("cluster",), CLUSTER),
    "The block gateway": (("gateway",), GATEWAY),
    "The block jetstream": (("jetstream",), JETSTREAM),
}
