// Lists the access that an administrator may not expect, for leat doctor.
// SPDX-License-Identifier: Apache-2.0
//
// /api/v1/acls/review[?after=NEXT]
//
// A topic does not record who has bound its subjects. A binding is therefore doubtful if a user who
// may create or configure the topic could not add it now.
#include "broker/authorizer_accounts.h"
#include "broker/authorizer_binding.h"
#include "broker/binding.h"
#include "broker/run_as.h"
#include "broker/stream_config.h"
#include "broker/topic_name.h"
#include "http/console/state.h"
#include "lib/base/slice_prefix.h"
#include "state/users/password.h"

/* The work of one response, in units of one comparison with an ACL. */
#define WORK_MAX   500000
#define CHECK_WORK 100
#define TOPIC_WORK 2000

struct review {
    struct core *core;
    struct broker_caller caller;
    struct slice account; /* its name */
    struct slice prefix;  /* of the account; null for $G */
    struct json_writer *w;
    size_t work;
};

static void finding_begin(struct json_writer *w, const char *kind, struct slice name)
{
    json_object(w, NULL);
    json_text(w, "kind", kind);
    json_string(w, "name", name);
}

/* --- bindings --------------------------------------------------------------------------------- */

/* Returns the user whom the ACL allows to create or configure the topic, or a null slice. */
static struct slice configurer_of(const struct security_acl *acl, struct slice topic)
{
    bool creates = acl->operation == SECURITY_ACL_ALL || acl->operation == SECURITY_ACL_CREATE;
    bool is_named = acl->pattern == SECURITY_ACL_PREFIXED
                        ? slice_has_prefix(topic, acl->name)
                        : slice_equal(topic, acl->name) || slice_equal_text(acl->name, "*");
    bool applies = acl->resource == SECURITY_ACL_TOPIC
                       ? is_named && (creates || acl->operation == SECURITY_ACL_ALTER_CONFIGS)
                       : acl->resource == SECURITY_ACL_CLUSTER && creates;
    return applies && acl->permission == SECURITY_ACL_ALLOW ? security_acl_user(acl->principal)
                                                            : SLICE_NULL;
}

/* Adds a finding and returns true if the user, at the caller's address, may not bind a subject. */
static bool user_review(struct review *review, struct broker_authorizer_binding binding,
                        struct slice user)
{
    const struct security_principal principal = {.name = user};
    struct broker_caller caller = review->caller;
    struct text run_as = {0};
    caller.principal = &principal;
    broker_run_as_format(&caller, SLICE_NULL, &run_as);
    binding.run_as = text_slice(&run_as);
    bool is_doubtful = broker_authorizer_binding_check(review->core, &binding, NULL) != ERR_OK;
    review->w->out->failed |= run_as.failed;
    review->work += CHECK_WORK + binding.subject_count;
    text_deinit(&run_as);
    if (!is_doubtful)
        return false;
    finding_begin(review->w, "binding", binding.name);
    json_string(review->w, "subject", binding.out_denied);
    json_string(review->w, "user", user);
    json_end(review->w);
    return true;
}

static void binding_review(struct review *review, const struct broker_topic *topic,
                           struct broker_authorizer_binding binding)
{
    const struct security_acl *acl;
    size_t position = 0, own_count = 0;
    for (size_t i = 0; i < binding.subject_count; i++)
        own_count += broker_authorizer_binding_is_own(binding.name, binding.subjects[i]);
    if (own_count == binding.subject_count)
        return;
    /* allow.everyone.if.no.acl.found gives rights to users whom no ACL names. */
    bool is_found = broker_run_as_allows(review->core, SLICE_LITERAL(":: *"), review->account,
                                         SECURITY_ACL_ALTER_CONFIGS, topic->name) &&
                    user_review(review, binding, SLICE_LITERAL("*"));
    while (!is_found &&
           (acl = broker_authorizer_next_of(review->core, review->prefix, &position))) {
        struct slice user = configurer_of(acl, binding.name);
        is_found = user.data && user_review(review, binding, user);
    }
    review->work += position;
}

/* --- topics and streams ----------------------------------------------------------------------- */

/* A hidden topic has its subjects only in the stream's configuration. Reserved subjects are left
 * out, because they have always needed ALTER on the cluster. Returns false if out of memory. */
