// Compares the buckets of a cluster's brokers, and stops tiering while they differ.
// SPDX-License-Identifier: Apache-2.0
#include "broker/tier.h"

#include "broker/owner.h"
#include "cluster/cluster.h"
#include "cluster/metadata/buckets.h"
#include "lib/base/text_setting.h"

/* The low byte of broker.tier_standing. The other bytes have the id of the broker in question. */
enum standing { STANDING_UNKNOWN, STANDING_UNUSED, STANDING_SAME, STANDING_NONE, STANDING_OTHER };

void broker_tier_bucket_set(struct broker *broker, const char *feature)
{
    broker->bucket_feature = feature;
}

/* Returns false, and sets an empty message, if no broker prevents tiering. */
static bool standing_explain(uint64_t standing, struct diag *out)
{
    int32_t id = (int32_t)(standing >> 8);
    out->text[0] = 0;
    if ((uint8_t)standing == STANDING_NONE)
        diag_set(out,
                 "broker %d has no block bucket, or is a Java broker, which cannot read Leat's "
                 "objects",
                 id);
    else if ((uint8_t)standing == STANDING_OTHER)
        diag_set(out, "broker %d has another bucket.url or bucket.key_file than this node", id);
    return out->text[0] != 0;
}

void broker_tier_update(struct core *core, const struct cluster_image *image)
{
    struct broker *broker = broker_of(core);
    bool has_tier = broker_settings_now(core)->has_tier;
    struct cluster_buckets buckets;
    struct diag why;
    if (!cluster_buckets_find(image, broker->node_id, broker->bucket_feature, &buckets))
        return;
    uint64_t standing = !buckets.is_used && !has_tier ? STANDING_UNUSED
                        : buckets.without >= 0   ? (uint64_t)buckets.without << 8 | STANDING_NONE
                        : buckets.different >= 0 ? (uint64_t)buckets.different << 8 | STANDING_OTHER
                        : buckets.is_used        ? STANDING_SAME
                                                 : STANDING_UNKNOWN;
    uint64_t before = atomic_exchange(&broker->tier_standing, standing);
    if (before != standing && standing_explain(standing, &why))
        log_warn(core_logger(core), "broker",
                 "tiering has stopped, so no segment is copied or leaves the disk: %s", why.text);
    else if (standing == STANDING_SAME && standing_explain(before, &why))
        log_info(core_logger(core), "broker",
                 "all brokers have the same bucket: tiering continues");
}

bool broker_tier_is_halted(struct core *core, struct diag *out_why)
{
    const struct broker *broker = broker_of(core);
    uint64_t standing = atomic_load(&broker->tier_standing);
    return standing_explain(standing, out_why) || (broker->cluster && standing == STANDING_UNKNOWN);
}

/* Under other controllers, a node without a bucket leaves the setting to the Java brokers. */
bool broker_tier_refuses(struct core *core, struct broker_setting_pair setting,
                         struct diag *out_why)
{
    const struct broker *broker = broker_of(core);
    struct diag why;
    bool is_enabled;
    if (!slice_equal_text(setting.name, "remote.storage.enable") ||
        !text_setting_bool(setting.value, &is_enabled) || !is_enabled)
        return false;
    if (broker->bucket_feature && !broker_settings_now(core)->has_tier)
        diag_set(&why, "Leat has not founded this cluster, and Java brokers cannot read Leat's "
                       "objects");
    else if (!standing_explain(atomic_load(&broker->tier_standing), &why))
        return false;
    diag_set(out_why, "remote.storage.enable needs Leat with the same bucket on every broker: %s",
             why.text);
    return true;
}

static bool buckets_find(struct core *core, struct cluster_buckets *out)
{
    const struct broker *broker = broker_of(core);
    const struct cluster_image *image = broker->cluster_ops->metadata(broker->cluster);
    return image && cluster_buckets_find(image, broker->node_id, NULL, out);
}

bool broker_tier_is_restoring(struct core *core)
{
    struct cluster_buckets buckets;
    return buckets_find(core, &buckets) && buckets.restores;
}
