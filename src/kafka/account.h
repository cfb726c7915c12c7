// Maps the names used by clients of an account other than $G to and from their stored names.
// SPDX-License-Identifier: Apache-2.0
//
// Names are converted to stored names when a request is decoded, and back when its response is
// encoded, using the codecs' tables (lib/wire/kafka_names.h). Handlers see only stored names.
#pragma once

#include "broker/account.h"
#include "kafka/request.h"
#include "lib/security/acl.h"

/* Call before the handler for a client of such an account. Returns false if the request was
 * rejected. */
bool kafka_account_enter(struct kafka_request *request);

/* Replaces the names in a decoded request with stored names. Returns false if out of memory. */
bool kafka_account_to_stored(struct kafka_request *request, const struct kafka_codec *codec,
                             void *asked);
/* Returns a copy of the response with the names that the client uses, or NULL if out of memory. */
const void *kafka_account_to_plain(struct kafka_request *request, const struct kafka_codec *codec,
                                   const void *response);

/* Whether a stored name belongs to the caller's account, which may be $G. */
bool kafka_account_has(const struct kafka_request *request, enum security_acl_resource resource,
                       struct slice name);
/* Returns why the caller's account may not use this topic setting, or NULL if it may. */
const char *kafka_account_setting_error(const struct kafka_request *request, struct slice name,
                                        struct slice value);
/* Returns the caller's account, or null for $G. */
static inline struct slice kafka_account_name(const struct kafka_request *request)
{
    return request->account ? request->account->name : SLICE_NULL;
}

/* Returns the prefix of the account's names in ACLs and quotas, or null for $G. */
static inline struct slice kafka_account_ids(const struct kafka_request *request)
{
    return request->account ? request->account->ids : SLICE_NULL;
}
