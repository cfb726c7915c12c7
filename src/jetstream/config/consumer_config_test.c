// Tests consumer configurations against the responses of nats-server 2.15.1.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/config/consumer_config.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

/* Subjects after $JS.API.CONSUMER., request bodies, and nats-server's errors. */
static const struct row {
    const char *subject;
    const char *body;
    const char *description;
} refused[] = {
    {"CREATE.S.C", "", "10056 stream name in subject does not match request"},
    {"CREATE.S.C", "null", "10056 stream name in subject does not match request"},
    {"CREATE.S.C", "[]",
     "10025 invalid JSON: json: cannot unmarshal array into Go value of type "
     "server.CreateConsumerRequest"},
    {"CREATE.S.C", "{\"stream_name\":\"S\"", "10025 invalid JSON: unexpected EOF"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":1}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "CreateConsumerRequest.config of type server.ConsumerConfig"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"ack_wait\":\"30s\"}}",
     "10025 invalid JSON: json: cannot unmarshal string into Go struct field "
     "ConsumerConfig.config.ack_wait of type time.Duration"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"bogus\":1}}",
     "10025 invalid JSON: json: unknown field \"bogus\""},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"action\":\"make\"}",
     "10025 invalid JSON: unknown consumer action: \"make\""},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"action\":null}",
     "10025 invalid JSON: unknown consumer action: null"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"priority_policy\":\"x\"}}",
     "10025 invalid JSON: unknown priority policy: \"x\""},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"ack_policy\":\"x\"}}",
     "10025 invalid JSON: can not unmarshal \"\\\"x\\\"\""},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"backoff\":[\"1s\"]}}",
     "10025 invalid JSON: json: cannot unmarshal string into Go struct field "
     "ConsumerConfig.config.backoff of type time.Duration"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"opt_start_time\":\"now\"}}",
     "10025 invalid JSON: parsing time \"now\" as \"2006-01-02T15:04:05Z07:00\": cannot parse "
     "\"now\" as \"2006\""},
    {"CREATE.S.C", "{\"stream_name\":\"X\",\"config\":{}}",
     "10056 stream name in subject does not match request"},
    {"CREATE.S.C", "{\"config\":{}}", "10056 stream name in subject does not match request"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"pedantic\":\"x\"}",
     "10025 invalid JSON: json: cannot unmarshal string into Go struct field "
     "CreateConsumerRequest.pedantic of type bool"},
    {"CREATE.S", "{\"stream_name\":\"S\",\"config\":{\"name\":\"a/b\"}}",
     "10127 Consumer name can not contain path separators"},
    {"DURABLE.CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{}}",
     "10018 consumer expected to be durable but a durable name was not set"},
    {"DURABLE.CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"durable_name\":\"D\"}}",
     "10017 consumer name in subject does not match durable name in request"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"durable_name\":\"D\"}}",
     "10017 consumer name in subject does not match durable name in request"},
    {"CREATE.S", "{\"stream_name\":\"S\",\"config\":{\"durable_name\":\"D\"}}",
     "10020 consumer expected to be ephemeral but a durable name was set in request"},
    {"CREATE.S.C.s.a", "{\"stream_name\":\"S\",\"config\":{\"filter_subjects\":[\"s.a\"]}}",
     "10137 consumer with multiple subject filters cannot use subject based API"},
    {"CREATE.S.C.s.a", "{\"stream_name\":\"S\",\"config\":{\"filter_subject\":\"s.b\"}}",
     "10131 Consumer create request did not match filtered subject from create subject"},
    {"CREATE.S.C.s.a", "{\"stream_name\":\"S\",\"config\":{}}",
     "10131 Consumer create request did not match filtered subject from create subject"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"num_replicas\":3}}",
     "10074 replicas > 1 not supported in non-clustered mode"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"num_replicas\":-1}}",
     "10133 replicas count cannot be negative"},
    {"CREATE.S", "{\"stream_name\":\"S\",\"config\":{\"name\":\"a b\"}}",
     "10052 consumer name can not contain '.', '*', '>', '\\', '/'"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"backoff\":[-1]}}",
     "10184 consumer backoff needs to be positive"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"ack_wait\":-1}}",
     "10183 consumer ack wait needs to be positive"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"ack_policy\":\"flow_control\"}}",
     "10218 flow control ack policy requires a push based consumer"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"ack_policy\":\"flow_control\",\"deliver_subject\":\"d\","
     "\"ack_wait\":5}}",
     "10221 flow control ack policy requires unset ack wait"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"ack_policy\":\"flow_control\",\"deliver_subject\":\"d\","
     "\"max_deliver\":5}}",
     "10222 flow control ack policy requires unset max deliver"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"ack_policy\":\"flow_control\",\"deliver_subject\":\"d\","
     "\"max_ack_pending\":-1}}",
     "10220 flow control ack policy requires max ack pending"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"backoff\":[5,6],\"max_deliver\":1}}",
     "10116 max deliver is required to be > length of backoff values"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"deliver_subject\":\"d.*\"}}",
     "10079 consumer deliver subject has wildcards"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"deliver_subject\":\"d..x\"}}",
     "10112 invalid push consumer deliver subject"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"deliver_subject\":\"s.x\"}}",
     "10081 consumer deliver subject forms a cycle"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"deliver_subject\":\"d\",\"max_waiting\":5}}",
     "10080 consumer in push mode can not set max waiting"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"deliver_subject\":\"d\",\"max_ack_pending\":5}}",
     "10082 consumer requires ack policy for max ack pending"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"deliver_subject\":\"d\",\"idle_heartbeat\":5}}",
     "10083 consumer idle heartbeat needs to be >= 100ms"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"deliver_subject\":\"d\",\"flow_control\":true}}",
     "10108 consumer with flow control also needs heartbeats"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"rate_limit_bps\":5}}",
     "10086 consumer in pull mode can not have rate limit set"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"idle_heartbeat\":5000000000}}",
     "10088 consumer idle heartbeat requires a push based consumer"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"flow_control\":true}}",
     "10089 consumer flow control requires a push based consumer"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"max_expires\":5}}",
     "10115 consumer max request expires needs to be >= 1ms"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"direct\":true}}",
     "10090 consumer direct requires a push based consumer"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"deliver_subject\":\"d\",\"direct\":true,\"durable_"
     "name\":\"C\"}}",
     "10091 consumer direct requires an ephemeral consumer"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"filter_subject\":\"s.a\",\"filter_subjects\":[\"s.b\"]}"
     "}",
     "10136 consumer cannot have both FilterSubject and FilterSubjects specified"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"filter_subject\":\"s..a\"}}",
     "10052 invalid subject"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"filter_subjects\":[\"\"]}}",
     "10139 consumer filter in FilterSubjects cannot be empty"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"filter_subjects\":[\"a..b\"]}}",
     "10052 invalid subject"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"filter_subjects\":[\"s.a\",\"s.*\"]}}",
     "10138 consumer subject filters cannot overlap"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"filter_subjects\":[\"s.a\",\"s.a\"]}}",
     "10138 consumer subject filters cannot overlap"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"opt_start_seq\":5}}",
     "10094 consumer delivery policy is deliver all, but optional start sequence is also set"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"opt_start_time\":\"2020-01-01T00:00:00Z\"}}",
     "10094 consumer delivery policy is deliver all, but optional start time is also set"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"deliver_policy\":\"last\",\"opt_start_seq\":5}}",
     "10094 consumer delivery policy is deliver last, but optional start sequence is also set"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"deliver_policy\":\"new\",\"opt_start_time\":\"2020-01-"
     "01T00:00:00Z\"}}",
     "10094 consumer delivery policy is deliver new, but optional start time is also set"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"deliver_policy\":\"last_per_subject\"}}",
     "10094 consumer delivery policy is deliver last per subject, but optional filter subject is "
     "not set"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"deliver_policy\":\"by_start_sequence\"}}",
     "10094 consumer delivery policy is deliver by start sequence, but optional start sequence is "
     "not set"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"deliver_policy\":\"by_start_time\"}}",
     "10094 consumer delivery policy is deliver by start time, but optional start time is not set"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"deliver_policy\":\"by_start_time\",\"opt_start_seq\":5,"
     "\"opt_start_time\":\"2020-01-01T00:00:00Z\"}}",
     "10094 consumer delivery policy is deliver by start time, but optional start start sequence "
     "is also set"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"deliver_policy\":\"by_start_sequence\",\"opt_start_"
     "seq\":5,\"opt_start_time\":\"2020-01-01T00:00:00Z\"}}",
     "10094 consumer delivery policy is deliver by start sequence, but optional start time is also "
     "set"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"sample_freq\":\"x\"}}",
     "10095 failed to parse consumer sampling configuration: strconv.Atoi: parsing \"x\": invalid "
     "syntax"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"sample_freq\":\"-1\"}}",
     "10095 failed to parse consumer sampling configuration: <nil>"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"priority_groups\":[\"g\"]}}",
     "10196 consumer can not have priority groups when policy is none"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"priority_timeout\":5}}",
     "10197 PinnedTTL cannot be set when PriorityPolicy is none"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"priority_policy\":\"overflow\"}}",
     "10159 Setting PriorityPolicy requires at least one PriorityGroup to be set"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"deliver_subject\":\"d\",\"priority_policy\":"
     "\"overflow\",\"priority_groups\":[\"g\"]}}",
     "10178 priority groups can not be used with push consumers"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"priority_policy\":\"overflow\",\"priority_groups\":["
     "\"\"]}}",
     "10161 Group name cannot be an empty string"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"priority_policy\":\"overflow\",\"priority_groups\":[\"a "
     "b\"]}}",
     "10162 Valid priority group name must match A-Z, a-z, 0-9, -_/=)+ and may not exceed 16 "
     "characters"},
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"max_deliver\":-2},\"pedantic\":true}",
     "10157 pedantic mode: max_deliver must be set to -1"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"backoff\":[5],\"ack_policy\":\"explicit\"},\"pedantic\":"
     "true}",
     "10157 pedantic mode: first backoff value has to equal batch AckWait"},
    {"CREATE.W.C", "{\"stream_name\":\"W\",\"config\":{\"ack_policy\":\"none\"}}",
     "10084 consumer in pull mode requires explicit ack policy on workqueue stream"},
    {"CREATE.W.C",
     "{\"stream_name\":\"W\",\"config\":{\"ack_policy\":\"explicit\",\"max_ack_pending\":51}}",
     "10121 consumer max ack pending exceeds system limit of 50"},
    {"CREATE.W.C",
     "{\"stream_name\":\"W\",\"config\":{\"ack_policy\":\"explicit\",\"inactive_threshold\":"
     "61000000000}}",
     "10153 consumer inactive threshold exceeds system limit of 1m0s"},
};

