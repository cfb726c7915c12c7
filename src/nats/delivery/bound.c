// Keeps the filters bound to topics, and finds the one that takes a subject.
// SPDX-License-Identifier: Apache-2.0
#include "nats/delivery/bound.h"

#include <stdlib.h>

#include "broker/cluster.h"
#include "broker/stream_config.h"
#include "lib/base/shrinkable.h"
#include "lib/base/subject.h"
#include "lib/bus/bus.h"
#include "nats/delivery/leaves.h"
#include "nats/delivery/peers.h"
#include "nats/delivery/view.h"

/* What is published is matched against the filters once, then remembered with the match of its
 * subject: a small cache is enough. */
#define CACHE_ENTRIES SHRINKABLE("nats: cached bound subjects", 64, 1)

static struct nats_bound *bound_of(struct nats_core *home, const struct broker_topic *topic)
{
    struct subject_set_search search = {&home->bound_filters, 0, topic->binding->filters[0],
                                        SIZE_MAX};
    for (struct subject_set_entry *at = NULL; (at = subject_set_next(&search, at));) {
        struct nats_bound *bound = CONTAINER_OF(at, struct nats_bound_filter, entry)->bound;
        if (uuid_equal(&bound->topic->id, &topic->id))
            return bound;
    }
    return NULL;
}

/* A peer that does not bind a subject itself sends each message to one node that does. All Leat
 * nodes bind the subjects of a cluster's topic. */
static void announce(struct nats_core *home, const struct nats_bound_filter *filter, int8_t delta)
{
    struct nats_route_change change = {.subject = filter->entry.subject,
                                       .queue = SLICE_LITERAL(NATS_PEERS_BOUND_GROUP),
                                       .audience = NATS_AUDIENCE_ALL,
                                       .delta = delta};
    struct nats_leaves_change for_leaves = {
        .subject = change.subject, .source = NATS_LEAVES_LOCAL, .delta = delta};
    if (filter->bound->is_in_cluster) {
        change.audience = NATS_AUDIENCE_FOREIGN;
        for_leaves.source = NATS_LEAVES_SHARED;
    }
    if (core_id(home->core) != 0 || filter->bound->topic->stream_config)
        return;
    if (home->peers)
        home->nats->ops->interest_changed(home, &change);
    nats_announce_for_leaves(home, &for_leaves);
}

static void bound_free(struct nats_core *home, struct nats_bound *bound)
{
    for (size_t i = 0; i < bound->count; i++) {
        announce(home, &bound->filters[i], -1);
        interest_remove(home->bound_interest, &bound->filters[i].interest);
        subject_set_remove(&home->bound_filters, &bound->filters[i].entry);
    }
    list_remove(&bound->node);
    broker_topic_unref(bound->topic);
    free(bound);
}

static enum err bound_add(struct nats_core *home, const struct broker_topic *topic,
                          bool is_in_cluster)
{
    size_t count = topic->binding->count;
    struct nats_bound *bound = calloc(1, sizeof(*bound) + count * sizeof(bound->filters[0]));
    if (!bound)
        return ERR_NO_MEMORY;
    bound->topic = broker_topic_ref(topic);
    bound->is_in_cluster = is_in_cluster;
    list_push_back(&home->bounds, &bound->node);
    enum err err = ERR_OK;
    for (size_t i = 0; i < count && !err; i++) {
        struct nats_bound_filter *filter = &bound->filters[bound->count++];
        filter->bound = bound;
        filter->entry.subject = topic->binding->filters[i];
        subject_set_add(&home->bound_filters, &filter->entry);
        announce(home, filter, 1);
        interest_set(&filter->interest, topic->binding->filters[i], 0);
        err = interest_add_always(home->bound_interest, &filter->interest);
    }
    if (err)
        bound_free(home, bound);
    return err;
}

static void rebind(struct nats_core *home, const struct broker_topic *before,
                   const struct broker_topic *after, bool is_in_cluster)
{
    if (!(before && before->binding) && !(after && after->binding))
        return;
    struct nats_bound *bound = before && before->binding ? bound_of(home, before) : NULL;
    if (bound)
        bound_free(home, bound);
    enum err err = after && after->binding ? bound_add(home, after, is_in_cluster) : ERR_OK;
    interest_tap_changed(home->global.interest);
    if (err)
        log_error(home->nats->options.logger, "nats",
                  "cannot add the subjects bound to topic %.*s on core %u: %s",
                  (int)after->name.size, (const char *)after->name.data, core_id(home->core),
                  err_text(err));
    if (before && after && core_id(home->core) == 0)
        home->nats->ops->topic_rebound(home->nats, after);
}

static void changed(struct broker_topic_listener *listener, const struct broker_topic *before,
                    const struct broker_topic *after)
{
    rebind(CONTAINER_OF(listener, struct nats_core, bound_listener), before, after, false);
}

/* Returns -1 if the topic is not a stream. */
static int phase_of(const struct broker_topic *topic)
{
    return topic->stream_config ? (int)topic->stream_config->phase : -1;
}

