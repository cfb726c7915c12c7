// Reads tokens into trees of claims and verifies their signatures.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/jwt.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "lib/base/base64.h"
#include "lib/base/text.h"
#include "lib/base/zone.h"
#include "lib/json/json.h"

#define DAY_S 86400

static const char no_memory[] = "out of memory";

/* --- claims ----------------------------------------------------------------------------------- */

/* Limits the time, so that callers can convert it to milliseconds. */
static int64_t time_claim_s(const struct json_node *claims, const char *name)
{
    int64_t time_s = json_get_int(claims, name);
    return MAX(MIN(time_s, INT64_MAX / 1000), INT64_MIN / 1000);
}

/* Of several members with the same key, lookups find the first. */
static const char *parse(struct slice json, struct arena *arena, const struct json_node **out)
{
    struct json_node *root = NULL;
    enum err err = json_parse(json, JSON_TREE_VERBATIM, arena, &root);
    *out = root;
    if (err && err != ERR_INVALID)
        return no_memory;
    return json_is(root, JSON_OBJECT) ? NULL : "the token is not valid JSON";
}

/* --- tokens ----------------------------------------------------------------------------------- */

/* Decodes the next part of a JWT. Returns a null slice for invalid base64 or if out of memory. */
static struct slice next_part(struct slice *rest, struct arena *arena)
{
    const uint8_t *dot = rest->size > 0 ? memchr(rest->data, '.', rest->size) : NULL;
    struct slice part = slice_make(rest->data, dot ? (size_t)(dot - rest->data) : rest->size);
    uint8_t *bytes = arena_alloc(arena, part.size + 2);
    size_t size;
    *rest = dot ? slice_make(dot + 1, rest->size - part.size - 1) : SLICE_NULL;
    return bytes && part.size > 0 && base64_read(part, BASE64_URL, bytes, &size)
               ? slice_make(bytes, size)
               : SLICE_NULL;
}

static const char *check_header(struct slice header, struct arena *arena)
{
    const struct json_node *claims;
    const char *why = parse(header, arena, &claims);
    if (why)
        return why;
    struct slice algorithm = json_get_string(claims, "alg");
    return slice_equal_text(algorithm, "ed25519-nkey") || slice_equal_text(algorithm, "ed25519")
               ? NULL
               : "the token has an unsupported algorithm";
}

/* Version 1 tokens have their type outside "nats", and their signature covers only the claims. */
static bool is_old(const struct json_node *claims)
{
    return json_get_string(claims, "type").size > 0;
}

/* Moves the top-level fields of version 1 into "nats". Absent limits become unlimited. */
static const char *modernize(const struct json_node *claims, struct arena *arena,
                             const struct json_node **out)
{
    static const char *const moved[] = {"type", "tags", "issuer_account"};
    static const char *const limits[] = {"subs", "data", "payload"};
    const struct json_node *nats = json_get(claims, "nats");
    struct json_node *members =
        arena_alloc_array(arena, 1 + COUNT_OF(moved) + COUNT_OF(limits), sizeof(*members));
    if (!members)
        return no_memory;
    members[0] = (struct json_node){.kind = JSON_OBJECT, .first = nats ? nats->first : NULL};
    struct json_node *next = members + 1;
    for (size_t i = 0; i < COUNT_OF(moved) + COUNT_OF(limits); i++) {
        bool is_limit = i >= COUNT_OF(moved);
        const char *key = is_limit ? limits[i - COUNT_OF(moved)] : moved[i];
        const struct json_node *member = json_get(is_limit ? nats : claims, key);
        if (is_limit == (member != NULL))
            continue;
        *next = member ? *member
                       : (struct json_node){.kind = JSON_NUMBER,
                                            .key = slice_text(key),
                                            .text = SLICE_LITERAL("-1")};
        next->next = members[0].first;
        members[0].first = next++;
    }
    *out = members;
    return NULL;
}

