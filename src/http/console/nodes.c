// Names the nodes of the cluster, and serves /api/v1/cluster/leaves, which asks one for its leaves.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/registry/node.h"
#include "http/console/request.h"
#include "http/console/state.h"
#include "lib/bus/peers.h"

static void add_name(int32_t id, struct slice name, bool is_connected, struct json_writer *w)
{
    json_object(w, NULL);
    json_int(w, "id", id);
    json_string(w, "name", name);
    json_bool(w, "connected", is_connected);
    json_end(w);
}

/* The registry also has the names of nodes that are down. */
static void add_registered(struct core *core, struct bus_peers *peers, struct json_writer *w)
{
    const struct broker_registry *registry = broker_registry_of(core);
    const struct slice prefix = SLICE_LITERAL(BROKER_REGISTRY_NODE_PREFIX);
    const struct broker_registry_entry *entry =
        registry ? broker_registry_after(registry, prefix, SLICE_NULL) : NULL;
    struct arena arena;
    arena_init(&arena, 0);
    for (; entry; entry = broker_registry_after(registry, prefix, entry->key)) {
        struct broker_registry_node node;
        if (broker_registry_node_parse(entry, &arena, &node) == ERR_OK &&
            node.id != peers->ops->self(peers)->node_id && !peers->ops->find(peers, node.id))
            add_name(node.id, node.name, false, w);
    }
    arena_deinit(&arena);
}

static bool find_system_account(const struct console *console, uint32_t *out)
{
    struct bus *bus = console->options.bus;
    struct bus_account account;
    size_t position = 0;
    while (bus->ops->account_next(bus, &position, &account))
        if (slice_equal(account.name, console->options.system_account)) {
            *out = account.number;
            return true;
        }
    return false;
}

void console_nodes_add_names(const struct console *console, bool with_others, struct json_writer *w)
{
    struct bus_peers *peers = console->options.bus->peers;
    const struct bus_peer *peer = peers ? peers->ops->self(peers) : NULL;
    size_t position = 0;
    json_string(w, "cluster_name", peers ? peers->cluster_name : SLICE_LITERAL(""));
    json_bool(w, "system_account", find_system_account(console, &(uint32_t){0}));
    json_array(w, "nodes");
    for (; peer; peer = with_others ? peers->ops->next(peers, &position) : NULL)
        if (peer->node_id != BUS_NODE_NONE && !slice_equal(peer->name, peer->id))
            add_name(peer->node_id, peer->name, true, w);
    if (peers && with_others)
        add_registered(reactor_core(console->options.reactor, 0), peers, w);
    json_end(w);
}

struct inquiry {
    struct console_request request;
    struct admin_call *call;
    struct text subject;
};

static void on_leaves(struct console_request *request, enum err err)
{
    struct inquiry *inquiry = CONTAINER_OF(request, struct inquiry, request);
    if (err)
        admin_refuse(inquiry->call, 503, "The node does not respond.");
    else
        admin_answer(inquiry->call, 200, text_slice(&request->reply));
    text_deinit(&request->reply);
    text_deinit(&inquiry->subject);
    free(inquiry);
}

static void inquire(const struct console *console, const struct bus_peer *peer, uint32_t account,
                    struct admin_call *call)
{
    struct inquiry *inquiry = malloc(sizeof(*inquiry));
    struct text subject = {0};
    text_add_format(&subject, "$SYS.REQ.SERVER.%.*s.LEAFZ", (int)peer->id.size,
                    (const char *)peer->id.data);
    if (!inquiry || subject.failed) {
        free(inquiry);
        text_deinit(&subject);
        console_fail(call, ERR_NO_MEMORY, "");
        return;
    }
    *inquiry = (struct inquiry){.request = {.core = reactor_core(console->options.reactor, 0),
                                            .bus = console->options.bus,
                                            .done = on_leaves},
                                .call = call,
                                .subject = subject};
    const struct bus_outbound_message outbound = {.account = account,
                                                  .to = text_slice(&inquiry->subject)};
    console_request_send(&inquiry->request, &outbound);
}

/* The rule of the monitoring page /leafz, which lists the links of all accounts. */
static bool may_monitor(const struct console *console, const struct admin_call *call)
{
    const struct security_principal *principal = admin_principal(call);
    struct broker_caller caller;
    console_caller(call, &caller);
    return principal->is_system ||
           (!principal->permissions &&
            broker_tenant_allows_server(reactor_core(console->options.reactor, 0), &caller,
                                        SECURITY_ACL_DESCRIBE));
}

void console_nodes_leaves(void *arg, struct slice query, struct admin_call *call)
{
    const struct console *console = arg;
    struct bus_peers *peers = console->options.bus->peers;
    struct slice written;
    int64_t id;
    uint32_t account;
    if (!may_monitor(console, call)) {
        admin_refuse(call, 403, "Leaf nodes require the right to describe the cluster.");
        return;
    }
    if (!admin_http_query(query, "node", &written) || !text_parse_i64(written, &id) || id < 0 ||
        id > INT32_MAX) {
        admin_refuse(call, 400, "The parameter node must be the id of another node.");
        return;
    }
    const struct bus_peer *peer = peers ? peers->ops->find(peers, (int32_t)id) : NULL;
    if (!peer)
        admin_refuse(call, 404, "There is no route to this node.");
    else if (!find_system_account(console, &account))
        admin_refuse(call, 503, "The server has no system account, through which it could ask.");
    else
        inquire(console, peer, account, call);
}
