// Matches ACLs with filters.
// SPDX-License-Identifier: Apache-2.0
//
// The shape of a filter is the set of its strings that are not null, and whether it uses MATCH.
// Filters are sorted by shape, principal, host and name. Within one shape, the filters that fit an
// ACL are therefore adjacent, also if the ACL's name is a prefix.
#include "kafka/acls_filter.h"

#include <stdlib.h>

static bool number_matches(int8_t wanted, unsigned found)
{
    return wanted == KAFKA_ACLS_FILTER_ANY || wanted == (int8_t)found;
}

static bool text_matches(struct slice wanted, struct slice found)
{
    return !wanted.data || slice_equal(wanted, found);
}

/* MATCH selects the ACLs that apply to a resource of this name: literal, prefixed or wildcard. */
static bool name_matches(const struct kafka_acls_filter *filter, const struct security_acl *acl)
{
    if (filter->pattern != KAFKA_ACLS_FILTER_MATCH)
        return number_matches(filter->pattern, acl->pattern) &&
               text_matches(filter->name, acl->name);
    if (!filter->name.data)
        return true;
    if (acl->pattern == SECURITY_ACL_LITERAL)
        return slice_equal(acl->name, filter->name) || slice_equal_text(acl->name, "*");
    return acl->name.size <= filter->name.size &&
           memcmp(acl->name.data, filter->name.data, acl->name.size) == 0;
}

bool kafka_acls_filter_matches(const struct kafka_acls_filter *filter,
                               const struct security_acl *acl)
{
    return number_matches(filter->resource, acl->resource) && name_matches(filter, acl) &&
           number_matches(filter->operation, acl->operation) &&
           number_matches(filter->permission, acl->permission) &&
           text_matches(filter->principal, acl->principal) && text_matches(filter->host, acl->host);
}

static int shape_of(const struct kafka_acls_filter *filter)
{
    return (filter->principal.data != NULL) | (filter->host.data != NULL) << 1 |
           (filter->name.data != NULL) << 2 | (filter->pattern == KAFKA_ACLS_FILTER_MATCH) << 3;
}

static int text_compare(struct slice wanted, struct slice found)
{
    return wanted.data ? slice_compare(wanted, found) : 0;
}

static int filter_compare(const void *a, const void *b)
{
    const struct kafka_acls_filter *left = a, *right = b;
    int order = shape_of(left) - shape_of(right);
    if (order == 0)
        order = text_compare(left->principal, right->principal);
    if (order == 0)
        order = text_compare(left->host, right->host);
    return order ? order : text_compare(left->name, right->name);
}

void kafka_acls_filter_sort(struct kafka_acls_filter *filters, size_t count)
{
    if (count > 1)
        qsort(filters, count, sizeof(*filters), filter_compare);
    for (size_t end = count; end > 0; end--) {
        bool is_last = end == count || shape_of(&filters[end - 1]) != shape_of(&filters[end]);
        filters[end - 1].end = is_last ? end : filters[end].end;
    }
}

/* Returns 0 if the filter's strings fit the ACL. Otherwise the sign gives the filter's position
 * relative to the filters that fit. */
static int acl_compare(const struct kafka_acls_filter *filter, const struct security_acl *acl)
{
    struct slice name = filter->name;
    int order = text_compare(filter->principal, acl->principal);
    if (order == 0)
        order = text_compare(filter->host, acl->host);
    if (order != 0)
        return order;
    if (filter->pattern == KAFKA_ACLS_FILTER_MATCH && acl->pattern != SECURITY_ACL_LITERAL)
        name.size = MIN(name.size, acl->name.size);
    else if (filter->pattern == KAFKA_ACLS_FILTER_MATCH && slice_equal_text(acl->name, "*"))
        return 0;
    return text_compare(name, acl->name);
}

const struct kafka_acls_filter *kafka_acls_filter_next(const struct kafka_acls_filter *filters,
                                                       size_t count, const struct security_acl *acl,
                                                       size_t *position)
{
    for (size_t start = *position; start < count; start = filters[start].end) {
        size_t low = start, high = filters[start].end;
        bool fits = false;
        while (low < high) {
            size_t middle = low + (high - low) / 2;
            int order = acl_compare(&filters[middle], acl);
            fits |= order == 0;
            if (order < 0)
                low = middle + 1;
            else
                high = middle;
        }
        if (fits) {
            *position = low + 1;
            return &filters[low];
        }
    }
    return NULL;
}
