// Decides which kinds of groups a node serves, by the rules of Kafka's broker.
// SPDX-License-Identifier: Apache-2.0
#include "broker/features.h"

#include "broker/state.h"
#include "cluster/metadata/image.h"

static const struct {
    const char *feature;
    const char *protocol; /* NULL: Kafka ignores the setting for this kind */
    int16_t level;
} kinds[] = {
    [BROKER_FEATURE_CONSUMER_GROUPS] = {"group.version", "consumer", 1},
    [BROKER_FEATURE_SHARE_GROUPS] = {"share.version", NULL, 1},
    [BROKER_FEATURE_STREAMS_GROUPS] = {"streams.version", "streams", 1},
    [BROKER_FEATURE_DEAD_LETTERS] = {"share.version", NULL, 2},
    [BROKER_FEATURE_CONTROLLER_REMOVAL] = {"metadata.version", NULL, 33},
};

bool broker_features_has(const struct core *core, enum broker_feature feature)
{
    const struct broker *broker = broker_of(core);
    unsigned disabled = atomic_load_explicit(&broker->features_disabled, memory_order_relaxed);
    return !((disabled | broker->protocols_disabled) & 1u << feature);
}

void broker_features_limit(struct broker *broker, const char *protocols)
{
    for (size_t i = 0; protocols && i < COUNT_OF(kinds); i++)
        if (kinds[i].protocol && !strcasestr(protocols, kinds[i].protocol))
            broker->protocols_disabled |= 1u << i;
}

void broker_features_update(struct broker *broker, const struct cluster_image *image)
{
    unsigned disabled = 0;
    for (size_t i = 0; i < COUNT_OF(kinds); i++)
        if (cluster_image_feature(image, kinds[i].feature) < kinds[i].level)
            disabled |= 1u << i;
    atomic_store_explicit(&broker->features_disabled, disabled, memory_order_relaxed);
}
