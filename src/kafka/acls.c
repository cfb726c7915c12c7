// DescribeAcls, CreateAcls and DeleteAcls. KIP-140, KIP-290.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/acls.h"

#include <stdlib.h>

#include "broker/asker.h"
#include "broker/authorizer.h"
#include "broker/authorizer_accounts.h"
#include "broker/user_rights.h"
#include "kafka/account.h"
#include "kafka/acls_filter.h"
#include "kafka/error.h"
#include "kafka/handlers.h"
#include "kafka/topic.h"
#include "lib/wire/kafka_create_acls.h"
#include "lib/wire/kafka_describe_acls.h"

#define NO_AUTHORIZER SLICE_LITERAL("No Authorizer is configured.")

/* --- filters ---------------------------------------------------------------------------------- */

/* Rejects UNKNOWN (0), which Kafka's clients never send. Other unknown codes match nothing. */
static const char *filter_error(const struct kafka_acls_filter *filter)
{
    if (filter->resource <= 0 || filter->pattern <= 0 || filter->operation <= 0 ||
        filter->permission <= 0)
        return "The filter has UNKNOWN elements.";
    return NULL;
}

/* One pass over the ACLs of the request's account, for any number of sorted filters. */
struct scan {
    const struct kafka_request *request;
    const struct kafka_acls_filter *filters;
    size_t filter_count;
    const struct security_acl *acl;
    size_t acl_position;
    size_t filter_position;
};

/* Finds the next match, and returns its filter or NULL. scan->acl is its ACL. */
static const struct kafka_acls_filter *scan_next(struct scan *scan)
{
    struct slice account = kafka_account_ids(scan->request);
    const struct kafka_acls_filter *filter;
    do {
        while (scan->acl && (filter = kafka_acls_filter_next(scan->filters, scan->filter_count,
                                                             scan->acl, &scan->filter_position)))
            if (kafka_acls_filter_matches(filter, scan->acl))
                return filter;
        scan->filter_position = 0;
        scan->acl = broker_authorizer_next_of(scan->request->core, account, &scan->acl_position);
    } while (scan->acl);
    return NULL;
}

struct match {
    struct match *next;
    const struct security_acl *acl;
    size_t filter_index;
};

/* An ACL occurs once for each filter that matches it. */
struct matches {
    struct match *first;
    size_t count;
    struct security_acl *copies; /* in the order of the list */
};

/* Copies the matching ACLs and their strings into the request's arena. Returns false if the request
 * was rejected. */
static bool matches_collect(struct kafka_request *request, const struct kafka_acls_filter *filters,
                            size_t filter_count, struct matches *matches)
{
    struct scan scan = {.request = request, .filters = filters, .filter_count = filter_count};
    const struct kafka_acls_filter *filter;
    *matches = (struct matches){0};
    while ((filter = scan_next(&scan))) {
        struct match *match = kafka_request_alloc(request, 1, sizeof(*match));
        if (!match)
            return false;
        *match = (struct match){matches->first, scan.acl, filter->index};
        matches->first = match;
        matches->count++;
    }
    struct security_acl *copy = kafka_request_alloc(request, matches->count, sizeof(*copy));
    if (!copy)
        return false;
    matches->copies = copy;
    for (struct match *match = matches->first; match; match = match->next) {
        *copy = *match->acl;
        copy->name = arena_copy(&request->arena, copy->name);
        copy->principal = arena_copy(&request->arena, copy->principal);
        copy->host = arena_copy(&request->arena, copy->host);
        if (!copy->name.data || !copy->principal.data || !copy->host.data) {
            kafka_request_reject_memory(request);
            return false;
        }
        match->acl = copy++;
    }
    return true;
}

/* --- DescribeAcls ----------------------------------------------------------------------------- */

static int resource_compare(const void *a, const void *b)
{
    const struct security_acl *left = a, *right = b;
    if (left->resource != right->resource)
        return left->resource < right->resource ? -1 : 1;
    if (left->pattern != right->pattern)
        return left->pattern < right->pattern ? -1 : 1;
    return slice_compare(left->name, right->name);
}

