/* SPDX-License-Identifier: Apache-2.0
 *
 * Of two records with one name, the one that was committed first is older. After
 * partitions were added, two records in different partitions have no order if
 *
 * - one was placed by a former partition count, and committed after a record of its topic
 *   that was placed by a later count;
 * - their name has returned to a partition that it had left, also by a count that several
 *   additions have skipped, unless each was a multiple; or
 * - both are retained, and closer in time than the brokers' wall clocks differ. */
#include "tests/sim/oracle_mqtt_inner.h"

#include "broker/core/metadata/image.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/murmur2.h"

#include <stdio.h>

/* The name's partition among `count`; -1 if that is not one of the bits of `counts`. */
static int32_t name_partition(int name, uint32_t counts, int32_t count)
{
    char text[8];

    if (!(counts >> count & 1))
        return -1;
    mqtt_name_text(name, text);
    return murmur2_partition(text, strlen(text), count);
}

void oracle_mqtt_note_partition_counts(struct oracle *o, const struct image *image)
{
    const int shared = swarm_mqtt_topic(o->swarm);
    char second[8] = SIM_MQTT_SECOND_TOPIC;
    const char *const names[DEVICE_TOPICS] = {SIM_MQTT_FIRST_TOPIC, second};

    if (shared >= 0)
        snprintf(second, sizeof second, "t%c", '0' + shared);
    for (int i = 0; i < DEVICE_TOPICS; i++) {
        const struct topic *t = image_topic(image, bytes_of(names[i]));

        if (t == NULL)
            continue;
        CHECK(t->partition_count <= PARTITIONS_MAX);
        o->mqtt->counts[i].known |= UINT32_C(1) << t->partition_count;
    }
}

void ledger_note_mapping(struct mqtt_ledger *l, struct packet *p)
{
    struct partition_counts *counts = &l->counts[mqtt_name_topic(p->sent.name)];
    int32_t count = counts->in_use;

    while (count <= PARTITIONS_MAX && name_partition(p->sent.name, counts->known,
                                                     count) != p->partition->id.partition)
        count++;
    p->has_former_mapping = count > PARTITIONS_MAX;
    if (p->has_former_mapping)
        MARK("an MQTT message is placed by a former partition count");
    else
        counts->in_use = count;
}

/* A subscriber knows only its own partition count and the present one. */
static uint32_t counts_considered(uint32_t known)
{
    int32_t first = 0, last = 0;
    bool are_multiples = true;

    for (int32_t count = 1; count <= PARTITIONS_MAX; count++)
        if (known >> count & 1) {
            first = first > 0 ? first : count;
            are_multiples &= last == 0 || count % last == 0;
            last = count;
        }
    return are_multiples || __builtin_popcount(known) < 3
               ? known
               : (UINT32_C(2) << last) - (UINT32_C(1) << first);
}

static bool ledger_name_has_returned(const struct mqtt_ledger *l, int name)
{
    const uint32_t counts = counts_considered(l->counts[mqtt_name_topic(name)].known);
    uint32_t used = 0;
    int32_t last = -1;

    for (int32_t count = 1; count <= PARTITIONS_MAX; count++) {
        const int32_t partition = name_partition(name, counts, count);

        if (partition < 0 || partition == last)
            continue;
        if (used >> partition & 1)
            return true;
        used |= UINT32_C(1) << partition;
        last = partition;
    }
    return false;
}

bool ledger_is_older(const struct mqtt_ledger *l, int older, int newer)
{
    const struct packet *a = &l->packets[older], *b = &l->packets[newer];
    const moment skew = (l->clocks.most_ms - l->clocks.least_ms) * MILLISECOND;

    if (a->end == 0 || b->end == 0 || a->rank >= b->rank)
        return false;
    CHECK(a->sent.name == b->sent.name);
    return a->partition == b->partition ||
           (!a->has_former_mapping && !b->has_former_mapping &&
            !ledger_name_has_returned(l, a->sent.name) &&
            !(a->sent.is_retained && b->sent.is_retained &&
              b->sent_at - a->stored_at < skew));
}

/* The retained state is in `__groups`, so it outlasts the record of its message. */
static bool ledger_may_retain_lost_message(const struct mqtt_ledger *l, int newest)
{
    const struct packet *kept = &l->packets[newest];

    for (int i = 1; i < l->count; i++) {
        const struct packet *p = &l->packets[i];

        if (p->sent.name == kept->sent.name && p->sent.is_retained &&
            packet_may_be_lost(p) &&
            (p->seen_in != kept->partition || p->seen_epoch >= kept->epoch ||
             may_be_lost(kept->partition, INT64_MAX, kept->epoch)))
            return true;
    }
    return false;
}

int ledger_retained_message(const struct mqtt_ledger *l, int name)
{
    const int newest = l->newest_retained[name];
    const struct packet *p = &l->packets[newest];

    /* A trim may have come before the coordinator read it. */
    if (newest > 0 && p->end <= oracle_deleted_before(l->oracle, p->partition))
        return 0;
    for (int i = l->packets[newest].previous_retained; i > 0;
         i = l->packets[i].previous_retained)
        if (!ledger_is_older(l, i, newest))
            return 0;
    return newest > 0 && l->oracle->unclean_elections > 0 &&
                   ledger_may_retain_lost_message(l, newest)
               ? 0
               : newest;
}
