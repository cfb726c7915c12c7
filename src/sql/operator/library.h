// Decides whether the state of a query is valid under the libraries of this process.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/operator/operator.h"

#define OPERATOR_LIBRARY_DEBIAN_12 3040001

/* The fingerprint of the libraries that have evaluated a query. Releases before 0.6 recorded none,
 * so only the version is set for their queries. */
struct operator_library {
    int64_t version;     /* of SQLite, as sqlite3_libversion_number() gives it */
    int64_t conversions; /* a digest of how this build of SQLite prints reals; never 0 if known */
    int64_t mathematics; /* a digest of results of the C library */
    bool has_icu;        /* lower(), upper() and LIKE know the letters beyond ASCII */
};
struct operator_library operator_library_probe(void);

enum operator_library_verdict {
    OPERATOR_LIBRARY_VALID,
    /* The state is valid with operator_options.keeps_functions, because it is older than the
     * replacements of function/fixed.h. */
    OPERATOR_LIBRARY_VALID_AS_IS,
    OPERATOR_LIBRARY_INVALID, /* the diag has the reason and the remedy */
};
/* Errors: ERR_NO_MEMORY. */
enum err operator_library_check(const struct operator_plan *plan,
                                const struct operator_library *earlier,
                                enum operator_library_verdict *out, struct diag *diag);
