// Parses key sets and signed tokens, and verifies tokens against the keys.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/bearer.h"

#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/ecdsa.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>
#include <stdio.h>
#include <strings.h>

#include "lib/base/base64.h"
#include "lib/base/text.h"
#include "lib/json/json.h"

#define RSA_BITS_MIN 2048
#define RSA_BITS_MAX 16384

const char security_bearer_lacks_key[] =
    "no key in the set matches the token's key id and algorithm";

struct security_bearer_key {
    EVP_PKEY *key;
    struct slice id;   /* null if the key has no id */
    struct slice alg;  /* null allows any algorithm of the key type */
    const char *curve; /* algorithm name, such as "ES256" or "EdDSA"; NULL for RSA */
};

/* --- JSON ------------------------------------------------------------------------------------- */

/* A member to extract from a JSON object. */
struct member {
    const char *name;
    enum json_kind kind; /* JSON_NULL if absent */
    struct slice text;   /* a string's contents, or the raw text of another value */
};

static bool member_set(struct member *member, const struct json_token *value, struct arena *arena)
{
    if (member->kind != JSON_NULL)
        return false; /* duplicate key: parsers would disagree on its value */
    member->kind = value->kind;
    member->text = value->source;
    return value->kind != JSON_STRING || json_unescape(value, arena, &member->text) == ERR_OK;
}

/* Returns false unless text is exactly one JSON object. */
static bool members_read(struct slice text, struct member *members, size_t count,
                         struct arena *arena)
{
    struct json_reader json;
    struct json_token token, value;
    json_reader_init(&json, text);
    for (size_t i = 0; i < count; i++)
        members[i].kind = JSON_NULL;
    if (json_read(&json, &token) || token.kind != JSON_OBJECT)
        return false;
    while (json_next_member(&json, &token, &value)) {
        struct slice name;
        struct member *found = NULL;
        if (json_unescape(&token, arena, &name))
            return false;
        for (size_t i = 0; i < count; i++)
            if (slice_equal_text(name, members[i].name))
                found = &members[i];
        if (found && !member_set(found, &value, arena))
            return false;
    }
    return json_read(&json, &token) == ERR_OK;
}

static struct slice text_of(const struct member *member)
{
    return member->kind == JSON_STRING ? member->text : SLICE_NULL;
}

static bool number_of(const struct member *member, double *out)
{
    return member->kind == JSON_NUMBER && text_parse_double(member->text, out);
}

/* --- keys ------------------------------------------------------------------------------------- */

static struct slice bytes_of(const struct member *member, struct arena *arena)
{
    struct slice text = text_of(member);
    size_t size;
    uint8_t *bytes = text.size > 0 ? arena_alloc(arena, text.size) : NULL;
    while (bytes && text.size > 0 && text.data[text.size - 1] == '=')
        text.size--;
    return bytes && base64_read(text, BASE64_URL, bytes, &size) ? slice_make(bytes, size)
                                                                : SLICE_NULL;
}

static EVP_PKEY *key_build(const char *kind, OSSL_PARAM_BLD *builder)
{
    EVP_PKEY *key = NULL;
    OSSL_PARAM *parameters = OSSL_PARAM_BLD_to_param(builder);
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, kind, NULL);
    if (!parameters || !context || EVP_PKEY_fromdata_init(context) != 1 ||
        EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, parameters) != 1)
        key = NULL;
    EVP_PKEY_CTX_free(context);
    OSSL_PARAM_free(parameters);
    return key;
}

static EVP_PKEY *rsa_key(struct slice modulus, struct slice exponent)
{
    EVP_PKEY *key = NULL;
    if (modulus.size > RSA_BITS_MAX / 8 || exponent.size == 0 || exponent.size > 8)
        return NULL;
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    BIGNUM *n = BN_bin2bn(modulus.data, (int)modulus.size, NULL);
    BIGNUM *e = BN_bin2bn(exponent.data, (int)exponent.size, NULL);
    if (builder && n && e && BN_num_bits(n) >= RSA_BITS_MIN &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, n) &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, e))
        key = key_build("RSA", builder);
    BN_free(n);
    BN_free(e);
    OSSL_PARAM_BLD_free(builder);
    return key;
}

