// The HTTP endpoints that show the plan, and that start or cancel a balancing.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/tenant.h"
#include "lib/json/json.h"
#include "ops/repair/state.h"

#define STATUS_ROWS_MAX 100 /* in each list of the status */

enum purpose { PURPOSE_STATUS, PURPOSE_DRY_RUN, PURPOSE_START, PURPOSE_CANCEL };

/* A request that waits for a round, and then possibly for the registry. */
struct question {
    struct list node;
    struct repair *repair;
    struct admin_call *call; /* NULL once it is answered */
    enum purpose purpose;
    bool is_in_round;
    bool is_writing;
    struct text answer;
    struct broker_registry_call write;
};

static void question_free(struct question *question)
{
    list_remove(&question->node);
    text_deinit(&question->answer);
    free(question);
}

static void question_end(struct question *question, int status, const char *error)
{
    if (question->call && !error && question->answer.failed)
        admin_refuse(question->call, 503, err_text(ERR_NO_MEMORY));
    else if (question->call && !error)
        admin_answer(question->call, status, text_slice(&question->answer));
    else if (question->call)
        admin_refuse(question->call, status, error);
    question->call = NULL;
    if (!question->is_writing)
        question_free(question);
}

/* --- the plan as JSON ------------------------------------------------------------------------- */

static void load_write(const int64_t *load, const char *key, struct json_writer *w)
{
    static const char *const names[REPAIR_MEASURE_COUNT] = {"replicas", "bytes", "write_rate",
                                                            "leaders", "leader_write_rate"};
    json_object(w, key);
    for (size_t m = 0; m < REPAIR_MEASURE_COUNT; m++)
        json_int(w, names[m], load[m]);
    json_end(w);
}

static void nodes_write(const struct repair_plan *plan, struct json_writer *w)
{
    json_array(w, "nodes");
    for (const struct repair_node *n = plan->nodes; n < plan->nodes + plan->node_count; n++) {
        json_object(w, NULL);
        json_int(w, "id", n->id);
        json_string(w, "rack", n->rack);
        json_text(w, "state",
                  n->is_leaving  ? "leaving"
                  : n->is_fenced ? "fenced"
                  : n->is_closed ? "closed"
                                 : "active");
        json_int(w, "disk_bytes", n->disk_size);
        json_int(w, "disk_used_bytes", n->disk_used);
        json_int(w, "disk_full_in_ms", n->full_in_ms);
        load_write(n->before, "before", w);
        load_write(n->after, "after", w);
        json_end(w);
    }
    json_end(w);
}

static void actions_write(const struct repair_plan *plan, size_t rows_max, struct json_writer *w)
{
    json_uint(w, "planned_count", plan->action_count);
    json_array(w, "planned");
    for (size_t i = 0; i < MIN(plan->action_count, rows_max); i++) {
        const struct repair_action *action = &plan->actions[i];
        json_object(w, NULL);
        json_string(w, "topic", action->partition->topic);
        json_int(w, "partition", action->partition->index);
        json_text(w, "reason", repair_plan_reason_name(action->reason));
        json_int(w, "from", plan->nodes[action->from].id);
        json_int(w, "to", action->to == REPAIR_NONE ? REPAIR_NONE : plan->nodes[action->to].id);
        json_int(w, "size", action->partition->size);
        json_int_nonzero(w, "further_replicas", (int64_t)action->also_count);
        json_end(w);
    }
    json_end(w);
    json_uint(w, "blocked_count", plan->blocked_count);
    json_array(w, "blocked");
    for (size_t i = 0, rows = 0; i < plan->partition_count && rows < rows_max; i++) {
        const struct repair_partition *p = &plan->partitions[i];
        if (!p->blocked)
            continue;
        rows++;
        json_object(w, NULL);
        json_string(w, "topic", p->topic);
        json_int(w, "partition", p->index);
        json_text(w, "why", p->blocked);
        json_end(w);
    }
    json_end(w);
}

/* Actions in progress come first, and then the most recent ones. */
static int entry_compare(const void *left, const void *right)
{
    const struct repair_entry *a = left, *b = right;
    int order = (a->state != REPAIR_STARTED) - (b->state != REPAIR_STARTED);
    return order ? order : (a->time_ms < b->time_ms) - (a->time_ms > b->time_ms);
}

