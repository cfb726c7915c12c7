// Decides which messages cross a gateway, and leads answers to the server that a prefix names.
// SPDX-License-Identifier: Apache-2.0
#include "nats/delivery/gateways.h"

#include <openssl/sha.h>

#include "lib/base/base62.h"
#include "nats/delivery/account_interest.h"
#include "nats/delivery/account_reply.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/answers.h"
#include "nats/delivery/authorizer.h"
#include "nats/delivery/bus.h"
#include "nats/delivery/reply.h"
#include "nats/delivery/share.h"
#include "nats/delivery/view.h"

#define PREFIX_START   BUS_ROUTED_PREFIX
#define CLUSTER_OFFSET (sizeof(PREFIX_START) - 1)
#define SERVER_OFFSET  (CLUSTER_OFFSET + NATS_PEERS_HASH_SIZE + 1)

_Static_assert(SERVER_OFFSET + NATS_PEERS_HASH_SIZE + 1 == NATS_LEAVES_GATEWAY_PREFIX_SIZE,
               "the prefix has two hashes, each followed by a dot");

void nats_gateways_hash(struct slice name, uint8_t out[NATS_PEERS_HASH_SIZE])
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    CHECK(SHA256(slice_or_empty(name).data, name.size, digest));
    for (size_t i = 0; i < NATS_PEERS_HASH_SIZE; i++)
        out[i] = (uint8_t)base62_digit(digest[i]);
}

void nats_gateways_set_prefix(struct nats_peers_output *output, struct slice cluster,
                              struct slice server_id)
{
    uint8_t *prefix = output->reply_prefix;
    memset(prefix, '.', sizeof(output->reply_prefix));
    slice_put(prefix, SLICE_LITERAL(PREFIX_START));
    nats_gateways_hash(cluster, prefix + CLUSTER_OFFSET);
    nats_gateways_hash(server_id, prefix + SERVER_OFFSET);
}

/* --- crossing --------------------------------------------------------------------------------- */

static bool is_near(const struct nats_core *home, uint32_t place)
{
    const struct nats_link *link = home->peers->places[place];
    return !link || !link->is_gateway;
}

/* Returns whether the group has a member in this cluster or behind its leaves. */
static bool has_near_member(const struct nats_core *home, const struct interest_group *group)
{
    for (uint32_t i = 0; i < group->remote_count; i++)
        if (is_near(home, group->remotes[i].core))
            return true;
    return group->member_count > 0;
}

/* Returns NULL if the account has no subscriptions here, or memory is short. */
static const struct interest_match *match_in(struct nats_core *home, uint32_t account,
                                             struct slice subject)
{
    const struct nats_account_state *acc = nats_account_state_get(home, account);
    const struct interest_match *match = NULL;
    return acc && interest_match_series(nats_view_interest(acc, subject), subject, &match) == ERR_OK
               ? match
               : NULL;
}

/* Another cluster announces the members of an importing account in the exporting one. The members
 * and streams of this cluster are found only in the importing account, and are preferred. */
static bool is_imported_near(struct nats_core *home, const struct nats_message *message,
                             struct slice name)
{
    struct slice to = nats_conn_address(message);
    bool is_found = false;
    for (const struct nats_import_route *at = nats_account_state_routes(home, message->account);
         at && !is_found; at = at->next) {
        if (at->is_service || at->to == at->from || !nats_account_interest_matches(home, at, to))
            continue;
        struct text subject = {0};
        nats_account_interest_map(home, at, to, &subject);
        const struct interest_match *match =
            subject.failed ? NULL : match_in(home, at->to->shared->number, text_slice(&subject));
        char memory[NATS_ACCOUNT_INTEREST_GROUP_SIZE];
        is_found = match && nats_bus_has_stream(match) &&
                   slice_equal(name, nats_account_interest_group(at, memory));
        for (uint32_t i = 0; match && i < match->group_count; i++) {
            const struct interest_group *group = &match->groups[i];
            is_found |=
                slice_equal(nats_leaves_group_name(nats_share_group_name(group->name)), name) &&
                has_near_member(home, group);
        }
        text_deinit(&subject);
    }
    return is_found;
}

bool nats_gateways_admits(struct nats_core *home, const struct nats_link *link,
                          const struct nats_message *message, struct slice group)
{
    /* The receiving cluster follows the imports, and gives every frame to its plain subscribers. */
    if (message->peer != 0 || message->hops > 0 ||
        (message->via & (NATS_VIA_GATEWAY | NATS_VIA_HUB | NATS_VIA_IMPORT | NATS_VIA_GROUPS_ONLY)))
        return false;
    struct slice to = nats_conn_address(message);
    if (nats_gateways_is_routed(to) || (message->via & NATS_VIA_PERSONAL) ||
        nats_answers_is_private(home, message))
        return false;
    /* This server's JetStream passes a request to the owner of its stream, and to no one else. */
    if (home->config->has_jetstream && nats_reply_is_forbidden(to) &&
        (group.data ? nats_peers_is_own_group(group)
                    : !link->peer.has_jetstream && slice_has_prefix_text(to, "$JS.API.")))
        return false;
    if (message->source && message->source->is_cluster_topic && !home->peers->is_first)
        return false;
    if (group.data && message->account != 0 && !(message->via & NATS_VIA_SERVICE_IMPORT) &&
        is_imported_near(home, message, group))
        return false;
    return !home->is_guarded || nats_authorizer_may_forward(home, message, link) ||
           (!(message->via & NATS_VIA_ANSWER) && nats_gateways_admits_asker(home, link, message));
}

