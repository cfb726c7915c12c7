// Takes records for members of share groups: reads, locks, waits.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/mask.h"
#include "lib/base/units.h"
#include "state/share/share_state.h"

#define LOCKS_MIN 4

static void fetch_step(struct share_call *call);

static struct shares *shares_of(const struct share_call *call)
{
    return share_coordinator_get(reactor_core(core_reactor(call->call.origin), 0));
}

static int64_t lock_deadline_ms(const struct share_call *call)
{
    return share_coordinator_now_ms(shares_of(call)) + call->lock_ms;
}

/* --- the end --- */

static void parts_leave(const struct share_call *call)
{
    for (size_t i = 0; i < call->part_count; i++) {
        const struct share_call_part *part = call->parts[i];
        if (!part->cursor)
            continue;
        share_session_rest(call->session, part);
        if (call->is_over || call->session->is_gone)
            share_cursor_watch(part->cursor);
    }
}

static void call_finish(struct share_call *call, enum err err)
{
    struct shares *shares = shares_of(call);
    struct share_session *session = call->session;
    core_timer_cancel(shares->core, &call->timer);
    list_remove(&call->node);
    if (session) {
        struct share_group *group = share_coordinator_group(shares, call->group_id, false);
        parts_leave(call);
        session->is_busy = false;
        session->call = NULL;
        if (session->part_count > 0)
            session->first = (session->first + 1) % session->part_count;
        if (session->is_gone || call->is_final)
            share_session_end(group, session);
        share_coordinator_tidy(group);
    }
    broker_call_finish(shares->core, &call->call, err);
}

void share_call_release(struct share_call *call)
{
    for (size_t i = 0; i < call->part_count; i++)
        if (call->parts[i]->is_read)
            broker_read_release(&call->parts[i]->read);
}

void share_fetch_go(struct share_call *call)
{
    if (!call->is_fetch || call->is_final || call->is_renewing || call->record_max <= 0 ||
        call->size_max <= 0) {
        call_finish(call, ERR_OK);
        return;
    }
    core_timer_set(shares_of(call)->core, &call->timer,
                   core_now_ns(shares_of(call)->core) +
                       (uint64_t)MAX(call->wait_ms, 0) * NS_PER_MS);
    fetch_step(call);
}

/* --- reading --- */

static void lock_told(void *arg, const struct cursor_run *run)
{
    struct share_call_part *part = arg;
    struct share_lock *last = part->lock_count > 0 ? &part->locks[part->lock_count - 1] : NULL;
    bool is_same_batch = part->batch_first == run->batch_first;
    part->batch_first = run->batch_first;
    if (last && last->next == run->first && last->count == run->count && is_same_batch) {
        last->next = run->next;
        return;
    }
    if (part->lock_count == part->lock_capacity) {
        size_t capacity = MAX(part->lock_capacity * 2, (size_t)LOCKS_MIN);
        struct share_lock *locks = arena_alloc_array(&part->call->arena, capacity, sizeof(*locks));
        if (!locks) {
            part->err = ERR_NO_MEMORY; /* they come again when the lock ends */
            return;
        }
        if (part->lock_count > 0)
            memcpy(locks, part->locks, part->lock_count * sizeof(*locks));
        part->locks = locks;
        part->lock_capacity = capacity;
    }
    part->locks[part->lock_count++] = (struct share_lock){run->first, run->next, run->count};
}

/* Bytes of what was read, which may lie in several pieces. */
static enum err header_at(const struct store_read *read, size_t at, struct batch_header *out)
{
    uint8_t bytes[BATCH_HEADER_SIZE];
    size_t have = 0;
    for (unsigned i = 0; i < read->chunk_count && have < sizeof(bytes); i++) {
        struct slice piece = buf_range_slice(read->chunks[i].bytes);
        if (at >= piece.size) {
            at -= piece.size;
            continue;
        }
        size_t size = MIN(piece.size - at, sizeof(bytes) - have);
        memcpy(bytes + have, piece.data + at, size);
        have += size;
        at = 0;
    }
    return batch_header_read(slice_make(bytes, have), out);
}

