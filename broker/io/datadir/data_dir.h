/* SPDX-License-Identifier: Apache-2.0
 *
 * A data directory belongs to one broker at a time, and knows whose it is: the file
 * `identity` holds its format version, cluster and node id and an id of its own, by which
 * the cluster notices that a disk was replaced; the file `lock` is locked as long as a
 * broker runs on it. */
#pragma once

#include "proto/base/uuid.h"

/* Formats that this broker opens. A new directory gets the oldest. */
enum { DATA_DIR_OLDEST = 1, DATA_DIR_NEWEST = 5 };

struct data_dir {
    char *path;
    int lock_fd;
    struct uuid cluster_id;
    struct uuid directory; /* random */
    int32_t node_id;
    int version;  /* of its format */
    bool created; /* it was empty */
};

/* Lock it, making it (and its identity: `fresh` becomes the cluster's id, `directory` its
 * own) if it is new; one that was made before directories had ids is given one.
 * BUSY: another broker runs on it; EXISTS: there are other people's files in it;
 * UNSUPPORTED_VERSION, CORRUPT, INVALID_CONFIG (another node's), IO. `why` says it. */
STATUS_MUST_CHECK enum status data_dir_open(struct data_dir *d, const char *path,
                                            int32_t node_id, struct uuid fresh,
                                            struct uuid directory, char why[static 256]);
/* From now on it has a newer format: brokers that do not know it will not open it. On
 * disk when this returns; nothing of the format may be written before. */
STATUS_MUST_CHECK enum status data_dir_raise(struct data_dir *d, int version,
                                             char why[static 256]);
/* An unused directory gets another cluster's id; on disk when this returns. */
STATUS_MUST_CHECK enum status data_dir_join(struct data_dir *d, struct uuid cluster_id,
                                            char why[static 256]);
void data_dir_close(struct data_dir *d);

/* Pure: the identity file's text, and back. */
size_t identity_format(int version, struct uuid cluster_id, struct uuid directory,
                       int32_t node_id, char *out, size_t size);
/* `*directory` is zero if there is none. */
STATUS_MUST_CHECK enum status identity_parse(const char *text, size_t len, int *version,
                                             struct uuid *cluster_id,
                                             struct uuid *directory, int32_t *node_id,
                                             char why[static 256]);
