// Performs HTTP exchanges with libcurl, which is loaded only when it is needed.
// SPDX-License-Identifier: Apache-2.0
#include "lib/transport/transport.h"

#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>
#include <dlfcn.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/slice_prefix.h"
#include "lib/http/head.h"
#include "lib/os/os.h"

#define LIBRARY     "libcurl.so.4"
#define BUFFER_SIZE (512L << 10)

// clang-format off
#define CURL_FUNCTIONS(F) \
    F(curl_global_init) F(curl_global_cleanup) F(curl_easy_init) \
    F(curl_easy_reset) F(curl_easy_setopt) F(curl_easy_getinfo) \
    F(curl_easy_cleanup) F(curl_easy_strerror) F(curl_slist_append) \
    F(curl_slist_free_all) F(curl_multi_init) F(curl_multi_add_handle) \
    F(curl_multi_remove_handle) F(curl_multi_perform) F(curl_multi_poll) \
    F(curl_multi_wakeup) F(curl_multi_info_read) F(curl_multi_cleanup) \
    F(curl_getdate)
// clang-format on

#undef curl_easy_setopt
#undef curl_easy_getinfo

struct library {
    struct transport transport;
    struct os *os;
#define FIELD(name) __typeof__(&(name)) name;
    CURL_FUNCTIONS(FIELD)
#undef FIELD
};

/* The multi interface lets another thread interrupt a wait. It also keeps the connection. */
struct session {
    struct transport_session base;
    const struct library *lib;
    CURLM *multi;
    CURL *easy;
    _Atomic bool is_cancelled;

    /* The current exchange */
    struct transport_exchange *exchange;
    uint64_t sent_size;
    uint64_t progress_ms;
    enum err err; /* why a callback has ended it */
    char message[CURL_ERROR_SIZE];
};

static uint64_t now_ms(const struct session *session)
{
    struct os *os = session->lib->os;
    return os->ops->mono_ns(os) / 1000000;
}

static size_t on_read(char *data, size_t one, size_t size, void *arg)
{
    struct session *session = arg;
    const struct transport_exchange *exchange = session->exchange;
    size = (size_t)MIN((uint64_t)size, exchange->body_size - session->sent_size);
    if (size > 0)
        session->err = exchange->read(exchange->read_arg, session->sent_size, data, size);
    session->sent_size += size;
    session->progress_ms = now_ms(session);
    return session->err ? CURL_READFUNC_ABORT : size;
}

/* libcurl sends a request again if the connection that it reused had been closed. */
static int on_seek(void *arg, curl_off_t offset, int origin)
{
    struct session *session = arg;
    CHECK(origin == SEEK_SET && (uint64_t)offset <= session->exchange->body_size);
    session->exchange->was_resent |= session->sent_size > 0;
    session->sent_size = (uint64_t)offset;
    return CURL_SEEKFUNC_OK;
}

static size_t on_write(const char *data, size_t one, size_t size, void *arg)
{
    struct session *session = arg;
    struct text *response = session->exchange->response;
    size_t room = session->exchange->response_size_max - response->size;
    if (size > room && !session->exchange->discards_excess)
        session->err = ERR_TOO_LARGE;
    else
        text_add(response, slice_make(data, MIN(size, room)));
    if (response->failed)
        session->err = ERR_NO_MEMORY;
    session->progress_ms = now_ms(session);
    return session->err ? 0 : size;
}

/* The header has a number of seconds or a date. Some servers add a fraction. */
static int64_t retry_after_ms(const struct session *session, const char *text)
{
    struct os *os = session->lib->os;
    double seconds;
    if (text_parse_double(slice_text(text), &seconds))
        return (int64_t)(MIN(MAX(seconds, 0.0), (double)INT32_MAX) * 1000);
    int64_t at_s = MIN((int64_t)session->lib->curl_getdate(text, NULL), INT64_MAX / 1000);
    return MAX(at_s * 1000 - os->ops->wall_ms(os), (int64_t)0);
}

