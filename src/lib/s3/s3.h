// A blocking client for the objects below one prefix of an S3 bucket.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/transport/transport.h"

#define S3_MD5_SIZE 16

enum s3_credentials {
    S3_CREDENTIALS_DEFAULT,   /* the first of: the keys, the file, the web identity */
    S3_CREDENTIALS_INSTANCE,  /* EC2's metadata service, version 2, at metadata_url */
    S3_CREDENTIALS_CONTAINER, /* the service of ECS or EKS at metadata_url */
};

struct s3_client;

/* The strings must outlive the clients. NULL means not set. */
struct s3_options {
    struct os *os;
    struct transport *transport;
    const char *url;      /* "s3://bucket" or "s3://bucket/prefix" */
    const char *endpoint; /* "https://host:port"; by default Amazon's for the region */
    const char *region;   /* by default us-east-1 */
    bool path_style;      /* the bucket is part of the path instead of the host name */
    const char *ca_file;
    uint32_t timeout_ms;    /* of an attempt without progress; 0 means 20 s */
    uint32_t attempt_count; /* 0 means 4 */
    int64_t trash_ms;       /* see trash.h */
    _Atomic bool *is_held;  /* the result of the last s3_trash_check() by any client; may be NULL */
    /* Precedes each s3_trash_check(), and returns ERR_BUSY to forbid deletions. May be NULL. */
    enum err (*guard)(void *arg, struct s3_client *client, struct diag *diag);
    void *guard_arg;

    enum s3_credentials credentials;
    const char *access_key_id, *secret_access_key, *session_token;
    const char *credentials_file, *profile;
    const char *identity_token_file, *role_arn, *sts_endpoint;
    const char *metadata_url, *metadata_token, *metadata_token_file;
};

/* Returns ERR_INVALID with a message if the options cannot work. It makes no request. */
enum err s3_options_check(const struct s3_options *options, struct diag *diag);

/* The options must have passed the check, and are copied. One thread at a time may use a client.
 * Returns NULL if there is no memory. */
struct s3_client *s3_client_open(const struct s3_options *options);
/* Makes the current and all later calls return ERR_CANCELLED. Any thread may call it. */
void s3_client_cancel(struct s3_client *client);
/* NULL is allowed. */
void s3_client_close(struct s3_client *client);
/* Describes the last error. */
const char *s3_client_error(const struct s3_client *client);

/* The attempts so far, for metrics. */
struct s3_counts {
    uint64_t puts, gets, deletes, lists, failures, sent_bytes, received_bytes;
};
const struct s3_counts *s3_client_counts(const struct s3_client *client);

/* Each function below retries transient errors. It then returns ERR_OFFLINE or ERR_TIMEOUT if the
 * store is unavailable or the bucket is missing, ERR_ACCESS, ERR_INVALID, ERR_CANCELLED or
 * ERR_NO_MEMORY. A PUT or DELETE that has failed may still take effect. */

struct s3_body {
    uint64_t size;
    const void *data;       /* used if read is NULL */
    transport_read_fn read; /* its errors are returned unchanged, without a retry */
    void *arg;
    const uint8_t *md5; /* with NULL, the body is read once more to compute it */
    /* Fails with ERR_EXISTS if the key exists. An earlier attempt of the same call, whose response
     * was lost, may have created it; read the object to find out. */
    bool only_if_absent;
};
enum err s3_put(struct s3_client *client, const char *key, const struct s3_body *body);
/* Replaces the contents of out with the object. ERR_NOT_FOUND, ERR_TOO_LARGE. */
enum err s3_get(struct s3_client *client, const char *key, size_t size_max, struct text *out);
/* Replaces the contents of out with size > 0 bytes from the offset. ERR_NOT_FOUND; ERR_TRUNCATED if
 * the object ends before the range does. */
enum err s3_get_range(struct s3_client *client, const char *key, uint64_t offset, size_t size,
                      struct text *out);
/* Also succeeds if the object does not exist. For records, use s3_trash_delete(). */
enum err s3_delete(struct s3_client *client, const char *key);

struct s3_entry {
    struct slice key; /* valid during the call; a directory's ends with a slash */
    bool is_directory;
    uint64_t size;
    int64_t modified_ms;
};
struct s3_listing {
    const char *prefix;
    const char *after;    /* NULL, or the key after which the listing starts */
    bool has_directories; /* keys with a slash after the prefix are folded into directories */
    /* Called in the order of the keys, for objects and directories separately. Any other result
     * than ERR_OK ends the listing, and is returned. It may use the client. */
    enum err (*each)(void *arg, const struct s3_entry *entry);
    void *arg;
};
/* After an error, the entries that were passed to the callback may be incomplete. */
enum err s3_list(struct s3_client *client, const struct s3_listing *listing);
