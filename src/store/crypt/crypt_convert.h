// Rewrites the files of a data directory between plain and encrypted form.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/log.h"
#include "lib/os/os.h"

struct store_crypt_convert {
    struct os *os; /* the table without encryption */
    struct os *from;
    struct os *to;
    const char *dir;
    struct logger *logger; /* for progress; may be NULL */
    struct diag *diag;
};

/* Fails, without changing anything, if a conversion could not finish or would miss plain data. It
 * uses neither from nor to. */
enum err store_crypt_convert_survey(const struct store_crypt_convert *convert);
/* The two phases. Each may be repeated after an interruption, and is durable when it returns. The
 * first replaces each file by a converted copy with a suffix, and the second removes the suffixes.
 */
enum err store_crypt_convert_copy(const struct store_crypt_convert *convert);
enum err store_crypt_convert_rename(const struct store_crypt_convert *convert);
/* Returns 0 or a negative errno. */
int store_crypt_convert_write(struct os *os, int fd, struct slice bytes, uint64_t offset);
