// A sink writes to a database that fails, hangs, makes rows wait, and delays or loses commits.
// SPDX-License-Identifier: Apache-2.0
//
// The model has the transactions of lib/database/database.h, with the lock on the progress. The
// table of the filter has no key, so a repeated row stays visible. That of the sum has one.
#include "lib/database/database.h"
#include "lib/json/json.h"
#include "sim/server/pipeline.h"
#include "sim/server/threads.h"

#define TIMEOUT_MS 2000
#define RETRY_MS   20
#define STALL_MS   12000
#define KEY_COUNT  5

enum trouble {
    TROUBLE_STALLS,
    TROUBLE_DOWN,
    TROUBLE_HANGS,
    TROUBLE_LATE,
    TROUBLE_LOST,
    TROUBLE_WAITS,
    TROUBLE_COUNT
};

struct session {
    struct database_session base;
    const struct database_target *target;
    struct thread *sleeper;
    bool is_cancelled;
    uint64_t transaction; /* its number, or 0 */
};

struct state {
    struct rows rows;
    int64_t batch;
    struct text entries;
    uint64_t batch_count;
};

static struct sim *sim;
static struct pipeline sink;
static uint64_t until_ns[TROUBLE_COUNT];
static bool has_key;
static struct state committed;
static struct state standby;   /* an earlier state, to which the database may fail over */
static uint64_t batch_count;   /* the most that the database has had */
static struct rows unreleased; /* for undo */

/* The transaction that has the lock. The database ends it when it has been idle until due_ns. */
static struct {
    uint64_t number; /* 0: none */
    uint64_t due_ns;
    bool commits_then;
    struct state state;
} holder;

static bool strikes(enum trouble fault)
{
    return sim_now_ns(sim) < until_ns[fault] && sim_dice(sim, 4) == 0;
}

/* --- the database ----------------------------------------------------------------------------- */

static void rows_copy(struct rows *to, const struct rows *from)
{
    memcpy(to->list, from->list, from->count * sizeof(from->list[0]));
    to->count = from->count;
}

static void state_copy(struct state *to, const struct state *from)
{
    rows_copy(&to->rows, &from->rows);
    to->batch = from->batch;
    to->batch_count = from->batch_count;
    text_clear(&to->entries);
    text_add(&to->entries, text_slice(&from->entries));
}

/* Otherwise rows wait, or lost commits have not been written again. */
static bool is_whole(void)
{
    return committed.batch >= 0 && committed.batch_count == batch_count;
}

static void holder_end(bool commits)
{
    holder.number = 0;
    if (!commits)
        return;
    state_copy(&committed, &holder.state);
    batch_count = MAX(batch_count, committed.batch_count);
    if (!is_whole())
        return;
    rows_copy(&sink.output, &committed.rows);
    pipeline_verify(&sink);
}

static void holder_expire(void)
{
    if (holder.number && sim_now_ns(sim) >= holder.due_ns)
        holder_end(holder.commits_then);
}

static struct row row_read(struct slice json)
{
    struct arena arena = {0};
    struct json_node *tree;
    REQUIRE(&sim->site.world, json_parse(json, JSON_TREE_UNIQUE, &arena, &tree) == ERR_OK,
            "a row for the database is not JSON");
    struct row row = {json_get_int(tree, "o"), json_get_int(tree, "x"), json_get_int(tree, "y")};
    arena_deinit(&arena);
    return row;
}

static void row_apply(enum database_action action, struct row row)
{
    struct rows *rows = &holder.state.rows;
    for (size_t i = 0; has_key && i < rows->count; i++)
        if (rows->list[i].x == row.x)
            rows->list[i--] = rows->list[--rows->count];
    if (action == DATABASE_RELEASE)
        row.y = 0; /* the query has no such row */
    if (action != DATABASE_DELETE)
        rows_add(rows, row);
}

/* --- sessions --------------------------------------------------------------------------------- */

/* Returns false if the session is cancelled. */
static bool session_pause(struct session *session, uint64_t duration_ms)
{
    session->sleeper = thread_self();
    if (!session->is_cancelled)
        thread_pause(sim_now_ns(sim) + 1 + duration_ms * MS);
    session->sleeper = NULL;
    holder_expire();
    return !session->is_cancelled;
}

