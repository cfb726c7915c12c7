// Follows exports and imports to find the subscribers that a subject of an account reaches.
// SPDX-License-Identifier: Apache-2.0
#include "nats/delivery/account_interest.h"

#include <inttypes.h>
#include <stdio.h>

#include "lib/base/hash.h"
#include "lib/base/subject.h"
#include "nats/delivery/account_import.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/mapping.h"
#include "nats/delivery/peers.h"
#include "nats/delivery/view.h"

bool nats_account_interest_matches(const struct nats_core *home,
                                   const struct nats_import_route *route, struct slice subject)
{
    if (!subject_matches(subject, route->from_filter))
        return false;
    int64_t now_s = core_wall_ms(home->core) / 1000;
    return now_s >= route->starts_s && (route->expires_s == 0 || now_s < route->expires_s);
}

void nats_account_interest_map(struct nats_core *home, const struct nats_import_route *route,
                               struct slice subject, struct text *out)
{
    struct text renamed;
    text_init(&renamed);
    subject_transform_apply(&route->transform, subject, 0, &renamed);
    out->failed |= renamed.failed;
    if (!renamed.failed && !(route->is_service && nats_mapping_find(home, route->to->mappings,
                                                                    text_slice(&renamed), out)))
        text_add(out, text_slice(&renamed));
    text_deinit(&renamed);
}

void nats_account_interest_unmap(const struct nats_import_route *route, struct slice filter,
                                 struct text *out)
{
    struct slice imported = route->to_filter, token, other;
    struct text both = {0};
    while (filter.size > 0 && imported.size > 0) {
        text_add_text(&both, both.size > 0 ? "." : "");
        if (slice_equal_text(imported, ">") || slice_equal_text(filter, ">")) {
            text_add(&both, slice_equal_text(imported, ">") ? filter : imported);
            break;
        }
        CHECK(subject_token_next(&filter, &token) && subject_token_next(&imported, &other));
        text_add(&both, slice_equal_text(token, "*") ? other : token);
    }
    out->failed |= both.failed;
    if (!both.failed)
        subject_transform_apply(&route->inverse, text_slice(&both), 0, out);
    text_deinit(&both);
}

struct slice nats_account_interest_group(const struct nats_import_route *route,
                                         char memory[NATS_ACCOUNT_INTEREST_GROUP_SIZE])
{
    uint64_t key[2] = {0, 0}; /* the same on all servers */
    key[0] = hash_siphash(key, route->to->name);
    (void)snprintf(memory, NATS_ACCOUNT_INTEREST_GROUP_SIZE, NATS_PEERS_IMPORT_GROUP "%016" PRIx64,
                   hash_siphash(key, route->to_filter));
    return slice_text(memory);
}

struct query {
    nats_account_interest_fn has;
    const void *arg;
    bool is_named;
};

static bool has_here(struct nats_core *home, uint32_t account, struct slice subject,
                     const struct query *query)
{
    const struct nats_account_state *acc = nats_account_state_get(home, account);
    if (!acc)
        return false;
    const struct nats_account_reach reach = {.account = account,
                                             .interest = nats_view_interest(acc, subject),
                                             .subject = subject,
                                             .is_named = query->is_named};
    return query->has(query->arg, &reach);
}

/* Follows the same import routes as a message does in account_import.c. */
static bool has_via_imports(struct nats_core *home, const struct nats_import_route *import_routes,
                            struct slice subject, const struct query *query, unsigned depth)
{
    bool is_found = false;
    for (const struct nats_import_route *at = import_routes; at && !is_found; at = at->next) {
        if ((depth > 0 && !at->is_service) || !nats_account_interest_matches(home, at, subject))
            continue;
        struct text renamed;
        text_init(&renamed);
        nats_account_interest_map(home, at, subject, &renamed);
        struct slice there = text_slice(&renamed);
        struct query next = *query;
        next.is_named |= depth == 0 && slice_equal(at->from_filter, subject);
        is_found = !renamed.failed && there.size > 0 &&
                   (has_here(home, at->to->shared->number, there, &next) ||
                    (at->is_service && depth < NATS_ACCOUNT_INTEREST_DEPTH_MAX &&
                     has_via_imports(home, at->to->import_routes, there, &next, depth + 1)));
        text_deinit(&renamed);
    }
    return is_found;
}

bool nats_account_interest_any(struct nats_core *home, uint32_t account, struct slice subject,
                               nats_account_interest_fn has, const void *arg)
{
    const struct query query = {.has = has, .arg = arg};
    if (account == 0 || nats_account_import_requester(home, &account, &subject))
        return has_here(home, account, subject, &query);
    return has_here(home, account, subject, &query) ||
           has_via_imports(home, nats_account_state_routes(home, account), subject, &query, 0);
}

static bool has_subscriber(const void *arg, const struct nats_account_reach *reach)
{
    return interest_wants(reach->interest, reach->subject);
}

bool nats_account_interest_exists(struct nats_core *home, uint32_t account, struct slice subject)
{
    return nats_account_interest_any(home, account, subject, has_subscriber, NULL) ||
           (account != 0 && nats_account_import_is_tracked_elsewhere(home, subject));
}

/* Whether the route carries the subject `from` to the subject `to`. */
static bool carries(struct nats_core *home, const struct nats_import_route *route,
                    struct slice from, struct slice to)
{
    struct text renamed;
    if (!nats_account_interest_matches(home, route, from))
        return false;
    text_init(&renamed);
    nats_account_interest_map(home, route, from, &renamed);
    bool is_same = !renamed.failed && slice_equal(text_slice(&renamed), to);
    text_deinit(&renamed);
    return is_same;
}

uint32_t nats_account_interest_exporter(struct nats_core *home, uint32_t account,
                                        const struct bus_import *import)
{
    const struct nats_import_route *at = account ? nats_account_state_routes(home, account) : NULL;
    for (; at; at = at->next) {
        bool is_found = at->is_service && carries(home, at, import->request, import->exported);
        for (const struct nats_import_route *back = at->to->import_routes; is_found && back;
             back = back->next)
            if (!back->is_service && back->to->shared->number == account &&
                carries(home, back, import->deliver, import->deliver))
                return at->to->shared->number;
    }
    return 0;
}
