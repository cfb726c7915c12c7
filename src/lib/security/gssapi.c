// Calls libgssapi_krb5, which is loaded at run time.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/gssapi.h"

#include <dlfcn.h>
#include <stdlib.h>

#include "lib/security/kerberos_rules.h"
#include "lib/security/principal.h"

#define LIBRARY "libgssapi_krb5.so.2"

/* --- the library's binary interface: RFC 2744, and MIT's gss_acquire_cred_from ---------------- */

struct gss_bytes {
    size_t size;
    void *data;
};

struct gss_oid {
    uint32_t size;
    const void *data;
};

struct gss_oids {
    size_t count;
    const struct gss_oid *oids;
};

struct gss_pair {
    const char *key;
    const char *value;
};

struct gss_store {
    uint32_t count;
    const struct gss_pair *pairs;
};

enum {
    GSS_CONTINUE_NEEDED = 1,
    GSS_ACCEPT = 2,     /* usage of a credential */
    GSS_CODE_MAJOR = 1, /* kinds of status */
    GSS_CODE_MINOR = 2,
};
/* From libkrb5, which the library depends on; used to read the default realm. */
#define KRB5_FUNCTIONS(F)                                                                          \
    F(krb5_init_context, (void **))                                                                \
    F(krb5_get_default_realm, (void *, char **))                                                   \
    F(krb5_free_default_realm, (void *, char *))                                                   \
    F(krb5_free_context, (void *))

#define GSS_FOREVER       UINT32_MAX
#define GSS_IS_ERROR(got) (((got)&0xffff0000u) != 0)

/* Every function returns the major status and writes the minor one. */
#define GSS_FUNCTIONS(F)                                                                           \
    F(gss_import_name, (uint32_t *, const struct gss_bytes *, const struct gss_oid *, void **))    \
    F(gss_release_name, (uint32_t *, void **))                                                     \
    F(gss_display_name, (uint32_t *, void *, struct gss_bytes *, void *))                          \
    F(gss_display_status,                                                                          \
      (uint32_t *, uint32_t, int, const struct gss_oid *, uint32_t *, struct gss_bytes *))         \
    F(gss_release_buffer, (uint32_t *, struct gss_bytes *))                                        \
    F(gss_acquire_cred_from, (uint32_t *, void *, uint32_t, const struct gss_oids *, int,          \
                              const struct gss_store *, void **, void *, void *))                  \
    F(gss_release_cred, (uint32_t *, void **))                                                     \
    F(gss_accept_sec_context, (uint32_t *, void **, void *, const struct gss_bytes *, void *,      \
                               void **, void *, struct gss_bytes *, void *, void *, void **))      \
    F(gss_delete_sec_context, (uint32_t *, void **, struct gss_bytes *))                           \
    F(gss_wrap,                                                                                    \
      (uint32_t *, void *, int, uint32_t, const struct gss_bytes *, void *, struct gss_bytes *))   \
    F(gss_unwrap,                                                                                  \
      (uint32_t *, void *, const struct gss_bytes *, struct gss_bytes *, void *, void *))

struct functions {
#define FIELD(name, arguments) uint32_t(*name) arguments;
    GSS_FUNCTIONS(FIELD)
    KRB5_FUNCTIONS(FIELD)
#undef FIELD
};

struct security_gssapi {
    struct functions library;
    void *credential;
    char *realm;
    struct slice rules;
};

/* --- opening ---------------------------------------------------------------------------------- */

/* Sets diag to the library's error message, preferring that of the mechanism. */
static void set_error(const struct functions *library, uint32_t major, uint32_t minor,
                      struct diag *diag)
{
    uint32_t ignored, more = 0;
    struct gss_bytes status = {0, NULL};
    bool is_minor = minor != 0;
    (void)library->gss_display_status(&ignored, is_minor ? minor : major,
                                      is_minor ? GSS_CODE_MINOR : GSS_CODE_MAJOR, NULL, &more,
                                      &status);
    diag_set(diag, "%.*s", (int)MIN(status.size, (size_t)300),
             status.data ? (const char *)status.data : "unknown Kerberos error");
    (void)library->gss_release_buffer(&ignored, &status);
}

static enum err load(struct functions *out, struct diag *diag)
{
    void *library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);
    void *found = library;
#define LOAD(name, arguments)                                                                      \
    found = found ? dlsym(library, #name) : NULL;                                                  \
    memcpy(&out->name, &found, sizeof(found));
    GSS_FUNCTIONS(LOAD)
    KRB5_FUNCTIONS(LOAD)
#undef LOAD
    if (found)
        return ERR_OK;
    diag_set(diag, "the Kerberos library is not installed (Debian: libgssapi-krb5-2): %s",
             dlerror());
    return ERR_INVALID;
}

