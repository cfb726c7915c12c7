// Keeps the accepted losses in a table, and compares damage with them.
// SPDX-License-Identifier: Apache-2.0
//
// A partition with an accepted loss has one entry, which a cluster shares through the registry:
//   key    "loss/", topic id (16), partition u32
//   value  1 (u8), then first i64 and next i64 of each span; the spans ascend and do not touch
// The numbers are big-endian.
#include "broker/loss.h"

#include <inttypes.h>

#include "broker/cluster.h"
#include "broker/query_names.h"
#include "broker/state.h"
#include "broker/topic_name.h"
#include "lib/base/endian.h"
#include "lib/base/units.h"

#define KEY_SIZE       (16 + 4)
#define VERSION        1
#define SPAN_SIZE      16
#define SPANS_MAX      1024 /* of a partition */
#define PARTITIONS_MAX ((size_t)1 << 20)
#define QUIET_NS       (10 * NS_PER_S) /* between two log lines of a core */

struct accepted {
    struct table_entry entry;
    size_t count;
    struct broker_span spans[];
};

/* --- the table -------------------------------------------------------------------------------- */

static struct slice key_of(const struct broker_loss *loss, uint8_t out[KEY_SIZE])
{
    memcpy(out, loss->topic_id.bytes, 16);
    be32_put(out + 16, (uint32_t)loss->partition);
    return slice_make(out, KEY_SIZE);
}

static struct accepted *accepted_new(struct core *core, struct slice key, size_t capacity)
{
    return broker_table_entry_new(
        core, sizeof(struct accepted) + capacity * sizeof(struct broker_span), key);
}

static enum err entry_decode(struct core *core, struct slice key, struct slice value,
                             struct table_entry **out, struct diag *diag)
{
    if (key.size != KEY_SIZE || value.size % SPAN_SIZE != 1 || value.data[0] != VERSION)
        return ERR_CORRUPT;
    struct accepted *accepted = accepted_new(core, key, value.size / SPAN_SIZE);
    if (!accepted)
        return ERR_NO_MEMORY;
    for (size_t at = 1; at < value.size; at += SPAN_SIZE)
        accepted->spans[accepted->count++] = (struct broker_span){
            (int64_t)be64_get(value.data + at), (int64_t)be64_get(value.data + at + 8)};
    *out = &accepted->entry;
    return ERR_OK;
}

static void entry_encode(const struct table_entry *entry, struct text *out)
{
    const struct accepted *accepted = CONTAINER_OF(entry, const struct accepted, entry);
    uint8_t bytes[SPAN_SIZE] = {VERSION};
    text_add(out, slice_make(bytes, 1));
    for (size_t i = 0; i < accepted->count; i++) {
        be64_put(bytes, (uint64_t)accepted->spans[i].first);
        be64_put(bytes + 8, (uint64_t)accepted->spans[i].next);
        text_add(out, slice_make(bytes, SPAN_SIZE));
    }
}

static bool entry_is_shared(struct core *core, const struct table_entry *entry)
{
    struct uuid id;
    memcpy(id.bytes, entry->key.data, sizeof(id.bytes));
    const struct broker_topic *topic = broker_topic_find_id(core, BROKER_SCOPE_BOTH, &id);
    return topic && broker_topic_is_in_cluster(core, topic);
}

const struct broker_table_kind broker_loss_table = {
    .id = BROKER_TABLE_LOSS,
    .prefix = "loss/",
    .what = "an accepted loss of records",
    .count_max = PARTITIONS_MAX,
    .decode = entry_decode,
    .encode = entry_encode,
    .is_shared = entry_is_shared,
    .keeps_local = true,
};

/* --- accepting -------------------------------------------------------------------------------- */

/* `to` has room for one more span than `before`, which may be NULL. */
static void spans_merge(const struct accepted *before, struct broker_span added,
                        struct accepted *to)
{
    size_t at = 0, count = before ? before->count : 0;
    for (; at < count && before->spans[at].next < added.first; at++)
        to->spans[to->count++] = before->spans[at];
    for (; at < count && before->spans[at].first <= added.next; at++)
        added = (struct broker_span){MIN(added.first, before->spans[at].first),
                                     MAX(added.next, before->spans[at].next)};
    to->spans[to->count++] = added;
    for (; at < count; at++)
        to->spans[to->count++] = before->spans[at];
}

static enum err accept_prepare(struct broker_table_change *change, struct broker_call *call)
{
    const struct broker_loss *loss = &CONTAINER_OF(call, struct broker_loss_accept, call)->loss;
    uint8_t bytes[KEY_SIZE];
    struct slice key = key_of(loss, bytes);
    const struct accepted *before = broker_table_change_find(change, key);
    struct accepted *after =
        accepted_new(broker_table_change_core(change), key, before ? before->count + 1 : 1);
    if (!after)
        return ERR_NO_MEMORY;
    spans_merge(before, loss->span, after);
    if (after->count <= SPANS_MAX)
        return broker_table_change_put(change, &after->entry);
    broker_table_entry_unref(&after->entry);
    return ERR_LIMIT;
}

