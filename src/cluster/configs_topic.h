// Describes a topic as a controller does, from its stored settings and the controller's defaults.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/metadata/image.h"
#include "lib/wire/kafka_describe_configs.h"

struct cluster_configs_defaults {
    struct arena *arena; /* for the descriptions */
    bool has_synonyms;
    /* The controller's description of some topic, or NULL. A setting whose source is that topic
     * has no known default. */
    const struct kafka_describe_configs_response_result *sample;
};

/* Adds the defaults in a description with all settings, which is changed and must stay valid. */
void cluster_configs_defaults_add(struct cluster_configs_defaults *defaults,
                                  struct kafka_describe_configs_response_result *sample);
/* Errors: ERR_AGAIN (the controller's description of this topic has a default that is needed),
 * ERR_UNSUPPORTED (only a controller can describe the resource), ERR_NO_MEMORY. */
enum err cluster_configs_topic(const struct cluster_configs_defaults *defaults,
                               const struct cluster_image *image,
                               const struct kafka_describe_configs_request_resource *resource,
                               struct kafka_describe_configs_response_result *out);
