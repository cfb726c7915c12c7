// The rules of topic names, for every protocol and the configuration file.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/base/slice.h"

#define BROKER_TOPIC_NAME_SIZE_MAX 249

/* The result of validating a topic name. */
enum broker_topic_name_error {
    BROKER_TOPIC_NAME_OK,
    BROKER_TOPIC_NAME_EMPTY,
    BROKER_TOPIC_NAME_DOTS, /* "." and ".." */
    BROKER_TOPIC_NAME_TOO_LONG,
    BROKER_TOPIC_NAME_CHARACTER, /* only ASCII letters, digits, '.', '_' and '-' are legal */
    BROKER_TOPIC_NAME_INTERNAL,  /* legal, but reserved for the server */
};

/* Prefix of hidden topics: the topics of accounts other than $G, and streams of $G whose names are
 * not valid topic names. Kafka clients of $G can neither find nor create these topics. */
#define BROKER_TOPIC_NAME_HIDDEN "__stream."
bool broker_topic_name_is_hidden(struct slice name);

enum broker_topic_name_error broker_topic_name_validate(struct slice name);
bool broker_topic_name_is_internal(struct slice name);