static size_t on_header(const char *data, size_t one, size_t size, void *arg)
{
    const struct session *session = arg;
    struct transport_exchange *exchange = session->exchange;
    struct slice line = slice_make(data, size), rest = line, value;
    char text[sizeof(exchange->content_range)];
    if (!http_head_cut(&rest, ":", &value) || !http_head_cut(&rest, "\r", &value))
        return size;
    value = http_head_trim(value);
    (void)snprintf(text, sizeof(text), "%.*s", (int)value.size, (const char *)value.data);
    if (slice_has_prefix_nocase(line, "content-range:"))
        memcpy(exchange->content_range, text, sizeof(text));
    else if (slice_has_prefix_nocase(line, "retry-after:"))
        exchange->retry_after_ms = retry_after_ms(session, text);
    else if (slice_has_prefix_nocase(line, "date:"))
        exchange->date_ms = MAX(session->lib->curl_getdate(text, NULL), 0) * 1000;
    return size;
}

/* Returns NULL if there is no memory. */
static struct curl_slist *list_headers(const struct library *lib, const char *lines)
{
    /* Waiting for 100 Continue would cost a round trip. */
    struct curl_slist *list = lib->curl_slist_append(NULL, "Expect:");
    for (struct slice rest = slice_text(lines), line; list && http_head_cut(&rest, "\n", &line);) {
        char *copy = strndup((const char *)line.data, line.size);
        if (!copy || !lib->curl_slist_append(list, copy)) {
            lib->curl_slist_free_all(list);
            list = NULL;
        }
        free(copy);
    }
    return list;
}

/* libcurl before 7.85 has only an option that later headers mark as deprecated. */
static bool protocols_limit(struct session *session)
{
    const CURLoption old_option = (CURLoption)(CURLOPTTYPE_LONG + 181); /* CURLOPT_PROTOCOLS */
    const long protocols = CURLPROTO_HTTP | CURLPROTO_HTTPS;
    return !session->lib->curl_easy_setopt(session->easy, CURLOPT_PROTOCOLS_STR, "http,https") ||
           !session->lib->curl_easy_setopt(session->easy, old_option, protocols);
}

static bool configure(struct session *session, const struct curl_slist *headers)
{
    const struct transport_exchange *exchange = session->exchange;
    session->lib->curl_easy_reset(session->easy);
#define SET(name, value) (!session->lib->curl_easy_setopt(session->easy, CURLOPT_##name, value))
    return SET(URL, exchange->url) && SET(CUSTOMREQUEST, exchange->method) &&
           SET(HTTPHEADER, headers) && SET(PROXY, "") && SET(PATH_AS_IS, 1L) && SET(NOSIGNAL, 1L) &&
           protocols_limit(session) && SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) &&
           SET(TIMEOUT_MS, (long)exchange->duration_ms_max) && SET(ERRORBUFFER, session->message) &&
           SET(BUFFERSIZE, BUFFER_SIZE) && SET(WRITEFUNCTION, on_write) &&
           SET(WRITEDATA, session) && SET(HEADERFUNCTION, on_header) && SET(HEADERDATA, session) &&
           (!exchange->ca_file || (SET(CAINFO, exchange->ca_file) && SET(CAPATH, NULL))) &&
           (!exchange->read ||
            (SET(UPLOAD, 1L) && SET(INFILESIZE_LARGE, (curl_off_t)exchange->body_size) &&
             SET(UPLOAD_BUFFERSIZE, BUFFER_SIZE) && SET(READFUNCTION, on_read) &&
             SET(READDATA, session) && SET(SEEKFUNCTION, on_seek) && SET(SEEKDATA, session)));
#undef SET
}

static enum err transfer(struct session *session, struct diag *diag)
{
    const struct library *lib = session->lib;
    int count;
    while (!atomic_load(&session->is_cancelled)) {
        if (lib->curl_multi_perform(session->multi, &count))
            return ERR_NO_MEMORY;
        const CURLMsg *end = lib->curl_multi_info_read(session->multi, &count);
        if (end && (session->err || end->data.result == CURLE_OK))
            return session->err;
        if (end) {
            CURLcode code = end->data.result;
            diag_set(diag, "%s",
                     session->message[0] ? session->message : lib->curl_easy_strerror(code));
            if (code == CURLE_OPERATION_TIMEDOUT && session->exchange->duration_ms_max)
                return ERR_TIMEOUT;
            return code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE
                       ? ERR_ACCESS
                       : ERR_OFFLINE;
        }
        uint64_t idle_ms = now_ms(session) - session->progress_ms;
        if (idle_ms >= session->exchange->timeout_ms)
            return ERR_TIMEOUT;
        if (lib->curl_multi_poll(session->multi, NULL, 0,
                                 (int)(session->exchange->timeout_ms - idle_ms), NULL))
            return ERR_NO_MEMORY;
    }
    return ERR_CANCELLED;
}

