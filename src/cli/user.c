// Implements leat user with DescribeUserScramCredentials and AlterUserScramCredentials.
// SPDX-License-Identifier: Apache-2.0
#include "cli/user.h"

#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <termios.h>
#include <unistd.h>

#include "cli/client/cluster.h"
#include "cli/client/error.h"
#include "cli/term/doc.h"
#include "lib/base/text_utf8.h"
#include "lib/security/scram_salted.h"
#include "lib/wire/kafka_alter_user_scram_credentials.h"
#include "lib/wire/kafka_apis.h"
#include "lib/wire/kafka_describe_user_scram_credentials.h"
#include "lib/wire/kafka_error.h"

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

static const char *mechanism_name(int8_t mechanism)
{
    return mechanism == SECURITY_SCRAM_SHA_512 ? "SCRAM-SHA-512" : "SCRAM-SHA-256";
}

static void older_say(struct cli *cli,
                      const struct kafka_describe_user_scram_credentials_response_result *user)
{
    const char *name = cli_string(cli, user->user);
    for (size_t i = 0; i < user->credential_infos_count; i++)
        if (user->credential_infos[i].is_older)
            cli_note(cli,
                     "The %s credential of %s is older than the other one, and may accept an old "
                     "password; leat user create %s sets both.",
                     mechanism_name(user->credential_infos[i].mechanism), name, name);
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
                             slice_text(mechanism_name(user->credential_infos[j].mechanism)));
            cli_doc_add(cli, row, "iterations", CLI_DOC_NUMBER,
                        user->credential_infos[j].iterations);
            if (is_table)
                cli_doc_add_text(cli, row, "source", SLICE_LITERAL("stored"));
        }
    }
    if (!result)
        configured_add(cli, list, &response);
    result = result ? result : cli_doc_print(cli, list);
    for (size_t i = 0; !result && i < response.results_count; i++)
        older_say(cli, &response.results[i]);
    return result;
}

/* --- create and delete ------------------------------------------------------------------------ */

static const struct kafka_describe_user_scram_credentials_response_result *
user_find(const struct kafka_describe_user_scram_credentials_response *known, struct slice name)
{
    for (size_t i = 0; i < known->results_count; i++)
        if (slice_equal(known->results[i].user, name))
            return &known->results[i];
    return NULL;
}

static enum cli_exit alter_send(struct cli *cli,
                                const struct kafka_alter_user_scram_credentials_request *request,
                                struct kafka_alter_user_scram_credentials_response *out)
{
    struct cli_cluster_call call = {.node = CLI_CLUSTER_CONTROLLER,
                                    .key = KAFKA_API_ALTER_USER_SCRAM_CREDENTIALS,
                                    .request = request,
                                    .response = out};
    enum cli_exit result = cli_cluster_call(cli, &call);
    return result || out->results_count > 0
               ? result
               : cli_fail(cli, CLI_FAILED, NULL, "the server's response names no user");
}

static enum cli_exit result_say(struct cli *cli,
                                const struct kafka_alter_user_scram_credentials_response *response)
{
    const struct kafka_alter_user_scram_credentials_response_result *one = response->results;
    if (response->summary.size > 0)
        cli_note(cli, "%s: %s", cli_string(cli, one->user), cli_string(cli, response->summary));
    return one->error_code
               ? cli_error_say(cli, cli_string(cli, one->user), one->error_code, one->error_message)
               : CLI_OK;
}

/* Leat changes both mechanisms of the request in one step. A Kafka broker needs a request for each,
 * and does not find a mechanism that the user lacks. */
static enum cli_exit alter(struct cli *cli, struct kafka_alter_user_scram_credentials_request both)
{
    struct kafka_alter_user_scram_credentials_response response;
    both.is_whole = true;
    enum cli_exit result = alter_send(cli, &both, &response);
    if (result || response.is_whole || !response.results->error_code)
        return result ? result : result_say(cli, &response);
    for (size_t i = 0; i < HASH_COUNT && !result; i++) {
        struct kafka_alter_user_scram_credentials_request single = {
            .deletions = both.deletions ? &both.deletions[i] : NULL,
            .deletions_count = both.deletions != NULL,
            .upsertions = both.upsertions ? &both.upsertions[i] : NULL,
            .upsertions_count = both.upsertions != NULL};
        result = alter_send(cli, &single, &response);
        if (!result && response.results->error_code != KAFKA_RESOURCE_NOT_FOUND)
            result = result_say(cli, &response);
    }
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
    if (is_read) {
        struct slice password = text_utf8_skip_mark(slice_make(out, size));
        bool is_cut = size == CLI_USER_PASSWORD_SIZE_MAX - 1;
        memmove(out, password.data, password.size);
        out[password.size] = 0;
        size = is_cut ? size : password.size;
    }
    if (size > 0 && size < CLI_USER_PASSWORD_SIZE_MAX - 1)
        return CLI_OK;
    return cli_fail(cli, CLI_USAGE, "redirect a file to stdin, or type it at the terminal",
                    "expected a password of 1 to %d bytes on stdin",
                    CLI_USER_PASSWORD_SIZE_MAX - 2);
}

