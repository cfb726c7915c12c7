// Parses the WebSocket opening handshake and writes the response (RFC 6455, section 4.2).
// SPDX-License-Identifier: Apache-2.0
#include "lib/websocket/request.h"

#include <arpa/inet.h>
#include <openssl/evp.h>
#include <strings.h>

#include "lib/base/base64.h"
#include "lib/http/head.h"

#define KEY_SIZE    16
#define KEY_TEXT    24 /* in base64 */
#define KEY_SUFFIX  "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
#define SHA1_SIZE   20
#define SHA1_TEXT   28
#define COMPRESSION "permessage-deflate"

/* The fields that validation examines; null if absent. */
struct head {
    struct slice method;
    struct slice path;
    struct slice host;
    struct slice key;
    struct slice origin;
    struct slice address;
    struct slice masking;
    bool upgrades;
    bool connects;
    bool has_version;
    bool has_compression;
};

/* Consumes the part before the next separator, and the separator. Returns false at the end. */
static bool next_part(struct slice *rest, char separator, struct slice *out)
{
    if (!rest->data)
        return false;
    const uint8_t *end = rest->size > 0 ? memchr(rest->data, separator, rest->size) : NULL;
    size_t size = end ? (size_t)(end - rest->data) : rest->size;
    *out = http_head_trim(slice_make(rest->data, size));
    *rest = end ? slice_make(end + 1, rest->size - size - 1) : SLICE_NULL;
    return true;
}

static bool list_has(struct slice list, const char *word)
{
    struct slice part;
    while (next_part(&list, ',', &part))
        if (http_head_equal(part, word))
            return true;
    return false;
}

/* Offers that restrict the server's window size are not supported. */
static bool offers_compression(struct slice list)
{
    static const char window[] = "server_max_window_bits";
    struct slice offer;
    struct slice name;
    while (next_part(&list, ',', &offer))
        if (next_part(&offer, ';', &name) && http_head_equal(name, COMPRESSION) &&
            !(offer.size > 0 && memmem(offer.data, offer.size, window, strlen(window))))
            return true;
    return false;
}

static void read_cookies(struct slice list, const struct websocket_rules *rules,
                         struct slice cookies[WEBSOCKET_COOKIE_COUNT])
{
    struct slice pair;
    struct slice name;
    while (next_part(&list, ';', &pair)) {
        if (!next_part(&pair, '=', &name) || !pair.data)
            continue;
        if (pair.size >= 2 && pair.data[0] == '"' && pair.data[pair.size - 1] == '"')
            pair = slice_make(pair.data + 1, pair.size - 2);
        for (size_t i = 0; i < WEBSOCKET_COOKIE_COUNT; i++)
            if (rules->cookies[i].size > 0 && slice_equal(name, rules->cookies[i]))
                cookies[i] = pair;
    }
}

static void read_field(struct slice name, struct slice value, struct head *head)
{
    const struct {
        const char *name;
        struct slice *out;
    } texts[] = {
        {"host", &head->host},
        {"sec-websocket-key", &head->key},
        {"origin", &head->origin},
        {"x-forwarded-for", &head->address},
        {"nats-no-masking", &head->masking},
    };
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        if (http_head_equal(name, texts[i].name) && !texts[i].out->data)
            *texts[i].out = value;
    if (http_head_equal(name, "upgrade"))
        head->upgrades |= list_has(value, "websocket");
    else if (http_head_equal(name, "connection"))
        head->connects |= list_has(value, "upgrade");
    else if (http_head_equal(name, "sec-websocket-version"))
        head->has_version |= list_has(value, "13");
    else if (http_head_equal(name, "sec-websocket-extensions"))
        head->has_compression |= offers_compression(value);
}

/* Parses the request line. HTTP/1.0 is accepted because nginx uses it to forward upgrades unless it
 * is configured otherwise. */
