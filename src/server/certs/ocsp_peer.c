// Checks each certificate in a client's chain in turn, and caches responses until they expire.
// SPDX-License-Identifier: Apache-2.0
#include "server/certs/ocsp_peer.h"

#include <stdlib.h>

#include "lib/http/http.h"
#include "lib/security/ocsp_chain.h"
#include "lib/security/staple.h"
#include "lib/security/tls_alert.h"

#define GOOD    "good"
#define REVOKED "revoked"
#define UNKNOWN "unknown"
#define REFUSED 400 /* the lowest HTTP status of an error */

/* A cached OCSP response. */
struct cached {
    struct list node;
    uint8_t key[SECURITY_OCSP_CHAIN_KEY_SIZE];
    const char *status;
    int64_t until_ms;
};

/* A client connection that waits for its check. */
struct check {
    struct server_ocsp_peers *peers;
    struct conn *conn;
    struct security_tls_peer rules;
    struct security_ocsp_chain *peer;
    size_t at;                    /* index of the certificate being checked */
    struct http_request *request; /* OCSP request in flight, or NULL */
    struct core_task task;        /* starts the check after begin() returns */
    struct text url;
    struct text content; /* of a POST, which follows a refused GET; otherwise empty */
    uint64_t mark;       /* for security_tls_alert_send() */
};

/* --- the cache -------------------------------------------------------------------------------- */

static uint64_t *count_of(struct security_ocsp_cache *cache, const char *status)
{
    return strcmp(status, GOOD) == 0      ? &cache->good_count
           : strcmp(status, REVOKED) == 0 ? &cache->revoked_count
                                          : &cache->unknown_count;
}

static void cached_free(struct server_ocsp_peers *peers, struct cached *cached)
{
    --*count_of(&peers->cache, cached->status);
    (void)map_remove(&peers->by_key, slice_make(cached->key, sizeof(cached->key)));
    list_remove(&cached->node);
    free(cached);
}

static struct slice key_of(const struct check *check)
{
    return security_ocsp_chain_key(check->peer, check->at);
}

static struct cached *find(const struct check *check)
{
    return map_get(&check->peers->by_key, key_of(check));
}

/* Caches a status. If memory is short, the next client repeats the request. */
static void cache_put(const struct check *check, const char *status, int64_t until_ms)
{
    struct server_ocsp_peers *peers = check->peers;
    struct cached *cached = find(check);
    if (cached)
        cached_free(peers, cached);
    cached = malloc(sizeof(*cached));
    if (!cached)
        return;
    *cached = (struct cached){.status = status, .until_ms = until_ms};
    memcpy(cached->key, key_of(check).data, sizeof(cached->key));
    if (!map_put(&peers->by_key, slice_make(cached->key, sizeof(cached->key)), cached, NULL)) {
        free(cached);
        return;
    }
    ++*count_of(&peers->cache, status);
    list_push_back(&peers->order, &cached->node);
    if (peers->by_key.count > SERVER_OCSP_PEERS_MAX)
        cached_free(peers, LIST_ENTRY(list_first(&peers->order), struct cached, node));
}

/* --- completion ------------------------------------------------------------------------------- */

static void log_result(const struct check *check, const char *what, const char *why)
{
    struct text subject;
    text_init(&subject);
    security_ocsp_chain_subject(check->peer, &subject);
    log_warn(core_logger(check->peers->core), "server", "%s: %s subject=%.*s", what, why,
             (int)subject.size, subject.data ? subject.data : "");
    text_deinit(&subject);
}

static void check_free(void *arg)
{
    struct check *check = arg;
    if (check->request)
        http_cancel(check->request);
    core_task_cancel(&check->task);
    security_ocsp_chain_free(check->peer);
    text_deinit(&check->url);
    text_deinit(&check->content);
    free(check);
}

/* --- checking the chain ----------------------------------------------------------------------- */

static void check_next(struct check *check);
static void request_status(struct check *check, bool is_post);

/* Applies the result for one certificate. why is the reason for rejecting it, or NULL if valid. */
static void apply_result(struct check *check, const char *why)
{
    if (why && !check->rules.only_warns) {
        log_result(check, "a client's certificate is refused (OCSP)", why);
        security_tls_alert_send(conn_tls(check->conn), check->mark);
        conn_reject(check->conn);
        return;
    }
    if (why)
        log_result(check, "a client's certificate should be refused (OCSP)", why);
    check->at++;
    check_next(check);
}

static void apply_status(struct check *check, const char *status)
{
    bool is_good =
        strcmp(status, GOOD) == 0 || (strcmp(status, UNKNOWN) == 0 && check->rules.allows_unknown);
    apply_result(check, is_good ? NULL : status);
}

/* Handles a responder that is unreachable or does not respond. */
static void apply_no_response(struct check *check, const char *why)
{
    const struct cached *cached = find(check);
    /* With the cache off, a status that is still valid keeps an outage from refusing the client. */
    if (cached && cached->until_ms > core_wall_ms(check->peers->core)) {
        apply_status(check, cached->status);
        return;
    }
    bool was_revoked = cached && strcmp(cached->status, REVOKED) == 0;
    if (check->rules.allows_unreachable && !was_revoked) {
        log_result(check, "the status of a client's certificate is not known (OCSP)", why);
        why = NULL;
    }
    apply_result(check, why);
}

