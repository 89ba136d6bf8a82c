/* SPDX-License-Identifier: Apache-2.0
 *
 * A file without content in the data directory that keeps some room on the disk. Others
 * may fill the disk to its last byte, and a broker that then dies could not start again:
 * bringing what the journal holds to the logs takes a few blocks. When it finds the disk
 * full at its start, it gives the file up, starts, and serves what it has; once there is
 * room enough again, it makes a new one. */
#pragma once

#include <stdbool.h>

/* Before recovery. True if the disk was full and the spare file made room. */
bool spare_use(const char *data);

/* Make one if there is none and the disk has room for it; false if it has not. */
bool spare_keep(const char *data);
