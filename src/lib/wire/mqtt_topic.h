// MQTT topics and filters, and the NATS subjects that stand for them.
// SPDX-License-Identifier: Apache-2.0
//
// A level becomes a token. As in nats-server, an empty level is "/" and a dot is "//". A token
// cannot contain a blank, a tab, CR, LF, FF or DEL, or be "*" or ">", so these are written as "/%"
// and two hexadecimal digits. Different topics therefore have different subjects.
#pragma once

#include "lib/base/text.h"

/* Returns whether a string is a topic name: not empty, and without wildcards. */
bool wire_mqtt_topic_is_name(struct slice topic);
/* Returns whether a string is a filter: not empty, with wildcards as whole levels and '#' last. */
bool wire_mqtt_topic_is_filter(struct slice filter);
/* Splits "$share/group/filter". For another filter, the group is null. Returns false if the group
 * or the filter is invalid. */
bool wire_mqtt_topic_split(struct slice text, struct slice *out_group, struct slice *out_filter);
/* A filter that begins with a wildcard matches no topic that begins with '$'. */
bool wire_mqtt_topic_matches(struct slice filter, struct slice topic);

/* An upper bound on the output of the two functions below. */
static inline size_t wire_mqtt_topic_room(struct slice input)
{
    return 4 * input.size + 2;
}
/* Writes the subject of a valid topic or filter, and returns its end. "a/#" becomes "a.>", which
 * unlike the filter does not match "a". */
uint8_t *wire_mqtt_topic_put_subject(uint8_t *at, struct slice topic);
/* Writes the topic of a subject, and returns its end. '+' and '#' become "%2B" and "%23". The
 * result may be empty, too long, or not UTF-8. */
uint8_t *wire_mqtt_topic_put_topic(uint8_t *at, struct slice subject);

/* Appends the subject of a topic or a filter. Returns false if that is invalid. */
bool wire_mqtt_topic_to_subject(struct slice topic, bool is_filter, struct text *out);
/* Appends the topic of a subject. Returns false if no valid topic results. */
bool wire_mqtt_topic_from_subject(struct slice subject, struct text *out);
