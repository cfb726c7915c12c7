// Java login modules and their options, from sasl.jaas.config or from a JAAS file.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/err.h"

enum security_jaas_limit { SECURITY_JAAS_OPTIONS_MAX = 10000 };

struct security_jaas_option {
    struct slice key;
    struct slice value;
};

struct security_jaas {
    struct slice section; /* in a file, such as KafkaServer; otherwise null */
    struct slice class_name;
    const struct security_jaas_option
        *options; /* in source order; for a duplicate key the last one applies */
    size_t option_count;
};

/* Parses one entry, `Class required key="value" ... ;`, as Java's StreamTokenizer does. Strings are
 * allocated in the arena. Returns ERR_NO_MEMORY, or ERR_INVALID with a message that never includes
 * an option's value. */
enum err security_jaas_parse(struct slice text, struct arena *arena, struct security_jaas *out,
                             struct diag *diag);

struct security_jaas_file {
    const struct security_jaas *modules; /* in source order */
    size_t module_count;
};

/* Parses a file of sections, `Name { entry; ... };`, with at most SECURITY_JAAS_OPTIONS_MAX options
 * and as many entries. Returns ERR_NO_MEMORY, or ERR_INVALID with a message that begins with the
 * line number and includes no option's value. */
enum err security_jaas_parse_file(struct slice text, struct arena *arena,
                                  struct security_jaas_file *out, struct diag *diag);
