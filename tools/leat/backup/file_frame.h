/* SPDX-License-Identifier: Apache-2.0
 *
 * The framing that the writer and the reader of backup files share (FORMAT.md). */
#pragma once

#define BACKUP_MAGIC "LEATBKUP"

enum {
    BACKUP_MAGIC_BYTES = 8,
    BACKUP_PREAMBLE = 12,  /* magic and version */
    BACKUP_FRAME_HEAD = 5, /* kind and length */
    BACKUP_FRAME_TAIL = 4, /* checksum */
};
