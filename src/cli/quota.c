// Implements leat quota with DescribeClientQuotas and AlterClientQuotas.
// SPDX-License-Identifier: Apache-2.0
#include "cli/quota.h"

#include "cli/client/cluster.h"
#include "cli/client/error.h"
#include "cli/config.h"
#include "lib/wire/kafka_alter_client_quotas.h"
#include "lib/wire/kafka_describe_client_quotas.h"

/* The prefix of an entity on the command line, and its type in Kafka's protocol. */
static const struct {
    const char *name;
    const char *type;
} KINDS[] = {{"user", "user"}, {"client", "client-id"}, {"ip", "ip"}};

static void entry_add(struct cli *cli, struct cli_doc *list,
                      const struct kafka_describe_client_quotas_response_entry *entry)
{
    struct slice names[COUNT_OF(KINDS)] = {0};
    for (size_t i = 0; i < entry->entity_count; i++)
        for (size_t k = 0; k < COUNT_OF(KINDS); k++)
            if (slice_equal_text(entry->entity[i].entity_type, KINDS[k].type))
                names[k] = entry->entity[i].entity_name.data ? entry->entity[i].entity_name
                                                             : SLICE_LITERAL("*");
    for (size_t i = 0; i < entry->values_count; i++) {
        struct cli_doc *row = cli_doc_row(cli, list);
        for (size_t k = 0; k < COUNT_OF(KINDS); k++)
            cli_doc_add_text(cli, row, KINDS[k].name, names[k]);
        cli_doc_add_text(cli, row, "quota", entry->values[i].key);
        cli_doc_add_text(cli, row, "value",
                         slice_text(cli_words(cli, "%.15g", entry->values[i].value)));
    }
}

enum cli_exit cli_quota_list(struct cli *cli)
{
    struct kafka_describe_client_quotas_request request;
    struct kafka_describe_client_quotas_response response;
    kafka_describe_client_quotas_request_init(&request);
    struct cli_cluster_call call = {.node = CLI_CLUSTER_ANY,
                                    .key = KAFKA_API_DESCRIBE_CLIENT_QUOTAS,
                                    .request = &request,
                                    .response = &response};
    enum cli_exit result = cli_cluster_call(cli, &call);
    if (result)
        return result;
    if (response.error_code)
        return cli_error_say(cli, "quotas", response.error_code, response.error_message);
    struct cli_doc *list = cli_doc_list(cli);
    list->no_rows = "There are no quotas.";
    for (size_t i = 0; i < response.entries_count; i++)
        entry_add(cli, list, &response.entries[i]);
    return cli_doc_print(cli, list);
}

/* Returns false if the text is not an entity, such as user:alice. */
static bool entity_take(const char *text, struct kafka_alter_client_quotas_request_entry *entry)
{
    for (size_t k = 0; k < COUNT_OF(KINDS); k++) {
        size_t size = strlen(KINDS[k].name);
        if (strncmp(text, KINDS[k].name, size) != 0 || text[size] != ':')
            continue;
        entry->entity[entry->entity_count++] = (struct kafka_alter_client_quotas_request_entity){
            .entity_type = slice_text(KINDS[k].type),
            .entity_name = strcmp(text + size, ":*") ? slice_text(text + size + 1) : SLICE_NULL};
        return true;
    }
    return false;
}

static enum cli_exit limit_parse(struct cli *cli, const char *text,
                                 struct kafka_alter_client_quotas_request_op *out)
{
    const char *equals = strchr(text, '=');
    struct cli_config_pair pair;
    /* A byte rate takes the units of a size. */
    if (!equals ||
        cli_config_parse(cli, strstr(text, "byte_rate=") ? cli_words(cli, "bytes%s", equals) : text,
                         &pair) ||
        !text_parse_double(pair.value, &out->value))
        return cli_fail(cli, CLI_USAGE, "use KEY=NUMBER, such as producer_byte_rate=10mib",
                        "invalid quota '%s'", text);
    out->key = slice_make(text, (size_t)(equals - text));
    return CLI_OK;
}

static enum cli_exit alter(struct cli *cli, bool removes)
{
    struct kafka_alter_client_quotas_request_entry entry = {
        .entity = cli_alloc(cli, cli->argument_count, sizeof(*entry.entity)),
        .ops = cli_alloc(cli, cli->argument_count, sizeof(*entry.ops))};
    struct kafka_alter_client_quotas_request request = {
        .entries = &entry,
        .entries_count = 1,
        .validate_only = cli_flags_has(&cli->flags, CLI_FLAG_DRY_RUN)};
    struct kafka_alter_client_quotas_response response;
    for (size_t i = 0; i < cli->argument_count; i++) {
        const char *text = cli->arguments[i];
        if (entity_take(text, &entry))
            continue;
        struct kafka_alter_client_quotas_request_op *op = &entry.ops[entry.ops_count++];
        *op = (struct kafka_alter_client_quotas_request_op){.key = slice_text(text),
                                                            .remove = removes};
        if (!removes && i > 0 && limit_parse(cli, text, op))
            return CLI_USAGE;
        if (i == 0)
            break;
    }
    if (entry.entity_count == 0 || entry.ops_count == 0)
        return cli_fail(cli, CLI_USAGE, "an entity is user:NAME, client:ID or ip:ADDRESS",
                        "expected an entity, followed by a quota");
    struct cli_cluster_call call = {.node = CLI_CLUSTER_CONTROLLER,
                                    .key = KAFKA_API_ALTER_CLIENT_QUOTAS,
                                    .request = &request,
                                    .response = &response};
    enum cli_exit result = cli_cluster_call(cli, &call);
    if (result)
        return result;
    if (response.entries_count > 0 && response.entries[0].error_code)
        return cli_error_say(cli, cli->arguments[0], response.entries[0].error_code,
                             response.entries[0].error_message);
    cli_note(cli, "%s the quotas of %s.", request.validate_only ? "This would change" : "Changed",
             cli->arguments[0]);
    return CLI_OK;
}

enum cli_exit cli_quota_set(struct cli *cli)
{
    return alter(cli, false);
}

enum cli_exit cli_quota_unset(struct cli *cli)
{
    return alter(cli, true);
}
