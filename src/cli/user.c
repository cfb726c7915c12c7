// Implements leat user with DescribeUserScramCredentials and AlterUserScramCredentials.
// SPDX-License-Identifier: Apache-2.0
#include "cli/user.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <termios.h>
#include <unistd.h>

#include "cli/client/cluster.h"
#include "cli/client/error.h"
#include "cli/term/doc.h"
#include "lib/security/scram.h"
#include "lib/wire/kafka_alter_user_scram_credentials.h"
#include "lib/wire/kafka_apis.h"
#include "lib/wire/kafka_describe_user_scram_credentials.h"

#define HASH_COUNT 2

static const enum security_scram_hash hashes[HASH_COUNT] = {SECURITY_SCRAM_SHA_256,
                                                            SECURITY_SCRAM_SHA_512};

/* --- list ------------------------------------------------------------------------------------- */

static enum cli_exit describe(struct cli *cli, bool wants_configured,
                              struct kafka_describe_user_scram_credentials_response *out)
{
    struct kafka_describe_user_scram_credentials_request request;
    kafka_describe_user_scram_credentials_request_init(&request);
    request.wants_configured = wants_configured;
    struct cli_cluster_call call = {.node = CLI_CLUSTER_ANY,
                                    .key = KAFKA_API_DESCRIBE_USER_SCRAM_CREDENTIALS,
                                    .request = &request,
                                    .response = out};
    enum cli_exit result = cli_cluster_call(cli, &call);
    if (!result && out->error_code)
        result = cli_error_say(cli, "users", out->error_code, out->error_message);
    return result;
}

static int configured_compare(const void *a, const void *b)
{
    const struct kafka_describe_user_scram_credentials_response_configured *x = a, *y = b;
    return slice_compare(x->name, y->name);
}

static void configured_add(struct cli *cli, struct cli_doc *list,
                           struct kafka_describe_user_scram_credentials_response *response)
{
    struct kafka_describe_user_scram_credentials_response_configured *users = response->configured;
    if (response->configured_count > 0)
        qsort(users, response->configured_count, sizeof(*users), configured_compare);
    for (size_t i = 0; i < response->configured_count; i++) {
        if (i > 0 && slice_equal(users[i].name, users[i - 1].name))
            continue;
        struct cli_doc *row = cli_doc_row(cli, list);
        cli_doc_add_text(cli, row, "user", users[i].name);
        cli_doc_add_text(cli, row, "mechanism", slice_text(users[i].is_nkey ? "nkey" : "password"));
        cli_doc_add(cli, row, "iterations", CLI_DOC_NULL, 0);
        cli_doc_add_text(cli, row, "source", SLICE_LITERAL("configuration"));
    }
}

enum cli_exit cli_user_list(struct cli *cli)
{
    struct kafka_describe_user_scram_credentials_response response;
    /* Programs rely on each row being a credential that they can change or delete. */
    bool is_table = cli->format == CLI_FORMAT_TEXT || cli->format == CLI_FORMAT_WIDE;
    enum cli_exit result = describe(cli, is_table, &response);
    struct cli_doc *list = cli_doc_list(cli);
    list->no_rows = "There are no SCRAM users.";
    for (size_t i = 0; !result && i < response.results_count; i++) {
        const struct kafka_describe_user_scram_credentials_response_result *user =
            &response.results[i];
        for (size_t j = 0; j < user->credential_infos_count; j++) {
            struct cli_doc *row = cli_doc_row(cli, list);
            cli_doc_add_text(cli, row, "user", user->user);
            cli_doc_add_text(cli, row, "mechanism",
                             user->credential_infos[j].mechanism == SECURITY_SCRAM_SHA_512
                                 ? SLICE_LITERAL("SCRAM-SHA-512")
                                 : SLICE_LITERAL("SCRAM-SHA-256"));
            cli_doc_add(cli, row, "iterations", CLI_DOC_NUMBER,
                        user->credential_infos[j].iterations);
            if (is_table)
                cli_doc_add_text(cli, row, "source", SLICE_LITERAL("stored"));
        }
    }
    if (!result)
        configured_add(cli, list, &response);
    return result ? result : cli_doc_print(cli, list);
}

/* --- create and delete ------------------------------------------------------------------------ */

static enum cli_exit alter(struct cli *cli,
                           const struct kafka_alter_user_scram_credentials_request *request)
{
    struct kafka_alter_user_scram_credentials_response response;
    struct cli_cluster_call call = {.node = CLI_CLUSTER_CONTROLLER,
                                    .key = KAFKA_API_ALTER_USER_SCRAM_CREDENTIALS,
                                    .request = request,
                                    .response = &response};
    enum cli_exit result = cli_cluster_call(cli, &call);
    if (result)
        return result;
    for (size_t i = 0; i < response.results_count; i++)
        if (response.results[i].error_code)
            result =
                cli_error_say(cli, cli_string(cli, response.results[i].user),
                              response.results[i].error_code, response.results[i].error_message);
    return result;
}

