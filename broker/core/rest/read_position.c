/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/rest/read_position.h"

void read_position_advance(struct read_position *p, int64_t next, int32_t epoch)
{
    if (next <= p->offset)
        return;
    if (p->epoch > 0 && epoch > p->epoch) {
        p->older_epoch = p->epoch;
        p->older_end = p->offset;
    }
    p->epoch = epoch > 0 ? epoch : 0;
    p->offset = next;
}

void read_position_rewind(struct read_position *p, int32_t epoch, int64_t end,
                          int64_t log_start)
{
    int64_t to = end;

    if (epoch < p->older_epoch) {
        /* The logs have no known epoch in common. */
        to = log_start;
        *p = (struct read_position){.offset = p->offset};
    } else if (epoch < p->epoch) {
        /* The leader may have more records of the older epoch than were read. */
        to = p->older_end < end ? p->older_end : end;
        if (p->older_epoch > 0)
            *p = (struct read_position){.offset = p->offset, .epoch = p->older_epoch};
        else
            p->epoch = epoch;
    }
    if (to < log_start)
        to = log_start;
    if (p->offset > to)
        p->offset = to;
    if (p->older_end > p->offset)
        p->older_end = p->offset;
}
