// Tests subject filters: their matches, and their counts as the index changes.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/filter.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "lib/base/subject.h"

enum { MESSAGES = 5000 };

/* Message n has the subject "s.<n % 10>". */
static struct jetstream_index *make(void)
{
    struct jetstream_index *index =
        jetstream_index_new(&(struct jetstream_index_options){.first_seq = 1});
    char name[] = "s.0";
    for (uint64_t seq = 1; seq <= MESSAGES; seq++) {
        name[2] = (char)('0' + seq % 10);
        struct jetstream_message message = {.seq = seq, .subject = slice_text(name)};
        assert_int_equal(jetstream_index_add(index, &message), ERR_OK);
    }
    return index;
}

static struct jetstream_filter *filter_on(struct jetstream_index *index, const char *text)
{
    struct slice filter = slice_text(text);
    return jetstream_filter_new(index, &filter, 1);
}

static void finds_next_last_and_count(void **state)
{
    static const char *const FILTERS[] = {"s.7", "*.7"};
    struct jetstream_index *index = make();
    for (size_t i = 0; i < COUNT_OF(FILTERS); i++) {
        struct jetstream_filter *filter = filter_on(index, FILTERS[i]);
        assert_int_equal(jetstream_filter_next(filter, 0), 7);
        assert_int_equal(jetstream_filter_next(filter, 2008), 2017);
        assert_int_equal(jetstream_filter_next(filter, MESSAGES - 2), 0);
        assert_int_equal(jetstream_filter_last(filter, UINT64_MAX), MESSAGES - 3);
        assert_int_equal(jetstream_filter_last(filter, 2016), 2007);
        assert_int_equal(jetstream_filter_last(filter, 6), 0);
        assert_int_equal(jetstream_filter_count(filter, 0), MESSAGES / 10);
        assert_int_equal(jetstream_filter_count(filter, 2008), 299);
        assert_true(jetstream_filter_matches(filter, 17));
        assert_false(jetstream_filter_matches(filter, 18));
        jetstream_filter_free(filter);
    }
    struct jetstream_filter *all = jetstream_filter_new(index, NULL, 0);
    assert_int_equal(jetstream_filter_next(all, 3), 3);
    assert_int_equal(jetstream_filter_last(all, UINT64_MAX), MESSAGES);
    assert_int_equal(jetstream_filter_count(all, 11), MESSAGES - 10);
    jetstream_filter_free(all);
    jetstream_index_free(index);
}

/* First more removals than the log holds, then only a few. */
static void counts_follow_removals_at_any_place(void **state)
{
    struct jetstream_index *index = make();
    struct jetstream_filter *filter = filter_on(index, "*.7");
    assert_int_equal(jetstream_filter_count(filter, 1), 500);
    for (uint64_t seq = 1007; seq < 4000; seq += 10)
        assert_true(jetstream_index_remove(index, seq));
    assert_int_equal(jetstream_filter_count(filter, 1), 200);
    assert_true(jetstream_index_remove(index, 4007));
    assert_true(jetstream_index_remove(index, 4008));
    assert_int_equal(jetstream_filter_count(filter, 1), 199);
    assert_int_equal(jetstream_index_trim(index, 18), 17);
    assert_int_equal(jetstream_filter_count(filter, 1), 197);
    assert_int_equal(jetstream_index_trim(index, 4500), 4499 - 17 - 302);
    assert_int_equal(jetstream_filter_count(filter, 1), 50);
    jetstream_filter_free(filter);
    jetstream_index_free(index);
}

/* A subject that reuses the address of a removed one does not inherit its cached verdict. */
static void verdicts_end_with_their_subject(void **state)
{
    struct jetstream_index *index = make();
    struct jetstream_filter *filter = filter_on(index, "a.*");
    uint64_t count = 0;
    char name[16];
    for (uint64_t seq = MESSAGES + 1; seq < MESSAGES + 2000; seq++) {
        (void)snprintf(name, sizeof(name), "%s.%d", seq % 3 ? "a" : "b", (int)seq);
        struct jetstream_message message = {.seq = seq, .subject = slice_text(name)};
        assert_int_equal(jetstream_index_add(index, &message), ERR_OK);
        count += seq % 3 != 0;
        assert_int_equal(jetstream_filter_matches(filter, seq), seq % 3 != 0);
        if (seq > MESSAGES + 50) {
            assert_true(jetstream_index_remove(index, seq - 50));
            count -= (seq - 50) % 3 != 0;
        }
        assert_int_equal(jetstream_filter_count(filter, 1), count);
    }
    jetstream_filter_free(filter);
    jetstream_index_free(index);
}

