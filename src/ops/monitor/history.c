// Samples the tables of topics, groups and connections at each step, unless the server was idle.
// SPDX-License-Identifier: Apache-2.0
#include "ops/monitor/history.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

#include "broker/tenant.h"
#include "lib/base/hash.h"
#include "lib/base/metrics.h"
#include "lib/base/units.h"
#include "sql/query/steps.h"

#define STEP_NS      (MONITOR_SERIES_SECONDS * NS_PER_S)
#define STEPS_MAX    ((uint64_t)MONITOR_SERIES_PART * MONITOR_SERIES_COARSE) /* a day */
#define TURN_ENTRIES 8 /* of sys.history; after a day, each has nearly 500 numbers */
#define TOPIC        "topic"
#define PARTITION    "partition" /* a group's partition, named group/topic/partition */

/* Server-wide measures. */
enum measure { WRITTEN, SENT, RECEIVED, COMMIT, CONNECTIONS, FREE, MEASURE_COUNT };

/* Columns of the table of topics. */
enum {
    TOPIC_NAME,
    TOPIC_ID,
    TOPIC_RECORDS = 3,
    TOPIC_INTERNAL = 5,
    TOPIC_WRITTEN = 7,
    TOPIC_CLUSTER
};

/* The write rate of a topic, or the lag of a group or of one of its partitions. */
struct entry {
    struct monitor_series series;
    double value;       /* for the current step; NAN if unknown */
    uint64_t busy_step; /* last step in which the value was above 0 */
    uint64_t key;
    bool is_partition;
    char type[12];
    size_t name_size;
    uint8_t name[] COUNTED_BY(name_size);
};

/* A topic's counter at the previous sample. */
struct total {
    uint64_t key;
    uint64_t id;        /* hash of the topic id; 0 if unknown */
    int64_t written;    /* -1 if unknown */
    double gap_seconds; /* the length of the steps since then in which the topic was unknown */
    uint64_t step;
};

struct monitor_history {
    struct monitor_history_options options;
    struct query_table connections; /* a copy of that option; its only value is the count */
    struct core *core;
    struct core_timer timer;
    struct broker_caller caller;
    uint64_t seed[2];
    struct map entries;
    struct map totals;
    uint64_t step;
    uint64_t stepped_ns; /* time of the previous step */
    uint64_t now_ns;     /* start of the current step */
    double seconds;      /* time between the two */
    uint64_t counted_ns; /* when the totals were sampled */
    uint64_t lost_step;  /* last step in which an entry was dropped or evicted */
    uint64_t work;       /* bytes sent to and received from clients */
    struct {
        struct monitor_series series;
        double value;
        double total; /* counter value at the previous step */
    } own[MEASURE_COUNT];
    uint64_t commit_count;
    size_t counts[2]; /* number of entries; [1] counts partitions */
    bool is_full[2];  /* no entry can be evicted in this step */
    bool has_begun;   /* the first sample, which only sets baselines, is done */
    bool has_lost;
    bool knows_cluster; /* an earlier sample included cluster topics */
    bool has_gaps;      /* values are missing, so the next step must sample */
    bool is_stopped;
};

/* --- entries ---------------------------------------------------------------------------------- */

static void entry_drop(struct monitor_history *history, struct entry *entry)
{
    history->counts[entry->is_partition]--;
    (void)map_remove_u64(&history->entries, entry->key);
    budget_release(reactor_budget(history->options.reactor), sizeof(*entry) + entry->name_size);
    free(entry);
}

/* Records that an entry was lost. A new entry may be the lost one, so its earlier values are then
 * unknown instead of 0. */
static void note_loss(struct monitor_history *history)
{
    history->has_lost = true;
    history->lost_step = history->step;
}

