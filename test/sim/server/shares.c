// The workload of a share group on the ledger's topics: its settings, dead letters and final state.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/shares.h"

#include <inttypes.h>

#include "lib/wire/kafka_describe_share_group_offsets.h"
#include "sim/server/kafka_admin.h"
#include "sim/server/kafka_batches.h"
#include "sim/server/kafka_client.h"

#define TOPICS_MAX   2
#define LETTER_TOPIC "dlq.workers"
#define STAGE_COUNT  1000 /* records that the group must finish within one wait */

static struct shared_topic topics[TOPICS_MAX];
static unsigned topic_count;
static bool has_letters, copies_records, reads_committed;
static void (*line_pass)(struct logger *logger, struct slice line);

/* This client finally reads the group's start offsets and the dead letters. */
static struct caller auditor;
static struct shared_topic *described;
static unsigned letter_route;
static int64_t letter_offset;
static bool has_all_letters, is_audited;

/* --- the servers' warnings -------------------------------------------------------------------- */

static int64_t number_after(const char *text, const char *name)
{
    return strtoll(strstr(text, name) + strlen(name), NULL, 10);
}

static void line_take(struct logger *logger, struct slice line)
{
    const char *text = FORMAT("%.*s", (int)line.size, (const char *)line.data);
    line_pass(logger, line);
    for (struct shared_topic *topic = topics; topic < topics + topic_count; topic++) {
        topic->reset_count += strstr(text, "cannot write share group state") != NULL;
        if (!strstr(text, "dead letters") ||
            !strstr(text, FORMAT(" topic=%s ", topic->reader.log->name)))
            continue;
        /* Only several failed attempts may cause this, and the topic keeps all its records. */
        REQUIRE(&topic->sim->site.world,
                !strstr(text, "are deleted") && !strstr(text, "topic lacks"), "a server logs %s",
                text);
        for (int64_t offset = number_after(text, "first_offset=");
             offset <= number_after(text, "last_offset="); offset++)
            topic->offsets[offset].is_skipped = true;
    }
}

/* --- dead letters ----------------------------------------------------------------------------- */

static struct slice header_find(const struct record *record, const char *name)
{
    struct record_header header;
    for (struct slice rest = record->headers; record_headers_next(&rest, &header) == ERR_OK;)
        if (slice_equal_text(header.key, FORMAT("__dlq.errors.%s", name)))
            return header.value;
    return SLICE_NULL;
}

/* The cause is not stored, so a letter after a restart may name the limit for a rejection. */
static void letter_check(struct sim *sim, const struct record *letter)
{
    struct world *world = &sim->site.world;
    struct shared_topic *topic = topics;
    int64_t offset = 0, count = 0;
    while (topic < topics + topic_count &&
           !slice_equal_text(header_find(letter, "topic"), topic->reader.log->name))
        topic++;
    REQUIRE(world,
            topic < topics + topic_count &&
                text_parse_i64(header_find(letter, "offset"), &offset) &&
                text_parse_i64(header_find(letter, "delivery.count"), &count),
            "%s", "a dead letter has wrong headers");
    struct shared_offset *state = &topic->offsets[offset];
    const char *name =
        FORMAT("the dead letter of offset %" PRId64 " of %s", offset, topic->reader.log->name);
    bool is_rejection =
        slice_equal_text(header_find(letter, "message"), "Offset rejected by client.");
    REQUIRE(world, !state->is_accepted, "%s is for an accepted record", name);
    REQUIRE(world,
            is_rejection ? state->verdict_counts[VERDICT_REJECT] > 0 : count == topic->count_limit,
            "%s has no cause, after %" PRId64 " deliveries", name, count);
    REQUIRE(world, letter->value.data ? copies_records : !copies_records || state->is_skipped,
            "%s ignores the setting for copies", name);
    if (letter->value.data)
        (void)ledger_read(&sim->ledger, &topic->reader, offset, letter->value);
    SOMETIMES("shares: a dead letter is written again", state->has_letter);
    state->has_letter = true;
}