/* What lies behind is not for this reader. */
static void read_cut(struct store_read *read, size_t size)
{
    read->size = size;
    for (unsigned i = 0; i < read->chunk_count; i++) {
        struct store_chunk *chunk = &read->chunks[i];
        size_t kept = MIN(chunk->size, size);
        chunk->size = kept;
        chunk->bytes.size = (uint32_t)kept;
        size -= kept;
    }
}

static enum err batch_take(struct share_call_part *part, const struct batch_header *header,
                           struct cursor_delivery *delivery, int64_t *taken)
{
    struct share_call *call = part->call;
    struct cursor *cursor = &part->cursor->cursor;
    int64_t next = batch_last_offset(header) + 1;
    /* A masked batch lacks the records before the offset of the read. */
    int64_t first = MAX(header->base_offset, part->read.mask ? part->read.offset : 0);
    *taken = 0;
    if (header->attributes & BATCH_CONTROL || header->record_count == 0 ||
        (part->read.read_committed && broker_read_is_aborted(&part->read, header)))
        return share_cursor_kill(cursor, first, next);
    int64_t left = call->record_max - call->records;
    struct cursor_lock lock = {.delivery = delivery,
                               .owner = call->session->owner,
                               .deadline_ms = lock_deadline_ms(call),
                               .first = first,
                               .next = next,
                               .count_max = call->is_exact ? left : next - first,
                               .split = call->is_exact ? 0 : call->split,
                               .locked = lock_told,
                               .arg = part};
    enum err err = share_cursor_lock(cursor, &lock);
    *taken = lock.count;
    return err;
}

/* Less is there than the client waits for, as far as is known. Any record has more than a byte. */
static bool is_probing(const struct share_call *call)
{
    return !call->is_over && call->size_min > 1 && call->probed < call->size_min;
}

/* True: something was locked. */
static bool part_take(struct share_call_part *part)
{
    struct share_call *call = part->call;
    struct store_read *read = &part->read.store;
    struct cursor *cursor = &part->cursor->cursor;
    struct cursor_delivery delivery = {0};
    int64_t offset = part->read.offset;
    size_t at = 0, kept = 0;
    enum err err = ERR_OK;
    while (at < read->size && call->records < call->record_max && !err) {
        struct batch_header header;
        int64_t taken;
        err = header_at(read, at, &header);
        if (!err)
            err = share_cursor_kill(cursor, offset, header.base_offset);
        if (!err)
            err = batch_take(part, &header, &delivery, &taken);
        if (err)
            break;
        at += header.size;
        offset = batch_last_offset(&header) + 1;
        if (taken > 0)
            kept = at;
        call->records += taken;
        if (cursor->end < offset || delivery.is_over)
            break; /* the window is full, or that was enough: the rest of the batch is for later */
    }
    if (err && kept == 0)
        part->err = err;
    read_cut(read, kept);
    call->size += (int64_t)kept;
    return kept > 0;
}

/* How much there is, for this call and for all who look before that changes. */
static void part_probe(struct share_call_part *part)
{
    struct share_call *call = part->call;
    const struct broker_read *read = &part->read;
    int64_t next = read->store.offset_next;
    call->has_probed = true;
    call->probed += (int64_t)read->store.size;
    if (next < (read->read_committed ? read->last_stable : read->high_watermark)) {
        call->probed = call->size_min; /* more than it may get */
        return;
    }
    part->cursor->limit = next;
    part->cursor->probe = (struct share_probe){read->offset, next, (int64_t)read->store.size};
}

static bool is_probed(const struct share_cursor *cursor, int64_t wanted)
{
    return cursor->limit == cursor->probe.next && wanted == cursor->probe.first;
}

/* Something came: it is taken, or only counted as long as it is too little. True: read again. */
static bool part_found(struct share_call_part *part)
{
    struct share_call *call = part->call;
    struct broker_read *read = &part->read;
    if (call->session->is_gone) { /* a delivery to nobody would count, too */
        broker_read_release(read);
        return false;
    }
    if (is_probing(call)) {
        part_probe(part);
        broker_read_release(read);
        return false;
    }
    part->is_read = part_take(part);
    if (!part->is_read)
        broker_read_release(read);
    return !part->is_read && !part->err;
}

