// Validates the requests that create, grant, revoke and delete masks, one at a time.
// SPDX-License-Identifier: Apache-2.0
//
// A change reads a mask and stores a new version, so it holds the registry's lock on the masks of
// its account. The controller stores the masks of the default account. It has no conditional write,
// so version.c orders the writes to it.
#include "schema/mask/change.h"

#include "broker/authorizer_accounts.h"
#include "broker/query_names.h"
#include "schema/mask/rules.h"
#include "state/audit/audit.h"

#define LOCK_PREFIX "masks/" /* precedes the prefix of the account */
#define JAVA_WARNING                                                                               \
    "Only Leat nodes apply masks. A Java broker refuses the user where it leads a partition of "   \
    "these topics or coordinates the user's group."

/* --- what each request stores ----------------------------------------------------------------- */

static enum err refuse(struct mask_change *change, enum err err, const char *message)
{
    diag_set(&change->request->diag, "%s", message);
    return err;
}

static enum err entry_make(struct mask_change *change, const struct mask_definition *definition)
{
    struct mask_request *request = change->request;
    struct text json;
    text_init(&json);
    mask_definition_write(definition, &json);
    bool is_too_large = json.size > MASK_DEFINITION_SIZE_MAX;
    if (!json.failed && !is_too_large)
        change->entry = mask_table_entry_new(request->masks->core, request->key, text_slice(&json));
    text_deinit(&json);
    if (is_too_large) {
        diag_set(&request->diag, "A mask and its users may take at most %d bytes as JSON.",
                 MASK_DEFINITION_SIZE_MAX);
        return ERR_LIMIT;
    }
    if (change->entry && !change->entry->definition.rules)
        return refuse(change, ERR_INVALID, change->entry->problem);
    return change->entry ? ERR_OK : ERR_NO_MEMORY;
}

static bool is_name(struct slice name)
{
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i], lower = c | 0x20;
        if ((lower < 'a' || lower > 'z') && (c < '0' || c > '9') && c != '-' && c != '_')
            return false;
    }
    return name.size > 0 && name.size <= MASK_NAME_SIZE_MAX;
}

static enum err definition_read(struct mask_change *change, struct mask_definition *out)
{
    struct mask_request *request = change->request;
    struct json_token token;
    if (!broker_authorizer_is_enabled(request->masks->core))
        return refuse(change, ERR_INVALID, "Masks require the authorizer, which is off.");
    if (!is_name(request->name))
        return refuse(change, ERR_INVALID,
                      "The name of a mask has 1 to 128 letters, digits, hyphens or underscores.");
    if (!json_find(admin_body(request->call), "definition", &token))
        return refuse(change, ERR_INVALID, "The request has no definition.");
    enum err err = mask_definition_parse_new(token.source, &request->arena, out, &request->diag);
    if (!err && out->user_count > 0)
        return refuse(change, ERR_INVALID, "Create the mask without users, and then allow them.");
    return err;
}

static enum err create_prepare(struct mask_change *change)
{
    struct mask_request *request = change->request;
    struct core *core = request->masks->core;
    const struct mask_entry *old = mask_table_find(core, request->key);
    struct mask_definition definition = change->definition;
    if (old && !json_is(json_get(request->body, "replace"), JSON_TRUE))
        return refuse(change, ERR_EXISTS, "A mask with this name already exists.");
    if (!old && broker_table_count(core, BROKER_TABLE_MASK) >= MASK_COUNT_MAX) {
        diag_set(&request->diag, "There may be at most %d masks.", MASK_COUNT_MAX);
        return ERR_LIMIT;
    }
    if (old && old->mask.user_count > 0) {
        if (!slice_equal(old->mask.topic, definition.topic) ||
            old->mask.is_prefix != definition.is_prefix)
            return refuse(change, ERR_EXISTS,
                          "The topics of a mask cannot change while the mask has users.");
        definition.users = old->mask.users;
        definition.user_count = old->mask.user_count;
    }
    enum err err = entry_make(change, &definition);
    if (err)
        return err;
    change->warning = change->entry->problem;
    return mask_check_keys(request, &change->entry->mask) ? ERR_OK : ERR_INVALID;
}

/* Makes a version of the mask with or without the user. */
static enum err users_change(struct mask_change *change, const struct mask_entry *old, bool is_in)
{
    struct mask_definition definition = old->definition;
    if (!definition.rules)
        return refuse(change, ERR_INVALID, old->problem);
    struct slice *users =
        arena_alloc_array(&change->request->arena, definition.user_count + 1, sizeof(*users));
    size_t count = 0;
    if (!users)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < definition.user_count; i++)
        if (!slice_equal(definition.users[i], change->user))
            users[count++] = definition.users[i];
    if (!is_in && count == definition.user_count)
        return refuse(change, ERR_NOT_FOUND, "The mask does not have this user.");
    if (is_in)
        users[count++] = change->user;
    definition.users = users;
    definition.user_count = count;
    return entry_make(change, &definition);
}

