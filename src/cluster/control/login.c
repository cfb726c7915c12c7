// Produces the client's messages of a SASL exchange.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/control/login.h"

#include <stdlib.h>

#include "lib/base/base64.h"
#include "lib/security/scram_client.h"

#define NONCE_BYTES 18
#define NONCE_SIZE  32

struct cluster_sasl_exchange {
    const struct cluster_login *login;
    unsigned step;
    uint8_t nonce[NONCE_SIZE];
    size_t nonce_size;
    uint8_t *plain; /* NUL, name, NUL, password (RFC 4616) */
    size_t plain_size;
    struct security_scram_client scram;
};

struct cluster_sasl_exchange *cluster_login_new(struct core *core,
                                                const struct cluster_login *login)
{
    struct cluster_sasl_exchange *sasl = calloc(1, sizeof(*sasl));
    struct os *os = core_os(core);
    uint8_t random[NONCE_BYTES];
    if (!sasl)
        return NULL;
    os->ops->random(os, random, sizeof(random));
    sasl->login = login;
    sasl->nonce_size = base64_write(slice_make(random, sizeof(random)), BASE64_PADDED, sasl->nonce);
    struct slice password = login->password_of ? login->password_of(core) : login->password;
    sasl->plain_size = login->name.size + password.size + 2;
    sasl->plain = calloc(1, sasl->plain_size);
    if (!sasl->plain) {
        free(sasl);
        return NULL;
    }
    (void)slice_put(slice_put(sasl->plain + 1, login->name) + 1, password);
    return sasl;
}

void cluster_login_free(struct cluster_sasl_exchange *sasl)
{
    if (!sasl)
        return;
    free(sasl->plain);
    free(sasl);
}

static struct slice scram_first(struct cluster_sasl_exchange *sasl)
{
    bool is_long = strcmp(sasl->login->mechanism, "SCRAM-SHA-512") == 0;
    struct security_scram_login login = {
        .hash = is_long ? SECURITY_SCRAM_SHA_512 : SECURITY_SCRAM_SHA_256,
        .name = sasl->login->name,
        .password = sasl->login->password,
        .nonce = slice_make(sasl->nonce, sasl->nonce_size),
    };
    return security_scram_client_first(&sasl->scram, &login);
}

enum err cluster_login_next(struct cluster_sasl_exchange *sasl, struct slice challenge,
                            struct slice *out_message, struct diag *why)
{
    bool is_plain = strcmp(sasl->login->mechanism, "PLAIN") == 0;
    unsigned step = sasl->step++;
    *out_message = SLICE_NULL;
    if (is_plain && step > 0)
        return ERR_OK;
    if (is_plain)
        *out_message = slice_make(sasl->plain, sasl->plain_size);
    else if (step == 0)
        *out_message = scram_first(sasl);
    else if (step == 1)
        *out_message = security_scram_client_final(&sasl->scram, challenge);
    else if (security_scram_client_verify(&sasl->scram, challenge))
        return ERR_OK;
    if (out_message->data)
        return ERR_OK;
    diag_set(why, "its %s authentication message is invalid", sasl->login->mechanism);
    return ERR_ACCESS;
}
