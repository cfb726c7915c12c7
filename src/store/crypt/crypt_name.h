// Which files of a data directory are encrypted, and the name from which each gets its key.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

#define STORE_CRYPT_NAME_CONVERTED ".converted" /* suffix of a copy during a conversion */

enum store_crypt_name_kind {
    STORE_CRYPT_NAME_PLAIN,
    STORE_CRYPT_NAME_KEPT,
    STORE_CRYPT_NAME_RECYCLED,  /* a rename gives it another key, even while it is open */
    STORE_CRYPT_NAME_TEMPORARY, /* never opened twice, so its key is random */
};

/* Returns whether the files below this entry of the data directory are encrypted. */
enum store_crypt_name_kind store_crypt_name_of_top(struct slice top);
/* Classifies a path relative to the data directory. Unless the file is plain, appends the name of
 * its key to out, which may be NULL. */
enum store_crypt_name_kind store_crypt_name_of(struct slice path, struct text *out);
