// Implements leat acl with DescribeAcls, CreateAcls and DeleteAcls.
// SPDX-License-Identifier: Apache-2.0
#include "cli/acl.h"

#include <stdlib.h>

#include "cli/acl_syntax.h"
#include "cli/client/cluster.h"
#include "cli/client/error.h"
#include "cli/client/profiles.h"
#include "cli/mask.h"
#include "cli/term/doc.h"
#include "lib/json/json.h"
#include "lib/security/acl_explain.h"
#include "lib/security/acl_host.h"
#include "lib/wire/kafka_apis.h"
#include "lib/wire/kafka_create_acls.h"
#include "lib/wire/kafka_delete_acls.h"
#include "lib/wire/kafka_describe_acls.h"
#include "lib/wire/kafka_error.h"

/* Values that are valid only in filters. */
#define ANY   1
#define MATCH 2

#define USER "User:"
#define HELP "leat acl allow --help lists the operations and resource types"

struct rules {
    struct security_acl *acls;
    size_t count;
    struct security_acl_explain_exemptions exemptions; /* if the request names a user */
};

/* --- the command line ------------------------------------------------------------------------- */

/* The parsed arguments USER OPERATION... RESOURCE...; trailing ones may be omitted. */
struct spec {
    struct slice principal; /* null matches any principal */
    struct slice host;      /* null matches any host */
    uint32_t operations;
    struct rules resources; /* empty matches any resource */
};

static enum cli_exit read_arguments(struct cli *cli, struct spec *out)
{
    struct diag diag = {""};
    const char *host = cli_flags_text(&cli->flags, CLI_FLAG_HOST, NULL);
    const char *user = cli->argument_count > 0 ? cli->arguments[0] : NULL;
    *out = (struct spec){.host = slice_text(host), .operations = UINT32_MAX};
    /* A malformed network is accepted as a filter, because a cluster may have such an ACL. */
    if (host && security_acl_host_parse(out->host).kind == SECURITY_ACL_HOST_NAME)
        return cli_fail(cli, CLI_USAGE, "use an address, or a network such as 10.0.0.0/8",
                        "'%s' is not an IP address", host);
    if (user)
        out->principal = slice_text(
            strncmp(user, USER, strlen(USER)) == 0 ? user : cli_words(cli, USER "%s", user));
    if (cli->argument_count > 1 &&
        cli_acl_syntax_operations(slice_text(cli->arguments[1]), &out->operations, &diag))
        return cli_fail(cli, CLI_USAGE, HELP, "%s", diag.text);
    if (cli->argument_count < 3)
        return CLI_OK;
    out->resources.count = cli->argument_count - 2;
    out->resources.acls = cli_alloc(cli, out->resources.count, sizeof(*out->resources.acls));
    for (size_t i = 0; i < out->resources.count; i++)
        if (cli_acl_syntax_resource(slice_text(cli->arguments[i + 2]),
                                    cli_flags_has(&cli->flags, CLI_FLAG_PREFIX),
                                    &out->resources.acls[i], &diag))
            return cli_fail(cli, CLI_USAGE, HELP, "%s", diag.text);
    return CLI_OK;
}

/* --- list ------------------------------------------------------------------------------------- */

static enum cli_exit fetch(struct cli *cli, const struct kafka_describe_acls_request *request,
                           struct rules *out)
{
    struct kafka_describe_acls_response response;
    struct cli_cluster_call call = {.node = CLI_CLUSTER_ANY,
                                    .key = KAFKA_API_DESCRIBE_ACLS,
                                    .request = request,
                                    .response = &response};
    size_t count = 0;
    *out = (struct rules){0};
    enum cli_exit result = cli_cluster_call(cli, &call);
    if (!result && response.error_code)
        result = cli_error_say(cli, "ACLs", response.error_code, response.error_message);
    if (result)
        return result;
    for (size_t i = 0; i < response.resources_count; i++)
        count += response.resources[i].acls_count;
    out->acls = cli_alloc(cli, count, sizeof(*out->acls));
    out->exemptions = (struct security_acl_explain_exemptions){
        response.is_super, response.allows_without, response.is_open};
    for (size_t i = 0; i < response.resources_count; i++) {
        const struct kafka_describe_acls_response_resource *resource = &response.resources[i];
        for (size_t j = 0; j < resource->acls_count; j++)
            out->acls[out->count++] = (struct security_acl){
                .resource = (enum security_acl_resource)resource->resource_type,
                .pattern = (enum security_acl_pattern)resource->pattern_type,
                .name = resource->resource_name,
                .principal = resource->acls[j].principal,
                .host = resource->acls[j].host,
                .operation = (enum security_acl_operation)resource->acls[j].operation,
                .permission = (enum security_acl_permission)resource->acls[j].permission_type};
    }
    return CLI_OK;
}

