// Stub for the history test: a store without a journal.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker_fixture.h"
#include "ops/monitor/history.h"

void store_commit_times(const struct store *store, struct histogram *out)
{
}