/* Returns false if the request was rejected. */
static bool describe_fill(struct kafka_request *request, struct security_acl *acls, size_t count,
                          struct kafka_describe_acls_response *response)
{
    struct kafka_describe_acls_response_resource *resource = NULL;
    struct kafka_describe_acls_response_acl *all =
        kafka_request_alloc(request, count, sizeof(*all));
    if (!all)
        return false;
    response->resources = kafka_request_alloc(request, count, sizeof(*response->resources));
    if (!response->resources)
        return false;
    if (count > 1)
        qsort(acls, count, sizeof(*acls), resource_compare);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || resource_compare(&acls[i - 1], &acls[i]) != 0) {
            resource = &response->resources[response->resources_count++];
            *resource = (struct kafka_describe_acls_response_resource){
                .resource_type = (int8_t)acls[i].resource,
                .resource_name = acls[i].name,
                .pattern_type = (int8_t)acls[i].pattern,
                .acls = &all[i]};
        }
        all[i] = (struct kafka_describe_acls_response_acl){.principal = acls[i].principal,
                                                           .host = acls[i].host,
                                                           .operation = (int8_t)acls[i].operation,
                                                           .permission_type =
                                                               (int8_t)acls[i].permission};
        resource->acls_count++;
    }
    return true;
}

static void exemptions_fill(const struct kafka_request *request, struct slice user,
                            struct kafka_describe_acls_response *response)
{
    response->is_super = broker_asker_is_super(request->core, user);
    response->allows_without = broker_user_rights_protect_resources(request->core);
    response->is_open = request->account && !broker_authorizer_accounts_restricts(
                                                request->core, request->caller.principal);
}

void kafka_describe_acls_handle(struct kafka_request *request)
{
    struct kafka_describe_acls_request asked;
    struct kafka_describe_acls_response response;
    struct matches matches;
    if (!kafka_request_decode(request, &kafka_describe_acls_request_codec, &asked))
        return;
    struct kafka_acls_filter filter = {.resource = asked.resource_type_filter,
                                       .pattern = asked.pattern_type_filter,
                                       .operation = asked.operation,
                                       .permission = asked.permission_type,
                                       .name = asked.resource_name_filter,
                                       .principal = asked.principal_filter,
                                       .host = asked.host_filter};
    const char *error = filter_error(&filter);
    kafka_acls_filter_sort(&filter, 1);
    kafka_describe_acls_response_init(&response);
    if (!broker_authorizer_is_enabled(request->core)) {
        response.error_code = KAFKA_SECURITY_DISABLED;
        response.error_message = NO_AUTHORIZER;
    } else if (error) {
        response.error_code = KAFKA_INVALID_REQUEST;
        response.error_message = slice_text(error);
    } else if (!matches_collect(request, &filter, 1, &matches) ||
               !describe_fill(request, matches.copies, matches.count, &response)) {
        return;
    } else if (asked.explained_user.data) {
        exemptions_fill(request, asked.explained_user, &response);
    }
    kafka_request_answer(request, &kafka_describe_acls_response_codec, &response);
}

/* --- CreateAcls ------------------------------------------------------------------------------- */

struct create {
    struct broker_authorizer_alter alter;
    struct kafka_request *request;
    struct kafka_create_acls_response response;
};

static void create_done(struct broker_call *call)
{
    struct create *state = CONTAINER_OF(call, struct create, alter.call);
    if (call->err == ERR_LIMIT)
        diag_set(&call->diag, "The request would exceed the limit of %d ACLs",
                 BROKER_AUTHORIZER_ACLS_MAX);
    struct slice message =
        call->err ? kafka_request_words(state->request, &call->diag) : SLICE_NULL;
    for (size_t i = 0; call->err && i < state->response.results_count; i++) {
        struct kafka_create_acls_response_result *result = &state->response.results[i];
        if (result->error_code)
            continue;
        result->error_code = kafka_error_of_change(call->err);
        result->error_message = message;
    }
    kafka_request_answer(state->request, &kafka_create_acls_response_codec, &state->response);
}

