// Opens and closes the bucket, and reports its state.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/loss.h"
#include "broker/tier.h"
#include "cluster/metadata/buckets.h"
#include "lib/base/crc32c.h"
#include "lib/base/exposition.h"
#include "ops/bucket/state.h"

enum err bucket_open(const struct bucket_options *options, struct bucket **out, struct diag *diag)
{
    struct bucket *bucket = calloc(1, sizeof(*bucket));
    enum err err = ERR_NO_MEMORY;
    if (bucket) {
        bucket->options = *options;
        bucket->core = reactor_core(options->reactor, 0);
        bucket->options.s3.os = core_os(bucket->core);
        bucket_routes_init(bucket);
        bucket_trash_init(bucket);
        bucket_gate_init(bucket);
        bucket_key_load(bucket);
        err = bucket_topics_open(bucket);
        enum err ledger_err = bucket_ledger_open(bucket);
        err = err ? err : ledger_err;
    }
    if (!err && !tier_keys_init(&bucket->keys, options->secret, options->previous_secret))
        err = ERR_NO_MEMORY;
    if (!err && options->restores)
        err = bucket_restore_open(bucket);
    if (!err && !options->s3.transport) {
        err = transport_load(bucket->options.s3.os, "a bucket", &bucket->libcurl, diag);
        bucket->options.s3.transport = bucket->libcurl;
    }
    if (!err)
        err = tier_pool_open(&bucket->options.s3, &bucket->pool);
    if (!err)
        err = tier_open(&(struct tier_options){.store = options->store,
                                               .pool = bucket->pool,
                                               .keys = &bucket->keys,
                                               .ledger = &bucket->ledger.names,
                                               .stamp = bucket_ledger_stamp,
                                               .writer = bucket->ledger.stamp.writer,
                                               .is_key_new = bucket->recorded_key_id < 0 ||
                                                             options->accepts_key,
                                               .is_held = &bucket->trash.is_held,
                                               .trash_ms = options->s3.trash_ms,
                                               .before_ms = options->before_ms,
                                               .key_used = bucket_key_record,
                                               .arg = bucket,
                                               .is_halted = broker_tier_is_halted,
                                               .losses = broker_loss_list},
                        &bucket->tier);
    if (!err)
        err = bucket_key_check(bucket, diag);
    if (!err) {
        bucket->options.restores &= !options->maps;
        bucket->is_rotating = bucket->keys.must_store;
        tier_pause(bucket->tier, bucket->options.restores);
    }
    if (err && !diag->text[0])
        diag_set(diag, "cannot start the client of the bucket: %s", err_text(err));
    if (err)
        bucket_close(bucket);
    else
        *out = bucket;
    return err;
}

const char *bucket_feature(struct bucket *bucket)
{
    const char *url = bucket->options.s3.url;
    size_t size = strlen(url);
    while (size > 0 && url[size - 1] == '/')
        size--;
    (void)snprintf(bucket->feature, sizeof(bucket->feature), CLUSTER_BUCKETS_FEATURE "%08x.%08x",
                   crc32c(0, url, size), bucket->keys.key.id);
    return bucket->feature;
}

void bucket_start(struct bucket *bucket)
{
    broker_tier_bucket_set(broker_of(bucket->core), bucket_feature(bucket));
    tier_owner_set(bucket->tier, broker_cluster_id(broker_of(bucket->core)));
    if (!bucket->cluster_id)
        bucket->cluster_id = broker_cluster_id(broker_of(bucket->core));
    if (bucket->options.accepts_key)
        bucket_key_record(bucket);
    bucket_ledger_start(bucket);
    bucket_topics_start(bucket);
    bucket_gate_start(bucket);
    bucket_trash_wake(bucket);
}

void bucket_cluster_set(struct bucket *bucket, const char *cluster_id)
{
    bucket->cluster_id = cluster_id;
}

void bucket_stop(struct bucket *bucket)
{
    if (!bucket)
        return;
    tier_pool_stop(bucket->pool);
    tier_stop(bucket->tier);
    bucket_routes_stop(bucket);
    bucket_ledger_stop(bucket);
    core_timer_cancel(bucket->core, &bucket->trash.timer);
    core_timer_cancel(bucket->core, &bucket->gate.timer);
    bucket_restore_stop(bucket);
    bucket_topics_stop(bucket);
}