static void history_write(struct repair_round *round, struct json_writer *w)
{
    qsort(round->entries, round->entry_count, sizeof(*round->entries), entry_compare);
    json_array(w, "actions");
    for (size_t i = 0; i < MIN(round->entry_count, STATUS_ROWS_MAX); i++) {
        const struct repair_entry *entry = &round->entries[i];
        const struct repair_partition *p = repair_round_find(round, entry->topic, entry->partition);
        const struct repair_replica *to = p ? repair_round_replica(round, p, entry->to) : NULL;
        json_object(w, NULL);
        repair_entry_write(entry, w);
        if (to && entry->state == REPAIR_STARTED && !repair_entry_is_election(entry))
            json_int(w, "copied", to->size);
        json_end(w);
    }
    json_end(w);
}

static void round_write(struct repair_round *round, bool is_status, struct text *out)
{
    const struct broker_registry *registry = round->repair->registry;
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    json_object(w, NULL);
    json_text(w, "mode", repair_settings_mode_name(round->plan.settings.mode));
    json_int(w, "leader", broker_registry_leader(registry));
    json_bool(w, "requested", broker_registry_get(registry, SLICE_LITERAL(REPAIR_ENTRY_REQUEST)));
    json_text(w, "hold", round->plan.hold.text);
    nodes_write(&round->plan, w);
    actions_write(&round->plan, is_status ? STATUS_ROWS_MAX : SIZE_MAX, w);
    history_write(round, w);
    json_end(w);
    text_add_text(out, "\n");
}

/* --- requests --------------------------------------------------------------------------------- */

static void request_stored(struct broker_registry_call *write)
{
    struct question *question = CONTAINER_OF(write, struct question, write);
    struct diag diag;
    diag_set(&diag, "The cluster may not have recorded the request: %s.", err_text(write->err));
    question->is_writing = false;
    question_end(question, write->err ? 503 : 200, write->err ? diag.text : NULL);
}

static void request_store(struct question *question)
{
    struct broker_registry_change change = {.key = SLICE_LITERAL(REPAIR_ENTRY_REQUEST)};
    struct text value = {0};
    struct json_writer *w = JSON_WRITER(&value, JSON_PLAIN);
    json_object(w, NULL);
    json_string(w, "user", admin_principal(question->call)->name);
    json_end(w);
    if (question->purpose == PURPOSE_START)
        change.value = text_slice(&value);
    question->write.done = request_stored;
    question->is_writing = !value.failed;
    if (value.failed)
        question_end(question, 503, err_text(ERR_NO_MEMORY));
    else
        broker_registry_write(question->repair->registry, 0, &change, 1, &question->write);
    text_deinit(&value);
}

static void question_answer(struct question *question, struct repair_round *round)
{
    bool is_start = question->purpose == PURPOSE_START;
    struct diag diag;
    if (!round || round->has_failed) {
        question_end(question, 503, "The node lacks memory or the cluster's current metadata.");
        return;
    }
    round_write(round, question->purpose == PURPOSE_STATUS, &question->answer);
    diag_set(&diag, "The cluster cannot be balanced now: %s.", round->plan.hold.text);
    if (is_start && round->plan.hold.text[0])
        question_end(question, 409, diag.text);
    else if (is_start && round->plan.action_count > 0)
        request_store(question);
    else
        question_end(question, 200, NULL);
}

static void round_next(struct repair *repair);

static void questions_answer(struct repair *repair, struct repair_round *round)
{
    list_for_each_safe (node, following, &repair->questions) {
        struct question *question = LIST_ENTRY(node, struct question, node);
        if (question->is_in_round && !question->is_writing)
            question_answer(question, round);
    }
}

static void round_done(struct repair_round *round)
{
    struct repair *repair = round->repair;
    questions_answer(repair, round);
    repair_round_free(round);
    repair->is_answering = false;
    round_next(repair);
}

