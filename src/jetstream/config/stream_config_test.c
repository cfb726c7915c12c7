// Tests stream configurations against the responses of nats-server 2.15.1.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/config/stream_config.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static const struct jetstream_stream_limits no_limits = {.duplicate_window_ns = -1};

/* Bodies of STREAM.CREATE.S and nats-server's errors. */
static const struct {
    const char *body;
    const char *description;
} refused[] = {
    {"", "10056 stream name in subject does not match request"},
    {"[]", "10025 invalid JSON: json: cannot unmarshal array into Go value of type "
           "server.StreamConfigRequest"},
    {"null", "10056 stream name in subject does not match request"},
    {"12a", "10025 invalid JSON: json: cannot unmarshal number into Go value of type "
            "server.StreamConfigRequest"},
    {"{\"name\":\"S\"", "10025 invalid JSON: unexpected EOF"},
    {"{\"name\":\"OTHER\"}", "10056 stream name in subject does not match request"},
    {"{\"name\":\"OTHER\",\"sealed\":true}", "10056 stream name in subject does not match request"},
    {"{\"name\":\"S\"} {\"name\":\"OTHER\"}",
     "10056 stream name in subject does not match request"},
    {"{\"name\":\"S\"} {\"bogus\":1}", "10025 invalid JSON: json: unknown field \"bogus\""},
    {"{\"name\":\"S\"}x",
     "10025 invalid JSON: invalid character 'x' looking for beginning of value at offset 13"},
    {"{\"name\":\"S\",\"max_msgs\":1.5}",
     "10025 invalid JSON: json: cannot unmarshal number 1.5 into Go struct field "
     "StreamConfigRequest.StreamConfig.max_msgs of type int64"},
    {"{\"name\":\"S\",\"max_msgs\":\"1\"}",
     "10025 invalid JSON: json: cannot unmarshal string into Go struct field "
     "StreamConfigRequest.StreamConfig.max_msgs of type int64"},
    {"{\"name\":\"S\",\"max_msgs\":99999999999999999999}",
     "10025 invalid JSON: json: cannot unmarshal number 99999999999999999999 into Go struct field "
     "StreamConfigRequest.StreamConfig.max_msgs of type int64"},
    {"{\"name\":\"S\",\"max_msg_size\":3000000000}",
     "10025 invalid JSON: json: cannot unmarshal number 3000000000 into Go struct field "
     "StreamConfigRequest.StreamConfig.max_msg_size of type int32"},
    {"{\"name\":\"S\",\"first_seq\":-1}",
     "10025 invalid JSON: json: cannot unmarshal number -1 into Go struct field "
     "StreamConfigRequest.StreamConfig.first_seq of type uint64"},
    {"{\"name\":\"S\",\"max_age\":\"1h\"}",
     "10025 invalid JSON: json: cannot unmarshal string into Go struct field "
     "StreamConfigRequest.StreamConfig.max_age of type time.Duration"},
    {"{\"name\":\"S\",\"subjects\":\"a\"}",
     "10025 invalid JSON: json: cannot unmarshal string into Go struct field "
     "StreamConfigRequest.StreamConfig.subjects of type []string"},
    {"{\"name\":\"S\",\"subjects\":[1]}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "StreamConfigRequest.StreamConfig.subjects of type string"},
    {"{\"name\":\"S\",\"subjects\":[\"a\",null]}", "10052 invalid subject"},
    {"{\"name\":\"S\",\"no_ack\":1}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "StreamConfigRequest.StreamConfig.no_ack of type bool"},
    {"{\"name\":\"S\",\"retention\":\"x\"}", "10025 invalid JSON: can not unmarshal \"\\\"x\\\"\""},
    {"{\"name\":\"S\",\"retention\":null}", "10025 invalid JSON: can not unmarshal \"null\""},
    {"{\"name\":\"S\",\"retention\":{\"a\":1}}",
     "10025 invalid JSON: can not unmarshal \"{\\\"a\\\":1}\""},
    {"{\"name\":\"S\",\"discard\":\"x\"}", "10025 invalid JSON: can not unmarshal \"\\\"x\\\"\""},
    {"{\"name\":\"S\",\"storage\":\"x\"}", "10025 invalid JSON: can not unmarshal \"\\\"x\\\"\""},
    {"{\"name\":\"S\",\"compression\":\"x\"}", "10025 invalid JSON: unknown compression algorithm"},
    {"{\"name\":\"S\",\"compression\":1}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "StreamConfigRequest.StreamConfig.compression of type string"},
    {"{\"name\":\"S\",\"compression\":null}", "10025 invalid JSON: unknown compression algorithm"},
    {"{\"name\":\"S\",\"persist_mode\":\"x\"}",
     "10025 invalid JSON: can not unmarshal \"\\\"x\\\"\""},
    {"{\"name\":\"S\",\"placement\":1}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "StreamConfigRequest.StreamConfig.placement of type server.Placement"},
    {"{\"name\":\"S\",\"placement\":{\"cluster\":1}}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "Placement.StreamConfig.placement.cluster of type string"},
    {"{\"name\":\"S\",\"placement\":{\"bogus\":1}}",
     "10025 invalid JSON: json: unknown field \"bogus\""},
    {"{\"name\":\"S\",\"consumer_limits\":1}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "StreamConfigRequest.StreamConfig.consumer_limits of type server.StreamConsumerLimits"},
    {"{\"name\":\"S\",\"consumer_limits\":{\"max_ack_pending\":\"a\"}}",
     "10025 invalid JSON: json: cannot unmarshal string into Go struct field "
     "StreamConsumerLimits.StreamConfig.consumer_limits.max_ack_pending of type int"},
    {"{\"name\":\"S\",\"metadata\":{\"a\":1}}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "StreamConfigRequest.StreamConfig.metadata of type string"},
    {"{\"name\":\"S\",\"metadata\":1}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "StreamConfigRequest.StreamConfig.metadata of type map[string]string"},
    {"{\"name\":\"S\",\"subject_transform\":1}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "StreamConfigRequest.StreamConfig.subject_transform of type server.SubjectTransformConfig"},
    {"{\"name\":\"S\",\"subject_transform\":{\"src\":1}}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "SubjectTransformConfig.StreamConfig.subject_transform.src of type string"},
    {"{\"name\":\"S\",\"bogus\":1,\"retention\":\"x\"}",
     "10025 invalid JSON: can not unmarshal \"\\\"x\\\"\""},
    {"{\"name\":\"S\",\"retention\":\"x\",\"bogus\":1}",
     "10025 invalid JSON: can not unmarshal \"\\\"x\\\"\""},
    {"{\"name\":\"S\",\"bogus\":1,\"max_msgs\":\"x\"}",
     "10025 invalid JSON: json: unknown field \"bogus\""},
    {"{\"name\":\"S\",\"pedantic\":1}", "10025 invalid JSON: json: cannot unmarshal number into Go "
                                        "struct field StreamConfigRequest.pedantic of type bool"},
    {"{\"name\":\"S\",\"max_age\":99999999}", "10052 max age needs to be >= 100ms"},
    {"{\"name\":\"S\",\"max_age\":-1}", "10052 max age can not be negative"},
    {"{\"name\":\"S\",\"max_age\":1000000000,\"duplicate_window\":2000000000}",
     "10052 duplicates window can not be larger then max age"},
    {"{\"name\":\"S\",\"duplicate_window\":-1}", "10052 duplicates window can not be negative"},
    {"{\"name\":\"S\",\"duplicate_window\":5}", "10052 duplicates window needs to be >= 100ms"},
    {"{\"name\":\"S\",\"subjects\":[\"a..b\"]}", "10052 invalid subject"},
    {"{\"name\":\"S\",\"subjects\":[\"\"]}", "10052 invalid subject"},
    {"{\"name\":\"S\",\"subjects\":[\">\"]}",
     "10052 capturing all subjects requires no-ack to be true"},
    {"{\"name\":\"S\",\"subjects\":[\"$JS.API.x\"]}",
     "10052 subjects that overlap with jetstream api require no-ack to be true"},
    {"{\"name\":\"S\",\"subjects\":[\"$SYS.x\"]}",
     "10052 subjects that overlap with system api require no-ack to be true"},
    {"{\"name\":\"S\",\"subjects\":[\"*.x\"]}",
     "10052 subjects that overlap with jetstream api require no-ack to be true"},
    {"{\"name\":\"S\",\"subjects\":[\"a.*\",\"b\",\"a.b\"]}",
     "10052 subject \"a.*\" overlaps with \"a.b\""},
    {"{\"name\":\"S\",\"subjects\":[\"a\",\"a\"]}", "10052 subject \"a\" overlaps with \"a\""},
    {"{\"name\":\"S\",\"sealed\":true}", "10052 stream configuration for create can not be sealed"},
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"O\"},\"first_seq\":5}",
     "10143 stream mirrors can not have first sequence configured"},
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"O\"},\"subjects\":[\"a\"]}",
     "10034 stream mirrors can not contain subjects"},
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"O\"},\"sources\":[{\"name\":\"X\"}]}",
     "10031 stream mirrors can not also contain other sources"},
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"O\"},\"allow_atomic\":true}",
     "10198 stream mirrors can not also use atomic publishing"},
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"O\"},\"allow_batched\":true}",
     "10209 stream mirrors can not also use batch publishing"},
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"O\",\"filter_subject\":\"a\",\"subject_transforms\":[{"
     "\"src\":\"a\",\"dest\":\"b\"}]}}",
     "10150 mirror with multiple subject transforms cannot also have a single subject filter"},
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"O\",\"subject_transforms\":[{\"src\":\"a..b\"}]}}",
     "10151 mirror transform source: invalid subject a..b"},
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"O\",\"filter_subject\":\"a..b\"}}",
     "10151 mirror transform source: invalid subject a..b"},
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"O\",\"subject_transforms\":[{\"src\":\"a.*\",\"dest\":"
     "\"$2\"}]}}",
     "10154 mirror transform: invalid mapping destination: wildcard index out of range in $2: [2]"},
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"O\",\"subject_transforms\":[{\"src\":\"a\",\"dest\":"
     "\"b\"},{\"src\":\"a\",\"dest\":\"b\"}]}}",
     "10152 mirror subject filters can not overlap"},
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"a.b\"}}", "10142 mirrored stream name is invalid"},
    {"{\"name\":\"S\",\"mirror\":{}}", "10142 mirrored stream name is invalid"},
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"O\"},\"subject_delete_marker_ttl\":1000000000}",
     "10052 subject delete markers forbidden on mirrors"},
    {"{\"name\":\"S\",\"mirror\":\"O\"}",
     "10025 invalid JSON: json: cannot unmarshal string into Go struct field "
     "StreamConfigRequest.StreamConfig.mirror of type server.StreamSource"},
    {"{\"name\":\"S\",\"mirror\":{\"nam\":\"O\"}}",
     "10025 invalid JSON: json: unknown field \"nam\""},
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"O\",\"opt_start_seq\":\"x\"}}",
     "10025 invalid JSON: json: cannot unmarshal string into Go struct field "
     "StreamSource.StreamConfig.mirror.opt_start_seq of type uint64"},
    {"{\"name\":\"S\",\"sources\":[{\"name\":5}]}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "StreamSource.StreamConfig.sources.name of type string"},
    {"{\"name\":\"S\",\"sources\":[5]}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "StreamConfigRequest.StreamConfig.sources of type server.StreamSource"},
    {"{\"name\":\"S\",\"sources\":{}}",
     "10025 invalid JSON: json: cannot unmarshal object into Go struct field "
     "StreamConfigRequest.StreamConfig.sources of type []*server.StreamSource"},
    {"{\"name\":\"S\",\"sources\":[{\"name\":\"O\",\"subject_transforms\":[{\"src\":5}]}]}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "SubjectTransformConfig.StreamConfig.sources.subject_transforms.src of type string"},
    {"{\"name\":\"S\",\"sources\":[{\"name\":\"O\",\"subject_transforms\":5}]}",
     "10025 invalid JSON: json: cannot unmarshal number into Go struct field "
     "StreamSource.StreamConfig.sources.subject_transforms of type "
     "[]server.SubjectTransformConfig"},
    {"{\"name\":\"S\",\"sources\":[{\"name\":\"O\",\"opt_start_time\":5}]}",
     "10025 invalid JSON: Time.UnmarshalJSON: input is not a JSON string"},
    {"{\"name\":\"S\",\"sources\":[{\"name\":\"O\"},{\"name\":\"O\"}]}",
     "10140 duplicate source configuration detected"},
    {"{\"name\":\"S\",\"sources\":[{\"name\":\"O\"},{\"name\":\"O\",\"filter_subject\":\">\"}]}",
     "10140 duplicate source configuration detected"},
    {"{\"name\":\"S\",\"sources\":[{\"name\":\"a.b\"}]}", "10141 sourced stream name is invalid"},
    {"{\"name\":\"S\",\"sources\":[null]}", "10141 sourced stream name is invalid"},
    {"{\"name\":\"S\",\"sources\":[{\"name\":\"O\",\"subject_transforms\":[{\"src\":\"a\",\"dest\":"
     "\"b\"},{\"src\":\"a\",\"dest\":\"b\"}]}]}",
     "10147 source filters can not overlap"},
    {"{\"name\":\"S\",\"sources\":[{\"name\":\"O\",\"subject_transforms\":[{\"src\":\"a.*\","
     "\"dest\":\"$2\"}]}]}",
     "10146 source transform: invalid mapping destination: wildcard index out of range in $2: [2]"},
    {"{\"name\":\"S\",\"sources\":[{\"name\":\"O\",\"subject_transforms\":[{\"src\":\"a..b\"}]}]}",
     "10145 source transform source: invalid subject a..b"},
    {"{\"name\":\"S\",\"sources\":[{\"name\":\"O\",\"subject_transforms\":[{\"src\":\"a.>\"},{"
     "\"src\":\"a.*\"}]}]}",
     "10147 source filters can not overlap"},
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"O\",\"subject_transforms\":[{\"src\":\"a.>\"},{"
     "\"src\":\"a.*\"}]}}",
     "10152 mirror subject filters can not overlap"},
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"O\",\"consumer\":{\"name\":\"x\"}}}",
     "10213 stream mirror consumer config is invalid"},
    {"{\"name\":\"S\",\"sources\":[{\"name\":\"O\",\"consumer\":{\"name\":\"x\"}}]}",
     "10215 stream source consumer config is invalid"},
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"O\"},\"duplicate_window\":5}",
     "10052 duplicates window needs to be >= 100ms"},
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"O\",\"external\":{\"api\":\"$JS.API\"}}}",
     "10021 stream external api prefix $JS.API must not overlap with $JS.API"},
    {"{\"name\":\"S\",\"sources\":[{\"name\":\"O\",\"external\":{\"deliver\":\"x.*\"}}]}",
     "10024 stream external delivery prefix x.* must not contain wildcards"},
    {"{\"name\":\"S\",\"mirror_direct\":true}",
     "10052 stream has no mirror but does have mirror direct"},
    {"{\"name\":\"S\",\"deny_purge\":true,\"allow_rollup_hdrs\":true}",
     "10052 roll-ups require the purge permission"},
    {"{\"name\":\"S\",\"discard_new_per_subject\":true}",
     "10052 discard new per subject requires discard new policy to be set"},
    {"{\"name\":\"S\",\"discard\":\"new\",\"discard_new_per_subject\":true}",
     "10052 discard new per subject requires max msgs per subject > 0"},
    {"{\"name\":\"S\",\"subject_delete_marker_ttl\":1}",
     "10052 subject delete marker TTL must be at least 1 second"},
    {"{\"name\":\"S\",\"subject_delete_marker_ttl\":-1}",
     "10052 subject delete marker TTL must not be negative"},
    {"{\"name\":\"S\",\"num_replicas\":2}",
     "10074 replicas > 1 not supported in non-clustered mode"},
    {"{\"name\":\"S\",\"num_replicas\":6}", "10052 maximum replicas is 5"},
    {"{\"name\":\"S\",\"num_replicas\":-1}", "10133 replicas count cannot be negative"},
    {"{\"name\":\"S\",\"placement\":{\"preferred\":\"x\"}}",
     "10052 preferred server not permitted in placement"},
    {"{\"name\":\"S\",\"subject_transform\":{\"src\":\"\",\"dest\":\"x\"}}",
     "10156 stream transform: invalid subject"},
    {"{\"name\":\"S\",\"subject_transform\":{\"src\":\"a..*\",\"dest\":\"b\"}}",
     "10155 stream transform source: invalid subject a..*"},
    {"{\"name\":\"S\",\"subject_transform\":{\"src\":\"a.*\",\"dest\":\"b.*\"}}",
     "10156 stream transform: invalid subject"},
    {"{\"name\":\"S\",\"subject_transform\":{\"src\":\"a.>\",\"dest\":\"b\"}}",
     "10156 stream transform: invalid subject"},
    {"{\"name\":\"S\",\"pedantic\":true,\"max_msgs\":-2}",
     "10157 pedantic mode: max_msgs must be set to -1"},
    {"{\"name\":\"S\",\"pedantic\":true,\"max_age\":1000000000}",
     "10157 pedantic mode: duplicate window cannot be bigger than max age"},
    {"{\"name\":\"S\",\"pedantic\":true,\"subject_delete_marker_ttl\":2000000000}",
     "10052 subject delete marker cannot be set if message TTLs are disabled"},
    {"{\"name\":\"S\",\"subject_transform\":{\"src\":\"a.*\",\"dest\":\"b.$2\"}}",
     "10156 stream transform: invalid mapping destination: wildcard index out of range in $2: [2]"},
    {"{\"name\":\"S\",\"subject_transform\":{\"src\":\"a.*\",\"dest\":\"x.$1.{{wildcard(2)}}\"}}",
     "10156 stream transform: invalid mapping destination: wildcard index out of range in "
     "{{wildcard(2)}}: [2]"},
    {"{\"name\":\"S\",\"subject_transform\":{\"src\":\"*.*.>\",\"dest\":\"b.{{partition(3,2,4)}}.>"
     "\"}}",
     "10156 stream transform: invalid mapping destination: wildcard index out of range in "
     "{{partition(3,2,4)}}: [4]"},
    {"{\"name\":\"S\",\"subject_transform\":{\"src\":\"a.*\",\"dest\":\"b.{{partition(x)}}\"}}",
     "10156 stream transform: invalid mapping destination: function argument is invalid or in the "
     "wrong format in {{partition(x)}}"},
    {"{\"name\":\"S\",\"subject_transform\":{\"src\":\"a.*\",\"dest\":\"b.{{split(1)}}\"}}",
     "10156 stream transform: invalid mapping destination: not enough arguments passed to the "
     "function in {{split(1)}}"},
    {"{\"name\":\"S\",\"subject_transform\":{\"src\":\"a\",\"dest\":\".b\"}}",
     "10156 stream transform: invalid mapping destination: invalid transform"},
    {"{\"name\":\"S\",\"subject_transform\":{\"src\":\"a\",\"dest\":\"{{account-hash()}}\"}}",
     "10156 stream transform: invalid mapping destination: function is not available in this "
     "context in {{account-hash()}}"},
    {"{\"name\":\"S\",\"subject_transform\":{\"src\":\"a.*\",\"dest\":\"b.{{foo(1)}}\"}}",
     "10156 stream transform: invalid mapping destination: unknown function in {{foo(1)}}"},
    {"{\"name\":\"S\",\"subject_transform\":{\"src\":\"a.*\",\"dest\":\"b.{{wildcard(1,2)}}\"}}",
     "10156 stream transform: invalid mapping destination: too many arguments passed to the "
     "function in {{wildcard(1,2)}}"},
};

