// Describes a run-as identity and a consumer in the fields of the audit log.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream/audit.h"

#include "broker/run_as.h"
#include "lib/base/slice_prefix.h"
#include "state/audit/audit.h"

#define IPV4_MAPPED "::ffff:" /* begins an IPv4 address in a run-as identity */

static void event_begin(struct json_writer *w, const char *event, const char *api,
                        const struct jetstream_stream *stream, struct slice run_as)
{
    struct broker_run_as user;
    if (!broker_run_as_parse(run_as, &user))
        user = (struct broker_run_as){.address = SLICE_LITERAL(""), .name = SLICE_LITERAL("")};
    size_t mapped = slice_has_prefix_text(user.address, IPV4_MAPPED) ? strlen(IPV4_MAPPED) : 0;
    audit_begin(w, event, api, user.name);
    if (!slice_equal_text(stream->account->name, SECURITY_ACCOUNT_GLOBAL))
        json_string_nonempty(w, "account", stream->account->name);
    json_string_nonempty(w, "address",
                         slice_make(user.address.data + mapped, user.address.size - mapped));
}

void jetstream_audit_consumer_delete(const struct jetstream_stream *stream, struct slice consumer,
                                     struct slice user)
{
    if (!audit_is_on(stream->js->core))
        return;
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    event_begin(w, "change", "CONSUMER.DELETE", stream, user);
    json_string(w, "stream", stream->config->name);
    json_string(w, "consumer", consumer);
    audit_change(stream->js->core, AUDIT_CONSUMER_DELETE, w);
}

void jetstream_audit_refuse(const struct jetstream_stream *stream, struct slice consumer,
                            struct slice user, enum security_acl_operation operation)
{
    if (!audit_is_on(stream->js->core))
        return;
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    event_begin(w, "refusal", "NATS", stream, user);
    json_text(w, "operation", security_acl_operation_name(operation));
    json_text(w, "resource", "group");
    json_string(w, "name", stream->config->name);
    json_string_nonempty(w, "consumer", consumer);
    audit_refusal(stream->js->core, w);
}
