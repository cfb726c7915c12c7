// Refuses the removal of a mask if that would give a user access to derived data.
// SPDX-License-Identifier: Apache-2.0
//
// A derived topic keeps its records when the mask of its source is deleted. The check compares the
// verdicts before and after the removal. Only the ACLs and the masks distinguish users, so it tries
// each user and host that they name, and one other user.
#include "broker/account.h"
#include "broker/authorizer_state.h"
#include "broker/derived.h"
#include "broker/mask.h"
#include "lib/security/acl_host.h"

#define ANY_USER SLICE_LITERAL("*")

struct reader {
    struct security_principal principal;
    struct broker_caller caller;
};

struct check {
    struct core *core;
    const struct broker_derived_removal *removal;
    struct slice account; /* its name */
    struct slice prefix;
    struct map readers; /* by address and name; empty until they are needed */
    struct arena arena;
    struct diag *diag;
    enum err err;
};

static bool reader_add(struct check *check, struct slice user, struct slice host)
{
    const struct security_acl_host parsed = security_acl_host_parse(host);
    struct slice key = {.size = sizeof(parsed.address) + user.size};
    uint8_t *bytes = arena_alloc(&check->arena, key.size);
    if (!bytes)
        return false;
    memcpy(bytes, parsed.address, sizeof(parsed.address));
    (void)slice_put(bytes + sizeof(parsed.address), user);
    key.data = bytes;
    if (user.size == 0 || map_get(&check->readers, key))
        return true;
    struct reader *reader = arena_alloc(&check->arena, sizeof(*reader));
    if (!reader)
        return false;
    *reader = (struct reader){
        .principal = {.login = SECURITY_LOGIN_PASSWORD, .account = check->account, .name = user},
        .caller.principal = &reader->principal};
    memcpy(reader->caller.address, parsed.address, sizeof(parsed.address));
    return map_put(&check->readers, key, reader, NULL);
}

static bool readers_list(struct check *check)
{
    const struct security_acl *acl;
    const struct broker_mask *mask;
    bool is_whole = reader_add(check, ANY_USER, ANY_USER);
    for (size_t at = 0;
         is_whole && (acl = broker_authorizer_next_of(check->core, check->prefix, &at));)
        is_whole = acl->resource != SECURITY_ACL_TOPIC ||
                   reader_add(check, security_acl_user(acl->principal), acl->host);
    for (size_t at = 0; (mask = broker_table_next(check->core, BROKER_TABLE_MASK, &at));)
        for (size_t i = 0; i < mask->user_count && slice_equal(mask->account, check->prefix); i++)
            is_whole &= reader_add(check, mask->users[i], ANY_USER);
    return is_whole;
}

/* Whether only the masks of the sources keep the caller from reading. */
static bool is_kept_out(const struct check *check, const struct broker_caller *caller,
                        enum broker_derived_kind kind, struct slice name)
{
    const struct broker_mask *own = NULL;
    bool has_read =
        broker_authorizer_grants(check->core, caller, SECURITY_ACL_TOPIC, SECURITY_ACL_READ, name);
    /* A mask with the exact name opens a topic, but READ would then show it in clear. */
    bool has_prefix = !has_read && kind == BROKER_DERIVED_TOPIC &&
                      broker_mask_judge(check->core, caller, name, &own) == BROKER_MASK_DERIVED &&
                      own != check->removal->mask;
    return (has_read || has_prefix) &&
           broker_derived_judge_after(check->core, caller, kind, name, NULL);
}

static enum err refuse(const struct check *check, struct slice user, struct slice name)
{
    bool is_named = !slice_equal(user, ANY_USER);
    diag_set(check->diag,
             "%s%.*s could then read %.*s, which has data of a masked source. First remove that "
             "right, grant READ on the source, or delete the data.",
             is_named ? "The user " : "A user", is_named ? (int)MIN(user.size, 100) : 0,
             (const char *)user.data, (int)name.size, (const char *)name.data);
    return ERR_INVALID;
}

static enum err output_check(struct check *check, enum broker_derived_kind kind, struct slice name)
{
    const struct broker_derived_removal *removal = check->removal;
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    const struct reader *reader;
    struct slice plain = name;
    if (!broker_authorizer_is_in_account(check->prefix, SECURITY_ACL_TOPIC, &plain, memory))
        return ERR_OK;
    if (kind == BROKER_DERIVED_MQTT) {
        if (!broker_derived_judge_after(check->core, NULL, kind, name, NULL) ||
            broker_derived_judge_after(check->core, NULL, kind, name, removal))
            return ERR_OK;
        diag_set(check->diag, "An MQTT sink would then publish %.*s in clear. First drop the sink.",
                 (int)plain.size, (const char *)plain.data);
        return ERR_INVALID;
    }
    if (check->readers.count == 0 && !readers_list(check)) {
        diag_set(check->diag, "The server has no memory to check the readers of derived topics.");
        return ERR_NO_MEMORY;
    }
    for (size_t at = 0; (reader = map_next(&check->readers, &at));)
        if (is_kept_out(check, &reader->caller, kind, name) &&
            !broker_derived_judge_after(check->core, &reader->caller, kind, name, removal))
            return refuse(check, reader->principal.name, plain);
    return ERR_OK;
}

static bool copy_check(void *arg, enum broker_derived_kind kind, struct slice name)
{
    struct check *check = arg;
    check->err = output_check(check, kind, name);
    return check->err == ERR_OK;
}

/* memory must hold BROKER_TOPIC_NAME_SIZE_MAX bytes. */
static struct slice account_of(const struct broker_mask *mask, uint8_t *memory)
{
    struct slice name = broker_account_of(mask->account, memory);
    return name.data ? name : SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL);
}

enum err broker_derived_removal_check(struct core *core,
                                      const struct broker_derived_removal *removal,
                                      struct diag *diag)
{
    uint8_t name[BROKER_TOPIC_NAME_SIZE_MAX], prefix[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    const struct security_principal member = {.login = SECURITY_LOGIN_PASSWORD,
                                              .account = account_of(removal->mask, name)};
    if (!broker_authorizer_is_enabled(core))
        return ERR_OK;
    if (!broker_derived_is_current(core)) {
        diag_set(diag, "%s", broker_derived_reason(BROKER_DERIVED_PENDING));
        return ERR_BUSY;
    }
    struct check check = {.core = core,
                          .removal = removal,
                          .account = member.account,
                          .prefix = broker_account_prefix(&member, prefix),
                          .diag = diag};
    map_init(&check.readers, core_random(core));
    arena_init(&check.arena, 0);
    (void)broker_derived_each_copy(core, copy_check, &check);
    map_deinit(&check.readers);
    arena_deinit(&check.arena);
    return check.err;
}
