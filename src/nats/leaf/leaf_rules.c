// Decides which subjects cross a link, and reads and writes such rules in the handshake.
// SPDX-License-Identifier: Apache-2.0
//
// Three sets of rules apply: the permissions of the link's user on this server, the deny lists of a
// remote, and what the other side has told. A wildcard is accepted whatever the rules say, so each
// message is checked against the allow lists as well.
#include "lib/base/slice_prefix.h"
#include "lib/base/subject.h"
#include "nats/delivery/peers.h"
#include "nats/leaf/state.h"

bool nats_leaf_rules_begin(struct nats_leaf *leaf)
{
    struct nats_conn *conn = &leaf->client.conn;
    const struct nats_peers *peers = conn->home->peers;
    struct text text = {0};
    conn->via = NATS_VIA_LEAF | (leaf->is_spoke ? NATS_VIA_HUB | NATS_VIA_SPOKE_LINK : 0);
    leaf->passes_api = nats_config_leaf_passes_api(conn->config, conn->principal->account);
    /* No cluster has a blank in its name. */
    if (leaf->cluster.data)
        text_add(&text, leaf->cluster);
    else if (!leaf->spec && leaf->name.data)
        text_add_format(&text, "%.*s ", (int)leaf->name.size, (const char *)leaf->name.data);
    else
        text_add_format(&text, "%s %llu", conn->home->nats->id, (unsigned long long)conn->id);
    conn->leaf = nats_leaves_origin(text_slice(&text), conn->account, leaf->is_spoke);
    /* Without a name, the peers would count the subscriptions as those of local clients. */
    conn->leaf_cluster = leaf->cluster.data ? leaf->cluster : SLICE_LITERAL(NATS_LEAVES_UNNAMED);
    if (leaf->is_spoke && peers) {
        text_clear(&text);
        text_add_text(&text, NATS_PEERS_GROUP_PREFIX "leaf_");
        text_add(&text, peers->bus.cluster_name);
        leaf->shared_group = arena_copy(&leaf->arena, text_slice(&text));
        text.failed |= !leaf->shared_group.data;
    }
    bool is_done = !text.failed;
    text_deinit(&text);
    return is_done;
}

/* --- subjects --------------------------------------------------------------------------------- */

bool nats_leaf_rules_is_confined(const struct nats_leaf *leaf, struct slice subject)
{
    if (subject.size == 0 || subject.data[0] != '$')
        return false;
    return slice_has_prefix_text(subject, "$NRG.") ||
           (!leaf->passes_api &&
            (slice_has_prefix_text(subject, "$JS.API.") || slice_has_prefix_text(subject, "$KV.") ||
             slice_has_prefix_text(subject, "$OBJ.")));
}

/* A request to the server's own services needs the identity that only an ordinary frame gets. */
bool nats_leaf_rules_may_pass_on(struct slice subject)
{
    return !slice_has_prefix_text(subject, "$JS") && !slice_has_prefix_text(subject, "$SYS.");
}

/* The servers of a JetStream cluster talk on these subjects of the system account. */
static bool is_confined(const struct nats_leaf *leaf, struct slice subject)
{
    return nats_leaf_rules_is_confined(leaf, subject) ||
           (leaf->client.conn.principal->is_system && slice_has_prefix_text(subject, "$JSC."));
}

/* Only the receiver of a message learns such a subject, on which it answers. */
static bool is_answer(struct slice subject)
{
    return slice_has_prefix_text(subject, "_R_.") || slice_has_prefix_text(subject, "$JS.ACK.");
}

bool nats_leaf_rules_may_send(const struct nats_leaf *leaf, struct slice subject,
                              struct slice queue)
{
    const struct security_permissions *own = leaf->client.conn.principal->permissions;
    subject = nats_leaves_unrouted(subject);
    if (is_confined(leaf, subject) || (own && !security_permissions_subscribe(own, subject, queue)))
        return false;
    if (leaf->spec && !security_permissions_publish(&leaf->spec->denials, subject))
        return false;
    return security_permissions_publish(&leaf->told, subject) || (leaf->spec && is_answer(subject));
}

bool nats_leaf_rules_may_receive(struct nats_leaf *leaf, struct slice subject)
{
    struct nats_conn *conn = &leaf->client.conn;
    struct slice plain = nats_leaves_unrouted(subject);
    if (is_answer(plain))
        return true;
    if (leaf->spec && !security_permissions_deliver(&leaf->spec->denials, plain, SLICE_NULL))
        return false;
    return security_permissions_publish(conn->principal->permissions, plain) ||
           nats_replies_allow(conn, subject) ||
           (plain.size < subject.size && nats_replies_allow(conn, plain));
}