static void cluster_changed(struct broker_topic_listener *listener,
                            const struct broker_topic *before, const struct broker_topic *after)
{
    struct nats_core *home = CONTAINER_OF(listener, struct nats_core, bound_cluster_listener);
    bool is_same = before && after && before->binding && before->binding == after->binding &&
                   phase_of(before) == phase_of(after);
    struct nats_bound *bound = is_same ? bound_of(home, before) : NULL;
    if (!bound) {
        rebind(home, before, after, true);
        return;
    }
    broker_topic_unref(bound->topic);
    bound->topic = broker_topic_ref(after);
}

enum err nats_bound_open(struct nats_core *home)
{
    struct interest_options options = {
        .seed = {core_random(home->core), core_random(home->core)},
        .budget = reactor_budget(core_reactor(home->core)),
        .cache_entries = CACHE_ENTRIES,
    };
    list_init(&home->bounds);
    subject_set_init(&home->bound_filters);
    list_init(&home->bound_listener.node);
    list_init(&home->bound_cluster_listener.node);
    home->bound_interest = interest_new(&options);
    if (!home->bound_interest)
        return ERR_NO_MEMORY;
    enum err err = ERR_OK;
    const struct broker_topic *topic =
        broker_topic_after(home->core, BROKER_SCOPE_LOCAL, SLICE_NULL);
    for (; topic && !err; topic = broker_topic_after(home->core, BROKER_SCOPE_LOCAL, topic->name))
        if (topic->binding)
            err = bound_add(home, topic, false);
    home->bound_listener.changed = changed;
    broker_topic_listen(home->core, &home->bound_listener);
    home->bound_cluster_listener.changed = cluster_changed;
    broker_cluster_listen(home->core, &home->bound_cluster_listener);
    return err;
}

void nats_bound_close(struct nats_core *home)
{
    if (!home->bound_interest)
        return;
    list_remove(&home->bound_listener.node);
    list_remove(&home->bound_cluster_listener.node);
    list_for_each_safe (node, following, &home->bounds)
        bound_free(home, LIST_ENTRY(node, struct nats_bound, node));
    interest_free(home->bound_interest);
}

static bool is_excepted(const struct nats_core *home, struct slice subject)
{
    return broker_binding_is_reserved(subject) || nats_view_has(&home->global, subject);
}

void *nats_bound_find(void *arg, struct slice subject)
{
    const struct nats_account_state *acc = arg;
    struct nats_core *home = acc->home;
    const struct interest_match *match;
    if (list_empty(&home->bounds) || is_excepted(home, subject) || !subject_is_literal(subject) ||
        subject.size > BROKER_SUBJECT_SIZE_MAX ||
        interest_match(home->bound_interest, subject, &match) != ERR_OK)
        return NULL;
    /* JetStream takes the messages of a cluster's stream to its leader, and claims its subjects. A
     * cluster's topic hides a local topic with the same name, even if that was bound later. */
    struct nats_bound *found = NULL;
    for (uint32_t i = 0; i < match->plain_count; i++) {
        struct nats_bound *bound =
            CONTAINER_OF(match->plain[i], struct nats_bound_filter, interest)->bound;
        if (bound->is_in_cluster && bound->topic->stream_config)
            continue;
        if (!found || (bound->is_in_cluster && slice_equal(bound->topic->name, found->topic->name)))
            found = bound;
    }
    return found;
}

/* Returns the number of filters on whose subjects the topic's new records are delivered. */
static size_t delivered_count(const struct broker_topic *topic)
{
    bool is_restoring = phase_of(topic) == BROKER_STREAM_CONFIG_RESTORING;
    return topic->binding && !is_restoring ? topic->binding->count : 0;
}

bool nats_bound_topic_collides(const struct broker_topic *topic, struct slice filter)
{
    for (size_t i = 0; i < delivered_count(topic); i++)
        if (subject_collide(topic->binding->filters[i], filter))
            return true;
    return false;
}

bool nats_bound_collides(struct nats_core *home, struct slice filter)
{
    const struct interest_match *match;
    if (list_empty(&home->bounds) || is_excepted(home, filter))
        return false;
    if (!subject_has_wildcard(filter))
        return interest_match(home->bound_interest, filter, &match) != ERR_OK ||
               match->plain_count > 0;
    struct subject_set_search search = {&home->bound_filters, 0, filter, SIZE_MAX};
    return subject_set_next(&search, NULL) != NULL;
}

/* A stream subscribes to its own subjects, but takes no record from a log. */
static bool takes_records(const struct interest_sub *matched)
{
    const struct nats_sub *sub = CONTAINER_OF(matched, struct nats_sub, interest);
    return sub->conn || !sub->service->is_stream;
}

bool nats_bound_is_wanted(struct nats_core *home, const struct broker_topic *topic)
{
    for (size_t i = 0; i < delivered_count(topic); i++)
        if (interest_wants_if(home->global.interest, topic->binding->filters[i], takes_records))
            return true;
    return false;
}
