// The routes with which an operator tests the bucket, examines its objects and ends its hold.
// SPDX-License-Identifier: Apache-2.0
#include "broker/authorizer.h"
#include "broker/loss.h"
#include "broker/tenant.h"
#include "lib/json/json.h"
#include "lib/s3/trash.h"
#include "ops/bucket/state.h"

#define BODY_SIZE_MAX 4096

/* Returns false if it has refused the call. */
static bool admit(struct bucket *bucket, struct admin_call *call, enum security_acl_operation right)
{
    static const struct sockaddr_storage nowhere;
    const struct sockaddr_storage *peer = admin_peer(call);
    struct broker_caller caller;
    broker_authorizer_caller(admin_principal(call), peer ? peer : &nowhere, &caller);
    if (caller.principal->permissions || !broker_tenant_allows_server(bucket->core, &caller, right))
        admin_refuse(
            call, 403,
            right == SECURITY_ACL_DESCRIBE
                ? "Your user needs Describe on the cluster to test the bucket."
                : "Your user needs Alter on the cluster to examine or release the bucket.");
    else if (bucket->routes.call)
        admin_refuse(call, 503, "Another test of the bucket is in progress.");
    else
        return true;
    return false;
}

/* `need` is a bucket_need, or 0. */
static void submit(struct bucket *bucket, struct admin_call *call, struct tier_job job,
                   unsigned need)
{
    job.core = bucket->core;
    job.lane = TIER_LANE_READ;
    bucket->routes.call = call;
    bucket->routes.job = job;
    if (need)
        bucket_ledger_submit(bucket, &bucket->routes.job, need);
    else
        tier_pool_forward(bucket->pool, bucket->core, &bucket->routes.job);
}

/* Ends the object that the writer has begun. */
static void answer(struct admin_call *call, struct json_writer *w, struct text *take_text)
{
    json_end(w);
    if (take_text->failed)
        admin_refuse(call, 503, "The server is out of memory.");
    else
        admin_answer(call, 200, text_slice(take_text));
    text_deinit(take_text);
}

static struct bucket *bucket_of(struct tier_job *job)
{
    return CONTAINER_OF(job, struct bucket, routes.job);
}

/* Returns NULL if the call has been answered. */
static struct admin_call *call_take(struct tier_job *job, bool must_succeed)
{
    struct admin_call *call = bucket_of(job)->routes.call;
    bucket_of(job)->routes.call = NULL;
    if (!call || !must_succeed || !job->err)
        return call;
    admin_refuse(call, 503, job->diag.text);
    return NULL;
}

/* --- the test --------------------------------------------------------------------------------- */

static enum err test_run(struct tier_job *job, struct s3_client *client)
{
    return s3_probe(client, &bucket_of(job)->routes.probe);
}

static void test_done(struct tier_job *job)
{
    const struct bucket *bucket = bucket_of(job);
    struct admin_call *call = call_take(job, false);
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    if (!call)
        return;
    json_object(w, NULL);
    json_text(w, "url", bucket->options.s3.url);
    if (job->err)
        json_text(w, "problem", job->diag.text);
    else
        json_bool(w, "conditional_write", bucket->routes.probe.has_conditional_write);
    struct text warning = {0};
    bucket_report_warning(bucket, &warning);
    json_string_nonempty(w, "warning", text_slice(&warning));
    text.failed |= warning.failed;
    text_deinit(&warning);
    answer(call, w, &text);
}

static void test_page(void *arg, struct slice query, struct admin_call *call)
{
    if (admit(arg, call, SECURITY_ACL_DESCRIBE))
        submit(arg, call, (struct tier_job){.run = test_run, .done = test_done}, 0);
}

/* --- the check -------------------------------------------------------------------------------- */

static enum err check_run(struct tier_job *job, struct s3_client *client)
{
    struct bucket *bucket = bucket_of(job);
    if (!uuid_is_zero(&bucket->routes.review.key.topic))
        return tier_review(bucket->tier, client, &bucket->routes.review, &job->diag);
    enum err err = s3_trash_check(client);
    return err == ERR_BUSY ? ERR_OK : err;
}

static void check_done(struct tier_job *job)
{
    const struct bucket *bucket = bucket_of(job);
    const struct tier_review *review = &bucket->routes.review;
    struct admin_call *call = call_take(job, true);
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    if (!call)
        return;
    const struct broker_topic *topic =
        broker_topic_find_id(bucket->core, BROKER_SCOPE_BOTH, &review->key.topic);
    if (!topic && !uuid_is_zero(&review->key.topic)) {
        admin_refuse(call, 503, "A topic was deleted during the check. Try again.");
        return;
    }
    json_object(w, NULL);
    if (!topic) {
        json_bool(w, "held", atomic_load(&bucket->trash.is_held));
        json_bool(w, "overtaken", bucket->ledger.is_overtaken);
        answer(call, w, &text);
        return;
    }
    json_string(w, "topic", topic->name);
    json_uint(w, "partition", review->key.partition);
    json_int(w, "start", review->first);
    json_int(w, "end", review->end);
    json_uint(w, "size_bytes", review->bytes);
    json_int(w, "retained_start", review->retained);
    json_uint(w, "expired_bytes", review->expired_bytes);
    json_uint(w, "trash_bytes", review->trash_bytes);
    json_uint(w, "problems", review->problem_count);
    if (review->problem_count > 0)
        json_text(w, "problem", review->problem.text);
    answer(call, w, &text);
}