/* The database may not notice the end of the connection, so the lock stays until it is due. */
static enum err session_fail(struct session *session, enum err err, struct diag *diag)
{
    session->transaction = 0;
    diag_set(diag, "The database fails: %s.", err_text(err));
    TRACE(thread_host(), "postgres: %s", err_text(err));
    return session_pause(session, err == ERR_TIMEOUT ? TIMEOUT_MS : 0) ? err : ERR_CANCELLED;
}

static enum err request_send(struct session *session, struct diag *diag)
{
    if (!session_pause(session, sim_dice(sim, 3)) || strikes(TROUBLE_DOWN) ||
        (session->transaction && session->transaction != holder.number))
        return session_fail(session, ERR_OFFLINE, diag);
    if (strikes(TROUBLE_HANGS))
        return session_fail(session, ERR_TIMEOUT, diag);
    if (session->transaction)
        holder.due_ns = sim_now_ns(sim) + TIMEOUT_MS * MS;
    return ERR_OK;
}

static enum err session_begin(struct database_session *base, const struct database_target *target,
                              struct database_progress *out, struct diag *diag)
{
    static uint64_t transaction_count;
    struct session *session = CONTAINER_OF(base, struct session, base);
    session->target = target;
    /* The task may be deposed meanwhile, and its request arrives before it notices. */
    bool is_stalled = strikes(TROUBLE_STALLS);
    if (is_stalled)
        thread_pause(later_ns(&sim->site, STALL_MS));
    enum err err = is_stalled ? ERR_OK : request_send(session, diag);
    holder_expire();
    while (!err && holder.number)
        if (!session_pause(session, RETRY_MS))
            err = session_fail(session, ERR_CANCELLED, diag);
    if (err)
        return err;
    holder.number = session->transaction = ++transaction_count;
    holder.due_ns = sim_now_ns(sim) + TIMEOUT_MS * MS;
    holder.commits_then = false;
    state_copy(&holder.state, &committed);
    *out = (struct database_progress){.batch = committed.batch,
                                      .entries = text_slice(&committed.entries)};
    return ERR_OK;
}

static enum err session_describe(struct database_session *base, struct diag *diag)
{
    struct session *session = CONTAINER_OF(base, struct session, base);
    REQUIRE(&sim->site.world,
            session->target->column_count == 3 && session->target->key_count == has_key,
            "the database is given other columns than the query has");
    return request_send(session, diag);
}

/* The pipeline pauses at a dead letter, so only a statement of several rows is refused for good. */
static enum err session_write(struct database_session *base, enum database_action action,
                              const struct slice *rows, size_t count, struct diag *diag)
{
    enum err err = request_send(CONTAINER_OF(base, struct session, base), diag);
    if (!err && count > 1 && sim_dice(sim, 8) == 0)
        return ERR_RECORD_INVALID;
    if (!err && strikes(TROUBLE_WAITS)) {
        diag_set(diag, "The row must wait.");
        return has_key && action == DATABASE_WRITE ? ERR_EXISTS : ERR_NOT_FOUND;
    }
    if (!err && action == DATABASE_RELEASE)
        rows_copy(&unreleased, &holder.state.rows);
    for (size_t i = 0; i < count && !err; i++)
        row_apply(action, row_read(rows[i]));
    SOMETIMES("postgres: a row is deleted", !err && action == DATABASE_DELETE);
    return err;
}

static enum err session_undo(struct database_session *base, struct diag *diag)
{
    enum err err = request_send(CONTAINER_OF(base, struct session, base), diag);
    if (!err)
        rows_copy(&holder.state.rows, &unreleased);
    return err;
}

