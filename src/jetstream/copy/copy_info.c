// Writes the mirror and source info of STREAM.INFO, and finds mirrors that serve DIRECT.GET.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/copy/copy.h"
#include "jetstream/copy/source_consumer.h"
#include "jetstream/remote/remote.h"
#include "jetstream/source/source.h"
#include "jetstream/stream/stream.h"
#include "lib/base/units.h"

#define LAG_SMALL 10 /* a mirror with less lag may respond for its origin */

bool jetstream_copy_is_missing(const struct jetstream_source *source)
{
    return jetstream_source_is_remote(source) ? source->err == ERR_NOT_FOUND : !source->origin;
}

/* A connected origin of this server or cluster is reported as if it sent a heartbeat every second.
 */
int64_t jetstream_copy_idle_ns(const struct jetstream_source *source)
{
    if (source->polled_ns == 0)
        return -1;
    int64_t idle_ns = jetstream_state_now_ns(source->stream->js) - source->polled_ns;
    return MAX(source->filter || (source->feed && !source->err) ? idle_ns % NS_PER_S_SIGNED
                                                                : idle_ns,
               INT64_C(1));
}

static void add_mappings(struct json_writer *w, const struct jetstream_source_config *config)
{
    json_array(w, "subject_transforms");
    for (size_t i = 0; i < config->mapping_count; i++) {
        json_object(w, NULL);
        json_string(w, "src", config->mappings[i].source);
        json_string(w, "dest", config->mappings[i].target);
        json_end(w);
    }
    json_end(w);
}

static void add_source(struct json_writer *w, const char *key,
                       const struct jetstream_source *source)
{
    struct jetstream_api_error api_error;
    struct jetstream_source_cause cause;
    struct diag why;
    jetstream_copy_why_error(source, &why);
    bool is_missing = jetstream_copy_is_missing(source);
    json_object(w, key);
    json_string(w, "name", source->config->name);
    if (source->config->has_external) {
        json_object(w, "external");
        json_string(w, "api", slice_or_empty(source->config->external_api));
        json_string(w, "deliver", slice_or_empty(source->config->external_deliver));
        json_end(w);
    }
    json_uint(w, "lag", jetstream_copy_lag(source));
    json_uint_nonzero(w, "seq", source->position ? source->position->seq : 0);
    json_int(w, "active", jetstream_copy_idle_ns(source));
    if (is_missing)
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_STREAM_NOT_FOUND);
    /* the destination is a counter stream, but the origin is not */
    else if (source->err == ERR_INVALID)
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_MESSAGE_INCR_MISSING);
    else if (source->err == ERR_ACCESS)
        jetstream_api_error_format(
            &api_error, JETSTREAM_ERROR_STREAM_STORE_FAILED,
            "the stream's creator may not read the origin stream or write to this stream");
    else if (source->err && !jetstream_source_consumer_explain(source, &api_error))
        jetstream_api_error_format(&api_error, JETSTREAM_ERROR_STREAM_STORE_FAILED, "%s", why.text);
    /* ERR_MOVED: the origin is changing its leader. */
    if (is_missing || (source->err && source->err != ERR_MOVED))
        jetstream_api_error_write(w, "error", &api_error);
    else if (jetstream_source_is_foreign(source) && jetstream_remote_explain(source, &cause) &&
             cause.error.error != JETSTREAM_ERROR_NONE)
        jetstream_api_error_write(w, "error", &cause.error);
    json_string_nonempty(w, "filter_subject", source->config->filter);
    if (source->config->mapping_count > 0)
        add_mappings(w, source->config);
    json_end(w);
}

void jetstream_copy_info_write(struct json_writer *w, const struct jetstream_stream *stream)
{
    struct list *node = stream->sources->own.next;
    if (node == &stream->sources->own)
        return;
    if (stream->config->mirror_count > 0) {
        add_source(w, "mirror", LIST_ENTRY(node, struct jetstream_source, node));
        return;
    }
    json_array(w, "sources");
    for (; node != &stream->sources->own; node = node->next)
        add_source(w, NULL, LIST_ENTRY(node, struct jetstream_source, node));
    json_end(w);
}

struct jetstream_stream *jetstream_copy_find_mirror(const struct jetstream_account *account,
                                                    struct slice name)
{
    for (struct tree_node *at = tree_first(&account->streams); at; at = tree_next(at)) {
        struct jetstream_stream *stream = CONTAINER_OF(at, struct jetstream_stream, node);
        const struct jetstream_stream_config *config = stream->config;
        struct list *node = list_first(&stream->sources->own);
        if (config->mirror_direct && config->mirror_count > 0 && node &&
            !config->mirror->has_external && slice_equal(config->mirror->name, name) &&
            jetstream_copy_lag(LIST_ENTRY(node, struct jetstream_source, node)) < LAG_SMALL)
            return stream;
    }
    return NULL;
}
