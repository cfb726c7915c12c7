// The hook of a stream on its partition. Each store builds its broker_hook_ops from these.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

struct jetstream_stream *jetstream_hook_stream(struct broker_hook *hook);
enum err jetstream_hook_admit(struct broker_hook *hook, struct broker_append *append);
void jetstream_hook_appended(struct broker_hook *hook, const struct broker_append *append);
void jetstream_hook_visible(struct broker_hook *hook, int64_t high_watermark);
void jetstream_hook_trimmed(struct broker_hook *hook, int64_t start);
void jetstream_hook_closed(struct broker_hook *hook);