static bool matches(const struct spec *spec, const struct security_acl *acl)
{
    unsigned operation = (unsigned)acl->operation; /* a newer server may know more operations */
    if (spec->operations != UINT32_MAX &&
        (operation >= SECURITY_ACL_OPERATION_END || !(spec->operations >> operation & 1)))
        return false;
    for (size_t i = 0; i < spec->resources.count; i++) {
        const struct security_acl *wanted = &spec->resources.acls[i];
        if (wanted->resource == acl->resource && wanted->pattern == acl->pattern &&
            slice_equal(wanted->name, acl->name))
            return true;
    }
    return spec->resources.count == 0;
}

static int rule_compare(const void *a, const void *b)
{
    const struct security_acl *left = a, *right = b;
    const int orders[] = {
        (int)left->resource - (int)right->resource,
        (int)left->pattern - (int)right->pattern,
        slice_compare(left->name, right->name),
        slice_compare(left->principal, right->principal),
        slice_compare(left->host, right->host),
        (int)left->operation - (int)right->operation,
    };
    for (size_t i = 0; i < COUNT_OF(orders); i++)
        if (orders[i] != 0)
            return orders[i];
    return (int)left->permission - (int)right->permission;
}

/* Fetches the ACLs that match the arguments, and sorts them, which a controller does not do. */
static enum cli_exit fetch_matching(struct cli *cli, struct rules *out)
{
    struct spec spec;
    enum cli_exit result = read_arguments(cli, &spec);
    if (result)
        return result;
    result = fetch(cli,
                   &(struct kafka_describe_acls_request){.resource_type_filter = ANY,
                                                         .pattern_type_filter = ANY,
                                                         .principal_filter = spec.principal,
                                                         .host_filter = spec.host,
                                                         .operation = ANY,
                                                         .permission_type = ANY},
                   out);
    size_t kept = 0;
    for (size_t i = 0; i < out->count; i++)
        if (matches(&spec, &out->acls[i]))
            out->acls[kept++] = out->acls[i];
    out->count = kept;
    if (kept > 1)
        qsort(out->acls, kept, sizeof(*out->acls), rule_compare);
    return result;
}

static void add_rule(struct cli *cli, struct cli_doc *list, const struct security_acl *acl)
{
    struct cli_doc *row = cli_doc_row(cli, list);
    struct slice user = security_acl_user(acl->principal);
    cli_doc_add_text(cli, row, "user", user.data ? user : acl->principal);
    cli_doc_add_text(cli, row, "access",
                     acl->permission == SECURITY_ACL_DENY ? SLICE_LITERAL("deny")
                                                          : SLICE_LITERAL("allow"));
    cli_doc_add_text(cli, row, "operation", slice_text(cli_acl_syntax_operation(acl->operation)));
    cli_doc_add_text(cli, row, "kind", slice_text(cli_acl_syntax_kind(acl->resource)));
    cli_doc_add_text(cli, row, "name", acl->name);
    cli_doc_add_text(cli, row, "match",
                     acl->pattern == SECURITY_ACL_PREFIXED ? SLICE_LITERAL("prefix")
                                                           : SLICE_LITERAL("whole"));
    cli_doc_add_text(cli, row, "host", acl->host);
}

enum cli_exit cli_acl_list(struct cli *cli)
{
    struct rules rules;
    enum cli_exit result = fetch_matching(cli, &rules);
    if (result)
        return result;
    struct cli_doc *list = cli_doc_list(cli);
    list->no_rows = "No matching ACLs.";
    for (size_t i = 0; i < rules.count; i++)
        add_rule(cli, list, &rules.acls[i]);
    return cli_doc_print(cli, list);
}

/* --- allow and deny --------------------------------------------------------------------------- */

/* Builds one ACL for each combination of operation and resource. */
static enum cli_exit build_rules(struct cli *cli, const struct spec *spec,
                                 enum security_acl_permission permission, struct rules *out)
{
    struct diag diag = {""};
    *out = (struct rules){.acls = cli_alloc(cli, spec->resources.count * SECURITY_ACL_OPERATION_END,
                                            sizeof(*out->acls))};
    if (spec->operations == UINT32_MAX)
        return cli_fail(cli, CLI_USAGE, HELP,
                        "'any' is only a filter; use 'all' for every operation");
    for (size_t i = 0; i < spec->resources.count; i++) {
        for (unsigned j = SECURITY_ACL_ALL; j < SECURITY_ACL_OPERATION_END; j++) {
            if (!(spec->operations >> j & 1))
                continue;
            struct security_acl *acl = &out->acls[out->count++];
            *acl = spec->resources.acls[i];
            acl->principal = spec->principal;
            acl->host = spec->host.data ? spec->host : SLICE_LITERAL("*");
            acl->operation = (enum security_acl_operation)j;
            acl->permission = permission;
            if (cli_acl_syntax_check(acl->resource, acl->operation, &diag) ||
                security_acl_check(acl, &diag))
                return cli_fail(cli, CLI_USAGE, NULL, "%s", diag.text);
        }
    }
    return CLI_OK;
}

