// Tests the REST API without a server; written records are applied immediately.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/routes.h"

#include <openssl/evp.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define AVRO(fields)                                                                               \
    "{\"schema\":\"{\\\"type\\\":\\\"record\\\",\\\"name\\\":\\\"R\\\",\\\"fields\\\":[" fields    \
    "]}\"}"
#define ID "{\\\"name\\\":\\\"id\\\",\\\"type\\\":\\\"long\\\"}"
#define N  ",{\\\"name\\\":\\\"n\\\",\\\"type\\\":\\\"int\\\"}"
#define N0 ",{\\\"name\\\":\\\"n\\\",\\\"type\\\":\\\"int\\\",\\\"default\\\":0}"

struct server {
    struct schemas_state state;
    struct text log; /* key=value lines */
    struct text body;
    int status;
};

static int setup(void **state)
{
    struct server *server = calloc(1, sizeof(*server));
    schemas_state_init(&server->state, 7);
    text_init(&server->log);
    text_init(&server->body);
    *state = server;
    return 0;
}

static int teardown(void **state)
{
    struct server *server = *state;
    schemas_state_deinit(&server->state);
    text_deinit(&server->log);
    text_deinit(&server->body);
    free(server);
    return 0;
}

static void apply(struct server *server, const char *key, const char *value)
{
    assert_int_equal(schemas_state_apply(&server->state, slice_text(key), slice_text(value), 5),
                     ERR_OK);
}

/* "GET /subjects?deleted=true" */
static const char *ask(struct server *server, const char *line, const char *body)
{
    struct schemas_response response;
    const char *path = strchr(line, ' ') + 1;
    const char *query = strchr(path, '?');
    const struct schemas_request request = {
        .method = slice_make(line, (size_t)(path - line - 1)),
        .path = slice_make(path, query ? (size_t)(query - path) : strlen(path)),
        .query = slice_text(query ? query + 1 : ""),
        .body = slice_text(body ? body : ""),
    };
    schemas_routes_response_init(&response);
    schemas_routes_serve(&server->state, &request, &response);
    text_clear(&server->log);
    for (const struct schemas_record *one = response.records; one; one = one->next) {
        text_add(&server->log, one->key);
        text_add_text(&server->log, "=");
        text_add(&server->log, one->value.data ? one->value : slice_text("null"));
        text_add_text(&server->log, "\n");
        assert_int_equal(schemas_state_apply(&server->state, one->key, one->value, 5), ERR_OK);
    }
    server->status = response.status;
    text_clear(&server->body);
    text_add(&server->body, text_slice(&response.body));
    schemas_routes_response_deinit(&response);
    return server->body.data ? server->body.data : "";
}

static void assert_has(const char *text, const char *part)
{
    if (!strstr(text, part))
        fail_msg("%s\nlacks %s", text, part);
}

/* --- tests ------------------------------------------------------------------------------------ */

static void schema_gets_id_and_version(void **state)
{
    struct server *server = *state;
    assert_has(ask(server, "POST /subjects/s/versions", AVRO(ID)), "{\"id\":1,\"version\":1,");
    assert_string_equal(
        server->log.data,
        "{\"keytype\":\"SCHEMA\",\"subject\":\"s\",\"version\":1,\"magic\":1}="
        "{\"subject\":\"s\",\"version\":1,\"id\":1,\"schemaType\":\"AVRO\",\"schema\":"
        "\"{\\\"type\\\":\\\"record\\\",\\\"name\\\":\\\"R\\\",\\\"fields\\\":[{\\\"name\\\":"
        "\\\"id\\\",\\\"type\\\":\\\"long\\\"}]}\",\"deleted\":false}\n");
    assert_has(ask(server, "POST /subjects/s/versions", AVRO(ID)), "{\"id\":1,\"version\":1,");
    assert_int_equal(server->log.size, 0);
    assert_has(ask(server, "POST /subjects/t/versions", AVRO(ID)), "{\"id\":1,\"version\":1,");
    assert_has(ask(server, "POST /subjects/s/versions", AVRO(ID N0)), "{\"id\":2,\"version\":2,");
    assert_string_equal(ask(server, "GET /subjects", NULL), "[\"s\",\"t\"]");
    assert_string_equal(ask(server, "GET /subjects/s/versions", NULL), "[1,2]");
    assert_string_equal(ask(server, "GET /schemas/ids/1/subjects", NULL), "[\"s\",\"t\"]");
    assert_has(ask(server, "GET /subjects/s/versions/latest", NULL), "\"version\":2,\"id\":2");
    assert_has(ask(server, "POST /subjects/s", AVRO(ID N0)), "\"version\":2,\"id\":2");
    ask(server, "POST /subjects/s", AVRO(N0));
    assert_int_equal(server->status, 422);
}

