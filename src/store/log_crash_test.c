// Power cuts at any disk operation of random work: what was acknowledged is there, nothing else.
// SPDX-License-Identifier: Apache-2.0
//
// Backups are made meanwhile: each holds what the store held at its moment, and no power cut minds.
// LEAT_SEED=<n> runs that one seed, LEAT_SEEDS=<n> so many from it.
#include "lib/base/poison.h"
#include "store/log/tail_write.h"
#include "store/log_crash_fixture.h"

/* --- work --- */

/* The gap in front of a batch that was not taken. */
static void gap_take(struct crash *c, unsigned log)
{
    struct model_log *model = &c->logs[log];
    const struct model_batch *last = model->count ? &model->batches[model->count - 1] : NULL;
    if (last && last->is_gap && last->base >= store_log_end(c->f->logs[log]))
        model->count--;
}

/* Appends that failed (a full disk) gave their offsets back. */
static void failures_take(struct crash *c, unsigned log)
{
    struct model_log *model = &c->logs[log];
    while (model->count > 0) {
        struct log_fixture_append *a = model->batches[model->count - 1].append;
        if (!a || !a->is_done || a->err != ERR_DISK_FULL)
            return;
        free(a);
        model->count--;
        gap_take(c, log);
    }
}

static size_t value_size(struct crash *c)
{
    uint64_t kind = dice(c, 10);
    if (kind < 6)
        return 20 + dice(c, 400);
    if (kind < 8)
        return 1500 + dice(c, 5000);
    return 7000 + dice(c, 30000) + dice(c, 2) * 14000;
}

/* A marker, or the next batch of a producer with transactions; as the model's batches tell. */
static void make_transactional(struct crash *c, const struct model_log *model,
                               struct log_fixture_batch *made)
{
    made->producer_id = 1 + (int64_t)dice(c, TRANSACTION_PRODUCERS);
    made->is_transactional = true;
    bool is_first = true;
    for (unsigned i = 0; i < model->count; i++) {
        const struct log_fixture_batch *before = &model->batches[i].made;
        if (before->producer_id != made->producer_id)
            continue;
        is_first = is_first || before->producer_epoch != made->producer_epoch;
        made->producer_epoch = before->producer_epoch;
        made->sequence = before->marker ? is_first ? 0 : made->sequence
                                        : before->sequence + (int32_t)before->count;
        is_first = false;
    }
    if (dice(c, 3) > 0)
        return;
    made->marker = dice(c, 2) ? FIXTURE_COMMIT : FIXTURE_ABORT;
    made->is_transactional = false;
    made->count = 1;
    made->size = 0;
    made->sequence = -1;
    made->producer_epoch = (int16_t)(made->producer_epoch + (int16_t)dice(c, 2));
}

/* Offsets that another log does not have any more; the next batch comes from there. */
static struct log_fixture_place place_next(struct crash *c, struct model_log *model, unsigned log)
{
    struct log_fixture_place place = {.offset = store_log_end(c->f->logs[log])};
    uint64_t gap = dice(c, 5);
    struct model_batch *batch = &model->batches[model->count];
    if (gap > 0) {
        *batch =
            (struct model_batch){.base = place.offset, .is_gap = true, .made.count = (unsigned)gap};
        model->count++;
    }
    place.offset += (int64_t)gap;
    return place;
}

/* A truncation forgets a producer whose batches all lie below the log's start. After a marker its
 * next sequence must be 0 then, as in Kafka. */
static bool may_be_forgotten(const struct model_log *model, int64_t producer_id, int64_t start)
{
    for (unsigned i = 0; i < model->count; i++) {
        const struct model_batch *batch = &model->batches[i];
        if (batch->made.producer_id == producer_id && !batch->made.marker && batch->base >= start)
            return false;
    }
    return model->was_cut;
}