/* The configurations in nats-server's responses. */
static const struct row accepted[] = {
    {"CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{}}",
     "{\"name\":\"C\",\"deliver_policy\":\"all\",\"ack_policy\":\"none\",\"max_deliver\":-1,"
     "\"replay_policy\":\"instant\",\"max_waiting\":512,\"inactive_threshold\":5000000000,\"num_"
     "replicas\":0,\"metadata\":{\"_nats.level\":\"5\",\"_nats.req.level\":\"0\",\"_nats.ver\":\"2."
     "15.1\"}}"},
    {"CREATE.S",
     "{\"stream_name\":\"S\",\"config\":{\"ack_policy\":\"none\",\"mem_storage\":true}}",
     "{\"deliver_policy\":\"all\",\"ack_policy\":\"none\",\"max_deliver\":-1,\"replay_policy\":"
     "\"instant\",\"max_waiting\":512,\"inactive_threshold\":5000000000,\"num_replicas\":0,\"mem_"
     "storage\":true,\"metadata\":{\"_nats.level\":\"5\",\"_nats.req.level\":\"0\",\"_nats.ver\":"
     "\"2.15.1\"}}"},
    {"DURABLE.CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"durable_name\":\"C\",\"ack_policy\":\"explicit\"}}",
     "{\"durable_name\":\"C\",\"name\":\"C\",\"deliver_policy\":\"all\",\"ack_policy\":"
     "\"explicit\",\"ack_wait\":30000000000,\"max_deliver\":-1,\"replay_policy\":\"instant\",\"max_"
     "waiting\":512,\"max_ack_pending\":1000,\"num_replicas\":0,\"metadata\":{\"_nats.level\":"
     "\"5\",\"_nats.req.level\":\"0\",\"_nats.ver\":\"2.15.1\"}}"},
    {"CREATE.S",
     "{\"stream_name\":\"S\",\"config\":{\"name\":\"Q\",\"inactive_threshold\":1000000}}",
     "{\"name\":\"Q\",\"deliver_policy\":\"all\",\"ack_policy\":\"none\",\"max_deliver\":-1,"
     "\"replay_policy\":\"instant\",\"max_waiting\":512,\"inactive_threshold\":1000000,\"num_"
     "replicas\":0,\"metadata\":{\"_nats.level\":\"5\",\"_nats.req.level\":\"0\",\"_nats.ver\":\"2."
     "15.1\"}}"},
    {"CREATE.W.C", "{\"stream_name\":\"W\",\"config\":{\"ack_policy\":\"explicit\"}}",
     "{\"name\":\"C\",\"deliver_policy\":\"all\",\"ack_policy\":\"explicit\",\"ack_wait\":"
     "30000000000,\"max_deliver\":-1,\"replay_policy\":\"instant\",\"max_waiting\":512,\"max_ack_"
     "pending\":50,\"inactive_threshold\":60000000000,\"num_replicas\":0,\"metadata\":{\"_nats."
     "level\":\"5\",\"_nats.req.level\":\"0\",\"_nats.ver\":\"2.15.1\"}}"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"filter_subjects\":[\"s.a\",\"s.b.>\"],\"replay_policy\":"
     "\"original\",\"headers_only\":true,\"max_batch\":5,\"max_expires\":5000000,\"max_bytes\":7,"
     "\"description\":\"<d>\",\"sample_freq\":\"50%\"}}",
     "{\"name\":\"C\",\"description\":\"\\u003cd\\u003e\",\"deliver_policy\":\"all\",\"ack_"
     "policy\":\"none\",\"max_deliver\":-1,\"filter_subjects\":[\"s.a\",\"s.b.\\u003e\"],\"replay_"
     "policy\":\"original\",\"sample_freq\":\"50%\",\"max_waiting\":512,\"headers_only\":true,"
     "\"max_batch\":5,\"max_expires\":5000000,\"max_bytes\":7,\"inactive_threshold\":5000000000,"
     "\"num_replicas\":0,\"metadata\":{\"_nats.level\":\"5\",\"_nats.req.level\":\"0\",\"_nats."
     "ver\":\"2.15.1\"}}"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"opt_start_time\":\"2020-01-01T01:00:00Z\",\"deliver_"
     "policy\":\"by_start_time\",\"pause_until\":\"2099-01-01T00:00:00Z\",\"backoff\":[5,6],\"max_"
     "deliver\":3,\"ack_policy\":\"explicit\",\"num_replicas\":1}}",
     "{\"name\":\"C\",\"deliver_policy\":\"by_start_time\",\"opt_start_time\":\"2020-01-01T01:00:"
     "00Z\",\"ack_policy\":\"explicit\",\"ack_wait\":5,\"max_deliver\":3,\"backoff\":[5,6],"
     "\"replay_policy\":\"instant\",\"max_waiting\":512,\"max_ack_pending\":1000,\"inactive_"
     "threshold\":5000000000,\"num_replicas\":1,\"metadata\":{\"_nats.level\":\"5\",\"_nats.req."
     "level\":\"1\",\"_nats.ver\":\"2.15.1\"},\"pause_until\":\"2099-01-01T00:00:00Z\"}"},
    {"CREATE.S.C.s.a",
     "{\"stream_name\":\"S\",\"config\":{\"deliver_subject\":\"d\",\"deliver_group\":\"g\",\"ack_"
     "policy\":\"all\",\"idle_heartbeat\":5000000000,\"flow_control\":true,\"rate_limit_bps\":1000,"
     "\"direct\":true,\"filter_subject\":\"s.a\"}}",
     "{\"name\":\"C\",\"deliver_policy\":\"all\",\"ack_policy\":\"all\",\"ack_wait\":30000000000,"
     "\"max_deliver\":-1,\"filter_subject\":\"s.a\",\"replay_policy\":\"instant\",\"rate_limit_"
     "bps\":1000,\"max_ack_pending\":1000,\"flow_control\":true,\"deliver_subject\":\"d\","
     "\"deliver_group\":\"g\",\"idle_heartbeat\":5000000000,\"inactive_threshold\":5000000000,"
     "\"num_replicas\":0,\"direct\":true,\"metadata\":{\"_nats.level\":\"5\",\"_nats.req.level\":"
     "\"0\",\"_nats.ver\":\"2.15.1\"}}"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"priority_groups\":[\"g\"],\"priority_policy\":\"pinned_"
     "client\",\"metadata\":{\"a\":\"b\"}}}",
     "{\"name\":\"C\",\"deliver_policy\":\"all\",\"ack_policy\":\"none\",\"max_deliver\":-1,"
     "\"replay_policy\":\"instant\",\"max_waiting\":512,\"inactive_threshold\":5000000000,\"num_"
     "replicas\":0,\"metadata\":{\"_nats.level\":\"5\",\"_nats.req.level\":\"1\",\"_nats.ver\":\"2."
     "15.1\",\"a\":\"b\"},\"priority_groups\":[\"g\"],\"priority_policy\":\"pinned_client\","
     "\"priority_timeout\":120000000000}"},
    {"CREATE.S.C",
     "{\"stream_name\":\"S\",\"config\":{\"ack_policy\":\"flow_control\",\"deliver_subject\":\"d\"}"
     "}",
     "{\"name\":\"C\",\"deliver_policy\":\"all\",\"ack_policy\":\"flow_control\",\"max_deliver\":-"
     "1,\"replay_policy\":\"instant\",\"max_ack_pending\":1000,\"flow_control\":true,\"deliver_"
     "subject\":\"d\",\"idle_heartbeat\":1000000000,\"inactive_threshold\":5000000000,\"num_"
     "replicas\":0,\"metadata\":{\"_nats.level\":\"5\",\"_nats.req.level\":\"4\",\"_nats.ver\":\"2."
     "15.1\"}}"},
};

