// Registers the routes that write records.
// SPDX-License-Identifier: Apache-2.0
#include "http/produce/produce.h"

#include "http/produce/proxy.h"
#include "http/produce/publish.h"

/* Each topic also enforces its own limit on a record. */
#define VALUE_SIZE_MAX ((size_t)64 << 20)
/* A body is parsed in one turn of core 0. */
#define PROXY_BODY_SIZE_MAX ((size_t)16 << 20)

void produce_init(struct produce *produce, struct reactor *reactor, struct slice view_prefix,
                  const char *cluster_id)
{
    /* As for Kafka producers, the audit log gets only the refusals. */
    const struct admin_act refusals = {.operation = "write", .resource = "topic"};
    *produce = (struct produce){
        .core = reactor_core(reactor, 0),
        .view_prefix = view_prefix,
        .cluster_id = cluster_id,
        .page = {{.path = "/api/v1/publish",
                  .content_type = "application/json",
                  .fn = produce_publish,
                  .arg = produce,
                  .methods = {.on_post = AUDIT_TOPIC_WRITE},
                  .rules = ADMIN_KNOWN | ADMIN_LOCAL,
                  .body_size_max = VALUE_SIZE_MAX,
                  .act = {.operation = "write", .resource = "topic", .name = "topic"}},
                 {.path = "/topics/",
                  .fn = produce_proxy_v2,
                  .arg = produce,
                  .methods = {.on_post = AUDIT_EXEMPT_DATA},
                  .rules = ADMIN_TREE | ADMIN_KNOWN | ADMIN_LOCAL,
                  .body_size_max = PROXY_BODY_SIZE_MAX,
                  .act = refusals},
                 {.path = "/v3/clusters",
                  .fn = produce_proxy_v3,
                  .arg = produce,
                  .methods = {.on_get = AUDIT_EXEMPT_READ, .on_post = AUDIT_EXEMPT_DATA},
                  .rules = ADMIN_TREE | ADMIN_KNOWN | ADMIN_LOCAL,
                  .body_size_max = PROXY_BODY_SIZE_MAX,
                  .act = refusals}},
        .pages = {.pages = produce->page, .count = COUNT_OF(produce->page)},
    };
}