/* Evicts the entry that has been idle longest, but never an active entry. */
static bool evict(struct monitor_history *history, bool is_partition)
{
    struct entry *oldest = NULL, *entry;
    size_t position = 0;
    if (history->counts[is_partition] < MONITOR_HISTORY_ENTRIES_MAX)
        return true;
    while (!history->is_full[is_partition] && (entry = map_next(&history->entries, &position)))
        if (entry->is_partition == is_partition && !(entry->value > 0) &&
            (!oldest || entry->busy_step < oldest->busy_step))
            oldest = entry;
    history->is_full[is_partition] = !oldest;
    if (oldest)
        entry_drop(history, oldest);
    note_loss(history);
    return oldest != NULL;
}

static struct entry *entry_add(struct monitor_history *history, uint64_t key, const char *type,
                               struct slice name)
{
    struct budget *budget = reactor_budget(history->options.reactor);
    size_t size = sizeof(struct entry) + name.size;
    bool is_partition = strcmp(type, PARTITION) == 0;
    if (!evict(history, is_partition))
        return NULL;
    if (!budget_try(budget, size, BUDGET_STAYS)) {
        note_loss(history);
        return NULL;
    }
    struct entry *entry = calloc(1, size);
    if (!entry || !map_put_u64(&history->entries, key, entry, NULL)) {
        budget_release(budget, size);
        free(entry);
        note_loss(history);
        return NULL;
    }
    history->counts[is_partition]++;
    if (history->has_lost && history->step - history->lost_step < STEPS_MAX)
        monitor_series_forget(&entry->series, history->step);
    entry->is_partition = is_partition;
    entry->key = key;
    entry->name_size = name.size;
    memcpy(entry->name, name.data, name.size);
    memcpy(entry->type, type, MIN(strlen(type), sizeof(entry->type) - 1));
    return entry;
}

static void entry_set(struct monitor_history *history, const char *type, struct slice name,
                      double value)
{
    uint64_t key = hash_siphash(history->seed, name) + hash_murmur2(slice_text(type));
    struct entry *entry = map_get_u64(&history->entries, key);
    if (!entry && value > 0)
        entry = entry_add(history, key, type, name);
    if (entry)
        entry->value = value;
}

/* Marks the values of all topics, or of all groups, as unknown after an allocation failure. */
static void entries_set_unknown(struct monitor_history *history, bool are_topics)
{
    struct entry *entry;
    size_t position = 0;
    history->has_gaps = true;
    while ((entry = map_next(&history->entries, &position)))
        if ((strcmp(entry->type, TOPIC) == 0) == are_topics)
            entry->value = NAN;
}

/* --- steps ------------------------------------------------------------------------------------ */

static void step_next(struct monitor_history *history)
{
    history->stepped_ns = history->now_ns;
    if (!history->is_stopped)
        core_timer_set(history->core, &history->timer, history->now_ns + STEP_NS);
}

static void step_end(struct monitor_history *history)
{
    if (!history->has_begun) {
        history->has_begun = true;
        step_next(history);
        return;
    }
    struct entry *entry;
    size_t position = 0;
    uint64_t next =
        history->step + MIN((uint64_t)(history->seconds / MONITOR_SERIES_SECONDS + 0.5), STEPS_MAX);
    next = MAX(next, history->step + 1);
    for (int i = 0; i < MEASURE_COUNT; i++)
        for (uint64_t step = history->step; step < next; step++)
            monitor_series_add(&history->own[i].series, step, history->own[i].value);
    while ((entry = map_next(&history->entries, &position))) {
        if (entry->value > 0)
            entry->busy_step = next;
        for (uint64_t step = history->step; step < next; step++)
            monitor_series_add(&entry->series, step, entry->value);
        if (next - entry->busy_step > STEPS_MAX)
            entry_drop(history, entry);
    }
    history->step = next;
    step_next(history);
}

static void on_connections(void *arg, const struct query_rows *rows)
{
    struct monitor_history *history = arg;
    bool is_known = !query_snapshot_failed(rows);
    history->own[CONNECTIONS].value = is_known ? (double)query_snapshot_integer(rows, 0, 0) : NAN;
    history->has_gaps |= !is_known;
    broker_release(history->core);
    step_end(history);
}

