// Allocates the room of a text whose final size is known.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

/* Lets the text grow to this size without being moved. A failed allocation sets failed. */
void text_reserve(struct text *text, size_t size);
