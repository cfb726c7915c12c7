// Keeps a table of all streams on each core, with the subscriptions to their subjects.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "jetstream/distant/distant.h"
#include "jetstream/spread/state.h"
#include "jetstream/stream/account.h"

#define LINE_SIZE 64

static struct jetstream_spread_part *named_at(const struct tree_node *node)
{
    return node ? CONTAINER_OF(node, struct jetstream_spread_part, by_name) : NULL;
}

static struct jetstream_spread_part *numbered_at(const struct tree_node *node)
{
    return node ? CONTAINER_OF(node, struct jetstream_spread_part, by_id) : NULL;
}

static int compare_names(const struct tree_node *a, const struct tree_node *b)
{
    const struct jetstream_spread_entry *left = named_at(a)->entry, *right = named_at(b)->entry;
    if (left->account_number != right->account_number)
        return left->account_number < right->account_number ? -1 : 1;
    return slice_compare(left->name, right->name);
}

static int compare_ids(const struct tree_node *a, const struct tree_node *b)
{
    uint64_t left = numbered_at(a)->entry->id, right = numbered_at(b)->entry->id;
    return (left > right) - (left < right);
}

struct jetstream_spread_part *jetstream_table_named(struct jetstream_spread_core *here,
                                                    uint32_t account, struct slice name)
{
    const struct jetstream_spread_part *last = here->last_named;
    if (last && last->entry->account_number == account && slice_equal(last->entry->name, name))
        return here->last_named;
    struct jetstream_spread_entry wanted = {.account_number = account, .name = name};
    const struct jetstream_spread_part key = {.entry = &wanted};
    return here->last_named = named_at(tree_find(&here->by_name, &key.by_name));
}

struct jetstream_spread_part *jetstream_table_numbered(struct jetstream_spread_core *here,
                                                       uint64_t id)
{
    if (here->last_passed && here->last_passed->entry->id == id)
        return here->last_passed;
    struct jetstream_spread_entry wanted = {.id = id};
    const struct jetstream_spread_part key = {.entry = &wanted};
    return here->last_passed = numbered_at(tree_find(&here->by_id, &key.by_id));
}

struct jetstream_stream *jetstream_table_stream(struct jetstream_spread_core *here,
                                                const struct jetstream_spread_entry *entry)
{
    const struct jetstream_account *account =
        jetstream_account_find(here->js, entry->account->name);
    struct jetstream_stream *stream = account ? jetstream_stream_find(account, entry->name) : NULL;
    return stream && uuid_equal(&stream->topic->id, &entry->topic_id) ? stream : NULL;
}

void jetstream_table_release(struct jetstream_spread_entry *entry)
{
    if (atomic_fetch_sub_explicit(&entry->refs, 1, memory_order_acq_rel) > 1)
        return;
    free(entry->counts);
    free(entry);
}

/* --- on each core ----------------------------------------------------------------------------- */

static unsigned core_of(const struct jetstream_spread_part *part)
{
    return (unsigned)(part - part->entry->parts);
}

static struct jetstream_spread_core *table_of(const struct jetstream_spread_part *part)
{
    return part->entry->spread->cores[core_of(part)];
}

static void subjects_free(struct bus *bus, struct jetstream_spread_subjects *subjects)
{
    for (size_t i = 0; subjects && i < subjects->count; i++)
        bus->ops->unsubscribe(bus, &subjects->items[i].service);
    free(subjects);
}

static void subjects_arrive(struct core *core, struct core_message *message)
{
    struct jetstream_spread_subjects *subjects =
        CONTAINER_OF(message, struct jetstream_spread_subjects, message);
    struct jetstream_spread_part *part = subjects->part;
    struct jetstream_spread_core *here = table_of(part);
    struct bus *bus = here->js->bus;
    enum err err = ERR_OK;
    if (!part->subjects)
        CHECK(!tree_insert(&here->by_name, &part->by_name) &&
              !tree_insert(&here->by_id, &part->by_id));
    subjects_free(bus, part->subjects);
    part->subjects = subjects;
    for (size_t i = 0; i < subjects->count && !err; i++)
        err = bus->ops->subscribe(bus, subjects->items[i].filter, &subjects->items[i].service);
    if (err)
        log_error(core_logger(core), "jetstream",
                  "cannot subscribe to the stream's subjects stream=%.*s error=%s",
                  (int)part->entry->name.size, (const char *)part->entry->name.data, err_text(err));
}

static void removal_arrives(struct core *core, struct core_message *message)
{
    struct jetstream_spread_part *part =
        CONTAINER_OF(message, struct jetstream_spread_part, removal);
    struct jetstream_spread_core *here = table_of(part);
    if (part->subjects) {
        tree_remove(&here->by_name, &part->by_name);
        tree_remove(&here->by_id, &part->by_id);
    }
    subjects_free(here->js->bus, part->subjects);
    part->subjects = NULL;
    here->last_named = here->last_passed = NULL;
    if (part->stream)
        part->stream->cached = NULL;
    part->stream = NULL;
    list_remove(&part->active);
    jetstream_table_release(part->entry);
}

void jetstream_table_init_core(struct jetstream_spread_core *here)
{
    tree_init(&here->by_name, compare_names);
    tree_init(&here->by_id, compare_ids);
}

