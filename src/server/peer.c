// Checks each certificate in a client's chain in turn, and caches responses until they expire.
// SPDX-License-Identifier: Apache-2.0
#include "server/peer.h"

#include <stdlib.h>

#include "http/http.h"
#include "security/peer.h"

#define GOOD    "good"
#define REVOKED "revoked"
#define UNKNOWN "unknown"

/* A cached OCSP response. */
struct known {
    struct list node;
    uint8_t key[SECURITY_PEER_KEY_SIZE];
    const char *status;
    int64_t until_ms;
};

/* A client connection that waits for its check. */
struct vetting {
    struct server_peers *peers;
    struct conn *conn;
    struct security_tls_peer rules;
    struct security_peer *peer;
    size_t at;                    /* index of the certificate being checked */
    struct http_request *request; /* OCSP request in flight, or NULL */
    struct core_task task;        /* starts the check after begin() returns */
    struct text url;
};

/* --- the cache -------------------------------------------------------------------------------- */

static void known_free(struct server_peers *peers, struct known *known)
{
    (void)map_remove(&peers->by_key, slice_make(known->key, sizeof(known->key)));
    list_remove(&known->node);
    free(known);
}

static struct slice key_of(const struct vetting *vetting)
{
    return security_peer_key(vetting->peer, vetting->at);
}

static struct known *find(const struct vetting *vetting)
{
    return map_get(&vetting->peers->by_key, key_of(vetting));
}

/* Caches a status. If memory is short, the next client repeats the request. */
static void keep(const struct vetting *vetting, const char *status, int64_t until_ms)
{
    struct server_peers *peers = vetting->peers;
    struct known *known = find(vetting);
    if (known)
        known_free(peers, known);
    known = malloc(sizeof(*known));
    if (!known)
        return;
    *known = (struct known){.status = status, .until_ms = until_ms};
    memcpy(known->key, key_of(vetting).data, sizeof(known->key));
    if (!map_put(&peers->by_key, slice_make(known->key, sizeof(known->key)), known, NULL)) {
        free(known);
        return;
    }
    list_push_back(&peers->order, &known->node);
    if (peers->by_key.count > SERVER_PEERS_MAX)
        known_free(peers, LIST_ENTRY(list_first(&peers->order), struct known, node));
}

/* --- completion ------------------------------------------------------------------------------- */

static void tell(const struct vetting *vetting, const char *what, const char *why)
{
    struct text subject;
    text_init(&subject);
    security_peer_subject(vetting->peer, &subject);
    log_warn(core_logger(vetting->peers->core), "server", "%s: %s subject=%.*s", what, why,
             (int)subject.size, subject.data ? subject.data : "");
    text_deinit(&subject);
}

static void vetting_free(void *arg)
{
    struct vetting *vetting = arg;
    if (vetting->request)
        http_cancel(vetting->request);
    core_task_cancel(&vetting->task);
    security_peer_free(vetting->peer);
    text_deinit(&vetting->url);
    free(vetting);
}

/* --- checking the chain ----------------------------------------------------------------------- */

static void vet(struct vetting *vetting);

/* Applies the result for one certificate. why is the reason for rejecting it, or NULL if valid. */
static void judge(struct vetting *vetting, const char *why)
{
    if (why && !vetting->rules.only_warns) {
        tell(vetting, "a client's certificate is refused (OCSP)", why);
        conn_dismiss(vetting->conn);
        return;
    }
    if (why)
        tell(vetting, "a client's certificate should be refused (OCSP)", why);
    vetting->at++;
    vet(vetting);
}

static void judge_status(struct vetting *vetting, const char *status)
{
    bool is_good =
        strcmp(status, GOOD) == 0 || (strcmp(status, UNKNOWN) == 0 && vetting->rules.takes_unknown);
    judge(vetting, is_good ? NULL : status);
}

/* Handles a responder that is unreachable or does not respond. */
static void judge_silence(struct vetting *vetting, const char *why)
{
    const struct known *known = find(vetting);
    bool was_revoked = known && strcmp(known->status, REVOKED) == 0;
    if (vetting->rules.takes_silence && !was_revoked) {
        tell(vetting, "the status of a client's certificate is not known (OCSP)", why);
        why = NULL;
    }
    judge(vetting, why);
}