static const struct curve {
    const char *name; /* RFC 7518 */
    const char *openssl;
    const char *alg;
    size_t size; /* bytes per coordinate */
} curves[] = {
    {"P-256", "prime256v1", "ES256", 32},
    {"P-384", "secp384r1", "ES384", 48},
    {"P-521", "secp521r1", "ES512", 66},
};

static EVP_PKEY *curve_key(const struct curve *curve, struct slice x, struct slice y)
{
    uint8_t point[1 + 2 * 66] = {4};
    EVP_PKEY *key = NULL;
    if (x.size != curve->size || y.size != curve->size)
        return NULL;
    memcpy(point + 1, x.data, x.size);
    memcpy(point + 1 + x.size, y.data, y.size);
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    if (builder &&
        OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, curve->openssl, 0) &&
        OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point,
                                         1 + 2 * curve->size))
        key = key_build("EC", builder);
    OSSL_PARAM_BLD_free(builder);
    return key;
}

/* RFC 8037. */
static EVP_PKEY *edwards_key(struct slice curve, struct slice x)
{
    int kind = slice_equal_text(curve, "Ed25519") ? EVP_PKEY_ED25519 : EVP_PKEY_ED448;
    if (!x.data || (kind == EVP_PKEY_ED448 && !slice_equal_text(curve, "Ed448")))
        return NULL;
    return EVP_PKEY_new_raw_public_key(kind, NULL, x.data, x.size);
}

/* If present, key_ops lists every permitted use of the key (RFC 7517, section 4.3). */
static bool may_verify(const struct member *operations)
{
    struct json_reader json;
    struct json_token token;
    if (operations->kind != JSON_ARRAY)
        return operations->kind == JSON_NULL;
    json_reader_init(&json, operations->text);
    while (json_next(&json, &token))
        if (token.kind == JSON_STRING && token.depth == 1 && slice_equal_text(token.raw, "verify"))
            return true;
    return false;
}

/* Leaves out->key NULL if the key is unusable. */
static bool key_read(struct slice text, struct arena *arena, struct security_bearer_key *out)
{
    enum { KTY, KID, ALG, USE, N, E, CRV, X, Y, OPS };
    struct member members[] = {
        [KTY] = {.name = "kty"},     [KID] = {.name = "kid"}, [ALG] = {.name = "alg"},
        [USE] = {.name = "use"},     [N] = {.name = "n"},     [E] = {.name = "e"},
        [CRV] = {.name = "crv"},     [X] = {.name = "x"},     [Y] = {.name = "y"},
        [OPS] = {.name = "key_ops"},
    };
    *out = (struct security_bearer_key){0};
    if (!members_read(text, members, COUNT_OF(members), arena))
        return false;
    if (members[USE].kind != JSON_NULL && !slice_equal_text(text_of(&members[USE]), "sig"))
        return true;
    if (!may_verify(&members[OPS]))
        return true;
    out->id = text_of(&members[KID]);
    out->alg = text_of(&members[ALG]);
    if (slice_equal_text(text_of(&members[KTY]), "RSA"))
        out->key = rsa_key(bytes_of(&members[N], arena), bytes_of(&members[E], arena));
    if (slice_equal_text(text_of(&members[KTY]), "OKP")) {
        out->curve = "EdDSA";
        out->key = edwards_key(text_of(&members[CRV]), bytes_of(&members[X], arena));
    }
    for (size_t i = 0; i < COUNT_OF(curves) && slice_equal_text(text_of(&members[KTY]), "EC");
         i++) {
        if (!slice_equal_text(text_of(&members[CRV]), curves[i].name))
            continue;
        out->curve = curves[i].alg;
        out->key =
            curve_key(&curves[i], bytes_of(&members[X], arena), bytes_of(&members[Y], arena));
    }
    return true;
}

