// At the leader of a mirror or of a stream with sources: polls the leader of the origin.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "jetstream/feed/feed_frame.h"
#include "jetstream/feed/state.h"
#include "lib/base/units.h"

#define TIMEOUT_MS (JETSTREAM_FEED_WAIT_MS + 4000)

/* A source has one, which travels to core 0 and back for each poll, and keeps the last answer. */
struct poller {
    struct core_message message;
    struct jetstream_ask ask;
    struct jetstream_feeds *feeds;   /* a reference */
    struct jetstream_source *source; /* used on its home only; NULL once it has stopped */
    struct core_timer repeat;        /* of the report, while the source does not poll */
    unsigned home;
    bool is_away;
    bool has_answer;    /* the source has yet to see the result of the last poll */
    struct text origin; /* its account, followed by its name */
    size_t account_size;
    struct text question;
    struct jetstream_feed_poll poll; /* its slices are not kept */
    enum err err;
    struct text answer;
    struct jetstream_source_start start; /* from the answer */
    struct slice rest;                   /* the messages of the answer that are not copied yet */
};

static void poller_free(struct poller *poller)
{
    jetstream_feed_unref(poller->feeds);
    text_deinit(&poller->origin);
    text_deinit(&poller->question);
    text_deinit(&poller->answer);
    free(poller);
}

/* --- on core 0 -------------------------------------------------------------------------------- */

static void poller_returns(struct core *core, struct core_message *message);

static void poll_end(struct core *core, struct poller *poller, enum err err)
{
    poller->err = err;
    poller->message.run = poller_returns;
    core_send(core, poller->home, &poller->message);
}

static void poll_answered(struct jetstream_ask *ask, const struct jetstream_answer *answers,
                          size_t count)
{
    struct poller *poller = CONTAINER_OF(ask, struct poller, ask);
    text_add(&poller->answer, answers[0].text);
    poll_end(poller->feeds->main->core, poller,
             poller->answer.failed ? ERR_NO_MEMORY : answers[0].err);
}

static enum err poll_ask(struct jetstream *js, struct poller *poller)
{
    struct slice both = text_slice(&poller->origin);
    const struct jetstream_directory_stream *origin = jetstream_directory_find(
        js->front->directory, slice_make(both.data, poller->account_size),
        slice_make(both.data + poller->account_size, both.size - poller->account_size));
    if (!origin || origin->leader < 0)
        return origin ? ERR_MOVED : ERR_NOT_FOUND;
    poller->ask = (struct jetstream_ask){.name = JETSTREAM_FEED_QUESTION,
                                         .node = origin->leader,
                                         .target = JETSTREAM_ASK_HOME,
                                         .topic_id = origin->entry->topic_id,
                                         .body = text_slice(&poller->question),
                                         .timeout_ms = TIMEOUT_MS,
                                         .done = poll_answered};
    return jetstream_ask_send(js, &poller->ask);
}

static void poller_arrives(struct core *core, struct core_message *message)
{
    struct poller *poller = CONTAINER_OF(message, struct poller, message);
    enum err err = poller->feeds->main ? poll_ask(poller->feeds->main, poller) : ERR_CLOSED;
    if (err)
        poll_end(core, poller, err);
}

/* --- on the source's home --------------------------------------------------------------------- */

static void poller_returns(struct core *core, struct core_message *message)
{
    struct poller *poller = CONTAINER_OF(message, struct poller, message);
    struct jetstream_source *source = poller->source;
    CHECK(poller->is_away); /* invariant 4 */
    if (!source) {
        poller_free(poller);
        return;
    }
    poller->is_away = false;
    poller->has_answer = true;
    poller->rest = text_slice(&poller->answer);
    if (!poller->err &&
        !jetstream_feed_frame_read_head(&poller->rest, &poller->start, &source->lag))
        poller->err = ERR_CORRUPT;
    if (poller->err) {
        poller->rest = SLICE_NULL;
    } else {
        source->failures = 0;
        source->polled_ns = jetstream_state_now_ns(source->account->js);
    }
    source->wait.ready(&source->wait);
}

/* Returns ERR_AGAIN once the poll is on its way. */
static enum err poll_send(struct poller *poller, const struct jetstream_source *source)
{
    const struct jetstream_stream *stream = source->stream;
    struct text key = {0};
    CHECK(!poller->is_away); /* invariant 4 */
    text_deinit(&poller->answer);
    text_init(&poller->answer);
    text_clear(&poller->origin);
    text_clear(&poller->question);
    text_add(&poller->origin, source->origin_account->name);
    text_add(&poller->origin, source->config->name);
    jetstream_entry_key(stream->account->name, stream->name, &key);
    poller->account_size = source->origin_account->name.size;
    poller->rest = SLICE_NULL;
    poller->poll.next_seq = poller->source ? source->next_seq : 0;
    poller->poll.kept_seq = source->next_seq > 0 ? jetstream_source_kept_seq(source) : 0;
    poller->poll.skipped_seq = source->skipped_seq;
    poller->poll.stream = text_slice(&key);
    poller->poll.source = text_slice(&source->key);
    jetstream_feed_frame_write_poll(&poller->poll, &poller->question);
    bool has_failed = key.failed || poller->origin.failed || poller->question.failed;
    text_deinit(&key);
    if (has_failed)
        return ERR_NO_MEMORY;
    poller->is_away = true;
    poller->message.run = poller_arrives;
    core_send(stream->js->core, 0, &poller->message);
    return ERR_AGAIN;
}

