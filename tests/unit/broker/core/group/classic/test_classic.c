/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/operation/limits.h"
#include "broker/core/group/state/protocols.h"
#include "broker/core/settings/levels.h"
#include "tests/unit/broker/core/group/scene_classic.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>

static struct scene s;

static void begin(void)
{
    scene_open(&s);
    scene_topic(&s, "orders", 4);
}

static void end(void)
{
    scene_close(&s);
}

static const char *said(struct call *call)
{
    scene_durable(&s);
    return call->answered ? call->text : "(waits)";
}

/* Everybody who beats until time is over. */
static void pass_ms(int64_t ms, struct fellow *const *alive, size_t count)
{
    for (; ms > 0; ms -= 3000) {
        for (size_t i = 0; i < count; i++)
            fellow_beat(&s, alive[i]);
        scene_pass_ms(&s, ms < 3000 ? ms : 3000);
    }
}

/* Two of a new group: in generation 1, with what they want. */
static void settle(struct fellow *a, struct fellow *b)
{
    struct call *first = fellow_join(&s, a, "g"), *second = fellow_join(&s, b, "g");
    struct call *lead, *follow;

    scene_pass_ms(&s, 3000);
    fellow_hear(a, first);
    fellow_hear(b, second);
    follow = fellow_sync(&s, b);
    lead = fellow_sync(&s, a);
    scene_durable(&s);
    ck_assert(lead->answered && follow->answered);
}

/* Both join; who came first leads and is told of both; the other waits until it has
 * decided, and that is durable. */
START_TEST(two_agree)
{
    struct fellow a = {.name = "a"}, b = {.name = "b"};
    struct call *first = fellow_join(&s, &a, "g"), *second, *follow, *lead;

    scene_pass_ms(&s, 2900);
    second = fellow_join(&s, &b, "g");
    scene_pass_ms(&s, 2900);
    ck_assert_str_eq(said(first), "(waits)"); /* perhaps there are more of them */
    scene_pass_ms(&s, 100);
    ck_assert_str_eq(fellow_hear(&a, first), "generation 1 range: a leads a b");
    ck_assert_str_eq(fellow_hear(&b, second), "generation 1 range: a leads");
    ck_assert_str_eq(scene_describe(&s, "g"), "syncing range: a [] -> []; b [] -> []");
    follow = fellow_sync(&s, &b);
    ck_assert_str_eq(said(follow), "(waits)");
    lead = fellow_sync(&s, &a);
    ck_assert(!lead->answered);
    ck_assert_str_eq(said(lead), "[a@1]");
    ck_assert_str_eq(said(follow), "[b@1]");
    ck_assert_str_eq(said(fellow_beat(&s, &a)), "OK");
    ck_assert_str_eq(scene_describe(&s, "g"), "stable range: a [] -> []; b [] -> []");
}
END_TEST

/* Somebody new comes: the others hear at their next heartbeat that they must join again,
 * and the generation begins as soon as the last one has. */
START_TEST(newcomer_makes_everybody_join_again)
{
    struct fellow a = {.name = "a"}, b = {.name = "b"}, c = {.name = "c"};
    struct call *ja, *jb, *jc;

    settle(&a, &b);
    jc = fellow_join(&s, &c, "g");
    ck_assert_str_eq(said(jc), "(waits)");
    ck_assert_str_eq(said(fellow_beat(&s, &a)), "REBALANCE_IN_PROGRESS");
    ck_assert_str_eq(said(fellow_sync(&s, &b)), "REBALANCE_IN_PROGRESS");
    ck_assert_str_eq(said(fellow_commit(&s, &b, 0, 7)), "OK"); /* what it had done */
    jb = fellow_join(&s, &b, "g");
    ja = fellow_join(&s, &a, "g");
    ck_assert_str_eq(said(ja), "generation 2 range: a leads a b c");
    ck_assert_str_eq(said(jb), "generation 2 range: a leads");
    ck_assert_str_eq(said(jc), "generation 2 range: a leads");
    ck_assert_str_eq(said(fellow_commit(&s, &b, 0, 8)), "ILLEGAL_GENERATION");
    fellow_hear(&b, jb);
    ck_assert_str_eq(said(fellow_commit(&s, &b, 0, 8)), "REBALANCE_IN_PROGRESS");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=7");
}
END_TEST

