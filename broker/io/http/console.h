/* SPDX-License-Identifier: Apache-2.0
 *
 * The files of the web console, which broker/console/embed_files.py compiles in. They
 * hold no data of the cluster, so they need no login. */
#pragma once

#include "proto/base/bytes.h"

struct console_file {
    const char *path, *content_type;
    struct bytes plain, gzip;
};

/* Ends with a NULL path. */
extern const struct console_file console_files[];
/* The value of Content-Security-Policy. */
extern const char console_security_policy[];