static enum err session_commit(struct database_session *base,
                               const struct database_progress *progress, struct diag *diag)
{
    struct session *session = CONTAINER_OF(base, struct session, base);
    enum err err = request_send(session, diag);
    if (err)
        return err;
    TRACE(thread_host(), "postgres: commits the batch %lld", (long long)progress->batch);
    holder.state.batch_count += llabs(progress->batch) != llabs(holder.state.batch);
    holder.state.batch = progress->batch;
    text_clear(&holder.state.entries);
    text_add(&holder.state.entries, progress->entries);
    if (strikes(TROUBLE_LATE)) {
        holder.commits_then = true;
        return session_fail(session, ERR_OFFLINE, diag);
    }
    holder_end(true);
    session->transaction = 0;
    return strikes(TROUBLE_LOST) ? session_fail(session, ERR_TIMEOUT, diag) : ERR_OK;
}

static void session_rollback(struct database_session *base)
{
    struct session *session = CONTAINER_OF(base, struct session, base);
    if (session->transaction && session->transaction == holder.number)
        holder_end(false);
    session->transaction = 0;
}

static void session_cancel(struct database_session *base)
{
    struct session *session = CONTAINER_OF(base, struct session, base);
    session->is_cancelled = true;
    if (session->sleeper)
        thread_wake(session->sleeper);
}

static void session_close(struct database_session *base)
{
    free(CONTAINER_OF(base, struct session, base));
}

static struct database_session *session_open(struct database *unused)
{
    static const struct database_session_ops ops = {
        session_begin,  session_describe, session_write,  session_undo,
        session_commit, session_rollback, session_cancel, session_close};
    struct session *session = calloc(1, sizeof(*session));
    CHECK(session);
    session->base.ops = &ops;
    return &session->base;
}

/* --- the workload ----------------------------------------------------------------------------- */

static void sums_compute(const struct pipeline *pipeline, struct rows *out)
{
    struct row sums[KEY_COUNT] = {{0}};
    for (int64_t offset = 0; offset < pipeline->inputs[0]->end; offset++) {
        int64_t id = pipeline_input(pipeline, 0, offset);
        if (id > 0)
            sums[id % KEY_COUNT] =
                (struct row){offset, id % KEY_COUNT, sums[id % KEY_COUNT].y + id};
    }
    for (size_t i = 0; i < KEY_COUNT; i++)
        if (sums[i].y % 3 > 0)
            rows_add(out, sums[i]);
}

static void configure(struct sim *configured)
{
    static struct database database = {session_open};
    sim = configured;
    pipelines_configure(sim);
    pipelines_add_endpoint(sim, "shop { url: \"postgresql://leat@database/shop\", users: \"*\" }");
    for (int32_t id = 1; id <= sim->hub_count; id++)
        sim->site.members[id].endpoint_database = &database;
}

static void start(struct sim *unused)
{
    pipeline_init(&sink, sim, "copier", false);
    sink.sink = "copied";
    sink.is_table = true;
    text_add_text(&sink.options, ", connector = 'postgres', endpoint = 'shop'");
    text_add_text(&committed.entries, "[]");
    state_copy(&standby, &committed);
    has_key = sim_dice(sim, 2);
    if (has_key) {
        sink.compute = sums_compute;
        sink.may_delete = true;
        text_add_format(&sink.select,
                        "SELECT max(_offset) AS o, %s %% %d AS x, sum(%s) AS y FROM %s GROUP BY x "
                        "HAVING y %% 3 > 0",
                        ID_OF(""), KEY_COUNT, ID_OF(""), sink.inputs[0]->name);
    }
    pipeline_start(&sink, sim);
}

static void step(struct sim *unused)
{
    until_ns[sim_dice(sim, TROUBLE_COUNT)] = later_ns(&sim->site, FAULT_MS_MAX);
    if (sim_dice(sim, 8) == 0) {
        state_copy(&standby, &committed);
    } else if (sim_dice(sim, 8) == 0) {
        holder_end(false);
        state_copy(&committed, &standby);
    }
    pipeline_step(&sink);
}

static const char *lack(struct sim *unused, uint64_t since)
{
    const char *lacking = pipeline_lack(&sink, since);
    holder_expire();
    return lacking || is_whole() ? lacking
                                 : "the database lacks rows that wait or that it has lost";
}

static void check(struct sim *unused)
{
    pipeline_check(&sink);
}

const struct workload postgres_workload = {"postgres", 12,   configure,     start,
                                           step,       lack, .check = check};
