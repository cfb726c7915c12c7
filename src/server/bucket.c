// Passes the server's settings to ops/bucket.
// SPDX-License-Identifier: Apache-2.0
#include "server/bucket.h"

#include "cluster/bucket.h"
#include "server/state.h"

enum err server_bucket_open(struct server *server, struct diag *diag)
{
    const struct server_settings *settings = server->options.settings;
    struct bucket_options options = {.reactor = server->reactor,
                                     .store = server->store,
                                     .secret = settings->bucket.key,
                                     .previous_secret = settings->bucket.previous_key,
                                     .restores = settings->bucket.recovers,
                                     .before_ms = settings->bucket.before_ms,
                                     .topics = settings->bucket.topics,
                                     .topic_count = settings->bucket.topic_count,
                                     .from = settings->bucket.from,
                                     .writer = settings->bucket.writer,
                                     .accepts_key = settings->bucket.accepts_key,
                                     .maps = settings->cluster.is_on,
                                     .s3 = settings->bucket.s3};
    options.s3.transport = server->options.bucket_transport;
    return settings->bucket.is_on ? bucket_open(&options, &server->bucket, diag) : ERR_OK;
}

void server_bucket_announce(struct server *server)
{
    const struct server_settings *settings = server->options.settings;
    if (!settings->broker.has_tier)
        return;
    cluster_bucket_announce(server->cluster, bucket_feature(server->bucket),
                            settings->bucket.recovers);
    bucket_cluster_set(server->bucket, cluster_bucket_cluster_id(server->cluster));
    if (settings->bucket.recovers)
        bucket_restore_cluster(server->bucket);
}

static void restored(void *arg, const char *problem)
{
    struct server *server = arg;
    if (!problem && !server->draining && server->options.settings->plan.count > 0)
        server_topics_start(&server->topics, reactor_core(server->reactor, 0));
    else
        server->topics.done(server->topics.arg, problem);
}

void server_bucket_restore(struct server *server)
{
    bucket_restore(server->bucket, restored, server);
}
