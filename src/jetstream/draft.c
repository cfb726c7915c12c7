// Visits the streams and their consumers by name, because any may be deleted between two steps.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/draft.h"

#include <stdlib.h>

#include "jetstream/delivery/dispatcher.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/drain.h"
#include "jetstream/stream/stream.h"
#include "lib/base/shrinkable.h"

#define STEP_COUNT SHRINKABLE("jetstream: streams and consumers of a report's step", (size_t)128, 1)

struct part {
    struct uuid topic_id;
    struct text consumer; /* the name of the last consumer in the part */
    bool is_complete;
    struct text texts[JETSTREAM_DRAFT_TEXTS];
};

static struct slice name_of(const struct text *name)
{
    return name->size > 0 ? text_slice(name) : SLICE_NULL;
}

/* Returns false if out of memory. */
static bool name_set(struct text *name, struct slice value)
{
    text_clear(name);
    text_add(name, value);
    return !name->failed;
}

/* --- parts ------------------------------------------------------------------------------------ */

static struct part *part_get(struct jetstream_draft *draft, const struct uuid *topic_id)
{
    struct part *part = map_get(&draft->parts, slice_make(topic_id, sizeof(*topic_id)));
    if (part)
        return part;
    part = calloc(1, sizeof(*part));
    if (!part)
        return NULL;
    part->topic_id = *topic_id;
    if (map_put(&draft->parts, slice_make(&part->topic_id, sizeof(*topic_id)), part, NULL))
        return part;
    free(part);
    return NULL;
}

/* Adds at most *left consumers, and deducts them. Returns NULL if out of memory. */
static struct part *part_fill(struct jetstream_draft *draft, const struct jetstream_stream *stream,
                              size_t *left)
{
    const struct jetstream_report_options *options = draft->options;
    struct part *part = part_get(draft, &stream->topic->id);
    bool has_consumers = options->kind == JETSTREAM_REPORT_METRICS || options->consumers;
    while (part && !part->is_complete && !part->consumer.failed && *left > 0) {
        struct jetstream_dispatcher *dispatcher =
            has_consumers ? jetstream_dispatcher_after(stream, name_of(&part->consumer)) : NULL;
        part->is_complete = !dispatcher;
        if (!dispatcher) {
            jetstream_report_stream(stream, options, part->texts);
        } else if (name_set(&part->consumer, dispatcher->name)) {
            jetstream_report_consumer(dispatcher, options, part->texts);
            --*left;
        }
    }
    return part && !part->consumer.failed ? part : NULL;
}

const struct text *jetstream_draft_part(struct jetstream_draft *draft,
                                        const struct jetstream_stream *stream)
{
    const struct part *part = part_fill(draft, stream, &(size_t){SIZE_MAX});
    for (size_t i = 0; part && i < JETSTREAM_DRAFT_TEXTS; i++)
        if (part->texts[i].failed)
            return NULL;
    return part ? part->texts : NULL;
}

/* --- steps ------------------------------------------------------------------------------------ */

bool jetstream_draft_is_needed(const struct jetstream_report_options *options, struct slice account)
{
    bool is_selected =
        !account.data || !options->account.data || slice_equal(options->account, account);
    return options->kind == JETSTREAM_REPORT_METRICS ||
           ((options->streams || options->consumers) && is_selected);
}

/* Returns true if another step is needed. It may give up at any time. */
static bool step(struct jetstream_draft *draft)
{
    struct jetstream *js = draft->js;
    const struct jetstream_account *account =
        draft->account.size > 0 ? jetstream_account_find(js, name_of(&draft->account))
                                : jetstream_account_after(js, NULL);
    for (size_t left = STEP_COUNT; account && left > 0; left--) {
        const struct jetstream_stream *stream =
            jetstream_stream_after(account, name_of(&draft->stream));
        if (!stream || !jetstream_draft_is_needed(draft->options, account->name)) {
            account = jetstream_account_after(js, account);
            text_clear(&draft->stream);
            continue;
        }
        if (stream->stage == JETSTREAM_STAGE_OPEN && !part_fill(draft, stream, &left))
            return false;
        if (left == 0)
            break;
        if (!name_set(&draft->stream, stream->name))
            return false;
    }
    return account && !js->is_draining && name_set(&draft->account, account->name);
}

static void step_run(struct core *core, struct core_task *task)
{
    struct jetstream_draft *draft = CONTAINER_OF(task, struct jetstream_draft, task);
    struct jetstream *js = draft->js;
    if (step(draft)) {
        core_task_post(core, task);
        return;
    }
    draft->done(draft);
    jetstream_drain_release(js);
}

bool jetstream_draft_start(struct jetstream_draft *draft,
                           void (*done)(struct jetstream_draft *draft))
{
    if (!jetstream_draft_is_needed(draft->options, SLICE_NULL) || !step(draft))
        return false;
    draft->done = done;
    jetstream_drain_hold(draft->js);
    core_task_post(draft->js->core, &draft->task);
    return true;
}

void jetstream_draft_init(struct jetstream_draft *draft, struct jetstream *js,
                          const struct jetstream_report_options *options)
{
    *draft = (struct jetstream_draft){.js = js, .options = options};
    core_task_init(&draft->task, step_run);
    map_init(&draft->parts, core_random(js->core));
}

void jetstream_draft_deinit(struct jetstream_draft *draft)
{
    struct part *part;
    for (size_t at = 0; (part = map_next(&draft->parts, &at));) {
        for (size_t i = 0; i < JETSTREAM_DRAFT_TEXTS; i++)
            text_deinit(&part->texts[i]);
        text_deinit(&part->consumer);
        free(part);
    }
    map_deinit(&draft->parts);
    text_deinit(&draft->account);
    text_deinit(&draft->stream);
}
