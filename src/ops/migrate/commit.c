// Commits the groups' offsets in a joining stream at the cluster's coordinators, for any account.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/account.h"
#include "cluster/commits.h"
#include "cluster/describe.h"
#include "lib/base/units.h"
#include "ops/migrate/state.h"

#define PATIENCE_MS 20000 /* the leader of the new stream gives up after 30 s */

/* A stream has one partition, so a group has one offset in it. */
struct group_commit {
    struct cluster_commit request;
    struct cluster_commit_offset place;
    struct migrate_commit *commit;
};

struct migrate_commit {
    struct list node; /* in migrate.commits */
    struct migrate *migrate;
    const struct broker_topic *from; /* a reference */
    struct uuid target;
    struct migrate_offsets offsets;
    struct group_commit *groups;
    size_t group_count;
    size_t pending; /* reads and requests */
    uint64_t deadline_ns;
    enum err err; /* of reading the offsets */
};

static void commit_free(struct migrate_commit *commit)
{
    list_remove(&commit->node);
    migrate_offsets_deinit(&commit->offsets);
    broker_topic_unref(commit->from);
    free(commit->groups);
    free(commit);
}

static void committed(struct cluster_commit *request)
{
    CONTAINER_OF(request, struct group_commit, request)->commit->pending--;
}

static enum err groups_list(struct migrate_commit *commit)
{
    const struct migrate_offset *offset;
    size_t position = 0;
    commit->groups = calloc(commit->offsets.found.count + 1, sizeof(*commit->groups));
    while (commit->groups && (offset = map_next(&commit->offsets.found, &position))) {
        if (!slice_equal(offset->topic, commit->from->name) || offset->partition != 0)
            continue;
        struct group_commit *group = &commit->groups[commit->group_count++];
        *group = (struct group_commit){.request = {.done = committed,
                                                   .group = offset->group,
                                                   .topic = offset->topic,
                                                   .topic_id = commit->target,
                                                   .places = &group->place,
                                                   .place_count = 1,
                                                   .err = ERR_MOVED},
                                       .place = {0, offset->offset, offset->metadata},
                                       .commit = commit};
    }
    return commit->groups ? ERR_OK : ERR_NO_MEMORY;
}

static void offsets_read(struct migrate_offsets *offsets, enum err err)
{
    struct migrate_commit *commit = CONTAINER_OF(offsets, struct migrate_commit, offsets);
    commit->err = err ? err : groups_list(commit);
    commit->pending--;
    commit->deadline_ns = core_now_ns(offsets->core) + PATIENCE_MS * NS_PER_MS;
    broker_release(offsets->core);
}

/* Returns NULL if out of memory. */
static struct migrate_commit *commit_get(struct migrate *migrate, const struct broker_topic *from,
                                         const struct uuid *target)
{
    list_for_each (node, &migrate->commits)
        if (uuid_equal(&LIST_ENTRY(node, struct migrate_commit, node)->target, target))
            return LIST_ENTRY(node, struct migrate_commit, node);
    struct migrate_commit *commit = calloc(1, sizeof(*commit));
    if (!commit)
        return NULL;
    *commit = (struct migrate_commit){.migrate = migrate,
                                      .from = broker_topic_ref(from),
                                      .target = *target,
                                      .offsets = {.core = migrate->core,
                                                  .is_stopping = &migrate->is_stopping,
                                                  .done = offsets_read},
                                      .pending = 1};
    list_push_back(&migrate->commits, &commit->node);
    broker_hold(migrate->core);
    migrate_offsets_start(&commit->offsets);
    return commit;
}

static void failure_describe(const struct cluster_commit *request, struct diag *out)
{
    struct slice name = broker_account_id_plain(request->group);
    diag_set(out, "the offset of group %.*s cannot move: %s", (int)name.size,
             (const char *)name.data,
             request->err == ERR_MEMBER_UNKNOWN ? "it has members in the cluster; stop them"
             : request->err == ERR_ACCESS       ? "the node needs READ on the group and the topic"
             : request->err == ERR_MOVED        ? "its coordinator does not respond"
                                                : err_text(request->err));
}

/* ERR_MOVED is retried, because the coordinator may not exist yet, or not know the new topic. */
static enum err commit_step(struct migrate_commit *commit, struct diag *failure)
{
    struct cluster *cluster = commit->migrate->options.cluster;
    bool is_late = core_now_ns(commit->migrate->core) >= commit->deadline_ns;
    if (commit->err) {
        diag_set(failure, "cannot read the offsets of the groups: %s", err_text(commit->err));
        return ERR_INVALID;
    }
    for (size_t i = 0; i < commit->group_count; i++) {
        const struct cluster_commit *request = &commit->groups[i].request;
        if (request->err && (request->err != ERR_MOVED || is_late)) {
            failure_describe(request, failure);
            return ERR_INVALID;
        }
    }
    for (size_t i = 0; i < commit->group_count; i++) {
        struct cluster_commit *request = &commit->groups[i].request;
        if (!request->err)
            continue;
        if (migrate_image(commit->migrate)) /* The call creates __consumer_offsets. */
            (void)cluster_describe_coordinator(cluster, 0, request->group);
        commit->pending++;
        cluster_commits_send(cluster, request);
    }
    return commit->pending > 0 ? ERR_BUSY : ERR_OK;
}

enum err migrate_commit_poll(void *arg, const struct broker_topic *from, const struct uuid *target,
                             struct diag *failure)
{
    struct migrate_commit *commit = commit_get(arg, from, target);
    if (!commit) {
        diag_set(failure, "%s", err_text(ERR_NO_MEMORY));
        return ERR_NO_MEMORY;
    }
    enum err err = commit->pending > 0 ? ERR_BUSY : commit_step(commit, failure);
    if (err != ERR_BUSY)
        commit_free(commit);
    return err;
}

void migrate_commit_close(struct migrate *migrate)
{
    struct list *node;
    while ((node = list_first(&migrate->commits)))
        commit_free(LIST_ENTRY(node, struct migrate_commit, node));
}