/* Bodies of STREAM.CREATE.S and the configurations in the responses. */
static const struct {
    const char *body;
    const char *config;
} accepted[] = {
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"O\"}}",
     "{\"name\":\"S\",\"retention\":\"limits\",\"max_consumers\":-1,\"max_msgs\":-1,\"max_bytes\":-"
     "1,\"max_age\":0,\"max_msgs_per_subject\":-1,\"max_msg_size\":-1,\"discard\":\"old\","
     "\"storage\":\"file\",\"num_replicas\":1,\"mirror\":{\"name\":\"O\"},\"compression\":\"none\","
     "\"allow_direct\":false,\"mirror_direct\":false,\"sealed\":false,\"deny_delete\":false,\"deny_"
     "purge\":false,\"allow_rollup_hdrs\":false,\"consumer_limits\":{},\"allow_msg_ttl\":false,"
     "\"metadata\":{\"_nats.level\":\"5\",\"_nats.req.level\":\"0\",\"_nats.ver\":\"2.15.1\"}}"},
    {"{\"name\":\"S\",\"sources\":[{\"name\":\"O\",\"opt_start_seq\":5,\"filter_subject\":\"x.y\"}]"
     "}",
     "{\"name\":\"S\",\"retention\":\"limits\",\"max_consumers\":-1,\"max_msgs\":-1,\"max_bytes\":-"
     "1,\"max_age\":0,\"max_msgs_per_subject\":-1,\"max_msg_size\":-1,\"discard\":\"old\","
     "\"storage\":\"file\",\"num_replicas\":1,\"sources\":[{\"name\":\"O\",\"opt_start_seq\":5,"
     "\"filter_subject\":\"x.y\"}],\"compression\":\"none\",\"allow_direct\":false,\"mirror_"
     "direct\":false,\"sealed\":false,\"deny_delete\":false,\"deny_purge\":false,\"allow_rollup_"
     "hdrs\":false,\"consumer_limits\":{},\"allow_msg_ttl\":false,\"metadata\":{\"_nats.level\":"
     "\"5\",\"_nats.req.level\":\"0\",\"_nats.ver\":\"2.15.1\"}}"},
    {"{\"name\":\"S\",\"sources\":[{\"name\":\"O\",\"opt_start_time\":\"2020-01-02T03:04:05.6Z\","
     "\"subject_transforms\":[{\"src\":\"a\",\"dest\":\"b\"},{\"src\":\"c\",\"dest\":\"\"}]}],"
     "\"duplicate_window\":1000000000}",
     "{\"name\":\"S\",\"retention\":\"limits\",\"max_consumers\":-1,\"max_msgs\":-1,\"max_bytes\":-"
     "1,\"max_age\":0,\"max_msgs_per_subject\":-1,\"max_msg_size\":-1,\"discard\":\"old\","
     "\"storage\":\"file\",\"num_replicas\":1,\"duplicate_window\":1000000000,\"sources\":[{"
     "\"name\":\"O\",\"opt_start_time\":\"2020-01-02T03:04:05.6Z\",\"subject_transforms\":[{"
     "\"src\":\"a\",\"dest\":\"b\"},{\"src\":\"c\",\"dest\":\"\"}]}],\"compression\":\"none\","
     "\"allow_direct\":false,\"mirror_direct\":false,\"sealed\":false,\"deny_delete\":false,\"deny_"
     "purge\":false,\"allow_rollup_hdrs\":false,\"consumer_limits\":{},\"allow_msg_ttl\":false,"
     "\"metadata\":{\"_nats.level\":\"5\",\"_nats.req.level\":\"0\",\"_nats.ver\":\"2.15.1\"}}"},
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"O\"},\"duplicate_window\":1000000000}",
     "{\"name\":\"S\",\"retention\":\"limits\",\"max_consumers\":-1,\"max_msgs\":-1,\"max_bytes\":-"
     "1,\"max_age\":0,\"max_msgs_per_subject\":-1,\"max_msg_size\":-1,\"discard\":\"old\","
     "\"storage\":\"file\",\"num_replicas\":1,\"duplicate_window\":1000000000,\"mirror\":{\"name\":"
     "\"O\"},\"compression\":\"none\",\"allow_direct\":false,\"mirror_direct\":false,\"sealed\":"
     "false,\"deny_delete\":false,\"deny_purge\":false,\"allow_rollup_hdrs\":false,\"consumer_"
     "limits\":{},\"allow_msg_ttl\":false,\"metadata\":{\"_nats.level\":\"5\",\"_nats.req.level\":"
     "\"0\",\"_nats.ver\":\"2.15.1\"}}"},
    {"{\"name\":\"S\",\"mirror\":{\"name\":\"O\"},\"max_age\":1000000000}",
     "{\"name\":\"S\",\"retention\":\"limits\",\"max_consumers\":-1,\"max_msgs\":-1,\"max_bytes\":-"
     "1,\"max_age\":1000000000,\"max_msgs_per_subject\":-1,\"max_msg_size\":-1,\"discard\":\"old\","
     "\"storage\":\"file\",\"num_replicas\":1,\"mirror\":{\"name\":\"O\"},\"compression\":\"none\","
     "\"allow_direct\":false,\"mirror_direct\":false,\"sealed\":false,\"deny_delete\":false,\"deny_"
     "purge\":false,\"allow_rollup_hdrs\":false,\"consumer_limits\":{},\"allow_msg_ttl\":false,"
     "\"metadata\":{\"_nats.level\":\"5\",\"_nats.req.level\":\"0\",\"_nats.ver\":\"2.15.1\"}}"},
    {"{\"name\":\"S\"}",
     "{\"name\":\"S\",\"subjects\":[\"S\"],\"retention\":\"limits\",\"max_consumers\":-1,\"max_"
     "msgs\":-1,\"max_bytes\":-1,\"max_age\":0,\"max_msgs_per_subject\":-1,\"max_msg_size\":-1,"
     "\"discard\":\"old\",\"storage\":\"file\",\"num_replicas\":1,\"duplicate_window\":"
     "120000000000,\"compression\":\"none\",\"allow_direct\":false,\"mirror_direct\":false,"
     "\"sealed\":false,\"deny_delete\":false,\"deny_purge\":false,\"allow_rollup_hdrs\":false,"
     "\"consumer_limits\":{},\"allow_msg_ttl\":false,\"metadata\":{\"_nats.level\":\"5\",\"_nats."
     "req.level\":\"0\",\"_nats.ver\":\"2.15.1\"}}"},
    {"{\"name\":\"S\",\"subjects\":[\"a.*\",\"b.>\"],\"description\":\"x<y\",\"max_msgs\":-5,\"max_"
     "consumers\":3,\"max_bytes\":1000,\"retention\":\"interest\",\"storage\":\"memory\","
     "\"compression\":\"s2\",\"first_seq\":100,\"no_ack\":true,\"max_msg_size\":7,\"allow_direct\":"
     "true}",
     "{\"name\":\"S\",\"description\":\"x\\u003cy\",\"subjects\":[\"a.*\",\"b.\\u003e\"],"
     "\"retention\":\"interest\",\"max_consumers\":3,\"max_msgs\":-1,\"max_bytes\":1000,\"max_"
     "age\":0,\"max_msgs_per_subject\":-1,\"max_msg_size\":7,\"discard\":\"old\",\"storage\":"
     "\"memory\",\"num_replicas\":1,\"no_ack\":true,\"duplicate_window\":120000000000,"
     "\"compression\":\"s2\",\"first_seq\":100,\"allow_direct\":true,\"mirror_direct\":false,"
     "\"sealed\":false,\"deny_delete\":false,\"deny_purge\":false,\"allow_rollup_hdrs\":false,"
     "\"consumer_limits\":{},\"allow_msg_ttl\":false,\"metadata\":{\"_nats.level\":\"5\",\"_nats."
     "req.level\":\"0\",\"_nats.ver\":\"2.15.1\"}}"},
    {"{\"name\":\"S\",\"max_age\":1000000000,\"discard\":\"New\",\"max_msgs_per_subject\":2,"
     "\"discard_new_per_subject\":true,\"deny_delete\":true,\"retention\":\"workqueue\"}",
     "{\"name\":\"S\",\"subjects\":[\"S\"],\"retention\":\"workqueue\",\"max_consumers\":-1,\"max_"
     "msgs\":-1,\"max_bytes\":-1,\"max_age\":1000000000,\"max_msgs_per_subject\":2,\"max_msg_"
     "size\":-1,\"discard\":\"new\",\"storage\":\"file\",\"num_replicas\":1,\"duplicate_window\":"
     "1000000000,\"compression\":\"none\",\"allow_direct\":false,\"mirror_direct\":false,\"discard_"
     "new_per_subject\":true,\"sealed\":false,\"deny_delete\":true,\"deny_purge\":false,\"allow_"
     "rollup_hdrs\":false,\"consumer_limits\":{},\"allow_msg_ttl\":false,\"metadata\":{\"_nats."
     "level\":\"5\",\"_nats.req.level\":\"0\",\"_nats.ver\":\"2.15.1\"}}"},
    {"{\"name\":\"S\",\"subject_delete_marker_ttl\":2000000000,\"deny_purge\":true,\"consumer_"
     "limits\":{\"inactive_threshold\":5,\"max_ack_pending\":7}}",
     "{\"name\":\"S\",\"subjects\":[\"S\"],\"retention\":\"limits\",\"max_consumers\":-1,\"max_"
     "msgs\":-1,\"max_bytes\":-1,\"max_age\":0,\"max_msgs_per_subject\":-1,\"max_msg_size\":-1,"
     "\"discard\":\"old\",\"storage\":\"file\",\"num_replicas\":1,\"duplicate_window\":"
     "120000000000,\"compression\":\"none\",\"allow_direct\":false,\"mirror_direct\":false,"
     "\"sealed\":false,\"deny_delete\":false,\"deny_purge\":false,\"allow_rollup_hdrs\":true,"
     "\"consumer_limits\":{\"inactive_threshold\":5,\"max_ack_pending\":7},\"allow_msg_ttl\":true,"
     "\"subject_delete_marker_ttl\":2000000000,\"metadata\":{\"_nats.level\":\"5\",\"_nats.req."
     "level\":\"1\",\"_nats.ver\":\"2.15.1\"}}"},
    {"{\"name\":\"S\",\"placement\":{\"cluster\":\"c\",\"tags\":[\"a\",\"b\"]},\"metadata\":{\"b\":"
     "\"2\",\"a\":\"1\",\"_nats.ver\":\"x\",\"_nats.req.level\":\"9\",\"_nats.foo\":\"y\",\"Z\":"
     "\"\\u00e9\",\"a\":\"3\"}}",
     "{\"name\":\"S\",\"subjects\":[\"S\"],\"retention\":\"limits\",\"max_consumers\":-1,\"max_"
     "msgs\":-1,\"max_bytes\":-1,\"max_age\":0,\"max_msgs_per_subject\":-1,\"max_msg_size\":-1,"
     "\"discard\":\"old\",\"storage\":\"file\",\"num_replicas\":1,\"duplicate_window\":"
     "120000000000,\"placement\":{\"cluster\":\"c\",\"tags\":[\"a\",\"b\"]},\"compression\":"
     "\"none\",\"allow_direct\":false,\"mirror_direct\":false,\"sealed\":false,\"deny_delete\":"
     "false,\"deny_purge\":false,\"allow_rollup_hdrs\":false,\"consumer_limits\":{},\"allow_msg_"
     "ttl\":false,\"metadata\":{\"Z\":\"\303\251\",\"_nats.foo\":\"y\",\"_nats.level\":\"5\",\"_"
     "nats.req.level\":\"0\",\"_nats.ver\":\"2.15.1\",\"a\":\"3\",\"b\":\"2\"}}"},
    {"{\"name\":\"S\",\"subjects\":[\"a.*\"],\"subject_transform\":{\"src\":\"a.*\",\"dest\":\"b.$"
     "1\"},\"mirror\":null,\"sources\":[],\"republish\":null,\"allow_atomic\":false,\"persist_"
     "mode\":\"default\"}",
     "{\"name\":\"S\",\"subjects\":[\"a.*\"],\"retention\":\"limits\",\"max_consumers\":-1,\"max_"
     "msgs\":-1,\"max_bytes\":-1,\"max_age\":0,\"max_msgs_per_subject\":-1,\"max_msg_size\":-1,"
     "\"discard\":\"old\",\"storage\":\"file\",\"num_replicas\":1,\"duplicate_window\":"
     "120000000000,\"compression\":\"none\",\"subject_transform\":{\"src\":\"a.*\",\"dest\":\"b.$"
     "1\"},\"allow_direct\":false,\"mirror_direct\":false,\"sealed\":false,\"deny_delete\":false,"
     "\"deny_purge\":false,\"allow_rollup_hdrs\":false,\"consumer_limits\":{},\"allow_msg_ttl\":"
     "false,\"metadata\":{\"_nats.level\":\"5\",\"_nats.req.level\":\"0\",\"_nats.ver\":\"2.15.1\"}"
     "}"},
};