static bool subjects_read(const struct json_node *config, struct arena *arena,
                          struct broker_authorizer_binding *binding)
{
    const struct json_node *list = json_get(config, "subjects");
    if (!json_is(list, JSON_ARRAY))
        return true;
    struct slice *subjects = arena_alloc_array(arena, list->count + 1, sizeof(*subjects));
    binding->subjects = subjects;
    for (const struct json_node *at = list->first; at && subjects; at = at->next)
        if (!broker_binding_is_reserved(at->text))
            subjects[binding->subject_count++] = at->text;
    return subjects != NULL;
}

static void topic_review(struct review *review, const struct broker_topic *topic)
{
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    const struct broker_stream_config *stream = topic->stream_config;
    struct broker_authorizer_binding binding = {
        .account = review->account,
        .name = broker_account_topic_plain(topic->name, memory),
        .subjects = topic->binding ? topic->binding->filters : NULL,
        .subject_count = topic->binding ? topic->binding->count : 0,
    };
    struct json_node *config = NULL;
    struct arena arena;
    arena_init(&arena, 0);
    review->work += TOPIC_WORK + (stream ? stream->size : 0);
    if (stream && json_parse(slice_make(stream->text, stream->size), JSON_TREE_UNIQUE, &arena,
                             &config) != ERR_OK)
        review->w->out->failed = true;
    if (broker_topic_name_is_hidden(topic->name) && !subjects_read(config, &arena, &binding))
        review->w->out->failed = true;
    binding_review(review, topic, binding);
    arena_deinit(&arena);
}

/* Returns the stored name after which the next response continues, or null at the end. */
static struct slice topics_review(struct review *review, struct slice after)
{
    struct core *core = review->core;
    const struct broker_topic *topic;
    if (!broker_authorizer_is_enabled(core))
        return SLICE_NULL;
    for (; (topic = broker_topic_after(core, BROKER_SCOPE_BOTH, after)); after = topic->name) {
        if (!broker_authorizer_allows(core, &review->caller, SECURITY_ACL_TOPIC,
                                      SECURITY_ACL_DESCRIBE_CONFIGS, topic->name))
            continue;
        if (topic->binding || topic->stream_config)
            topic_review(review, topic);
        review->work += CHECK_WORK;
        if (review->work >= WORK_MAX)
            return topic->name;
    }
    return SLICE_NULL;
}

/* --- users ------------------------------------------------------------------------------------ */

static void users_review(const struct review *review)
{
    struct slice account = review->prefix.data ? review->account : SLICE_NULL;
    struct users_scram_user user;
    for (size_t position = 0; users_scram_next(review->core, &position, &user);) {
        if (!slice_equal(user.account, account) ||
            user.keys != users_password_find_older(review->core, user.name))
            continue;
        finding_begin(review->w, "passwords", user.name);
        json_end(review->w);
    }
}

/* --- accounts --------------------------------------------------------------------------------- */

static void accounts_review(const struct review *review)
{
    uint8_t memory[SECURITY_ACL_NAME_SIZE_MAX];
    struct slice name;
    size_t position = 0;
    while ((name = broker_authorizer_accounts_next_open(review->core, &position, memory)).data) {
        if (review->prefix.data && !slice_equal(name, review->account))
            continue;
        finding_begin(review->w, "open", name);
        json_end(review->w);
    }
}

void console_acl_review(void *arg, struct slice query, struct admin_call *call)
{
    const struct console *console = arg;
    const struct security_principal *principal = admin_principal(call);
    uint8_t prefix[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    struct review review = {.core = reactor_core(console->options.reactor, 0),
                            .prefix = broker_account_prefix(principal, prefix),
                            .w = JSON_WRITER(&(struct text){0}, JSON_PLAIN)};
    struct slice after = SLICE_NULL;
    review.account =
        review.prefix.data ? principal->account : SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL);
    console_caller(call, &review.caller);
    if (!broker_authorizer_allows(review.core, &review.caller, SECURITY_ACL_CLUSTER,
                                  SECURITY_ACL_DESCRIBE,
                                  SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME))) {
        admin_refuse(call, 403, "Viewing ACLs requires DESCRIBE on the cluster.");
        return;
    }
    json_object(review.w, NULL);
    json_array(review.w, "findings");
    if (!admin_http_query(query, "after", &after)) { /* a stored name needs no escapes */
        users_review(&review);
        accounts_review(&review);
    }
    struct slice next = topics_review(&review, after);
    json_end(review.w);
    json_string_nonempty(review.w, "next", next);
    console_respond(call, review.w);
}
