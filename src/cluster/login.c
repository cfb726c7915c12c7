// Produces the client's messages of a SASL exchange.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/login.h"

#include <stdlib.h>

#include "base/base64.h"
#include "security/scram_client.h"

#define NONCE_BYTES 18
#define NONCE_SIZE  32

struct cluster_talk {
    const struct cluster_login *login;
    unsigned step;
    uint8_t nonce[NONCE_SIZE];
    size_t nonce_size;
    uint8_t *plain; /* buffer for the PLAIN message */
    struct security_scram_client scram;
};

struct cluster_talk *cluster_login_new(struct core *core, const struct cluster_login *login)
{
    struct cluster_talk *talk = calloc(1, sizeof(*talk));
    struct os *os = core_os(core);
    uint8_t random[NONCE_BYTES];
    if (!talk)
        return NULL;
    os->ops->random(os, random, sizeof(random));
    talk->login = login;
    talk->nonce_size = base64_write(slice_make(random, sizeof(random)), BASE64_PADDED, talk->nonce);
    talk->plain = calloc(1, login->name.size + login->password.size + 2);
    if (talk->plain)
        return talk;
    free(talk);
    return NULL;
}

void cluster_login_free(struct cluster_talk *talk)
{
    if (!talk)
        return;
    free(talk->plain);
    free(talk);
}

/* NUL, name, NUL, password (RFC 4616). */
static struct slice plain_message(struct cluster_talk *talk)
{
    const struct cluster_login *login = talk->login;
    if (login->name.size > 0)
        memcpy(talk->plain + 1, login->name.data, login->name.size);
    if (login->password.size > 0)
        memcpy(talk->plain + login->name.size + 2, login->password.data, login->password.size);
    return slice_make(talk->plain, login->name.size + login->password.size + 2);
}

static struct slice scram_first(struct cluster_talk *talk)
{
    bool is_long = strcmp(talk->login->mechanism, "SCRAM-SHA-512") == 0;
    struct security_scram_login login = {
        .hash = is_long ? SECURITY_SCRAM_SHA_512 : SECURITY_SCRAM_SHA_256,
        .name = talk->login->name,
        .password = talk->login->password,
        .nonce = slice_make(talk->nonce, talk->nonce_size),
    };
    return security_scram_client_first(&talk->scram, &login);
}

enum err cluster_login_next(struct cluster_talk *talk, struct slice answer,
                            struct slice *out_message, struct diag *why)
{
    bool is_plain = strcmp(talk->login->mechanism, "PLAIN") == 0;
    unsigned step = talk->step++;
    *out_message = SLICE_NULL;
    if (is_plain && step > 0)
        return ERR_OK;
    if (is_plain)
        *out_message = plain_message(talk);
    else if (step == 0)
        *out_message = scram_first(talk);
    else if (step == 1)
        *out_message = security_scram_client_final(&talk->scram, answer);
    else if (security_scram_client_trusts(&talk->scram, answer))
        return ERR_OK;
    if (out_message->data)
        return ERR_OK;
    diag_set(why, "its %s authentication message is invalid", talk->login->mechanism);
    return ERR_ACCESS;
}
