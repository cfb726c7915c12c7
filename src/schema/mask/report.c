// Lists the masks, and explains how a user reads a topic.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/derived.h"
#include "schema/mask/state.h"

/* --- the list --------------------------------------------------------------------------------- */

/* Returns what keeps the mask from having its intended effect, or NULL. */
static const char *problem_of(struct mask_request *request, const struct mask_entry *entry)
{
    const struct broker_mask *mask = &entry->mask;
    if (entry->problem)
        return entry->problem;
    bool is_sound = mask_check_keys(request, mask);
    for (size_t i = 0; is_sound && i < mask->user_count; i++)
        is_sound = mask_check_user(request, mask, mask->users[i]);
    return is_sound ? NULL : request->diag.text;
}

static void entry_write(struct mask_request *request, const struct mask_entry *entry,
                        struct json_writer *w)
{
    const char *problem = problem_of(request, entry);
    json_object(w, NULL);
    json_string(w, "name", entry->mask.name);
    json_key(w, "definition");
    if (entry->definition.rules)
        mask_definition_write(&entry->definition, w->out);
    else
        text_add_text(w->out, "{}");
    if (problem)
        json_text(w, "problem", problem);
    else
        json_null(w, "problem");
    json_uint(w, "omitted", entry->omitted_count);
    json_end(w);
}

static int name_compare(const void *a, const void *b)
{
    const struct mask_entry *const *one = a, *const *other = b;
    return slice_compare((*one)->mask.name, (*other)->mask.name);
}

void mask_report_list(void *arg, struct slice query, struct admin_call *call)
{
    struct mask_request *request = mask_request_new_read(arg, call);
    if (!request || !mask_request_is_allowed(request, SECURITY_ACL_DESCRIBE))
        return;
    struct core *core = request->masks->core;
    const struct mask_entry *entry;
    const struct mask_entry **all = arena_alloc_array(
        &request->arena, broker_table_count(core, BROKER_TABLE_MASK) + 1, sizeof(*all));
    if (!all) {
        mask_request_fail(request, ERR_NO_MEMORY);
        return;
    }
    size_t count = 0;
    for (size_t at = 0; (entry = broker_table_next(core, BROKER_TABLE_MASK, &at));)
        if (slice_equal(entry->mask.account, request->account))
            all[count++] = entry;
    qsort(all, count, sizeof(*all), name_compare);
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    json_object(w, NULL);
    json_array(w, "masks");
    for (size_t i = 0; i < count; i++)
        entry_write(request, all[i], w);
    json_end(w);
    json_bool(w, "has_hash_key", broker_mask_hash_key(core).data != NULL);
    mask_request_respond(request, w);
}

/* --- why -------------------------------------------------------------------------------------- */

static const char *reason_of(enum broker_mask_verdict verdict, const struct broker_mask *mask)
{
    switch (verdict) {
    case BROKER_MASK_APPLIES:
        return "The user has no READ on the topic, and reads it through the mask.";
    case BROKER_MASK_CLEAR:
        return "The user has READ on the topic, so the mask does not apply.";
    case BROKER_MASK_DENIED:
        return "An ACL denies the user READ on the topic, which overrides the mask.";
    case BROKER_MASK_HIDDEN:
        return "The mask also requires DESCRIBE on the topic, which the user lacks.";
    case BROKER_MASK_SUBJECTS:
        return "The user's subject permissions do not cover the topic.";
    case BROKER_MASK_SEVERAL:
        return "The user has more than one mask for the topic.";
    case BROKER_MASK_UNUSABLE:
        return CONTAINER_OF(mask, struct mask_entry, mask)->problem;
    case BROKER_MASK_KEYS:
        return "The mask has a key rule, but the keys of the topic are subjects.";
    case BROKER_MASK_DERIVED: /* has a reason of its own */
    case BROKER_MASK_NONE:
        break;
    }
    return "The user has neither READ on the topic nor a mask for it.";
}

static void why_respond(struct mask_request *request, const struct broker_caller *user,
                        struct slice topic)
{
    struct core *core = request->masks->core;
    const struct broker_mask *mask = NULL;
    enum broker_mask_verdict verdict = broker_mask_judge(core, user, topic, &mask);
    bool is_clear =
        broker_authorizer_allows(core, user, SECURITY_ACL_TOPIC, SECURITY_ACL_READ, topic);
    const char *access = verdict == BROKER_MASK_APPLIES ? "masked" : "refused";
    enum broker_derived_verdict letters = broker_derived_blame(core, user, topic);
    const char *reason = letters ? broker_derived_reason(letters) : reason_of(verdict, mask);
    if (is_clear && !mask)
        reason = broker_authorizer_is_enabled(core)
                     ? "The user has READ on the topic."
                     : "The authorizer is off, so every user reads in clear.";
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    json_object(w, NULL);
    json_text(w, "access", is_clear ? "clear" : access);
    if (mask)
        json_string(w, "mask", mask->name);
    else
        json_null(w, "mask");
    json_text(w, "reason", reason);
    mask_request_respond(request, w);
}

void mask_report_why(void *arg, struct slice query, struct admin_call *call)
{
    struct mask_request *request = mask_request_new_read(arg, call);
    if (!request)
        return;
    struct slice name = json_get_string(request->body, "user");
    struct slice topic = json_get_string(request->body, "topic");
    struct slice host = json_get_string(request->body, "host");
    struct security_principal principal;
    struct broker_caller user = request->caller;
    if (!slice_equal(name, request->caller.principal->name)) {
        if (!mask_request_is_allowed(request, SECURITY_ACL_DESCRIBE))
            return;
        mask_request_as(request, name, &principal, &user);
    }
    if (name.size == 0 || topic.size == 0 ||
        (host.size > 0 && !security_acl_address(host, user.address))) {
        diag_set(&request->diag, "A user and a topic are required; a host must be an IP address.");
        mask_request_fail(request, ERR_INVALID);
        return;
    }
    topic = mask_request_topic(request, topic);
    if (topic.data)
        why_respond(request, &user, topic);
    else
        mask_request_fail(request, ERR_NO_MEMORY);
}