static enum err invalid(struct diag *diag, const char *reason)
{
    diag_set(diag, "%s", reason);
    return ERR_INVALID;
}

enum err security_bearer_load(struct security_bearer *bearer, struct slice set, struct arena *arena,
                              struct diag *diag)
{
    struct member keys = {.name = "keys"};
    struct json_reader json;
    struct json_token token;
    set = arena_copy(arena, set);
    bearer->key_count = 0;
    bearer->keys = arena_alloc_array(arena, SECURITY_BEARER_KEYS_MAX, sizeof(*bearer->keys));
    if (!set.data || !bearer->keys)
        return ERR_NO_MEMORY;
    if (!members_read(set, &keys, 1, arena) || keys.kind != JSON_ARRAY)
        return invalid(diag, "it is not a key set: {\"keys\": [...]}");
    json_reader_init(&json, keys.text);
    CHECK(json_read(&json, &token) == ERR_OK);
    for (;;) {
        struct security_bearer_key *key = &bearer->keys[bearer->key_count];
        CHECK(json_read(&json, &token) == ERR_OK);
        if (token.kind == JSON_END)
            break;
        CHECK(json_skip(&json, &token) == ERR_OK);
        if (token.kind != JSON_OBJECT || !key_read(token.source, arena, key))
            return invalid(diag, "one of its keys is not an object or has a duplicate member");
        bearer->key_count += key->key != NULL;
        if (bearer->key_count == SECURITY_BEARER_KEYS_MAX)
            return invalid(diag, "it has more than 255 keys");
    }
    return bearer->key_count > 0
               ? ERR_OK
               : invalid(diag,
                         "it has no key for signatures (RSA of 2048 bits or more, EC or OKP)");
}

void security_bearer_deinit(struct security_bearer *bearer)
{
    for (size_t i = 0; i < bearer->key_count; i++)
        EVP_PKEY_free(bearer->keys[i].key);
    bearer->key_count = 0;
}

/* --- the client's message --------------------------------------------------------------------- */

/* Splits off the bytes before the next `end`, and consumes the delimiter too. */
static bool take_until(struct slice *rest, uint8_t end, struct slice *out)
{
    const uint8_t *at = rest->size > 0 ? memchr(rest->data, end, rest->size) : NULL;
    if (!at)
        return false;
    *out = slice_make(rest->data, (size_t)(at - rest->data));
    *rest = slice_make(at + 1, rest->size - out->size - 1);
    return true;
}

bool security_bearer_message(struct slice message, struct slice *out_token, struct slice *out_other)
{
    static const char start[] = "Bearer ";
    struct slice rest = message, part, name;
    *out_token = *out_other = SLICE_NULL;
    if (!take_until(&rest, ',', &part) || !slice_equal_text(part, "n") ||
        !take_until(&rest, ',', &part))
        return false;
    if (part.size > 0 && (part.size < 3 || memcmp(part.data, "a=", 2) != 0))
        return false;
    if (part.size > 0)
        *out_other = slice_make(part.data + 2, part.size - 2);
    if (!take_until(&rest, 1, &part) || part.size > 0)
        return false;
    while (rest.size > 1) {
        if (!take_until(&rest, 1, &part) || !take_until(&part, '=', &name))
            return false;
        if (!slice_equal_text(name, "auth"))
            continue;
        if (part.size <= strlen(start) ||
            strncasecmp((const char *)part.data, start, strlen(start)) != 0)
            return false;
        *out_token = slice_make(part.data + strlen(start), part.size - strlen(start));
    }
    return rest.size == 1 && rest.data[0] == 1 && out_token->data;
}

/* --- signatures ------------------------------------------------------------------------------- */

static const EVP_MD *hash_of(struct slice alg)
{
    struct slice bits = slice_make(alg.data + 2, alg.size - 2);
    if (slice_equal_text(bits, "256"))
        return EVP_sha256();
    if (slice_equal_text(bits, "384"))
        return EVP_sha384();
    return slice_equal_text(bits, "512") ? EVP_sha512() : NULL;
}

