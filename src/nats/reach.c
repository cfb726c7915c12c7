// Follows exports and imports to find the subscribers that a subject of an account reaches.
// SPDX-License-Identifier: Apache-2.0
#include "nats/reach.h"

#include "base/subject.h"
#include "nats/crossing.h"
#include "nats/mapping.h"
#include "nats/space.h"
#include "nats/view.h"

/* Appends `to`, with its wildcards replaced by the tokens that the wildcards of `from` match. */
static void fill_wildcards(struct slice subject, struct slice from, struct slice to,
                           struct text *out)
{
    struct slice pattern = SLICE_NULL, token = SLICE_NULL, of_to;
    for (bool is_first = true; subject_token_next(&to, &of_to); is_first = false) {
        bool is_tail = slice_equal_text(of_to, ">");
        struct slice part = of_to;
        if (is_tail || slice_equal_text(of_to, "*")) {
            do {
                part = subject;
                CHECK(subject_token_next(&from, &pattern) && subject_token_next(&subject, &token));
            } while (!slice_equal(pattern, of_to));
            if (!is_tail)
                part = token;
        }
        text_add_text(out, is_first ? "" : ".");
        text_add(out, part);
    }
}

void nats_reach_rename(struct nats_core *home, const struct nats_crossing *crossing,
                       struct slice subject, struct text *out)
{
    struct text renamed;
    text_init(&renamed);
    fill_wildcards(subject, crossing->from_filter, crossing->to_filter, &renamed);
    out->failed |= renamed.failed;
    if (!renamed.failed && !(crossing->is_service && nats_mapping_find(home, crossing->to->mappings,
                                                                       text_slice(&renamed), out)))
        text_add(out, text_slice(&renamed));
    text_deinit(&renamed);
}

struct question {
    nats_reach_fn has;
    const void *arg;
};

static bool has_here(struct nats_core *home, uint32_t account, struct slice subject,
                     const struct question *question)
{
    const struct nats_space *space = nats_space_get(home, account);
    return space && question->has(question->arg, nats_view_interest(space, subject), subject);
}

/* Follows the same import routes as a message does in crossing.c. */
static bool has_behind(struct nats_core *home, const struct nats_crossing *crossings,
                       struct slice subject, const struct question *question, unsigned depth)
{
    bool is_found = false;
    for (const struct nats_crossing *at = crossings; at && !is_found; at = at->next) {
        if (!subject_matches(subject, at->from_filter))
            continue;
        struct text renamed;
        text_init(&renamed);
        nats_reach_rename(home, at, subject, &renamed);
        struct slice there = text_slice(&renamed);
        is_found = !renamed.failed && there.size > 0 &&
                   (has_here(home, at->to->tenant->number, there, question) ||
                    (at->is_service && depth < NATS_REACH_DEPTH_MAX &&
                     has_behind(home, at->to->crossings, there, question, depth + 1)));
        text_deinit(&renamed);
    }
    return is_found;
}

bool nats_reach_any(struct nats_core *home, uint32_t account, struct slice subject,
                    nats_reach_fn has, const void *arg)
{
    const struct question question = {has, arg};
    if (account == 0 || nats_crossing_asker(home, &account, &subject))
        return has_here(home, account, subject, &question);
    return has_here(home, account, subject, &question) ||
           has_behind(home, nats_space_crossings(home, account), subject, &question, 0);
}

static bool has_subscriber(const void *arg, struct interest *interest, struct slice subject)
{
    return interest_wants(interest, subject);
}

bool nats_reach_wants(struct nats_core *home, uint32_t account, struct slice subject)
{
    return nats_reach_any(home, account, subject, has_subscriber, NULL);
}

bool nats_reach_concerns(const struct nats_core *home, const struct exchange_watch *watch,
                         uint32_t account, struct slice filter)
{
    if (watch->account == account && subject_matches(watch->subject, filter))
        return true;
    const struct nats_crossing *at = nats_space_crossings(home, watch->account);
    for (; at; at = at->next) {
        bool is_there = at->to->tenant->number == account;
        /* Mappings and further imports may change the subject of a request. */
        bool may_lead = at->is_service ? is_there || at->to->crossings
                                       : is_there && subject_collide(at->to_filter, filter);
        if (may_lead && subject_matches(watch->subject, at->from_filter))
            return true;
    }
    return false;
}
