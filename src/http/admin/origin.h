// The addresses from which a client may use SQL without a login.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sys/socket.h>

#include "lib/base/slice.h"

/* Returns true if the peer is on this machine or in one of the networks. */
bool admin_origin_is_local(const struct sockaddr_storage *peer, struct slice networks);