/* Returns the default realm of /etc/krb5.conf, or else the realm of the server's principal. Returns
 * NULL if out of memory. */
static char *realm_new(const struct functions *library, const char *principal)
{
    const char *at = strchr(principal, '@');
    char *found = NULL, *realm = NULL;
    void *context = NULL;
    if (library->krb5_init_context(&context) == 0 &&
        library->krb5_get_default_realm(context, &found) == 0) {
        realm = strdup(found);
        (void)library->krb5_free_default_realm(context, found);
    } else {
        realm = strdup(at ? at + 1 : "");
    }
    if (context)
        (void)library->krb5_free_context(context);
    return realm;
}

static enum err acquire(struct security_gssapi *gssapi,
                        const struct security_gssapi_options *options, struct diag *diag)
{
    static const struct gss_oid principal_name = {10, "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01"};
    static const struct gss_oid kerberos = {9, "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02"};
    static const struct gss_oids mechanisms = {1, &kerberos};
    const struct functions *library = &gssapi->library;
    const struct gss_bytes text = {strlen(options->principal), (void *)options->principal};
    const struct gss_pair pair = {"keytab", options->keytab};
    const struct gss_store store = {1, &pair};
    void *name = NULL;
    struct diag why = {""};
    uint32_t minor, ignored;
    uint32_t major = library->gss_import_name(&minor, &text, &principal_name, &name);
    if (!GSS_IS_ERROR(major))
        major = library->gss_acquire_cred_from(&minor, name, GSS_FOREVER, &mechanisms, GSS_ACCEPT,
                                               &store, &gssapi->credential, NULL, NULL);
    if (GSS_IS_ERROR(major))
        set_error(library, major, minor, &why);
    if (name)
        (void)library->gss_release_name(&ignored, &name);
    if (!GSS_IS_ERROR(major))
        return ERR_OK;
    diag_set(diag, "no key for %.200s in %.300s: %s", options->principal, options->keytab,
             why.text);
    return ERR_INVALID;
}

enum err security_gssapi_open(const struct security_gssapi_options *options,
                              struct security_gssapi **out, struct diag *diag)
{
    struct security_gssapi *gssapi = calloc(1, sizeof(*gssapi));
    if (!gssapi)
        return ERR_NO_MEMORY;
    gssapi->rules = options->rules;
    enum err err = load(&gssapi->library, diag);
    if (!err)
        gssapi->realm = realm_new(&gssapi->library, options->principal);
    if (!err && !gssapi->realm)
        err = ERR_NO_MEMORY;
    if (!err)
        err = acquire(gssapi, options, diag);
    if (err)
        security_gssapi_close(gssapi);
    else
        *out = gssapi;
    return err;
}

void security_gssapi_close(struct security_gssapi *gssapi)
{
    uint32_t minor;
    if (!gssapi)
        return;
    if (gssapi->credential)
        (void)gssapi->library.gss_release_cred(&minor, &gssapi->credential);
    free(gssapi->realm);
    free(gssapi);
}

/* --- one login -------------------------------------------------------------------------------- */

static enum err refuse(struct security_gssapi_login *login, uint32_t major, uint32_t minor)
{
    set_error(&login->gssapi->library, major, minor, &login->why);
    return ERR_ACCESS;
}

/* Copies a buffer of the library into the arena and releases it. */
static enum err keep(const struct security_gssapi_login *login, struct gss_bytes *take_bytes,
                     struct arena *arena, struct slice *out)
{
    uint32_t minor;
    struct slice bytes = slice_or_empty(slice_make(take_bytes->data, take_bytes->size));
    *out = arena_copy(arena, bytes);
    (void)login->gssapi->library.gss_release_buffer(&minor, take_bytes);
    return out->data ? ERR_OK : ERR_NO_MEMORY;
}

/* The offer is one byte of supported layers (1 means none) and the maximum message size. */
static enum err offer_layer(struct security_gssapi_login *login, struct arena *arena,
                            struct slice *out_reply)
{
    const struct gss_bytes offer = {4, "\1\0\0\0"};
    struct gss_bytes wrapped = {0, NULL};
    uint32_t minor;
    uint32_t major =
        login->gssapi->library.gss_wrap(&minor, login->context, 0, 0, &offer, NULL, &wrapped);
    login->stage = SECURITY_GSSAPI_LAYER;
    return GSS_IS_ERROR(major) ? refuse(login, major, minor)
                               : keep(login, &wrapped, arena, out_reply);
}

