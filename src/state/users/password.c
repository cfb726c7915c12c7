// Stores which SHA-256 credentials a later SHA-512 credential has superseded.
// SPDX-License-Identifier: Apache-2.0
//
// An entry's key is the user's name. Its value is the version byte 1, followed by the stored key of
// the superseded credential. The entry therefore loses its effect when that credential is replaced.
#include "state/users/password.h"

#include "broker/table.h"

#define VERSION  1
#define KEY_SIZE 32

struct superseded {
    struct table_entry entry;
    uint8_t stored_key[KEY_SIZE];
};

static struct table_entry *entry_new(struct core *core, struct slice name, const uint8_t *key)
{
    struct superseded *old = broker_table_entry_new(core, sizeof(*old), name);
    if (!old)
        return NULL;
    memcpy(old->stored_key, key, KEY_SIZE);
    return &old->entry;
}

static enum err entry_decode(struct core *core, struct slice key, struct slice value,
                             struct table_entry **out, struct diag *diag)
{
    if (value.size != 1 + KEY_SIZE || value.data[0] != VERSION)
        return ERR_CORRUPT;
    *out = entry_new(core, key, value.data + 1);
    return *out ? ERR_OK : ERR_NO_MEMORY;
}

static void entry_encode(const struct table_entry *entry, struct text *out)
{
    text_add(out, slice_make(&(uint8_t){VERSION}, 1));
    text_add(out, slice_make(CONTAINER_OF(entry, struct superseded, entry)->stored_key, KEY_SIZE));
}

static bool entry_is_shared(struct core *core, const struct table_entry *entry)
{
    return true;
}

static const struct broker_table_kind table = {
    .id = BROKER_TABLE_PASSWORD,
    .prefix = "user-superseded/",
    .what = "the order of a SCRAM user's credentials",
    .count_max = USERS_SCRAM_MAX,
    .decode = entry_decode,
    .encode = entry_encode,
    .is_shared = entry_is_shared,
    .keeps_local = true,
};

const struct broker_module users_password_module = {.table = &table};

const struct security_scram_keys *users_password_find(const struct core *core, struct slice name)
{
    const struct security_scram_keys *sha256 = users_scram_find(core, name, SECURITY_SCRAM_SHA_256);
    const struct security_scram_keys *sha512 = users_scram_find(core, name, SECURITY_SCRAM_SHA_512);
    if (!sha256 || !sha512)
        return sha256 ? sha256 : sha512;
    const struct superseded *old = broker_table_find(core, BROKER_TABLE_PASSWORD, name);
    return old && memcmp(old->stored_key, sha256->stored_key, KEY_SIZE) == 0 ? sha512 : sha256;
}

/* The keys do not show whether they come from the same password. But leat and the console use
 * one salt for both, and a later change of one credential replaces its salt. */
const struct security_scram_keys *users_password_find_older(const struct core *core,
                                                            struct slice name)
{
    const struct security_scram_keys *sha256 = users_scram_find(core, name, SECURITY_SCRAM_SHA_256);
    const struct security_scram_keys *sha512 = users_scram_find(core, name, SECURITY_SCRAM_SHA_512);
    if (!sha256 || !sha512 ||
        slice_equal(slice_make(sha256->salt, sha256->salt_size),
                    slice_make(sha512->salt, sha512->salt_size)))
        return NULL;
    return users_password_find(core, name) == sha256 ? sha512 : sha256;
}

bool users_password_is_current(const struct core *core, struct slice name,
                               const struct users_scram_stamp *stamp)
{
    const struct security_scram_keys *keys = users_password_find(core, name);
    unsigned index = keys && keys->hash == SECURITY_SCRAM_SHA_512;
    return keys && stamp->of[index] == users_scram_stamp(core, name).of[index];
}

static enum err note_apply(struct broker_table_change *change,
                           const struct users_password_change *stored)
{
    struct core *core = broker_table_change_core(change);
    const struct security_scram_keys *keys =
        stored->supersedes ? users_scram_find(core, stored->name, SECURITY_SCRAM_SHA_256) : NULL;
    if (!keys)
        return broker_table_change_find(change, stored->name)
                   ? broker_table_change_remove(change, stored->name)
                   : ERR_OK;
    struct table_entry *entry = entry_new(core, stored->name, keys->stored_key);
    return entry ? broker_table_change_put(change, entry) : ERR_NO_MEMORY;
}

static enum err note_prepare(struct broker_table_change *change, struct broker_call *call)
{
    const struct users_password_note *note = CONTAINER_OF(call, struct users_password_note, call);
    enum err err = ERR_OK;
    for (size_t i = 0; i < note->change_count && !err; i++)
        err = note_apply(change, &note->changes[i]);
    return err;
}

static void note_serve(struct core *core, struct broker_call *call)
{
    const struct broker_table_request request = {.kind = &table, .prepare = note_prepare};
    broker_table_serve(core, call, &request);
}

void users_password_note(struct core *core, struct users_password_note *note)
{
    broker_call_to_owner(core, &note->call, note_serve);
}