/* Converts a raw ECDSA signature (r and s, of equal size) to DER for OpenSSL. */
static int der_of(struct slice signature, uint8_t **out)
{
    size_t half = signature.size / 2;
    int size = -1;
    ECDSA_SIG *pair = ECDSA_SIG_new();
    BIGNUM *r = BN_bin2bn(signature.data, (int)half, NULL);
    BIGNUM *s = BN_bin2bn(signature.data + half, (int)half, NULL);
    if (pair && r && s && ECDSA_SIG_set0(pair, r, s) == 1) {
        size = i2d_ECDSA_SIG(pair, out);
    } else {
        BN_free(r);
        BN_free(s);
    }
    ECDSA_SIG_free(pair);
    return size;
}

static bool is_for(const struct security_bearer_key *key, struct slice alg, struct slice id)
{
    if ((id.data && key->id.data && !slice_equal(id, key->id)) || (id.data && !key->id.data) ||
        (key->alg.data && !slice_equal(key->alg, alg)))
        return false;
    if (key->curve)
        return slice_equal_text(alg, key->curve);
    return memcmp(alg.data, "RS", 2) == 0 || memcmp(alg.data, "PS", 2) == 0;
}

static bool is_signed_by(const struct security_bearer_key *key, struct slice alg, struct slice text,
                         struct slice signature)
{
    uint8_t *der = NULL;
    EVP_PKEY_CTX *options = NULL;
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool is_pss = alg.data[0] == 'P';
    bool is_right =
        context && EVP_DigestVerifyInit(context, &options, hash_of(alg), NULL, key->key) == 1 &&
        (!is_pss || (EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) > 0 &&
                     EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) > 0));
    if (is_right && key->curve && !slice_equal_text(alg, "EdDSA")) {
        int size = der_of(signature, &der);
        signature = slice_make(der, size > 0 ? (size_t)size : 0);
    }
    is_right = is_right && signature.size > 0 &&
               EVP_DigestVerify(context, signature.data, signature.size, text.data, text.size) == 1;
    OPENSSL_free(der);
    EVP_MD_CTX_free(context);
    return is_right;
}

static const char *check_signature(const struct security_bearer *bearer, struct slice header,
                                   struct slice text, struct slice signature, struct arena *arena)
{
    enum { ALG, KID, CRIT };
    struct member members[] = {
        [ALG] = {.name = "alg"}, [KID] = {.name = "kid"}, [CRIT] = {.name = "crit"}};
    if (!members_read(header, members, COUNT_OF(members), arena))
        return "the token's header is not JSON";
    struct slice alg = text_of(&members[ALG]), id = text_of(&members[KID]);
    if (members[CRIT].kind != JSON_NULL)
        return "the token's header requires unsupported extensions (crit)";
    if (alg.size != 5 || (!hash_of(alg) && !slice_equal_text(alg, "EdDSA")))
        return "the token's algorithm is not EdDSA or one of RS, PS and ES with 256, 384 or 512 "
               "bits";
    bool has_key = false;
    for (size_t i = 0; i < bearer->key_count; i++) {
        if (!is_for(&bearer->keys[i], alg, id))
            continue;
        has_key = true;
        if (is_signed_by(&bearer->keys[i], alg, text, signature))
            return NULL;
    }
    return has_key ? "the token's signature is wrong" : security_bearer_lacks_key;
}

/* --- claims ----------------------------------------------------------------------------------- */

static bool is_wanted(const struct security_bearer *bearer, struct slice audience)
{
    for (size_t i = 0; i < bearer->audience_count; i++)
        if (slice_equal(audience, bearer->audiences[i]))
            return true;
    return false;
}