static void incompatible_schema_is_refused(void **state)
{
    struct server *server = *state;
    ask(server, "POST /subjects/s/versions", AVRO(ID));
    assert_has(ask(server, "POST /subjects/s/versions", AVRO(ID N)),
               "READER_FIELD_MISSING_DEFAULT_VALUE");
    assert_int_equal(server->status, 409);
    assert_int_equal(server->log.size, 0);
    assert_string_equal(ask(server, "POST /compatibility/subjects/s/versions", AVRO(ID N)),
                        "{\"is_compatible\":false}");
    assert_has(ask(server, "GET /config/s", NULL), "40408");
    assert_string_equal(ask(server, "PUT /config/s", "{\"compatibility\":\"forward\"}"),
                        "{\"compatibility\":\"forward\"}");
    assert_string_equal(ask(server, "GET /config/s", NULL), "{\"compatibilityLevel\":\"FORWARD\"}");
    assert_has(ask(server, "POST /subjects/s/versions", AVRO(ID N)), "\"version\":2");
    assert_string_equal(ask(server, "GET /config", NULL), "{\"compatibilityLevel\":\"BACKWARD\"}");
    assert_has(ask(server, "PUT /config", "{\"compatibility\":\"SOMETIMES\"}"), "42203");
}

static void deletion_takes_two_steps(void **state)
{
    struct server *server = *state;
    ask(server, "POST /subjects/s/versions", AVRO(ID));
    assert_has(ask(server, "DELETE /subjects/s?permanent=true", NULL), "40405");
    assert_string_equal(ask(server, "DELETE /subjects/s", NULL), "[1]");
    assert_string_equal(server->log.data,
                        "{\"keytype\":\"DELETE_SUBJECT\",\"subject\":\"s\",\"magic\":0}="
                        "{\"subject\":\"s\",\"version\":1}\n");
    assert_has(ask(server, "DELETE /subjects/s", NULL), "40404");
    assert_has(ask(server, "GET /subjects/s/versions", NULL), "40401");
    assert_string_equal(ask(server, "GET /subjects/s/versions?deleted=true", NULL), "[1]");
    assert_has(ask(server, "GET /schemas/ids/1", NULL), "\"schema\":");
    assert_has(ask(server, "POST /subjects/s/versions", AVRO(ID)), "{\"id\":1,\"version\":2");
    assert_string_equal(ask(server, "GET /subjects/s/versions?deleted=true", NULL), "[2]");
    ask(server, "DELETE /subjects/s", NULL);
    assert_string_equal(ask(server, "DELETE /subjects/s?permanent=true", NULL), "[2]");
    assert_has(ask(server, "GET /schemas/ids/1", NULL), "40403");
    assert_has(ask(server, "POST /subjects/s/versions", AVRO(ID)), "{\"id\":2,\"version\":1");
}

