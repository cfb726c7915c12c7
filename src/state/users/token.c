// Stores delegation tokens in a broker table, and creates, renews and expires them.
// SPDX-License-Identifier: Apache-2.0
#include "state/users/token.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdlib.h>

#include "broker/account.h"
#include "broker/settings.h"
#include "state/users/token_state.h"

/* The entry's key is the token's id. */
struct token_entry {
    struct table_entry entry;
    struct users_token token; /* its strings point into record */
    size_t record_size;
    uint8_t record[] COUNTED_BY(record_size);
};

bool users_token_sign(struct slice secret, struct slice id, uint8_t out[USERS_TOKEN_HMAC_SIZE])
{
    return HMAC(EVP_sha512(), secret.data, (int)secret.size, id.data, id.size, out, NULL) != NULL;
}

/* --- the table -------------------------------------------------------------------------------- */

static enum err entry_new(struct core *core, struct slice key, struct slice record,
                          struct table_entry **out)
{
    struct slice secret = broker_token_secret(broker_of(core));
    struct token_entry *entry = broker_table_entry_new(core, sizeof(*entry) + record.size, key);
    if (!entry)
        return ERR_NO_MEMORY;
    entry->record_size = record.size;
    memcpy(entry->record, record.data, record.size);
    enum err err = users_token_record_decode(slice_make(entry->record, record.size), &entry->token);
    if (!err && !slice_equal(entry->token.id, key))
        err = ERR_CORRUPT;
    if (!err && secret.size > 0 && !users_token_sign(secret, key, entry->token.hmac))
        err = ERR_NO_MEMORY;
    if (err)
        broker_table_entry_unref(&entry->entry);
    else
        *out = &entry->entry;
    return err;
}

static enum err entry_decode(struct core *core, struct slice key, struct slice value,
                             struct table_entry **out, struct diag *diag)
{
    return entry_new(core, key, value, out);
}

static void entry_encode(const struct table_entry *entry, struct text *out)
{
    const struct token_entry *token = CONTAINER_OF(entry, struct token_entry, entry);
    text_add(out, slice_make(token->record, token->record_size));
}

static bool entry_is_shared(struct core *core, const struct table_entry *entry)
{
    return !broker_account_has_id(NULL,
                                  CONTAINER_OF(entry, struct token_entry, entry)->token.owner);
}

struct table_entry *users_token_entry_adopt(struct core *core, struct slice record, enum err *err)
{
    struct table_entry *entry = NULL;
    struct users_token token;
    if (!users_token_record_decode(record, &token) && broker_account_has_id(NULL, token.owner))
        *err = entry_new(core, token.id, record, &entry);
    return entry;
}

static int64_t end_ms(const struct users_token *token)
{
    return MIN(token->expires_ms, token->max_ms);
}

/* The compiled form of the table is the time of its first expiry. Runs on any thread. */
static enum err table_compile(struct core *core, const struct map *entries, const void *base,
                              void **out)
{
    const struct token_entry *entry;
    int64_t *first_ms = malloc(sizeof(*first_ms));
    if (!first_ms)
        return ERR_NO_MEMORY;
    *first_ms = base ? *(const int64_t *)base : INT64_MAX;
    for (size_t position = 0; (entry = map_next(entries, &position));)
        *first_ms = MIN(*first_ms, end_ms(&entry->token));
    *out = first_ms;
    return ERR_OK;
}

const struct broker_table_kind users_token_table = {
    .id = BROKER_TABLE_TOKEN,
    .prefix = "delegation-token/",
    .what = "a delegation token",
    .count_max = USERS_TOKEN_COUNT_MAX,
    .decode = entry_decode,
    .encode = entry_encode,
    .compile = table_compile,
    .release = free,
    .is_shared = entry_is_shared,
    .keeps_local = true,
};

/* --- reading ---------------------------------------------------------------------------------- */

static bool has_expired(const struct users_token *token, int64_t now_ms)
{
    return end_ms(token) <= now_ms;
}

bool users_token_is_on(const struct core *core)
{
    return broker_token_secret(broker_of(core)).size > 0;
}

const struct users_token *users_token_find(const struct core *core, struct slice id)
{
    const struct token_entry *entry =
        users_token_is_on(core) ? broker_table_find(core, BROKER_TABLE_TOKEN, id) : NULL;
    return entry && !has_expired(&entry->token, core_wall_ms(core)) ? &entry->token : NULL;
}

const struct users_token *users_token_next(const struct core *core, size_t *position)
{
    const struct token_entry *entry;
    do {
        entry = broker_table_next(core, BROKER_TABLE_TOKEN, position);
    } while (entry && has_expired(&entry->token, core_wall_ms(core)));
    return entry ? &entry->token : NULL;
}

size_t users_token_count(const struct core *core)
{
    return broker_table_count(core, BROKER_TABLE_TOKEN);
}

bool users_token_belongs(const struct users_token *token, struct slice user)
{
    struct slice renewers = token->renewers, name;
    bool is_theirs = slice_equal(token->owner, user);
    while (!is_theirs && users_token_renewer(&renewers, &name))
        is_theirs = slice_equal(name, user);
    return is_theirs;
}

/* --- changing --------------------------------------------------------------------------------- */

/* Removes expired tokens. They are already invisible, and every change prunes them. */
static enum err prune(struct broker_table_change *change, int64_t now_ms)
{
    const struct core *core = broker_table_change_core(change);
    const int64_t *first_ms = broker_table_now(core, BROKER_TABLE_TOKEN)->compiled;
    if (now_ms < *first_ms)
        return ERR_OK;
    const struct token_entry *entry;
    size_t position = 0;
    enum err err = ERR_OK;
    while (!err && (entry = broker_table_next(core, BROKER_TABLE_TOKEN, &position)))
        if (has_expired(&entry->token, now_ms))
            err = broker_table_change_remove(change, entry->entry.key);
    return err;
}