static void set_partition(struct monitor_history *history, const struct query_rows *rows,
                          size_t row)
{
    struct text name;
    text_init(&name);
    text_add(&name, query_snapshot_text(rows, row, 1));
    text_add_text(&name, "/");
    text_add(&name, query_snapshot_text(rows, row, 2));
    text_add_format(&name, "/%" PRId64, query_snapshot_integer(rows, row, 3));
    if (name.failed)
        note_loss(history);
    else
        entry_set(history, PARTITION, text_slice(&name),
                  (double)query_snapshot_integer(rows, row, 4));
    text_deinit(&name);
}

/* The rows of a group are adjacent. A group with a single partition gets no partition entry. */
static void on_lag(void *arg, const struct query_rows *rows)
{
    struct monitor_history *history = arg;
    size_t count = query_snapshot_count(rows);
    if (query_snapshot_failed(rows))
        entries_set_unknown(history, false);
    for (size_t i = 0, end; i < count; i = end) {
        struct slice type = query_snapshot_text(rows, i, 0);
        struct slice group = query_snapshot_text(rows, i, 1);
        double lag = 0;
        for (end = i; end < count && slice_equal(query_snapshot_text(rows, end, 0), type) &&
                      slice_equal(query_snapshot_text(rows, end, 1), group);
             end++) {
            lag += (double)query_snapshot_integer(rows, end, 4);
            if (query_snapshot_integer(rows, end, 5) > 1)
                set_partition(history, rows, end);
        }
        entry_set(history, (const char *)type.data, group, lag);
    }
    query_snapshot(history->options.connections, history->core, &history->caller, on_connections,
                   history);
}

/* Returns NULL if out of memory. */
static struct total *total_add(struct monitor_history *history, struct slice name)
{
    struct total *total = malloc(sizeof(*total));
    if (!total)
        return NULL;
    *total = (struct total){.key = hash_siphash(history->seed, name), .written = -1};
    if (map_put_u64(&history->totals, total->key, total, NULL))
        return total;
    free(total);
    return NULL;
}

/* Returns the topic's records per second since the previous sample. All records of a newly created
 * topic count as written in that time. This does not apply to the first cluster topics, which
 * appear when the metadata arrives but were created earlier. */
static double write_rate(struct monitor_history *history, const struct query_rows *rows, size_t row,
                         double seconds)
{
    struct slice name = query_snapshot_text(rows, row, TOPIC_NAME);
    struct total *total = map_get_u64(&history->totals, hash_siphash(history->seed, name));
    uint64_t id = hash_siphash(history->seed, query_snapshot_text(rows, row, TOPIC_ID)) | 1;
    int64_t written = query_snapshot_integer(rows, row, TOPIC_WRITTEN);
    bool is_new = total
                      ? total->id && total->id != id
                      : history->knows_cluster || !query_snapshot_integer(rows, row, TOPIC_CLUSTER);
    if (!total)
        total = total_add(history, name);
    if (!total)
        return NAN;
    total->step = history->step;
    total->id = id;
    if (is_new) /* the offsets of a stream need not begin at 0 */
        total->written =
            written < 0 ? 0 : written - query_snapshot_integer(rows, row, TOPIC_RECORDS);
    if (written < 0) { /* a partition did not respond; retry at the next step */
        total->gap_seconds += history->has_begun && !query_snapshot_failed(rows) ? seconds : 0;
        return NAN;
    }
    int64_t count = total->written < 0 ? 0 : MAX(written - total->written, (int64_t)0);
    if (count > 0 && !history->has_begun) { /* the first step will count these records */
        history->has_gaps = true;
        return 0;
    }
    seconds += total->gap_seconds;
    total->written = written;
    total->gap_seconds = 0;
    return (double)count / seconds;
}

/* Removes the totals of deleted topics. */
static void totals_clean(struct monitor_history *history)
{
    struct total *total;
    size_t position = 0;
    while ((total = map_next(&history->totals, &position)))
        if (total->step != history->step) {
            (void)map_remove_u64(&history->totals, total->key);
            free(total);
        }
}