static void work_append(struct crash *c, unsigned log)
{
    struct model_log *model = &c->logs[log];
    ENSURE(c, model->count + 1 < BATCH_MAX);
    failures_take(c, log);
    bool is_placed = dice(c, 8) == 0;
    struct log_fixture_place place = {0};
    if (is_placed)
        place = place_next(c, model, log);
    struct model_batch *batch = &model->batches[model->count];
    size_t size = value_size(c);
    *batch = (struct model_batch){.made = {.count = 1 + (unsigned)dice(c, size < 1000 ? 4 : 2),
                                           .size = size,
                                           .seed = dice(c, 1000000),
                                           .timestamp_ms = 1000 + (int64_t)dice(c, 1000)}};
    if (dice(c, 3) == 0)
        make_transactional(c, model, &batch->made);
    enum err err;
    batch->append = log_fixture_append_at(c->f, log, &batch->made, is_placed ? &place : NULL, &err);
    /* a marker that found no room on the disk, or whose power went, may leave its epoch behind: its
     * coordinator has decided, and writes it again */
    int16_t *marked = &model->marked_epoch[batch->made.producer_id];
    bool is_old = batch->made.producer_epoch < *marked;
    if (batch->made.marker)
        *marked = MAX(*marked, batch->made.producer_epoch);
    ENSURE(c, err != ERR_UNVERIFIED);
    ENSURE(c,
           c->is_tight || err != ERR_SEQUENCE ||
               may_be_forgotten(model, batch->made.producer_id, store_log_start(c->f->logs[log])));
    ENSURE(c, c->is_tight || is_old || err != ERR_FENCED);
    if (!batch->append) {
        gap_take(c, log);
        return;
    }
    batch->base = batch->append->append.base_offset;
    /* a truncation below the log's start leaves an empty log that begins there */
    int64_t start = store_log_start(c->f->logs[log]);
    ENSURE(c, model->count == 0 ||
                  batch->base == MAX(start, batch[-1].base + (int64_t)batch[-1].made.count));
    model->count++;
}

/* The log closes as one does that nobody uses, if it may. */
static void rest(struct crash *c, unsigned log)
{
    struct store_log *self = c->f->logs[log];
    if (self->pieces.count > 0)
        checkpoint_queue(self);
    for (unsigned i = 0; i < 8 && self->pieces.count > 0; i++)
        log_fixture_turns(c->f, 1);
    log_wake_end(self);
    c->rest_count += self->state == LOG_CLOSED;
}

static void start_done(void *arg, enum err err)
{
    struct model_log *model = arg;
    model->start_pending = false;
    if (err == ERR_OK)
        model->start_acked = model->start_wanted;
}

static void work_start(struct crash *c, unsigned log)
{
    struct model_log *model = &c->logs[log];
    int64_t durable = store_log_durable(c->f->logs[log]);
    int64_t start = store_log_start(c->f->logs[log]);
    if (model->start_pending || start >= durable)
        return;
    int64_t wanted = start + 1 + (int64_t)dice(c, (uint64_t)(durable - start));
    if (dice(c, 8) == 0)
        wanted = durable;
    model->start_wanted = MAX(wanted, model->start_wanted);
    model->start_pending = true;
    store_log_start_set(c->f->logs[log], model->start_wanted, start_done, model);
}

static void truncated(void *arg, enum err err)
{
    struct model_log *model = arg;
    model->cut_pending = err != ERR_OK && err != ERR_BUSY;
    if (err != ERR_OK)
        return;
    while (model->count > model->cut_count)
        free(model->batches[--model->count].append);
}

/* With nothing on its way, as its callers do. */
static void work_truncate(struct crash *c, unsigned log)
{
    struct model_log *model = &c->logs[log];
    struct store_log *self = c->f->logs[log];
    for (unsigned i = 0; i < 100 && store_log_durable(self) < store_log_end(self); i++)
        log_fixture_turns(c->f, 1);
    failures_take(c, log);
    int64_t start = store_log_start(self), end = store_log_end(self);
    if (model->cut_pending || model->start_pending || start >= end ||
        store_log_durable(self) < end || os_fake_power_is_off(c->f->fake))
        return;
    /* most often little goes */
    int64_t size = dice(c, 4) ? MIN(end - start, 30) : end - start;
    int64_t offset = end - 1 - (int64_t)dice(c, (uint64_t)size);
    model->cut_count = model->count;
    while (model->cut_count > 0 &&
           model->batches[model->cut_count - 1].base +
                   (int64_t)model->batches[model->cut_count - 1].made.count >
               offset)
        model->cut_count--;
    model->cut_pending = model->was_cut = true;
    store_log_truncate(self, offset, truncated, model);
}

static void sealed(void *arg, enum err err)
{
}

static void punch_done(void *arg, enum err err)
{
    if (err == ERR_OK)
        *(uint8_t *)arg = HOLE_SURE;
}