static enum err put(struct broker_table_change *change, const struct users_token *token,
                    struct users_token *out)
{
    struct table_entry *entry = NULL;
    struct codec_output record;
    codec_output_init(&record, INT32_MAX);
    enum err err = users_token_record_encode(token, &record);
    if (!err)
        err = entry_new(broker_table_change_core(change), token->id,
                        slice_make(record.data, record.size), &entry);
    codec_output_deinit(&record);
    if (err)
        return err;
    *out = *token;
    memcpy(out->hmac, CONTAINER_OF(entry, struct token_entry, entry)->token.hmac,
           sizeof(out->hmac));
    return broker_table_change_put(change, entry);
}

static int64_t later(int64_t now_ms, int64_t period_ms, int64_t at_most_ms)
{
    int64_t sum;
    return __builtin_add_overflow(now_ms, period_ms, &sum) ? at_most_ms : MIN(sum, at_most_ms);
}

static enum err create_prepare(struct broker_table_change *change, struct broker_call *call)
{
    struct users_token_create *create = CONTAINER_OF(call, struct users_token_create, call);
    struct core *core = broker_table_change_core(change);
    const struct broker_settings *settings = broker_settings_now(core);
    int64_t now_ms = core_wall_ms(core), life_ms = settings->delegation_token_max_lifetime_ms;
    struct os *os = core_os(core);
    uint8_t random[16];
    os->ops->random(os, random, sizeof(random));
    struct uuid id = uuid_from_random(random);
    uuid_to_text(&id, create->out_id);
    if (create->life_ms > 0)
        life_ms = MIN(life_ms, create->life_ms);
    struct users_token token = {
        .id = slice_text(create->out_id),
        .owner = create->owner,
        .requester = create->requester,
        .renewer_count = create->renewer_count,
        .issued_ms = now_ms,
        .max_ms = later(now_ms, life_ms, INT64_MAX),
    };
    token.expires_ms = later(now_ms, settings->delegation_token_expiry_time_ms, token.max_ms);
    struct codec_output renewers;
    struct form_out w = {.out = &renewers};
    codec_output_init(&renewers, INT32_MAX);
    for (size_t i = 0; i < create->renewer_count; i++)
        users_token_record_put_user(&w, create->renewers[i]);
    token.renewers = slice_make(renewers.data, renewers.size);
    enum err err = w.err ? w.err : prune(change, now_ms);
    if (!err)
        err = put(change, &token, &create->out);
    create->out.renewers = SLICE_NULL;
    codec_output_deinit(&renewers);
    return err;
}

static void create_serve(struct core *core, struct broker_call *call)
{
    const struct broker_table_request request = {.kind = &users_token_table,
                                                 .prepare = create_prepare};
    broker_table_serve(core, call, &request);
}

void users_token_create(struct core *core, struct users_token_create *create)
{
    broker_call_to_owner(core, &create->call, create_serve);
}

static const struct users_token *find_hmac(const struct core *core, struct slice hmac)
{
    const struct token_entry *entry, *found = NULL;
    size_t position = 0;
    while (users_token_is_on(core) && hmac.size == USERS_TOKEN_HMAC_SIZE && !found &&
           (entry = broker_table_next(core, BROKER_TABLE_TOKEN, &position)))
        if (CRYPTO_memcmp(entry->token.hmac, hmac.data, hmac.size) == 0)
            found = entry;
    return found ? &found->token : NULL;
}

/* Returns the part of a stored name that names its account. */
static struct slice account_of(struct slice user)
{
    return slice_make(user.data, user.size - broker_account_id_plain(user).size);
}

static enum err change_prepare(struct broker_table_change *change, struct broker_call *call)
{
    struct users_token_change *wanted = CONTAINER_OF(call, struct users_token_change, call);
    struct core *core = broker_table_change_core(change);
    int64_t now_ms = core_wall_ms(core), period_ms = wanted->period_ms;
    const struct users_token *found = find_hmac(core, wanted->hmac);
    if (!found || !slice_equal(account_of(found->owner), account_of(wanted->user)))
        return ERR_NOT_FOUND;
    bool is_removal = !wanted->is_renewal && period_ms < 0;
    if (has_expired(found, now_ms) && !is_removal)
        return ERR_TIMEOUT;
    if (!users_token_belongs(found, wanted->user))
        return ERR_ACCESS;
    enum err err = prune(change, now_ms);
    wanted->out_expires_ms = now_ms;
    if (err || has_expired(found, now_ms))
        return err;
    if (is_removal)
        return broker_table_change_remove(change, found->id);
    struct users_token token = *found, out;
    int64_t usual_ms = broker_settings_now(core)->delegation_token_expiry_time_ms;
    if (wanted->is_renewal)
        period_ms = period_ms > 0 ? MIN(period_ms, usual_ms) : usual_ms;
    token.expires_ms = later(now_ms, period_ms, token.max_ms);
    wanted->out_expires_ms = token.expires_ms;
    return put(change, &token, &out);
}

static void change_serve(struct core *core, struct broker_call *call)
{
    const struct broker_table_request request = {.kind = &users_token_table,
                                                 .prepare = change_prepare};
    broker_table_serve(core, call, &request);
}

void users_token_change(struct core *core, struct users_token_change *change)
{
    broker_call_to_owner(core, &change->call, change_serve);
}

const struct broker_module users_token_module = {.table = &users_token_table};
