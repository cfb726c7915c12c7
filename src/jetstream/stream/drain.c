// Counts the pending operations that a drain must wait for.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream/drain.h"

void jetstream_drain_hold(struct jetstream *js)
{
    js->holds++;
}

void jetstream_drain_release(struct jetstream *js)
{
    void (*done)(struct jetstream * js) = js->holds_released;
    if (--js->holds > 0 || !done)
        return;
    js->holds_released = NULL;
    done(js);
}