static enum err perform(struct transport_session *base, struct transport_exchange *exchange,
                        struct diag *diag)
{
    struct session *session = CONTAINER_OF(base, struct session, base);
    const struct library *lib = session->lib;
    struct curl_slist *headers = list_headers(lib, exchange->headers);
    enum err err = ERR_NO_MEMORY;
    long status = 0;
    session->exchange = exchange;
    session->sent_size = 0;
    exchange->was_resent = false;
    session->progress_ms = now_ms(session);
    session->err = ERR_OK;
    session->message[0] = diag->text[0] = exchange->content_range[0] = 0;
    if (headers && configure(session, headers) &&
        !lib->curl_multi_add_handle(session->multi, session->easy)) {
        err = transfer(session, diag);
        (void)lib->curl_easy_getinfo(session->easy, CURLINFO_RESPONSE_CODE, &status);
        (void)lib->curl_multi_remove_handle(session->multi, session->easy);
    }
    lib->curl_slist_free_all(headers);
    exchange->status = (int)status;
    if (err && !diag->text[0])
        diag_set(diag, "%s", err_text(err));
    return err;
}

static bool pause_for(struct transport_session *base, uint32_t duration_ms)
{
    struct session *session = CONTAINER_OF(base, struct session, base);
    uint64_t now = now_ms(session);
    for (uint64_t end = now + duration_ms; now < end && !atomic_load(&session->is_cancelled);
         now = now_ms(session))
        if (session->lib->curl_multi_poll(session->multi, NULL, 0, (int)(end - now), NULL))
            break;
    return !atomic_load(&session->is_cancelled);
}

static void cancel(struct transport_session *base)
{
    struct session *session = CONTAINER_OF(base, struct session, base);
    atomic_store(&session->is_cancelled, true);
    (void)session->lib->curl_multi_wakeup(session->multi);
}

static void session_close(struct transport_session *base)
{
    struct session *session = CONTAINER_OF(base, struct session, base);
    session->lib->curl_easy_cleanup(session->easy);
    (void)session->lib->curl_multi_cleanup(session->multi);
    free(session);
}

static struct transport_session *session_open(struct transport *transport)
{
    static const struct transport_session_ops ops = {perform, pause_for, cancel, session_close};
    const struct library *lib = CONTAINER_OF(transport, struct library, transport);
    struct session *session = calloc(1, sizeof(*session));
    if (!session)
        return NULL;
    session->base.ops = &ops;
    session->lib = lib;
    session->multi = lib->curl_multi_init();
    session->easy = lib->curl_easy_init();
    if (session->multi && session->easy)
        return &session->base;
    session_close(&session->base);
    return NULL;
}

enum err transport_load(struct os *os, const char *user, struct transport **out, struct diag *diag)
{
    struct library loaded = {.transport.open = session_open, .os = os};
    void *handle = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);
    void *found = handle;
#define LOAD(name)                                                                                 \
    found = found ? dlsym(handle, #name) : NULL;                                                   \
    memcpy(&loaded.name, &found, sizeof(found));
    CURL_FUNCTIONS(LOAD)
#undef LOAD
    if (!found) {
        diag_set(diag, "%s needs libcurl (Debian: libcurl4): %s", user, dlerror());
        return ERR_UNSUPPORTED;
    }
    struct library *lib = malloc(sizeof(*lib));
    if (!lib || loaded.curl_global_init(CURL_GLOBAL_DEFAULT)) {
        diag_set(diag, "libcurl could not be initialized");
        free(lib);
        return ERR_NO_MEMORY;
    }
    *lib = loaded;
    *out = &lib->transport;
    return ERR_OK;
}

void transport_unload(struct transport *transport)
{
    if (!transport)
        return;
    struct library *lib = CONTAINER_OF(transport, struct library, transport);
    lib->curl_global_cleanup();
    free(lib);
}