/* A topic written by another registry, with a different member order and unknown members. */
static void foreign_records_are_taken_over(void **state)
{
    struct server *server = *state;
    apply(server, "{\"magic\":1,\"keytype\":\"SCHEMA\", \"version\":1,\"subject\":\"s\",\"seq\":3}",
          "{\"schema\":\"\\\"int\\\"\",\"id\":7,\"version\":1,\"subject\":\"s\"}");
    apply(server, "{\"keytype\":\"NOOP\",\"magic\":0}", NULL);
    apply(server, "{\"keytype\":\"LATER\",\"magic\":0}", "{}");
    assert_int_equal(
        schemas_state_apply(&server->state, slice_text("no JSON"), slice_text("{}"), 5),
        ERR_INVALID);
    assert_int_equal(
        schemas_state_apply(&server->state,
                            slice_text("{\"keytype\":\"SCHEMA\",\"subject\":\"t\",\"version\":1}"),
                            slice_text("{\"schema\":\"\\\"long\\\"\",\"id\":7}"), 5),
        ERR_INVALID);
    assert_has(ask(server, "GET /subjects/s/versions/1", NULL), "\"id\":7");
    assert_has(ask(server, "POST /subjects/s/versions", "{\"schema\":\"\\\"string\\\"\"}"),
               "40901");
    ask(server, "DELETE /subjects/s/versions/1", NULL);
    assert_string_equal(ask(server, "DELETE /subjects/s/versions/1?permanent=true", NULL), "1");
    assert_string_equal(
        server->log.data,
        "{\"magic\":1,\"keytype\":\"SCHEMA\", \"version\":1,\"subject\":\"s\",\"seq\":3}=null\n"
        "{\"keytype\":\"SCHEMA\",\"subject\":\"s\",\"version\":1,\"magic\":1}=null\n");
    assert_has(ask(server, "POST /subjects/s/versions", "{\"schema\":\"\\\"string\\\"\"}"),
               "\"id\":8");
}

static void foreign_key_is_wiped_as_it_was_written(void **state)
{
    struct server *server = *state;
    apply(server, "{\"magic\":1,\"keytype\":\"SCHEMA\",\"subject\":\"s\",\"version\":1}",
          "{\"schema\":\"\\\"int\\\"\",\"id\":1,\"deleted\":true}");
    ask(server, "DELETE /subjects/s?permanent=true", NULL);
    assert_string_equal(
        server->log.data,
        "{\"magic\":1,\"keytype\":\"SCHEMA\",\"subject\":\"s\",\"version\":1}=null\n"
        "{\"keytype\":\"SCHEMA\",\"subject\":\"s\",\"version\":1,\"magic\":1}=null\n");
}

static void references_are_followed(void **state)
{
    struct server *server = *state;
    ask(server, "POST /subjects/base.proto/versions",
        "{\"schemaType\":\"PROTOBUF\",\"schema\":\"syntax=\\\"proto3\\\";package b;message B{}\"}");
    assert_int_equal(server->status, 200);
    const char *user =
        "{\"schemaType\":\"PROTOBUF\",\"schema\":\"syntax=\\\"proto3\\\";import "
        "\\\"base.proto\\\";message M{b.B b=1;}\",\"references\":[{\"name\":\"base.proto\","
        "\"subject\":\"base.proto\",\"version\":-1}]}";
    assert_has(ask(server, "POST /subjects/m/versions", user), "\"id\":2");
    assert_has(server->log.data, "\"references\":[{\"name\":\"base.proto\",\"subject\":"
                                 "\"base.proto\",\"version\":1}]");
    assert_string_equal(ask(server, "GET /subjects/base.proto/versions/1/referencedby", NULL),
                        "[2]");
    assert_has(ask(server, "DELETE /subjects/base.proto", NULL), "42206");
    assert_has(ask(server, "POST /subjects/m/versions",
                   "{\"schemaType\":\"PROTOBUF\",\"schema\":\"syntax=\\\"proto3\\\";message M{N "
                   "n=1;}\"}"),
               "unknown type N");
}

static void contexts_have_their_own_ids(void **state)
{
    struct server *server = *state;
    ask(server, "POST /subjects/s/versions", AVRO(ID));
    assert_has(ask(server, "POST /subjects/%3A.c%3As/versions", AVRO(ID N)), "{\"id\":1,");
    assert_has(server->log.data, "{\"keytype\":\"CONTEXT\",\"tenant\":\"default\",\"context\":"
                                 "\".c\",\"magic\":0}={\"tenant\":\"default\",\"context\":\".c\"}");
    assert_has(ask(server, "GET /contexts/.c/schemas/ids/1", NULL), "\\\"n\\\"");
    assert_has(ask(server, "GET /schemas/ids/1?subject=:.c:", NULL), "\\\"n\\\"");
    assert_string_equal(ask(server, "GET /contexts", NULL), "[\".\",\".c\"]");
    assert_string_equal(ask(server, "GET /subjects", NULL), "[\":.c:s\",\"s\"]");
    assert_string_equal(ask(server, "GET /contexts/.c/subjects", NULL), "[\":.c:s\"]");
    assert_has(ask(server, "DELETE /contexts/.c", NULL), "42211");
}