/* Bodies of STREAM.CREATE.S and a following STREAM.UPDATE.S, with the error (NULL: accepted). */
static const struct {
    const char *before;
    const char *after;
    const char *description;
} changes[] = {
    {"{\"name\":\"S\",\"no_ack\":false}", "{\"name\":\"S\",\"storage\":\"memory\"}",
     "10052 stream configuration update can not change storage type"},
    {"{\"name\":\"S\",\"no_ack\":false}", "{\"name\":\"S\",\"retention\":\"workqueue\"}",
     "10052 stream configuration update can not change retention policy to/from workqueue"},
    {"{\"name\":\"S\",\"retention\":\"workqueue\"}", "{\"name\":\"S\",\"no_ack\":false}",
     "10052 stream configuration update can not change retention policy to/from workqueue"},
    {"{\"name\":\"S\",\"no_ack\":false}", "{\"name\":\"S\",\"retention\":\"interest\"}", NULL},
    {"{\"name\":\"S\",\"deny_delete\":true}", "{\"name\":\"S\",\"no_ack\":false}",
     "10052 stream configuration update can not cancel deny message deletes"},
    {"{\"name\":\"S\",\"deny_purge\":true}", "{\"name\":\"S\",\"no_ack\":false}",
     "10052 stream configuration update can not cancel deny purge"},
    {"{\"name\":\"S\",\"allow_msg_ttl\":true}", "{\"name\":\"S\",\"no_ack\":false}",
     "10052 message TTL status can not be disabled"},
    {"{\"name\":\"S\",\"no_ack\":false}",
     "{\"name\":\"S\",\"allow_msg_ttl\":true,\"max_msgs\":5,\"subjects\":[\"x\"],\"first_seq\":7}",
     NULL},
    {"{\"name\":\"S\",\"no_ack\":false}", "{\"name\":\"S\",\"num_replicas\":3}",
     "10074 replicas > 1 not supported in non-clustered mode"},
    {"{\"name\":\"S\",\"no_ack\":false}", "{\"name\":\"T\",\"num_replicas\":3}",
     "10056 stream name in subject does not match request"},
    {"{\"name\":\"S\",\"no_ack\":false}", "{\"name\":\"S\",\"discard_new_per_subject\":true}",
     "10052 discard new per subject requires discard new policy to be set"},
    {"{\"name\":\"S\",\"no_ack\":false}", "{\"name\":\"S\",\"sealed\":true}", NULL},
};

