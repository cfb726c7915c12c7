// SQL queries that read a whole log, beside a slow user. It also gives the servers their threads.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "lib/http/head.h"
#include "sim/server/threads.h"
#include "sql/query/query.h"

#define SLOW_COUNT 4 /* more than the least number of places */

/* It is never freed, because a killed server does not end its queries. */
struct scan {
    struct sim *sim;
    struct query_call *call; /* NULL once it has ended */
    struct text output;
    struct reader reader;
    bool is_complete;
};

static void output(void *arg, struct slice bytes)
{
    struct scan *scan = arg;
    text_add(&scan->output, bytes);
    query_continue(scan->call);
}

static void done(void *arg, const struct query_end *end)
{
    struct scan *scan = arg;
    struct slice rest = text_slice(&scan->output), row, number;
    int64_t offset;
    TRACE(&scan->sim->clients, "scan ends: %s", end->err ? end->message : "it is complete");
    scan->call = NULL;
    scan->is_complete = !end->err && http_head_cut(&rest, "\r\n", &row);
    while (scan->is_complete && http_head_cut(&rest, "\r\n", &row)) {
        CHECK(http_head_cut(&row, ",", &number) && text_parse_i64(number, &offset));
        (void)ledger_read(&scan->sim->ledger, &scan->reader, offset, row);
    }
    text_deinit(&scan->output);
}

static void slow_output(void *arg, struct slice bytes)
{
}

static void slow_done(void *arg, const struct query_end *end)
{
}

/* This user never reads a result, so its queries keep their places and their memory until the
 * server stops. It cancels the last one, which may be waiting behind them. */
static void slow_start(struct member *member)
{
    static const struct security_principal principal = {.account = {(const uint8_t *)"$G", 2},
                                                        .name = {(const uint8_t *)"slow", 4}};
    static const struct broker_caller caller = {.principal = &principal};
    static const char *const statements[] = {
        "SELECT printf('%200d', value) FROM generate_series(1, 1500) ORDER BY -value",
        "SELECT printf('%200d', value) FROM generate_series(1, 100000000)"};
    struct query_call *call = NULL;
    TRACE(&member->host, "gets %d queries of a slow user", SLOW_COUNT);
    for (size_t i = 0; member->server && i < SLOW_COUNT; i++)
        call = query_start(member->server->http.query,
                           &(struct query_request){.sql = slice_text(statements[i % 2]),
                                                   .caller = &caller,
                                                   .output = slow_output,
                                                   .done = slow_done});
    if (call)
        query_cancel(call);
    host_wake(&member->host);
}

/* The random order makes the history depend on SQLite's randomness. */
static struct scan *scan_start(struct sim *sim, struct log *log)
{
    static const struct broker_caller caller = {.principal = &security_principal_anonymous};
    struct member *member = sim_hub(sim);
    struct scan *scan = calloc(1, sizeof(*scan));
    const char *sql = FORMAT("SELECT _offset, _value FROM %s ORDER BY random()", log->name);
    const struct query_request request = {.sql = slice_text(sql),
                                          .format = QUERY_FORMAT_CSV,
                                          .caller = &caller,
                                          .output = output,
                                          .done = done,
                                          .arg = scan};
    CHECK(scan);
    *scan = (struct scan){.sim = sim, .reader = {.name = "scan", .log = log}};
    TRACE(&member->host, "gets the query %s", sql);
    if (member->server)
        scan->call = query_start(member->server->http.query, &request);
    host_wake(&member->host);
    return scan;
}

static void step(struct sim *sim)
{
    struct log *log = &sim->ledger.logs[sim_dice(sim, sim->ledger.log_count)];
    if (!log->is_queue)
        (void)scan_start(sim, log);
}

static const char *scan_lack(struct sim *sim, void *arg)
{
    struct scan **scan = arg;
    if (!(*scan)->call && !(*scan)->is_complete)
        *scan = scan_start(sim, (*scan)->reader.log);
    return (*scan)->is_complete ? NULL : "no query completes";
}

/* The scans must complete although every server has the queries of the slow user. */
static void check(struct sim *sim)
{
    for (int32_t id = 1; id <= sim->hub_count; id++)
        slow_start(&sim->site.members[id]);
    for (unsigned i = 0; i < sim->ledger.log_count; i++) {
        struct log *log = &sim->ledger.logs[i];
        int64_t end = log->end;
        if (log->is_queue)
            continue;
        struct scan *scan = scan_start(sim, log);
        sim_await(sim, scan_lack, &scan);
        for (int64_t offset = 0; offset < end; offset++) {
            uint32_t id = log->ids[offset];
            bool is_aborted = sim->ledger.entries[id].is_aborted;
            REQUIRE(&sim->site.world,
                    !id || sim->ledger.entries[id].is_undecided ||
                        is_aborted == !scan->reader.counts[id],
                    "a query of %s %s offset %" PRId64, log->name,
                    is_aborted ? "has the aborted" : "lacks", offset);
        }
    }
}

const struct workload scan_workload = {"scan", 30, threads_enable, .step = step, .check = check};
