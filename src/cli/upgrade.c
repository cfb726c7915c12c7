// Compares the finalized levels with a broker's supported levels, and sends UpdateFeatures.
// SPDX-License-Identifier: Apache-2.0
#include "cli/upgrade.h"

#include "cli/client/cluster.h"
#include "cli/client/error.h"
#include "lib/wire/kafka_api_versions.h"
#include "lib/wire/kafka_error.h"
#include "lib/wire/kafka_update_features.h"

#define UPGRADE   1  /* upgrade_type */
#define LEVEL_4_4 33 /* of metadata.version */
#define REMEDY                                                                                     \
    "upgrade that node, or remove it with leat cluster unregister; if Leat runs the controllers, " \
    "a controller's id is that of its node plus 1000000"

/* A feature that is disabled has no finalized level, and stays so. Returns the changes. */
static const char *updates_add(struct cli *cli, struct kafka_update_features_request *request)
{
    const struct kafka_api_versions_response *versions = cli_ask_versions(cli->cluster->bootstrap);
    const char *words = "";
    request->feature_updates =
        cli_alloc(cli, versions->supported_features_count + 1, sizeof(*request->feature_updates));
    for (size_t i = 0; i < versions->supported_features_count; i++) {
        const struct kafka_api_versions_response_supported_feature *feature =
            &versions->supported_features[i];
        int16_t level = 0;
        for (size_t k = 0; k < versions->finalized_features_count; k++)
            if (slice_equal(versions->finalized_features[k].name, feature->name))
                level = versions->finalized_features[k].max_version_level;
        if (level <= 0 || level >= feature->max_version)
            continue;
        request->feature_updates[request->feature_updates_count++] =
            (struct kafka_update_features_request_update){.feature = feature->name,
                                                          .max_version_level = feature->max_version,
                                                          .upgrade_type = UPGRADE};
        words = cli_words(cli, "%s%s%s from %d to %d", words, *words ? " and " : "",
                          cli_string(cli, feature->name), level, feature->max_version);
    }
    return words;
}

static bool is_outdated(struct cli *cli)
{
    const struct kafka_api_versions_response *versions = cli_ask_versions(cli->cluster->bootstrap);
    for (size_t i = 0; i < versions->supported_features_count; i++)
        if (slice_equal_text(versions->supported_features[i].name, "metadata.version"))
            return versions->supported_features[i].max_version < LEVEL_4_4;
    return false;
}

static enum cli_exit updates_send(struct cli *cli,
                                  const struct kafka_update_features_request *request)
{
    struct kafka_update_features_response response;
    struct cli_cluster_call call = {.node = CLI_CLUSTER_ANY,
                                    .key = KAFKA_API_UPDATE_FEATURES,
                                    .request = request,
                                    .response = &response};
    /* Version 0 has no validate_only, so it would make the change at once. */
    if (cli_ask_version(cli->cluster->bootstrap, KAFKA_API_UPDATE_FEATURES) < 2)
        return cli_fail(cli, CLI_FAILED, "use kafka-features.sh", "the server is too old");
    enum cli_exit result = cli_cluster_call(cli, &call);
    if (result || !response.error_code)
        return result;
    const char *message = cli_string(cli, response.error_message);
    if (response.error_code == KAFKA_INVALID_UPDATE_VERSION)
        return cli_fail(cli, CLI_FAILED, REMEDY, "the levels are unchanged: %s", message);
    return cli_error_say(cli, "the features", response.error_code, response.error_message);
}

enum cli_exit cli_upgrade_run(struct cli *cli)
{
    struct kafka_update_features_request request;
    enum cli_exit result = cli_cluster_open(cli);
    if (result)
        return result;
    kafka_update_features_request_init(&request);
    const char *changes = updates_add(cli, &request);
    if (request.feature_updates_count == 0 && is_outdated(cli))
        return cli_fail(cli, CLI_FAILED, "upgrade that node first",
                        "%s does not support the levels of Kafka 4.4",
                        cli->cluster->bootstrap_name);
    if (request.feature_updates_count == 0) {
        cli_note(cli, "All enabled features have the highest level that %s supports.",
                 cli->cluster->bootstrap_name);
        return CLI_OK;
    }
    request.validate_only = true;
    result = updates_send(cli, &request);
    const char *what = cli_words(cli, "raise %s, which rules out a downgrade", changes);
    if (result || !cli_proceed(cli, what, &result))
        return result;
    request.validate_only = false;
    result = updates_send(cli, &request);
    if (!result)
        cli_note(cli, "Raised %s.", changes);
    return result;
}