/* A user keeps its salt, so that an unchanged password gives the same keys and ends no session.
 * Both keys get the same salt, which shows leat doctor that they have the same password. */
static enum cli_exit salt_choose(struct cli *cli, struct slice name,
                                 struct security_scram_keys *out)
{
    struct kafka_describe_user_scram_credentials_response known;
    uint8_t random[32];
    enum cli_exit result = describe(cli, true, &known);
    const struct kafka_describe_user_scram_credentials_response_result *user =
        result ? NULL : user_find(&known, name);
    if (user && user->credential_infos_count > 0 && user->salt.size > 0 &&
        user->salt.size <= sizeof(out->salt)) {
        out->iterations = user->credential_infos[0].iterations;
        out->salt_size = (size_t)(slice_put(out->salt, user->salt) - out->salt);
    } else if (getentropy(random, sizeof(random)) != 0 ||
               !security_scram_salt(out, slice_make(random, sizeof(random)), name)) {
        cli_out_of_memory();
    }
    return result;
}

/* Salts the password, so that the server never receives it in clear text. */
enum cli_exit cli_user_create(struct cli *cli)
{
    struct kafka_alter_user_scram_credentials_request_upsertion both[HASH_COUNT];
    struct slice name = slice_text(cli->arguments[0]);
    struct security_scram_keys keys = {0};
    char password[CLI_USER_PASSWORD_SIZE_MAX];
    enum cli_exit result = cli_cluster_open(cli);
    result = result ? result : cli_user_read_password(cli, password);
    result = result ? result : salt_choose(cli, name, &keys);
    for (size_t i = 0; i < HASH_COUNT && !result; i++) {
        keys.hash = hashes[i];
        both[i] = (struct kafka_alter_user_scram_credentials_request_upsertion){
            .name = name,
            .mechanism = (int8_t)keys.hash,
            .iterations = keys.iterations,
            .salt = slice_make(keys.salt, keys.salt_size),
            .salted_password = security_scram_salted_derive(
                &keys, slice_text(password), cli_alloc(cli, SECURITY_SCRAM_KEY_MAX, 1))};
        if (!both[i].salted_password.data)
            cli_out_of_memory();
    }
    OPENSSL_cleanse(password, sizeof(password));
    if (!result)
        result = alter(cli, (struct kafka_alter_user_scram_credentials_request){
                                .upsertions = both, .upsertions_count = HASH_COUNT});
    if (!result)
        cli_note(cli, "User %s can now log in with SCRAM-SHA-256, SCRAM-SHA-512 and PLAIN.",
                 cli->arguments[0]);
    return result;
}

enum cli_exit cli_user_delete(struct cli *cli)
{
    struct kafka_describe_user_scram_credentials_response known;
    struct kafka_alter_user_scram_credentials_request_deletion both[HASH_COUNT];
    enum cli_exit result = describe(cli, false, &known);
    if (result)
        return result;
    for (size_t i = 0; i < cli->argument_count; i++)
        if (!user_find(&known, slice_text(cli->arguments[i])))
            return cli_fail(cli, CLI_NOT_FOUND, "leat user list shows all users",
                            "SCRAM user %s does not exist", cli->arguments[i]);
    const char *what = cli_words(cli, "delete %zu SCRAM user%s", cli->argument_count,
                                 cli->argument_count == 1 ? "" : "s");
    if (cli_flags_has(&cli->flags, CLI_FLAG_DRY_RUN)) {
        cli_note(cli, "This would %s.", what);
        return CLI_OK;
    }
    if (!cli_confirm(cli, what))
        return CLI_USAGE;
    for (size_t i = 0; i < cli->argument_count && !result; i++) {
        for (size_t j = 0; j < HASH_COUNT; j++)
            both[j] = (struct kafka_alter_user_scram_credentials_request_deletion){
                .name = slice_text(cli->arguments[i]), .mechanism = (int8_t)hashes[j]};
        result = alter(cli, (struct kafka_alter_user_scram_credentials_request){
                                .deletions = both, .deletions_count = HASH_COUNT});
    }
    return result;
}
