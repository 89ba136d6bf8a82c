/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/settings/levels.h"

#include "broker/core/settings/config.h"
#include "proto/base/bytes.h"
#include "proto/base/check.h"

static const struct level_row rows[LEVEL_NEWEST + 1] = {
    [1] = {.format = 1},
    [2] = {.brings =
               "data directories get format 2, which older releases cannot open; topic "
               "settings accept more of Kafka's names and values; record batches may be "
               "larger than journal.file.bytes; retention.ms and retention.bytes apply "
               "to a partition's newest records, too, and to records with a timestamp "
               "ahead of the clock; committed offsets expire in topics to which no "
               "member of the group subscribes any more; group names may have 32767 "
               "bytes, and the metadata of a committed offset may be any bytes; users, "
               "ACLs and quotas can be stored; clients get every broker's address for "
               "the listener that they connected to",
           .format = 2,
           .deletes_overdue = true},
    [3] = {.brings = "data directories get format 3, which 0.8.0 and older releases "
                     "cannot open; journal files get a random salt, so that recovery "
                     "cannot mistake the content of a record for journal structure; a "
                     "partition whose leader lacks acknowledged records, as after its "
                     "volume was restored from a copy, stops until a replica that has "
                     "them is elected; 'leat restore' can be used; a broker may "
                     "have node.id 0; consumer groups move to 16 partitions of __groups, "
                     "without a rebalance; consumers may use group.protocol=consumer; "
                     "producers may use transactions",
           .format = 3},
    [4] = {.brings =
               "data directories get format 4, which 0.17.0 and older releases "
               "cannot open; HTTP cursors and event ids carry leader epochs, so "
               "that readers skip no records after an unclean election; where "
               "brokers differ in a default that removes data, such as retention.ms, "
               "the value that keeps most applies on all of them; aborted "
               "transactions are indexed beside their segments, without a limit; a "
               "transaction's pending offsets keep their order and leader epoch; "
               "markers carry their transaction's number, so backups hold whole "
               "transactions; a broker's previous data directory is recognised; MQTT "
               "clients have sessions, and a connection closes an earlier one with the "
               "same client id",
           .format = 4},
    [5] = {.brings = "data directories get format 5, which 0.18.0 and older releases "
                     "cannot open; backups keep MQTT sessions and retained messages, and "
                     "'leat' 0.18.0 cannot read a backup that has them",
           .format = 5},
};

const struct level_row *level_row(int level)
{
    CHECK(level >= LEVEL_OLDEST && level <= LEVEL_NEWEST);
    return &rows[level];
}

int level_of_format(unsigned format)
{
    int level = LEVEL_OLDEST;

    while (level_row(level)->format < format)
        level++;
    return level;
}

int level_at_birth(const struct uuid *cluster_id)
{
    uint32_t mark = load_u32(cluster_id->id);

    return mark >= LEVEL_OLDEST && mark <= LEVEL_NEWEST ? (int)mark : LEVEL_NEWEST;
}

/* Settings that came after the first release, or could not change while it runs. */
int level_of_setting(enum config_key key)
{
    const bool is_new = key == CONFIG_SCRUB_RATE || key == CONFIG_ADVERTISE ||
                        (key >= CONFIG_IO_THREADS && key <= CONFIG_CLEANER_THREADS) ||
                        key == CONFIG_ACL || key == CONFIG_SUPER_USERS ||
                        key == CONFIG_ACL_OPEN;

    if (key >= CONFIG_MQTT_SESSIONS_MAX && key <= CONFIG_MQTT_WILL_GRACE)
        return LEVEL_OF_MQTT_SESSIONS;
    if (key == CONFIG_CLEANER_BACKOFF || key == CONFIG_GROUP_ASSIGNMENT_INTERVAL ||
        key == CONFIG_TRANSACTION_TIMEOUT_MAX || key == CONFIG_TRANSACTION_WARNING ||
        key == CONFIG_TRANSACTION_ID_EXPIRATION)
        return 3;
    return is_new ? 2 : LEVEL_OLDEST;
}

/* What the first release takes of settings whose range has grown since; `most` below
 * `least`: it does not know the name. */
static const struct {
    enum topic_key key;
    int64_t least, most;
} first_release[] = {
    {TOPIC_KEY_SEGMENT_MS, 1000, INT64_MAX},
    {TOPIC_KEY_MAX_MESSAGE_BYTES, 1024, 64 << 20},
    {TOPIC_KEY_INDEX_INTERVAL_BYTES, 4096, INT64_MAX},
    {TOPIC_KEY_CLEANUP_POLICY, 1, INT64_MAX},
    {TOPIC_KEY_REMOTE_COPY_DISABLE, 1, 0},
    {TOPIC_KEY_REMOTE_DELETE_ON_DISABLE, 1, 0},
    {TOPIC_KEY_REMOTE_COPY_LAG_MS, 1, 0},
    {TOPIC_KEY_REMOTE_COPY_LAG_BYTES, 1, 0},
    {TOPIC_KEY_MAX_UNPACKED_BYTES, 1, 0},
    {TOPIC_KEY_DEAD_LETTERS, 1, 0},
};

int level_of_topic_setting(enum topic_key key, int64_t value)
{
    if (key == TOPIC_KEY_RESTORE_STARTED_MS)
        return LEVEL_OF_RESTORE;
    for (size_t i = 0; i < sizeof first_release / sizeof first_release[0]; i++)
        if (first_release[i].key == key &&
            (value < first_release[i].least || value > first_release[i].most))
            return 2;
    return LEVEL_OLDEST;
}
