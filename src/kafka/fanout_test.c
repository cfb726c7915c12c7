// Tests of a request whose many small results exceed the memory budget.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/kafka_fixture.h"
#include "lib/wire/kafka_offset_fetch.h"

#define GROUP_COUNT 2000
#define VERSION     8

struct refusals {
    const struct budget *budget;
    unsigned count;
    size_t used_max;
};

static void note_refusal(void *arg)
{
    struct refusals *refusals = arg;
    refusals->count++;
    refusals->used_max = MAX(refusals->used_max, budget_used(refusals->budget));
}

/* Returns how many groups were answered. The others must have a retriable error. */
static size_t fetch_offsets(struct peer *p, size_t count)
{
    struct kafka_offset_fetch_request request;
    struct kafka_offset_fetch_response response;
    kafka_offset_fetch_request_init(&request);
    request.groups = arena_alloc_array(&p->arena, count, sizeof(*request.groups));
    request.groups_count = count;
    for (size_t i = 0; i < count; i++) {
        kafka_offset_fetch_request_group_init(&request.groups[i]);
        request.groups[i].group_id = SLICE_LITERAL("g");
    }
    peer_send(p, &kafka_offset_fetch_request_codec, VERSION, &request);
    peer_recv(p, &kafka_offset_fetch_response_codec, VERSION, p->correlation_id, &response);
    assert_int_equal(response.groups_count, count);
    size_t answered = 0;
    for (size_t i = 0; i < count; i++) {
        if (response.groups[i].error_code == KAFKA_NONE)
            answered++;
        else
            assert_int_equal(response.groups[i].error_code, KAFKA_COORDINATOR_NOT_AVAILABLE);
    }
    return answered;
}

static struct peer *exceed_budget(struct refusals *out)
{
    struct peer *p = peer_new();
    *out = (struct refusals){.budget = &p->budget};
    p->budget.size_max = budget_used(&p->budget) + (6 << 20);
    p->budget.spare_size = 1 << 20;
    p->budget.on_refusal = note_refusal;
    p->budget.arg = out;
    assert_in_range(fetch_offsets(p, GROUP_COUNT), 100, GROUP_COUNT - 100);
    return p;
}

static void many_small_results_leave_the_reserve_to_others(void **state)
{
    struct refusals refusals;
    struct peer *p = exceed_budget(&refusals);
    assert_in_range(refusals.used_max, 1, p->budget.size_max - p->budget.spare_size / 2);
    peer_free(p);
}

static void no_call_starts_after_a_refused_result(void **state)
{
    struct refusals refusals;
    struct peer *p = exceed_budget(&refusals);
    assert_in_range(refusals.count, 1, 32); /* only the calls that were in flight */
    assert_int_equal(fetch_offsets(p, 100), 100);
    peer_free(p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(many_small_results_leave_the_reserve_to_others),
        cmocka_unit_test(no_call_starts_after_a_refused_result),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