static bool read_line(const struct slice parts[3], struct head *head)
{
    struct slice version = http_head_trim(parts[2]);
    head->method = http_head_trim(parts[0]);
    head->path = http_head_trim(parts[1]);
    return head->method.size > 0 && head->path.size > 0 &&
           (slice_equal_text(version, "HTTP/1.1") || slice_equal_text(version, "HTTP/1.0")) &&
           !memchr(parts[2].data, ' ', parts[2].size);
}

/* Returns false if a line is not a field, or has white space before its colon. */
static bool read_fields(struct slice lines, const struct websocket_rules *rules, struct head *head,
                        struct websocket_request *out)
{
    struct http_head_field field;
    while (http_head_next_field(&lines, &field)) {
        struct slice name = http_head_trim(field.name);
        if (name.size == 0 || name.data[name.size] != ':')
            return false;
        read_field(name, field.value, head);
        if (http_head_equal(name, "cookie"))
            read_cookies(field.value, rules, out->cookies);
    }
    return true;
}

static bool same_place(const struct http_url *a, const struct http_url *b)
{
    return a->is_secure == b->is_secure && a->port == b->port && a->host.size == b->host.size &&
           strncasecmp((const char *)a->host.data, (const char *)b->host.data, a->host.size) == 0;
}

/* A request without an Origin header is accepted, because only browsers send that header. */
static const char *validate_origin(const struct head *head, const struct websocket_rules *rules)
{
    struct http_url from;
    struct http_url own;
    struct text address;
    if (head->origin.size == 0 || (!rules->same_origin && rules->origin_count == 0))
        return NULL;
    if (!http_url_parse(head->origin, &from))
        return "origin not allowed: not a valid URL";
    if (rules->same_origin) {
        text_init(&address);
        text_add_text(&address, rules->is_secure ? "https://" : "http://");
        text_add(&address, head->host);
        bool is_same = !address.failed && http_url_parse(text_slice(&address), &own) &&
                       same_place(&from, &own);
        text_deinit(&address);
        if (!is_same)
            return "origin not allowed: not same origin";
    }
    for (size_t i = 0; i < rules->origin_count; i++)
        if (same_place(&from, &rules->origins[i]))
            return NULL;
    return rules->origin_count > 0 ? "origin not allowed: not in the allowed list" : NULL;
}

static bool key_is_valid(struct slice key)
{
    uint8_t bytes[KEY_SIZE + 2 + 1];
    size_t size;
    return key.size == KEY_TEXT && base64_read(key, BASE64_PADDED, bytes, &size) &&
           size == KEY_SIZE;
}

static bool ends_with(struct slice path, const char *end)
{
    const uint8_t *query = memchr(path.data, '?', path.size);
    size_t size = query ? (size_t)(query - path.data) : path.size;
    return size >= strlen(end) && memcmp(path.data + size - strlen(end), end, strlen(end)) == 0;
}

static enum websocket_path path_of(const struct head *head)
{
    if (ends_with(head->path, "/mqtt"))
        return WEBSOCKET_PATH_MQTT;
    return ends_with(head->path, "/leafnode") ? WEBSOCKET_PATH_LEAFNODE : WEBSOCKET_PATH_OTHER;
}

static int validate(const struct head *head, const struct websocket_rules *rules, const char **why)
{
    enum websocket_path path = path_of(head);
    bool is_off = !rules->serves[path];
    const struct {
        int status;
        bool is_wrong;
        const char *why;
    } checks[] = {
        {404, path == WEBSOCKET_PATH_MQTT && is_off, "mqtt websocket endpoint not enabled"},
        {404, path == WEBSOCKET_PATH_LEAFNODE && is_off, "leafnode websocket endpoint not enabled"},
        {405, !slice_equal_text(head->method, "GET"), "request method must be GET"},
        {400, head->host.size == 0, "'Host' missing in request"},
        {400, !head->upgrades, "invalid value for header 'Upgrade'"},
        {400, !head->connects, "invalid value for header 'Connection'"},
        {400, head->key.size == 0, "key missing"},
        {400, !key_is_valid(head->key), "invalid websocket key"},
        {400, !head->has_version, "invalid version"},
    };
    for (size_t i = 0; i < COUNT_OF(checks); i++) {
        if (!checks[i].is_wrong)
            continue;
        *why = checks[i].why;
        return checks[i].status;
    }
    *why = validate_origin(head, rules);
    return *why ? 403 : 101;
}