static void part_done(struct broker_call *read_call)
{
    struct share_call_part *part = CONTAINER_OF(read_call, struct share_call_part, read.call);
    struct share_call *call = part->call;
    struct share_cursor *cursor = part->cursor;
    struct broker_read *read = &part->read;
    enum err err = read_call->err;
    call->is_reading = false;
    cursor->reader = NULL;
    int64_t start = cursor->cursor.start;
    bool is_again = false;
    if (!cursor->is_ready) { /* its state was set anew or could not be written meanwhile */
        if (!err)
            broker_read_release(read);
        err = ERR_BUSY;
    } else if (err == ERR_OUT_OF_RANGE && read->offset < read->log_start) {
        err = share_cursor_archiving_count(&cursor->cursor) > 0 /* those keep their dead letters */
                  ? share_cursor_kill(&cursor->cursor, read->offset, read->log_start)
                  : share_cursor_trim(&cursor->cursor, read->log_start);
        is_again = !err;
    } else if (err == ERR_OUT_OF_RANGE) {
        err = ERR_OK; /* it was set beyond the end, which will come there */
        cursor->limit = read->offset;
    } else if (err == ERR_LOADING) {
        err = ERR_OK; /* the records are being loaded from the bucket; the client retries */
        call->is_over = true;
    } else if (!err && read->store.size > 0) {
        is_again = part_found(part);
    } else if ((!err || err == ERR_CORRUPT) && read->store.offset_next > read->offset) {
        err = share_cursor_kill(&cursor->cursor, read->offset, read->store.offset_next);
        is_again = !err;
    } else if (!err) {
        cursor->limit = read->offset;
    }
    if (err)
        part->err = err;
    call->next += is_again ? 0 : 1;
    if (part->err)
        call->is_over = true;
    /* A cluster reports the stored start, and no acknowledgement follows skipped records. */
    if (cursor->cursor.start > start && !part->is_read)
        share_cursor_write(cursor, NULL);
    share_cursor_settle(cursor);
    bool is_missed = cursor->is_missed || cursor->cursor.start > start;
    cursor->is_missed = false;
    fetch_step(call);
    if (is_missed)
        share_cursor_wake(cursor);
}

/* --- one part after the other --- */

static bool part_resolve(struct share_call *call, struct share_group *group,
                         struct share_call_part *part)
{
    const struct broker_topic *topic = share_coordinator_topic(shares_of(call), &part->topic_id);
    if (!topic || !broker_partition_at(topic, part->index)) {
        part->err = share_coordinator_absence(shares_of(call)->core, topic, part->index);
        call->is_over = true;
        return false;
    }
    if (!part->cursor)
        part->cursor = share_cursor_get(group, &part->topic_id, part->index);
    if (!part->cursor) {
        part->err = ERR_NO_MEMORY;
        return false;
    }
    if (part->cursor->topic != topic) {
        if (!share_remote_follow(part->cursor, topic)) {
            part->err = ERR_MOVED;
            call->is_over = true;
            return false;
        }
        if (part->cursor->topic)
            broker_topic_unref(part->cursor->topic);
        part->cursor->topic = broker_topic_ref(topic);
    }
    part->cursor->cursor.window_max = SHARE_WINDOW(call->settings);
    part->cursor->cursor.count_max = (int16_t)call->settings.share_delivery_count_limit;
    part->cursor->is_read_committed = group_settings_is_read_committed(&call->settings);
    part->err = share_cursor_revive(part->cursor);
    return !part->err;
}

/* Where the cursor is to begin is being found, if its group reads the partition. */
static void part_begin(struct share_call *call, struct share_call_part *part)
{
    if (shares_of(call)->is_member) {
        share_remote_begin(part->cursor);
        return;
    }
    const struct group_entry *entry = group_coordinator_find(shares_of(call)->core, call->group_id);
    if (entry && entry->share && membership_share_has(entry->share, &part->topic_id, part->index)) {
        share_cursor_start(part->cursor, &call->settings);
        return;
    }
    /* A group that waits to be rebuilt from its records does not know its partitions. */
    part->err = entry && entry->turn.is_void ? ERR_LOADING : ERR_INVALID;
    part->cursor->group->has_erased = true;
    call->is_over = true;
}