/* The reader returns to a removed message, and so finds the next one without a run. */
static void a_run_ends_when_its_reader_goes_back(void **state)
{
    struct jetstream_index *index = make();
    struct jetstream_filter *reader = jetstream_filter_new(index, NULL, 0);
    struct jetstream_filter_range run = {0};
    assert_true(jetstream_index_remove(index, 3) && jetstream_index_remove(index, 5));
    assert_true(jetstream_filter_run(reader, MESSAGES, &run));
    assert_false(jetstream_filter_run(reader, 3, &run));
    jetstream_filter_run_advance(&run, 4);
    assert_false(jetstream_filter_run(reader, 5, &run));
    jetstream_filter_run_advance(&run, 6);
    assert_true(jetstream_filter_run(reader, 7, &run));
    assert_int_equal(run.pending, MESSAGES - 6);
    jetstream_filter_free(reader);
    jetstream_index_free(index);
}

/* A reader advances message by message while others are removed and added. */
static void runs_know_what_changed(void **state)
{
    struct jetstream_index *index = make();
    struct jetstream_filter *reader = jetstream_filter_new(index, NULL, 0);
    struct jetstream_filter *counter = jetstream_filter_new(index, NULL, 0);
    struct jetstream_filter *some = filter_on(index, "s.*");
    struct jetstream_filter_range run = {0}, none = {0};
    uint64_t last = MESSAGES, found = 0;
    assert_false(jetstream_filter_run(some, 1, &none));
    for (uint64_t seq = 1; seq <= last; seq++) {
        struct jetstream_message message;
        if (seq % 100 == 70) /* ahead of the reader, behind it, and past the run */
            (void)jetstream_index_remove(index, seq * 7 % 3 ? seq + seq % 90 : seq - 20);
        if (seq % 40 == 3 && seq < MESSAGES) {
            message = (struct jetstream_message){.seq = ++last, .subject = slice_text("new")};
            assert_int_equal(jetstream_index_add(index, &message), ERR_OK);
        }
        bool is_there = jetstream_index_get(index, seq, &message);
        assert_int_equal(jetstream_filter_run(reader, seq, &run), is_there);
        if (!is_there)
            continue;
        assert_int_equal(run.pending, jetstream_filter_count(counter, seq));
        jetstream_filter_run_advance(&run, seq);
        found++;
    }
    assert_true(found > MESSAGES && found < last);
    assert_false(jetstream_filter_run(reader, last + 1, &run));
    jetstream_filter_free(some);
    jetstream_filter_free(counter);
    jetstream_filter_free(reader);
    jetstream_index_free(index);
}

enum { TEXT_SIZE = 16 };

/* One to four tokens; the last one may be ">". */
static struct slice random_subject(uint64_t *random, char out[TEXT_SIZE])
{
    static const char *const TOKENS[] = {"a", "ab", "a-", "b", "*", "*a", "!", ">"};
    *random = *random * UINT64_C(6364136223846793005) + 1;
    uint64_t bits = *random >> 24;
    size_t size = 0;
    for (uint64_t left = (bits & 3) + 1; left > 0; left--) {
        bits >>= 8;
        const char *token = TOKENS[bits % (COUNT_OF(TOKENS) - (left > 1))];
        size += (size_t)snprintf(out + size, TEXT_SIZE - size, "%s%s", token, left > 1 ? "." : "");
    }
    return slice_make(out, size);
}

