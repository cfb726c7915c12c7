// Allocates and reference-counts stream configuration strings.
// SPDX-License-Identifier: Apache-2.0
#include "broker/note.h"

#include <stdatomic.h>
#include <stdlib.h>

struct broker_note *broker_note_new(struct slice text)
{
    struct broker_note *note = malloc(sizeof(*note) + text.size + 1);
    if (!note)
        return NULL;
    atomic_init(&note->refs, 1);
    note->size = text.size;
    memcpy(note->text, text.data, text.size);
    note->text[text.size] = 0;
    return note;
}

struct broker_note *broker_note_ref(struct broker_note *note)
{
    if (note)
        atomic_fetch_add_explicit(&note->refs, 1, memory_order_relaxed);
    return note;
}

void broker_note_unref(struct broker_note *note)
{
    if (note && atomic_fetch_sub_explicit(&note->refs, 1, memory_order_acq_rel) == 1)
        free(note);
}