static void work_punch(struct crash *c, unsigned log)
{
    struct model_log *model = &c->logs[log];
    if (model->count == 0)
        return;
    struct model_batch *batch = &model->batches[dice(c, model->count)];
    uint64_t record = dice(c, batch->made.count);
    int64_t offset = batch->base + (int64_t)record;
    if (offset >= store_log_durable(c->f->logs[log]) || batch->holes[record] != HOLE_NONE ||
        batch->made.marker || batch->is_gap || model->cut_pending)
        return;
    batch->holes[record] = HOLE_WANTED;
    store_log_punch(c->f->logs[log], &offset, 1, punch_done, &batch->holes[record]);
}

/* --- backups --- */

/* What a truncation was about to remove may be there or not. */
static void acks_forget(struct model_log *model)
{
    for (unsigned i = model->cut_count; model->cut_pending && i < model->count; i++)
        model->batches[i].is_acked = false;
}

/* In it is at least what was acknowledged before it began, and at most what there is now. */
static void model_merge(struct model_log *before, const struct model_log *now)
{
    for (unsigned i = 0; i < now->count; i++) {
        struct model_batch old = i < before->count ? before->batches[i] : (struct model_batch){0};
        struct model_batch *batch = &before->batches[i];
        *batch = now->batches[i];
        batch->append = NULL;
        /* or it came in the place of one that was truncated */
        bool is_same = memcmp(&batch->made, &old.made, sizeof(old.made)) == 0;
        batch->is_acked = old.is_acked && is_same;
        for (unsigned j = 0; j < COUNT_OF(batch->holes); j++) {
            if (old.holes[j] != HOLE_SURE && batch->holes[j] == HOLE_SURE)
                batch->holes[j] = HOLE_WANTED;
        }
    }
    before->count = now->count;
    before->start_wanted = now->start_wanted;
    before->cut_pending = now->cut_pending;
    before->cut_count = now->cut_count;
    acks_forget(before);
    before->cut_pending = false; /* the moment may be one before it */
    before->was_cut = now->was_cut;
}

static void backup_cut(void *arg, enum err err, const struct store_backup *backup)
{
    struct crash *c = arg;
    ENSURE(c, err == ERR_OK || os_fake_power_is_off(c->f->fake));
    for (unsigned log = 0; log < FIXTURE_LOG_COUNT; log++)
        model_merge(&c->backup->logs[log], &c->logs[log]);
    for (size_t i = 0; err == ERR_OK && i < backup->file_count; i++)
        copy_file(c, backup->files[i].path, backup->files[i].size);
    if (err == ERR_OK)
        text_add(&c->backup_logs, backup->logs);
    c->is_backup_cut = err == ERR_OK;
}

static void backup_begin(struct crash *c)
{
    static const char *const folders[] = {"/copy", "/copy/journal", "/copy/catalogue",
                                          "/copy/logs"};
    copy_remove(c, "/copy"); /* a power cut may have brought back an older one */
    for (unsigned i = 0; i < COUNT_OF(folders); i++)
        (void)c->f->os->ops->mkdir(c->f->os, folders[i]);
    c->backup = malloc(sizeof(*c));
    memcpy(c->backup, c, sizeof(*c));
    for (unsigned log = 0; log < FIXTURE_LOG_COUNT; log++) {
        struct model_log *model = &c->backup->logs[log];
        for (unsigned i = 0; i < model->count; i++) {
            const struct log_fixture_append *a = model->batches[i].append;
            model->batches[i].is_acked =
                a ? a->is_done && a->err == ERR_OK : !model->batches[i].is_gap;
        }
    }
    c->is_backup_cut = false;
    ENSURE(c, store_backup_start(c->f->store, backup_cut, c) == ERR_OK);
}

static void backup_drop(struct crash *c)
{
    if (c->f->store && c->backup)
        store_backup_end(c->f->store);
    free(c->backup);
    c->backup = NULL;
    text_deinit(&c->backup_logs);
    text_init(&c->backup_logs);
    copy_remove(c, "/copy");
}

static void check(struct crash *c);