static struct jetstream_stream_config *make(const char *body, enum jetstream_stream_action action,
                                            struct jetstream_api_error *api_error)
{
    return jetstream_stream_config_read(slice_text(body), slice_text("S"), action, &no_limits,
                                        api_error);
}

/* Writes the error as "10025 invalid JSON: ..."; `json` is cleared first. */
static void write_error(const struct jetstream_api_error *api_error, struct text *json, char *out,
                        size_t size)
{
    static const char before[] = "\"err_code\":";
    static const char between[] = ",\"description\":\"";
    text_clear(json);
    jetstream_api_error_write(JSON_WRITER(json, JSON_GO), NULL, api_error);
    const char *at = strstr(json->data, before);
    assert_non_null(at);
    char *description = NULL;
    unsigned long number = strtoul(at + strlen(before), &description, 10);
    assert_memory_equal(description, between, strlen(between));
    description += strlen(between);
    (void)snprintf(out, size, "%lu %.*s", number, (int)(json->data + json->size - 2 - description),
                   description);
}

static void expect_error(const char *body, const struct jetstream_api_error *api_error,
                         const char *wanted)
{
    char description[1024];
    char escaped[1024];
    struct text json;
    text_init(&json);
    write_error(api_error, &json, description, sizeof(description));
    /* Escape the expected description as JSON. */
    text_clear(&json);
    json_quote(&json, slice_text(wanted), JSON_GO);
    (void)snprintf(escaped, sizeof(escaped), "%.*s", (int)json.size - 2, json.data + 1);
    if (strcmp(description, escaped) != 0)
        fail_msg("%s: %s, not %s", body, description, escaped);
    text_deinit(&json);
}

