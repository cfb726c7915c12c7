// Chooses the target of a mapping and publishes the message there.
// SPDX-License-Identifier: Apache-2.0
#include "nats/mapping.h"

#include "lib/base/subject.h"
#include "nats/peers.h"
#include "nats/trace.h"

/* Removes a prefix from *text. Returns false if it does not match or nothing follows it. */
static bool skip(struct slice *text, struct slice beginning)
{
    if (text->size <= beginning.size || memcmp(text->data, beginning.data, beginning.size) != 0)
        return false;
    *text = slice_make(text->data + beginning.size, text->size - beginning.size);
    return true;
}

bool nats_mapping_find(struct nats_core *home, const struct nats_mapping *list,
                       struct slice subject, struct text *out)
{
    struct slice domain = home->nats->options.domain;
    struct slice cluster = home->peers ? home->peers->bus.cluster_name : SLICE_NULL;
    struct slice rest = subject;
    if (!domain.data || !skip(&rest, SLICE_LITERAL("$JS.")) || !skip(&rest, domain) ||
        !skip(&rest, SLICE_LITERAL(".API.")))
        return list &&
               nats_mapping_table_apply(list, cluster, subject, core_random(home->core), out);
    struct slice key = rest;
    if (!skip(&key, SLICE_LITERAL("$KV.")) && !skip(&key, SLICE_LITERAL("$OBJ.")))
        text_add_text(out, "$JS.API.");
    text_add(out, rest);
    return true;
}

static uint8_t *put(uint8_t *at, struct slice *text)
{
    if (text->size > 0)
        memcpy(at, text->data, text->size);
    if (text->data)
        text->data = at;
    return at + text->size;
}

bool nats_mapping_handle(struct nats_conn *conn, const struct wire_nats_request *request)
{
    struct nats_core *home = conn->home;
    struct text subject;
    text_init(&subject);
    if (!nats_mapping_find(home, conn->mappings, request->subject, &subject))
        return false;
    struct wire_nats_request mapped = *request;
    mapped.subject = text_slice(&subject);
    size_t size = mapped.subject.size + mapped.reply.size + mapped.size_text.size +
                  mapped.header_text.size + mapped.payload.size + 2;
    struct buf *buf = subject.failed ? NULL : buf_pool_get(core_buffers(home->core), size);
    if (mapped.subject.size == 0 && !subject.failed) {
        if (request->reply.data && conn->connect.no_responders)
            nats_publish_unanswered(conn, request->subject, request->reply);
    } else if (buf) {
        uint8_t *at = put(buf->data, &mapped.subject);
        at = put(at, &mapped.reply);
        at = put(at, &mapped.size_text);
        at = put(at, &mapped.header_text);
        at = put(at, &mapped.payload);
        memcpy(at, "\r\n", 2);
        if (home->trace)
            nats_trace_map(home->trace, mapped.subject);
        nats_publish_as(conn, &mapped, buf);
    } else {
        metric_add(&home->counters.dropped, 1);
    }
    buf_unref(buf);
    text_deinit(&subject);
    return true;
}