static void on_topics(void *arg, const struct query_rows *rows)
{
    struct monitor_history *history = arg;
    double seconds = (double)(history->now_ns - history->counted_ns) / (double)NS_PER_S;
    bool has_cluster = false;
    for (size_t i = 0; i < query_snapshot_count(rows); i++) {
        double rate = write_rate(history, rows, i, seconds);
        entry_set(history, TOPIC, query_snapshot_text(rows, i, TOPIC_NAME), rate);
        history->own[WRITTEN].value += query_snapshot_integer(rows, i, TOPIC_INTERNAL) ? 0 : rate;
        has_cluster |= query_snapshot_integer(rows, i, TOPIC_CLUSTER) > 0;
    }
    history->knows_cluster |= has_cluster;
    if (query_snapshot_failed(rows)) {
        entries_set_unknown(history, true);
        history->own[WRITTEN].value = NAN;
    } else {
        totals_clean(history);
        history->counted_ns = history->now_ns;
    }
    query_snapshot(history->options.lagging, history->core, &history->caller, on_lag, history);
}

/* Returns the increase of a counter since the previous step, and stores its new value. */
static double counter_delta(struct monitor_history *history, enum measure measure, double total)
{
    double before = history->own[measure].total;
    history->own[measure].total = total;
    return history->has_begun ? total - before : 0;
}

static void read_server(struct monitor_history *history)
{
    struct reactor *reactor = history->options.reactor;
    uint64_t sent = 0, received = 0, size, left;
    struct histogram *commits = calloc(1, sizeof(*commits));
    for (unsigned i = 0; i < reactor_core_count(reactor); i++) {
        sent += metric_get(&core_metrics(reactor_core(reactor, i))->bytes_out);
        received += metric_get(&core_metrics(reactor_core(reactor, i))->bytes_in);
    }
    history->own[SENT].value = counter_delta(history, SENT, (double)sent) / history->seconds;
    history->own[RECEIVED].value =
        counter_delta(history, RECEIVED, (double)received) / history->seconds;
    broker_space(history->core, &size, &left);
    history->own[FREE].value = (double)left;
    history->own[COMMIT].value = commits ? 0 : NAN;
    if (!commits)
        return;
    store_commit_times(history->options.store, commits);
    uint64_t count = metric_get(&commits->count);
    double time_ns = counter_delta(history, COMMIT, (double)metric_get(&commits->sum));
    if (count > history->commit_count)
        history->own[COMMIT].value = time_ns / 1e6 / (double)(count - history->commit_count);
    history->commit_count = count;
    free(commits);
}

static void step_begin(struct core *core, struct core_timer *timer)
{
    struct monitor_history *history = CONTAINER_OF(timer, struct monitor_history, timer);
    struct entry *entry;
    size_t position = 0;
    history->now_ns = core_now_ns(core);
    history->seconds = (double)(history->now_ns - history->stepped_ns) / (double)NS_PER_S;
    history->is_full[0] = history->is_full[1] = false;
    history->own[WRITTEN].value = 0;
    read_server(history);
    uint64_t work = (uint64_t)(history->own[SENT].total + history->own[RECEIVED].total);
    bool is_idle = work == history->work && history->has_begun && !history->has_gaps;
    history->work = work;
    history->has_gaps = false;
    while ((entry = map_next(&history->entries, &position)))
        if (!is_idle || strcmp(entry->type, TOPIC) == 0)
            entry->value = 0;
    if (is_idle) {
        history->counted_ns = history->now_ns;
        step_end(history);
        return;
    }
    broker_hold(core);
    query_snapshot(history->options.topics, core, &history->caller, on_topics, history);
}

/* --- the table -------------------------------------------------------------------------------- */

struct row {
    const char *measure;
    const char *type;
    struct slice name;
    const struct monitor_series *series;
};

