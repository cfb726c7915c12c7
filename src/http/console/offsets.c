// Commits offsets: /api/v1/groups/offsets?group=G&topic=T, with "partition offset" lines as body.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/cluster.h"
#include "broker/mask.h"
#include "broker/routed.h"
#include "cluster/commits.h"
#include "http/admin/not_yet.h"
#include "http/console/state.h"
#include "state/group/group.h"

struct commit {
    struct group_offset_commit commit;
    struct admin_call *call;
    uint8_t *memory[2]; /* decoded group and topic names */
    struct slice topic; /* the name under which the topic is stored, as is commit.group_id */
    struct arena arena;
    struct group_offset *offsets;
    struct core *core;
    struct cluster_commit remote; /* used if another node is the coordinator */
};

static void commit_free(struct commit *commit)
{
    free(commit->memory[0]);
    free(commit->memory[1]);
    arena_deinit(&commit->arena);
    free(commit->offsets);
    free(commit);
}

static void commit_end(struct commit *commit, enum err err, const char *message)
{
    /* Active members keep their own positions, so only an empty group can be reset. */
    if (err == ERR_MEMBER_UNKNOWN || err == ERR_GENERATION || err == ERR_FENCED)
        admin_refuse(commit->call, 409, "The group has active consumers. Stop them first.");
    else if (err)
        console_fail(commit->call, err, message);
    else
        admin_answer(commit->call, 200, SLICE_LITERAL("{}\n"));
    commit_free(commit);
}

static void remote_done(struct cluster_commit *remote)
{
    commit_end(CONTAINER_OF(remote, struct commit, remote), remote->err,
               remote->err == ERR_MOVED ? "The group's coordinator did not respond."
               : remote->err == ERR_ACCESS
                   ? "This node is not authorized to commit offsets for the group."
                   : "");
}

static void remote_commit(struct commit *commit)
{
    size_t count = commit->commit.offset_count;
    struct cluster_commit_offset *places =
        arena_alloc_array(&commit->arena, count, sizeof(*places));
    if (!places) {
        commit_end(commit, ERR_NO_MEMORY, "");
        return;
    }
    for (size_t i = 0; i < count; i++)
        places[i] = (struct cluster_commit_offset){.partition = commit->offsets[i].partition,
                                                   .offset = commit->offsets[i].offset};
    commit->remote = (struct cluster_commit){.done = remote_done,
                                             .group = commit->commit.group_id,
                                             .topic = commit->topic,
                                             .topic_id = commit->offsets[0].topic_id,
                                             .places = places,
                                             .place_count = count};
    broker_cluster_commit(commit->core, &commit->remote);
}

static void commit_done(struct broker_call *broker_call)
{
    struct commit *commit = CONTAINER_OF(broker_call, struct commit, commit.call);
    enum err err = broker_call->err;
    for (size_t i = 0; i < commit->commit.offset_count && !err; i++)
        err = commit->offsets[i].err;
    if (err == ERR_MOVED && broker_cluster_is_on(commit->core))
        remote_commit(commit);
    else
        commit_end(commit, err, broker_call->diag.text);
}

/* Parses "partition offset". */
static bool read_line(struct slice line, int64_t *partition, int64_t *offset)
{
    const uint8_t *blank = line.size > 0 ? memchr(line.data, ' ', line.size) : NULL;
    if (!blank)
        return false;
    size_t size = (size_t)(blank - line.data);
    return text_parse_i64(slice_make(line.data, size), partition) &&
           text_parse_i64(slice_make(blank + 1, line.size - size - 1), offset) && *offset >= 0;
}

static enum err read_offsets(struct commit *commit, const struct broker_topic *topic)
{
    struct slice rest = admin_body(commit->call);
    commit->offsets = calloc(topic->partition_count, sizeof(*commit->offsets));
    if (!commit->offsets)
        return ERR_NO_MEMORY;
    while (rest.size > 0) {
        const uint8_t *end = memchr(rest.data, '\n', rest.size);
        size_t size = end ? (size_t)(end - rest.data) : rest.size;
        int64_t partition, offset;
        if (!read_line(slice_make(rest.data, size), &partition, &offset) || partition < 0 ||
            partition >= topic->partition_count ||
            commit->commit.offset_count == topic->partition_count)
            return ERR_INVALID;
        commit->offsets[commit->commit.offset_count++] = (struct group_offset){
            .topic = commit->topic,
            .topic_id = topic->id,
            .partition = (int32_t)partition,
            .offset = offset,
            .leader_epoch = -1,
            .metadata = SLICE_LITERAL(""),
            .commit_ms = -1,
        };
        size += end ? 1 : 0;
        rest = slice_make(rest.data + size, rest.size - size);
    }
    commit->commit.offsets = commit->offsets;
    return commit->commit.offset_count > 0 ? ERR_OK : ERR_INVALID;
}

static bool is_allowed(struct core *core, const struct commit *commit)
{
    struct broker_caller caller;
    uint64_t mask;
    console_caller(commit->call, &caller);
    return !caller.principal->permissions &&
           broker_authorizer_allows(core, &caller, SECURITY_ACL_GROUP, SECURITY_ACL_READ,
                                    commit->commit.group_id) &&
           broker_mask_may_read(core, &caller, commit->topic, &mask);
}

static void start(struct core *core, struct commit *commit)
{
    const struct broker_topic *topic = broker_topic_find(core, BROKER_SCOPE_BOTH, commit->topic);
    bool may = is_allowed(core, commit);
    commit->core = core;
    enum err err = may && topic ? read_offsets(commit, topic) : ERR_OK;
    if (may && topic && !err) {
        group_offset_commit(core, &commit->commit);
        return;
    }
    if (!may)
        admin_refuse(commit->call, 403,
                     "You are not authorized to reset this group's offsets for this topic.");
    else if (!topic && !broker_cluster_is_known(core))
        admin_refuse(commit->call, 503, ADMIN_NOT_YET);
    else if (!topic)
        admin_refuse(commit->call, 404, "The topic does not exist.");
    else
        console_fail(commit->call, err,
                     "Each line of the body must contain an existing partition and an offset.");
    commit_free(commit);
}

static enum err names_store(struct commit *commit)
{
    const struct security_principal *principal = admin_principal(commit->call);
    struct slice group = commit->commit.group_id, topic = commit->topic;
    if (group.data)
        commit->commit.group_id = broker_tenant_id(principal, group, &commit->arena);
    if (topic.data)
        commit->topic = broker_tenant_topic(principal, topic, &commit->arena);
    bool is_whole =
        (!group.data || commit->commit.group_id.data) && (!topic.data || commit->topic.data);
    return is_whole ? ERR_OK : ERR_NO_MEMORY;
}

void console_offsets(void *arg, struct slice query, struct admin_call *call)
{
    const struct console *console = arg;
    struct commit *commit = calloc(1, sizeof(*commit));
    if (!commit) {
        console_fail(call, ERR_NO_MEMORY, "");
        return;
    }
    *commit = (struct commit){
        .call = call,
        .commit = {.call.done = commit_done,
                   .generation = -1,
                   .member_id = SLICE_LITERAL(""),
                   .retention_ms = -1},
    };
    arena_init(&commit->arena, 0);
    enum err err = console_parameter(query, "group", &commit->memory[0], &commit->commit.group_id);
    if (!err)
        err = console_parameter(query, "topic", &commit->memory[1], &commit->topic);
    if (!err)
        err = names_store(commit);
    if (err) {
        console_fail(call, err, "");
        commit_free(commit);
        return;
    }
    start(reactor_core(console->options.reactor, 0), commit);
}
