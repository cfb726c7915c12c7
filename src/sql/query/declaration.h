// Applies the definitions of sources and views to the topics of an ad-hoc query.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/topic.h"

/* Sets the topic's declared fields and is_changing, and adds the fields of the view that writes it
 * to written. Errors: ERR_NO_MEMORY, ERR_CLOSED, ERR_INVALID, ERR_CORRUPT if the plan of the view
 * cannot be loaded, and ERR_LOADING if the definitions are still unknown after some seconds. */
enum err query_declaration_apply(struct query_topic *topic, struct query_fields *written);
