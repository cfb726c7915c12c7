// At the origins of mirrors and sources: tracks who copies from them, and answers the polls.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/feed/feed.h"

#include <stdlib.h>

#include "jetstream/copy/copy.h"
#include "jetstream/feed/feed_frame.h"
#include "jetstream/feed/state.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/crowd.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"

/* One message may exceed it. It must be larger than the head of an answer. */
#define ANSWER_SIZE SHRINKABLE("jetstream/feed: answer", (size_t)1 << 20, 256)
#define BRIEF_MS    20

/* The origin's side of one mirror or source. */
struct feed {
    struct jetstream_source *source;
    struct jetstream_question *question; /* the poll that waits, or NULL */
    uint64_t next_seq;                   /* of the next message for its answer */
    size_t head_size;                    /* of that answer */
    struct core_timer timer;
};

/* A stream that has a mirror or sources, as one home knows it. Core 0 creates it. */
struct copier {
    struct core_message message;
    struct jetstream_feeds *feeds;       /* a reference */
    const struct jetstream_entry *entry; /* a reference; NULL if the stream copies no longer */
    struct text key;
    size_t count;
    struct feed list[] COUNTED_BY(count);
};

struct jetstream_feeds *jetstream_feed_ref(struct jetstream_feeds *feeds)
{
    atomic_fetch_add_explicit(&feeds->refs, 1, memory_order_relaxed);
    return feeds;
}

void jetstream_feed_unref(struct jetstream_feeds *feeds)
{
    if (atomic_fetch_sub_explicit(&feeds->refs, 1, memory_order_acq_rel) == 1)
        free(feeds);
}

/* --- answering polls -------------------------------------------------------------------------- */

static void feed_answer(struct feed *feed, enum err err)
{
    struct jetstream_question *question = feed->question;
    if (!question)
        return;
    feed->question = NULL;
    core_timer_cancel(question->js->core, &feed->timer);
    jetstream_ask_answer(question, err);
}

static void feed_expire(struct core *core, struct core_timer *timer)
{
    feed_answer(CONTAINER_OF(timer, struct feed, timer), ERR_OK);
}

static void feed_run(struct core *core, struct core_task *task)
{
    struct jetstream_source *source = CONTAINER_OF(task, struct jetstream_source, task);
    struct feed *feed = source->feed;
    enum err err = ERR_OK;
    if (jetstream_crowd_yield(source->account->js, task, &source->has_yielded))
        return;
    list_remove(&source->wait.node);
    if (!feed->question || !source->filter)
        return;
    struct text *out = &feed->question->out;
    if (!uuid_equal(&source->origin->topic->id, &feed->question->topic_id))
        err = ERR_MOVED;
    while (!err && out->size < ANSWER_SIZE && !out->failed) {
        struct jetstream_read_result found;
        uint64_t seq = 0;
        err = jetstream_copy_read(source, feed->next_seq, &seq, &found);
        CHECK(err || seq <= source->origin->durable_seq); /* invariant 3 */
        if (!err)
            jetstream_feed_frame_write_message(seq, &found, out);
        if (!err || err == ERR_NOT_FOUND) { /* a deleted or lost message is skipped */
            feed->next_seq = seq + 1;
            err = ERR_OK;
        }
    }
    if (err == ERR_CORRUPT && out->size > feed->head_size)
        err = ERR_OK; /* the next poll meets the damage, after the messages before it */
    bool is_reading = !list_empty(&source->wait.node);
    if (err != ERR_AGAIN || (out->size > feed->head_size && !is_reading))
        feed_answer(feed, err == ERR_AGAIN ? ERR_OK : err);
}

static struct feed *feed_find(const struct jetstream_question *question,
                              const struct jetstream_feed_poll *poll)
{
    struct jetstream_feeds *feeds = question->arg;
    struct copier *copier = map_get(&feeds->copiers[core_id(question->js->core)], poll->stream);
    for (size_t i = 0; copier && i < copier->count; i++) {
        const struct jetstream_source *source = copier->list[i].source;
        if (source && slice_equal(text_slice(&source->key), poll->source))
            return source->filter && uuid_equal(&source->origin->topic->id, &question->topic_id)
                       ? &copier->list[i]
                       : NULL;
    }
    return NULL;
}

static void poll_serve(struct jetstream_question *question)
{
    struct core *core = question->js->core;
    struct jetstream_source_start start;
    struct jetstream_feed_poll poll;
    struct feed *feed =
        jetstream_feed_frame_read_poll(question->body, &poll) ? feed_find(question, &poll) : NULL;
    if (!feed) {
        jetstream_ask_answer(question, ERR_MOVED);
        return;
    }
    struct jetstream_source *source = feed->source;
    enum err err = jetstream_copy_describe(source, &start);
    if (err) {
        jetstream_ask_answer(question, err);
        return;
    }
    bool is_same = memcmp(poll.identity, start.identity, sizeof(poll.identity)) == 0;
    bool is_read = is_same && poll.next_seq > 0;
    if (is_same && poll.kept_seq > source->kept_seq) {
        source->kept_seq = poll.kept_seq;
        source->skipped_seq = poll.skipped_seq;
    }
    jetstream_copy_release(source);
    jetstream_feed_frame_write_head(
        &start, is_read ? jetstream_copy_count(source, poll.next_seq) : 0, &question->out);
    if (!is_read) {
        jetstream_ask_answer(question, ERR_OK);
        return;
    }
    feed_answer(feed, ERR_MOVED); /* it is from the destination's previous leader */
    bool is_brief =
        poll.is_brief && (source->config->has_consumer ||
                          source->origin->config->retention != JETSTREAM_RETENTION_LIMITS);
    feed->question = question;
    feed->next_seq = poll.next_seq;
    feed->head_size = question->out.size;
    core_timer_set(core, &feed->timer,
                   core_now_ns(core) + (is_brief ? BRIEF_MS : JETSTREAM_FEED_WAIT_MS) * NS_PER_MS);
    core_task_post(core, &source->task);
}

