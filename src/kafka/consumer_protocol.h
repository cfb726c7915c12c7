// Translates the topic names inside the opaque protocol bytes of classic consumer groups.
// SPDX-License-Identifier: Apache-2.0
//
// Members of a classic group exchange subscriptions and assignments as "ConsumerProtocol" messages.
// The server parses them when it converts a group to another type, so they must contain stored
// names like everything else.
#pragma once

#include "broker/account.h"

/* Return the bytes with stored topic names (the first function) or with the names that the client
 * uses (the second). Other protocols, such as Kafka Connect's, are returned unchanged. Return null
 * if out of memory. */
struct slice kafka_consumer_protocol_to_stored(const struct broker_account *account,
                                               bool is_assignment, struct slice bytes,
                                               struct arena *arena);
struct slice kafka_consumer_protocol_to_plain(const struct broker_account *account,
                                              bool is_assignment, struct slice bytes,
                                              struct arena *arena);