static const char *read_claims(const struct json_node *claims, enum security_jwt_type type,
                               struct arena *arena, struct security_jwt *out)
{
    static const enum security_nkey_kind kinds[] = {SECURITY_NKEY_OPERATOR, SECURITY_NKEY_ACCOUNT,
                                                    SECURITY_NKEY_ACCOUNT, SECURITY_NKEY_USER,
                                                    SECURITY_NKEY_USER};
    static const char *const types[] = {"operator", "account", "activation", "user",
                                        "authorization_response"};
    *out = (struct security_jwt){
        .issuer = json_get_string(claims, "iss"),
        .subject = json_get_string(claims, "sub"),
        .audience = json_get_string(claims, "aud"),
        .name = json_get_string(claims, "name"),
        .issued_s = json_get_int(claims, "iat"),
        .starts_s = time_claim_s(claims, "nbf"),
        .expires_s = time_claim_s(claims, "exp"),
        .nats = json_get(claims, "nats"),
    };
    const char *why = is_old(claims) ? modernize(claims, arena, &out->nats) : NULL;
    if (why)
        return why;
    if (type == SECURITY_JWT_DELETION) /* generic claims have no type */
        return slice_equal(out->subject, out->issuer) ? NULL : "not self signed";
    if (!slice_equal_text(json_get_string(out->nats, "type"), types[type]))
        return "the token has the wrong type";
    if (!is_old(claims) && type != SECURITY_JWT_RESPONSE && json_get_int(out->nats, "version") != 2)
        return "the token has an unsupported version";
    if (!security_nkey_decode(out->subject, kinds[type], out->key))
        return "the token's subject is not a valid key";
    return NULL;
}

const char *security_jwt_decode(struct slice token, enum security_jwt_type type,
                                bool checks_signature, struct arena *arena,
                                struct security_jwt *out)
{
    enum security_nkey_kind issuer = type == SECURITY_JWT_ACTIVATION || type == SECURITY_JWT_USER ||
                                             type == SECURITY_JWT_RESPONSE
                                         ? SECURITY_NKEY_ACCOUNT
                                         : SECURITY_NKEY_OPERATOR;
    const struct json_node *claims;
    uint8_t key[SECURITY_NKEY_BYTES];
    uint8_t signature[SECURITY_NKEY_SIGNATURE_BYTES];
    struct slice rest = token;
    if (token.size > SECURITY_JWT_SIZE_MAX)
        return "the token is too long";
    struct slice header = next_part(&rest, arena);
    size_t header_size = token.size - rest.size; /* with its dot */
    struct slice body = next_part(&rest, arena);
    if (!header.data || !body.data || !rest.data || memchr(rest.data, '.', rest.size))
        return "the token does not have three parts in base64";
    struct slice signed_part = slice_make(token.data, token.size - rest.size - 1);
    const char *why = check_header(header, arena);
    if (!why)
        why = parse(body, arena, &claims);
    if (!why)
        why = read_claims(claims, type, arena, out);
    if (why)
        return why;
    out->json = body;
    if (is_old(claims)) {
        signed_part.data += header_size;
        signed_part.size -= header_size;
    }
    if (!security_nkey_decode(out->issuer, issuer, key) ||
        !security_nkey_signature_decode(rest, signature))
        return "the token's issuer or signature is not valid";
    if (checks_signature && !security_nkey_verify(key, signed_part, signature))
        return "the token's signature is wrong";
    return NULL;
}

bool security_jwt_sign(struct slice claims, const uint8_t secret[SECURITY_NKEY_BYTES],
                       struct text *out)
{
    uint8_t signature[SECURITY_NKEY_SIGNATURE_BYTES];
    size_t start = out->size;
    base64_add(out, SLICE_LITERAL("{\"typ\":\"JWT\",\"alg\":\"ed25519-nkey\"}"), BASE64_URL);
    text_add_text(out, ".");
    base64_add(out, claims, BASE64_URL);
    if (out->failed ||
        !security_nkey_sign(secret, slice_make(out->data + start, out->size - start), signature))
        return false;
    text_add_text(out, ".");
    base64_add(out, slice_make(signature, sizeof(signature)), BASE64_URL);
    return !out->failed;
}

/* --- address and time restrictions ------------------------------------------------------------ */

/* Parses an IP address and returns its size, 4 or 16, or 0 if it is invalid. */
static size_t read_address(const char *text, uint8_t out[16])
{
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
    if (inet_pton(AF_INET, text, out) == 1)
        return 4;
    if (inet_pton(AF_INET6, text, out) != 1)
        return 0;
    if (memcmp(out, mapped, sizeof(mapped)) != 0)
        return 16;
    memmove(out, out + 12, 4);
    return 4;
}

static bool contains(struct slice network, const char *address)
{
    char text[64];
    uint8_t a[16], b[16];
    uint64_t bits;
    const uint8_t *slash = network.size > 0 ? memchr(network.data, '/', network.size) : NULL;
    if (!slash || (size_t)(slash - network.data) >= sizeof(text))
        return false;
    snprintf(text, sizeof(text), "%.*s", (int)(slash - network.data), (const char *)network.data);
    size_t size = read_address(text, a);
    struct slice count = slice_make(slash + 1, (size_t)(network.data + network.size - slash) - 1);
    if (size == 0 || read_address(address, b) != size || !text_parse_u64(count, &bits) ||
        bits > size * 8)
        return false;
    unsigned left = bits % 8;
    return memcmp(a, b, bits / 8) == 0 &&
           (left == 0 || (a[bits / 8] ^ b[bits / 8]) >> (8 - left) == 0);
}