/* Two lives of the copy, in which the power stays. */
static void backup_check(struct crash *c)
{
    struct os_fake *fake = c->f->fake;
    uint64_t left = c->cut - os_fake_operation_count(fake);
    struct log_fixture *copy = malloc(sizeof(*copy));
    *copy = (struct log_fixture){.fake = fake,
                                 .options = c->f->options,
                                 .config = c->f->config,
                                 .logger = c->f->logger,
                                 .log_count = c->f->log_count};
    copy->options.os = copy->os = store_crypt_fixture_os(os_fake_os(fake), "/copy", &copy->crypt);
    copy->options.data_dir = "/copy";
    budget_init(&copy->budget, 64 << 20);
    os_fake_cut_power(fake, 0, false);
    c->backup->f = copy;
    for (unsigned i = 0; i < 2; i++) {
        ENSURE(c, log_fixture_open(copy) == ERR_OK);
        check(c->backup);
        if (dice(c, 2))
            log_fixture_drain(copy);
        log_fixture_close(copy);
    }
    store_crypt_free(copy->crypt);
    free(copy);
    backup_drop(c);
    os_fake_cut_power(fake, os_fake_operation_count(fake) + left, c->is_cut_after);
    c->backup_count++;
}

/* A folder of a log at a time, with work in between. */
static void backup_go_on(struct crash *c)
{
    struct text *logs = &c->backup_logs;
    if (c->is_backup_cut && logs->size > 0) {
        copy_log(c, logs->data);
        size_t size = strlen(logs->data) + 1;
        logs->size -= size;
        memmove(logs->data, logs->data + size, logs->size);
    }
    if (c->is_backup_cut && logs->size == 0 && !os_fake_power_is_off(c->f->fake))
        backup_check(c);
}

static void work(struct crash *c, unsigned steps)
{
    for (unsigned i = 0; i < steps && !os_fake_power_is_off(c->f->fake); i++) {
        if (c->backup)
            backup_go_on(c);
        else if (!c->is_tight && dice(c, 25) == 0)
            backup_begin(c);
        unsigned log = (unsigned)dice(c, FIXTURE_LOG_COUNT);
        uint64_t what = dice(c, 100);
        if (what < 68)
            work_append(c, log);
        else if (what < 70)
            log_retain_seal(c->f->logs[log], sealed, NULL);
        else if (what < 74)
            work_start(c, log);
        else if (what < 80)
            work_punch(c, log);
        else if (what < 81)
            work_truncate(c, log);
        else if (what < 84)
            checkpoint_queue(c->f->logs[log]);
        else if (what < 87)
            tail_write_start(c->f->logs[log], false);
        else if (what < 88 && c->is_tight)
            os_fake_capacity_set(
                c->f->fake, dice(c, 3) ? 1u << 30 : FIXTURE_FACT_BYTES + 200000 + dice(c, 1000000));
        else if (what < 90)
            os_fake_writeback(c->f->fake, (unsigned)dice(c, 100));
        if (what >= 60)
            log_fixture_turns(c->f, 1 + (unsigned)dice(c, 3));
        if (what == 99)
            check_transactions(c, log);
        if (what >= 90 && dice(c, 2) == 0) /* also right after the checkpoint it needs */
            rest(c, log);
    }
}

/* --- judgement --- */

static void acks_take(struct crash *c)
{
    for (unsigned log = 0; log < FIXTURE_LOG_COUNT; log++) {
        struct model_log *model = &c->logs[log];
        failures_take(c, log);
        model->start_pending = false;
        for (unsigned i = 0; i < model->count; i++) {
            struct log_fixture_append *a = model->batches[i].append;
            if (!a)
                continue;
            model->batches[i].is_acked = a->is_done && a->err == ERR_OK;
            free(a);
            model->batches[i].append = NULL;
        }
        acks_forget(model);
    }
}

static struct model_batch *batch_at(struct model_log *model, int64_t base)
{
    for (unsigned i = 0; i < model->count; i++) {
        if (model->batches[i].base == base)
            return &model->batches[i];
    }
    return NULL;
}

static void check_record(struct crash *c, const struct model_batch *batch, unsigned at,
                         const struct record *record)
{
    ENSURE(c, record->value.size == batch->made.size);
    for (size_t j = 0; j < batch->made.size; j++)
        ENSURE(c, record->value.data[j] ==
                      (uint8_t)(batch->made.seed * 31 + at * 7 + j * 3 + j / 250));
}

