// Exports and imports between accounts, whatever form their configuration has.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/config.h"

#define NATS_ACCOUNT_THRESHOLD_MS 120000 /* nats-server's default time to answer a request */

/* A subject that an account offers to others. */
struct nats_export {
    struct nats_export *next;
    const struct nats_account *account;
    struct slice subject;
    bool is_service;
    bool is_streamed;        /* a service that may answer several times */
    bool is_private;         /* for importers alone */
    struct slice *importers; /* names of accounts */
    size_t importer_count;
    unsigned threshold_ms;
};

/* A subject of another account. */
struct nats_import {
    struct slice account;
    struct slice subject; /* in that account */
    struct slice local;   /* in the importing account; null: the same subject */
    struct slice prefix;  /* of the local subject; null: none */
    bool is_service;
    bool is_shared; /* the service sees the details of the client that asks */
};

/* Adds an export that lives as long as the configuration. */
void nats_account_export(struct nats_config *config, struct nats_export *export);
/* Connects an import to its export. All accounts and exports must be known. ERR_INVALID with words
 * in diag: no export allows the import. The import's texts live as long as the configuration. */
NODISCARD enum err nats_account_import(struct nats_config *config, struct nats_account *importer,
                                       struct nats_import *import, struct diag *diag);
