// Explains the lag of a stream's mirror or sources, for STREAM.WHY.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>
#include <stdio.h>

#include "jetstream/copy/copy.h"
#include "jetstream/copy/source_consumer.h"
#include "jetstream/remote/remote.h"

static bool set(struct jetstream_source_cause *out, const char *code, const char *why,
                const char *fix)
{
    *out = (struct jetstream_source_cause){.code = code, .fix = fix};
    snprintf(out->why, sizeof(out->why), "%.*s", (int)sizeof(out->why) - 1, why);
    return true;
}

/* Returns false unless the destination is what holds the source up. */
static bool explain_destination(const struct jetstream_source *source,
                                struct jetstream_source_cause *out)
{
    if (source->err == ERR_ACCESS)
        return set(out, "denied",
                   "the stream's creator may not read the origin stream or write to this stream",
                   "restore the user's permission, or update the stream as another user");
    if (source->is_full && source->stream->config->sealed)
        return set(out, "destination_full", "this stream is sealed", NULL);
    if (source->is_full)
        return set(out, "destination_full",
                   "this stream has reached a limit, and discards new messages",
                   "consume or purge its messages, or raise the limit");
    if (source->err == ERR_DISK_FULL)
        return set(out, "destination_full", "the disk or the account's storage is full",
                   "free some space, or raise the limit");
    if (source->err == ERR_TOO_LARGE)
        return set(out, "too_large", "the next message is larger than this stream allows",
                   "raise max_msg_size");
    if (source->err == ERR_INVALID)
        return set(out, "not_counter", "the next message is not one of a counter stream",
                   "remove the source");
    return false;
}

/* Returns false unless the origin, or the way to it, is what holds the source up. */
/* The origin may be on another node, which alone knows the end of the damage. */
void jetstream_copy_why_error(const struct jetstream_source *source, struct diag *diag)
{
    struct slice name = source->config->name;
    if (source->err != ERR_CORRUPT) {
        diag_set(diag, "%s", err_text(source->err));
        return;
    }
    diag_set(diag,
             "%.*s has damaged messages at or after offset %" PRIu64 "; restore a backup, or skip "
             "them with: leat topic accept-loss %.*s",
             (int)name.size, (const char *)name.data, MAX(source->next_seq, UINT64_C(1)) - 1,
             (int)name.size, (const char *)name.data);
}

static bool explain_origin(const struct jetstream_source *source,
                           struct jetstream_source_cause *out)
{
    struct jetstream_api_error api_error;
    if (jetstream_source_is_foreign(source) && jetstream_remote_explain(source, out))
        return true;
    if (jetstream_copy_is_missing(source))
        return set(out, "no_origin", "the origin stream does not exist",
                   "create it, or correct the name");
    if (jetstream_source_consumer_explain(source, &api_error))
        return set(out, "consumer", jetstream_api_error_description(&api_error),
                   "check the consumer that the source names");
    if (source->err == ERR_MOVED)
        return set(out, "no_responder", "the origin has no leader, or is changing it", NULL);
    struct diag why;
    jetstream_copy_why_error(source, &why);
    return source->err && set(out, "error", why.text, "see the server's log");
}

static void add_source(struct json_writer *w, const struct jetstream_source *source)
{
    const struct jetstream_source_config *config = source->config;
    struct jetstream_source_cause cause;
    uint64_t lag = jetstream_copy_lag(source);
    int64_t idle_ns = jetstream_copy_idle_ns(source);
    bool is_stuck = explain_destination(source, &cause) || explain_origin(source, &cause);
    if (!is_stuck)
        (void)(lag > 0 ? set(&cause, "copying", "it is copying", NULL)
                       : set(&cause, "current", "it has copied all messages", NULL));
    json_object(w, NULL);
    json_string(w, "name", config->name);
    json_string_nonempty(w, "api", config->external_api);
    json_string_nonempty(w, "filter_subject", config->filter);
    json_text(w, "kind", source->is_mirror ? "mirror" : "source");
    json_text(w, "cause", cause.code);
    json_bool(w, "stuck", is_stuck);
    json_text(w, "why", cause.why);
    if (cause.fix)
        json_text(w, "fix", cause.fix);
    json_uint(w, "lag", lag);
    json_int(w, "idle_ms", idle_ns < 0 ? -1 : idle_ns / NS_PER_MS_SIGNED);
    json_array(w, "notes");
    if (source->skipped_seq > 0)
        JSON_FORMAT(w, NULL,
                    "\"the origin was created again, and the mirror skips its messages up to "
                    "sequence %" PRIu64 "\"",
                    source->skipped_seq);
    if (source->is_recreated)
        json_text(w, NULL, "the origin was created again, and is copied from its beginning");
    if (source->missed_seq > 0)
        JSON_FORMAT(w, NULL,
                    "\"the origin removed its sequences %" PRIu64 " to %" PRIu64
                    " before they were copied\"",
                    source->missed_first_seq, source->missed_seq);
    json_end(w);
    json_end(w);
}

void jetstream_copy_why_write(struct json_writer *w, const struct jetstream_stream *stream)
{
    json_array(w, "sources");
    list_for_each (node, &stream->sources->own)
        add_source(w, LIST_ENTRY(node, struct jetstream_source, node));
    json_end(w);
}
