// Model test: under random changes, the index and its filters must agree with a plain array.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/filter.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "lib/base/subject.h"

enum {
    STEPS = 6000,
    NAMES = 300,
    MESSAGES = 3000,
    FILTERS = 12,
    NAME_SIZE = 700,
};

struct model_message {
    uint64_t seq;
    int64_t time_ms;
    uint32_t size;
    uint32_t name;
};

struct model_filter {
    struct jetstream_filter *filter;
    struct slice texts[2];
    char text[2][64];
    size_t count;
    uint64_t seq; /* position of its reader */
    bool matches[NAMES];
};

struct model {
    struct budget budget;
    bool is_poor; /* most changes run short of memory */
    uint64_t random;
    struct jetstream_index *index;
    struct model_message messages[MESSAGES]; /* the live messages */
    size_t count;
    uint64_t next_seq;
    int64_t last_ms;
    char texts[NAMES][NAME_SIZE];
    struct slice names[NAMES]; /* sorted */
    struct model_filter filters[FILTERS];
    unsigned refusals;
};

static uint64_t pick(struct model *model, uint64_t count)
{
    model->random = model->random * 6364136223846793005U + 1442695040888963407U;
    return (model->random >> 33) % count;
}

static void allow_memory(struct model *model)
{
    bool is_short = model->is_poor && pick(model, 4) != 0;
    model->budget.size_max =
        is_short ? budget_used(&model->budget) + pick(model, 3000) : SIZE_MAX / 2;
}

/* --- Names --- */

/* Up to 32 bytes. */
static size_t make_text(struct model *model, char *out, bool is_filter)
{
    static const char *const TOKENS[] = {"a", "b", "c", "ab", "a-b", "a/b", "b1", "*", "", ">"};
    size_t size = 0;
    size_t token_count = 1 + pick(model, 4);
    for (size_t i = 0; i < token_count; i++) {
        size_t token = pick(model, is_filter ? 11 : 7);
        if (token >= 8)
            token = is_filter && i + 1 == token_count ? 9 : 7;
        if (!is_filter && pick(model, 60) == 0)
            token = 7 + pick(model, 3);
        size += (size_t)snprintf(out + size, 8, "%s%s", i ? "." : "", TOKENS[token]);
    }
    return size;
}

static bool is_known(const struct model *model, struct slice name, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (slice_equal(model->names[i], name))
            return true;
    return false;
}

static void make_names(struct model *model)
{
    for (size_t i = 0; i < NAMES; i++) {
        size_t size = 0;
        do {
            size = make_text(model, model->texts[i], false);
            if (pick(model, 20) == 0) {
                size_t more = pick(model, NAME_SIZE - size);
                memset(model->texts[i] + size, (int)pick(model, 256), more);
                size += more;
            }
        } while (is_known(model, slice_make(model->texts[i], size), i));
        struct slice name = slice_make(model->texts[i], size);
        size_t at = i;
        for (; at > 0 && slice_compare(model->names[at - 1], name) > 0; at--)
            model->names[at] = model->names[at - 1];
        model->names[at] = name;
    }
}

/* --- Changes --- */

static void forget(struct model *model, size_t from, size_t count)
{
    memmove(model->messages + from, model->messages + from + count,
            (model->count - from - count) * sizeof(model->messages[0]));
    model->count -= count;
}

static void remove_seq(struct model *model, uint64_t seq)
{
    bool is_there = false;
    for (size_t i = 0; i < model->count && !is_there; i++)
        if (model->messages[i].seq == seq) {
            forget(model, i, 1);
            is_there = true;
        }
    assert_int_equal(jetstream_index_remove(model->index, seq), is_there);
}

static void trim(struct model *model, uint64_t seq)
{
    size_t count = 0;
    while (count < model->count && model->messages[count].seq < seq)
        count++;
    forget(model, 0, count);
    model->next_seq = MAX(model->next_seq, seq);
    assert_int_equal(jetstream_index_trim(model->index, seq), count);
}

