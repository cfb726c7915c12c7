// Asks the homes of this node, or of all nodes, for their part of a monitoring report.
// SPDX-License-Identifier: Apache-2.0
//
// Questions and answers are lists of fields, each encoded as an answer in node/ask_frame.c. A
// question has the kind and the flags, the account, the stream and the consumer. An answer has for
// each row the account, the name, the text, and the sums as big-endian 64-bit integers.
#include "jetstream/survey.h"

#include <stdlib.h>

#include "broker/registry/registry.h"
#include "cluster/verdict.h"
#include "jetstream/gocompat/json.h"
#include "jetstream/meta/group.h"
#include "jetstream/meta/meta.h"
#include "jetstream/node/ask_frame.h"
#include "jetstream/spread/spread.h"

#define RESPONDER        "survey"
#define OWN_TIMEOUT_MS   10000
#define PEERS_TIMEOUT_MS 1500 /* the nats tool waits 2 s for a report */
#define HEAD_SIZE        5

struct call {
    struct jetstream_ask ask;
    struct jetstream_spread_visit visit; /* on a single server, in place of ask, */
    struct text rows;                    /* with this answer */
    struct jetstream *js;
    struct jetstream_report_options options; /* its slices point into question */
    struct text question;
    struct jetstream_draft own;
    struct jetstream_draft guests; /* of the core that is being visited */
    jetstream_report_fn done;
    void *arg;
};

static void add_field(struct text *out, struct slice field)
{
    jetstream_ask_frame_add_answer(out, ERR_OK, field);
}

/* Reads count fields, of which the empty ones are null. */
static bool read_fields(struct slice *rest, struct slice *out, size_t count)
{
    struct jetstream_answer field;
    for (size_t i = 0; i < count; i++) {
        if (!jetstream_ask_frame_next_answer(rest, &field))
            return false;
        out[i] = field.text.size > 0 ? field.text : SLICE_NULL;
    }
    return true;
}

static bool read_question(struct slice question, struct jetstream_report_options *options)
{
    struct slice fields[4];
    if (!read_fields(&question, fields, COUNT_OF(fields)) || fields[0].size < HEAD_SIZE)
        return false;
    options->kind = (enum jetstream_report_kind)fields[0].data[0];
    options->streams = fields[0].data[1];
    options->consumers = fields[0].data[2];
    options->config = fields[0].data[3];
    options->is_brief = fields[0].data[4];
    options->account = fields[1];
    options->stream = fields[2];
    options->consumer = fields[3];
    return true;
}

void jetstream_survey_add(struct text *out, const struct jetstream_survey_row *row)
{
    uint8_t sums[sizeof(row->sums)];
    for (size_t i = 0; i < JETSTREAM_SUM_COUNT; i++)
        be64_put(sums + i * sizeof(uint64_t), row->sums[i]);
    add_field(out, row->account);
    add_field(out, row->name);
    add_field(out, row->text);
    add_field(out, slice_make(sums, sizeof(sums)));
}

static bool read_row(struct slice *rest, struct jetstream_survey_row *out)
{
    struct slice fields[4];
    if (!read_fields(rest, fields, COUNT_OF(fields)) || fields[3].size < sizeof(out->sums))
        return false;
    *out = (struct jetstream_survey_row){fields[0], fields[1], fields[2], {0}};
    for (size_t i = 0; i < JETSTREAM_SUM_COUNT; i++)
        out->sums[i] = be64_get(fields[3].data + i * sizeof(uint64_t));
    return true;
}

struct response {
    struct jetstream_draft draft;
    struct jetstream_report_options options;
    struct jetstream_question *question;
};

static void respond(struct jetstream_draft *draft)
{
    struct response *response = CONTAINER_OF(draft, struct response, draft);
    jetstream_report_home(draft, &response->question->out);
    jetstream_draft_deinit(draft);
    jetstream_ask_answer(response->question, ERR_OK);
    free(response);
}

static void serve(struct jetstream_question *question)
{
    struct response *response = calloc(1, sizeof(*response));
    if (!response || !read_question(question->body, &response->options)) {
        jetstream_ask_answer(question, response ? ERR_INVALID : ERR_NO_MEMORY);
        free(response);
        return;
    }
    response->question = question;
    jetstream_draft_init(&response->draft, question->js, &response->options);
    if (!jetstream_draft_start(&response->draft, respond))
        respond(&response->draft);
}

void jetstream_survey_open(struct jetstream *js)
{
    jetstream_meta_serve(js->front->meta, RESPONDER, serve);
}

/* --- health ----------------------------------------------------------------------------------- */

static const struct jetstream_member *own_replica(const struct jetstream *js,
                                                  const struct jetstream_directory_stream *stream)
{
    return jetstream_nodes_member(jetstream_state_row(stream)->members, jetstream_node_id(js));
}

int jetstream_survey_first_failure(const struct jetstream_survey *survey, struct text *out)
{
    if (survey->count > 0)
        text_add(out, survey->rows[0].text);
    return survey->count > 0 ? (int)survey->rows[0].sums[JETSTREAM_SUM_ERRORS] : 0;
}