static void refuses_as_nats_server_does(void **state)
{
    for (size_t i = 0; i < COUNT_OF(refused); i++) {
        struct jetstream_api_error api_error = {0};
        struct jetstream_stream_config *config =
            make(refused[i].body, JETSTREAM_STREAM_CREATE, &api_error);
        if (config)
            fail_msg("%s: accepted", refused[i].body);
        expect_error(refused[i].body, &api_error, refused[i].description);
    }
}

static void completes_as_nats_server_does(void **state)
{
    struct text text;
    text_init(&text);
    for (size_t i = 0; i < COUNT_OF(accepted); i++) {
        struct jetstream_api_error api_error;
        struct jetstream_stream_config *config =
            make(accepted[i].body, JETSTREAM_STREAM_CREATE, &api_error);
        assert_non_null(config);
        text_clear(&text);
        jetstream_stream_config_write(config, JETSTREAM_METADATA_FULL, &text);
        assert_string_equal(text.data, accepted[i].config);
        /* The stored form must produce the same output. */
        text_clear(&text);
        jetstream_stream_config_write(config, JETSTREAM_METADATA_OWN, &text);
        struct jetstream_stream_config *again = jetstream_stream_config_restore(text_slice(&text));
        assert_non_null(again);
        assert_true(jetstream_stream_config_equal(config, again));
        jetstream_stream_config_free(config);
        text_clear(&text);
        jetstream_stream_config_write(again, JETSTREAM_METADATA_FULL, &text);
        assert_string_equal(text.data, accepted[i].config);
        jetstream_stream_config_free(again);
    }
    text_deinit(&text);
}

