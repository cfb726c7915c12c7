// The table of Kafka's error codes.
// SPDX-License-Identifier: Apache-2.0
#include "cli/client/error.h"

#include "lib/security/acl_explain.h"
#include "lib/wire/kafka_error.h"

static const struct cli_error rows[] = {
#define CLI_ERROR(name, exit, what, fix) {KAFKA_##name, #name, exit, what, fix},
#include "cli/client/error.def"
#undef CLI_ERROR
};

static const struct cli_error unknown_row = {0, NULL, CLI_FAILED, "the server rejected the request",
                                             NULL};

const struct cli_error *cli_error_of(int16_t code)
{
    for (size_t i = 0; i < COUNT_OF(rows); i++)
        if (rows[i].code == code)
            return &rows[i];
    return &unknown_row;
}

/* A refused binding has the code of a missing topic ACL, but no ACL on the topic allows it. */
static const char *fix_of(const struct cli_error *row, const char *message)
{
    if (row->code == KAFKA_TOPIC_AUTHORIZATION_FAILED && strstr(message, "(leat.nats.bindings)"))
        return "use subjects within the topic's name, such as TOPIC.>, or ask an administrator "
               "for leat acl allow USER create --prefix " SECURITY_ACL_SUBJECTS "PREFIX";
    return row->fix;
}

enum cli_exit cli_error_say(struct cli *cli, const char *subject, int16_t code,
                            struct slice message)
{
    const struct cli_error *row = cli_error_of(code);
    const char *name = row->name ? row->name : cli_words(cli, "error %d", code);
    if (message.size > 0)
        return cli_fail(cli, row->exit, fix_of(row, cli_string(cli, message)), "%s: %.*s [%s]",
                        subject, (int)message.size, (const char *)message.data, name);
    return cli_fail(cli, row->exit, row->fix, "%s: %s [%s]", subject, row->what, name);
}