static void modes_are_enforced(void **state)
{
    struct server *server = *state;
    assert_string_equal(ask(server, "PUT /mode", "{\"mode\":\"READONLY\"}"),
                        "{\"mode\":\"READONLY\"}");
    assert_has(ask(server, "POST /subjects/s/versions", AVRO(ID)), "42205");
    assert_string_equal(ask(server, "PUT /mode/s", "{\"mode\":\"IMPORT\"}"),
                        "{\"mode\":\"IMPORT\"}");
    assert_has(ask(server, "POST /subjects/s/versions",
                   "{\"schema\":\"\\\"int\\\"\",\"id\":40,\"version\":3}"),
               "{\"id\":40,\"version\":3,");
    assert_has(ask(server, "GET /mode/t", NULL), "40409");
    assert_string_equal(ask(server, "GET /mode/t?defaultToGlobal=TRUE", NULL),
                        "{\"mode\":\"READONLY\"}");
}

static void bad_requests_get_their_errors(void **state)
{
    static const struct {
        const char *line;
        const char *body;
        const char *error;
    } cases[] = {
        {"GET /nothing", NULL, "{\"error_code\":404,"},
        {"PUT /subjects", NULL, "{\"error_code\":405,"},
        {"GET /schemas/ids/x", NULL, "{\"error_code\":404,"},
        {"GET /schemas/ids/1", NULL, "{\"error_code\":40403,"},
        {"POST /subjects/s/versions", "[", "{\"error_code\":400,"},
        {"POST /subjects/s/versions", "{\"schema\":{}}", "{\"error_code\":400,"},
        {"POST /subjects/s/versions", "{}", "{\"error_code\":42201,"},
        {"POST /subjects/s/versions", "{\"schema\":\"{}\"}", "{\"error_code\":42201,"},
        {"POST /subjects/s/versions", "{\"schema\":\"1\",\"schemaType\":\"XML\"}",
         "{\"error_code\":42201,"},
        {"POST /subjects/__GLOBAL/versions", "{\"schema\":\"\\\"int\\\"\"}",
         "{\"error_code\":42208,"},
        {"GET /subjects/s/versions/0", NULL, "{\"error_code\":42202,"},
        {"GET /subjects/s/versions/1", NULL, "{\"error_code\":40401,"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++)
        assert_has(ask(*state, cases[i].line, cases[i].body), cases[i].error);
}

static void failed_digest_fails_only_the_request(void **state)
{
    struct server *server = *state;
    const char *key = "{\"keytype\":\"SCHEMA\",\"subject\":\"s\",\"version\":1,\"magic\":1}";
    const char *value = "{\"subject\":\"s\",\"version\":1,\"id\":1,\"schema\":\"\\\"int\\\"\"}";
    assert_int_equal(EVP_set_default_properties(NULL, "provider=absent"), 1);
    assert_has(ask(server, "POST /subjects/s/versions", AVRO(ID)), "out of memory");
    assert_int_equal(server->log.size, 0);
    assert_int_equal(schemas_state_apply(&server->state, slice_text(key), slice_text(value), 5),
                     ERR_NO_MEMORY);
    assert_int_equal(EVP_set_default_properties(NULL, ""), 1);
    apply(server, key, value);
    assert_has(ask(server, "POST /subjects/t/versions", AVRO(ID)), "{\"id\":2,\"version\":1,");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(schema_gets_id_and_version),
        TEST(incompatible_schema_is_refused),
        TEST(deletion_takes_two_steps),
        TEST(foreign_records_are_taken_over),
        TEST(foreign_key_is_wiped_as_it_was_written),
        TEST(references_are_followed),
        TEST(contexts_have_their_own_ids),
        TEST(modes_are_enforced),
        TEST(bad_requests_get_their_errors),
        TEST(failed_digest_fails_only_the_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