/* Updates of a durable consumer and nats-server's error for the second request (NULL: accepted). */
static const struct {
    const char *before;
    const char *after;
    const char *description;
} changes[] = {
    {"", "\"deliver_policy\":\"new\"", "10012 deliver policy can not be updated"},
    {"", "\"mem_storage\":true", "10012 storage type can not be updated"},
    {"\"deliver_policy\":\"by_start_sequence\",\"opt_start_seq\":5",
     "\"deliver_policy\":\"by_start_sequence\",\"opt_start_seq\":6",
     "10012 start sequence can not be updated"},
    {"\"deliver_policy\":\"by_start_time\",\"opt_start_time\":\"2020-01-01T00:00:00Z\"",
     "\"deliver_policy\":\"by_start_time\",\"opt_start_time\":\"2020-01-01T00:00:01Z\"",
     "10012 start time can not be updated"},
    {"", "\"ack_policy\":\"all\"", "10012 ack policy can not be updated"},
    {"", "\"replay_policy\":\"original\"", "10012 replay policy can not be updated"},
    {"\"deliver_subject\":\"d\"", "\"deliver_subject\":\"d\",\"idle_heartbeat\":5000000000",
     "10012 heart beats can not be updated"},
    {"\"deliver_subject\":\"d\",\"idle_heartbeat\":5000000000",
     "\"deliver_subject\":\"d\",\"idle_heartbeat\":5000000000,\"flow_control\":true",
     "10012 flow control can not be updated"},
    {"", "\"deliver_subject\":\"d\"", "10012 can not update pull consumer to push based"},
    {"\"deliver_subject\":\"d\"", "", "10012 can not update push consumer to pull based"},
    {"\"deliver_subject\":\"d\"", "\"deliver_subject\":\"e\"", NULL},
    {"", "\"max_waiting\":5", "10012 max waiting can not be updated"},
    {"\"ack_policy\":\"explicit\"",
     "\"ack_policy\":\"explicit\",\"description\":\"x\",\"ack_wait\":5,\"max_deliver\":7,\"filter_"
     "subject\":\"s.a\",\"max_ack_pending\":5,\"metadata\":{\"a\":\"b\"}",
     NULL},
};

