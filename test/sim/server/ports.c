// Checks that an operator gets a response on every port of every running node.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/sql_client.h"

#define BYTES(text)                                                                                \
    {                                                                                              \
        (const uint8_t *)(text), sizeof(text) - 1                                                  \
    }

static void greet(struct peer *peer);
static struct conn_taken take(struct peer *peer, struct slice input);

/* No request needs another node or adds state. A full server may refuse a new MQTT session, so that
 * request has an unknown protocol level, and expects the CONNACK for it. */
static const struct port {
    struct peer_ops ops;
    struct slice request;
    struct slice response; /* a part of it */
} ports[] = {
    {{NATS_PORT, greet, take}, BYTES("CONNECT {}\r\nPING\r\n"), BYTES("PONG\r\n")},
    {{HTTP_PORT, greet, take},
     BYTES("GET /healthz HTTP/1.1\r\nHost: 10.0.0.1\r\n\r\n"),
     BYTES("\"status\"")},
    /* ApiVersions, with the correlation id "ping". */
    {{KAFKA_PORT, greet, take}, BYTES("\0\0\0\x0a\0\x12\0\0ping\0\0"), BYTES("ping\0\0")},
    {{MQTT_PORT, greet, take}, BYTES("\x10\x0c\0\4MQTT\x09\2\0\0\0\0"), BYTES("\x20\2\0\1")},
};

static struct probe {
    struct peer peer;
    bool is_running;
    uint64_t served_at;
} probes[BROKERS + 1][COUNT_OF(ports)];

static void greet(struct peer *peer)
{
    peer_write(peer, CONTAINER_OF(peer->ops, const struct port, ops)->request);
}

static struct conn_taken take(struct peer *peer, struct slice input)
{
    struct probe *probe = CONTAINER_OF(peer, struct probe, peer);
    struct slice wanted = CONTAINER_OF(peer->ops, const struct port, ops)->response;
    if (!memmem(input.data, input.size, wanted.data, wanted.size))
        return (struct conn_taken){0, input.size + 1};
    probe->served_at = ++peer->sim->ledger.clock;
    probe->is_running = false;
    peer_stop(peer);
    return (struct conn_taken){input.size, 0};
}

static bool act(struct peer *peer)
{
    return true;
}

static const char *lack(struct sim *sim, uint64_t since)
{
    static char text[512];
    const char *result = NULL;
    for (int32_t id = 1; id <= sim->hub_count; id++) {
        struct member *member = &sim->site.members[id];
        for (size_t i = 0; i < COUNT_OF(ports) && !member->is_retired; i++) {
            struct probe *probe = &probes[id][i];
            if (probe->served_at > since)
                continue;
            result = format_into(text, "%s does not serve an operator on the port %u",
                                 member->host.name, ports[i].ops.port);
            if (probe->is_running)
                continue;
            *probe = (struct probe){{sim, "probe", &ports[i].ops, act, .only = member},
                                    .is_running = true};
            peer_start(&probe->peer);
        }
    }
    return result;
}

static const char *since_lack(struct sim *sim, void *since)
{
    return lack(sim, *(uint64_t *)since);
}

void ports_check(struct sim *sim)
{
    uint64_t since = sim->ledger.clock;
    sim_await(sim, since_lack, &since);
}

const struct workload ports_workload = {"ports", 100, sql_client_configure, .lack = lack};