static bool is_address(struct slice text)
{
    char copy[INET6_ADDRSTRLEN];
    struct in6_addr address;
    if (text.size == 0 || text.size >= sizeof(copy))
        return false;
    memcpy(copy, text.data, text.size);
    copy[text.size] = 0;
    return inet_pton(AF_INET, copy, &address) == 1 || inet_pton(AF_INET6, copy, &address) == 1;
}

bool websocket_request_read(struct slice input, const struct websocket_rules *rules,
                            struct websocket_request *out)
{
    struct http_head parsed;
    enum err err = http_head_parse(input, WEBSOCKET_REQUEST_SIZE_MAX, &parsed);
    struct head head = {.method = SLICE_NULL};
    *out = (struct websocket_request){.consumed = input.size};
    if (err) {
        out->status = 431;
        out->why = "the request is too large";
        return err == ERR_TOO_LARGE;
    }
    out->consumed = parsed.size;
    if (!read_line(parsed.parts, &head) || !read_fields(parsed.fields, rules, &head, out)) {
        out->status = 400;
        out->why = "malformed HTTP request";
        return true;
    }
    out->status = validate(&head, rules, &out->why);
    out->path = path_of(&head);
    out->key = head.key;
    out->address = is_address(head.address) ? head.address : SLICE_NULL;
    out->is_compressed = rules->compresses && head.has_compression;
    out->is_unmasked = slice_equal_text(head.masking, "true");
    return true;
}

void websocket_request_add_accept(struct text *out, struct slice key)
{
    uint8_t text[KEY_TEXT + sizeof(KEY_SUFFIX)];
    uint8_t digest[SHA1_SIZE];
    uint8_t accept[SHA1_TEXT];
    CHECK(key.size == KEY_TEXT);
    memcpy(text, key.data, key.size);
    memcpy(text + key.size, KEY_SUFFIX, strlen(KEY_SUFFIX));
    if (EVP_Digest(text, key.size + strlen(KEY_SUFFIX), digest, NULL, EVP_sha1(), NULL) != 1) {
        out->failed = true;
        return;
    }
    size_t size = base64_write(slice_make(digest, sizeof(digest)), BASE64_PADDED, accept);
    text_add(out, slice_make(accept, size));
}

void websocket_request_respond(const struct websocket_request *request,
                               const struct websocket_rules *rules, struct text *out)
{
    if (request->why) {
        const char *reason = http_head_reason(request->status);
        text_add_format(out,
                        "HTTP/1.1 %d %s\r\nContent-Type: text/plain; charset=utf-8\r\n"
                        "Sec-Websocket-Version: 13\r\nContent-Length: %zu\r\n"
                        "Connection: close\r\n\r\n%s\n",
                        request->status, reason, strlen(reason) + 1, reason);
        return;
    }
    text_add_text(out, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n"
                       "Connection: Upgrade\r\nSec-WebSocket-Accept: ");
    websocket_request_add_accept(out, request->key);
    text_add_text(out, "\r\n");
    if (request->is_compressed)
        text_add_text(out, "Sec-WebSocket-Extensions: " COMPRESSION
                           "; server_no_context_takeover; client_no_context_takeover\r\n");
    if (request->path == WEBSOCKET_PATH_MQTT)
        text_add_text(out, "Sec-Websocket-Protocol: mqtt\r\n");
    if (request->is_unmasked)
        text_add_text(out, "Nats-No-Masking: true\r\n");
    if (rules->headers.size > 0)
        text_add(out, rules->headers);
    text_add_text(out, "\r\n");
}