/* The streams that the requests above refer to. */
struct streams {
    struct jetstream_stream_config *limits;
    struct jetstream_stream_config *queue;
};

static void open_streams(struct streams *streams)
{
    const struct jetstream_stream_limits limits = {.duplicate_window_ns = -1};
    struct jetstream_api_error api_error;
    streams->limits = jetstream_stream_config_read(
        SLICE_LITERAL("{\"name\":\"S\",\"subjects\":[\"s.>\"]}"), SLICE_LITERAL("S"),
        JETSTREAM_STREAM_CREATE, &limits, &api_error);
    streams->queue = jetstream_stream_config_read(
        SLICE_LITERAL("{\"name\":\"W\",\"subjects\":[\"w.>\"],\"retention\":\"workqueue\","
                      "\"consumer_limits\":{\"max_ack_pending\":50,"
                      "\"inactive_threshold\":60000000000}}"),
        SLICE_LITERAL("W"), JETSTREAM_STREAM_CREATE, &limits, &api_error);
    assert_true(streams->limits && streams->queue);
}

static void close_streams(struct streams *streams)
{
    jetstream_stream_config_free(streams->limits);
    jetstream_stream_config_free(streams->queue);
}

/* CREATE.<stream>[.<name>[.<filter>]] or DURABLE.CREATE.<stream>.<name> */
static struct jetstream_consumer_config *make(const struct streams *streams, const char *subject,
                                              struct slice body,
                                              struct jetstream_api_error *api_error)
{
    struct jetstream_consumer_subject parts = {.random = 12345};
    enum jetstream_consumer_action action;
    parts.is_durable = strncmp(subject, "DURABLE.", 8) == 0;
    const char *stream = subject + strlen(parts.is_durable ? "DURABLE.CREATE." : "CREATE.");
    parts.stream = slice_make(stream, 1);
    if (stream[1])
        parts.name = slice_make(stream + 2, 1);
    if (stream[1] && stream[3])
        parts.filter = slice_text(stream + 4);
    return jetstream_consumer_config_read(
        body, &parts, *stream == 'W' ? streams->queue : streams->limits, &action, api_error);
}

