// The command-line syntax of ACL parts: "read,describe-configs", "orders", "group:billing".
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/security/acl.h"

/* Parses a list of operations into bits 1 << enum security_acl_operation; "any" sets every bit.
 * Kafka's spellings (DescribeConfigs, DESCRIBE_CONFIGS) are also accepted. Errors: ERR_INVALID,
 * with a message in diag. */
enum err cli_acl_syntax_operations(struct slice text, uint32_t *out, struct diag *diag);
/* Parses a topic name or "KIND:NAME". Sets resource, pattern and name; name points into text.
 * Errors: ERR_INVALID, with a message in diag. */
enum err cli_acl_syntax_resource(struct slice text, bool is_prefix, struct security_acl *out,
                                 struct diag *diag);
/* Checks that Kafka uses the operation for this resource type; an ACL with any other operation has
 * no effect. On ERR_INVALID, diag lists the valid operations. */
enum err cli_acl_syntax_check(enum security_acl_resource resource,
                              enum security_acl_operation operation, struct diag *diag);

/* These return "?" for an unknown code, which a newer server may send. */
const char *cli_acl_syntax_kind(enum security_acl_resource resource);
const char *cli_acl_syntax_operation(enum security_acl_operation operation);