/* The batch's records are those that were sent, but for what was deleted. */
static void check_batch(struct crash *c, struct model_batch *batch, struct slice bytes,
                        const struct batch_header *header)
{
    struct record record;
    bool seen[8] = {false};
    struct slice records =
        slice_make(bytes.data + BATCH_HEADER_SIZE, header->size - BATCH_HEADER_SIZE);
    ENSURE(c, header->last_offset_delta + 1 == (int32_t)batch->made.count);
    ENSURE(c, !batch->is_gap || header->record_count == 0);
    if (batch->is_gap)
        return;
    while (record_next(&records, &record) == ERR_OK) {
        ENSURE(c, record.offset_delta >= 0 && record.offset_delta < (int64_t)batch->made.count);
        seen[record.offset_delta] = true;
        if (!batch->made.marker)
            check_record(c, batch, (unsigned)record.offset_delta, &record);
    }
    for (unsigned i = 0; i < batch->made.count; i++) {
        ENSURE(c, !(seen[i] && batch->holes[i] == HOLE_SURE));
        ENSURE(c, seen[i] || batch->holes[i] != HOLE_NONE);
        batch->holes[i] = seen[i] ? HOLE_NONE : HOLE_SURE;
    }
}

static int64_t check_piece(struct crash *c, struct model_log *model, int64_t offset,
                           struct slice bytes)
{
    while (bytes.size > 0) {
        struct batch_header header;
        ENSURE(c, batch_header_read(bytes, &header) == ERR_OK && header.size <= bytes.size);
        ENSURE(c, batch_check(slice_make(bytes.data, header.size), &header) == ERR_OK);
        struct model_batch *batch = batch_at(model, header.base_offset);
        ENSURE(c, batch != NULL);
        if (header.base_offset > offset || batch_last_offset(&header) < offset)
            fail_msg("seed %llu round %u: offsets %lld..%lld instead of %lld",
                     (unsigned long long)c->seed, c->round, (long long)header.base_offset,
                     (long long)batch_last_offset(&header), (long long)offset);
        check_batch(c, batch, bytes, &header);
        offset = batch_last_offset(&header) + 1;
        bytes = slice_make(bytes.data + header.size, bytes.size - header.size);
    }
    return offset;
}

static void check_log(struct crash *c, unsigned log)
{
    struct model_log *model = &c->logs[log];
    struct store_log *self = c->f->logs[log];
    int64_t start = store_log_start(self);
    int64_t end = store_log_durable(self);
    ENSURE(c, store_log_state(self) == ERR_OK && end == store_log_end(self));
    ENSURE(c, start >= model->start_acked && start <= MAX(model->start_wanted, 0));
    model->start_acked = model->start_wanted = start;
    unsigned kept = 0;
    for (unsigned i = 0; i < model->count; i++) {
        int64_t next = model->batches[i].base + (int64_t)model->batches[i].made.count;
        ENSURE(c, !model->batches[i].is_acked || next <= end);
        if (next <= end)
            kept = i + 1;
    }
    model->count = kept;
    const struct model_batch *last = kept ? &model->batches[kept - 1] : NULL;
    ENSURE(c, end == MAX(start, last ? last->base + (int64_t)last->made.count : 0));
    ENSURE(c, !model->cut_pending || kept >= model->cut_count);
    model->cut_pending = false;
    int64_t offset = start;
    check_transactions(c, log);
    while (offset < end) {
        struct log_fixture_read r;
        enum err err = log_fixture_read(c->f, log, offset, 1 + dice(c, 60000), &r);
        if (err != ERR_OK)
            fail_msg("seed %llu round %u: log %u offset %lld of %lld..%lld: %s",
                     (unsigned long long)c->seed, c->round, log, (long long)offset,
                     (long long)start, (long long)end, err_name(err));
        ENSURE(c, r.read.size > 0);
        offset = check_piece(c, model, offset, slice_make(r.bytes, r.read.size));
        ENSURE(c, offset == r.read.offset_next);
        free(r.bytes);
    }
}

static void damage_found(void *arg, struct store_log_key key, int64_t first, int64_t next)
{
    struct crash *c = arg;
    fail_msg("seed %llu round %u: damage reported in log %u offsets %lld..%lld",
             (unsigned long long)c->seed, c->round, key.partition, (long long)first,
             (long long)next);
}

static void check(struct crash *c)
{
    for (unsigned log = 0; log < FIXTURE_LOG_COUNT; log++)
        check_log(c, log);
    store_damage_each(c->f->store, damage_found, c);
}

/* --- rounds --- */