/* --- the streams that copy -------------------------------------------------------------------- */

static void copier_free(struct copier *copier, bool is_running)
{
    for (size_t i = 0; i < copier->count; i++) {
        struct feed *feed = &copier->list[i];
        if (!feed->source)
            continue;
        if (is_running)
            feed_answer(feed, ERR_MOVED);
        core_timer_cancel(feed->source->account->js->core, &feed->timer);
        jetstream_copy_free(feed->source, is_running);
    }
    jetstream_entry_unref(copier->entry);
    jetstream_feed_unref(copier->feeds);
    text_deinit(&copier->key);
    free(copier);
}

/* Returns false if out of memory. */
static bool copier_attach(struct jetstream *home, struct copier *copier)
{
    const struct jetstream_stream_config *config = copier->entry->config;
    bool is_mirror = config->mirror_count > 0;
    struct text name = {0};
    struct jetstream_account *account =
        jetstream_account_of_topic(home, copier->entry->topic, &name);
    text_deinit(&name);
    for (size_t i = 0; account && i < copier->count; i++) {
        struct feed *feed = &copier->list[i];
        core_timer_init(&feed->timer, feed_expire);
        feed->source = jetstream_copy_new_feed(
            account, is_mirror ? config->mirror : &config->sources[i], is_mirror, feed_run);
        if (!feed->source)
            return false;
        feed->source->feed = feed;
        feed->source->run_as = config->run_as;
    }
    return account != NULL;
}

static void no_memory_log(struct core *core)
{
    log_error(core_logger(core), "jetstream",
              "out of memory for a mirror or source; it copies again after a restart of this node");
}

/* The new sources exist before the old ones go, so that the origin removes nothing in between. */
static void copier_arrives(struct core *core, struct core_message *message)
{
    struct copier *copier = CONTAINER_OF(message, struct copier, message);
    struct jetstream *main = copier->feeds->main;
    struct map *copiers = &copier->feeds->copiers[core_id(core)];
    struct copier *old = main ? map_remove(copiers, text_slice(&copier->key)) : NULL;
    bool is_wanted = main && copier->entry;
    if (!is_wanted || !copier_attach(jetstream_node_home_at(main, core_id(core)), copier) ||
        !map_put(copiers, text_slice(&copier->key), copier, NULL)) {
        if (is_wanted)
            no_memory_log(core);
        copier_free(copier, false);
    }
    if (old)
        copier_free(old, true);
}

static size_t source_count(const struct jetstream_entry *entry)
{
    return entry && entry->state != JETSTREAM_ENTRY_DELETING
               ? entry->config->mirror_count + entry->config->source_count
               : 0;
}

static void stream_changed(struct jetstream_directory_listener *listener,
                           const struct jetstream_directory_stream *stream,
                           const struct jetstream_entry *before)
{
    struct jetstream_feeds *feeds = CONTAINER_OF(listener, struct jetstream_feeds, listener);
    const struct jetstream_entry *named = stream->entry ? stream->entry : before;
    struct core *core = feeds->main->core;
    size_t count = source_count(stream->entry);
    if (stream->entry == before || count + source_count(before) == 0)
        return;
    for (unsigned i = 0; i < jetstream_node_home_count(feeds->main); i++) {
        struct copier *copier = calloc(1, sizeof(*copier) + count * sizeof(struct feed));
        if (!copier) {
            no_memory_log(core);
            continue;
        }
        copier->message.run = copier_arrives;
        copier->feeds = jetstream_feed_ref(feeds);
        copier->entry = count > 0 ? jetstream_entry_ref(stream->entry) : NULL;
        copier->count = count;
        jetstream_entry_key(named->account, named->name, &copier->key);
        core_send(core, i, &copier->message);
    }
}

/* --- opening and closing ---------------------------------------------------------------------- */

enum err jetstream_feed_open(struct jetstream *js)
{
    unsigned count = jetstream_node_home_count(js);
    struct jetstream_feeds *feeds = calloc(1, sizeof(*feeds) + count * sizeof(struct map));
    if (!feeds)
        return ERR_NO_MEMORY;
    atomic_init(&feeds->refs, 1);
    feeds->main = js;
    feeds->listener.stream_changed = stream_changed;
    feeds->listener.is_first = true; /* before the listener that defines the origins */
    feeds->responder = (struct jetstream_responder){
        .name = JETSTREAM_FEED_QUESTION, .serve = poll_serve, .arg = feeds};
    js->front->feeds = feeds;
    js->feed_ops = &jetstream_feed_poll_ops;
    for (unsigned i = 0; i < count; i++) {
        map_init(&feeds->copiers[i], core_random(js->core));
        jetstream_node_home_at(js, i)->feed_ops = js->feed_ops;
    }
    jetstream_directory_listen(js->front->directory, &feeds->listener);
    jetstream_ask_serve(js, &feeds->responder);
    return ERR_OK;
}

void jetstream_feed_close(struct jetstream *js)
{
    struct jetstream_feeds *feeds = js->front->feeds;
    if (!feeds)
        return;
    for (unsigned i = 0; i < jetstream_node_home_count(js); i++) {
        struct copier *copier;
        for (size_t position = 0; (copier = map_next(&feeds->copiers[i], &position));)
            copier_free(copier, false);
        map_deinit(&feeds->copiers[i]);
    }
    list_remove(&feeds->listener.node);
    list_remove(&feeds->responder.node);
    feeds->main = NULL;
    jetstream_feed_unref(feeds);
}
