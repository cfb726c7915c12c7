// Configuration from real files, through the os table, and from an environment handed in.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/conf/conf.h"
#include "lib/os/os.h"

/* Lives as long as the source that is made of it. */
struct conf_file {
    struct os *os;
    const char *(*env)(void *arg, const char *name); /* may be NULL: no environment */
    void *env_arg;
    const char *const *variables; /* as in struct conf_source */
};

struct conf_source conf_file_source(struct conf_file *file);