/* Compares the JSON of the error with "10025 invalid JSON: ...". */
static void expect_error(const char *body, const struct jetstream_api_error *api_error,
                         const char *wanted)
{
    struct text json;
    struct text description;
    text_init(&json);
    text_init(&description);
    jetstream_api_error_write(JSON_WRITER(&json, JSON_GO), NULL, api_error);
    text_add_format(&description, "\"err_code\":%.5s,\"description\":", wanted);
    json_quote(&description, slice_text(wanted + 6), JSON_GO);
    if (!strstr(json.data, description.data))
        fail_msg("%s: %s, not %s", body, json.data, description.data);
    text_deinit(&json);
    text_deinit(&description);
}

static void refuses_as_nats_server_does(void **state)
{
    struct streams streams;
    open_streams(&streams);
    for (size_t i = 0; i < COUNT_OF(refused); i++) {
        struct jetstream_api_error api_error = {0};
        if (make(&streams, refused[i].subject, slice_text(refused[i].body), &api_error))
            fail_msg("%s: accepted", refused[i].body);
        expect_error(refused[i].body, &api_error, refused[i].description);
    }
    close_streams(&streams);
}

static void completes_as_nats_server_does(void **state)
{
    struct streams streams;
    struct text text;
    open_streams(&streams);
    text_init(&text);
    for (size_t i = 0; i < COUNT_OF(accepted); i++) {
        struct jetstream_api_error api_error = {0};
        struct jetstream_consumer_config *config =
            make(&streams, accepted[i].subject, slice_text(accepted[i].body), &api_error);
        if (!config)
            fail_msg("%s: %d %s", accepted[i].body, api_error.error, api_error.description);
        text_clear(&text);
        jetstream_consumer_config_write(config, JETSTREAM_METADATA_FULL, &text);
        assert_string_equal(text.data, accepted[i].description);
        /* The stored form must produce the same output. */
        text_clear(&text);
        jetstream_consumer_config_write(config, JETSTREAM_METADATA_OWN, &text);
        struct jetstream_consumer_config *again =
            jetstream_consumer_config_restore(text_slice(&text));
        assert_non_null(again);
        assert_true(slice_equal(again->name, config->name) && config->name.size > 0);
        assert_int_equal(jetstream_consumer_config_equal(config, again),
                         !config->has_default_inactive);
        assert_int_equal(again->sample_percent, config->sample_percent);
        jetstream_consumer_config_free(config);
        text_clear(&text);
        jetstream_consumer_config_write(again, JETSTREAM_METADATA_FULL, &text);
        assert_string_equal(text.data, accepted[i].description);
        jetstream_consumer_config_free(again);
    }
    text_deinit(&text);
    close_streams(&streams);
}

