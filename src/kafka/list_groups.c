// ListGroups: lists groups, optionally filtered by type and state.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/account.h"
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "lib/wire/kafka_list_groups.h"
#include "state/group/group.h"

/* Cache size for state and type names: twice the number that exist. */
#define FILTER_KNOWN_MAX 32

struct list_state {
    struct group_list list;
    struct kafka_request *request;
    struct kafka_list_groups_request asked;
};

static void list_release(struct kafka_request *request)
{
    struct list_state *state = request->state;
    arena_deinit(&state->list.arena);
}

static uint8_t lower(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c + ('a' - 'A')) : c;
}

static bool equal_any_case(struct slice a, struct slice b)
{
    if (a.size != b.size)
        return false;
    for (size_t i = 0; i < a.size; i++)
        if (lower(a.data[i]) != lower(b.data[i]))
            return false;
    return true;
}

/* An empty filter matches everything. */
static bool filter_matches(const struct slice *filter, size_t count, struct slice name)
{
    for (size_t i = 0; i < count; i++)
        if (equal_any_case(filter[i], name))
            return true;
    return count == 0;
}

/* A filter that caches its result for each state or type name. A request may list very many names,
 * but the groups have only a few distinct states and types. */
struct filter {
    const struct slice *names;
    size_t name_count;
    const char *known[FILTER_KNOWN_MAX]; /* static strings, compared by address */
    bool matches[FILTER_KNOWN_MAX];
    size_t known_count;
};

static bool filter_matches_cached(struct filter *filter, const char *name)
{
    for (size_t i = 0; i < filter->known_count; i++)
        if (filter->known[i] == name)
            return filter->matches[i];
    bool matches = filter_matches(filter->names, filter->name_count, slice_text(name));
    if (filter->known_count < FILTER_KNOWN_MAX) {
        filter->known[filter->known_count] = name;
        filter->matches[filter->known_count++] = matches;
    }
    return matches;
}

static void list_done(struct broker_call *call)
{
    struct list_state *state = CONTAINER_OF(call, struct list_state, list.call);
    const struct kafka_list_groups_request *asked = &state->asked;
    struct filter states = {.names = asked->states_filter,
                            .name_count = asked->states_filter_count};
    struct filter types = {.names = asked->types_filter, .name_count = asked->types_filter_count};
    struct kafka_list_groups_response response;
    kafka_list_groups_response_init(&response);
    response.error_code = kafka_error_of_group(call->err);
    size_t count = call->err ? 0 : state->list.count;
    bool sees_all = kafka_authorizer_allows_cluster(state->request, SECURITY_ACL_DESCRIBE);
    response.groups = arena_alloc_array(&state->list.arena, count, sizeof(*response.groups));
    if (!response.groups ||
        !kafka_request_charge(state->request, 2 * state->list.arena.size_total)) {
        kafka_request_reject(state->request, ERR_NO_MEMORY, "too many groups to list");
        return;
    }
    for (size_t i = 0; i < count; i++) {
        const struct group_listed *group = &state->list.groups[i];
        if (!kafka_account_has(state->request, SECURITY_ACL_GROUP, group->group_id) ||
            (!sees_all && !kafka_authorizer_allows(state->request, SECURITY_ACL_GROUP,
                                                   SECURITY_ACL_DESCRIBE, group->group_id)))
            continue;
        if (!filter_matches_cached(&states, group->state) ||
            !filter_matches_cached(&types, group->type))
            continue;
        response.groups[response.groups_count++] =
            (struct kafka_list_groups_response_group){.group_id = group->group_id,
                                                      .protocol_type = group->protocol_type,
                                                      .group_state = slice_text(group->state),
                                                      .group_type = slice_text(group->type)};
    }
    kafka_request_answer(state->request, &kafka_list_groups_response_codec, &response);
}

void kafka_list_groups_handle(struct kafka_request *request)
{
    struct list_state *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state || !kafka_request_decode(request, &kafka_list_groups_request_codec, &state->asked))
        return;
    state->request = request;
    state->list.call.done = list_done;
    arena_init(&state->list.arena, KAFKA_RESULT_SIZE_MAX);
    request->state = state;
    request->release = list_release;
    group_list(request->core, &state->list);
}