static enum err allow_prepare(struct mask_change *change)
{
    struct mask_request *request = change->request;
    const struct mask_entry *old = mask_request_entry(request);
    if (!old)
        return ERR_NOT_FOUND;
    if (!security_principal_name_is_valid(change->user))
        return refuse(change, ERR_INVALID, "The request needs the name of a single user.");
    /* The grant comes with an ACL, which would close the account to all its other users. */
    if (request->account.data &&
        !broker_authorizer_accounts_restricts(request->masks->core, request->caller.principal))
        return refuse(change, ERR_EXISTS,
                      "The account has no ACLs, so all its NATS users read in clear. Create its "
                      "ACLs first.");
    enum err err = users_change(change, old, true);
    if (err)
        return err;
    change->adds_describe = true;
    change->warning = request->masks->options.cluster ? JAVA_WARNING : NULL;
    if (change->entry->problem)
        change->warning = change->entry->problem;
    return mask_check_user(request, &old->mask, change->user) ? ERR_OK : ERR_EXISTS;
}

static enum err revoke_prepare(struct mask_change *change)
{
    const struct mask_entry *old = mask_request_entry(change->request);
    return old ? users_change(change, old, false) : ERR_NOT_FOUND;
}

static enum err delete_prepare(struct mask_change *change)
{
    return mask_request_entry(change->request) ? ERR_OK : ERR_NOT_FOUND;
}

/* --- the queue -------------------------------------------------------------------------------- */

static void change_audit(const struct mask_change *change, enum err err)
{
    const struct mask_request *request = change->request;
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    mask_request_audit_begin(request, change->operation, "mask", w);
    json_string_nonempty(w, "user", change->user);
    if (change->entry)
        json_raw(w, "definition", change->entry->json);
    json_flag(w, "unconfirmed", err != ERR_OK);
    audit_change(request->masks->core, change->action, w);
}

static void change_end(struct mask_change *change, enum err err)
{
    struct mask_request *request = change->request;
    struct masks *masks = request->masks;
    struct mask_entry *entry = change->entry;
    list_remove(&change->node);
    if (!list_empty(&masks->changes))
        core_task_post(masks->core, &masks->change_task);
    if (err) {
        mask_request_fail(request, err);
    } else {
        struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
        json_object(w, NULL);
        json_string(w, "name", request->name);
        json_array(w, "warnings");
        if (change->warning)
            json_text(w, NULL, change->warning);
        json_end(w);
        mask_request_respond(request, w);
    }
    if (entry)
        broker_table_entry_unref(&entry->mask.entry);
}

static void lock_released(struct broker_registry_lock *lock, enum err err)
{
    struct mask_change *change = CONTAINER_OF(lock, struct mask_change, lock);
    if (err && err != ERR_CLOSED)
        log_warn(core_logger(change->request->masks->core), "mask",
                 "cannot release the lock on the masks, so other nodes must wait for it: %s",
                 err_text(err));
    /* The next holder may have read the mask before this change arrived. */
    if (!change->err && change->is_at_controller && !lock->was_kept)
        change->err = refuse(change, ERR_TIMEOUT,
                             "The controllers have stored the change, but a simultaneous change "
                             "may have replaced it. Check the list of masks.");
    change_end(change, change->err);
}

static void change_decided(struct mask_change *change, enum err err)
{
    /* After a timeout, the change may have been stored or may yet be, so the lock must expire. */
    if ((!err || err == ERR_TIMEOUT) && audit_is_on(change->request->masks->core))
        change_audit(change, err);
    if (err == ERR_TIMEOUT) {
        change_end(change, err);
        return;
    }
    change->err = err;
    change->lock.done = lock_released;
    broker_registry_lock_release(&change->lock);
}

static enum err lock_explain(struct mask_change *change, enum err err)
{
    if (err == ERR_BUSY)
        return refuse(
            change, err,
            "Another node has not completed a change of the masks. Try again in a minute.");
    if (err == ERR_LOADING)
        return refuse(change, err, "This node has not received the last change of the masks.");
    if (err == ERR_MOVED || err == ERR_TIMEOUT || err == ERR_LIMIT || err == ERR_ACCESS)
        return refuse(change, ERR_BUSY,
                      "The mask is unchanged, because this node cannot write to the "
                      "topic " BROKER_QUERY_NAMES_REGISTRY ".");
    return err;
}

static void lock_acquired(struct broker_registry_lock *lock, enum err err)
{
    struct mask_change *change = CONTAINER_OF(lock, struct mask_change, lock);
    if (err) {
        change_end(change, lock_explain(change, err));
        return;
    }
    err = change->request->masks->is_stopping ? ERR_CLOSED : change->prepare(change);
    if (err)
        change_decided(change, err);
    else
        mask_commit_start(change);
}