/* The leader leaves, and whoever joins again first leads. */
START_TEST(another_leads_when_the_leader_leaves)
{
    struct fellow a = {.name = "a"}, b = {.name = "b"};
    struct call *again;

    settle(&a, &b);
    ck_assert_str_eq(said(fellow_leave(&s, &a)), "OK");
    ck_assert_str_eq(said(fellow_leave(&s, &a)), "UNKNOWN_MEMBER");
    ck_assert_str_eq(said(fellow_beat(&s, &a)), "UNKNOWN_MEMBER");
    ck_assert_str_eq(said(fellow_beat(&s, &b)), "REBALANCE_IN_PROGRESS");
    again = fellow_join(&s, &b, "g");
    ck_assert_str_eq(said(again), "generation 3 range: b leads b");
    fellow_hear(&b, again);
    ck_assert_str_eq(said(fellow_sync(&s, &b)), "[b@3]");
    ck_assert_str_eq(said(fellow_leave(&s, &b)), "OK");
    ck_assert_str_eq(scene_describe(&s, "g"), "empty range");
}
END_TEST

/* Who is silent for its session is out; who lives but does not join again is out when its
 * rebalance time is over. */
START_TEST(the_slow_and_the_silent_are_out)
{
    struct fellow a = {.name = "a"}, b = {.name = "b"}, *alive[] = {&a, &b};
    struct call *again;

    settle(&a, &b);
    again = fellow_join(&s, &a, "g"); /* a leader may always ask for a new generation */
    pass_ms(57000, alive, 2);
    ck_assert_str_eq(said(again), "(waits)");
    pass_ms(3000, alive, 2);
    ck_assert_str_eq(fellow_hear(&a, again), "generation 2 range: a leads a");
    ck_assert_str_eq(said(fellow_beat(&s, &b)), "UNKNOWN_MEMBER");
    ck_assert_str_eq(said(fellow_sync(&s, &a)), "[a@2]");
    scene_pass_ms(&s, 9000);
    ck_assert_str_eq(said(fellow_beat(&s, &a)), "OK");
    scene_pass_ms(&s, 10000);
    ck_assert_str_eq(said(fellow_beat(&s, &a)), "UNKNOWN_MEMBER");
    ck_assert_str_eq(scene_describe(&s, "g"), "empty range");
}
END_TEST

/* The leader lives but never decides: it is out, and the others begin anew. */
START_TEST(leader_that_does_not_decide_is_out)
{
    struct fellow a = {.name = "a"}, b = {.name = "b"}, *alive[] = {&a};
    struct call *ja = fellow_join(&s, &a, "g"), *jb = fellow_join(&s, &b, "g"), *follow;

    scene_pass_ms(&s, 3000);
    fellow_hear(&a, ja);
    fellow_hear(&b, jb);
    follow = fellow_sync(&s, &b);
    pass_ms(59000, alive, 1);
    ck_assert_str_eq(said(follow), "(waits)"); /* which is a sign of life, too */
    pass_ms(1000, alive, 1);
    ck_assert_str_eq(said(follow), "REBALANCE_IN_PROGRESS");
    ck_assert_str_eq(said(fellow_beat(&s, &a)), "UNKNOWN_MEMBER");
    ck_assert_str_eq(said(fellow_join(&s, &b, "g")), "generation 3 range: b leads b");
}
END_TEST

/* The broker stood still while others were to join again: these have their time all the
 * same, and the generation begins with everybody. */
START_TEST(standstill_puts_off_the_generation)
{
    struct fellow a = {.name = "a"}, b = {.name = "b"};
    struct call *ja, *jb;

    settle(&a, &b);
    ja = fellow_join(&s, &a, "g");
    scene_stand_still_ms(&s, 300000);
    ck_assert_str_eq(said(ja), "(waits)");
    jb = fellow_join(&s, &b, "g");
    ck_assert_str_eq(said(ja), "generation 2 range: a leads a b");
    ck_assert_str_eq(said(jb), "generation 2 range: a leads");
}
END_TEST

/* A member with an instance id is restarted: it goes on where it was, and nobody else
 * notices. Its former self is told that it is over. */
