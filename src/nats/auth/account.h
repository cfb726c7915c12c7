// Exports and imports between accounts, independent of how they are configured.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/auth/config.h"

#define NATS_ACCOUNT_THRESHOLD_MS 120000 /* nats-server's default response threshold */

struct json_node;
struct security_jwt;

/* A subject that an account exports. */
struct nats_export {
    struct nats_export *next;
    const struct nats_account *account;
    struct slice subject;
    bool is_service;
    bool is_streamed;        /* a service that may send several replies */
    bool is_private;         /* only the listed importers may import it */
    struct slice *importers; /* account names */
    size_t importer_count;
    unsigned threshold_ms;
    /* The token, counted from 1, that must be the importer's name. It replaces the other rules for
     * importers. 0 means none. */
    int64_t token_position;
    const struct json_node *revocations; /* of activation tokens; may be NULL */
    bool allows_trace;                   /* only for a service */
    struct slice latency_subject;        /* null if latency is not tracked */
    unsigned latency_percent;            /* 0 means only requests with a tracing header */
};

/* A subject imported from another account. */
struct nats_import {
    struct slice account;
    struct slice subject; /* in the exporting account */
    struct slice local;   /* in the importing account; null means the same subject */
    struct slice prefix;  /* prefix of the local subject, or null */
    bool is_service;
    bool is_shared;    /* the service sees the requesting client's details */
    bool allows_trace; /* only for a stream */
    /* A verified token that admits the importer to a private export, or NULL. */
    const struct security_jwt *activation;
};

/* Replaces the tokens {{account-hash()}} and, unless exporter is null, {{account-hash-import()}}
 * with the hash that JetStream's acknowledgement subjects have for the account or the exporter. The
 * result may be in the arena. Returns false if out of memory. */
NODISCARD bool nats_account_expand(struct arena *arena, struct slice *subject, struct slice account,
                                   struct slice exporter);
/* Returns why the settings of the export contradict each other, or NULL. */
const char *nats_account_check_export(const struct nats_export *export);
/* Adds an export that lives as long as the configuration. */
void nats_account_add_export(struct nats_config *config, struct nats_export *export);
/* Connects an import to its export. All accounts and exports must already be added. Returns
 * ERR_INVALID with a message in diag if no export allows the import. The import's strings must live
 * as long as the configuration. */
enum err nats_account_add_import(struct nats_config *config, struct nats_account *importer,
                                 struct nats_import *import, struct diag *diag);