static void many_texts_match_as_each_alone(void **state)
{
    enum { SUBJECTS = 400, TEXTS_MAX = 120 };
    char names[SUBJECTS][TEXT_SIZE], memory[TEXTS_MAX][TEXT_SIZE];
    struct slice texts[TEXTS_MAX];
    uint64_t random = 1;
    struct jetstream_index *index =
        jetstream_index_new(&(struct jetstream_index_options){.first_seq = 1});
    for (size_t i = 0; i < SUBJECTS; i++) {
        struct jetstream_message message = {.seq = i + 1,
                                            .subject = random_subject(&random, names[i])};
        assert_int_equal(jetstream_index_add(index, &message), ERR_OK);
    }
    for (size_t count = 2; count <= TEXTS_MAX; count++) {
        for (size_t i = 0; i < count; i++) {
            do /* the shortest wildcards would match nearly everything */
                texts[i] = random_subject(&random, memory[i]);
            while (count % 4 > 0 && texts[i].size < 4);
        }
        struct jetstream_filter *filter = jetstream_filter_new(index, texts, count);
        for (size_t i = 0; i < SUBJECTS; i++) {
            bool expected = false;
            for (size_t j = 0; j < count; j++)
                expected |= subject_matches(slice_text(names[i]), texts[j]);
            assert_int_equal(jetstream_filter_matches(filter, i + 1), expected);
        }
        jetstream_filter_free(filter);
    }
    jetstream_index_free(index);
}

/* A scan caches a verdict for each subject that it tests, so the budget shows whether one ran. */
static void narrow_filters_do_not_scan(void **state)
{
    enum { KEYS = 30000 };
    const struct slice texts[] = {SLICE_LITERAL("k.700.>"), SLICE_LITERAL("k.700.*"),
                                  SLICE_LITERAL("k.29000.x")};
    struct budget budget;
    char name[16];
    budget_init(&budget, (size_t)1 << 30);
    struct jetstream_index *index =
        jetstream_index_new(&(struct jetstream_index_options){.first_seq = 1, .budget = &budget});
    for (uint64_t seq = 1; seq <= 3 * KEYS; seq++) {
        (void)snprintf(name, sizeof(name), "k.%d.%c", (int)(seq % KEYS), "xyx"[(seq - 1) / KEYS]);
        struct jetstream_message message = {.seq = seq, .subject = slice_text(name)};
        assert_int_equal(jetstream_index_add(index, &message), ERR_OK);
    }
    struct jetstream_filter *filter = jetstream_filter_new(index, texts, COUNT_OF(texts));
    size_t used = budget_used(&budget);
    assert_true(jetstream_filter_count_some(filter, 1));
    const uint64_t expected[] = {700, 29000, KEYS + 700, 2 * KEYS + 700, 2 * KEYS + 29000, 0};
    for (uint64_t i = 0, seq = 1; i < COUNT_OF(expected); seq = expected[i++] + 1) {
        assert_int_equal(jetstream_filter_count(filter, seq), 5 - i);
        assert_int_equal(jetstream_filter_next(filter, seq), expected[i]);
    }
    assert_int_equal(jetstream_filter_last(filter, UINT64_MAX), 2 * KEYS + 29000);
    assert_int_equal(budget_used(&budget), used);
    assert_true(jetstream_index_remove(index, KEYS + 700));
    assert_int_equal(jetstream_filter_count(filter, 701), 3);
    assert_int_equal(jetstream_filter_next(filter, 29001), 2 * KEYS + 700);
    jetstream_filter_free(filter);
    jetstream_index_free(index);
}

enum { EVENTS = 100000 };

/* Entities are scattered over the stream. Each has two events, and a few events are rare. */
static struct slice event_name(uint64_t seq, char out[32])
{
    int id = (int)(seq * 7919 % (EVENTS / 2));
    (void)snprintf(out, 32, "e.t%d.g%d.%d.%s", id % 10, id / 300, id,
                   seq % 45000 ? "usual" : "rare");
    return slice_text(out);
}

static struct jetstream_index *make_events(void)
{
    struct jetstream_index *index =
        jetstream_index_new(&(struct jetstream_index_options){.first_seq = 1});
    char name[32];
    for (uint64_t seq = 1; seq <= EVENTS; seq++) {
        struct jetstream_message message = {.seq = seq, .subject = event_name(seq, name)};
        assert_int_equal(jetstream_index_add(index, &message), ERR_OK);
    }
    return index;
}