int jetstream_survey_health(const struct jetstream *js, const struct jetstream_survey *survey,
                            const struct jetstream_report_options *options, struct text *out)
{
    bool is_loaded = jetstream_directory_is_loaded(js->front->directory);
    if (!is_loaded || !jetstream_group_has_meta_leader(js)) {
        text_add_text(out, is_loaded ? "JetStream has not established contact with a meta leader"
                                     : "JetStream is still recovering meta layer");
        const char *waiting = cluster_verdict_waiting(js->front->meta->cluster);
        if (waiting)
            text_add_format(out, ": %s", waiting);
        return 503;
    }
    const char *why = cluster_verdict_health(js->front->meta->cluster);
    if (why) {
        text_add_text(out, why);
        return 503;
    }
    const struct jetstream_directory_stream *stream =
        jetstream_directory_first(js->front->directory, options->account);
    for (; stream; stream = jetstream_directory_next(stream, options->account.data != NULL)) {
        const struct jetstream_entry *entry = stream->entry;
        const struct jetstream_member *own = own_replica(js, stream);
        bool is_named = slice_equal(entry->name, options->stream);
        bool is_current = stream->leader >= 0 && (!own || own->is_in_sync);
        if (is_current || entry->state != JETSTREAM_ENTRY_READY ||
            (options->stream.data ? !is_named : !own))
            continue;
        text_add_format(out, "JetStream stream '%.*s > %.*s' is not current",
                        (int)entry->account.size, (const char *)entry->account.data,
                        (int)entry->name.size, (const char *)entry->name.data);
        return 503;
    }
    return jetstream_survey_first_failure(survey, out);
}

/* --- collecting the rows ---------------------------------------------------------------------- */

static int compare_rows(const void *a, const void *b)
{
    const struct jetstream_survey_row *one = a, *other = b;
    int order = slice_compare(one->account, other->account);
    return order != 0 ? order : slice_compare(one->name, other->name);
}

/* Whether the report has the row that this node sent. */
static bool is_wanted(const struct call *call, int32_t node, const struct jetstream_survey_row *row)
{
    if (node == jetstream_node_id(call->js) || call->options.kind == JETSTREAM_REPORT_HEALTH)
        return true;
    const struct jetstream_directory_stream *stream =
        row->name.data
            ? jetstream_directory_find(call->js->front->directory, row->account, row->name)
            : NULL;
    return stream && stream->leader == node &&
           (call->options.is_everywhere || own_replica(call->js, stream));
}

/* Returns the number of rows. If out is not NULL, it also stores them. */
static size_t list_rows(const struct call *call, const struct jetstream_answer *answers,
                        size_t answer_count, struct jetstream_survey_row *out)
{
    struct jetstream_survey_row row;
    size_t count = 0;
    for (size_t i = 0; i < answer_count; i++)
        for (struct slice rest = answers[i].text; read_row(&rest, &row);) {
            if (!is_wanted(call, answers[i].node, &row))
                continue;
            if (answers[i].node != jetstream_node_id(call->js))
                row.sums[JETSTREAM_SUM_LED] = 0;
            if (out)
                out[count] = row;
            count++;
        }
    return count;
}

/* Adds this node's replicas whose leader has not answered. They have no state. */
static void add_silent(struct jetstream *js, struct jetstream_survey *survey, struct arena *arena)
{
    size_t sorted_count = survey->count;
    const struct jetstream_directory_stream *stream =
        jetstream_directory_first(js->front->directory, SLICE_NULL);
    for (; stream; stream = jetstream_directory_next(stream, false)) {
        const struct jetstream_entry *entry = stream->entry;
        struct jetstream_survey_row row = {entry->account, entry->name, SLICE_NULL, {1}};
        if (!own_replica(js, stream) ||
            bsearch(&row, survey->rows, sorted_count, sizeof(row), compare_rows))
            continue;
        struct text text = {0};
        struct json_writer *w = JSON_WRITER(&text, JSON_GO);
        json_object(w, NULL);
        json_string(w, "name", entry->name);
        jetstream_json_time(w, "created", entry->created_ns);
        jetstream_group_write_stream(w, js, &entry->topic_id, false);
        json_end(w);
        row.text = text.failed ? SLICE_NULL : arena_copy(arena, text_slice(&text));
        text_deinit(&text);
        survey->rows[survey->count++] = row;
    }
}

/* Answers and frees the call. survey is NULL if out of memory. */
static void finish(struct call *call, const struct jetstream_survey *survey)
{
    struct text text = {0};
    text_add_text(&text, "");
    int status = survey ? jetstream_report_write(&call->own, survey, &text) : 0;
    jetstream_draft_deinit(&call->own);
    call->done(call->arg, status, text.failed || !survey ? SLICE_NULL : text_slice(&text));
    text_deinit(&text);
    text_deinit(&call->question);
    text_deinit(&call->rows);
    free(call);
}