void mask_change_run(struct core *core, struct core_task *task)
{
    struct masks *masks = CONTAINER_OF(task, struct masks, change_task);
    struct mask_change *change = LIST_ENTRY(list_first(&masks->changes), struct mask_change, node);
    struct mask_request *request = change->request;
    change->lock = (struct broker_registry_lock){
        .key = mask_request_join(request, LOCK_PREFIX, slice_or_empty(request->account)),
        .done = lock_acquired};
    if (masks->is_stopping || !change->lock.key.data)
        change_end(change, masks->is_stopping ? ERR_CLOSED : ERR_NO_MEMORY);
    else
        broker_registry_lock_acquire(broker_registry_of(core), &change->lock);
}

static void change_queue(struct mask_change *change)
{
    if (!change)
        return;
    struct masks *masks = change->request->masks;
    if (list_empty(&masks->changes))
        core_task_post(masks->core, &masks->change_task);
    list_push_back(&masks->changes, &change->node);
}

/* Returns NULL after responding with an error. */
static struct mask_change *change_new(struct masks *masks, struct admin_call *call,
                                      const char *operation, enum audit_action action,
                                      enum err (*prepare)(struct mask_change *change))
{
    struct mask_request *request = mask_request_new_change(masks, call);
    if (!request)
        return NULL;
    struct mask_change *change = arena_alloc(&request->arena, sizeof(*change));
    if (!change) {
        mask_request_fail(request, ERR_NO_MEMORY);
        return NULL;
    }
    *change = (struct mask_change){.request = request,
                                   .operation = operation,
                                   .action = action,
                                   .prepare = prepare,
                                   .user = json_get_string(request->body, "user"),
                                   .done = change_decided};
    return change;
}

/* --- the trial of a new mask ------------------------------------------------------------------ */

/* A key can repeat a hidden field in any encoding, so it is hidden even if other fields are kept.
 * The stored mask has the rule, so that its users get the same keys from every node. */
static enum err key_rule_add(struct mask_change *change, const struct broker_mask *mask,
                             bool keys_repeat)
{
    const char *rule = change->definition.rules->key->rule
                           ? NULL
                           : mask_check_key_rule(change->request, mask, keys_repeat);
    return rule ? mask_definition_add_rule(&change->definition, rule, &change->request->arena)
                : ERR_OK;
}

static void trial_done(struct mask_trial *trial, enum err err)
{
    struct mask_change *change = CONTAINER_OF(trial, struct mask_change, trial);
    struct mask_entry *draft = change->entry;
    change->entry = NULL;
    if (!err && trial->hits && !mask_check_matches(change->request, draft, trial))
        err = ERR_INVALID;
    /* A few keys can equal a hidden value by chance. */
    bool keys_repeat = 2 * trial->repeat_count > trial->record_count;
    if (!err)
        err = key_rule_add(change, &draft->mask, keys_repeat);
    broker_table_entry_unref(&draft->mask.entry);
    if (err)
        mask_request_fail(change->request, err);
    else
        change_queue(change);
}

/* The trial can take long, so it runs without the lock. */
static void trial_start(struct mask_change *change)
{
    struct mask_request *request = change->request;
    change->trial = (struct mask_trial){.done = trial_done, .request = request};
    enum err err = definition_read(change, &change->definition);
    if (!err)
        err = entry_make(change, &change->definition);
    if (!err && json_is(json_get(request->body, "unchecked"), JSON_TRUE)) {
        trial_done(&change->trial, ERR_OK);
        return;
    }
    if (!err)
        err = mask_trial_run(&change->trial, change->entry, NULL);
    if (err && change->entry)
        broker_table_entry_unref(&change->entry->mask.entry);
    if (err)
        mask_request_fail(request, err);
}

void mask_change_create(void *arg, struct slice query, struct admin_call *call)
{
    struct mask_change *change = change_new(arg, call, "create", AUDIT_MASK_CREATE, create_prepare);
    if (change)
        trial_start(change);
}

void mask_change_allow(void *arg, struct slice query, struct admin_call *call)
{
    change_queue(change_new(arg, call, "allow", AUDIT_MASK_ALLOW, allow_prepare));
}

void mask_change_revoke(void *arg, struct slice query, struct admin_call *call)
{
    change_queue(change_new(arg, call, "revoke", AUDIT_MASK_REVOKE, revoke_prepare));
}

void mask_change_revoke_own(struct mask_request *request, struct slice user)
{
    struct mask_change *change = arena_alloc(&request->arena, sizeof(*change));
    if (!change) {
        mask_request_fail(request, ERR_NO_MEMORY);
        return;
    }
    *change = (struct mask_change){.request = request,
                                   .operation = "revoke",
                                   .action = AUDIT_MASK_REVOKE,
                                   .prepare = revoke_prepare,
                                   .user = user,
                                   .done = change_decided};
    change_queue(change);
}

void mask_change_delete(void *arg, struct slice query, struct admin_call *call)
{
    change_queue(change_new(arg, call, "delete", AUDIT_MASK_DELETE, delete_prepare));
}
