/* SPDX-License-Identifier: Apache-2.0
 *
 * The cluster's feature level: what may be written where others read it, in the logs that
 * are replicated and in the data directories.
 *
 * A release that brings a new kind of record, a new value of a setting or a new format
 * gives it a level. Brokers of the release before run beside newer ones during an upgrade
 * and would stop at what they do not know, so nothing of a level is written before it is
 * in force: whoever needs it asks node_level first, and refuses with LEVEL_WAY if it is
 * too low. A level comes in force by a record of the metadata log, and only rises. Every
 * broker must know it then, and older ones are let in no more. An operator raises it
 * ('leat cluster upgrade'); a new cluster begins with the newest level that its first
 * controllers know. */
#pragma once

#include "proto/base/uuid.h"

#include <stdbool.h>

enum { LEVEL_OLDEST = 1, LEVEL_NEWEST = 5 /* that this build knows */ };
enum { LEVEL_SECURITY = 2 }; /* users, rules and quotas are metadata */

/* From which level on the metadata have addresses for each listener. */
enum { LEVEL_OF_ADDRESSES = 2 };
/* Older brokers answer a repair's fetch with the batch behind their own damage. */
enum { LEVEL_OF_REPAIR_FETCHES = 3 };
/* Older brokers' snapshots omit unclean elections, which justify a truncation. */
enum { LEVEL_OF_CONFLICTS = 3 };
/* Older controllers do not authorize forwarded requests. */
enum { LEVEL_OF_REQUESTERS = 3 };
/* Older brokers do not know the topic setting restore.started.ms. */
enum { LEVEL_OF_RESTORE = 3 };
/* Older brokers take metadata that names broker 0 for damaged. */
enum { LEVEL_OF_BROKER_ZERO = 3 };

/* Older brokers have one partition of __groups, and know none of the new records. */
enum { LEVEL_OF_COORDINATORS = 3, LEVEL_OF_CONSUMER_PROTOCOL = 3 };
/* Older brokers know no markers, and would compact aborted records as committed ones. */
enum { LEVEL_OF_TRANSACTIONS = 3 };
/* Older brokers take a commit marker that has a number for an abort marker. */
enum { LEVEL_OF_NUMBERED_MARKERS = 4 };

/* Older brokers cannot commit an HTTP cursor that has leader epochs. */
enum { LEVEL_OF_CURSOR_EPOCHS = 4 };
/* Older brokers do not know the record with a broker's deletion settings. */
enum { LEVEL_OF_DELETION_SETTINGS = 4 };
/* Older brokers apply a transaction's pending offsets in log order, whatever their
 * sequence. */
enum { LEVEL_OF_PENDING_ORDER = 4 };
/* Older controllers do not maintain a partition's unclean_end and former_directories. */
enum { LEVEL_OF_UNCLEAN_END = 4, LEVEL_OF_FORMER_DIRECTORIES = 4 };
/* Older brokers know neither the records nor the requests of MQTT sessions. */
enum { LEVEL_OF_MQTT_SESSIONS = 4 };
/* min.insync.replicas in the controller's configuration raises that of existing topics.
 */
enum { LEVEL_OF_BROKER_MINIMUM = 4 };

/* Older releases cannot read a backup that has MQTT sessions or retained messages. */
enum { LEVEL_OF_MQTT_BACKUPS = 5 };

/* How a refusal ends: "... is possible once" */
#define LEVEL_WAY "all brokers run this release and 'leat cluster upgrade' has been run"

/* The level's name among Kafka's features. */
#define LEVEL_NAME "leat.level"

/* What a level brings. */
struct level_row {
    const char *brings; /* for the operator who is about to raise it; not of the oldest */
    unsigned format;    /* of data directories from then on (storage/store/store.h) */
    /* It corrects what the release before kept by mistake: records that should have
     * expired are deleted. */
    bool deletes_overdue;
};

const struct level_row *level_row(int level);
/* The lowest level at which data directories get this format. */
int level_of_format(unsigned format);

/* A cluster can be told to begin lower, so that older brokers may join it: by the first
 * four bytes of its id, the one thing that all of its brokers are told and that the
 * oldest release takes as well. A random id has no such beginning. */
int level_at_birth(const struct uuid *cluster_id);