static struct jetstream_consumer_config *make_durable(const struct streams *streams,
                                                      const char *more)
{
    struct jetstream_api_error api_error;
    char body[300];
    int size = snprintf(body, sizeof(body),
                        "{\"stream_name\":\"S\",\"config\":{\"durable_name\":\"C\"%s%s}}",
                        *more ? "," : "", more);
    struct jetstream_consumer_config *config =
        make(streams, "DURABLE.CREATE.S.C", slice_make(body, (size_t)size), &api_error);
    assert_non_null(config);
    return config;
}

static void changes_as_nats_server_does(void **state)
{
    struct streams streams;
    open_streams(&streams);
    for (size_t i = 0; i < COUNT_OF(changes); i++) {
        struct jetstream_api_error api_error = {0};
        struct jetstream_consumer_config *before = make_durable(&streams, changes[i].before);
        struct jetstream_consumer_config *after = make_durable(&streams, changes[i].after);
        assert_false(jetstream_consumer_config_equal(before, after));
        bool is_done = jetstream_consumer_config_may_change(before, after, &api_error);
        if (is_done != !changes[i].description)
            fail_msg("%s: %s", changes[i].after, is_done ? "done" : api_error.description);
        if (changes[i].description)
            expect_error(changes[i].after, &api_error, changes[i].description);
        jetstream_consumer_config_free(before);
        jetstream_consumer_config_free(after);
    }
    close_streams(&streams);
}