static int16_t letters_fetched(struct caller *caller, const void *message)
{
    const struct kafka_fetch_response_partition *result =
        ((const struct kafka_fetch_response *)message)->responses->partitions;
    struct slice bytes = result->records.bytes, records;
    struct batch_header header;
    struct record record;
    while (batches_next(caller->sim, &bytes, &header, &records)) {
        while (record_next(&records, &record) == ERR_OK)
            letter_check(caller->sim, &record);
        letter_offset = batch_last_offset(&header) + 1;
    }
    caller->rests = has_all_letters =
        !result->error_code && letter_offset >= result->high_watermark;
    return result->error_code;
}

/* --- the end ---------------------------------------------------------------------------------- */

static int16_t offsets_described(struct caller *caller, const void *message)
{
    const struct kafka_describe_share_group_offsets_response *response = message;
    if (response->groups->error_code)
        return response->groups->error_code;
    described->start = response->groups->topics->partitions->start_offset;
    caller->rests = described->start < described->reader.log->end;
    return response->groups->topics->partitions->error_code;
}

static void auditor_act(struct caller *caller)
{
    static int32_t first;
    for (described = topics; described < topics + topic_count && !is_audited; described++) {
        if (described->start >= described->reader.log->end)
            continue;
        void *topic = NEW(caller, kafka_describe_share_group_offsets_request_topic,
                          slice_text(described->reader.log->name), &first, 1);
        void *group = NEW(caller, kafka_describe_share_group_offsets_request_group,
                          slice_text(caller->group), topic, 1);
        void *request = NEW(caller, kafka_describe_share_group_offsets_request, group, 1);
        caller_call(caller, (struct call){ROUTE_GROUP, API(describe_share_group_offsets), 1,
                                          request, .take = offsets_described});
        return;
    }
    if (has_letters && !is_audited)
        caller_call(caller,
                    caller_fetch_call(caller, letter_route, letter_offset, letters_fetched));
    else if (!is_audited)
        sim_pause(caller->sim, &caller->timer);
}

static bool is_overcounted(const struct shared_topic *topic, const struct shared_offset *state)
{
    int unseen_count = state->count_max - (int)state->delivery_count;
    for (size_t i = 0; i < topic->lost_count && unseen_count > 0; i++)
        unseen_count -= topic->lost_ats[i] <= state->delivered_at;
    return unseen_count > 0;
}

/* Returns NULL if the group had a reason to move past the offset. */
static const char *offset_lack(const struct shared_topic *topic, int64_t offset)
{
    const struct shared_offset *state = &topic->offsets[offset];
    const struct entry *entry = &topic->sim->ledger.entries[topic->reader.log->ids[offset]];
    bool may_be_accepted = state->verdict_counts[VERDICT_ACCEPT] > 0;
    bool may_be_dead = state->verdict_counts[VERDICT_REJECT] > 0 ||
                       state->delivery_count + topic->lost_count >= (unsigned)topic->count_limit;
    if (offset >= topic->start)
        return "is never finished";
    if (!entry->writer)
        return NULL;
    if (reads_committed && (entry->is_aborted || entry->is_undecided))
        return entry->is_aborted && state->delivery_count > 0 ? "is delivered, but aborted" : NULL;
    if (is_overcounted(topic, state))
        return "has had fewer deliveries than its count";
    if (!may_be_accepted && !may_be_dead)
        return "is dropped before its last delivery";
    bool needs_letter = has_letters && (state->needs_letter || !may_be_accepted);
    return needs_letter && !state->has_letter && !state->is_skipped ? "has no dead letter" : NULL;
}

static const char *end_lack(struct sim *sim, void *arg)
{
    static char text[512];
    for (const struct shared_topic *topic = topics; topic < topics + topic_count; topic++)
        for (int64_t offset = topic->reader.log->end; offset-- > 0;) {
            const char *lack = offset_lack(topic, offset);
            if (lack)
                return format_into(
                    text, "offset %" PRId64 " of %s %s; the share group starts at %" PRId64, offset,
                    topic->reader.log->name, lack, topic->start);
        }
    return has_letters && !has_all_letters ? "the dead letters cannot be read" : NULL;
}