bool security_jwt_networks_contain(struct slice networks, const char *address)
{
    const uint8_t *end = networks.data + networks.size;
    for (const uint8_t *at = networks.data, *comma; at < end; at = comma + 1) {
        comma = memchr(at, ',', (size_t)(end - at));
        comma = comma ? comma : end;
        const uint8_t *last = comma;
        while (at < last && *at == ' ')
            at++;
        while (at < last && last[-1] == ' ')
            last--;
        if (contains(slice_make(at, (size_t)(last - at)), address))
            return true;
    }
    return false;
}

bool security_jwt_allows_source(const struct json_node *claims, const char *address)
{
    const struct json_node *networks = json_get(claims, "src");
    const struct json_node *item = networks ? networks->first : NULL;
    if (networks && networks->text.size > 0 && networks->kind == JSON_STRING)
        return security_jwt_networks_contain(networks->text, address);
    if (!item)
        return true;
    while (item && !contains(item->text, address))
        item = item->next;
    return item != NULL;
}

/* Returns seconds since midnight, or -1 if text is not a time of day. */
static int64_t time_of_day(struct slice text)
{
    uint64_t hour, minute, second;
    if (text.size != strlen("15:04:05") || text.data[2] != ':' || text.data[5] != ':' ||
        !text_parse_u64(slice_make(text.data, 2), &hour) ||
        !text_parse_u64(slice_make(text.data + 3, 2), &minute) ||
        !text_parse_u64(slice_make(text.data + 6, 2), &second) || hour > 23 || minute > 59 ||
        second > 59)
        return -1;
    return (int64_t)(hour * 3600 + minute * 60 + second);
}

/* One range of `times`, in seconds since midnight on the clock of a zone. */
struct hours {
    const struct zone *zone;
    bool is_local; /* the C library has the zone, because the variable TZ may name it */
    int64_t start_s;
    int64_t end_s;
};

static int64_t offset_at(const struct hours *hours, int64_t time_s)
{
    time_t time_of_c = (time_t)time_s;
    struct tm date;
    if (!hours->is_local)
        return zone_offset(hours->zone, time_s);
    return localtime_r(&time_of_c, &date) ? date.tm_gmtoff : 0;
}

/* Returns the first second from time_s on at which the clock is outside the range. When daylight
 * saving time begins or ends, the clock can leave the range without showing its end. */
static int64_t first_outside(const struct hours *hours, int64_t time_s)
{
    int64_t length_s = (hours->end_s - hours->start_s + DAY_S) % DAY_S;
    for (;;) {
        int64_t offset_s = offset_at(hours, time_s);
        int64_t passed_s = ((time_s + offset_s - hours->start_s) % DAY_S + DAY_S) % DAY_S;
        if (passed_s >= length_s)
            return time_s;
        int64_t next_s = time_s + length_s - passed_s;
        while (next_s - time_s > 1) { /* searches for an earlier change of the offset */
            int64_t middle_s = time_s + (next_s - time_s) / 2;
            if (offset_at(hours, middle_s) == offset_s)
                time_s = middle_s;
            else
                next_s = middle_s;
        }
        time_s = next_s;
    }
}

struct slice security_jwt_zone_name(const struct json_node *claims)
{
    const struct json_node *times = json_get(claims, "times");
    struct slice name = json_get_string(claims, "times_location");
    bool is_built_in =
        name.size == 0 || slice_equal_text(name, "Local") || slice_equal_text(name, "UTC");
    return times && times->first && !is_built_in ? name : SLICE_NULL;
}

bool security_jwt_allows_time(const struct json_node *claims, const struct zone *zone,
                              int64_t now_ms, int64_t *out_until_ms)
{
    const struct json_node *times = json_get(claims, "times");
    struct slice place = json_get_string(claims, "times_location");
    struct hours hours = {.zone = zone,
                          .is_local = place.size == 0 || slice_equal_text(place, "Local")};
    int64_t now_s = now_ms / 1000;
    *out_until_ms = 0;
    if (!times || !times->first)
        return true;
    if (!zone && security_jwt_zone_name(claims).data)
        return false;
    for (const struct json_node *range = times->first; range; range = range->next) {
        hours.start_s = time_of_day(json_get_string(range, "start"));
        hours.end_s = time_of_day(json_get_string(range, "end"));
        if (hours.start_s < 0 || hours.end_s < 0)
            return false;
        int64_t until_s = first_outside(&hours, now_s);
        if (until_s > now_s)
            *out_until_ms = MAX(*out_until_ms, until_s * 1000);
    }
    return *out_until_ms > 0;
}
