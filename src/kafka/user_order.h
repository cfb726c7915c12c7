// Records which of a user's two SCRAM credentials is the newer, before a change is confirmed.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "kafka/request.h"
#include "lib/wire/kafka_alter_user_scram_credentials.h"

/* Answers AlterUserScramCredentials with the response of the node or of the controller, which is in
 * the request's arena, once state/users/password.h knows the changes that have succeeded. */
void kafka_user_order_answer(struct kafka_request *request,
                             const struct kafka_alter_user_scram_credentials_request *asked,
                             struct kafka_alter_user_scram_credentials_response *response);
