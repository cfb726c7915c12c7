// The checks of a request for delegation tokens, on a single server and on a cluster member.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "kafka/request.h"

/* Whether the decoded request to create, renew or expire a token passes this node's checks of the
 * client's login, its rights and the input. If not, the API's handler refuses it. */
bool kafka_delegation_token_may_forward(struct kafka_request *request, const void *asked);