/* `history` is the number of messages that the subject keeps; 0 means no limit. */
static void add(struct model *model, uint32_t name, uint64_t history)
{
    if (model->count == MESSAGES)
        trim(model, model->messages[pick(model, MESSAGES)].seq + pick(model, 2));
    uint64_t gap = pick(model, 50) == 0 ? pick(model, 40) : 0;
    if (pick(model, 5000) == 0)
        gap = UINT64_C(1) << (20 + pick(model, 20));
    struct model_message message = {
        .seq = model->next_seq + gap,
        .time_ms = model->last_ms + (int64_t)pick(model, 20) - (pick(model, 100) == 0 ? 50 : 0),
        .size = (uint32_t)pick(model, pick(model, 100) == 0 ? UINT32_MAX : 300),
        .name = name,
    };
    const struct model_message *before = model->count ? &model->messages[model->count - 1] : NULL;
    bool is_again =
        before && before->seq + 1 == message.seq && before->name == name && pick(model, 4);
    if (is_again)
        message.time_ms = before->time_ms;
    struct jetstream_message added = {.seq = message.seq,
                                      .time_ms = message.time_ms,
                                      .size = message.size,
                                      .subject = model->names[name]};
    allow_memory(model);
    enum err err = jetstream_index_add(model->index, &added);
    if (err) {
        assert_int_equal(err, ERR_NO_MEMORY);
        assert_true(model->budget.size_max < SIZE_MAX / 2);
        model->refusals++;
        return;
    }
    model->messages[model->count++] = message;
    model->next_seq = message.seq + 1;
    model->last_ms = message.time_ms;
    struct jetstream_subject subject;
    while (history && jetstream_index_subject(model->index, model->names[name], &subject) &&
           subject.count > history)
        remove_seq(model, subject.first_seq);
}

static uint64_t pick_seq(struct model *model)
{
    if (model->count == 0 || pick(model, 20) == 0)
        return model->next_seq - MIN(pick(model, 10), model->next_seq) + pick(model, 10);
    return model->messages[pick(model, model->count)].seq + pick(model, 2);
}

static void renew_filter(struct model *model, struct model_filter *filter)
{
    jetstream_filter_free(filter->filter);
    filter->count = pick(model, 6) == 0 ? 0 : 1 + pick(model, 2);
    filter->seq = pick_seq(model);
    for (size_t i = 0; i < filter->count; i++) {
        size_t size = filter->count == 2 ? (size_t)snprintf(filter->text[i], 4, "%c.", "ab"[i]) : 0;
        size += make_text(model, filter->text[i] + size, true);
        filter->texts[i] = slice_make(filter->text[i], size);
    }
    for (size_t i = 0; i < NAMES; i++) {
        filter->matches[i] = filter->count == 0;
        for (size_t j = 0; j < filter->count; j++)
            filter->matches[i] |= subject_matches(model->names[i], filter->texts[j]);
    }
    allow_memory(model);
    filter->filter = jetstream_filter_new(model->index, filter->texts, filter->count);
    assert_true(filter->filter || model->budget.size_max < SIZE_MAX / 2);
}

/* --- Comparisons --- */

static void check_state(struct model *model)
{
    struct jetstream_index_state state;
    bool is_used[NAMES] = {false};
    uint64_t bytes = 0;
    uint64_t names = 0;
    for (size_t i = 0; i < model->count; i++) {
        bytes += model->messages[i].size;
        names += !is_used[model->messages[i].name];
        is_used[model->messages[i].name] = true;
    }
    jetstream_index_state(model->index, &state);
    uint64_t first = model->count ? model->messages[0].seq : model->next_seq;
    assert_int_equal(state.messages, model->count);
    assert_int_equal(state.bytes, bytes);
    assert_int_equal(state.first_seq, first);
    assert_int_equal(state.last_seq, model->next_seq - 1);
    assert_int_equal(state.first_ms, model->count ? model->messages[0].time_ms : 0);
    assert_int_equal(state.last_ms, model->last_ms);
    assert_int_equal(state.subject_count, names);
    assert_int_equal(state.deleted, model->next_seq - first - model->count);
}