START_TEST(static_member_comes_back_unnoticed)
{
    struct fellow a = {.name = "a", .instance = "one"};
    struct fellow b = {.name = "b", .instance = "two"}, former, again;
    struct call *back;

    settle(&a, &b);
    former = b;
    again = (struct fellow){.name = "b", .instance = "two"};
    back = fellow_join(&s, &again, "g");
    ck_assert_str_eq(said(back), "generation 1 range: one leads");
    fellow_hear(&again, back);
    ck_assert_str_ne(again.id, former.id);
    ck_assert_str_eq(said(fellow_sync(&s, &again)), "[b@1]");
    ck_assert_str_eq(said(fellow_beat(&s, &a)), "OK");
    ck_assert_str_eq(said(fellow_beat(&s, &former)), "FENCED_INSTANCE");
    ck_assert_str_eq(said(fellow_sync(&s, &former)), "FENCED_INSTANCE");
    ck_assert_str_eq(said(fellow_leave(&s, &former)), "FENCED_INSTANCE");
    ck_assert_str_eq(said(fellow_commit(&s, &former, 0, 1)), "UNKNOWN_MEMBER");
    scene_crash(&s);
    ck_assert_str_eq(said(fellow_beat(&s, &again)), "OK");
}
END_TEST

/* So does the leader, which must not decide anew: newer versions are told so, older ones
 * that their former self leads. */
START_TEST(static_leader_comes_back_and_does_not_decide)
{
    struct fellow a = {.name = "a", .instance = "one"}, b = {.name = "b"}, again = a;
    struct call *back;

    settle(&a, &b);
    back = fellow_join(&s, &again, "g");
    ck_assert_str_eq(said(back), "generation 1 range: one leads");
    fellow_hear(&again, back);
    ck_assert(!again.leads);
    ck_assert_str_eq(said(fellow_sync(&s, &again)), "[a@1]");
    again = (struct fellow){.name = "a", .instance = "one", .skips = true};
    back = fellow_join(&s, &again, "g");
    ck_assert_str_eq(said(back), "generation 1 range: one leads on b one");
    fellow_hear(&again, back);
    ck_assert_str_eq(said(fellow_sync(&s, &again)), "[a@1]");
    ck_assert_str_eq(said(fellow_beat(&s, &b)), "OK");
}
END_TEST

/* Who was away and no longer knows what the others agreed on makes all choose again. */
START_TEST(static_member_comes_back_with_other_wishes)
{
    struct fellow a = {.name = "a", .instance = "one", .knows = "range sticky"};
    struct fellow b = {.name = "b", .instance = "two", .knows = "range sticky"};
    struct fellow again = {.name = "b", .instance = "two", .knows = "sticky"};
    struct call *back, *ja;

    settle(&a, &b);
    back = fellow_join(&s, &again, "g");
    ck_assert_str_eq(said(back), "(waits)");
    ck_assert_str_eq(said(fellow_beat(&s, &a)), "REBALANCE_IN_PROGRESS");
    ja = fellow_join(&s, &a, "g");
    ck_assert_str_eq(said(ja), "generation 3 sticky: one leads one two");
}
END_TEST

/* The protocol is the one that all know and most prefer; who knows none of these, or is
 * of another type, does not come in. */
START_TEST(members_need_something_in_common)
{
    struct fellow a = {.name = "a", .knows = "new old"},
                  b = {.name = "b", .knows = "old"};
    struct fellow c = {.name = "c", .knows = "new"}, d = {.name = "d", .type = "other"};
    struct call *first = fellow_join(&s, &a, "g");

    ck_assert_str_eq(said(fellow_join(&s, &d, "g")), "INCONSISTENT_GROUP_PROTOCOL");
    fellow_join(&s, &b, "g");
    ck_assert_str_eq(said(fellow_join(&s, &c, "g")), "INCONSISTENT_GROUP_PROTOCOL");
    scene_pass_ms(&s, 3000);
    ck_assert_str_eq(said(first), "generation 1 old: a leads a b");
    ck_assert_str_eq(said(fellow_join(&s, &c, "g")), "INCONSISTENT_GROUP_PROTOCOL");
}
END_TEST