/* Removes and returns the last path component. Topic names and numbers contain no slash. */
static struct slice take_last(struct slice *name)
{
    const uint8_t *slash = memrchr(name->data, '/', name->size);
    CHECK(slash);
    struct slice word = slice_make(slash + 1, (size_t)(name->data + name->size - slash - 1));
    name->size = (size_t)(slash - name->data);
    return word;
}

/* Adds the name column, with group and topic names as the caller's account sees them. */
static void add_name(struct query_rows *rows, const struct row *row)
{
    const struct security_principal *principal = query_rows_caller(rows)->principal;
    struct slice group = row->name;
    if (strcmp(row->type, PARTITION) != 0 || !broker_tenant_is(principal)) {
        query_rows_add_name(rows, group);
        return;
    }
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    struct text name;
    text_init(&name);
    struct slice number = take_last(&group), topic = take_last(&group);
    text_add(&name, broker_tenant_plain(principal, group, memory));
    text_add_text(&name, "/");
    text_add(&name, broker_tenant_plain(principal, topic, memory));
    text_add_text(&name, "/");
    text_add(&name, number);
    if (name.failed)
        query_rows_fail(rows);
    query_rows_add_text(rows, text_slice(&name));
    text_deinit(&name);
}

static void add_rows(const struct monitor_history *history, const struct row *row,
                     struct query_rows *rows)
{
    struct text text;
    text_init(&text);
    for (int is_coarse = 0; is_coarse < 2; is_coarse++) {
        text_clear(&text);
        monitor_series_write(row->series, history->step, is_coarse, &text);
        uint64_t over = is_coarse ? history->step % MONITOR_SERIES_PART : 0;
        uint64_t age_ns = core_now_ns(history->core) - history->stepped_ns + over * STEP_NS;
        query_rows_add_text(rows, slice_text(row->measure));
        query_rows_add_text(rows, slice_text(row->type));
        add_name(rows, row);
        query_rows_add_integer(rows,
                               MONITOR_SERIES_SECONDS * (is_coarse ? MONITOR_SERIES_PART : 1));
        query_rows_add_integer(rows, core_wall_ms(history->core) - (int64_t)(age_ns / 1000000));
        query_rows_add_text(rows, text_slice(&text));
    }
    if (text.failed)
        query_rows_fail(rows);
    text_deinit(&text);
}

static bool may_describe(const struct monitor_history *history, const struct query_rows *rows,
                         enum security_acl_resource resource, struct slice name)
{
    return broker_authorizer_allows(history->core, query_rows_caller(rows), resource,
                                    SECURITY_ACL_DESCRIBE, name);
}

/* A JetStream consumer is visible to callers that may describe its stream's topic. */
static bool may_see(const struct monitor_history *history, const struct query_rows *rows,
                    const struct entry *entry)
{
    struct slice name = slice_make(entry->name, entry->name_size);
    bool is_topic = strcmp(entry->type, TOPIC) == 0;
    if (entry->is_partition) {
        (void)take_last(&name);
        struct slice topic = take_last(&name);
        return broker_tenant_has_topic(query_rows_caller(rows)->principal, topic) &&
               may_describe(history, rows, SECURITY_ACL_TOPIC, topic) &&
               may_describe(history, rows, SECURITY_ACL_GROUP, name);
    }
    const uint8_t *slash =
        strcmp(entry->type, "jetstream") == 0 ? memchr(name.data, '/', name.size) : NULL;
    if (slash)
        name.size = (size_t)(slash - name.data);
    if (slash && broker_tenant_is(query_rows_caller(rows)->principal))
        return false; /* these consumers belong to $G */
    return (!is_topic || broker_tenant_has_topic(query_rows_caller(rows)->principal, name)) &&
           may_describe(history, rows, is_topic || slash ? SECURITY_ACL_TOPIC : SECURITY_ACL_GROUP,
                        name);
}

/* A sample between two turns can add and drop entries, so they are found by their keys. */
struct listing {
    const struct monitor_history *history;
    uint64_t *keys;
    size_t count;
};