static void accept_serve(struct core *core, struct broker_call *call)
{
    const struct broker_table_request request = {.kind = &broker_loss_table,
                                                 .prepare = accept_prepare};
    broker_table_serve(core, call, &request);
}

void broker_loss_accept(struct core *core, struct broker_loss_accept *accept)
{
    /* An entry that is built without the cluster's would withdraw earlier acceptances. */
    if (!broker_table_has_shared(core))
        broker_call_fail(core, &accept->call, ERR_TIMEOUT);
    else
        broker_call_to_owner(core, &accept->call, accept_serve);
}

/* --- readers ---------------------------------------------------------------------------------- */

bool broker_loss_is_exempt(struct slice topic)
{
    return broker_topic_name_is_internal(topic) || broker_query_names_is_private(topic) ||
           slice_equal_text(topic, "_schemas");
}

static int64_t accepted_end(const struct core *core, const struct broker_loss *loss)
{
    uint8_t key[KEY_SIZE];
    const struct accepted *accepted = broker_table_find(core, BROKER_TABLE_LOSS, key_of(loss, key));
    for (size_t i = 0; accepted && i < accepted->count; i++) {
        struct broker_span span = accepted->spans[i];
        if (span.first <= loss->span.first && loss->span.first < span.next)
            return MIN(span.next, loss->span.next);
    }
    return loss->span.first;
}

bool broker_loss_is_accepted(const struct core *core, const struct broker_loss *loss)
{
    return accepted_end(core, loss) >= loss->span.next;
}

void broker_loss_list(const struct core *core, const struct store_log_key *key, struct text *out)
{
    const struct broker_loss loss = {.topic_id = key->topic, .partition = (int32_t)key->partition};
    uint8_t bytes[KEY_SIZE];
    const struct accepted *accepted =
        broker_table_find(core, BROKER_TABLE_LOSS, key_of(&loss, bytes));
    if (accepted)
        text_add(out, slice_make(accepted->spans, accepted->count * sizeof(*accepted->spans)));
}

bool broker_loss_is_open(struct core *core, struct slice topic, int32_t partition,
                         struct broker_span span)
{
    if (span.next <= span.first)
        return false;
    const struct broker_topic *found = broker_topic_find(core, BROKER_SCOPE_BOTH, topic);
    return !found ||
           !broker_loss_is_accepted(core, &(struct broker_loss){found->id, partition, span});
}

int64_t broker_loss_skip_end(struct core *core, const struct broker_loss *loss)
{
    const struct broker_topic *topic =
        broker_topic_find_id(core, BROKER_SCOPE_BOTH, &loss->topic_id);
    return topic && broker_loss_is_exempt(topic->name) ? loss->span.next : accepted_end(core, loss);
}

void broker_loss_explain(struct core *core, const struct broker_loss *loss, struct diag *diag)
{
    const struct broker_topic *topic =
        broker_topic_find_id(core, BROKER_SCOPE_BOTH, &loss->topic_id);
    struct slice name = topic ? topic->name : SLICE_LITERAL("TOPIC");
    diag_set(diag,
             "offsets %" PRId64 " to %" PRId64 " of %.*s partition %d are damaged; restore a "
             "backup, or skip them with: leat topic accept-loss %.*s %" PRId64 "-%" PRId64 " -p %d",
             loss->span.first, loss->span.next - 1, (int)name.size, (const char *)name.data,
             loss->partition, (int)name.size, (const char *)name.data, loss->span.first,
             loss->span.next - 1, loss->partition);
}

void broker_loss_report(struct core *core, const struct broker_loss *loss)
{
    struct broker_core *here = broker_core(core);
    struct diag diag;
    if (core_now_ns(core) < here->loss_quiet_ns)
        return;
    here->loss_quiet_ns = core_now_ns(core) + QUIET_NS;
    broker_loss_explain(core, loss, &diag);
    log_error(core_logger(core), "broker", "a reader has stopped: %s", diag.text);
}

/* The limit of the store's read is free once the read has ended, and keeps the end of the span. */
void broker_loss_refuse(struct core *core, const struct broker_loss *loss, struct broker_read *read)
{
    read->store.offset_next = read->offset;
    read->store.offset_limit = loss->span.next;
    broker_loss_explain(core, loss, &read->call.diag);
}

int64_t broker_loss_refused_end(const struct broker_read *read)
{
    return read->store.offset_next == read->offset && read->store.offset_limit > read->offset
               ? read->store.offset_limit
               : 0;
}