/* The aud claim is a string or an array of strings. */
static bool is_for_us(const struct security_bearer *bearer, const struct member *audience,
                      struct arena *arena)
{
    struct json_reader json;
    struct json_token token;
    struct slice text;
    if (audience->kind != JSON_ARRAY)
        return is_wanted(bearer, text_of(audience));
    json_reader_init(&json, audience->text);
    while (json_next(&json, &token))
        if (token.kind == JSON_STRING && !token.is_key && token.depth == 1 &&
            !json_unescape(&token, arena, &text) && is_wanted(bearer, text))
            return true;
    return false;
}

static bool is_blank(struct slice text)
{
    while (text.size > 0 && text.data[text.size - 1] <= ' ')
        text.size--;
    return text.size == 0;
}

static const char *check_claims(const struct security_bearer *bearer, struct slice payload,
                                int64_t now_ms, struct arena *arena,
                                struct security_bearer_claims *out)
{
    enum { EXP, IAT, NBF, ISS, AUD, SUB };
    char subject[128] = "sub";
    double expires = 0, issued = 0, begins = 0;
    if (bearer->subject_claim.data)
        (void)snprintf(subject, sizeof(subject), "%.*s", (int)bearer->subject_claim.size,
                       (const char *)bearer->subject_claim.data);
    struct member members[] = {
        [EXP] = {.name = "exp"}, [IAT] = {.name = "iat"}, [NBF] = {.name = "nbf"},
        [ISS] = {.name = "iss"}, [AUD] = {.name = "aud"}, [SUB] = {.name = subject},
    };
    double now = (double)now_ms / 1000, skew = (double)bearer->skew_ms / 1000;
    if (!members_read(payload, members, COUNT_OF(members), arena))
        return "the token's claims are not JSON";
    if (!number_of(&members[EXP], &expires) || !number_of(&members[IAT], &issued))
        return "the token has no iat or no exp claim";
    if (now - skew >= expires)
        return "the token has expired";
    if (members[NBF].kind != JSON_NULL &&
        (!number_of(&members[NBF], &begins) || now + skew < begins))
        return "the token is not valid yet (nbf)";
    if (bearer->issuer.data && !slice_equal(text_of(&members[ISS]), bearer->issuer))
        return "the token has the wrong issuer (iss)";
    if (bearer->audience_count == 0 && members[AUD].kind != JSON_NULL)
        return "the token has an audience (aud), but sasl.oauthbearer.expected.audience is not set";
    if (bearer->audience_count > 0 && !is_for_us(bearer, &members[AUD], arena))
        return "the token has the wrong audience (aud)";
    if (is_blank(text_of(&members[SUB])))
        return "the token has no subject (sub)";
    *out = (struct security_bearer_claims){
        .subject = text_of(&members[SUB]),
        .expires_ms = expires < 9e15 ? (int64_t)(expires * 1000) : INT64_MAX,
    };
    return NULL;
}

static struct slice decoded(struct slice text, struct arena *arena)
{
    size_t size;
    uint8_t *bytes = arena_alloc(arena, text.size + 2);
    return bytes && base64_read(text, BASE64_URL, bytes, &size) ? slice_make(bytes, size)
                                                                : SLICE_NULL;
}

const char *security_bearer_check(const struct security_bearer *bearer, struct slice token,
                                  int64_t now_ms, struct arena *arena,
                                  struct security_bearer_claims *out)
{
    static const char no_token[] = "the token is not a signed JWT with three parts";
    struct slice rest = token, header, payload;
    if (token.size > SECURITY_BEARER_TOKEN_SIZE_MAX || !take_until(&rest, '.', &header) ||
        !take_until(&rest, '.', &payload))
        return no_token;
    struct slice text = slice_make(token.data, header.size + 1 + payload.size);
    struct slice signature = decoded(rest, arena);
    header = decoded(header, arena);
    payload = decoded(payload, arena);
    if (signature.size == 0 || !header.data || !payload.data)
        return no_token;
    const char *why = check_signature(bearer, header, text, signature, arena);
    return why ? why : check_claims(bearer, payload, now_ms, arena, out);
}
