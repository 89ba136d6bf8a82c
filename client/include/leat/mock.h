/* SPDX-License-Identifier: Apache-2.0
 *
 * A small broker for the tests of programs that use libleat (link with -lleat-mock).
 *
 * It is one thread of the test's process that listens on a loopback port and keeps topics
 * in memory. Producers, consumers and groups work with it as with a cluster, and a test
 * can look at what was stored, put records in, and say what shall go wrong:
 *
 *     leat_mock *mock = leat_mock_open();
 *
 *     leat_mock_topic(mock, "orders", 3);
 *     leat_conf_set(conf, "bootstrap.servers", leat_mock_servers(mock), &error);
 *     ... the program under test ...
 *     assert(leat_mock_end(mock, "orders", 0) == 10);
 *     leat_mock_close(mock);
 *
 * It knows topics, records, offsets and groups; other administrative calls are answered
 * with UNKNOWN_API. All functions may be called from any thread. It is for tests alone:
 * what a test does wrong, and memory that runs out, end the process. */
#ifndef LEAT_MOCK_H
#define LEAT_MOCK_H

#include <leat/leat.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct leat_mock leat_mock;

LEAT_API leat_mock *leat_mock_open(void);
LEAT_API void leat_mock_close(leat_mock *mock);

/* "127.0.0.1:PORT", for bootstrap.servers. */
LEAT_API const char *leat_mock_servers(const leat_mock *mock);

/* ---- what it holds -------------------------------------------------------------------
 */

/* Make a topic. Those that the program makes by itself are there as well. */
LEAT_API void leat_mock_topic(leat_mock *mock, const char *topic, int32_t partitions);

/* Store a record as if somebody had produced it, and return its offset. `topic` and
 * `partition` say where. */
LEAT_API int64_t leat_mock_append(leat_mock *mock, const leat_record *record);

/* The offset after the newest record; 0: there is none. */
LEAT_API int64_t leat_mock_end(leat_mock *mock, const char *topic, int32_t partition);

/* Read the record at `offset`: false if there is none. What `record` points to lives as
 * long as the mock. */
LEAT_API bool leat_mock_read(leat_mock *mock, const char *topic, int32_t partition,
                             int64_t offset, leat_record *record);

/* What the group has committed; -1: nothing. */
LEAT_API int64_t leat_mock_committed(leat_mock *mock, const char *group,
                                     const char *topic, int32_t partition);

/* ---- what goes wrong -----------------------------------------------------------------
 */

enum leat_mock_request {
    LEAT_MOCK_METADATA,
    LEAT_MOCK_PRODUCE,
    LEAT_MOCK_FETCH,
    LEAT_MOCK_COMMIT,
    LEAT_MOCK_JOIN,
    LEAT_MOCK_HEARTBEAT,
};

enum leat_mock_trouble {
    LEAT_MOCK_REFUSE,      /* the answer is `code`, and nothing is done */
    LEAT_MOCK_LOSE,        /* the connection ends before anything is done */
    LEAT_MOCK_LOSE_ANSWER, /* it is done, and then the connection ends */
    LEAT_MOCK_SILENCE,     /* no answer, ever */
};

/* After `skip` more requests of this kind, `count` of them meet with trouble. Several
 * such troubles come one after the other. */
LEAT_API void leat_mock_fail(leat_mock *mock, enum leat_mock_request request, int skip,
                             int count, enum leat_mock_trouble trouble, int code);

/* While it is down all connections are closed, and nobody listens. The kernel assigns its
 * port to no other socket. A repeated call has no effect. */
LEAT_API void leat_mock_down(leat_mock *mock, bool down);

/* The sessions of all members of all groups are over. */
LEAT_API void leat_mock_expel(leat_mock *mock);

/* An unclean election: the records of the partition from `offset` on, where a batch
 * begins, are lost. */
LEAT_API void leat_mock_lose(leat_mock *mock, const char *topic, int32_t partition,
                             int64_t offset);

#ifdef __cplusplus
}
#endif
#endif
