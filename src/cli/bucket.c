// Checks the objects of tiered topics, lists the trash, and ends the hold that follows a restore.
// SPDX-License-Identifier: Apache-2.0
#include "cli/bucket.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cli/mask.h"
#include "cli/term/doc.h"
#include "lib/json/json.h"

struct survey {
    struct cli_doc *rows;
    bool is_held;
    bool is_overtaken;
    int64_t problem_count;
    int64_t expired_count; /* of offsets */
};

static enum cli_exit call(struct cli *cli, const char *request, struct slice body,
                          struct json_node **out)
{
    struct cli_http http;
    struct slice response;
    enum cli_exit result = cli_http_init(cli, &http);
    if (!result)
        result = cli_http_call(&http, request, body, &response);
    if (result)
        return result;
    if (http.status == 404)
        return cli_fail(cli, CLI_NOT_FOUND, "see docs/object-storage.md",
                        "the server has no bucket, or is too old for this command");
    if (http.status != 200 || json_parse(response, JSON_TREE_UNIQUE, &cli->arena, out))
        return cli_mask_fail(&http, response);
    return CLI_OK;
}

static void row_add(struct cli *cli, struct survey *survey, const struct json_node *found)
{
    static const char *const numbers[] = {"partition", "start", "end", "retained_start"};
    static const char *const sizes[] = {"size_bytes", "expired_bytes", "trash_bytes"};
    struct cli_doc *row = cli_doc_row(cli, survey->rows);
    struct slice topic = json_get_string(found, "topic"),
                 problem = json_get_string(found, "problem");
    cli_doc_add_text(cli, row, "topic", topic);
    for (size_t i = 0; i < COUNT_OF(numbers); i++)
        cli_doc_add(cli, row, numbers[i], CLI_DOC_NUMBER, json_get_int(found, numbers[i]));
    for (size_t i = 0; i < COUNT_OF(sizes); i++)
        cli_doc_add(cli, row, sizes[i], CLI_DOC_BYTES, json_get_int(found, sizes[i]));
    cli_doc_add(cli, row, "problems", CLI_DOC_NUMBER, json_get_int(found, "problems"));
    cli_doc_add_text(cli, row, "problem", slice_or_empty(problem))->hidden = true;
    if (problem.data)
        cli_note(cli, "%s partition %" PRId64 ": %s", cli_string(cli, topic),
                 json_get_int(found, "partition"), cli_string(cli, problem));
    survey->problem_count += json_get_int(found, "problems");
    survey->expired_count += json_get_int(found, "retained_start") - json_get_int(found, "start");
}

/* Each response describes the partition that follows the one in the request. */
static enum cli_exit survey_print(struct cli *cli, struct survey *out)
{
    struct text body = {0};
    struct json_node *found = NULL;
    enum cli_exit result;
    *out = (struct survey){.rows = cli_doc_list(cli)};
    out->rows->no_rows = "There is no tiered topic.";
    text_add_text(&body, "{}");
    while (!(result = call(cli, "POST /api/v1/bucket/check", text_slice(&body), &found)) &&
           json_get(found, "topic")) {
        row_add(cli, out, found);
        text_clear(&body);
        struct json_writer *w = JSON_WRITER(&body, JSON_PLAIN);
        json_object(w, NULL);
        json_string(w, "topic", json_get_string(found, "topic"));
        json_int(w, "partition", json_get_int(found, "partition"));
        json_end(w);
        if (body.failed)
            cli_out_of_memory();
    }
    text_deinit(&body);
    out->is_held = !result && json_is(json_get(found, "held"), JSON_TRUE);
    out->is_overtaken = !result && json_is(json_get(found, "overtaken"), JSON_TRUE);
    return result ? result : cli_doc_print(cli, out->rows);
}

enum cli_exit cli_bucket_check(struct cli *cli)
{
    struct survey survey;
    enum cli_exit result = survey_print(cli, &survey);
    if (survey.is_held)
        cli_note(cli, "The bucket %s; see leat bucket release.",
                 survey.is_overtaken ? "has a later history than the server"
                                     : "is held after a restore");
    if (result || survey.problem_count == 0)
        return result;
    return cli_fail(cli, CLI_FAILED, "see docs/object-storage.md#failures",
                    "the bucket has %" PRId64 " problem%s", survey.problem_count,
                    survey.problem_count == 1 ? "" : "s");
}

static void deleted_add(struct cli *cli, struct cli_doc *rows, const struct json_node *found)
{
    struct cli_doc *row = cli_doc_row(cli, rows);
    struct slice id = json_get_string(found, "id"), problem = json_get_string(found, "problem");
    cli_doc_add_text(cli, row, "topic", slice_or_empty(json_get_string(found, "topic")));
    cli_doc_add_text(cli, row, "id", id);
    cli_doc_add(cli, row, "partitions", CLI_DOC_NUMBER, json_get_int(found, "partitions"));
    cli_doc_add(cli, row, "size_bytes", CLI_DOC_BYTES, json_get_int(found, "size_bytes"));
    cli_doc_add(cli, row, "deleted", CLI_DOC_TIME, json_get_int(found, "deleted_ms"));
    cli_doc_add(cli, row, "expires", CLI_DOC_TIME, json_get_int(found, "expires_ms"));
    cli_doc_add_text(cli, row, "cluster", slice_or_empty(json_get_string(found, "cluster")))->wide =
        true;
    if (problem.data)
        cli_note(cli, "%s: %s", cli_string(cli, id), cli_string(cli, problem));
}

static int deleted_compare(const void *left, const void *right)
{
    int64_t one = json_get_int(left, "deleted_ms"), other = json_get_int(right, "deleted_ms");
    return (one > other) - (one < other);
}

/* Each response describes the topic whose id follows the one in the request. */
enum cli_exit cli_bucket_trash(struct cli *cli)
{
    struct cli_doc *rows = cli_doc_list(cli);
    struct text responses = {0};
    struct json_node *found = NULL;
    const char *body = "{}";
    enum cli_exit result;
    while (!(result = call(cli, "POST /api/v1/bucket/trash", slice_text(body), &found)) &&
           json_get_string(found, "id").data) {
        text_add(&responses, slice_make(found, sizeof(*found)));
        body = cli_words(cli, "{\"id\":\"%s\"}", cli_string(cli, json_get_string(found, "id")));
    }
    if (responses.failed)
        cli_out_of_memory();
    struct json_node *topics = (void *)responses.data;
    size_t count = responses.size / sizeof(*topics);
    if (count > 1)
        qsort(topics, count, sizeof(*topics), deleted_compare);
    for (size_t i = 0; i < count; i++)
        deleted_add(cli, rows, &topics[i]);
    text_deinit(&responses);
    rows->no_rows = "The trash has no topic.";
    return result ? result : cli_doc_print(cli, rows);
}

enum cli_exit cli_bucket_release(struct cli *cli)
{
    struct survey survey;
    struct json_node *response;
    enum cli_exit result = survey_print(cli, &survey);
    if (!result && !survey.is_held)
        cli_note(cli, "The bucket is not held.");
    if (result || !survey.is_held)
        return result;
    const char *what = cli_words(
        cli, "%srelease the bucket, so that retention removes at least %" PRId64 " records",
        survey.is_overtaken ? "give up the records of the later history, and " : "",
        survey.expired_count);
    if (!cli_proceed(cli, what, &result))
        return result;
    result = call(cli, "POST /api/v1/bucket/release", SLICE_LITERAL("{}"), &response);
    if (!result)
        cli_note(cli, "Released the bucket.");
    return result;
}