/* Returns whether some subject of the filter may pass. */
static bool lets_through(const struct security_rules *allow, const struct security_rules *deny,
                         struct slice filter)
{
    bool is_allowed = !allow->is_set;
    for (size_t i = 0; !is_allowed && i < allow->count; i++)
        is_allowed =
            !allow->items[i].queue.data && subject_collide(filter, allow->items[i].subject);
    for (size_t i = 0; is_allowed && i < deny->count; i++)
        is_allowed =
            deny->items[i].queue.data || !subject_is_subset(filter, deny->items[i].subject);
    return is_allowed;
}

bool nats_leaf_rules_may_announce(const struct nats_leaf *leaf, struct slice filter)
{
    const struct security_permissions *own = leaf->client.conn.principal->permissions;
    const struct security_permissions *denials = leaf->spec ? &leaf->spec->denials : NULL;
    if (slice_has_prefix_text(filter, NATS_LEAF_LOOP_PREFIX) ||
        slice_has_prefix_text(filter, "_GR_."))
        return true;
    if (is_confined(leaf, filter) || !subject_is_valid(filter))
        return false;
    /* A hub closes the link for a literal subject that it denies, whatever its prefix. */
    if (is_answer(filter) && subject_has_wildcard(filter))
        return true;
    return (!own || lets_through(&own->publish_allow, &own->publish_deny, filter)) &&
           (!denials ||
            lets_through(&denials->subscribe_allow, &denials->subscribe_deny, filter)) &&
           lets_through(&leaf->told.subscribe_allow, &leaf->told.subscribe_deny, filter);
}

/* --- the handshake ---------------------------------------------------------------------------- */

void nats_leaf_rules_write_list(struct json_writer *w, const char *key,
                                const struct security_rules *rules)
{
    struct text rule = {0};
    if (rules->count == 0)
        return;
    json_array(w, key);
    for (size_t i = 0; i < rules->count; i++) {
        text_clear(&rule);
        text_add(&rule, rules->items[i].subject);
        text_add_text(&rule, rules->items[i].queue.data ? " " : "");
        text_add(&rule, rules->items[i].queue);
        json_string(w, NULL, text_slice(&rule));
        w->out->failed |= rule.failed;
    }
    json_end(w);
    text_deinit(&rule);
}

static void write_side(struct json_writer *w, const char *key, const struct security_rules *allow,
                       const struct security_rules *deny)
{
    if (!allow->is_set && deny->count == 0)
        return;
    json_object(w, key);
    nats_leaf_rules_write_list(w, "allow", allow);
    if (allow->is_set && allow->count == 0)
        json_raw(w, "deny", SLICE_LITERAL("[\">\"]"));
    else
        nats_leaf_rules_write_list(w, "deny", deny);
    json_end(w);
}

void nats_leaf_rules_write(const struct nats_leaf *leaf, struct json_writer *w)
{
    const struct security_permissions *own = leaf->client.conn.principal->permissions;
    if (!own)
        return;
    write_side(w, "import", &own->subscribe_allow, &own->subscribe_deny);
    write_side(w, "export", &own->publish_allow, &own->publish_deny);
}

bool nats_leaf_rules_read(struct nats_leaf *leaf, const struct json_node *list,
                          struct security_rules *out)
{
    *out = (struct security_rules){0};
    if (!list || list->kind == JSON_NULL || (list->kind == JSON_ARRAY && !list->first))
        return true;
    struct security_rule *items = list->kind == JSON_ARRAY
                                      ? arena_alloc_array(&leaf->arena, list->count, sizeof(*items))
                                      : NULL;
    size_t count = 0;
    for (const struct json_node *at = list->first; items && at; at = at->next) {
        struct slice rest = arena_copy(&leaf->arena, slice_or_empty(at->text));
        struct security_rule *rule = &items[count++];
        if (at->kind != JSON_STRING || !rest.data ||
            !wire_nats_route_next_word(&rest, &rule->subject) || !subject_is_valid(rule->subject))
            return false;
        if (!wire_nats_route_next_word(&rest, &rule->queue))
            rule->queue = SLICE_NULL;
    }
    *out = (struct security_rules){.items = items, .count = count, .is_set = true};
    security_permissions_index(out, &leaf->arena);
    return items != NULL;
}

bool nats_leaf_rules_keep(struct nats_leaf *leaf, struct slice text, struct slice *out)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] < ' ' || i == NATS_LEAF_NAME_SIZE_MAX)
            return false;
    *out = text.size > 0 ? arena_copy(&leaf->arena, text) : SLICE_NULL;
    return text.size == 0 || out->data;
}

const char *nats_leaf_rules_check_cluster(struct slice name)
{
    if (name.size > 0 && !wire_nats_route_is_word(name))
        return "cluster name cannot contain spaces";
    return slice_equal_text(name, NATS_LEAVES_UNNAMED) ? "cluster name is reserved" : NULL;
}
