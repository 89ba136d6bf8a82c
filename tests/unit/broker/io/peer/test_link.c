/* SPDX-License-Identifier: Apache-2.0
 *
 * How a link gets from a name to a connection, with a scripted resolver. The clock stands
 * still unless a test advances it, so a call that ends has waited for no timer. */
#include "broker/io/peer/link.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/io/pair.h"

#include <errno.h>
#include <netinet/in.h>
#include <unistd.h>

/* The last byte of a loopback address. */
enum { BROKER = 1, REFUSING, TIMING_OUT, NOT_AVAILABLE };

static struct addresses answer;
static bool is_hanging;
static lookup_cb *pending;
static void *pending_ctx;
static unsigned connects;

__typeof__(resolver_ask) __wrap_resolver_ask;
__typeof__(lookup_cancel) __wrap_lookup_cancel;
int __real_connect(int fd, const struct sockaddr_in *to, socklen_t len);
int __wrap_connect(int fd, const struct sockaddr_in *to, socklen_t len);

struct lookup *__wrap_resolver_ask(struct resolver *r, const char *host, uint16_t port,
                                   lookup_cb *found, void *ctx)
{
    if (!is_hanging) {
        found(ctx, &answer);
        return NULL;
    }
    pending = found;
    return pending_ctx = ctx;
}

void __wrap_lookup_cancel(struct lookup *q)
{
    pending = NULL;
}

int __wrap_connect(int fd, const struct sockaddr_in *to, socklen_t len)
{
    const unsigned host = ntohl(to->sin_addr.s_addr) & 255;

    connects++;
    if (host < TIMING_OUT)
        return __real_connect(fd, to, len);
    errno = host == TIMING_OUT ? ETIMEDOUT : EADDRNOTAVAIL;
    return -1;
}

static void answer_add(unsigned host)
{
    const struct sockaddr_in a = {.sin_family = AF_INET,
                                  .sin_port = htons(pair->at.port),
                                  .sin_addr = {htonl(127U << 24 | host)}};

    memcpy(&answer.at[answer.count], &a, sizeof a);
    answer.len[answer.count++] = sizeof a;
}

static void resolver_reset(void)
{
    answer.count = 0;
    is_hanging = false;
}

/* With _i, the listener outlives the old connection, and resets the new one. */
START_TEST(a_killed_broker_refuses_at_once_although_lookups_hang)
{
    struct asked *a;

    answer_add(BROKER);
    assert_end(ask_vote(), STATUS_OK);
    is_hanging = true;
    a = ask_poll();
    connections_drop(&pair->set);
    assert_end(a, STATUS_UNREACHABLE);
    connects = 0;
    a = ask_poll();
    if (_i)
        peers_run(pair->peers, pair->now);
    listener_free(pair->listener);
    pair->listener = NULL;
    assert_end(a, STATUS_REFUSED);
    ck_assert_int_eq(connects, 1 + _i);
}
END_TEST

static const struct {
    unsigned first, second;
    enum status status;
} two_addresses[] = {
    {TIMING_OUT, REFUSING, STATUS_UNREACHABLE},
    {REFUSING, TIMING_OUT, STATUS_UNREACHABLE},
    {REFUSING, REFUSING, STATUS_REFUSED},
    {REFUSING, NOT_AVAILABLE, STATUS_REFUSED},
    {NOT_AVAILABLE, REFUSING, STATUS_REFUSED},
    {NOT_AVAILABLE, NOT_AVAILABLE, STATUS_UNREACHABLE},
    {REFUSING, BROKER, STATUS_OK},
};

START_TEST(refused_means_that_all_usable_addresses_refuse)
{
    answer_add(two_addresses[_i].first);
    answer_add(two_addresses[_i].second);
    assert_end(ask_vote(), two_addresses[_i].status);
}
END_TEST

START_TEST(another_shard_and_lane_connect_while_lookups_fail_or_hang)
{
    struct asked *a;

    answer_add(BROKER);
    assert_end(ask_vote(), STATUS_OK);
    peers_free(pair->peers);
    pair_open_peers();
    answer.count = 0;
    is_hanging = _i;
    a = ask_records(1);
    pair_pass(is_hanging ? LINK_CACHED_MS : 0);
    assert_end(a, STATUS_OK);
}
END_TEST

START_TEST(a_lookup_that_outlasts_its_attempt_replaces_the_address)
{
    answer_add(REFUSING);
    assert_end(ask_vote(), STATUS_REFUSED);
    answer.count = 0;
    answer_add(BROKER);
    is_hanging = true;
    for (int i = 0; i < 2; i++) {
        struct asked *a;

        pair_pass(LINK_BACKOFF_MOST_MS);
        a = ask_vote();
        pair_pass(LINK_CACHED_MS);
        assert_end(a, i == 0 ? STATUS_REFUSED : STATUS_OK);
        ck_assert(pending != NULL);
        pending(pending_ctx, &answer);
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, pair_begin, pair_end);
    tcase_add_checked_fixture(tc, resolver_reset, NULL);
    tcase_add_loop_test(tc, a_killed_broker_refuses_at_once_although_lookups_hang, 0, 2);
    tcase_add_loop_test(tc, refused_means_that_all_usable_addresses_refuse, 0,
                        sizeof two_addresses / sizeof two_addresses[0]);
    tcase_add_loop_test(tc, another_shard_and_lane_connect_while_lookups_fail_or_hang, 0,
                        2);
    tcase_add_test(tc, a_lookup_that_outlasts_its_attempt_replaces_the_address);
}