/* The group's members are of one kind, that of the first; an empty one may change. */
START_TEST(kinds_do_not_mix)
{
    struct fellow a = {.name = "a"}, b = {.name = "b"};
    struct worker w = {.name = "w"};
    struct call *call;

    call = fellow_join(&s, &a, "g");
    ck_assert_str_eq(scene_join(&s, &w, "g", "orders"), "INCONSISTENT_GROUP_PROTOCOL");
    scene_pass_ms(&s, 3000);
    fellow_hear(&a, call);
    ck_assert_str_eq(scene_join(&s, &w, "g", "orders"), "INCONSISTENT_GROUP_PROTOCOL");
    fellow_leave(&s, &a);
    scene_durable(&s);
    w = (struct worker){.name = "w"};
    ck_assert_str_eq(scene_join(&s, &w, "g", "orders"), "orders 0 1 2 3");
    ck_assert_int_gt(w.epoch, a.generation);
    ck_assert_str_eq(said(fellow_join(&s, &b, "g")), "INCONSISTENT_GROUP_PROTOCOL");
    scene_leave(&s, &w);
    call = fellow_join(&s, &b, "g");
    scene_pass_ms(&s, 3000);
    ck_assert_str_eq(fellow_hear(&b, call), "generation 6 range: b leads b");
}
END_TEST

START_TEST(join_behind_the_last_classic_leave_ends_the_rebalance)
{
    struct fellow a = {.name = "a"}, b = {.name = "b"};
    struct worker w = {.name = "w"};
    struct call *join;

    settle(&a, &b);
    said(fellow_leave(&s, &a));
    fellow_leave(&s, &b);
    join = scene_send_join(&s, &w, "g", "orders");
    ck_assert_str_eq(said(join), "orders 0 1 2 3");
    scene_hear(&w, join);
    for (int seconds = 0; seconds < 400; seconds++) {
        ck_assert_str_eq(scene_beat(&s, &w), "orders 0 1 2 3");
        scene_pass_ms(&s, 1000);
    }
}
END_TEST

/* Another broker leads while members are joining: they go there, and join again. */
static void fail_over(void)
{
    int32_t epoch = coordinator_epoch(s.c);

    coordinator_resign(s.c, s.now);
    scene_durable(&s);
    coordinator_lead(s.c, epoch + 1, s.now);
    coordinator_ready(s.c, s.now);
    scene_durable(&s);
}

START_TEST(failover_while_joining)
{
    struct fellow a = {.name = "a"}, b = {.name = "b"}, c = {.name = "c"};
    struct call *ja, *jb, *jc;

    settle(&a, &b);
    jc = fellow_join(&s, &c, "g");
    ja = fellow_join(&s, &a, "g");
    fail_over();
    ck_assert_str_eq(said(jc), "NOT_COORDINATOR");
    ck_assert_str_eq(said(ja), "NOT_COORDINATOR");
    ck_assert_str_eq(said(fellow_beat(&s, &b)), "OK"); /* nothing has changed for it */
    jc = fellow_join(&s, &c, "g");
    ck_assert_str_eq(said(jc), "UNKNOWN_MEMBER"); /* its id was never more than said */
    c.id[0] = '\0';
    jc = fellow_join(&s, &c, "g");
    ja = fellow_join(&s, &a, "g");
    jb = fellow_join(&s, &b, "g");
    ck_assert_str_eq(said(ja), "generation 2 range: a leads a b c");
    ck_assert_str_eq(said(jb), "generation 2 range: a leads");
    ck_assert_str_eq(said(jc), "generation 2 range: a leads");
}
END_TEST

/* Everybody has been told of the generation, so it goes on elsewhere. */
START_TEST(failover_while_syncing)
{
    struct fellow a = {.name = "a"}, b = {.name = "b"};
    struct call *ja = fellow_join(&s, &a, "g"), *jb = fellow_join(&s, &b, "g"), *follow;

    scene_pass_ms(&s, 3000);
    fellow_hear(&a, ja);
    fellow_hear(&b, jb);
    follow = fellow_sync(&s, &b);
    fail_over();
    ck_assert_str_eq(said(follow), "NOT_COORDINATOR");
    follow = fellow_sync(&s, &b);
    ck_assert_str_eq(said(fellow_sync(&s, &a)), "[a@1]");
    ck_assert_str_eq(said(follow), "[b@1]");
}
END_TEST

/* One is away, with ten minutes to come back, while the others are told of a generation
 * and another broker takes over: nobody expects that it asks for its share. */
