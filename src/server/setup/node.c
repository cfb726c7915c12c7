// Reads and writes the JSON form of a node.
// SPDX-License-Identifier: Apache-2.0
#include "server/setup/node.h"

#include <ctype.h>
#include <stdio.h>

#include "lib/bus/peers.h"

#define VERSION        1
#define ID_TEXT_SIZE   12
#define HOST_ITEM_SIZE (SERVER_NODE_HOST_SIZE + 2 * ID_TEXT_SIZE)

const struct cluster_voter *server_node_voter(int32_t id, const struct cluster_voter *voters,
                                              size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (voters[i].id == id + CLUSTER_VOTERS_ID_BASE)
            return &voters[i];
    return NULL;
}

bool server_node_host_set(char out[SERVER_NODE_HOST_SIZE], struct slice host)
{
    if (host.size == 0 || host.size >= SERVER_NODE_HOST_SIZE)
        return false;
    for (size_t i = 0; i < host.size; i++)
        if (!isalnum(host.data[i]) && !(host.data[i] && strchr(".-_:%", host.data[i])))
            return false;
    *slice_put((uint8_t *)out, host) = 0;
    return true;
}

static void uuid_print(struct json_writer *w, const char *key, const struct uuid *uuid)
{
    char text[UUID_TEXT_SIZE + 1];
    uuid_to_text(uuid, text);
    if (!uuid_is_zero(uuid))
        json_text(w, key, text);
}

static void address_print(struct json_writer *w, const struct cluster_address *address)
{
    json_text(w, "host", address->host);
    json_uint(w, "port", address->port);
}

/* The peers that do not fit are named in a later announcement, when others have joined. */
static void hosts_print(struct json_writer *w, const struct server_node *peers, size_t count)
{
    json_object(w, "hosts");
    for (size_t i = 0; i < count && w->out->size + HOST_ITEM_SIZE < BUS_INFO_SIZE_MAX; i++) {
        char id[ID_TEXT_SIZE], host[SERVER_NODE_HOST_SIZE];
        (void)snprintf(id, sizeof(id), "%d", peers[i].id);
        if (!server_node_has_cluster(&peers[i]) && server_node_host_set(host, peers[i].route_host))
            json_text(w, id, host);
    }
    json_end(w);
}

void server_node_print(const struct server_node *node, const struct server_node *peers,
                       size_t peer_count, struct text *out)
{
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    json_object(w, NULL);
    json_int(w, "version", VERSION);
    json_int(w, "node", node->id);
    address_print(w, &node->address);
    uuid_print(w, "directory", &node->directory);
    json_flag(w, "was_member", node->was_member);
    uuid_print(w, "cluster", &node->cluster);
    json_array(w, "voters");
    for (size_t i = 0; i < node->voter_count; i++) {
        json_object(w, NULL);
        json_int(w, "id", node->voters[i].id);
        uuid_print(w, "directory", &node->voters[i].directory);
        address_print(w, &node->voters[i].address);
        json_end(w);
    }
    json_end(w);
    if (peers) {
        json_int(w, "choice", node->choice);
        json_flag(w, "fault", node->has_fault);
        json_flag(w, "needs_secret", node->needs_secret);
        uuid_print(w, "secret", &node->secret);
        hosts_print(w, peers, peer_count);
    }
    json_end(w);
}

static bool uuid_parse(const struct json_node *object, const char *key, struct uuid *out)
{
    return !json_get(object, key) || uuid_from_text(json_get_string(object, key), out);
}

static bool id_parse(const struct json_node *object, const char *key, int32_t max, int32_t *out)
{
    int64_t id = -1;
    *out = json_to_int(json_get(object, key), &id) && id >= 0 && id <= max ? (int32_t)id : -1;
    return *out >= 0;
}

static bool address_parse(const struct json_node *object, struct cluster_address *out)
{
    struct slice host = json_get_string(object, "host");
    int64_t port = json_get_int(object, "port");
    out->port = (uint16_t)port;
    return port > 0 && port <= UINT16_MAX && (!host.size || server_node_host_set(out->host, host));
}

static bool voters_parse(const struct json_node *voters, struct server_node *out)
{
    if (!json_is(voters, JSON_ARRAY) || voters->count > CLUSTER_VOTERS_MAX)
        return false;
    for (const struct json_node *each = voters->first; each; each = each->next) {
        struct cluster_voter *voter = &out->voters[out->voter_count++];
        if (!id_parse(each, "id", INT32_MAX, &voter->id) ||
            !uuid_parse(each, "directory", &voter->directory) ||
            !address_parse(each, &voter->address) || !voter->address.host[0])
            return false;
    }
    return true;
}

static bool node_parse(const struct json_node *root, int32_t reader_id, struct server_node *out)
{
    char id[ID_TEXT_SIZE];
    (void)snprintf(id, sizeof(id), "%d", reader_id);
    (void)server_node_host_set(out->lists_us, json_get_string(json_get(root, "hosts"), id));
    if (!id_parse(root, "choice", CLUSTER_VOTERS_ID_BASE - 1, &out->choice))
        out->choice = 0;
    out->has_fault = json_is(json_get(root, "fault"), JSON_TRUE);
    out->needs_secret = json_is(json_get(root, "needs_secret"), JSON_TRUE);
    out->was_member = json_is(json_get(root, "was_member"), JSON_TRUE);
    return json_get_int(root, "version") == VERSION &&
           id_parse(root, "node", CLUSTER_VOTERS_ID_BASE - 1, &out->id) && out->id > 0 &&
           address_parse(root, &out->address) && uuid_parse(root, "directory", &out->directory) &&
           uuid_parse(root, "cluster", &out->cluster) && uuid_parse(root, "secret", &out->secret) &&
           voters_parse(json_get(root, "voters"), out) &&
           (server_node_has_cluster(out) ? out->voter_count > 0 : !uuid_is_zero(&out->directory));
}

enum err server_node_parse(struct slice json, int32_t reader_id, struct server_node *out)
{
    struct server_node node = {0};
    struct json_node *root;
    struct arena arena;
    arena_init(&arena, 0);
    enum err err = json_parse(json, JSON_TREE_UNIQUE, &arena, &root);
    if (!err && !node_parse(root, reader_id, &node))
        err = ERR_INVALID;
    arena_deinit(&arena);
    if (!err)
        *out = node;
    return err;
}
