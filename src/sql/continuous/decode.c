// Turns a stored record into the input of an operator.
// SPDX-License-Identifier: Apache-2.0
#include "sql/continuous/decode.h"

#include "sql/query/cursor.h"

/* Copies bytes that are not part of the record, and so are in a scratch buffer. */
static bool keep(struct continuous_reads *reads, const struct record *record, struct slice *bytes)
{
    uintptr_t at = (uintptr_t)bytes->data - (uintptr_t)record->whole.data;
    if (!bytes->data || at <= record->whole.size)
        return true;
    reads->decoded_size += bytes->size;
    *bytes = arena_copy(&reads->arena, *bytes);
    return bytes->data != NULL;
}

enum err continuous_decode_record(const struct continuous_decode_origin *origin,
                                  struct continuous_reads *reads, const struct record *record,
                                  struct operator_record *out)
{
    const struct operator_input *planned = origin->planned;
    struct query_decode *decode = origin->decode;
    bool is_kept = true;
    out->whole = record->whole;
    out->raw_key = record->key;
    out->raw_value = record->value;
    if (planned->uses_key) {
        out->key = query_decode_key(decode, record, &reads->scratch);
        is_kept &= keep(reads, record, &out->key);
    }
    if (planned->uses_value) {
        decode->has_unknown_schema = false;
        out->value = query_decode_marked(decode, record, &reads->scratch,
                                         planned->uses_marks ? &reads->marks : NULL);
        out->marks =
            planned->uses_marks && reads->marks.size > 0 ? text_slice(&reads->marks) : SLICE_NULL;
        is_kept &= keep(reads, record, &out->marks);
        out->has_unknown_schema = decode->has_unknown_schema;
        is_kept &= keep(reads, record, &out->value);
    }
    if (planned->uses_time_types) {
        out->time_types = query_decode_time_types(decode, record, &reads->scratch);
        is_kept &= keep(reads, record, &out->time_types);
    }
    if (planned->uses_subject) {
        const struct query_cursor_origin place = {.source = decode->source,
                                                  .view_prefix = decode->options->view_prefix,
                                                  .partition = (int32_t)origin->partition,
                                                  .is_delivered =
                                                      origin->header->attributes & BATCH_DELIVERED};
        out->subject = query_cursor_subject(&place, record->whole, &reads->scratch);
        is_kept &= keep(reads, record, &out->subject);
    }
    if (decode->is_registry_unavailable)
        return ERR_AGAIN;
    return is_kept && !reads->scratch.failed ? ERR_OK : ERR_NO_MEMORY;
}