static size_t part_at(const struct share_call *call, size_t i)
{
    return i < call->rotated_count ? (i + call->session->first) % call->rotated_count : i;
}

/* True: a read is under way. */
static bool part_try(struct share_call *call, struct share_group *group,
                     struct share_call_part *part)
{
    if (part->forgotten || part->err || part->is_read || !part_resolve(call, group, part))
        return false;
    struct share_cursor *cursor = part->cursor;
    part->wake_count = cursor->wake_count;
    if (!cursor->is_ready) {
        part_begin(call, part);
        return false;
    }
    share_session_list(call->session, part);
    int64_t wanted = share_cursor_wanted(&cursor->cursor, 0);
    if (wanted < 0 || (cursor->limit >= 0 && wanted >= cursor->limit))
        return false;
    if (is_probing(call) && is_probed(cursor, wanted)) {
        call->has_probed = true;
        call->probed += cursor->probe.size;
        return false;
    }
    if (cursor->reader) {
        cursor->is_missed = true;
        return false;
    }
    cursor->reader = part;
    call->is_reading = true;
    part->read = (struct broker_read){.call.done = part_done,
                                      .offset = wanted,
                                      .epoch = BROKER_EPOCH_ANY,
                                      .size_max = (size_t)(call->size_max - call->size),
                                      .want_one = call->records == 0,
                                      .read_committed = cursor->is_read_committed,
                                      .want_memory = true};
    if (call->caller)
        part->read.mask =
            broker_mask_find(shares_of(call)->core, call->caller, cursor->topic->name);
    broker_read(shares_of(call)->core, broker_partition_at(cursor->topic, cursor->part.index),
                &part->read);
    return true;
}

static void fetch_wait(struct share_call *call)
{
    call->is_waiting = true;
    for (size_t i = 0; i < call->part_count; i++) {
        struct share_call_part *part = call->parts[i];
        if (!part->cursor || part->forgotten || part->err)
            continue;
        list_push_back(&part->cursor->waiters, &part->waiting);
        share_cursor_watch(part->cursor);
    }
}

/* Looks at one part after the other; true: a read is under way. */
static bool parts_try(struct share_call *call)
{
    struct share_group *group = share_coordinator_group(shares_of(call), call->group_id, false);
    for (; call->records < call->record_max && call->size < call->size_max; call->next++) {
        if (call->next == call->part_count && !share_session_take_woken(call))
            break;
        if (part_try(call, group, call->parts[part_at(call, call->next)]))
            return true;
    }
    return false;
}

/* Whether a cursor woke its waiters while the call was reading, and so was not among them. The
 * call has no records yet. */
static bool has_missed_wake(const struct share_call *call)
{
    for (size_t i = 0; i < call->part_count; i++) {
        const struct share_call_part *part = call->parts[i];
        if (part->cursor && part->cursor->is_ready && !part->forgotten && !part->err &&
            part->wake_count != part->cursor->wake_count)
            return true;
    }
    return false;
}

static void fetch_step(struct share_call *call)
{
    if (call->session->is_gone) {
        call_finish(call, ERR_OK);
        return;
    }
    do {
        if (call->has_probed && !is_probing(call)) { /* there is enough: it is taken */
            call->has_probed = false;
            call->next = 0;
        }
        if (parts_try(call))
            return;
    } while (call->has_probed && !is_probing(call));
    if (call->records > 0 || call->is_over) {
        call_finish(call, ERR_OK);
        return;
    }
    fetch_wait(call);
    if (has_missed_wake(call))
        share_fetch_retry(call);
}

void share_fetch_retry(struct share_call *call)
{
    if (!call->is_waiting)
        return;
    call->is_waiting = false;
    for (size_t i = 0; i < call->part_count; i++)
        list_remove(&call->parts[i]->waiting);
    call->next = 0;
    call->probed = 0;
    fetch_step(call);
}

static void call_timer(struct core *core, struct core_timer *timer)
{
    struct share_call *call = CONTAINER_OF(timer, struct share_call, timer);
    call->is_over = true;
    share_fetch_retry(call);
}

