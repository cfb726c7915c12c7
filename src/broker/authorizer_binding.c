// Decides which subjects a user may bind to a topic or a stream.
// SPDX-License-Identifier: Apache-2.0
//
// A binding lets the topic's readers see the messages of a subject, and puts its publishers and
// subscribers under the topic's ACLs. Rights on the topic alone are therefore not enough.
#include "broker/authorizer_binding.h"

#include "broker/account.h"
#include "broker/authorizer_state.h"
#include "broker/run_as.h"
#include "broker/state.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/subject.h"
#include "lib/security/acl_explain.h"
#include "lib/security/acl_namespace.h"

#define SHOWN_SIZE_MAX ((size_t)80)

static struct slice without_start(struct slice text, const char *start)
{
    return slice_make(text.data + strlen(start), text.size - strlen(start));
}

static bool is_within(struct slice name, struct slice subject)
{
    return subject.size >= name.size &&
           strncasecmp((const char *)subject.data, (const char *)name.data, name.size) == 0 &&
           (subject.size == name.size || subject.data[name.size] == '.');
}

bool broker_authorizer_binding_is_own(struct slice name, struct slice subject)
{
    /* Clients derive both the stream and the subjects of a bucket from the bucket's name. */
    static const struct {
        const char *stream;
        const char *subject;
    } buckets[] = {{"KV_", "$KV."}, {"OBJ_", "$O."}};
    for (size_t i = 0; i < COUNT_OF(buckets); i++)
        if (slice_has_prefix_text(name, buckets[i].stream) &&
            slice_has_prefix_text(subject, buckets[i].subject))
            return is_within(without_start(name, buckets[i].stream),
                             without_start(subject, buckets[i].subject));
    return is_within(name, subject);
}

static bool gets_all(const struct security_permissions *permissions, struct slice subject)
{
    return security_permissions_subscribe(permissions, subject, SLICE_NULL) &&
           !security_permissions_filters(permissions, subject, SLICE_NULL);
}

/* The ACLs of an account, and the user who asks. */
struct broker_authorizer_binding_grants {
    const struct security_acl_set *acls;
    struct slice user;
    uint8_t address[SECURITY_ACL_ADDRESS_SIZE];
};

/* Returns false if the user is unknown. */
static bool grants_find(const struct core *core, const struct broker_authorizer_binding *binding,
                        struct broker_authorizer_binding_grants *out)
{
    uint8_t prefix[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    const struct security_principal owner = {.account = binding->account};
    struct broker_run_as user;
    if (!broker_run_as_parse(binding->run_as, &user))
        return false;
    out->acls = broker_authorizer_set(core, broker_account_prefix(&owner, prefix));
    out->user = user.name;
    return security_acl_address(user.address, out->address);
}

static bool is_granted(const struct broker_authorizer_binding_grants *grants, struct slice subject)
{
    struct text name = {0};
    text_add_text(&name, SECURITY_ACL_SUBJECTS);
    text_add(&name, subject);
    const struct security_acl_query query = {.resource = SECURITY_ACL_TOPIC,
                                             .operation = SECURITY_ACL_CREATE,
                                             .name = text_slice(&name),
                                             .user = grants->user,
                                             .address = grants->address};
    bool is_allowed = !name.failed && security_acl_namespace_allows(grants->acls, &query,
                                                                    strlen(SECURITY_ACL_SUBJECTS));
    text_deinit(&name);
    return is_allowed;
}

static bool needs_right(const struct broker_authorizer_binding *binding, struct slice subject)
{
    if (broker_authorizer_binding_is_own(binding->name, subject))
        return false;
    for (size_t i = 0; i < binding->before_count; i++)
        if (subject_is_subset(subject, binding->before[i]))
            return false;
    return !binding->grants || !is_granted(binding->grants, subject);
}

bool broker_authorizer_binding_permits(struct broker_authorizer_binding *binding,
                                       const struct security_permissions *permissions)
{
    for (size_t i = 0; i < binding->subject_count; i++) {
        struct slice subject = binding->subjects[i];
        if (!gets_all(permissions, subject) && needs_right(binding, subject)) {
            binding->out_denied = subject;
            return false;
        }
    }
    return true;
}

void broker_authorizer_binding_set_logins(struct core *core, broker_authorizer_binding_fn fn)
{
    broker_core(core)->check_subscriber = fn;
}

enum err broker_authorizer_binding_check(struct core *core,
                                         struct broker_authorizer_binding *binding,
                                         struct diag *diag)
{
    static const struct security_permissions nothing = {.subscribe_allow.is_set = true};
    struct broker_authorizer_binding_grants grants = {0};
    if (broker_run_as_allows(core, binding->run_as, binding->account, SECURITY_ACL_ALTER,
                             SLICE_NULL) ||
        broker_authorizer_binding_permits(binding, &nothing))
        return ERR_OK;
    broker_authorizer_binding_fn check_subscriber =
        strcmp(broker_settings_now(core)->nats_bindings, "subscribable") == 0
            ? broker_core(core)->check_subscriber
            : NULL;
    binding->grants = grants_find(core, binding, &grants) ? &grants : NULL;
    enum err err = broker_authorizer_binding_permits(binding, &nothing) ? ERR_OK
                   : check_subscriber ? check_subscriber(core, binding)
                                      : ERR_ACCESS;
    binding->grants = NULL;
    if (err == ERR_NO_MEMORY)
        diag_set(diag, "%s", err_text(err));
    else if (err)
        diag_set(diag,
                 "binding a subject outside the name of the topic or stream requires %sCREATE on "
                 "'" SECURITY_ACL_SUBJECTS "%.*s' (leat.nats.bindings)",
                 check_subscriber ? "a NATS login that may subscribe to it, or " : "",
                 (int)MIN(binding->out_denied.size, SHOWN_SIZE_MAX),
                 (const char *)binding->out_denied.data);
    return err;
}