START_TEST(failover_while_an_instance_is_away)
{
    struct fellow a = {.name = "a"}, *alive[] = {&a};
    struct fellow b = {.name = "b", .instance = "two", .session_ms = 600000}, again = b;
    struct call *ja;

    settle(&a, &b);
    ja = fellow_join(&s, &a, "g"); /* its leader wants a new generation */
    pass_ms(60000, alive, 1);
    ck_assert_str_eq(fellow_hear(&a, ja), "generation 2 range: a leads a two");
    scene_crash(&s);
    ck_assert_str_eq(said(fellow_sync(&s, &a)), "[a@2]");
    pass_ms(120000, alive, 1);
    ck_assert_str_eq(said(fellow_beat(&s, &a)), "OK");
    ck_assert_str_eq(said(fellow_join(&s, &again, "g")), "generation 2 range: a leads");
}
END_TEST

/* A stable group does not notice, whether its leader's broker resigns or dies; everybody
 * has its whole session again. */
START_TEST(failover_while_stable)
{
    struct fellow a = {.name = "a"}, b = {.name = "b"};

    settle(&a, &b);
    scene_pass_ms(&s, 9000);
    scene_crash(&s);
    scene_pass_ms(&s, 9000);
    ck_assert_str_eq(said(fellow_beat(&s, &a)), "OK");
    ck_assert_str_eq(said(fellow_beat(&s, &b)), "OK");
    ck_assert_str_eq(said(fellow_sync(&s, &b)), "[b@1]");
    ck_assert_str_eq(said(fellow_join(&s, &b, "g")), "generation 1 range: a leads");
    fail_over();
    ck_assert_str_eq(said(fellow_commit(&s, &b, 1, 5)), "OK");
    ck_assert_str_eq(said(fellow_beat(&s, &a)), "OK");
}
END_TEST

/* One has left, the others have not heard: the next leader asks them to join again. */
START_TEST(failover_after_somebody_left)
{
    struct fellow a = {.name = "a"}, b = {.name = "b"}, *alive[] = {&b};

    settle(&a, &b);
    ck_assert_str_eq(said(fellow_leave(&s, &a)), "OK");
    scene_crash(&s);
    ck_assert_str_eq(said(fellow_beat(&s, &a)), "UNKNOWN_MEMBER");
    ck_assert_str_eq(said(fellow_beat(&s, &b)), "REBALANCE_IN_PROGRESS");
    pass_ms(60000, alive, 1);
    ck_assert_str_eq(said(fellow_beat(&s, &b)), "UNKNOWN_MEMBER"); /* and it did not */
}
END_TEST

/* What was not durable was told to nobody: the same generation begins again. */
START_TEST(crash_before_the_generation_is_durable)
{
    struct fellow a = {.name = "a"}, again = {.name = "a"};
    struct call *join = fellow_join(&s, &a, "g");

    s.now.mono_ms += 3000;
    coordinator_tick(s.c, s.now);
    ck_assert(!join->answered);
    scene_crash(&s);
    join = fellow_join(&s, &again, "g");
    scene_pass_ms(&s, 3000);
    ck_assert_str_eq(said(join), "generation 1 range: a leads a");
}
END_TEST

/* A newcomer of an old version has no id to come back under: if its connection breaks,
 * what it left behind goes when nobody speaks for it. */
START_TEST(ghost_of_an_old_version_goes)
{
    struct fellow a = {.name = "a", .old = true}, ghost = {.name = "ghost", .old = true};
    struct fellow *alive[] = {&a};
    struct call *ja;

    fellow_join(&s, &ghost, "g");
    ja = fellow_join(&s, &a, "g");
    scene_pass_ms(&s, 3000);
    ck_assert_str_eq(fellow_hear(&a, ja), "generation 1 range: ghost leads");
    pass_ms(9000, alive, 1);
    ck_assert_str_eq(said(fellow_beat(&s, &a)), "OK");
    pass_ms(3000, alive, 1);
    ck_assert_str_eq(said(fellow_beat(&s, &a)), "REBALANCE_IN_PROGRESS");
    ck_assert_str_eq(said(fellow_join(&s, &a, "g")), "generation 3 range: a leads a");
}
END_TEST

/* The same request comes again over another connection: the new one is answered. */
START_TEST(join_may_be_repeated)
{
    struct fellow a = {.name = "a"};
    struct call *lost = fellow_join(&s, &a, "g"), *again = fellow_join(&s, &a, "g");

    ck_assert_str_eq(said(lost), "REBALANCE_IN_PROGRESS");
    scene_pass_ms(&s, 3000);
    ck_assert_str_eq(said(again), "generation 1 range: a leads a");
}
END_TEST

