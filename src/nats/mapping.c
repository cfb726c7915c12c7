// Chooses the target of a mapping and publishes the message there.
// SPDX-License-Identifier: Apache-2.0
#include "nats/mapping.h"

#include "base/subject.h"
#include "nats/trace.h"

#define PERCENT 100

static enum err complain(struct diag *diag, struct slice source, const char *words)
{
    diag_set(diag, "Error adding mapping for \"%.*s\": %s", (int)source.size,
             (const char *)source.data, words);
    return ERR_INVALID;
}

enum err nats_mapping_add(struct nats_config *config, struct nats_mapping **list,
                          struct slice source, const struct nats_mapping_target *targets,
                          struct diag *diag)
{
    size_t count = 0;
    while (targets[count].subject.data)
        count++;
    struct nats_mapping *mapping = arena_alloc_array(&config->arena, 1, sizeof(*mapping));
    struct nats_destination *destinations =
        arena_alloc_array(&config->arena, count + 1, sizeof(*destinations));
    if (!mapping || !destinations)
        return ERR_NO_MEMORY;
    int64_t total = 0;
    bool has_source = false;
    for (size_t i = 0; i < count; i++) {
        if (targets[i].weight < 0 || targets[i].weight > PERCENT)
            return complain(diag, source, "individual weights need to be <= 100");
        for (size_t k = 0; k < i; k++)
            if (slice_equal(targets[k].subject, targets[i].subject))
                return complain(diag, source, "duplicate entry");
        total += targets[i].weight;
        has_source |= slice_equal(targets[i].subject, source);
        destinations[i].upto = (unsigned)total;
        destinations[i].target = targets[i].subject;
        const char *why = subject_transform_make(&config->arena, source, targets[i].subject,
                                                 &destinations[i].transform);
        if (why)
            return complain(diag, source, why);
    }
    if (total > PERCENT)
        return complain(diag, source, "total weight needs to be <= 100");
    if (total < PERCENT && !has_source)
        destinations[count++] =
            (struct nats_destination){.target = source, .upto = PERCENT, .is_source = true};
    *mapping = (struct nats_mapping){
        .source = source, .destinations = destinations, .destination_count = count};
    while (*list)
        list = &(*list)->next;
    *list = mapping;
    return ERR_OK;
}

bool nats_mapping_apply(const struct nats_mapping *list, struct slice subject, uint64_t random,
                        struct text *out)
{
    while (list && !subject_matches(subject, list->source))
        list = list->next;
    if (!list)
        return false;
    size_t i = 0;
    while (i < list->destination_count && random % PERCENT >= list->destinations[i].upto)
        i++;
    if (i == list->destination_count)
        return true;
    if (list->destinations[i].is_source)
        text_add(out, subject);
    else
        subject_transform_apply(&list->destinations[i].transform, subject, random / PERCENT, out);
    return true;
}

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
    struct slice rest = subject;
    if (!domain.data || !skip(&rest, SLICE_LITERAL("$JS.")) || !skip(&rest, domain) ||
        !skip(&rest, SLICE_LITERAL(".API.")))
        return list && nats_mapping_apply(list, subject, core_random(home->core), out);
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
