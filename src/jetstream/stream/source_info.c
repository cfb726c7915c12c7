// Writes the mirror and source info of STREAM.INFO, and finds mirrors that serve DIRECT.GET.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "jetstream/gocompat/json.h"
#include "jetstream/stream/source.h"
#include "jetstream/stream/source_position.h"
#include "jetstream/stream/stream.h"

#define NS_PER_S  INT64_C(1000000000)
#define LAG_SMALL 10 /* a mirror with less lag may respond for its origin */

/* Returns the time since the last contact with the origin, or -1 if there was none. A connected
 * origin is reported as if it sent a heartbeat every second. */
static int64_t idle_ns(const struct jetstream_source *source)
{
    if (source->polled_ns == 0)
        return -1;
    int64_t idle_ns = jetstream_state_now_ns(source->stream->js) - source->polled_ns;
    return MAX(source->filter ? idle_ns % NS_PER_S : idle_ns, INT64_C(1));
}

static void add_mappings(const struct jetstream_source_config *config, struct text *out)
{
    for (size_t i = 0; i < config->mapping_count; i++) {
        text_add_text(out, i > 0 ? ",{\"src\":" : ",\"subject_transforms\":[{\"src\":");
        jetstream_json_text(out, config->mappings[i].source);
        text_add_text(out, ",\"dest\":");
        jetstream_json_text(out, config->mappings[i].target);
        text_add_text(out, i + 1 < config->mapping_count ? "}" : "}]");
    }
}

static void add_source(const struct jetstream_source *source, struct text *out)
{
    struct jetstream_api_error api_error;
    text_add_text(out, "{\"name\":");
    jetstream_json_text(out, source->config->name);
    text_add_format(out, ",\"lag\":%" PRIu64, jetstream_source_lag(source));
    if (source->position && source->position->seq > 0)
        text_add_format(out, ",\"seq\":%" PRIu64, source->position->seq);
    text_add_format(out, ",\"active\":%" PRId64, idle_ns(source));
    if (!source->origin)
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_STREAM_NOT_FOUND);
    else if (source->err == ERR_INVALID) /* only the destination is a counter stream */
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_MESSAGE_INCR_MISSING);
    else if (source->err == ERR_ACCESS)
        jetstream_api_error_format(
            &api_error, JETSTREAM_ERROR_STREAM_STORE_FAILED,
            "the stream's creator may not read the origin stream or write to this stream");
    else if (source->err)
        jetstream_api_error_format(&api_error, JETSTREAM_ERROR_STREAM_STORE_FAILED, "%s",
                                   err_text(source->err));
    if (!source->origin || source->err) {
        text_add_text(out, ",\"error\":");
        jetstream_api_error_write(&api_error, out);
    }
    if (source->config->filter.size > 0) {
        text_add_text(out, ",\"filter_subject\":");
        jetstream_json_text(out, source->config->filter);
    }
    add_mappings(source->config, out);
    text_add_text(out, "}");
}

void jetstream_source_info_write(const struct jetstream_stream *stream, struct text *out)
{
    bool is_mirror = stream->config->mirror_count > 0;
    const struct list *first = stream->sources.next;
    if (first == &stream->sources)
        return;
    text_add_text(out, is_mirror ? ",\"mirror\":" : ",\"sources\":[");
    for (const struct list *node = first; node != &stream->sources; node = node->next) {
        text_add_text(out, node == first ? "" : ",");
        add_source(LIST_ENTRY((struct list *)(uintptr_t)node, struct jetstream_source, node), out);
    }
    text_add_text(out, is_mirror ? "" : "]");
}

struct jetstream_stream *jetstream_source_find_mirror(const struct jetstream_account *account,
                                                      struct slice name)
{
    struct jetstream_stream *stream = jetstream_stream_after(account, SLICE_NULL);
    for (; stream; stream = jetstream_stream_after(account, stream->name)) {
        const struct jetstream_stream_config *config = stream->config;
        struct list *node = list_first(&stream->sources);
        if (config->mirror_direct && config->mirror_count > 0 && node &&
            slice_equal(config->mirror->name, name) &&
            jetstream_source_lag(LIST_ENTRY(node, struct jetstream_source, node)) < LAG_SMALL)
            return stream;
    }
    return NULL;
}