static const char *status_name(const char *status)
{
    return strcmp(status, GOOD) == 0 ? GOOD : strcmp(status, REVOKED) == 0 ? REVOKED : UNKNOWN;
}

static void on_response(void *arg, const struct http_result *result)
{
    struct check *check = arg;
    const struct security_tls_peer *rules = &check->rules;
    struct security_ocsp_status status;
    struct diag why = {""};
    check->request = NULL;
    if (result->is_last)
        return; /* the server is closing all connections */
    if (result->why && result->status >= REFUSED && check->content.size == 0) {
        request_status(check, true);
        return;
    }
    if (result->why) {
        apply_no_response(check, result->why);
        return;
    }
    enum err err = security_ocsp_read(security_ocsp_chain_link(check->peer, check->at),
                                      slice_or_empty(result->body), rules->skew_s, &status, &why);
    if (err) {
        /* Any other invalid response may stand for a revocation. */
        bool is_outage = err == ERR_AGAIN && rules->allows_invalid;
        (is_outage ? apply_no_response : apply_result)(check, why.text);
        return;
    }
    int64_t until_ms =
        status.next_ms > 0 ? status.next_ms : status.since_ms + (int64_t)rules->life_s * 1000;
    cache_put(check, status_name(status.name), until_ms + (int64_t)rules->skew_s * 1000);
    apply_status(check, status_name(status.name));
}

static void request_status(struct check *check, bool is_post)
{
    struct diag why = {""};
    text_clear(&check->url);
    text_clear(&check->content);
    enum err err = security_ocsp_url(security_ocsp_chain_link(check->peer, check->at), SLICE_NULL,
                                     &check->url, is_post ? &check->content : NULL, &why);
    if (!err)
        check->request = http_get(check->peers->core,
                                  &(struct http_options){
                                      .url = check->url.data,
                                      .timeout_ms = check->rules.timeout_ms,
                                      .size_max = SECURITY_OCSP_SIZE_MAX,
                                      .content_type = is_post ? SECURITY_OCSP_CONTENT_TYPE : NULL,
                                      .content = text_slice(&check->content),
                                      .done = on_response,
                                      .arg = check,
                                  });
    if (!check->request)
        apply_result(check, why.text[0] ? why.text : err_text(ERR_NO_MEMORY));
}

static void check_next(struct check *check)
{
    if (check->at == security_ocsp_chain_count(check->peer)) {
        conn_admit(check->conn);
        check_free(check);
        return;
    }
    const struct cached *cached = find(check);
    struct security_ocsp_cache *cache = &check->peers->cache;
    /* Statuses are kept even while the cache is off, so that an outage admits no revoked client. */
    if (cache->is_on && cached && cached->until_ms > core_wall_ms(check->peers->core)) {
        cache->hits++;
        apply_status(check, cached->status);
    } else {
        cache->misses++;
        request_status(check, false);
    }
}

static void check_run(struct core *core, struct core_task *task)
{
    check_next(CONTAINER_OF(task, struct check, task));
}

static void *check_begin(void *arg, struct conn *conn)
{
    struct server_ocsp_peers *peers = arg;
    const struct security_tls_peer *rules = security_tls_peer(conn_tls(conn));
    if (!rules->is_on ||
        (rules->only_must_staple && !security_staple_is_required_of_peer(conn_tls(conn))))
        return NULL;
    CHECK(conn_core(conn) == peers->core);
    struct security_ocsp_chain *peer = security_ocsp_chain_new(conn_tls(conn));
    struct check *check = peer ? calloc(1, sizeof(*check)) : NULL;
    if (!check) {
        security_ocsp_chain_free(peer);
        conn_abort(conn, CONN_CLOSED_MEMORY);
        return NULL;
    }
    *check = (struct check){.peers = peers, .conn = conn, .rules = *rules, .peer = peer};
    check->mark = security_tls_alert_mark(conn_tls(conn));
    text_init(&check->url);
    core_task_init(&check->task, check_run);
    core_task_post(peers->core, &check->task);
    return check;
}

/* --- lifecycle -------------------------------------------------------------------------------- */

void server_ocsp_peer_open(struct server_ocsp_peers *peers, struct reactor *reactor)
{
    peers->core = reactor_core(reactor, 0);
    map_init(&peers->by_key, core_random(peers->core));
    list_init(&peers->order);
    peers->verifier = (struct conn_verifier){.begin = check_begin, .end = check_free, .arg = peers};
    conn_set_verifier(reactor, &peers->verifier);
}

void server_ocsp_peer_close(struct server_ocsp_peers *peers)
{
    struct list *node;
    if (!peers->core)
        return;
    while ((node = list_first(&peers->order)) != NULL)
        cached_free(peers, LIST_ENTRY(node, struct cached, node));
    map_deinit(&peers->by_key);
}
