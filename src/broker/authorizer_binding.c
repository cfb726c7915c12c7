// Decides which subjects a user may bind to a topic or a stream.
// SPDX-License-Identifier: Apache-2.0
//
// A binding lets the topic's readers see the messages of a subject, and puts its publishers and
// subscribers under the topic's ACLs. Rights on the topic alone are therefore not enough.
#include "broker/authorizer_binding.h"

#include "broker/run_as.h"
#include "broker/state.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/subject.h"

#define SHOWN_SIZE_MAX ((size_t)80)

static struct slice without_start(struct slice text, const char *start)
{
    return slice_make(text.data + strlen(start), text.size - strlen(start));
}

static bool is_within(struct slice name, struct slice subject)
{
    return slice_has_prefix(subject, name) &&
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

static bool needs_right(const struct broker_authorizer_binding *binding, struct slice subject)
{
    if (broker_authorizer_binding_is_own(binding->name, subject))
        return false;
    for (size_t i = 0; i < binding->before_count; i++)
        if (subject_is_subset(subject, binding->before[i]))
            return false;
    return true;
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
    const char *rule = broker_settings_now(core)->nats_bindings;
    if (strcmp(rule, "any") == 0 ||
        broker_run_as_allows(core, binding->run_as, binding->account, SECURITY_ACL_ALTER,
                             SLICE_NULL) ||
        broker_authorizer_binding_permits(binding, &nothing))
        return ERR_OK;
    broker_authorizer_binding_fn check_subscriber =
        strcmp(rule, "subscribable") == 0 ? broker_core(core)->check_subscriber : NULL;
    enum err err = check_subscriber ? check_subscriber(core, binding) : ERR_ACCESS;
    if (err)
        diag_set(diag,
                 "binding the subject '%.*s', which is outside the name of the topic or stream, "
                 "requires %sALTER on the cluster (leat.nats.bindings)",
                 (int)MIN(binding->out_denied.size, SHOWN_SIZE_MAX),
                 (const char *)binding->out_denied.data,
                 check_subscriber ? "a NATS login that may subscribe to it, or " : "");
    return err;
}
