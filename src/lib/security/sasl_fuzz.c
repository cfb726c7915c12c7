// Fuzzes each SASL mechanism. The first byte selects it, and 0xff ends a message.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/sasl.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const uint8_t keys_made_up[SECURITY_SCRAM_KEY_MAX] = {1, 2, 3};

/* No login may succeed without a stored password. */
static enum security_sasl_next reply(struct security_sasl *sasl, enum security_sasl_next next)
{
    struct security_scram_keys keys = {
        .hash = SECURITY_SCRAM_SHA_256, .iterations = 1, .salt_size = 1, .salt = {1}};
    struct security_credential credential = {.secret = SLICE_LITERAL("secret")};
    memcpy(keys.stored_key, keys_made_up, sizeof(keys_made_up));
    if (next == SECURITY_SASL_LOOKUP) {
        CHECK(sasl->name.size > 0);
        if (sasl->name.data[0] == 'k')
            credential.keys = &keys;
        next = security_sasl_set_credential(sasl, &credential);
    }
    if (next == SECURITY_SASL_WORK)
        next = security_sasl_work(sasl);
    CHECK(next == SECURITY_SASL_RESPOND || next == SECURITY_SASL_FAILED);
    CHECK(sasl->reply.size > 0);
    return next;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct security_bearer no_keys;
    static struct security_sasl sasl;
    if (size == 0 || data[0] % SECURITY_SASL_COUNT == SECURITY_SASL_GSSAPI) /* needs a keytab */
        return 0;
    struct security_sasl_options options = {
        .mechanism = (enum security_sasl_mechanism)(data[0] % SECURITY_SASL_COUNT),
        .bearer = &no_keys,
        .now_ms = 1,
    };
    security_sasl_init(&sasl, &options);
    enum security_sasl_next next = SECURITY_SASL_RESPOND;
    for (size_t at = 1; at < size && next == SECURITY_SASL_RESPOND;) {
        const uint8_t *end = memchr(data + at, 0xff, size - at);
        size_t part = end ? (size_t)(end - data) - at : size - at;
        next = reply(&sasl, security_sasl_step(&sasl, slice_make(data + at, part)));
        at += part + 1;
    }
    security_sasl_deinit(&sasl);
    return 0;
}