static const char *stage_lack(struct sim *sim, void *arg)
{
    const int64_t *goal = arg;
    int64_t finished = 0;
    for (unsigned i = 0; i < topic_count; i++)
        finished += topics[i].start;
    return finished >= *goal ? NULL : end_lack(sim, NULL);
}

static void check(struct sim *sim)
{
    auditor = (struct caller){sim, "auditor", SHARES_GROUP, .act = auditor_act};
    letter_route = callers_route_add(LETTER_TOPIC, 0);
    caller_start(&auditor);
    /* With the least window, the members finish only about 35 records a second. */
    for (int64_t goal = STAGE_COUNT; end_lack(sim, NULL); goal += STAGE_COUNT)
        sim_await(sim, stage_lack, &goal);
    is_audited = true;
    shares_members_stop();
}

/* --- the workload ----------------------------------------------------------------------------- */

static void configure(struct sim *sim)
{
    callers_configure(sim);
    callers_properties_add(
        sim,
        FORMAT("share.coordinator.state.topic.num.partitions=%d\n"
               "group.share.min.record.lock.duration.ms=%d\ngroup.share.assignment.interval.ms=0\n",
               1 + (int)sim_dice(sim, 2), SHARES_LOCK_MS));
    feature_add(&sim->site.controller, "share.version", 2);
    records_write(&sim->site.controller);
    line_pass = sim->site.members[1].host.logger.write;
    for (int32_t id = 1; id <= sim->hub_count; id++)
        sim->site.members[id].host.logger.write = line_take;
}

static void group_configure(struct sim *sim, int16_t count_limit)
{
    static struct admin admin;
    const char *letter_settings = FORMAT("errors.deadletterqueue.topic.name=" LETTER_TOPIC "\n"
                                         "errors.deadletterqueue.copy.record.enable=%s\n",
                                         copies_records ? "true" : "false");
    admin_start(&admin, sim, "dispatcher");
    if (has_letters) {
        admin_topic_create(&admin, LETTER_TOPIC, 1, "errors.deadletterqueue.group.enable=true\n");
        admin_await_settled(&admin);
    }
    admin_alter(&admin, RESOURCE_GROUP, SHARES_GROUP,
                FORMAT("share.auto.offset.reset=earliest\nshare.record.lock.duration.ms=%d\n"
                       "share.delivery.count.limit=%d\nshare.partition.max.record.locks=%d\n"
                       "share.isolation.level=read_%s\n%s",
                       SHARES_LOCK_MS, count_limit, sim_dice(sim, 2) ? 100 : 2000,
                       reads_committed ? "committed" : "uncommitted",
                       has_letters ? letter_settings : ""));
    admin_await_settled(&admin);
}

static void start(struct sim *sim)
{
    int16_t count_limit = (int16_t)(2 + sim_dice(sim, 4));
    unsigned wanted = 1 + (sim_dice(sim, 4) == 0);
    has_letters = sim_dice(sim, 4) > 0;
    copies_records = sim_dice(sim, 4) > 0;
    reads_committed = sim_dice(sim, 2);
    group_configure(sim, count_limit);
    for (unsigned i = 0; i < sim->ledger.log_count && topic_count < wanted; i++) {
        struct log *log = &sim->ledger.logs[i];
        if (log->is_stream || log->loss_ns)
            continue;
        struct shared_topic *topic = &topics[topic_count++];
        topic->sim = sim;
        topic->route = i;
        topic->count_limit = count_limit;
        topic->reader.log = log;
        (void)snprintf(topic->reader.name, sizeof(topic->reader.name), "share%s", log->name);
        kafka_producer_start(sim, log);
        for (uint64_t count = 2 + sim_dice(sim, 2); count > 0; count--)
            shares_member_start(topic);
    }
}

static const char *lack(struct sim *sim, uint64_t since)
{
    for (unsigned i = 0; i < topic_count; i++)
        if (topics[i].served_at <= since)
            return "the share group finishes no record";
    return NULL;
}

const struct workload shares_workload = {"shares", 35,           configure,
                                         start,    .lack = lack, .check = check};