static void check_message(struct model *model, uint64_t seq)
{
    const struct model_message *wanted = NULL;
    uint64_t deleted = model->count ? MAX(seq, model->messages[0].seq) : model->next_seq;
    for (size_t i = 0; i < model->count; i++) {
        if (model->messages[i].seq == seq)
            wanted = &model->messages[i];
        deleted += model->messages[i].seq == deleted;
    }
    struct jetstream_message message;
    assert_int_equal(jetstream_index_get(model->index, seq, &message), wanted != NULL);
    if (wanted) {
        assert_int_equal(message.seq, seq);
        assert_int_equal(message.time_ms, wanted->time_ms);
        assert_int_equal(message.size, wanted->size);
        assert_true(slice_equal(message.subject, model->names[wanted->name]));
    }
    assert_int_equal(jetstream_index_deleted(model->index, seq),
                     deleted < model->next_seq ? deleted : 0);
}

static void check_time(struct model *model)
{
    int64_t time_ms = model->last_ms - (int64_t)pick(model, 20000) + 20;
    uint64_t seq = 0;
    for (size_t i = model->count; i-- > 0;)
        if (model->messages[i].time_ms >= time_ms)
            seq = model->messages[i].seq;
    assert_int_equal(jetstream_index_at_time(model->index, time_ms), seq);
}

/* Returns true if the subject is in use, and fills in its expected state. */
static bool expect_subject(const struct model *model, size_t name, struct jetstream_subject *out)
{
    *out = (struct jetstream_subject){.name = model->names[name]};
    for (size_t i = 0; i < model->count; i++)
        if (model->messages[i].name == name) {
            out->first_seq = out->count ? out->first_seq : model->messages[i].seq;
            out->last_seq = model->messages[i].seq;
            out->count++;
        }
    return out->count;
}

static void check_equal(const struct jetstream_subject *a, const struct jetstream_subject *b)
{
    assert_true(slice_equal(a->name, b->name));
    assert_int_equal(a->count, b->count);
    assert_int_equal(a->first_seq, b->first_seq);
    assert_int_equal(a->last_seq, b->last_seq);
}

static void check_subject(struct model *model)
{
    struct jetstream_subject wanted;
    struct jetstream_subject found;
    size_t name = pick(model, NAMES);
    bool is_there = expect_subject(model, name, &wanted);
    assert_int_equal(jetstream_index_subject(model->index, model->names[name], &found), is_there);
    if (!is_there)
        return;
    check_equal(&found, &wanted);
    uint64_t up_to = pick_seq(model), last = 0;
    for (size_t i = 0; i < model->count && model->messages[i].seq <= up_to; i++)
        if (model->messages[i].name == name)
            last = model->messages[i].seq;
    assert_int_equal(jetstream_filter_subject_up_to(model->index, &found, up_to), last);
}

static void check_walk(struct model *model)
{
    char text[64];
    struct slice filter = slice_make(text, make_text(model, text, true));
    if (pick(model, 10) == 0)
        filter = SLICE_NULL;
    size_t name = pick(model, 3) == 0 ? pick(model, NAMES) : 0;
    struct slice after = name ? model->names[name++] : SLICE_NULL;
    struct jetstream_subject wanted;
    struct jetstream_subject found;
    for (; name < NAMES; name++) {
        if ((filter.data && !subject_matches(model->names[name], filter)) ||
            !expect_subject(model, name, &wanted))
            continue;
        assert_true(jetstream_index_subject_after(model->index, filter, after, &found));
        check_equal(&found, &wanted);
        after = model->names[name];
    }
    assert_false(jetstream_index_subject_after(model->index, filter, after, &found));
}