/* --- calls --- */

/* With another isolation level, a resting partition may have records. */
static void isolation_follow(struct share_session *session, bool is_read_committed)
{
    if (session->is_read_committed == is_read_committed)
        return;
    session->is_read_committed = is_read_committed;
    list_for_each_safe (node, following, &session->resting)
        share_session_wake(LIST_ENTRY(node, struct session_part, node));
}

static void call_serve(struct core *core, struct broker_call *broker_call)
{
    struct share_call *call = CONTAINER_OF(broker_call, struct share_call, call);
    struct shares *shares = share_coordinator_get(core);
    struct group_partition *partition;
    if (!share_coordinator_enter(core, broker_call) ||
        (!shares->is_member && group_coordinator_enter(core, broker_call, call->group_id, false,
                                                       &partition) == STATELOG_WAIT))
        return;
    struct share_group *group =
        share_coordinator_group(shares, call->group_id, call->is_fetch && call->epoch == 0);
    enum err err = ERR_OK;
    if (!group && call->epoch == 0)
        err = call->is_fetch ? ERR_NO_MEMORY : ERR_SEQUENCE;
    else if (!group)
        err = ERR_NOT_FOUND;
    if (!err)
        call->settings = *share_coordinator_settings(group);
    /* The defaults could show aborted records, or skip the group's first ones. */
    if (!err && !group->has_settings)
        err = call->epoch == 0 ? ERR_LIMIT : ERR_NOT_FOUND;
    if (!err)
        err = share_session_enter(group, call, &call->session);
    if (err) {
        if (group)
            share_coordinator_tidy(group);
        broker_call_finish(core, broker_call, err);
        return;
    }
    list_push_back(&shares->calls, &call->node);
    call->lock_ms = call->settings.share_record_lock_duration_ms;
    isolation_follow(call->session, group_settings_is_read_committed(&call->settings));
    call->pending = 1;
    for (size_t i = 0; i < call->named_count; i++)
        if (call->named[i].ack_count > 0)
            share_acknowledge_apply(call, group, &call->named[i]);
    if (--call->pending == 0)
        share_fetch_go(call);
}

void share_serve(struct core *core, struct share_call *call)
{
    bool is_id = call->group_id.size > 0 && call->group_id.size <= GROUP_ID_SIZE_MAX;
    bool is_member = membership_share_is_member_id(call->member_id);
    list_init(&call->node);
    core_timer_init(&call->timer, call_timer);
    if (is_id && is_member)
        broker_call_to_owner(core, &call->call, call_serve);
    else
        broker_call_fail(core, &call->call, is_id ? ERR_INVALID : ERR_GROUP_ID);
}

/* True: one has ended, which may have changed all lists. */
static bool session_gone(struct shares *shares, const struct share_gone *gone)
{
    list_for_each (node, &shares->groups) {
        struct share_group *group = LIST_ENTRY(node, struct share_group, node);
        list_for_each (inner, &group->sessions) {
            struct share_session *session = LIST_ENTRY(inner, struct share_session, node);
            if (session->client != gone->client || session->is_gone)
                continue;
            session->is_stopped = gone->is_stop;
            share_session_end(group, session);
            share_coordinator_tidy(group);
            return true;
        }
    }
    return false;
}

static void gone_serve(struct core *core, struct broker_call *broker_call)
{
    const struct share_gone *gone = CONTAINER_OF(broker_call, struct share_gone, call);
    struct shares *shares = share_coordinator_get(core);
    while (session_gone(shares, gone))
        ;
    struct list over;
    struct list *node;
    list_init(&over);
    list_splice_back(&over, &shares->calls);
    while ((node = list_pop_front(&over)) != NULL) {
        struct share_call *call = LIST_ENTRY(node, struct share_call, node);
        list_push_back(&shares->calls, &call->node);
        if (call->client != gone->client)
            continue;
        call->is_over = true;
        share_fetch_retry(call);
    }
    broker_call_finish(core, broker_call, ERR_OK);
}

void share_client_gone(struct core *core, struct share_gone *gone)
{
    broker_call_to_owner(core, &gone->call, gone_serve);
}