void bucket_close(struct bucket *bucket)
{
    if (!bucket)
        return;
    tier_pool_close(bucket->pool);
    tier_close(bucket->tier);
    tier_keys_deinit(&bucket->keys);
    bucket_ledger_close(bucket);
    bucket_topics_close(bucket);
    bucket_restore_close(bucket);
    text_deinit(&bucket->routes.losses);
    text_deinit(&bucket->routes.deleted.description);
    transport_unload(bucket->libcurl);
    free(bucket);
}

const struct s3_options *bucket_client_options(const struct bucket *bucket)
{
    return &bucket->options.s3;
}

struct tier_pool *bucket_pool(const struct bucket *bucket)
{
    return bucket->pool;
}

struct admin_pages *bucket_pages(struct bucket *bucket)
{
    return &bucket->routes.pages;
}

static bool is_halted(const struct bucket *bucket, struct diag *out_why)
{
    return broker_tier_is_halted(bucket->core, out_why) && out_why->text[0];
}

static const char *topics_problem(const struct bucket *bucket)
{
    return bucket->topics.problem.text[0]  ? bucket->topics.problem.text
           : bucket->trash.problem.text[0] ? bucket->trash.problem.text
                                           : bucket->ledger.problem.text;
}

void bucket_report_warning(const struct bucket *bucket, struct text *out)
{
    struct tier_status status;
    if (!bucket)
        return;
    tier_status(bucket->tier, &status);
    const char *separator = out->size > 0 ? "; " : "";
    struct diag why;
    if (is_halted(bucket, &why)) {
        text_add_format(out, "%stiering has stopped: %s", separator, why.text);
        return;
    }
    if (bucket->restore_problem.text[0]) {
        text_add_format(out, "%s%s", separator, bucket->restore_problem.text);
        return;
    }
    const char *refusal = bucket_gate_warning(bucket);
    if (refusal || bucket->ledger.is_overtaken) {
        text_add_format(out, "%s%s", separator, refusal ? refusal : BUCKET_OVERTAKEN);
        return;
    }
    if (bucket_trash_is_held(bucket)) {
        text_add_format(out,
                        "%sthe bucket is held after a restore, so tiered topics have no "
                        "retention; run leat bucket release, which first shows what would expire",
                        separator);
        separator = "; ";
    }
    if (status.failing_count == 0) {
        if (topics_problem(bucket)[0])
            text_add_format(out, "%sthe bucket fails: %s", separator, topics_problem(bucket));
        return;
    }
    const struct broker_topic *topic =
        broker_topic_find_id(bucket->core, BROKER_SCOPE_BOTH, &status.failing.topic);
    struct slice name = topic ? topic->name : SLICE_LITERAL("a deleted topic");
    text_add_format(
        out, "%sthe bucket fails for %" PRIu64 " partition%s, such as %.*s partition %u: %s",
        separator, status.failing_count, status.failing_count == 1 ? "" : "s", (int)name.size,
        (const char *)name.data, status.failing.partition, status.problem.text);
}

void bucket_report_metrics(const struct bucket *bucket, struct text *out)
{
    struct tier_status status;
    if (!bucket)
        return;
    struct diag why;
    const struct s3_counts counts = tier_pool_counts(bucket->pool);
    tier_status(bucket->tier, &status);
    exposition_gauge(out, "leat_bucket_partitions",
                     "Tiered partitions with a replica on this node.", status.log_count);
    exposition_gauge(
        out, "leat_bucket_problems",
        "Tiered partitions whose copies, deletions or reads fail, and one more if the "
        "descriptions of topics cannot be written or deleted, if the bucket is held, or if the "
        "buckets of the brokers differ.",
        status.failing_count +
            (topics_problem(bucket)[0] || bucket_trash_is_held(bucket) || is_halted(bucket, &why)));
    exposition_family(out, "leat_bucket_requests_total", "counter",
                      "Requests to the bucket for tiered storage, with their repetitions.");
    const char *const methods[] = {"put", "get", "delete", "list"};
    const uint64_t values[] = {counts.puts, counts.gets, counts.deletes, counts.lists};
    for (size_t i = 0; i < COUNT_OF(methods); i++)
        text_add_format(out, "leat_bucket_requests_total{method=\"%s\"} %" PRIu64 "\n", methods[i],
                        values[i]);
    exposition_counter(out, "leat_bucket_failed_requests_total",
                       "Requests to the bucket that have failed.", counts.failures);
    exposition_counter(out, "leat_bucket_sent_bytes_total", "Bytes written to the bucket.",
                       counts.sent_bytes);
    exposition_counter(out, "leat_bucket_received_bytes_total", "Bytes read from the bucket.",
                       counts.received_bytes);
}