static void an_update_keeps_the_pause(void **state)
{
    struct streams streams;
    struct jetstream_api_error api_error;
    open_streams(&streams);
    struct jetstream_consumer_config *before =
        make_durable(&streams, "\"pause_until\":\"2099-01-01T00:00:00Z\"");
    struct jetstream_consumer_config *after = make_durable(&streams, "");
    assert_true(jetstream_consumer_config_equal(before, after));
    assert_true(jetstream_consumer_config_may_change(before, after, &api_error));
    assert_true(after->pause_until_ns > 0 && after->pause_until_ns == before->pause_until_ns);
    jetstream_consumer_config_free(before);
    jetstream_consumer_config_free(after);
    close_streams(&streams);
}

static void a_long_request_is_not_kept(void **state)
{
    struct streams streams;
    struct jetstream_api_error api_error;
    struct text text;
    open_streams(&streams);
    text_init(&text);
    text_add_text(&text, "{\"stream_name\":\"S\",");
    for (int i = 0; i < 100000; i++)
        text_add_text(&text, "          ");
    text_add_text(&text, "\"config\":{\"description\":\"x\"}}");
    struct jetstream_consumer_config *config =
        make(&streams, "CREATE.S", text_slice(&text), &api_error);
    assert_non_null(config);
    assert_true(config->arena.size_total < 100000);
    assert_true(slice_equal_text(config->description, "x"));
    assert_true(config->has_default_inactive && !config->has_name && config->name.size == 8);
    jetstream_consumer_config_free(config);
    text_deinit(&text);
    close_streams(&streams);
}

static void a_missing_stream_is_noticed_late(void **state)
{
    const struct jetstream_consumer_subject subject = {.stream = SLICE_LITERAL("S"),
                                                       .name = SLICE_LITERAL("C")};
    enum jetstream_consumer_action action;
    struct jetstream_api_error api_error;
    assert_null(jetstream_consumer_config_read(SLICE_LITERAL("{\"stream_name\":\"S\"}"), &subject,
                                               NULL, &action, &api_error));
    assert_int_equal(api_error.error, JETSTREAM_ERROR_STREAM_NOT_FOUND);
    assert_null(jetstream_consumer_config_read(SLICE_LITERAL("{\"stream_name\":\"T\"}"), &subject,
                                               NULL, &action, &api_error));
    assert_int_equal(api_error.error, JETSTREAM_ERROR_STREAM_MISMATCH);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(refuses_as_nats_server_does),
        cmocka_unit_test(completes_as_nats_server_does),
        cmocka_unit_test(changes_as_nats_server_does),
        cmocka_unit_test(an_update_keeps_the_pause),
        cmocka_unit_test(a_long_request_is_not_kept),
        cmocka_unit_test(a_missing_stream_is_noticed_late),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