static const char *word_of(const char *status)
{
    return strcmp(status, GOOD) == 0 ? GOOD : strcmp(status, REVOKED) == 0 ? REVOKED : UNKNOWN;
}

static void answered(void *arg, const struct http_result *result)
{
    struct vetting *vetting = arg;
    const struct security_tls_peer *rules = &vetting->rules;
    struct security_ocsp_status status;
    struct diag why = {""};
    vetting->request = NULL;
    if (result->is_last)
        return; /* the server is closing all connections */
    if (result->why) {
        judge_silence(vetting, result->why);
        return;
    }
    if (security_ocsp_read(security_peer_link(vetting->peer, vetting->at),
                           slice_or_empty(result->body), rules->skew_s, &status, &why)) {
        judge(vetting, why.text);
        return;
    }
    int64_t until_ms =
        status.next_ms > 0 ? status.next_ms : status.since_ms + (int64_t)rules->life_s * 1000;
    keep(vetting, word_of(status.name), until_ms + (int64_t)rules->skew_s * 1000);
    judge_status(vetting, word_of(status.name));
}

static void ask(struct vetting *vetting)
{
    struct diag why = {""};
    text_clear(&vetting->url);
    enum err err = security_ocsp_url(security_peer_link(vetting->peer, vetting->at), SLICE_NULL,
                                     &vetting->url, &why);
    if (!err)
        vetting->request =
            http_get(vetting->peers->core, &(struct http_options){
                                               .url = vetting->url.data,
                                               .timeout_ms = vetting->rules.timeout_ms,
                                               .size_max = SECURITY_OCSP_SIZE_MAX,
                                               .done = answered,
                                               .arg = vetting,
                                           });
    if (!vetting->request)
        judge(vetting, why.text[0] ? why.text : err_text(ERR_NO_MEMORY));
}

static void vet(struct vetting *vetting)
{
    if (vetting->at == security_peer_count(vetting->peer)) {
        conn_admit(vetting->conn);
        vetting_free(vetting);
        return;
    }
    const struct known *known = find(vetting);
    if (known && known->until_ms > core_wall_ms(vetting->peers->core))
        judge_status(vetting, known->status);
    else
        ask(vetting);
}

static void vet_run(struct core *core, struct core_task *task)
{
    vet(CONTAINER_OF(task, struct vetting, task));
}

static void *vetting_begin(void *arg, struct conn *conn)
{
    struct server_peers *peers = arg;
    const struct security_tls_peer *rules = security_tls_peer(conn_tls(conn));
    if (!rules->is_on)
        return NULL;
    CHECK(conn_core(conn) == peers->core);
    struct security_peer *peer = security_peer_new(conn_tls(conn));
    struct vetting *vetting = peer ? calloc(1, sizeof(*vetting)) : NULL;
    if (!vetting) {
        security_peer_free(peer);
        conn_abort(conn, CONN_CLOSED_MEMORY);
        return NULL;
    }
    *vetting = (struct vetting){.peers = peers, .conn = conn, .rules = *rules, .peer = peer};
    text_init(&vetting->url);
    core_task_init(&vetting->task, vet_run);
    core_task_post(peers->core, &vetting->task);
    return vetting;
}

/* --- lifecycle -------------------------------------------------------------------------------- */

void server_peer_open(struct server_peers *peers, struct reactor *reactor)
{
    peers->core = reactor_core(reactor, 0);
    map_init(&peers->by_key, core_random(peers->core));
    list_init(&peers->order);
    peers->vetter = (struct conn_vetter){.begin = vetting_begin, .end = vetting_free, .arg = peers};
    conn_set_vetter(reactor, &peers->vetter);
}

void server_peer_close(struct server_peers *peers)
{
    struct list *node;
    if (!peers->core)
        return;
    while ((node = list_first(&peers->order)) != NULL)
        known_free(peers, LIST_ENTRY(node, struct known, node));
    map_deinit(&peers->by_key);
}