/* One round runs at a time, for the oldest question and all others that need the same plan. */
static void round_next(struct repair *repair)
{
    while (!repair->is_answering) {
        const struct question *first = NULL;
        list_for_each (node, &repair->questions) {
            struct question *each = LIST_ENTRY(node, struct question, node);
            first = first || each->is_writing ? first : each;
            each->is_in_round =
                first && (first->purpose == PURPOSE_STATUS) == (each->purpose == PURPOSE_STATUS);
        }
        if (!first)
            return;
        const struct cluster_image *image = repair_image(repair);
        repair->is_answering =
            image &&
            repair_round_start(repair, image, first->purpose != PURPOSE_STATUS, round_done);
        if (!repair->is_answering)
            questions_answer(repair, NULL);
    }
}

/* The rights are those of ListPartitionReassignments and AlterPartitionReassignments. */
static const char *refusal_of(const struct repair *repair, const struct admin_call *call,
                              bool is_change)
{
    static const struct sockaddr_storage nowhere;
    const struct sockaddr_storage *peer = admin_peer(call);
    struct broker_caller caller;
    broker_authorizer_caller(admin_principal(call), peer ? peer : &nowhere, &caller);
    if (caller.principal->permissions ||
        !broker_tenant_allows_server(repair->core, &caller,
                                     is_change ? SECURITY_ACL_ALTER : SECURITY_ACL_DESCRIBE))
        return is_change ? "Your user needs Alter on the cluster to balance it."
                         : "Your user needs Describe on the cluster to see its load.";
    return is_change && repair->options.is_read_only ? "This server refuses changes over HTTP."
                                                     : NULL;
}

static void ask(struct repair *repair, struct admin_call *call, enum purpose purpose)
{
    static const struct admin_act act = {.operation = "alter", .resource = "cluster"};
    bool is_change = purpose >= PURPOSE_START;
    const char *refusal = refusal_of(repair, call, is_change);
    struct question *question = refusal ? NULL : calloc(1, sizeof(*question));
    if (is_change)
        admin_set_audit_action(call, &act);
    if (!question) {
        admin_refuse(call, refusal ? 403 : 503, refusal ? refusal : err_text(ERR_NO_MEMORY));
        return;
    }
    *question = (struct question){.repair = repair, .call = call, .purpose = purpose};
    list_push_back(&repair->questions, &question->node);
    if (purpose != PURPOSE_CANCEL) {
        round_next(repair);
        return;
    }
    text_add_text(&question->answer, "{}\n");
    if (broker_registry_topic(repair->registry))
        request_store(question);
    else
        question_end(question, 200, NULL);
}

static void status_serve(void *arg, struct slice query, struct admin_call *call)
{
    ask(arg, call, PURPOSE_STATUS);
}

static void balance_serve(void *arg, struct slice query, struct admin_call *call)
{
    enum admin_method method = admin_method(call);
    ask(arg, call,
        method == ADMIN_POST     ? PURPOSE_START
        : method == ADMIN_DELETE ? PURPOSE_CANCEL
                                 : PURPOSE_DRY_RUN);
}

void repair_pages_init(struct repair *repair)
{
    const struct admin_page page = {
        .content_type = "application/json", .arg = repair, .rules = ADMIN_KNOWN | ADMIN_LOCAL};
    repair->page[0] = repair->page[1] = page;
    repair->page[0].path = "/api/v1/cluster/repair";
    repair->page[0].fn = status_serve;
    repair->page[1].path = "/api/v1/cluster/balance";
    repair->page[1].fn = balance_serve;
    repair->page[1].methods = (struct admin_methods){.on_get = AUDIT_EXEMPT_READ,
                                                     .on_post = AUDIT_BALANCE_START,
                                                     .on_delete = AUDIT_BALANCE_CANCEL};
    repair->pages = (struct admin_pages){.pages = repair->page, .count = COUNT_OF(repair->page)};
    list_init(&repair->questions);
}

struct admin_pages *repair_pages(struct repair *repair)
{
    return &repair->pages;
}

void repair_pages_stop(struct repair *repair)
{
    list_for_each_safe (node, following, &repair->questions)
        question_end(LIST_ENTRY(node, struct question, node), 503, "The server is stopping.");
}

void repair_pages_deinit(struct repair *repair)
{
    list_for_each_safe (node, following, &repair->questions)
        question_free(LIST_ENTRY(node, struct question, node));
}
