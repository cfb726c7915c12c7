// SaslHandshake and SaslAuthenticate: PLAIN and SCRAM.
// SPDX-License-Identifier: Apache-2.0
#include "cli/client/sasl.h"

#include <strings.h>
#include <unistd.h>

#include "cli/client/property.h"
#include "lib/base/base64.h"
#include "lib/security/scram_client.h"
#include "lib/wire/kafka_apis.h"
#include "lib/wire/kafka_sasl_authenticate.h"
#include "lib/wire/kafka_sasl_handshake.h"

#define NONCE_BYTES 18

enum cli_exit cli_sasl_open(struct cli *cli, struct cli_sasl **out)
{
    static const char *const mechanisms[] = {"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"};
    const char *protocol = cli_property_get(cli, "security.protocol", "plaintext");
    const char *name = cli_property_get(cli, "sasl.username", "");
    const char *password = cli_property_get(cli, "sasl.password", "");
    const char *mechanism = cli_property_get(cli, "sasl.mechanism", NULL);
    *out = NULL;
    if (strcasecmp(protocol, "sasl_plaintext") != 0 && strcasecmp(protocol, "sasl_ssl") != 0)
        return CLI_OK;
    if (!mechanism)
        mechanism = cli_property_get(cli, "sasl.mechanisms", "GSSAPI");
    struct cli_sasl *sasl = cli_alloc(cli, 1, sizeof(*sasl));
    for (size_t i = 0; i < COUNT_OF(mechanisms); i++)
        if (strcasecmp(mechanism, mechanisms[i]) == 0)
            sasl->mechanism = mechanisms[i];
    if (!sasl->mechanism) /* only librdkafka (produce and consume) implements this mechanism */
        return CLI_OK;
    if (!*name || !*password)
        return cli_fail(cli, CLI_USAGE,
                        "-X sasl.username=NAME -X sasl.password=PASSWORD, or LEAT_PROPERTIES",
                        "SASL requires a user name and a password");
    sasl->name = slice_text(name);
    sasl->password = slice_text(password);
    *out = sasl;
    return CLI_OK;
}

static enum err exchange(struct cli_ask *ask, struct arena *arena, struct slice bytes,
                         struct slice *out_reply, struct diag *diag)
{
    struct kafka_sasl_authenticate_request request = {.auth_bytes = bytes};
    struct kafka_sasl_authenticate_response response;
    struct cli_ask_call call = {.key = KAFKA_API_SASL_AUTHENTICATE,
                                .request = &request,
                                .response = &response,
                                .arena = arena};
    enum err err = bytes.data ? cli_ask_call(ask, &call, diag) : ERR_PROTOCOL;
    if (err == ERR_PROTOCOL)
        diag_set(diag, "the server's SASL response is malformed");
    if (err)
        return err;
    *out_reply = response.auth_bytes;
    if (!response.error_code)
        return ERR_OK;
    diag_set(diag, "%.*s", (int)MIN(response.error_message.size, (size_t)300),
             response.error_message.data ? (const char *)response.error_message.data
                                         : "the login failed");
    return ERR_ACCESS;
}

static enum err authenticate_plain(const struct cli_sasl *sasl, struct cli_ask *ask,
                                   struct arena *arena, struct diag *diag)
{
    size_t size = sasl->name.size + sasl->password.size + 2;
    uint8_t *bytes = arena_alloc(arena, size);
    struct slice reply;
    if (!bytes)
        return ERR_NO_MEMORY;
    bytes[0] = bytes[sasl->name.size + 1] = 0;
    memcpy(bytes + 1, sasl->name.data, sasl->name.size);
    memcpy(bytes + sasl->name.size + 2, sasl->password.data, sasl->password.size);
    return exchange(ask, arena, slice_make(bytes, size), &reply, diag);
}

static enum err authenticate_scram(const struct cli_sasl *sasl, struct cli_ask *ask,
                                   struct arena *arena, struct diag *diag)
{
    struct security_scram_client *client = arena_alloc(arena, sizeof(*client));
    uint8_t random[NONCE_BYTES], nonce[32];
    struct slice reply;
    if (!client || getentropy(random, sizeof(random)) != 0)
        return ERR_NO_MEMORY;
    struct security_scram_login scram = {
        .hash = strcmp(sasl->mechanism, "SCRAM-SHA-512") == 0 ? SECURITY_SCRAM_SHA_512
                                                              : SECURITY_SCRAM_SHA_256,
        .name = sasl->name,
        .password = sasl->password,
        .nonce = slice_make(nonce,
                            base64_write(slice_make(random, sizeof(random)), BASE64_PADDED, nonce)),
    };
    enum err err = exchange(ask, arena, security_scram_client_first(client, &scram), &reply, diag);
    if (!err)
        err = exchange(ask, arena, security_scram_client_final(client, reply), &reply, diag);
    if (!err && !security_scram_client_verify(client, reply)) {
        diag_set(diag,
                 "the server's SCRAM signature is invalid: it may not be the intended server");
        err = ERR_ACCESS;
    }
    return err;
}

enum err cli_sasl_authenticate(const struct cli_sasl *sasl, struct cli_ask *ask, struct diag *diag)
{
    struct kafka_sasl_handshake_request request = {.mechanism = slice_text(sasl->mechanism)};
    struct kafka_sasl_handshake_response response;
    struct arena arena;
    arena_init(&arena, 0);
    struct cli_ask_call call = {.key = KAFKA_API_SASL_HANDSHAKE,
                                .request = &request,
                                .response = &response,
                                .arena = &arena};
    enum err err = cli_ask_call(ask, &call, diag);
    if (!err && response.error_code) {
        diag_set(diag, "the server does not accept SASL mechanism %s on this listener",
                 sasl->mechanism);
        err = ERR_ACCESS;
    }
    if (!err)
        err = strcmp(sasl->mechanism, "PLAIN") == 0 ? authenticate_plain(sasl, ask, &arena, diag)
                                                    : authenticate_scram(sasl, ask, &arena, diag);
    arena_deinit(&arena);
    return err;
}