/* --- requests --------------------------------------------------------------------------------- */

void nats_gateways_note_subscription(struct nats_core *home)
{
    if (home->peers)
        atomic_store_explicit(&home->peers->output->recent_until_ns,
                              core_now_ns(home->core) + NATS_GATEWAYS_RECENT_NS,
                              memory_order_relaxed);
}

static bool has_near_interest(struct nats_core *home, uint32_t account, struct slice subject)
{
    const struct interest_match *match = match_in(home, account, subject);
    for (uint32_t i = 0; match && i < match->core_count; i++)
        if (is_near(home, match->cores[i]))
            return true;
    for (uint32_t i = 0; match && i < match->group_count; i++)
        if (has_near_member(home, &match->groups[i]))
            return true;
    return match && match->plain_count > 0;
}

/* One time stands for all subscriptions. A prefix that was not needed changes no delivery. */
struct slice nats_gateways_prefix_for(struct nats_core *home, const struct nats_link *link,
                                      const struct nats_message *message)
{
    const struct nats_peers_output *output = home->peers->output;
    struct slice prefix = slice_make(output->reply_prefix, sizeof(output->reply_prefix));
    uint64_t until_ns = atomic_load_explicit(&output->recent_until_ns, memory_order_relaxed);
    if (!message->reply.data || nats_gateways_is_routed(nats_gateways_reply(message)))
        return SLICE_NULL;
    /* An acknowledgement must find the stream's leader, which may have changed meanwhile. */
    if (home->config->has_jetstream && nats_reply_is_forbidden(message->reply))
        return SLICE_NULL;
    if (!message->to.data && nats_gateways_is_for_jetstream(link))
        return prefix;
    return core_now_ns(home->core) < until_ns &&
                   (nats_account_reply_is_own(home, message->reply) ||
                    has_near_interest(home, message->account, message->reply))
               ? prefix
               : SLICE_NULL;
}

bool nats_gateways_is_stored(struct nats_core *home, uint32_t account, struct slice subject)
{
    const struct interest_match *match = match_in(home, account, subject);
    const struct interest_group *group =
        match ? nats_leaves_far_group(match, SLICE_LITERAL(BUS_JETSTREAM_GROUP)) : NULL;
    for (uint32_t i = 0; group && i < group->remote_count; i++) {
        const struct nats_link *link = home->peers->places[group->remotes[i].core];
        if (link && link->is_gateway && link->peer.has_jetstream)
            return true;
    }
    return false;
}

/* --- answers ---------------------------------------------------------------------------------- */

bool nats_gateways_leads_here(const struct nats_core *home, struct slice prefix)
{
    return memcmp(prefix.data, home->peers->output->reply_prefix, SERVER_OFFSET) == 0;
}

static const struct nats_link *find(const struct list *links, const uint8_t *hash)
{
    list_for_each (node, links) {
        const struct nats_link *link = LIST_ENTRY(node, struct nats_link, node);
        if (memcmp(link->hash, hash, sizeof(link->hash)) == 0)
            return link;
    }
    return NULL;
}

static void set_address(struct nats_message *message, struct slice address)
{
    *(message->to.data ? &message->to : &message->subject) = address;
    message->also_size = 0;
}

/* Rights apply to the plain subject. */
static void send_prefixed(struct nats_core *home, const struct nats_link *link,
                          struct nats_message *answer, struct slice prefix)
{
    if (!nats_peers_admits(home, link->place, answer, SLICE_NULL) &&
        !(link->is_gateway && (answer->via & NATS_VIA_ANSWER) &&
          nats_gateways_admits_asker(home, link, answer)))
        return;
    struct nats_message routed = *answer;
    struct text subject = {0};
    text_add(&subject, slice_make(prefix.data, NATS_LEAVES_GATEWAY_PREFIX_SIZE));
    text_add(&subject, nats_conn_address(answer));
    set_address(&routed, text_slice(&subject));
    if (subject.failed) {
        metric_add(&home->counters.dropped, 1);
    } else {
        nats_peers_add(home->peers, link->place, SLICE_NULL);
        nats_peers_send(home, &routed);
        answer->met_full |= routed.met_full;
    }
    text_deinit(&subject);
}

bool nats_gateways_send_answer(struct nats_core *home, struct nats_message *answer,
                               struct slice prefix)
{
    const struct nats_link *link = find(&home->peers->gateways, prefix.data + CLUSTER_OFFSET);
    if (link)
        send_prefixed(home, link, answer, prefix);
    return link != NULL;
}

bool nats_gateways_send_routed(struct nats_core *home, struct nats_message *message)
{
    struct slice routed = nats_conn_address(message);
    struct nats_message answer = *message;
    set_address(&answer, nats_leaves_unrouted(routed));
    bool is_done =
        nats_gateways_leads_here(home, routed) || nats_gateways_send_answer(home, &answer, routed);
    message->met_full = answer.met_full;
    return is_done;
}

bool nats_gateways_pass_answer(struct nats_core *home, struct nats_message *answer,
                               struct slice prefix)
{
    const struct nats_link *link = find(&home->peers->links, prefix.data + SERVER_OFFSET);
    if (link)
        send_prefixed(home, link, answer, prefix);
    return link != NULL;
}