/* Sets the error of each invalid ACL and collects the others to be added. Returns false if the
 * request was rejected. */
static bool create_prepare(struct create *state, const struct kafka_create_acls_request *asked)
{
    struct kafka_request *request = state->request;
    struct security_acl *acls = kafka_request_alloc(request, asked->creations_count, sizeof(*acls));
    if (!acls)
        return false;
    for (size_t i = 0; i < asked->creations_count; i++) {
        const struct kafka_create_acls_request_creation *from = &asked->creations[i];
        struct kafka_create_acls_response_result *out = &state->response.results[i];
        struct security_acl acl = {
            .resource = (enum security_acl_resource)from->resource_type,
            .pattern = (enum security_acl_pattern)from->resource_pattern_type,
            .name = from->resource_name,
            .principal = from->principal,
            .host = from->host,
            .operation = (enum security_acl_operation)from->operation,
            .permission = (enum security_acl_permission)from->permission_type};
        struct diag diag = {""};
        if (!broker_authorizer_is_enabled(request->core)) {
            out->error_code = KAFKA_SECURITY_DISABLED;
            out->error_message = NO_AUTHORIZER;
        } else if (security_acl_check(&acl, &diag) != ERR_OK) {
            out->error_code = KAFKA_INVALID_REQUEST;
            out->error_message = kafka_request_words(request, &diag);
        } else if (request->refusal) {
            out->error_message = SLICE_LITERAL("Another ACL of the request has an invalid network");
        } else {
            acls[state->alter.add_count++] = acl;
        }
    }
    state->alter.add = acls;
    return true;
}

void kafka_create_acls_handle(struct kafka_request *request)
{
    size_t count;
    struct kafka_create_acls_request asked;
    struct create *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state || !kafka_request_decode(request, &kafka_create_acls_request_codec, &asked) ||
        !kafka_request_echo(request, &kafka_create_acls_response_codec, &asked, &state->response,
                            &count))
        return;
    state->request = request;
    state->alter.call.done = create_done;
    state->alter.account = kafka_account_ids(request);
    if (!create_prepare(state, &asked))
        return;
    if (state->alter.add_count > 0)
        broker_authorizer_alter(request->core, &state->alter);
    else
        kafka_request_answer(request, &kafka_create_acls_response_codec, &state->response);
}

/* --- DeleteAcls ------------------------------------------------------------------------------- */

struct delete
{
    struct broker_authorizer_alter alter;
    struct kafka_request *request;
    struct kafka_delete_acls_response response;
};

static void delete_done(struct broker_call *call)
{
    struct delete *state = CONTAINER_OF(call, struct delete, alter.call);
    for (size_t i = 0; call->err && i < state->response.filter_results_count; i++) {
        state->response.filter_results[i].error_code = kafka_error_of_change(call->err);
        state->response.filter_results[i].matching_acls_count = 0;
    }
    kafka_request_answer(state->request, &kafka_delete_acls_response_codec, &state->response);
}

static void delete_filters_sort(const struct kafka_delete_acls_request *asked,
                                struct kafka_acls_filter *out)
{
    for (size_t i = 0; i < asked->filters_count; i++) {
        const struct kafka_delete_acls_request_filter *from = &asked->filters[i];
        out[i] = (struct kafka_acls_filter){.resource = from->resource_type_filter,
                                            .pattern = from->pattern_type_filter,
                                            .operation = from->operation,
                                            .permission = from->permission_type,
                                            .name = from->resource_name_filter,
                                            .principal = from->principal_filter,
                                            .host = from->host_filter,
                                            .index = i};
    }
    kafka_acls_filter_sort(out, asked->filters_count);
}

