// The files in the directory of a full or cache resolver. All functions block.
// SPDX-License-Identifier: Apache-2.0
//
// <account key>.jwt          the account's JWT, as nats-server stores it
// <account key>.jwt.deleted  the last JWT of a deleted account, unless hard_delete is set
// <id>.deletion              an operator's signed request to delete accounts; id is the start of
//                            its SHA-256 in hexadecimal digits
#pragma once

#include "lib/base/text.h"
#include "lib/reactor/reactor.h"

#define NATS_RESOLVER_DIR_ACCOUNT  ".jwt"
#define NATS_RESOLVER_DIR_DELETION ".deletion"

struct nats_resolver_dir {
    struct os *os;
    const char *path;
    const char *writer; /* distinguishes the temporary files of servers that share the directory */
};

/* Creates the directory and its parents, unless they exist. */
enum err nats_resolver_dir_create(const struct nats_resolver_dir *dir);
/* Replaces a file atomically and durably. */
enum err nats_resolver_dir_write(const struct nats_resolver_dir *dir, struct slice name,
                                 const char *suffix, struct slice token);
/* Appends the content of a file. Returns ERR_NOT_FOUND if there is none. */
enum err nats_resolver_dir_read(const struct nats_resolver_dir *dir, struct slice name,
                                const char *suffix, struct text *out);
/* Removes or renames an account's file, if there is one. The next write makes that durable. */
enum err nats_resolver_dir_remove(const struct nats_resolver_dir *dir, struct slice key,
                                  bool keeps_copy);
/* Appends the ids of the deletions, each with SECURITY_NKEY_TEXT_SIZE bytes. */
enum err nats_resolver_dir_list_deletions(const struct nats_resolver_dir *dir, struct text *out);