static void changes_as_nats_server_does(void **state)
{
    for (size_t i = 0; i < COUNT_OF(changes); i++) {
        struct jetstream_api_error api_error = {0};
        struct jetstream_stream_config *before =
            make(changes[i].before, JETSTREAM_STREAM_CREATE, &api_error);
        struct jetstream_stream_config *after =
            make(changes[i].after, JETSTREAM_STREAM_UPDATE, &api_error);
        assert_non_null(before);
        bool is_done = after && jetstream_stream_config_may_change(before, after, &api_error);
        if (is_done != !changes[i].description)
            fail_msg("%s: %s", changes[i].after, is_done ? "done" : api_error.description);
        if (changes[i].description)
            expect_error(changes[i].after, &api_error, changes[i].description);
        jetstream_stream_config_free(before);
        jetstream_stream_config_free(after);
    }
}

/* nats-server applies the same settings to a sealed stream. */
static void sealing_forbids_changes(void **state)
{
    struct jetstream_api_error api_error;
    struct jetstream_stream_config *before =
        make("{\"name\":\"S\",\"max_age\":1000000000}", JETSTREAM_STREAM_CREATE, &api_error);
    struct jetstream_stream_config *after =
        make("{\"name\":\"S\",\"sealed\":true,\"max_age\":1000000000,\"allow_rollup_hdrs\":true}",
             JETSTREAM_STREAM_UPDATE, &api_error);
    assert_true(before && after && !jetstream_stream_config_equal(before, after));
    assert_true(jetstream_stream_config_may_change(before, after, &api_error));
    assert_true(after->deny_delete && after->deny_purge && !after->allow_rollup);
    assert_int_equal(after->max_age_ns, 0);
    assert_int_equal(after->discard, JETSTREAM_DISCARD_NEW);
    assert_false(jetstream_stream_config_may_change(after, before, &api_error));
    jetstream_stream_config_free(before);
    jetstream_stream_config_free(after);
}