enum cli_exit cli_user_read_password(struct cli *cli, char out[CLI_USER_PASSWORD_SIZE_MAX])
{
    struct termios before, hidden;
    bool is_hidden = cli->in_is_terminal && tcgetattr(STDIN_FILENO, &before) == 0;
    if (is_hidden) {
        hidden = before;
        hidden.c_lflag &= ~(tcflag_t)ECHO;
        (void)fputs("Password: ", stderr);
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &hidden);
    }
    bool is_read = fgets(out, CLI_USER_PASSWORD_SIZE_MAX, stdin) != NULL;
    if (is_hidden) {
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
        (void)fputc('\n', stderr);
    }
    size_t size = is_read ? strcspn(out, "\r\n") : 0;
    if (is_read)
        out[size] = 0;
    if (size > 0 && size < CLI_USER_PASSWORD_SIZE_MAX - 1)
        return CLI_OK;
    return cli_fail(cli, CLI_USAGE, "redirect a file to stdin, or type it at the terminal",
                    "expected a password of 1 to %d bytes on stdin",
                    CLI_USER_PASSWORD_SIZE_MAX - 2);
}

/* Salts the password, so that the server never receives it in clear text. */
static void salt(struct cli *cli, struct slice password, struct slice random,
                 enum security_scram_hash hash,
                 struct kafka_alter_user_scram_credentials_request_upsertion *out)
{
    struct security_scram_keys *keys = cli_alloc(cli, 1, sizeof(*keys));
    uint8_t *salted = cli_alloc(cli, SECURITY_SCRAM_KEY_MAX, 1);
    size_t size = security_scram_key_size(hash);
    keys->hash = hash;
    if (!security_scram_salt(keys, random, out->name) ||
        PKCS5_PBKDF2_HMAC((const char *)password.data, (int)password.size, keys->salt,
                          (int)keys->salt_size, keys->iterations,
                          hash == SECURITY_SCRAM_SHA_512 ? EVP_sha512() : EVP_sha256(), (int)size,
                          salted) != 1)
        cli_out_of_memory();
    out->mechanism = (int8_t)hash;
    out->iterations = keys->iterations;
    out->salt = slice_make(keys->salt, keys->salt_size);
    out->salted_password = slice_make(salted, size);
}

enum cli_exit cli_user_create(struct cli *cli)
{
    struct kafka_alter_user_scram_credentials_request request;
    struct kafka_alter_user_scram_credentials_request_upsertion both[HASH_COUNT];
    char password[CLI_USER_PASSWORD_SIZE_MAX];
    uint8_t random[32]; /* equal salts show leat doctor that both keys have the same password */
    if (getentropy(random, sizeof(random)) != 0)
        cli_out_of_memory();
    enum cli_exit result = cli_cluster_open(cli);
    if (!result)
        result = cli_user_read_password(cli, password);
    if (result)
        return result;
    kafka_alter_user_scram_credentials_request_init(&request);
    for (size_t i = 0; i < HASH_COUNT; i++) {
        kafka_alter_user_scram_credentials_request_upsertion_init(&both[i]);
        both[i].name = slice_text(cli->arguments[0]);
        salt(cli, slice_text(password), slice_make(random, sizeof(random)), hashes[i], &both[i]);
    }
    OPENSSL_cleanse(password, sizeof(password));
    /* Kafka's controller refuses a request that names a user twice. */
    request.upsertions_count = 1;
    for (size_t i = 0; i < HASH_COUNT && !result; i++) {
        request.upsertions = &both[i];
        result = alter(cli, &request);
    }
    if (!result)
        cli_note(cli, "User %s can now log in with SCRAM-SHA-256, SCRAM-SHA-512 and PLAIN.",
                 cli->arguments[0]);
    return result;
}

enum cli_exit cli_user_delete(struct cli *cli)
{
    struct kafka_describe_user_scram_credentials_response known;
    struct kafka_alter_user_scram_credentials_request request;
    enum cli_exit result = describe(cli, false, &known);
    if (result)
        return result;
    kafka_alter_user_scram_credentials_request_init(&request);
    request.deletions =
        cli_alloc(cli, cli->argument_count * HASH_COUNT, sizeof(*request.deletions));
    for (size_t i = 0; i < cli->argument_count; i++) {
        struct slice name = slice_text(cli->arguments[i]);
        const struct kafka_describe_user_scram_credentials_response_result *user = NULL;
        for (size_t j = 0; j < known.results_count; j++)
            if (slice_equal(known.results[j].user, name))
                user = &known.results[j];
        if (!user)
            return cli_fail(cli, CLI_NOT_FOUND, "leat user list shows all users",
                            "SCRAM user %s does not exist", cli->arguments[i]);
        if (user->credential_infos_count > HASH_COUNT)
            return cli_fail(cli, CLI_FAILED, NULL, "SCRAM user %s has an unknown mechanism",
                            cli->arguments[i]);
        for (size_t j = 0; j < user->credential_infos_count; j++)
            request.deletions[request.deletions_count++] =
                (struct kafka_alter_user_scram_credentials_request_deletion){
                    .name = name, .mechanism = user->credential_infos[j].mechanism};
    }
    const char *what = cli_words(cli, "delete %zu SCRAM user%s", cli->argument_count,
                                 cli->argument_count == 1 ? "" : "s");
    if (cli_flags_has(&cli->flags, CLI_FLAG_DRY_RUN)) {
        cli_note(cli, "This would %s.", what);
        return CLI_OK;
    }
    if (!cli_confirm(cli, what))
        return CLI_USAGE;
    /* Each credential has its own request, because a controller accepts each user only once. */
    size_t count = request.deletions_count;
    for (request.deletions_count = 1; count > 0 && !result; count--, request.deletions++)
        result = alter(cli, &request);
    return result;
}