static void check_filter(struct model *model, struct model_filter *filter)
{
    uint64_t next = 0;
    uint64_t last = 0;
    uint64_t count = 0;
    bool matches = false;
    if (!filter->filter)
        return;
    for (size_t i = 0; i < model->count; i++) {
        const struct model_message *message = &model->messages[i];
        if (!filter->matches[message->name])
            continue;
        last = message->seq <= filter->seq ? message->seq : last;
        matches |= message->seq == filter->seq;
        if (message->seq < filter->seq)
            continue;
        next = next ? next : message->seq;
        count++;
    }
    allow_memory(model);
    if (pick(model, 4) == 0)
        (void)jetstream_filter_count_some(filter->filter, filter->seq);
    if (pick(model, 2))
        assert_int_equal(jetstream_filter_count(filter->filter, filter->seq), count);
    if (pick(model, 2))
        assert_int_equal(jetstream_filter_next(filter->filter, filter->seq), next);
    if (pick(model, 4) == 0)
        assert_int_equal(jetstream_filter_last(filter->filter, filter->seq), last);
    assert_int_equal(jetstream_filter_matches(filter->filter, filter->seq), matches);
    if (next)
        filter->seq = next + pick(model, 2);
    if (pick(model, 50) == 0)
        filter->seq = pick_seq(model);
}

/* --- The test loop --- */

struct habits {
    uint64_t names;   /* subjects in use */
    uint64_t history; /* messages kept per subject */
    uint64_t removals;
};

static void step(struct model *model, const struct habits *habits)
{
    uint64_t first_name = NAMES - habits->names;
    for (uint64_t i = pick(model, 12); i > 0; i--)
        add(model, (uint32_t)(first_name + pick(model, habits->names)), habits->history);
    for (uint64_t i = pick(model, habits->removals + 1); i > 0; i--)
        remove_seq(model, pick_seq(model));
    if (pick(model, 100) == 0 && model->count)
        trim(model, model->messages[pick(model, 1 + pick(model, model->count))].seq);
    if (pick(model, 1000) == 0)
        trim(model, pick_seq(model));
    if (pick(model, 300) == 0) {
        uint64_t seq = pick_seq(model);
        jetstream_index_skip_to(model->index, seq);
        model->next_seq = MAX(model->next_seq, seq);
    }
    struct model_filter *filter = &model->filters[pick(model, FILTERS)];
    if (pick(model, 100) == 0)
        renew_filter(model, filter);
    for (size_t i = pick(model, 4); i > 0; i--)
        check_filter(model, &model->filters[pick(model, FILTERS / 2)]);
    check_filter(model, filter);
    check_message(model, pick_seq(model));
    check_state(model);
    check_subject(model);
    if (pick(model, 20) == 0) {
        check_time(model);
        check_walk(model);
    }
}

static void run(uint64_t seed, bool is_poor)
{
    struct model *model = test_calloc(1, sizeof(*model));
    struct habits habits = {0};
    model->random = seed;
    model->is_poor = is_poor;
    model->next_seq = 1 + pick(model, 2) * pick(model, 1000000);
    budget_init(&model->budget, SIZE_MAX / 2);
    make_names(model);
    struct jetstream_index_options options = {.budget = &model->budget,
                                              .first_seq = model->next_seq,
                                              .block_messages = 8 << pick(model, 4)};
    model->index = jetstream_index_new(&options);
    assert_non_null(model->index);
    for (size_t i = 0; i < FILTERS; i++)
        renew_filter(model, &model->filters[i]);
    for (size_t i = 0; i < STEPS; i++) {
        if (i % 500 == 0)
            habits = (struct habits){.names = 1 + pick(model, pick(model, 2) ? 5 : NAMES),
                                     .history = pick(model, 3),
                                     .removals = pick(model, 14)};
        step(model, &habits);
    }
    assert_true(!is_poor || model->refusals > 100);
    for (size_t i = 0; i < FILTERS; i++)
        jetstream_filter_free(model->filters[i].filter);
    jetstream_index_free(model->index);
    assert_int_equal(budget_used(&model->budget), 0);
    test_free(model);
}

static void says_what_an_array_says(void **state)
{
    for (uint64_t seed = 1; seed <= 12; seed++)
        run(seed, false);
}

static void refused_memory_changes_nothing(void **state)
{
    for (uint64_t seed = 101; seed <= 106; seed++)
        run(seed, true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(says_what_an_array_says),
        cmocka_unit_test(refused_memory_changes_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