static void sequences_have_an_end(void **state)
{
    struct jetstream_api_error api_error = {0};
    assert_null(make("{\"name\":\"S\",\"first_seq\":9223372036854775807}", JETSTREAM_STREAM_CREATE,
                     &api_error));
    assert_string_equal(api_error.description, "first_seq must not exceed 9223372036854775806");
}

/* The cost of a transform is the product of both lengths. */
static void limits_the_size_of_transforms(void **state)
{
    struct jetstream_api_error api_error;
    struct text body;
    text_init(&body);
    text_add_text(&body, "{\"name\":\"S\",\"subject_transform\":{\"src\":\"*");
    for (int i = 0; i < 100000; i++)
        text_add_text(&body, ".*");
    text_add_text(&body, "\",\"dest\":\"$1");
    for (int i = 0; i < 100000; i++)
        text_add_text(&body, ".$99999");
    text_add_text(&body, "\"}}");
    assert_null(make(body.data, JETSTREAM_STREAM_CREATE, &api_error));
    assert_string_equal(api_error.description, "stream transform: subject is too long");
    text_deinit(&body);
}

static void limits_the_window(void **state)
{
    const struct jetstream_stream_limits limits = {.duplicate_window_ns = INT64_C(60000000000)};
    struct jetstream_api_error api_error;
    struct jetstream_stream_config *config =
        jetstream_stream_config_read(SLICE_LITERAL("{\"name\":\"S\"}"), SLICE_LITERAL("S"),
                                     JETSTREAM_STREAM_CREATE, &limits, &api_error);
    assert_non_null(config);
    assert_int_equal(config->duplicate_window_ns, limits.duplicate_window_ns);
    jetstream_stream_config_free(config);
    config = jetstream_stream_config_read(
        SLICE_LITERAL("{\"name\":\"S\",\"duplicate_window\":61000000000}"), SLICE_LITERAL("S"),
        JETSTREAM_STREAM_CREATE, &limits, &api_error);
    assert_null(config);
    assert_string_equal(api_error.description,
                        "duplicates window can not be larger then server limit of 1m0s");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(refuses_as_nats_server_does),
        cmocka_unit_test(completes_as_nats_server_does),
        cmocka_unit_test(changes_as_nats_server_does),
        cmocka_unit_test(sealing_forbids_changes),
        cmocka_unit_test(sequences_have_an_end),
        cmocka_unit_test(limits_the_window),
        cmocka_unit_test(limits_the_size_of_transforms),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