/* Who joins again with nothing new is told the generation as it is, unless it leads. */
START_TEST(unchanged_member_does_not_disturb)
{
    struct fellow a = {.name = "a"}, b = {.name = "b"};

    settle(&a, &b);
    ck_assert_str_eq(said(fellow_join(&s, &b, "g")), "generation 1 range: a leads");
    ck_assert_str_eq(said(fellow_beat(&s, &a)), "OK");
    b.wants = "more";
    ck_assert_str_eq(said(fellow_join(&s, &b, "g")), "(waits)");
    ck_assert_str_eq(said(fellow_beat(&s, &a)), "REBALANCE_IN_PROGRESS");
}
END_TEST

#define BYTES(text) ((struct bytes){(const uint8_t *)(text), sizeof(text) - 1})

static const char *forget(const char *topic)
{
    Leat__OffsetDeleteRequest q = LEAT__OFFSET_DELETE_REQUEST__INIT;
    Leat__TopicPartitions t = LEAT__TOPIC_PARTITIONS__INIT, *list = &t;
    int32_t partition = 1;

    q.group = (char *)"g";
    q.topics = &list;
    q.n_topics = 1;
    t.topic = (char *)topic;
    t.partitions = &partition;
    t.n_partitions = 1;
    return said(scene_send(&s, RPC_OFFSET_DELETE, &q));
}

/* What Kafka's consumers tell each other is shown to people, as far as it exists; and a
 * topic that they subscribe to keeps its offsets. */
START_TEST(consumers_are_understood)
{
    struct fellow a = {.name = "a",
                       .type = "consumer",
                       .says = BYTES("\0\0\0\0\0\1\0\6orders\0\0\0\0"),
                       .gives = BYTES("\0\0\0\0\0\2\0\6orders\0\0\0\3\0\0\0\1\0\0\0\3"
                                      "\0\0\0\11\0\4lost\0\0\0\1\0\0\0\0\0\0\0\0")};
    struct call *join;

    scene_topic(&s, "other", 2);
    scene_commit(&s, NULL, "g", "orders", 1, 5);
    scene_commit(&s, NULL, "g", "other", 1, 6);
    join = fellow_join(&s, &a, "g");
    ck_assert_str_eq(forget("orders"), "GROUP_SUBSCRIBED");
    scene_pass_ms(&s, 3000);
    fellow_hear(&a, join);
    said(fellow_sync(&s, &a));
    ck_assert_str_eq(scene_describe(&s, "g"),
                     "stable range: a [orders 1 3] -> [orders 1 3]");
    ck_assert_str_eq(forget("orders"), "GROUP_SUBSCRIBED");
    ck_assert_str_eq(forget("other"), "OK");
    ck_assert_str_eq(forget("nothing"), "UNKNOWN_TOPIC_OR_PARTITION");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/1=5");
    fellow_leave(&s, &a);
    ck_assert_str_eq(forget("orders"), "OK");
    ck_assert_str_eq(scene_committed(&s, "g"), "");
}
END_TEST

/* Nobody can tell what others subscribe to. */
START_TEST(offsets_of_opaque_members_stay)
{
    struct fellow a = {.name = "a"}, b = {.name = "b"};

    ck_assert_str_eq(forget("orders"), "GROUP_NOT_FOUND");
    scene_commit(&s, NULL, "g", "orders", 1, 5);
    fellow_join(&s, &a, "g");
    ck_assert_str_eq(forget("orders"), "NON_EMPTY_GROUP");
    settle(&a, &b);
    ck_assert_str_eq(said(fellow_commit(&s, &a, 1, 7)), "OK");
    ck_assert_str_eq(scene_commit(&s, NULL, "g", "orders", 1, 9), "NON_EMPTY_GROUP");
    ck_assert_str_eq(forget("orders"), "NON_EMPTY_GROUP");
    ck_assert_str_eq(scene_delete(&s, "g"), "NON_EMPTY_GROUP");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/1=7");
}
END_TEST

/* A member calls itself a consumer, but its list of topics makes no sense: whatever is
 * committed may be what it reads, and stays however old it gets. */
