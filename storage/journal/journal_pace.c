/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/journal/journal_pace.h"

#include "proto/base/mark.h"
#include "proto/base/threshold.h"

/* For how much another write begins beside those under way. */
THRESHOLD(BESIDE_BYTES, 128 * 1024, 1024);
enum { USUAL_STEP_US = 8, USUAL_PART = 32, QUICKEST_PART = 128 };
/* A write has stalled if it takes that long, and STALL_FACTOR times as long as usual. */
THRESHOLD(STALL_US, 2000, 200);
THRESHOLD(GAP_STEP_US, 125, 10);
THRESHOLD(GAP_MAX_US, 500, 100);
THRESHOLD(GAP_DECAY_WRITES, 128 * 1024, 16);
/* Stalls are frequent if they take more than one in STALL_PART of the time. */
enum { STALL_FACTOR = 8, STALL_PART = 64 };

bool journal_write_pays(unsigned under_way, uint64_t waiting)
{
    if (under_way == 0)
        return waiting > 0;
    return under_way < JOURNAL_WRITES_MAX && waiting >= BESIDE_BYTES;
}

bool journal_expects(uint64_t gathered, uint64_t waited)
{
    return gathered * 8 < waited * 7;
}

int64_t journal_patience(uint64_t gathered, uint64_t waited, int64_t write_us)
{
    if (!journal_expects(gathered, waited))
        return 0;
    if (gathered * 2 < waited)
        return write_us / 2;
    return write_us * (int64_t)(waited - gathered) / (int64_t)waited;
}

int64_t journal_usual(int64_t usual_us, int64_t took_us)
{
    const int64_t step = USUAL_STEP_US + usual_us / USUAL_PART;

    if (took_us < usual_us)
        return usual_us - step;
    return took_us < usual_us + step ? usual_us : usual_us + step;
}

int64_t journal_quickest(int64_t small_us, int64_t took_us)
{
    const int64_t most_us = small_us + small_us / QUICKEST_PART + 1;

    return small_us == 0 || took_us < most_us ? took_us : most_us;
}

bool journal_once_pays(int64_t took_us, int64_t small_us)
{
    return took_us >= 2 * small_us;
}

bool journal_zeros_pay(uint64_t write_bytes)
{
    return write_bytes < BESIDE_BYTES;
}

bool journal_files_press(unsigned used, unsigned most, uint64_t patience)
{
    const unsigned full = used > 0 ? used - 1 : 0; /* the last one is being written */

    return used * 2 > most || (full > 0 && full * 4 >= most && full >= patience);
}

void journal_gap_update(struct journal_gap *g, int64_t took_us, int64_t usual_us)
{
    const int64_t wider_ns = g->gap_ns + (int64_t)GAP_STEP_US * 1000,
                  max_ns = (int64_t)GAP_MAX_US * 1000;

    if (took_us < (int64_t)STALL_US || took_us < STALL_FACTOR * usual_us) {
        g->worked_us += took_us + g->gap_ns / 1000;
        g->gap_ns -= (g->gap_ns + GAP_DECAY_WRITES - 1) / GAP_DECAY_WRITES;
        return;
    }
    if (took_us * STALL_PART > g->worked_us) {
        MARK("journal spaces its writes");
        g->gap_ns = wider_ns < max_ns ? wider_ns : max_ns;
    }
    g->worked_us = 0;
}