static enum cli_exit create(struct cli *cli, enum security_acl_permission permission)
{
    struct spec spec;
    struct rules rules;
    enum cli_exit result = read_arguments(cli, &spec);
    if (!result)
        result = build_rules(cli, &spec, permission, &rules);
    if (result)
        return result;
    const char *many = rules.count == 1 ? "" : "s";
    if (cli_flags_has(&cli->flags, CLI_FLAG_DRY_RUN)) {
        cli_note(cli, "This would create %zu ACL%s.", rules.count, many);
        return CLI_OK;
    }
    struct kafka_create_acls_request request;
    struct kafka_create_acls_response response;
    struct cli_cluster_call call = {.node = CLI_CLUSTER_CONTROLLER,
                                    .key = KAFKA_API_CREATE_ACLS,
                                    .request = &request,
                                    .response = &response};
    kafka_create_acls_request_init(&request);
    request.creations = cli_alloc(cli, rules.count, sizeof(*request.creations));
    request.creations_count = rules.count;
    for (size_t i = 0; i < rules.count; i++) {
        const struct security_acl *acl = &rules.acls[i];
        request.creations[i] = (struct kafka_create_acls_request_creation){
            .resource_type = (int8_t)acl->resource,
            .resource_name = acl->name,
            .resource_pattern_type = (int8_t)acl->pattern,
            .principal = acl->principal,
            .host = acl->host,
            .operation = (int8_t)acl->operation,
            .permission_type = (int8_t)acl->permission};
    }
    result = cli_cluster_call(cli, &call);
    for (size_t i = 0; !result && i < response.results_count; i++)
        if (response.results[i].error_code == KAFKA_UNSUPPORTED_VERSION)
            result = cli_fail(cli, CLI_FAILED, "leat cluster upgrade raises the cluster's levels",
                              "ACLs: %s", cli_string(cli, response.results[i].error_message));
        else if (response.results[i].error_code)
            result = cli_error_say(cli, "ACLs", response.results[i].error_code,
                                   response.results[i].error_message);
    if (!result)
        cli_note(cli, "Created %zu ACL%s.", rules.count, many);
    return result;
}

enum cli_exit cli_acl_allow(struct cli *cli)
{
    return create(cli, SECURITY_ACL_ALLOW);
}

enum cli_exit cli_acl_deny(struct cli *cli)
{
    return create(cli, SECURITY_ACL_DENY);
}

/* --- delete ----------------------------------------------------------------------------------- */

static enum cli_exit send_delete(struct cli *cli, const struct rules *rules)
{
    struct kafka_delete_acls_request request;
    struct kafka_delete_acls_response response;
    struct cli_cluster_call call = {.node = CLI_CLUSTER_CONTROLLER,
                                    .key = KAFKA_API_DELETE_ACLS,
                                    .request = &request,
                                    .response = &response};
    kafka_delete_acls_request_init(&request);
    request.filters = cli_alloc(cli, rules->count, sizeof(*request.filters));
    request.filters_count = rules->count;
    for (size_t i = 0; i < rules->count; i++) {
        const struct security_acl *acl = &rules->acls[i];
        request.filters[i] =
            (struct kafka_delete_acls_request_filter){.resource_type_filter = (int8_t)acl->resource,
                                                      .resource_name_filter = acl->name,
                                                      .pattern_type_filter = (int8_t)acl->pattern,
                                                      .principal_filter = acl->principal,
                                                      .host_filter = acl->host,
                                                      .operation = (int8_t)acl->operation,
                                                      .permission_type = (int8_t)acl->permission};
    }
    enum cli_exit result = cli_cluster_call(cli, &call);
    for (size_t i = 0; !result && i < response.filter_results_count; i++)
        if (response.filter_results[i].error_code)
            result = cli_error_say(cli, "ACLs", response.filter_results[i].error_code,
                                   response.filter_results[i].error_message);
    return result;
}

enum cli_exit cli_acl_delete(struct cli *cli)
{
    struct rules rules;
    enum cli_exit result = fetch_matching(cli, &rules);
    if (result)
        return result;
    if (rules.count == 0)
        return cli_fail(cli, CLI_NOT_FOUND, "leat acl list shows all ACLs", "no matching ACLs");
    const char *what = cli_words(cli, "delete %zu ACL%s of %s", rules.count,
                                 rules.count == 1 ? "" : "s", cli->arguments[0]);
    if (cli_flags_has(&cli->flags, CLI_FLAG_DRY_RUN)) {
        cli_note(cli, "This would %s.", what);
        return CLI_OK;
    }
    return cli_confirm(cli, what) ? send_delete(cli, &rules) : CLI_USAGE;
}

