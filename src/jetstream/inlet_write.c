// Writes the mirror and source info of STREAM.INFO, and finds mirrors that serve DIRECT.GET.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "jetstream/bookmark.h"
#include "jetstream/inlet.h"
#include "jetstream/json.h"
#include "jetstream/stream.h"

#define NS_PER_S  INT64_C(1000000000)
#define LAG_SMALL 10 /* a mirror with less lag may respond for its origin */

/* Returns the time since the last contact with the origin, or -1 if there was none. A connected
 * origin is reported as if it sent a heartbeat every second. */
static int64_t silence_ns(const struct jetstream_inlet *inlet)
{
    if (inlet->heard_ns == 0)
        return -1;
    int64_t silence_ns = jetstream_state_now_ns(inlet->stream->js) - inlet->heard_ns;
    return MAX(inlet->filter ? silence_ns % NS_PER_S : silence_ns, INT64_C(1));
}

static void add_mappings(const struct jetstream_origin *config, struct text *out)
{
    for (size_t i = 0; i < config->mapping_count; i++) {
        text_add_text(out, i > 0 ? ",{\"src\":" : ",\"subject_transforms\":[{\"src\":");
        jetstream_json_text(out, config->mappings[i].source);
        text_add_text(out, ",\"dest\":");
        jetstream_json_text(out, config->mappings[i].target);
        text_add_text(out, i + 1 < config->mapping_count ? "}" : "}]");
    }
}

static void add_inlet(const struct jetstream_inlet *inlet, struct text *out)
{
    struct jetstream_fault fault;
    text_add_text(out, "{\"name\":");
    jetstream_json_text(out, inlet->config->name);
    text_add_format(out, ",\"lag\":%" PRIu64, jetstream_inlet_lag(inlet));
    if (inlet->bookmark && inlet->bookmark->seq > 0)
        text_add_format(out, ",\"seq\":%" PRIu64, inlet->bookmark->seq);
    text_add_format(out, ",\"active\":%" PRId64, silence_ns(inlet));
    if (!inlet->origin)
        jetstream_fault_set(&fault, JETSTREAM_ERROR_STREAM_NOT_FOUND);
    else if (inlet->err == ERR_INVALID) /* only the destination is a counter stream */
        jetstream_fault_set(&fault, JETSTREAM_ERROR_MESSAGE_INCR_MISSING);
    else if (inlet->err == ERR_ACCESS)
        jetstream_fault_format(
            &fault, JETSTREAM_ERROR_STREAM_STORE_FAILED,
            "the stream's creator may not read the origin stream or write to this stream");
    else if (inlet->err)
        jetstream_fault_format(&fault, JETSTREAM_ERROR_STREAM_STORE_FAILED, "%s",
                               err_text(inlet->err));
    if (!inlet->origin || inlet->err) {
        text_add_text(out, ",\"error\":");
        jetstream_fault_write(&fault, out);
    }
    if (inlet->config->filter.size > 0) {
        text_add_text(out, ",\"filter_subject\":");
        jetstream_json_text(out, inlet->config->filter);
    }
    add_mappings(inlet->config, out);
    text_add_text(out, "}");
}

void jetstream_inlet_write(const struct jetstream_stream *stream, struct text *out)
{
    bool is_mirror = stream->config->mirror_count > 0;
    const struct list *first = stream->inlets.next;
    if (first == &stream->inlets)
        return;
    text_add_text(out, is_mirror ? ",\"mirror\":" : ",\"sources\":[");
    for (const struct list *node = first; node != &stream->inlets; node = node->next) {
        text_add_text(out, node == first ? "" : ",");
        add_inlet(LIST_ENTRY((struct list *)(uintptr_t)node, struct jetstream_inlet, node), out);
    }
    text_add_text(out, is_mirror ? "" : "]");
}

struct jetstream_stream *jetstream_inlet_stand_in(const struct jetstream_account *account,
                                                  struct slice name)
{
    struct jetstream_stream *stream = jetstream_stream_after(account, SLICE_NULL);
    for (; stream; stream = jetstream_stream_after(account, stream->name)) {
        const struct jetstream_stream_config *config = stream->config;
        struct list *node = list_first(&stream->inlets);
        if (config->mirror_direct && config->mirror_count > 0 && node &&
            slice_equal(config->mirror->name, name) &&
            jetstream_inlet_lag(LIST_ENTRY(node, struct jetstream_inlet, node)) < LAG_SMALL)
            return stream;
    }
    return NULL;
}