START_TEST(offsets_of_garbled_consumers_stay)
{
    struct fellow a = {.name = "a", .type = "consumer", .says = BYTES("topic=orders")};
    struct call *join;
    char why[160];

    ck_assert(!config_set(&s.config, bytes_of("offsets.retention.ms"), "1m",
                          CONFIG_FROM_FLAG, why));
    s.image.level = LEVEL_NEWEST;
    scene_commit(&s, NULL, "g", "orders", 1, 5);
    join = fellow_join(&s, &a, "g");
    scene_pass_ms(&s, 3000);
    fellow_hear(&a, join);
    said(fellow_sync(&s, &a));
    for (int i = 0; i < 40; i++) {
        scene_pass_ms(&s, 5000);
        ck_assert_str_eq(said(fellow_beat(&s, &a)), "OK");
    }
    ck_assert_str_eq(forget("orders"), "NON_EMPTY_GROUP");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/1=5");
}
END_TEST

static const char *reset(void)
{
    Leat__GroupResetRequest q = LEAT__GROUP_RESET_REQUEST__INIT;

    q.group = (char *)"g";
    q.target = LEAT__GROUP_RESET_REQUEST__TARGET__LATEST;
    return said(scene_send(&s, RPC_GROUP_RESET, &q));
}

/* A group without members has somebody who waits to join, or is about to: nobody takes
 * its offsets away now, or sets them. */
START_TEST(who_is_on_the_way_in_counts)
{
    struct fellow a = {.name = "a"};
    struct call *join;

    ck_assert_str_eq(scene_commit(&s, NULL, "g", "orders", 1, 5), "OK");
    join = fellow_join(&s, &a, "g");
    ck_assert_str_eq(scene_describe(&s, "g"), "joining ");
    ck_assert_str_eq(scene_delete(&s, "g"), "NON_EMPTY_GROUP");
    ck_assert_str_eq(reset(), "NON_EMPTY_GROUP");
    ck_assert_str_eq(scene_commit(&s, NULL, "g", "orders", 1, 100), "NON_EMPTY_GROUP");
    scene_pass_ms(&s, 3000);
    ck_assert_str_eq(fellow_hear(&a, join), "generation 1 range: a leads a");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/1=5");
    fellow_leave(&s, &a);
    ck_assert_str_eq(scene_delete(&s, "g"), "OK");
}
END_TEST

/* Its time is over while somebody waits for others to come: it stays. */
START_TEST(group_does_not_expire_under_who_comes)
{
    int64_t kept_ms = config_number(&s.config, CONFIG_OFFSETS_RETENTION);
    struct fellow a = {.name = "a"};
    struct call *join;

    scene_commit(&s, NULL, "g", "orders", 1, 5);
    scene_pass_ms(&s, kept_ms + 8000); /* every ten seconds it looks who is to go */
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/1=5");
    join = fellow_join(&s, &a, "g");
    scene_pass_ms(&s, 3000);
    ck_assert_str_eq(fellow_hear(&a, join), "generation 1 range: a leads a");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/1=5");
}
END_TEST

static const char *knock(Leat__ClassicJoinRequest *q)
{
    return said(scene_send(&s, RPC_CLASSIC_JOIN, q));
}

/* What comes from outside is looked at once, at the door. */
START_TEST(bad_joins_are_refused_at_the_door)
{
    Leat__ClassicJoinRequest q = LEAT__CLASSIC_JOIN_REQUEST__INIT;
    Leat__ClassicProtocol p = LEAT__CLASSIC_PROTOCOL__INIT, *list[PROTOCOLS_MAX + 1];

    for (size_t i = 0; i <= PROTOCOLS_MAX; i++)
        list[i] = &p;
    ck_assert_str_eq(knock(&q), "INVALID_GROUP");
    q.group = (char *)"two\nlines";
    ck_assert_str_eq(knock(&q), "INVALID_GROUP");
    q.group = (char *)"team/app: \xc3\xa9";
    ck_assert_str_eq(knock(&q), "INVALID_SESSION_TIMEOUT");
    q.session_timeout_ms = 10000;
    ck_assert_str_eq(knock(&q), "INCONSISTENT_GROUP_PROTOCOL");
    q.protocol_type = (char *)"test";
    ck_assert_str_eq(knock(&q), "INCONSISTENT_GROUP_PROTOCOL");
    q.protocols = list;
    q.n_protocols = PROTOCOLS_MAX + 1;
    ck_assert_str_eq(knock(&q), "INVALID_REQUEST");
    q.n_protocols = 1;
    q.rebalance_timeout_ms = -1;
    ck_assert_str_eq(knock(&q), "INVALID_REQUEST");
    q.rebalance_timeout_ms = 1000;
    q.member_id = (char *)"somebody";
    ck_assert_str_eq(knock(&q), "UNKNOWN_MEMBER");
    q.member_id = (char *)"";
    ck_assert_str_eq(knock(&q), "(waits)");
}
END_TEST