/* Finds the tiered partition that follows the one in the request, in the order of their names. */
static void check_page(void *arg, struct slice query, struct admin_call *call)
{
    struct bucket *bucket = arg;
    struct json_node *root = NULL;
    struct arena arena;
    if (!admit(bucket, call, SECURITY_ACL_ALTER))
        return;
    arena_init(&arena, 0);
    if (json_parse(admin_body(call), JSON_TREE_UNIQUE, &arena, &root) ||
        !json_is(root, JSON_OBJECT)) {
        arena_deinit(&arena);
        admin_refuse(call, 400, "The body must be a JSON object.");
        return;
    }
    enum broker_scope scope = bucket->options.maps ? BROKER_SCOPE_CLUSTER : BROKER_SCOPE_LOCAL;
    struct slice name = json_get_string(root, "topic");
    int64_t index = MIN(MAX(json_get_int(root, "partition"), 0), INT32_MAX) + 1;
    const struct broker_topic *topic =
        name.data ? broker_topic_find(bucket->core, scope, name) : NULL;
    if (!topic || index >= topic->partition_count) {
        index = 0;
        topic = broker_topic_after(bucket->core, scope, name);
    }
    arena_deinit(&arena);
    for (; topic && !topic->config->remote_storage_enable; index = 0)
        topic = broker_topic_after(bucket->core, scope, topic->name);
    bucket->routes.review = (struct tier_review){.may_be_mapped = bucket->options.maps};
    if (topic) {
        struct tier_review *review = &bucket->routes.review;
        int64_t retention_ms = topic->config->retention_ms;
        review->key = (struct store_log_key){topic->id, (uint32_t)index};
        review->expired_ms =
            retention_ms < 0 ? INT64_MIN : core_wall_ms(bucket->core) - retention_ms;
        review->retention_bytes = topic->config->retention_bytes;
        text_clear(&bucket->routes.losses);
        broker_loss_list(bucket->core, &review->key, &bucket->routes.losses);
        review->losses = text_slice(&bucket->routes.losses);
    }
    submit(bucket, call, (struct tier_job){.run = check_run, .done = check_done},
           name.data && topic ? 0 : BUCKET_CHECK);
}

/* --- the trash -------------------------------------------------------------------------------- */

static enum err trash_run(struct tier_job *job, struct s3_client *client)
{
    return bucket_deleted_find(bucket_of(job), client, &bucket_of(job)->routes.deleted);
}

static void trash_done(struct tier_job *job)
{
    const struct bucket *bucket = bucket_of(job);
    struct admin_call *call = call_take(job, true);
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    if (!call)
        return;
    json_object(w, NULL);
    bucket_deleted_write(bucket, &bucket->routes.deleted, w);
    answer(call, w, &text);
}

/* Like the check, it shows the names of the topics of all accounts. */
static void trash_page(void *arg, struct slice query, struct admin_call *call)
{
    struct bucket *bucket = arg;
    struct json_node *root = NULL;
    struct uuid after = {0};
    struct arena arena;
    if (!admit(bucket, call, SECURITY_ACL_ALTER))
        return;
    arena_init(&arena, 0);
    bool is_valid = json_parse(admin_body(call), JSON_TREE_UNIQUE, &arena, &root) == ERR_OK &&
                    json_is(root, JSON_OBJECT) &&
                    (!json_get(root, "id") || uuid_from_text(json_get_string(root, "id"), &after));
    arena_deinit(&arena);
    if (!is_valid) {
        admin_refuse(call, 400, "The body must be a JSON object, empty or with a topic's id.");
        return;
    }
    bucket->routes.deleted.id = after;
    submit(bucket, call, (struct tier_job){.run = trash_run, .done = trash_done}, 0);
}

/* --- the release ------------------------------------------------------------------------------ */

static enum err release_run(struct tier_job *job, struct s3_client *client)
{
    enum err err = s3_delete(client, S3_TRASH_HOLD);
    if (!err)
        err = s3_trash_check(client);
    return err == ERR_BUSY && atomic_load(&bucket_of(job)->ledger.names.is_doubted) ? ERR_OK : err;
}

static void release_done(struct tier_job *job)
{
    struct admin_call *call = call_take(job, true);
    if (!call)
        return;
    bucket_trash_wake(bucket_of(job));
    admin_answer(call, 200, SLICE_LITERAL("{}"));
}

static void release_page(void *arg, struct slice query, struct admin_call *call)
{
    if (admit(arg, call, SECURITY_ACL_ALTER))
        submit(arg, call, (struct tier_job){.run = release_run, .done = release_done},
               BUCKET_RELEASE);
}

void bucket_routes_init(struct bucket *bucket)
{
    const struct admin_page pages[COUNT_OF(bucket->routes.page)] = {
        {"/api/v1/bucket/test", .fn = test_page, .methods.on_post = AUDIT_EXEMPT_READ},
        {"/api/v1/bucket/check", .fn = check_page, .methods.on_post = AUDIT_EXEMPT_READ},
        {"/api/v1/bucket/trash", .fn = trash_page, .methods.on_post = AUDIT_EXEMPT_READ},
        {"/api/v1/bucket/release", .fn = release_page, .methods.on_post = AUDIT_STORAGE_RELEASE,
         .act = {.operation = "release", .resource = "bucket"}},
    };
    for (size_t i = 0; i < COUNT_OF(pages); i++) {
        struct admin_page *page = &bucket->routes.page[i];
        *page = pages[i];
        page->content_type = "application/json";
        page->arg = bucket;
        page->rules = ADMIN_KNOWN | ADMIN_LOCAL;
        page->body_size_max = BODY_SIZE_MAX;
    }
    bucket->routes.pages =
        (struct admin_pages){.pages = bucket->routes.page, .count = COUNT_OF(pages)};
}

void bucket_routes_stop(struct bucket *bucket)
{
    if (bucket->routes.call)
        admin_refuse(bucket->routes.call, 503, "The server is stopping.");
    bucket->routes.call = NULL;
}
