/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/segment/deletion.h"

#include "proto/base/check.h"

const struct deletion_row *deletion_row(enum deletion_reason reason)
{
    static const struct deletion_row rows[DELETION_REASONS] = {
#define DELETION(id, name, warns, sentence) [DELETION_##id] = {name, warns, sentence},
#include "storage/segment/deletion.def"
#undef DELETION
    };

    CHECK(reason > DELETION_NONE && reason < DELETION_REASONS);
    return &rows[reason];
}