/* --- why -------------------------------------------------------------------------------------- */

static bool has_letters(struct slice name)
{
    const struct slice suffix = SLICE_LITERAL(".dead");
    return name.size > suffix.size &&
           slice_equal(slice_make(name.data + name.size - suffix.size, suffix.size), suffix);
}

/* Only the HTTP port knows the masks and the sources of a query. The server may be Apache Kafka, so
 * that address is not guessed. */
static enum cli_exit masks_explain(struct cli *cli, const struct security_acl *acl,
                                   struct security_acl_explain *why)
{
    const struct json_node *response = NULL;
    bool is_doubtful = why->is_allowed && has_letters(acl->name);
    if (!is_doubtful && !cli_flags_has(&cli->flags, CLI_FLAG_HTTP))
        return CLI_OK;
    if (!cli_profiles_address(cli, CLI_FLAG_HTTP, "LEAT_HTTP")) {
        cli_note(cli, "The dead letters of a query also need READ on its masked sources, which is "
                      "not checked without --http HOST:PORT.");
        return CLI_OK;
    }
    enum cli_exit result = cli_mask_explain(cli, cli_string(cli, acl->principal),
                                            cli_string(cli, acl->name), &response);
    struct slice access = json_get_string(response, "access");
    bool is_masked = slice_equal_text(access, "masked");
    if (is_masked || (why->is_allowed && slice_equal_text(access, "refused")))
        *why = (struct security_acl_explain){
            .is_allowed = is_masked,
            .message = cli_string(cli, json_get_string(response, "reason"))};
    return result;
}

/* In a cluster, only a node knows the exemptions, and only a controller has the latest ACLs. */
static enum cli_exit fetch_deciding(struct cli *cli, const struct security_acl_query *query,
                                    struct rules *out)
{
    bool needs_all = security_acl_explain_needs_others(query);
    struct kafka_describe_acls_request request = {
        .resource_type_filter = (int8_t)(needs_all ? ANY : query->resource),
        .resource_name_filter = needs_all ? SLICE_NULL : query->name,
        .pattern_type_filter = needs_all ? ANY : MATCH,
        .operation = ANY,
        .permission_type = ANY,
        .explained_user = query->user};
    enum cli_exit result = fetch(cli, &request, out);
    const struct security_acl_explain_exemptions exemptions = out->exemptions;
    if (result || exemptions.is_super)
        return result;
    request.explained_user = SLICE_NULL;
    result = fetch(cli, &request, out);
    out->exemptions = exemptions;
    return result;
}

enum cli_exit cli_acl_why(struct cli *cli)
{
    struct spec spec;
    struct rules one, rules;
    uint8_t address[SECURITY_ACL_ADDRESS_SIZE];
    enum cli_exit result = read_arguments(cli, &spec);
    if (!result)
        result = build_rules(cli, &spec, SECURITY_ACL_ALLOW, &one);
    if (result)
        return result;
    const struct security_acl *acl = one.acls;
    if (one.count != 1 || acl->operation == SECURITY_ACL_ALL)
        return cli_fail(cli, CLI_USAGE, "check one operation at a time",
                        "expected one operation, not '%s'", cli->arguments[1]);
    if (security_acl_host_parse(acl->host).kind == SECURITY_ACL_HOST_NETWORK)
        return cli_fail(cli, CLI_USAGE, "check one address at a time",
                        "expected the address of a client, not a network");
    struct security_acl_explain why;
    struct security_acl_query query = {.resource = acl->resource,
                                       .name = acl->name,
                                       .operation = acl->operation,
                                       .user = security_acl_user(spec.principal),
                                       .address = security_acl_address(acl->host, address) ? address
                                                                                           : NULL};
    result = fetch_deciding(cli, &query, &rules);
    if (result)
        return result;
    security_acl_explain(rules.acls, rules.count, &query, rules.exemptions, &why);
    if (acl->resource == SECURITY_ACL_TOPIC && acl->operation == SECURITY_ACL_READ)
        result = masks_explain(cli, acl, &why);
    if (result)
        return result;
    struct cli_doc *record = cli_doc_record(cli);
    cli_doc_add(cli, record, "allowed", CLI_DOC_BOOL, why.is_allowed);
    cli_doc_add_text(cli, record, "why", slice_text(why.message));
    struct cli_doc *list = cli_doc_add_list(cli, record, "rules");
    for (size_t i = 0; i < why.count; i++)
        add_rule(cli, list, &rules.acls[i]);
    result = cli_doc_print(cli, record);
    return result || why.is_allowed ? result : CLI_FAILED;
}