static enum err take_token(struct security_gssapi_login *login, const struct gss_bytes *token,
                           struct arena *arena, struct slice *out_reply)
{
    struct gss_bytes reply = {0, NULL};
    uint32_t minor;
    uint32_t major = login->gssapi->library.gss_accept_sec_context(
        &minor, &login->context, login->gssapi->credential, token, NULL, &login->client, NULL,
        &reply, NULL, NULL, NULL);
    if (GSS_IS_ERROR(major)) {
        (void)login->gssapi->library.gss_release_buffer(&(uint32_t){0}, &reply);
        return refuse(login, major, minor);
    }
    bool is_complete = (major & GSS_CONTINUE_NEEDED) == 0, is_empty = reply.size == 0;
    enum err err = keep(login, &reply, arena, out_reply);
    if (err || !is_complete)
        return err;
    login->stage = SECURITY_GSSAPI_EMPTY;
    return is_empty ? offer_layer(login, arena, out_reply) : ERR_OK;
}

/* Maps a principal such as "alice@REALM" to a user name. */
static enum err name_client(struct security_gssapi_login *login, struct arena *arena)
{
    const struct security_gssapi *gssapi = login->gssapi;
    struct gss_bytes principal = {0, NULL};
    struct text name;
    uint32_t minor;
    uint32_t major = gssapi->library.gss_display_name(&minor, login->client, &principal, NULL);
    if (GSS_IS_ERROR(major))
        return refuse(login, major, minor);
    text_init(&name);
    enum err err = security_kerberos_rules_apply(gssapi->rules, slice_text(gssapi->realm),
                                                 slice_make(principal.data, principal.size), &name,
                                                 &login->why);
    if (!err && !security_principal_name_is_valid(text_slice(&name))) {
        diag_set(&login->why, "the rules map %.*s to an invalid user name",
                 (int)MIN(principal.size, (size_t)200), (const char *)principal.data);
        err = ERR_ACCESS;
    }
    if (!err)
        login->name = arena_copy(arena, text_slice(&name));
    text_deinit(&name);
    (void)gssapi->library.gss_release_buffer(&minor, &principal);
    if (err)
        return err == ERR_NOT_FOUND ? ERR_ACCESS : err;
    return login->name.data ? ERR_OK : ERR_NO_MEMORY;
}

/* The message holds the chosen layer, a three-byte size and an authorization identity. As in Kafka,
 * the client always acts as the principal of its ticket. */
static enum err take_layer(struct security_gssapi_login *login, const struct gss_bytes *message,
                           struct arena *arena)
{
    struct gss_bytes chosen = {0, NULL};
    uint32_t minor;
    uint32_t major =
        login->gssapi->library.gss_unwrap(&minor, login->context, message, &chosen, NULL, NULL);
    if (GSS_IS_ERROR(major))
        return refuse(login, major, minor);
    bool is_fine = chosen.size >= 4 && *(const uint8_t *)chosen.data == 1;
    (void)login->gssapi->library.gss_release_buffer(&minor, &chosen);
    if (!is_fine) {
        diag_set(&login->why,
                 "the client requests a Kerberos security layer, which is not supported: use TLS");
        return ERR_ACCESS;
    }
    login->stage = SECURITY_GSSAPI_DONE;
    return name_client(login, arena);
}

enum err security_gssapi_step(struct security_gssapi_login *login, struct slice message,
                              struct arena *arena, struct slice *out_reply)
{
    const struct gss_bytes bytes = {message.size, (void *)(uintptr_t)message.data};
    *out_reply = SLICE_LITERAL("");
    switch (login->stage) {
    case SECURITY_GSSAPI_CONTEXT:
        return take_token(login, &bytes, arena, out_reply);
    case SECURITY_GSSAPI_EMPTY:
        if (message.size == 0)
            return offer_layer(login, arena, out_reply);
        diag_set(&login->why, "the client sent another token after its ticket was accepted");
        return ERR_ACCESS;
    case SECURITY_GSSAPI_LAYER:
        return take_layer(login, &bytes, arena);
    default:
        return ERR_ACCESS;
    }
}

void security_gssapi_end(struct security_gssapi_login *login)
{
    uint32_t minor;
    if (login->context)
        (void)login->gssapi->library.gss_delete_sec_context(&minor, &login->context, NULL);
    if (login->client)
        (void)login->gssapi->library.gss_release_name(&minor, &login->client);
}