/* Members, newcomers that were told their id, and what all of them say are bounded. */
START_TEST(classic_groups_are_bounded)
{
    struct fellow a = {.name = "a"}, b = {.name = "b"}, big = {.name = "big"};
    static uint8_t much[LIMITS_CLASSIC_GROUP_BYTES / 2];
    struct call *ja;

    s.config.values[CONFIG_GROUP_SIZE_MAX].number = 1;
    ja = fellow_join(&s, &a, "g");
    ck_assert_str_eq(said(fellow_join(&s, &b, "g")), "GROUP_FULL");
    scene_pass_ms(&s, 3000);
    ck_assert_str_eq(fellow_hear(&a, ja), "generation 1 range: a leads a");
    ck_assert_str_eq(said(fellow_join(&s, &b, "g")), "GROUP_FULL");
    s.config.values[CONFIG_GROUP_SIZE_MAX].number = 10;
    s.image.level = LEVEL_NEWEST;
    a.says = big.says = (struct bytes){much, sizeof much};
    ck_assert_str_eq(said(fellow_join(&s, &big, "g")), "(waits)");
    ck_assert_str_eq(said(fellow_join(&s, &a, "g")), "GROUP_FULL");
    s.config.values[CONFIG_GROUPS_MAX].number = 1;
    ck_assert_str_eq(said(fellow_join(&s, &b, "h")), "TOO_MANY");
}
END_TEST

/* Those who wait are told when the broker stops. */
START_TEST(stop_answers_who_waits)
{
    struct fellow a = {.name = "a"}, b = {.name = "b"}, c = {.name = "c"};
    struct call *ja = fellow_join(&s, &a, "g"), *jb = fellow_join(&s, &b, "g");
    struct call *join, *sync;

    scene_pass_ms(&s, 3000);
    fellow_hear(&a, ja);
    fellow_hear(&b, jb);
    sync = fellow_sync(&s, &b);
    join = fellow_join(&s, &c, "h");
    ck_assert(!sync->answered && !join->answered);
    coordinator_stop(s.c);
    ck_assert_str_eq(sync->text, "SHUTTING_DOWN");
    ck_assert_str_eq(join->text, "SHUTTING_DOWN");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, two_agree);
    tcase_add_test(tc, newcomer_makes_everybody_join_again);
    tcase_add_test(tc, another_leads_when_the_leader_leaves);
    tcase_add_test(tc, the_slow_and_the_silent_are_out);
    tcase_add_test(tc, leader_that_does_not_decide_is_out);
    tcase_add_test(tc, standstill_puts_off_the_generation);
    tcase_add_test(tc, static_member_comes_back_unnoticed);
    tcase_add_test(tc, static_leader_comes_back_and_does_not_decide);
    tcase_add_test(tc, static_member_comes_back_with_other_wishes);
    tcase_add_test(tc, members_need_something_in_common);
    tcase_add_test(tc, kinds_do_not_mix);
    tcase_add_test(tc, join_behind_the_last_classic_leave_ends_the_rebalance);
    tcase_add_test(tc, failover_while_joining);
    tcase_add_test(tc, failover_while_syncing);
    tcase_add_test(tc, failover_while_an_instance_is_away);
    tcase_add_test(tc, failover_while_stable);
    tcase_add_test(tc, failover_after_somebody_left);
    tcase_add_test(tc, crash_before_the_generation_is_durable);
    tcase_add_test(tc, ghost_of_an_old_version_goes);
    tcase_add_test(tc, join_may_be_repeated);
    tcase_add_test(tc, unchanged_member_does_not_disturb);
    tcase_add_test(tc, consumers_are_understood);
    tcase_add_test(tc, offsets_of_opaque_members_stay);
    tcase_add_test(tc, offsets_of_garbled_consumers_stay);
    tcase_add_test(tc, who_is_on_the_way_in_counts);
    tcase_add_test(tc, group_does_not_expire_under_who_comes);
    tcase_add_test(tc, bad_joins_are_refused_at_the_door);
    tcase_add_test(tc, classic_groups_are_bounded);
    tcase_add_test(tc, stop_answers_who_waits);
}