static void report_repeat(struct core *core, struct core_timer *timer);

static struct poller *poller_new(const struct jetstream *js, struct jetstream_source *source)
{
    struct poller *poller = malloc(sizeof(*poller));
    if (!poller)
        return NULL;
    *poller = (struct poller){.feeds = jetstream_feed_ref(jetstream_node_main(js)->front->feeds),
                              .source = source,
                              .home = core_id(js->core)};
    core_timer_init(&poller->repeat, report_repeat);
    return poller;
}

/* The report has its own poller, whose answer is discarded. */
static void source_report(struct jetstream_source *source)
{
    struct poller *reader = source->feed;
    struct core *core = source->account->js->core;
    uint64_t kept_seq = jetstream_source_kept_seq(source);
    if (!core_timer_is_set(&reader->repeat))
        core_timer_set(core, &reader->repeat,
                       core_now_ns(core) + JETSTREAM_FEED_WAIT_MS * NS_PER_MS);
    struct poller *poller =
        kept_seq > reader->poll.kept_seq ? poller_new(source->account->js, NULL) : NULL;
    if (!poller)
        return;
    reader->poll.kept_seq = kept_seq;
    poller->poll = reader->poll;
    if (poll_send(poller, source) != ERR_AGAIN)
        poller_free(poller);
}

/* A report can be lost, and the origin forgets it when its leader or the copy's entry changes. */
static void report_repeat(struct core *core, struct core_timer *timer)
{
    struct poller *reader = CONTAINER_OF(timer, struct poller, repeat);
    struct jetstream_source *source = reader->source;
    if (source->next_seq == 0 || !(source->is_blocked || source->err))
        return;
    reader->poll.kept_seq = 0;
    source_report(source);
}

static enum err source_start(struct jetstream_source *source, struct jetstream_source_start *out)
{
    if (!source->feed)
        source->feed = poller_new(source->account->js, source);
    struct poller *poller = source->feed;
    if (!poller || poller->is_away)
        return poller ? ERR_AGAIN : ERR_NO_MEMORY;
    if (!poller->has_answer)
        return poll_send(poller, source);
    poller->has_answer = false;
    poller->rest = SLICE_NULL;
    if (poller->err)
        return poller->err;
    *out = poller->start;
    memcpy(poller->poll.identity, out->identity, sizeof(out->identity));
    return ERR_OK;
}

static enum err source_next(struct jetstream_source *source, uint64_t *out_seq,
                            struct jetstream_read_result *out)
{
    struct poller *poller = source->feed;
    const struct jetstream_stream *stream = source->stream;
    if (poller->is_away)
        return ERR_AGAIN;
    if (poller->has_answer && !poller->err &&
        memcmp(poller->start.identity, poller->poll.identity, JETSTREAM_IDENTITY_SIZE) != 0)
        return ERR_FENCED;
    bool has_failed = poller->has_answer && poller->err;
    poller->has_answer = false;
    if (has_failed)
        return poller->err;
    /* A message stays in `rest` until the source has moved past it. */
    for (struct slice after = poller->rest; after.size > 0; poller->rest = after) {
        if (!jetstream_feed_frame_read_message(&after, out_seq, out)) {
            poller->rest = SLICE_NULL;
            return ERR_CORRUPT;
        }
        if (*out_seq >= source->next_seq)
            return ERR_OK;
        source->lag -= source->lag > 0;
    }
    *out_seq = 0;
    poller->poll.is_brief = source->position ? source->position->copy_count > 0
                                             : stream->durable_seq + 1 < stream->next_seq;
    /* The last messages may not even be appended yet, and max_ack_pending waits for them. */
    poller->poll.is_brief |=
        source->config->has_consumer && jetstream_source_kept_seq(source) + 1 < source->next_seq;
    return poll_send(poller, source);
}

static void source_stop(struct jetstream_source *source)
{
    struct poller *poller = source->feed;
    core_timer_cancel(source->account->js->core, &poller->repeat);
    source->feed = NULL;
    poller->source = NULL;
    if (!poller->is_away)
        poller_free(poller);
}

const struct jetstream_source_ops jetstream_feed_poll_ops = {
    .start = source_start, .next = source_next, .report = source_report, .stop = source_stop};
