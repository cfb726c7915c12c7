// What stands behind the pages in their test: a store that can be full, and who takes the answers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker_fixture.h"
#include "jetstream/report.h"
#include "mqtt/session/session.h"
#include "nats/leaf/leaf.h"
#include "ops/bucket/bucket.h"
#include "ops/monitor/pages.h"
#include "ops/repair/repair.h"
#include "sql/postgres/postgres.h"

/* What stands behind the pages here, and what they answered. */
struct behind {
    struct fixture *f;
    struct monitor_pages pages;
    bool draining;
    bool starting;
    int status;
    char body[256];
};

struct admin_call {
    struct behind *behind;
};

void store_commit_times(const struct store *store, struct histogram *out)
{
}

void bucket_report_warning(const struct bucket *bucket, struct text *out)
{
    CHECK(!bucket);
}

void bucket_report_metrics(const struct bucket *bucket, struct text *out)
{
    CHECK(!bucket);
}

void repair_report_metrics(const struct repair *repair, struct text *out)
{
}

/* The server of the test is without JetStream, whose pages have tests with clients. */
void jetstream_report(struct jetstream *js, const struct jetstream_report_options *options,
                      jetstream_report_fn done, void *arg)
{
    fail();
}

const struct security_principal *admin_principal(const struct admin_call *call)
{
    return &security_principal_anonymous;
}

bool admin_is_stranger(const struct admin_call *call)
{
    return false;
}

const struct sockaddr_storage *admin_peer(const struct admin_call *call)
{
    return NULL;
}

const struct admin_http_request *admin_request(const struct admin_call *call)
{
    static const struct admin_http_request request = {.keep_alive = true};
    return &request;
}

void admin_answer(struct admin_call *call, int status, struct slice body)
{
    struct behind *behind = call->behind;
    behind->status = status;
    assert_true(body.size < sizeof(behind->body));
    memcpy(behind->body, body.data, body.size);
    behind->body[body.size] = 0;
}

/* The listener would bring the real HTTP server, which this fixture replaces. */
void postgres_report_metrics(const struct postgres *postgres, struct text *out)
{
    CHECK(!postgres);
}

void nats_leaf_report(struct nats *nats, struct slice account, bool has_subscriptions,
                      void (*fn)(void *arg, struct slice json), void *arg)
{
    fail();
}

const struct mqtt_shard_stats *mqtt_service_stats(const struct mqtt_service *service)
{
    CHECK(!service);
    return NULL;
}
