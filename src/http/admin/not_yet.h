// The refusal of a cluster member that does not know whether a topic or a group exists.
// SPDX-License-Identifier: Apache-2.0
#pragma once

/* Goes with the status 503, where a node that has its metadata would respond with 404. */
#define ADMIN_NOT_YET "This node is starting or stopping, and does not know its cluster's topics."