void jetstream_table_deinit_core(struct jetstream_spread_core *here)
{
    while (here->by_id.root)
        removal_arrives(here->js->core, &numbered_at(here->by_id.root)->removal);
}

/* --- on core 0 -------------------------------------------------------------------------------- */

/* The response to the change follows this message, so a client's next publish finds it applied. */
static void tell(struct jetstream_spread *spread, unsigned to, struct core_message *message)
{
    if (to == 0 || !spread->is_started)
        message->run(spread->cores[to]->js->core, message);
    else
        core_send(spread->js->core, to, message);
}

static struct jetstream_spread_entry *entry_new(const struct jetstream_stream *stream)
{
    struct jetstream_spread *spread = stream->js->spread;
    size_t size = sizeof(struct jetstream_spread_entry) +
                  spread->core_count * sizeof(struct jetstream_spread_part);
    /* The counts change with each message, so they share no cache line with the entry. */
    size_t counts_size = (spread->core_count * sizeof(uint32_t) / LINE_SIZE + 1) * LINE_SIZE;
    struct jetstream_spread_entry *entry = calloc(1, size + stream->name.size);
    uint32_t *counts = entry ? aligned_alloc(LINE_SIZE, counts_size) : NULL;
    if (!counts) {
        free(entry);
        return NULL;
    }
    entry->counts = counts;
    entry->refs = spread->core_count;
    entry->spread = spread;
    entry->id = ++spread->last_id;
    entry->topic_id = stream->topic->id;
    entry->account = stream->account;
    entry->account_number = stream->account->number;
    entry->name = slice_make((uint8_t *)entry + size, stream->name.size);
    (void)slice_put((uint8_t *)entry + size, stream->name);
    entry->wish = JETSTREAM_SPREAD_NOWHERE;
    list_init(&entry->due);
    for (unsigned i = 0; i < spread->core_count; i++) {
        entry->parts[i] = (struct jetstream_spread_part){
            .entry = entry, .removal.run = removal_arrives, .is_serving = i == 0};
        list_init(&entry->parts[i].parked);
        list_init(&entry->parts[i].active);
    }
    return entry;
}

/* Returns NULL if out of memory. */
static struct jetstream_spread_subjects *subjects_new(struct jetstream_spread_part *part,
                                                      const struct jetstream_stream_config *config)
{
    size_t head_size = sizeof(struct jetstream_spread_subjects) +
                       config->subject_count * sizeof(struct jetstream_spread_subject);
    size_t size = head_size + config->run_as.size;
    for (size_t i = 0; i < config->subject_count; i++)
        size += config->subjects[i].size;
    struct jetstream_spread_subjects *subjects = malloc(size);
    if (!subjects)
        return NULL;
    uint8_t *at = (uint8_t *)subjects + head_size;
    *subjects = (struct jetstream_spread_subjects){
        .message.run = subjects_arrive,
        .part = part,
        .run_as = {.data = config->run_as.data ? at : NULL, .size = config->run_as.size},
        .count = config->subject_count};
    at = slice_put(at, config->run_as);
    for (size_t i = 0; i < config->subject_count; i++) {
        subjects->items[i] = (struct jetstream_spread_subject){
            .service = {.account = part->entry->account_number,
                        .receive = jetstream_steer_publish,
                        .may_receive = jetstream_steer_may_receive,
                        .handles_trace = true,
                        .is_stream = true,
                        .is_on_every_core = true},
            .here = table_of(part),
            .part = part,
            .filter = {.data = at, .size = config->subjects[i].size}};
        jetstream_distant_expose(table_of(part)->js, &subjects->items[i].service);
        at = slice_put(at, config->subjects[i]);
    }
    return subjects;
}

enum err jetstream_table_bind(struct jetstream_stream *stream)
{
    struct jetstream_spread *spread = stream->js->spread;
    if (stream->js != spread->js || spread->is_draining)
        return ERR_OK; /* the placeholder is bound, or no client is left */
    struct jetstream_spread_part *own =
        jetstream_table_named(spread->cores[0], stream->account->number, stream->name);
    if (own && !uuid_equal(&own->entry->topic_id, &stream->topic->id)) {
        jetstream_spread_remove(stream); /* its predecessor was lost for lack of memory */
        own = NULL;
    }
    struct jetstream_spread_entry *entry = own ? own->entry : entry_new(stream);
    if (!entry)
        return ERR_NO_MEMORY;
    entry->is_changed = stream->is_placeholder;
    if (entry->is_changed)
        jetstream_spread_review(entry);
    for (unsigned i = 0; i < spread->core_count; i++) {
        struct jetstream_spread_subjects *subjects = subjects_new(&entry->parts[i], stream->config);
        if (subjects) {
            tell(spread, i, &subjects->message);
            continue;
        }
        entry->is_pinned = true; /* some cores may not know it */
        if (i == 0 && !own) {
            entry->refs = 1;
            jetstream_table_release(entry);
        }
        return ERR_NO_MEMORY;
    }
    return ERR_OK;
}

void jetstream_table_remove_all(struct jetstream_spread_entry *entry)
{
    struct jetstream_spread *spread = entry->spread;
    for (unsigned i = spread->core_count; i-- > 0;)
        tell(spread, i, &entry->parts[i].removal);
}
