// Replaces the stored state and the index of a stream in the tests of removals.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "jetstream/checkpoint/checkpoint_state.h"
#include "jetstream/retention/limits.h"
#include "jetstream/stream/state_store.h"

static uint64_t deleted;    /* bit n is set if sequence n is to be deleted from the log */
static uint64_t first_kept; /* by the last trim of the index */

/* The offsets are 3, 8, 9 and 4, each as a zigzag varint of the difference from the previous. */
struct slice jetstream_state_store_get(const struct jetstream_stream *stream, struct slice name)
{
    return slice_equal_text(name, "*removed 0") ? SLICE_LITERAL("\x06\x0a\x02\x09") : SLICE_NULL;
}

const struct jetstream_state_entry *
jetstream_state_store_find(const struct jetstream_stream *stream, struct slice name)
{
    static const struct jetstream_state_entry entry;
    return jetstream_state_store_get(stream, name).data ? &entry : NULL;
}

bool jetstream_state_store_decode(struct slice value, struct jetstream_state_value *out)
{
    *out = (struct jetstream_state_value){.config = SLICE_LITERAL("3")};
    return true;
}

const struct jetstream_state_entry *
jetstream_state_store_next(const struct jetstream_stream *stream, size_t *position)
{
    return NULL;
}

void jetstream_state_store_drop_one(const struct jetstream_stream *stream, struct slice name)
{
    fail();
}

bool jetstream_checkpoint_frees_memory(const struct jetstream_stream *stream)
{
    return false;
}

uint64_t jetstream_limits_trim(struct jetstream_stream *stream, uint64_t seq)
{
    first_kept = seq;
    return 0;
}

uint64_t jetstream_limits_remove(struct jetstream_stream *stream, uint64_t seq)
{
    return 0;
}

void jetstream_limits_queue_delete(struct jetstream_stream *stream, uint64_t seq)
{
    deleted |= UINT64_C(1) << seq;
}