static void power_off(struct crash *c)
{
    os_fake_capacity_set(c->f->fake, 1u << 30);
    if (c->backup && dice(c, 2)) /* else the process ends with it */
        backup_drop(c);
    for (unsigned i = 0; i < 60; i++)
        log_fixture_turns(c->f, 1);
    acks_take(c);
    log_fixture_close(c->f);
    backup_drop(c);
    for (unsigned log = 0; log < FIXTURE_LOG_COUNT; log++) {
        for (unsigned i = 0; i < c->logs[log].count; i++)
            ENSURE(c, c->logs[log].batches[i].append == NULL);
    }
    struct os_fake_crash_policy policy = OS_FAKE_CRASH_RANDOM;
    policy.names_in_order = dice(c, 2) == 0;
    os_fake_crash(c->f->fake, dice(c, UINT64_MAX), policy);
}

static void come_back(struct crash *c)
{
    if (dice(c, 3) == 0)
        os_fake_cut_power(c->f->fake, os_fake_operation_count(c->f->fake) + 1 + dice(c, 30),
                          dice(c, 2));
    enum err err = log_fixture_open(c->f);
    if (err == ERR_OK && os_fake_power_is_off(c->f->fake) == false) {
        log_fixture_turns(c->f, (unsigned)dice(c, 12));
        if (!os_fake_power_is_off(c->f->fake)) {
            os_fake_cut_power(c->f->fake, 0, false);
            return;
        }
    }
    ENSURE(c, os_fake_power_is_off(c->f->fake));
    power_off(c);
    ENSURE(c, log_fixture_open(c->f) == ERR_OK);
}

struct totals {
    uint64_t rest_count; /* how often a log closed */
    uint64_t backup_count;
};

static void run_seed(uint64_t seed, struct totals *totals)
{
    struct crash *c = calloc(1, sizeof(*c));
    c->seed = seed;
    c->random.state = seed * 1000003 + 17;
    c->f = log_fixture_new(seed);
    c->f->config.segment_size_bytes = 65536 + (uint32_t)dice(c, 3) * 20000;
    c->f->options.journal_size_max_bytes = 200000 + dice(c, 3) * 200000;
    c->f->options.journal_piece_bytes = 32768;
    c->f->options.direct_size_min_bytes = 1 + dice(c, 3) * 18500;
    c->f->options.cache_size_max_bytes = dice(c, 3) * 30000;
    c->f->options.open_files_max = 8;
    c->is_tight = dice(c, 4) == 0;
    ENSURE(c, log_fixture_open(c->f) == ERR_OK);
    for (c->round = 0; c->round < 4; c->round++) {
        c->cut = os_fake_operation_count(c->f->fake) + 1 + dice(c, 120);
        c->is_cut_after = dice(c, 2);
        os_fake_cut_power(c->f->fake, c->cut, c->is_cut_after);
        work(c, 20 + (unsigned)dice(c, 150));
        os_fake_cut_power(c->f->fake, 0, false);
        power_off(c);
        come_back(c);
        check(c);
    }
    log_fixture_drain(c->f);
    log_fixture_close(c->f);
    os_fake_crash(c->f->fake, seed, OS_FAKE_CRASH_LOSE_ALL);
    ENSURE(c, log_fixture_open(c->f) == ERR_OK);
    check(c);
    struct os_stat stat;
    ENSURE(c, c->f->os->ops->stat(c->f->os, "/data/backup.links", &stat) == -ENOENT);
    log_fixture_free(c->f);
    totals->rest_count += c->rest_count;
    totals->backup_count += c->backup_count;
    free(c);
}

static uint64_t number_of(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    return text ? strtoull(text, NULL, 10) : otherwise;
}

/* One thread: ThreadSanitizer has little to find here. Both sanitizers are slow. */
#if defined(__SANITIZE_THREAD__)
#define SEED_COUNT 120
#elif defined(__SANITIZE_ADDRESS__)
#define SEED_COUNT 100
#else
#define SEED_COUNT 300
#endif

static void random_work(void **state)
{
    uint64_t first = number_of("LEAT_SEED", 1);
    uint64_t count = number_of("LEAT_SEEDS", getenv("LEAT_SEED") ? 1 : SEED_COUNT);
    struct totals totals = {0};
    for (uint64_t seed = first; seed < first + count; seed++)
        run_seed(seed, &totals);
    if (count < SEED_COUNT)
        return; /* a few seeds may by chance miss the rarer steps */
    assert_true(totals.rest_count >= count / 4);
    assert_true(totals.backup_count >= count / 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(random_work)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