static bool listing_next(void *state, struct core *core, struct query_rows *rows)
{
    struct listing *listing = state;
    const struct monitor_history *history = listing->history;
    if (listing->count == 0) {
        free(listing->keys);
        return false;
    }
    const struct entry *entry = map_get_u64(&history->entries, listing->keys[--listing->count]);
    if (entry && may_see(history, rows, entry))
        add_rows(history,
                 &(struct row){strcmp(entry->type, TOPIC) == 0 ? "written" : "lag", entry->type,
                               slice_make(entry->name, entry->name_size), &entry->series},
                 rows);
    return true;
}

void monitor_history_rows(const struct monitor_history *history, struct query_rows *rows)
{
    static const char *const names[MEASURE_COUNT] = {
        [WRITTEN] = "written",         [SENT] = "sent",
        [RECEIVED] = "received",       [COMMIT] = "commit",
        [CONNECTIONS] = "connections", [FREE] = "free",
    };
    const struct entry *entry;
    size_t position = 0;
    if (!history) {
        query_rows_end(rows);
        return;
    }
    if (broker_tenant_allows_server(history->core, query_rows_caller(rows), SECURITY_ACL_DESCRIBE))
        for (int i = 0; i < MEASURE_COUNT; i++)
            add_rows(history,
                     &(struct row){names[i], "server", SLICE_NULL, &history->own[i].series}, rows);
    struct listing listing = {history, calloc(history->entries.count + 1, sizeof(uint64_t)), 0};
    if (!listing.keys)
        query_rows_fail(rows);
    while (listing.keys && (entry = map_next(&history->entries, &position)))
        listing.keys[listing.count++] = entry->key;
    query_steps_run(
        history->core, rows,
        &(struct query_steps_options){listing_next, &listing, sizeof(listing), TURN_ENTRIES});
}

/* --- lifecycle -------------------------------------------------------------------------------- */

enum err monitor_history_open(const struct monitor_history_options *options,
                              struct monitor_history **out)
{
    static const struct security_principal self = {.login = SECURITY_LOGIN_INTERNAL,
                                                   .account =
                                                       SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL),
                                                   .name = SLICE_LITERAL("leatd")};
    struct monitor_history *history = calloc(1, sizeof(*history));
    if (!history)
        return ERR_NO_MEMORY;
    struct core *core = reactor_core(options->reactor, 0);
    history->options = *options;
    history->connections = *options->connections;
    history->options.connections = &history->connections;
    history->core = core;
    history->caller.principal = &self;
    history->seed[0] = core_random(core);
    history->seed[1] = core_random(core);
    history->stepped_ns = history->counted_ns = core_now_ns(core);
    map_init(&history->entries, core_random(core));
    map_init(&history->totals, core_random(core));
    /* The records of existing topics were written before the start, so these topics must not count
     * as newly created. */
    for (const struct broker_topic *topic =
             broker_topic_after(core, BROKER_SCOPE_LOCAL, SLICE_NULL);
         topic; topic = broker_topic_after(core, BROKER_SCOPE_LOCAL, topic->name))
        (void)total_add(history, topic->name);
    core_timer_init(&history->timer, step_begin);
    core_timer_set(core, &history->timer, history->stepped_ns + NS_PER_S);
    *out = history;
    return ERR_OK;
}

void monitor_history_stop(struct monitor_history *history)
{
    if (!history)
        return;
    history->is_stopped = true;
    core_timer_cancel(history->core, &history->timer);
}

void monitor_history_close(struct monitor_history *history)
{
    struct entry *entry;
    struct total *total;
    size_t position = 0;
    if (!history)
        return;
    while ((entry = map_next(&history->entries, &position)))
        entry_drop(history, entry);
    position = 0;
    while ((total = map_next(&history->totals, &position)))
        free(total);
    map_deinit(&history->entries);
    map_deinit(&history->totals);
    free(history);
}
