// Finds a client's credentials, and renews them before they expire.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/s3/state.h"

/* Makes client->secret usable. Errors are described in client->diag. */
enum err s3_credentials_renew(struct s3_client *client);
