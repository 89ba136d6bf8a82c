/* SPDX-License-Identifier: Apache-2.0
 *
 * The data directory of a stopped broker, locked so that the broker cannot start. */
#pragma once

#include "broker/core/recovery/recovery.h"

struct stopped_broker {
    const char *path;
    int lock_fd;
    struct uuid cluster_id;
    struct recovery_directory dir;
};

/* `path` is borrowed until the close. With `writes` the caller must be the directory's
 * owner; without, no file is changed. NOT_FOUND: it is no data directory. BUSY: its
 * broker runs. `why` has the sentence. */
STATUS_MUST_CHECK enum status stopped_broker_open(struct stopped_broker *b,
                                                  const char *path, bool writes,
                                                  char why[static 256]);
void stopped_broker_close(struct stopped_broker *b);
