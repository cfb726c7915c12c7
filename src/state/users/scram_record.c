// Encodes and decodes SCRAM users as records of Kafka's metadata log.
// SPDX-License-Identifier: Apache-2.0
//
// The record is a UserScramCredentialRecord, with mechanism 1 for SHA-256 and 2 for SHA-512.
// The server's secret is stored as the salt of a record with mechanism 0, no name and no keys.
#include "cluster/metadata/record.h"
#include "state/users/scram_state.h"

static size_t key_size(unsigned hash)
{
    return hash == 0 ? 0 : security_scram_key_size((enum security_scram_hash)hash);
}

void users_scram_record_encode(struct slice name, const struct security_scram_keys *keys,
                               struct text *out)
{
    struct cluster_record record = {.type = CLUSTER_RECORD_USER_SCRAM_CREDENTIAL};
    record.user_scram_credential = (struct kafka_user_scram_credential_record){
        .name = name,
        .mechanism = (int8_t)keys->hash,
        .salt = slice_make(keys->salt, keys->salt_size),
        .stored_key = slice_make(keys->stored_key, key_size(keys->hash)),
        .server_key = slice_make(keys->server_key, key_size(keys->hash)),
        .iterations = keys->iterations,
    };
    cluster_record_store(&record, out);
}

enum err users_scram_record_decode(struct slice value, struct slice *out_name,
                                   struct security_scram_keys *out)
{
    struct cluster_record record;
    const struct kafka_user_scram_credential_record *user = &record.user_scram_credential;
    *out = (struct security_scram_keys){0};
    if (!cluster_record_load(value, CLUSTER_RECORD_USER_SCRAM_CREDENTIAL, &record))
        return ERR_CORRUPT;
    unsigned hash = (uint8_t)user->mechanism;
    if (hash > SECURITY_SCRAM_SHA_512 || user->salt.size > SECURITY_SCRAM_SALT_MAX ||
        user->stored_key.size != key_size(hash) || user->server_key.size != key_size(hash))
        return ERR_CORRUPT;
    if (hash != 0 && (user->iterations < SECURITY_SCRAM_ITERATIONS_MIN ||
                      user->iterations > SECURITY_SCRAM_ITERATIONS_MAX))
        return ERR_CORRUPT;
    *out_name = user->name;
    out->hash = (enum security_scram_hash)hash;
    out->iterations = user->iterations & INT32_MAX;
    out->salt_size = user->salt.size;
    memcpy(out->salt, user->salt.data, user->salt.size);
    memcpy(out->stored_key, user->stored_key.data, user->stored_key.size);
    memcpy(out->server_key, user->server_key.data, user->server_key.size);
    return ERR_OK;
}
