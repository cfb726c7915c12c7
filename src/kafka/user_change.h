// Sets the password of a user or deletes the user in one request, for leat and the console.
// SPDX-License-Identifier: Apache-2.0
//
// The request is an AlterUserScramCredentials with the field is_whole, and with both mechanisms of
// one user. A deletion also removes the user's entries in masks and its ACLs. The node performs the
// steps as the caller, and completes them even if the first one ends the caller's own session.
#pragma once

#include "kafka/request.h"
#include "lib/wire/kafka_alter_user_scram_credentials.h"

/* Serves such a request. The arrays of `asked` must be in the request's arena. */
void kafka_user_change_handle(struct kafka_request *request,
                              const struct kafka_alter_user_scram_credentials_request *asked);
