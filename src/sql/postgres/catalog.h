// Translates PostgreSQL's catalog tables and functions into Leat's SQL.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/postgres/settings.h"
#include "sql/query/postgres.h"

/* The results of functions such as current_user and current_setting(). */
struct postgres_catalog_session {
    struct slice user;
    struct slice database;
    uint32_t id;
    const struct postgres_settings *settings;
    const struct query_postgres *request; /* has the parameters */
};

struct postgres_catalog_result {
    struct text sql;
    struct text hints; /* for postgres_typed_apply() */
    size_t same_size;  /* offsets below it are the same in both queries; SIZE_MAX if all are */
    bool uses_catalog;
};

/* The caller deinitializes sql and hints, also after an error. */
NODISCARD bool postgres_catalog_translate(const struct postgres_catalog_session *session,
                                          struct slice sql, struct postgres_catalog_result *result,
                                          struct postgres_error *error);