size_t kafka_acls_matches_size(const struct kafka_request *request,
                               const struct kafka_delete_acls_request *asked, size_t overhead,
                               size_t size_max)
{
    struct kafka_acls_filter *filters = calloc(asked->filters_count + 1, sizeof(*filters));
    struct scan scan = {
        .request = request, .filters = filters, .filter_count = asked->filters_count};
    size_t size = 0;
    if (!filters)
        return size_max + 1;
    delete_filters_sort(asked, filters);
    while (size <= size_max && scan_next(&scan))
        size += overhead + scan.acl->name.size + scan.acl->principal.size + scan.acl->host.size;
    free(filters);
    return size;
}

/* Lists each match in the result of its filter. Returns false if the request was rejected. */
static bool delete_fill(struct delete *state, const struct matches *matches)
{
    struct kafka_delete_acls_response_filter_result *results = state->response.filter_results;
    struct kafka_delete_acls_response_acl *all =
        kafka_request_alloc(state->request, matches->count, sizeof(*all));
    if (!all)
        return false;
    for (const struct match *match = matches->first; match; match = match->next)
        results[match->filter_index].matching_acls_count++;
    for (size_t i = 0; i < state->response.filter_results_count; i++) {
        results[i].matching_acls = all;
        all += results[i].matching_acls_count;
        results[i].matching_acls_count = 0;
    }
    for (const struct match *match = matches->first; match; match = match->next) {
        struct kafka_delete_acls_response_filter_result *out = &results[match->filter_index];
        const struct security_acl *acl = match->acl;
        CHECK(!out->error_code); /* no ACL has the code UNKNOWN */
        out->matching_acls[out->matching_acls_count++] =
            (struct kafka_delete_acls_response_acl){.resource_type = (int8_t)acl->resource,
                                                    .resource_name = acl->name,
                                                    .pattern_type = (int8_t)acl->pattern,
                                                    .principal = acl->principal,
                                                    .host = acl->host,
                                                    .operation = (int8_t)acl->operation,
                                                    .permission_type = (int8_t)acl->permission};
    }
    return true;
}

/* Collects the matches of all filters in one list, which may have duplicates. Returns false if the
 * request was rejected. */
static bool delete_prepare(struct delete *state, const struct kafka_delete_acls_request *asked)
{
    struct kafka_request *request = state->request;
    struct kafka_acls_filter *filters =
        kafka_request_alloc(request, asked->filters_count, sizeof(*filters));
    bool is_enabled = broker_authorizer_is_enabled(request->core);
    struct matches matches;
    if (!filters)
        return false;
    delete_filters_sort(asked, filters);
    for (size_t i = 0; i < asked->filters_count; i++) {
        struct kafka_delete_acls_response_filter_result *out =
            &state->response.filter_results[filters[i].index];
        const char *error = filter_error(&filters[i]);
        if (!is_enabled) {
            out->error_code = KAFKA_SECURITY_DISABLED;
            out->error_message = NO_AUTHORIZER;
        } else if (error) {
            out->error_code = KAFKA_INVALID_REQUEST;
            out->error_message = slice_text(error);
        }
    }
    if (!is_enabled)
        return true;
    if (!matches_collect(request, filters, asked->filters_count, &matches))
        return false;
    state->alter.remove = matches.copies;
    state->alter.remove_count = matches.count;
    return delete_fill(state, &matches);
}

void kafka_delete_acls_handle(struct kafka_request *request)
{
    size_t count;
    struct kafka_delete_acls_request asked;
    struct delete *state = kafka_request_alloc(request, 1, sizeof(*state));
    if (!state || !kafka_request_decode(request, &kafka_delete_acls_request_codec, &asked) ||
        !kafka_request_echo(request, &kafka_delete_acls_response_codec, &asked, &state->response,
                            &count))
        return;
    state->request = request;
    state->alter.call.done = delete_done;
    state->alter.account = kafka_account_ids(request);
    if (!delete_prepare(state, &asked))
        return;
    if (state->alter.remove_count > 0)
        broker_authorizer_alter(request->core, &state->alter);
    else
        kafka_request_answer(request, &kafka_delete_acls_response_codec, &state->response);
}
