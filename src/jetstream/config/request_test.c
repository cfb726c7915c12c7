// Tests request bodies against the responses of nats-server 2.15.1.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/config/request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum kind {
    GET,
    DIRECT_GET,
    DIRECT_GET_LAST, /* with a subject */
    DELETE,
    PURGE,
    STREAMS,
    INFO,
    CONSUMERS,
    PAUSE,
    RESET,
    UNPIN,
    PULL,
};

/* nats-server's errors; NULL if it accepted the body. */
static const struct row {
    enum kind kind;
    const char *body;
    const char *description;
} rows[] = {
    {GET, "", "10003 bad request"},
    {GET, "{}", "10003 bad request"},
    {GET, " { } ", "10003 bad request"},
    {GET, "[]",
     "10025 invalid JSON: json: cannot unmarshal array into Go value of type "
     "server.JSApiMsgGetRequest"},
    {GET, "null", "10003 bad request"},
    {GET, "x",
     "10025 invalid JSON: invalid character 'x' looking for beginning of value at offset 1"},
    {GET, "{\"seq\":1}", NULL},
    {GET, "{\"SEQ\":1}", NULL},
    {GET, "{\"seq\":1,\"last_by_subj\":\"s.1\"}", "10003 bad request"},
    {GET, "{\"seq\":1,\"batch\":1}", "10003 bad request"},
    {GET, "{\"seq\":1,\"batch\":-1}", NULL},
    {GET, "{\"last_by_subj\":\"\",\"seq\":1}", NULL},
    {GET, "{\"bogus\":1}", "10025 invalid JSON: json: unknown field \"bogus\""},
    {GET, "{\"seq\":\"1\"}",
     "10025 invalid JSON: json: cannot unmarshal string into Go struct field "
     "JSApiMsgGetRequest.seq of type uint64"},
    {GET, "{\"seq\":-1}",
     "10025 invalid JSON: json: cannot unmarshal number -1 into Go struct field "
     "JSApiMsgGetRequest.seq of type uint64"},
    {GET, "{\"seq\":1.5}",
     "10025 invalid JSON: json: cannot unmarshal number 1.5 into Go struct field "
     "JSApiMsgGetRequest.seq of type uint64"},
    {GET, "{\"multi_last\":[1]}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "JSApiMsgGetRequest.multi_last of type string"},
    {GET, "{\"multi_last\":1}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "JSApiMsgGetRequest.multi_last of type []string"},
    {GET, "{\"no_hdr\":0}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "JSApiMsgGetRequest.no_hdr of type bool"},
    {GET, "{\"seq\":1}{\"bogus\":1}", "10025 invalid JSON: json: unknown field \"bogus\""},
    {GET, "{\"seq\":1} x",
     "10025 invalid JSON: invalid character 'x' looking for beginning of value at offset 11"},
    {GET, "{\"seq\":1", "10025 invalid JSON: unexpected EOF"},
    {GET, "{\"seq\":1]",
     "10025 invalid JSON: invalid character ']' after object key:value pair at offset 9"},
    {GET, "{\"seq\" 1}", "10025 invalid JSON: invalid character '1' after object key at offset 8"},
    {GET, "{\"seq\":tru}",
     "10025 invalid JSON: invalid character '}' in literal true (expecting 'e') at offset 11"},
    {GET, "{\"seq\":tr", "10025 invalid JSON: unexpected EOF"},
    {GET, "{\"a\":\"\\x\"}",
     "10025 invalid JSON: invalid character 'x' in string escape code at offset 8"},
    {GET, "{\"a\":\"\\u12x4\"}",
     "10025 invalid JSON: invalid character 'x' in \\u hexadecimal character escape at offset 11"},
    {GET, "{\"a\":\"\001\"}",
     "10025 invalid JSON: invalid character '\\x01' in string literal at offset 7"},
    {GET, "{'a':1}",
     "10025 invalid JSON: invalid character '\\'' looking for beginning of object key string at "
     "offset 2"},
    {GET, "{\"a\":1.}",
     "10025 invalid JSON: invalid character '}' after decimal point in numeric literal at offset "
     "8"},
    {GET, "{\"a\":-}", "10025 invalid JSON: invalid character '}' in numeric literal at offset 7"},
    {GET, "{\"a\":1e}",
     "10025 invalid JSON: invalid character '}' in exponent of numeric literal at offset 8"},
    {GET, "{\"a\":[1 2]}",
     "10025 invalid JSON: invalid character '2' after array element at offset 9"},
    {GET, "{\"a\":}",
     "10025 invalid JSON: invalid character '}' looking for beginning of value at offset 6"},
    {GET, "{,}",
     "10025 invalid JSON: invalid character ',' looking for beginning of object key string at "
     "offset 2"},
    {GET, "{\"a\":1,}",
     "10025 invalid JSON: invalid character '}' looking for beginning of object key string at "
     "offset 8"},
    {GET, "{\"b\\\"o\\u0001g\\u00e9\\n\":1}",
     "10025 invalid JSON: json: unknown field \"b\\\"o\\x01g\303\251\\n\""},
    {GET, "{\"seq\":\"1\",\"bogus\":1}",
     "10025 invalid JSON: json: cannot unmarshal string into Go struct field "
     "JSApiMsgGetRequest.seq of type uint64"},
    {GET, "{\"bogus\":1,\"start_time\":\"x\"}",
     "10025 invalid JSON: parsing time \"x\" as \"2006-01-02T15:04:05Z07:00\": cannot parse \"x\" "
     "as \"2006\""},
    {GET, "{\"start_time\":\"2020-01-01T00:00:00Z\"}", NULL},
    {GET, "{\"start_time\":null}", "10003 bad request"},
    {GET, "{\"start_time\":1}",
     "10025 invalid JSON: Time.UnmarshalJSON: input is not a JSON string"},
    {GET, "{\"start_time\":{}}",
     "10025 invalid JSON: Time.UnmarshalJSON: input is not a JSON string"},
    {GET, "{\"start_time\":\"\"}",
     "10025 invalid JSON: parsing time \"\" as \"2006-01-02T15:04:05Z07:00\": cannot parse \"\" as "
     "\"2006\""},
    {GET, "{\"start_time\":\"20\"}",
     "10025 invalid JSON: parsing time \"20\" as \"2006-01-02T15:04:05Z07:00\": cannot parse "
     "\"20\" as \"2006\""},
    {GET, "{\"start_time\":\"2020-01-01T00:00:00\"}",
     "10025 invalid JSON: parsing time \"2020-01-01T00:00:00\" as \"2006-01-02T15:04:05Z07:00\": "
     "cannot parse \"\" as \"Z07:00\""},
    {GET, "{\"start_time\":\"2020-13-01T00:00:00Z\"}",
     "10025 invalid JSON: parsing time \"2020-13-01T00:00:00Z\": month out of range"},
    {GET, "{\"start_time\":\"2020-02-30T00:00:00Z\"}",
     "10025 invalid JSON: parsing time \"2020-02-30T00:00:00Z\": day out of range"},
    {GET, "{\"start_time\":\"2020-02-03 00:00:00Z\"}",
     "10025 invalid JSON: parsing time \"2020-02-03 00:00:00Z\" as \"2006-01-02T15:04:05Z07:00\": "
     "cannot parse \" 00:00:00Z\" as \"T\""},
    {GET, "{\"start_time\":\"2020-02-03T00:00:00+9:00\"}",
     "10025 invalid JSON: parsing time \"2020-02-03T00:00:00+9:00\" as "
     "\"2006-01-02T15:04:05Z07:00\": cannot parse \"+9:00\" as \"Z07:00\""},
    {GET, "{\"start_time\":\"2020-02-03T00:00:00.5+09:00\"}", NULL},
    {GET, "{\"start_time\":\"2020-02-03T00:00:00.5Zx\"}",
     "10025 invalid JSON: parsing time \"2020-02-03T00:00:00.5Zx\": extra text: \"x\""},
    {GET, "{\"start_time\":\"2020-0a-03T00:00:00Z\"}",
     "10025 invalid JSON: parsing time \"2020-0a-03T00:00:00Z\" as \"2006-01-02T15:04:05Z07:00\": "
     "cannot parse \"0a-03T00:00:00Z\" as \"01\""},
    {GET, "{\"start_time\":\"2020-02-03T25:00:00Z\"}",
     "10025 invalid JSON: parsing time \"2020-02-03T25:00:00Z\": hour out of range"},
    {GET, "{\"start_time\":\"2020-02-03T00:00:00.Z\"}",
     "10025 invalid JSON: parsing time \"2020-02-03T00:00:00.Z\" as \"2006-01-02T15:04:05Z07:00\": "
     "cannot parse \".Z\" as \"Z07:00\""},
    {DIRECT_GET, "", "408 Empty Request"},
    {DIRECT_GET, "{}", "408 Empty Request"},
    {DIRECT_GET, "x", "408 Malformed Request"},
    {DIRECT_GET, "null", "408 Empty Request"},
    {DIRECT_GET, "{\"seq\":1,\"bogus\":1}", NULL},
    {DIRECT_GET, "{\"seq\":1}x", "408 Malformed Request"},
    {DIRECT_GET, "{\"last_by_subj\":\"s.1\",\"batch\":1}", "408 Bad Request"},
    {DIRECT_GET, "{\"next_by_subj\":\"s.1\",\"multi_last\":[\"s.1\"]}", "408 Bad Request"},
    {DIRECT_GET, "{\"multi_last\":[\"s.1\"]}", NULL},
    {DIRECT_GET, "{\"seq\":1,\"up_to_seq\":1,\"up_to_time\":\"2020-01-01T00:00:00Z\"}",
     "408 Bad Request"},
    {DIRECT_GET_LAST, "", NULL},
    {DIRECT_GET_LAST, "{}", NULL},
    {DIRECT_GET_LAST, "x", "408 Malformed Request"},
    {DIRECT_GET_LAST, "{\"seq\":1}", "408 Bad Request"},
    {DIRECT_GET_LAST, "{\"no_hdr\":true}", NULL},
    {DELETE, "", "10003 bad request"},
    {DELETE, "{}", "10003 bad request"},
    {DELETE, "{\"seq\":77,\"no_erase\":true}", NULL},
    {DELETE, "null", NULL},
    {PURGE, "", NULL},
    {PURGE, "x", NULL},
    {PURGE, "{\"seq\":1,\"keep\":1}", "10003 bad request"},
    {PURGE, "{\"seq\":-1}",
     "10025 invalid JSON: json: cannot unmarshal number -1 into Go struct field "
     "JSApiStreamPurgeRequest.seq of type uint64"},
    {PURGE, "[1]",
     "10025 invalid JSON: json: cannot unmarshal array into Go value of type "
     "server.JSApiStreamPurgeRequest"},
    {PURGE, "{\"filter\":\"s.1\",\"keep\":1}", NULL},
    {STREAMS, "", NULL},
    {STREAMS, "x", NULL},
    {STREAMS, "[1]",
     "10025 invalid JSON: json: cannot unmarshal array into Go value of type "
     "server.JSApiStreamNamesRequest"},
    {STREAMS, "{\"offset\":-4}", NULL},
    {STREAMS, "{\"offset\":\"a\"}",
     "10025 invalid JSON: json: cannot unmarshal string into Go struct field "
     "JSApiStreamNamesRequest.ApiPagedRequest.offset of type int"},
    {STREAMS, "{\"subject\":1}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "JSApiStreamNamesRequest.subject of type string"},
    {STREAMS, "{\"subject\":\"s.>\"}", NULL},
    {INFO, "", NULL},
    {INFO, "{\"offset\":\"a\"}",
     "10025 invalid JSON: json: cannot unmarshal string into Go struct field "
     "JSApiStreamInfoRequest.ApiPagedRequest.offset of type int"},
    {INFO, "{\"deleted_details\":1}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "JSApiStreamInfoRequest.deleted_details of type bool"},
    {INFO, "{\"deleted_details\":true,\"subjects_filter\":\">\"}", NULL},
    {CONSUMERS, "", NULL},
    {CONSUMERS, "{\"offset\":\"a\"}",
     "10025 invalid JSON: json: cannot unmarshal string into Go struct field "
     "JSApiConsumersRequest.ApiPagedRequest.offset of type int"},
    {CONSUMERS, "{\"subject\":\"x\"}", "10025 invalid JSON: json: unknown field \"subject\""},
    {PAUSE, "", NULL},
    {PAUSE, "{\"pause_until\":\"x\"}",
     "10025 invalid JSON: parsing time \"x\" as \"2006-01-02T15:04:05Z07:00\": cannot parse \"x\" "
     "as \"2006\""},
    {PAUSE, "{\"pause_until\":null}", NULL},
    {PAUSE, "{\"pause_until\":\"0001-01-01T00:00:00Z\"}", NULL},
    {PAUSE, "{\"bogus\":1}", "10025 invalid JSON: json: unknown field \"bogus\""},
    {RESET, "", NULL},
    {RESET, "x", "10025 invalid JSON: invalid character 'x' looking for beginning of value"},
    {RESET, "{\"seq\":\"a\"}",
     "10025 invalid JSON: json: cannot unmarshal string into Go struct field "
     "JSApiConsumerResetRequest.seq of type uint64"},
    {RESET, "{\"seq\":1,\"bogus\":1}", NULL},
    {UNPIN, "", "10025 invalid JSON: unexpected end of JSON input"},
    {UNPIN, "{}", "10025 invalid JSON: consumer group not specified"},
    {UNPIN, "{\"group\":\"a b\"}",
     "10162 Valid priority group name must match A-Z, a-z, 0-9, -_/=)+ and may not exceed 16 "
     "characters"},
    {UNPIN, "{\"group\":\"g\",\"x\":1}", NULL},
    {UNPIN, "{\"group\":1}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "JSApiConsumerUnpinRequest.group of type string"},
    {PULL, "{", "400 Bad Request - unexpected end of JSON input"},
    {PULL, "{\"batch\":\"a\"}",
     "400 Bad Request - json: cannot unmarshal string into Go struct field "
     "JSApiConsumerGetNextRequest.batch of type int"},
    {PULL, "{\"min_pending\":\"a\"}",
     "400 Bad Request - json: cannot unmarshal string into Go struct field "
     "JSApiConsumerGetNextRequest.PriorityGroup.min_pending of type int64"},
    {PULL, "{\"batch\":1,\"idle_heartbeat\":2,\"expires\":3}",
     "400 Bad Request - heartbeat value too large"},
    {PULL, "{\"batch\":1}x", "400 Bad Request - invalid character 'x' after top-level value"},
    {PULL, "{\"expires\":\"5s\"}",
     "400 Bad Request - json: cannot unmarshal string into Go struct field "
     "JSApiConsumerGetNextRequest.expires of type time.Duration"},
    {PULL, "{\"a\":[1}", "400 Bad Request - invalid character '}' after array element"},
    {PULL, "{\"batch\":1} ", NULL},
};

static bool read_fault(const struct row *row, struct arena *arena,
                       struct jetstream_api_error *api_error)
{
    struct slice body = slice_text(row->body);
    struct slice group;
    uint64_t seq;
    int64_t time_ns;
    struct jetstream_request_get get;
    struct jetstream_request_purge purge;
    struct jetstream_request_page page;
    struct jetstream_request_info info;
    switch (row->kind) {
    case GET:
        return jetstream_request_get(body, arena, &get, api_error);
    case DELETE:
        return jetstream_request_delete(body, arena, &seq, api_error);
    case PURGE:
        return jetstream_request_purge(body, arena, &purge, api_error);
    case STREAMS:
        return jetstream_request_streams(body, arena, &page, api_error);
    case INFO:
        return jetstream_request_info(body, arena, &info, api_error);
    case CONSUMERS:
        return jetstream_request_consumers(body, arena, &page, api_error);
    case PAUSE:
        return jetstream_request_pause(body, arena, &time_ns, api_error);
    case RESET:
        return jetstream_request_reset(body, arena, &seq, api_error);
    default:
        return jetstream_request_unpin(body, arena, &group, api_error);
    }
}

/* Writes the error as "10025 invalid JSON: ...", or the status, or "". */
static void read_row(const struct row *row, struct arena *arena, char *out, size_t size)
{
    struct jetstream_request_get get;
    struct jetstream_request_pull pull;
    struct jetstream_api_error api_error = {0};
    struct diag diag;
    struct slice subject = row->kind == DIRECT_GET_LAST ? slice_text("s.1") : SLICE_NULL;
    out[0] = 0;
    if (row->kind == PULL) {
        if (!jetstream_request_pull(slice_text(row->body), arena, &pull, &diag))
            (void)snprintf(out, size, "400 Bad Request - %s", diag.text);
    } else if (row->kind == DIRECT_GET || row->kind == DIRECT_GET_LAST) {
        const char *description =
            jetstream_request_direct_get(slice_text(row->body), subject, arena, &get);
        (void)snprintf(out, size, "%s", description ? description : "");
    } else if (!read_fault(row, arena, &api_error)) {
        const char *description = api_error.description[0] ? api_error.description : "";
        unsigned number = api_error.error == JETSTREAM_ERROR_INVALID_JSON  ? 10025
                          : api_error.error == JETSTREAM_ERROR_BAD_REQUEST ? 10003
                                                                           : 10162;
        (void)snprintf(out, size, "%u%s%s", number, description[0] ? " " : "", description);
    }
}

static void refuses_as_nats_server_does(void **state)
{
    struct arena arena;
    arena_init(&arena, 0);
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        char description[1024];
        const char *wanted = rows[i].description ? rows[i].description : "";
        read_row(&rows[i], &arena, description, sizeof(description));
        /* An error without its own description uses the default one. */
        size_t size = strchr(description, ' ') ? strlen(wanted) + 1 : strlen(description);
        if (strncmp(description, wanted, size) != 0)
            fail_msg("%s: %s, not %s", rows[i].body, description, wanted);
        arena_reset(&arena);
    }
    arena_deinit(&arena);
}

static void reads_members(void **state)
{
    struct arena arena;
    struct jetstream_api_error api_error;
    struct jetstream_request_get get;
    struct jetstream_request_info info;
    struct jetstream_request_page page;
    int64_t until_ns = 1;
    arena_init(&arena, 0);
    assert_true(
        jetstream_request_get(SLICE_LITERAL("{\"next_by_subj\":\"a.\\u002a\",\"start_time\":"
                                            "\"2026-11-22T11:23:05.43Z\",\"no_hdr\":true}"),
                              &arena, &get, &api_error));
    assert_true(slice_equal_text(get.next_by_subject, "a.*"));
    assert_true(get.has_start_time && get.no_headers && !get.last_by_subject.data);
    assert_int_equal(get.start_time_ns, INT64_C(1795346585430000000));
    assert_null(jetstream_request_direct_get(
        SLICE_LITERAL("{\"multi_last\":[\"a\",\"b\"],\"up_to_seq\":7,\"batch\":9}"), SLICE_NULL,
        &arena, &get));
    assert_int_equal(get.multi_last_count, 2);
    assert_true(slice_equal_text(get.multi_last[1], "b"));
    assert_int_equal(get.up_to_seq, 7);
    assert_int_equal(get.batch, 9);
    assert_true(jetstream_request_info(
        SLICE_LITERAL("{\"offset\":3,\"subjects_filter\":\">\",\"deleted_details\":true}"), &arena,
        &info, &api_error));
    assert_true(info.deleted_details && slice_equal_text(info.subjects_filter, ">"));
    assert_int_equal(info.offset, 3);
    assert_true(
        jetstream_request_streams(SLICE_LITERAL("{\"offset\":-3}"), &arena, &page, &api_error));
    assert_int_equal(page.offset, 0);
    assert_null(page.subject.data);
    assert_true(jetstream_request_pause(SLICE_LITERAL(""), &arena, &until_ns, &api_error));
    assert_int_equal(until_ns, 0);
    arena_deinit(&arena);
}

static void reads_pull_requests(void **state)
{
    struct arena arena;
    struct diag diag;
    struct jetstream_request_pull pull;
    arena_init(&arena, 0);
    assert_true(jetstream_request_pull(SLICE_LITERAL(""), &arena, &pull, &diag));
    assert_true(pull.batch == 1 && !pull.has_options);
    assert_true(jetstream_request_pull(SLICE_LITERAL(" 25 "), &arena, &pull, &diag));
    assert_true(pull.batch == 25 && !pull.has_options);
    assert_true(jetstream_request_pull(SLICE_LITERAL("many"), &arena, &pull, &diag));
    assert_int_equal(pull.batch, 1);
    assert_true(jetstream_request_pull(
        SLICE_LITERAL("{\"expires\":6,\"idle_heartbeat\":3,\"max_bytes\":5,\"no_wait\":true,"
                      "\"group\":\"g\",\"id\":\"x\",\"priority\":4,\"min_pending\":2}"),
        &arena, &pull, &diag));
    assert_true(pull.batch == 0 && pull.has_options && pull.no_wait);
    assert_true(pull.expires_ns == 6 && pull.heartbeat_ns == 3 && pull.max_bytes == 5);
    assert_true(slice_equal_text(pull.group, "g") && slice_equal_text(pull.pin_id, "x"));
    assert_true(pull.priority == 4 && pull.min_pending == 2 && pull.min_ack_pending == 0);
    arena_deinit(&arena);
}

static void tells_acknowledgements_apart(void **state)
{
    struct slice rest;
    int64_t delay_ns = 0;
    assert_int_equal(jetstream_request_ack(SLICE_LITERAL(""), &rest), JETSTREAM_REQUEST_ACK);
    assert_int_equal(jetstream_request_ack(SLICE_LITERAL("+ACK"), &rest), JETSTREAM_REQUEST_ACK);
    assert_int_equal(jetstream_request_ack(SLICE_LITERAL("+ACK "), &rest), JETSTREAM_REQUEST_NONE);
    assert_int_equal(jetstream_request_ack(SLICE_LITERAL("+WPI"), &rest), JETSTREAM_REQUEST_WPI);
    assert_int_equal(jetstream_request_ack(SLICE_LITERAL("+TERM no use"), &rest),
                     JETSTREAM_REQUEST_TERM);
    assert_true(slice_equal_text(rest, "no use"));
    assert_int_equal(jetstream_request_ack(SLICE_LITERAL("+NXT 5"), &rest), JETSTREAM_REQUEST_NXT);
    assert_true(slice_equal_text(rest, "5"));
    assert_int_equal(jetstream_request_ack(SLICE_LITERAL("-NAK"), &rest), JETSTREAM_REQUEST_NAK);
    assert_false(jetstream_request_nak_delay(rest, &delay_ns));
    assert_int_equal(jetstream_request_ack(SLICE_LITERAL("-NAK {\"delay\":15}"), &rest),
                     JETSTREAM_REQUEST_NAK);
    assert_true(jetstream_request_nak_delay(rest, &delay_ns));
    assert_int_equal(delay_ns, 15);
    assert_true(jetstream_request_nak_delay(SLICE_LITERAL("1m1.5s"), &delay_ns));
    assert_int_equal(delay_ns, INT64_C(61500000000));
    assert_false(jetstream_request_nak_delay(SLICE_LITERAL("soon"), &delay_ns));
    assert_false(jetstream_request_nak_delay(SLICE_LITERAL("{\"delay\":\"1s\"}"), &delay_ns));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(refuses_as_nats_server_does),
        cmocka_unit_test(reads_members),
        cmocka_unit_test(reads_pull_requests),
        cmocka_unit_test(tells_acknowledgements_apart),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