static void guests_add(struct jetstream_draft *draft)
{
    struct call *call = CONTAINER_OF(draft, struct call, guests);
    jetstream_report_home(draft, &call->rows);
    jetstream_draft_deinit(draft);
    if (call->visit.is_paused)
        jetstream_spread_resume(draft->js->core, &call->visit);
}

static void visit_guests(struct jetstream_spread_visit *visit, struct jetstream *js)
{
    struct call *call = CONTAINER_OF(visit, struct call, visit);
    jetstream_draft_init(&call->guests, js, &call->options);
    visit->is_paused = jetstream_draft_start(&call->guests, guests_add);
    if (!visit->is_paused)
        guests_add(&call->guests);
}

static void visited(struct jetstream_spread_visit *visit)
{
    struct call *call = CONTAINER_OF(visit, struct call, visit);
    const struct jetstream_answer answer = {.node = jetstream_node_id(call->js),
                                            .text = text_slice(&call->rows)};
    struct jetstream_survey survey = {
        .rows = call->rows.failed
                    ? NULL
                    : calloc(list_rows(call, &answer, 1, NULL) + 1, sizeof(*survey.rows))};
    if (survey.rows) {
        survey.count = list_rows(call, &answer, 1, survey.rows);
        qsort(survey.rows, survey.count, sizeof(*survey.rows), compare_rows);
    }
    finish(call, survey.rows ? &survey : NULL);
    free(survey.rows);
}

static void answered(struct jetstream_ask *ask, const struct jetstream_answer *answers,
                     size_t count)
{
    struct call *call = CONTAINER_OF(ask, struct call, ask);
    struct jetstream *js = call->js;
    struct arena arena;
    size_t room = list_rows(call, answers, count, NULL) + 1;
    const struct jetstream_directory_stream *stream =
        jetstream_directory_first(js->front->directory, SLICE_NULL);
    for (; stream; stream = jetstream_directory_next(stream, false))
        room++;
    struct jetstream_survey survey = {.rows = calloc(room, sizeof(*survey.rows))};
    arena_init(&arena, 0);
    if (survey.rows) {
        survey.count = list_rows(call, answers, count, survey.rows);
        qsort(survey.rows, survey.count, sizeof(*survey.rows), compare_rows);
        if (call->options.kind == JETSTREAM_REPORT_JSZ)
            add_silent(js, &survey, &arena);
    }
    finish(call, survey.rows ? &survey : NULL);
    arena_deinit(&arena);
    free(survey.rows);
}

/* Returns the node that has what the report needs. */
static int32_t node_for(const struct jetstream *js, const struct jetstream_report_options *options)
{
    const struct jetstream_directory_stream *stream =
        options->account.data && options->stream.data
            ? jetstream_directory_find(js->front->directory, options->account, options->stream)
            : NULL;
    if (options->kind == JETSTREAM_REPORT_JSZ)
        return JETSTREAM_ASK_ALL_NODES;
    return stream && stream->leader >= 0 ? stream->leader : jetstream_node_id(js);
}

/* Returns false if out of memory. */
static bool call_start(struct call *call)
{
    struct jetstream *js = call->js;
    if (js->spread) {
        call->visit = (struct jetstream_spread_visit){.run = visit_guests, .done = visited};
        jetstream_spread_visit(js, &call->visit);
        return true;
    }
    int32_t node = node_for(js, &call->options);
    call->ask = (struct jetstream_ask){
        .name = RESPONDER,
        .node = node,
        .target = JETSTREAM_ASK_HOMES,
        .body = text_slice(&call->question),
        .timeout_ms = node == jetstream_node_id(js) ? OWN_TIMEOUT_MS : PEERS_TIMEOUT_MS,
        .done = answered,
    };
    return jetstream_ask_send(js, &call->ask) == ERR_OK;
}

static void own_drafted(struct jetstream_draft *draft)
{
    struct call *call = CONTAINER_OF(draft, struct call, own);
    if (call->js->role == JETSTREAM_ROLE_SINGLE && !jetstream_spread_has_guests(call->js))
        finish(call, &(struct jetstream_survey){0});
    else if (!call_start(call))
        finish(call, NULL);
}

void jetstream_survey_run(struct jetstream *js, const struct jetstream_report_options *options,
                          jetstream_report_fn done, void *arg)
{
    struct call *call = calloc(1, sizeof(*call));
    if (!call) {
        done(arg, 0, SLICE_NULL);
        return;
    }
    const uint8_t head[HEAD_SIZE] = {(uint8_t)options->kind, options->streams, options->consumers,
                                     options->config, options->is_brief};
    *call = (struct call){.js = js, .options = *options, .done = done, .arg = arg};
    add_field(&call->question, slice_make(head, sizeof(head)));
    add_field(&call->question, options->account);
    add_field(&call->question, options->stream);
    add_field(&call->question, options->consumer);
    jetstream_draft_init(&call->own, js, &call->options);
    if (call->question.failed || !read_question(text_slice(&call->question), &call->options))
        finish(call, NULL);
    else if (!jetstream_draft_start(&call->own, own_drafted))
        own_drafted(&call->own);
}
