// Creates, shares and frees principals.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/principal.h"

#include <stdlib.h>

#define NO_LIMITS                                                                                  \
    {                                                                                              \
        .subscriptions_max = -1, .payload_size_max = -1                                            \
    }

const struct security_principal security_principal_anonymous = {
    .login = SECURITY_LOGIN_NONE,
    .account = SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL),
    .name = SLICE_LITERAL("ANONYMOUS"),
    .limits = NO_LIMITS,
};

static struct slice copied(uint8_t *to, struct slice text)
{
    if (text.size > 0)
        memcpy(to, text.data, text.size);
    return slice_make(to, text.size);
}

const struct security_principal *
security_principal_new(const struct security_principal_options *options)
{
    struct slice account =
        options->account.data ? options->account : SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL);
    struct security_principal *principal =
        malloc(sizeof(*principal) + account.size + options->name.size);
    if (!principal) {
        if (options->release)
            options->release(options->take_owner);
        return NULL;
    }
    uint8_t *text = (uint8_t *)(principal + 1);
    *principal = (struct security_principal){
        .refs = 1,
        .login = options->login,
        .account = copied(text, account),
        .name = copied(text + account.size, options->name),
        .permissions = options->permissions,
        .limits = NO_LIMITS,
        .expires_ms = options->expires_ms,
        .is_system = options->is_system,
        .owner = options->take_owner,
        .release = options->release,
    };
    if (options->limits)
        principal->limits = *options->limits;
    return principal;
}

/* Returns the reference count, the only mutable field, or NULL for a static principal, which may be
 * in read-only memory. */
static _Atomic uint32_t *counted(const struct security_principal *principal)
{
    _Atomic uint32_t *refs = &((struct security_principal *)principal)->refs;
    return atomic_load_explicit(refs, memory_order_relaxed) > 0 ? refs : NULL;
}

const struct security_principal *security_principal_ref(const struct security_principal *principal)
{
    _Atomic uint32_t *refs = counted(principal);
    if (refs)
        atomic_fetch_add_explicit(refs, 1, memory_order_relaxed);
    return principal;
}

void security_principal_unref(const struct security_principal *principal)
{
    _Atomic uint32_t *refs = principal ? counted(principal) : NULL;
    if (!refs || atomic_fetch_sub(refs, 1) > 1)
        return;
    if (principal->release)
        principal->release(principal->owner);
    free((void *)principal);
}

bool security_principal_name_is_valid(struct slice name)
{
    if (name.size == 0 || name.size > SECURITY_NAME_SIZE_MAX || slice_equal_text(name, "*") ||
        slice_equal_text(name, "ANONYMOUS"))
        return false;
    for (size_t i = 0; i < name.size; i++)
        if (name.data[i] < ' ' || name.data[i] == 0x7f)
            return false;
    return true;
}

bool security_principal_is_same(const struct security_principal *a,
                                const struct security_principal *b)
{
    return slice_equal(a->name, b->name) && slice_equal(a->account, b->account);
}
