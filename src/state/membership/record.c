// Encodes the records, and the parts of records, that are the same in all kinds of groups.
// SPDX-License-Identifier: Apache-2.0
#include "state/membership/record.h"

#include "lib/base/endian.h"
#include "lib/base/varint.h"
#include "state/membership/consumer.h"
#include "state/membership/parts_codec.h"

#define VALUE_VERSION 0

struct form_out membership_record_begin(struct record_writer *writer)
{
    writer->scratch.size = 0;
    struct form_out w = {.out = &writer->scratch};
    form_put_i16(&w, VALUE_VERSION);
    return w;
}

void membership_record_end(struct record_writer *writer, const struct form_out *w,
                           enum consumer_fact fact, struct slice name)
{
    if (w->err)
        *writer->is_broken = true;
    else
        membership_record_put(writer, fact, name, slice_make(w->out->data, w->out->size));
}

void membership_record_put(struct record_writer *writer, enum consumer_fact fact, struct slice name,
                           struct slice value)
{
    if (writer->env->record(writer->env, writer->owner, fact, name, value))
        *writer->is_broken = true;
}

void membership_record_gone(struct record_writer *writer, enum consumer_fact fact,
                            struct slice name)
{
    membership_record_put(writer, fact, name, SLICE_NULL);
}

void membership_record_member_gone(struct record_writer *writer, struct slice member_id)
{
    membership_record_gone(writer, writer->facts.current, member_id);
    membership_record_gone(writer, writer->facts.target, member_id);
    membership_record_gone(writer, writer->facts.member, member_id);
}

void membership_record_target_epoch(struct record_writer *writer, int32_t assignment_epoch)
{
    struct form_out w = membership_record_begin(writer);
    uint8_t made[8];
    be64_put(made, (uint64_t)writer->env->wall_ms);
    form_put_i32(&w, assignment_epoch);
    form_put_count(&w, 1);
    form_put_tag(&w, 0, made, sizeof(made));
    membership_record_end(writer, &w, writer->facts.target_epoch, SLICE_NULL);
}

void membership_record_target(struct record_writer *writer, struct slice member_id,
                              const struct group_parts *target)
{
    struct form_out w = membership_record_begin(writer);
    membership_parts_codec_put_parts(&w, target);
    form_put_count(&w, 0);
    membership_record_end(writer, &w, writer->facts.target, member_id);
}

void membership_record_epochs_begin(struct form_out *w, size_t count)
{
    form_put_count(w, 1);
    form_put_count(w, 0);
    form_put_count(w, varint_u32_size((uint32_t)count + 1) + 4 * count);
    form_put_count(w, count + 1);
}

bool membership_record_take_version(struct form_in *r)
{
    return form_take_i16(r) == VALUE_VERSION || r->err;
}