/* Reads as a consumer does, while matches are replaced. Returns the entries that the count has
 * scanned, and those of the longest search in *out_longest. */
static uint64_t replay(const char *text, uint64_t *out_longest)
{
    const struct slice patterns[] = {slice_text(text), slice_text(text)};
    struct jetstream_index *index = make_events();
    struct jetstream_filter *filter = jetstream_filter_new(index, patterns, COUNT_OF(patterns));
    char name[32];
    while (!jetstream_filter_count_some(filter, 1))
        continue;
    uint64_t counting = jetstream_filter_scanned(filter), left = jetstream_filter_count(filter, 1);
    *out_longest = 0;
    for (uint64_t seq = 1, from = 1, last = EVENTS; seq <= last; seq++) {
        struct jetstream_message message;
        assert_true(jetstream_index_get(index, seq, &message));
        if (!subject_matches(message.subject, patterns[0]))
            continue;
        if (seq % 7 == 0 && seq <= EVENTS) {
            message = (struct jetstream_message){.seq = ++last, .subject = event_name(seq, name)};
            assert_int_equal(jetstream_index_add(index, &message), ERR_OK);
            assert_true(jetstream_index_remove(index, seq));
            continue;
        }
        uint64_t before = jetstream_filter_scanned(filter);
        assert_int_equal(jetstream_filter_next(filter, from), seq);
        assert_int_equal(jetstream_filter_count(filter, seq + 1), --left);
        *out_longest = MAX(*out_longest, jetstream_filter_scanned(filter) - before);
        assert_int_equal(jetstream_filter_last(filter, seq - 1), from - 1);
        from = seq + 1;
    }
    assert_int_equal(left, 0);
    jetstream_filter_free(filter);
    jetstream_index_free(index);
    return counting;
}

static void a_wildcard_before_the_id_does_not_scan(void **state)
{
    uint64_t longest;
    assert_int_equal(replay("e.*.g4.1234.>", &longest), 0);
    assert_int_equal(longest, 0);
}

static void hundreds_of_subjects_are_listed(void **state)
{
    uint64_t longest;
    assert_in_range(replay("e.*.g166.>", &longest), 0, EVENTS / 10);
    assert_in_range(longest, 0, EVENTS / 50);
}

static void a_search_skips_what_the_count_has_scanned(void **state)
{
    uint64_t longest;
    (void)replay("e.*.*.*.rare", &longest);
    assert_in_range(longest, 0, EVENTS / 5);
}

static void long_searches_pause(void **state)
{
    const struct slice pattern = SLICE_LITERAL("e.*.*.*.none");
    struct jetstream_index *index = make_events();
    struct jetstream_message last = {.seq = EVENTS + 1, .subject = SLICE_LITERAL("e.z.z.z.none")};
    assert_int_equal(jetstream_index_add(index, &last), ERR_OK);
    struct jetstream_filter *filter = jetstream_filter_new(index, &pattern, 1);
    uint64_t seq = 1, calls = 0;
    assert_false(jetstream_filter_next_some(filter, &seq));
    assert_true(jetstream_filter_next_some(filter, &seq));
    assert_int_equal(seq, last.seq);
    for (struct slice name = SLICE_NULL; !name.data || !slice_equal(name, last.subject); calls++) {
        name = jetstream_filter_candidate_after(index, pattern, name);
        assert_non_null(name.data);
    }
    assert_in_range(calls, EVENTS / 1000, EVENTS / 10);
    jetstream_filter_free(filter);
    jetstream_index_free(index);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(finds_next_last_and_count),
        cmocka_unit_test(a_run_ends_when_its_reader_goes_back),
        cmocka_unit_test(counts_follow_removals_at_any_place),
        cmocka_unit_test(verdicts_end_with_their_subject),
        cmocka_unit_test(many_texts_match_as_each_alone),
        cmocka_unit_test(narrow_filters_do_not_scan),
        cmocka_unit_test(runs_know_what_changed),
        cmocka_unit_test(a_wildcard_before_the_id_does_not_scan),
        cmocka_unit_test(hundreds_of_subjects_are_listed),
        cmocka_unit_test(a_search_skips_what_the_count_has_scanned),
        cmocka_unit_test(long_searches_pause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
