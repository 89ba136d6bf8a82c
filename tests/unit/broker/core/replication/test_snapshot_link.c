/* SPDX-License-Identifier: Apache-2.0
 *
 * The transfer of a snapshot to a follower whose state machine the test plays. */
#include "broker/core/replication/snapshot_link.h"
#include "storage/machine/machine.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/records/shard_scene.h"

static struct partition *p;
static struct machine_script {
    struct machine_install *install;
    bool begins, ends; /* what machine_forget says */
    unsigned forget_calls;
} script;

void __wrap_machine_install(struct machine *m, struct machine_install *i);
bool __wrap_machine_forget(struct machine *m, bool *begun);
struct log *__wrap_machine_log(const struct machine *m);
int64_t __wrap_machine_applied(const struct machine *m);

void __wrap_machine_install(struct machine *m, struct machine_install *i)
{
    script.install = i;
}

bool __wrap_machine_forget(struct machine *m, bool *begun)
{
    ck_assert_ptr_eq(m, p->machine);
    script.forget_calls++;
    *begun = script.begins;
    return script.ends;
}

struct log *__wrap_machine_log(const struct machine *m)
{
    return p->log;
}

int64_t __wrap_machine_applied(const struct machine *m)
{
    return 0;
}

static void setup(void)
{
    scene_open(2);
    script = (struct machine_script){0};
    p = scene.records[1].local;
    p->machine = (void *)&script;
    scene.held = -1;
}

static void teardown(void)
{
    scene_close();
    snapshot_links_free(&scene.node);
}

/* Of a snapshot of four bytes. */
static void answer_piece(int64_t offset, const char *piece)
{
    Leat__FetchSnapshotResponse a = LEAT__FETCH_SNAPSHOT_RESPONSE__INIT;

    a.offset = offset;
    a.size = 4;
    scene_answer(&a.base, bytes_of(piece));
}

static bool link_is_busy(void)
{
    return snapshot_link_is_busy(&scene.node, p);
}

START_TEST(pieces_are_joined_and_installed)
{
    snapshot_link_start(&scene.node, p, 2);
    answer_piece(9, "ab");
    snapshot_link_start(&scene.node, p, 3); /* both are ignored during a transfer */
    snapshot_link_forget(&scene.node, p);
    ck_assert(scene.call_count == 1 && script.forget_calls == 0);
    ck_assert_str_eq(scene_text(scene_request(0)),
                     "topic_id=<16> partition=1 offset=9 position=2 max_bytes=262144");
    answer_piece(9, "cd");
    ck_assert_mem_eq(script.install->data.data, "abcd", 4);
    ck_assert(link_is_busy());
    script.install->done(script.install, _i ? STATUS_CORRUPT : STATUS_OK);
    ck_assert_str_eq(scene.event, _i ? "snapshot_refused" : "");
    ck_assert_int_eq(scene.held, _i ? -1 : 0);
    snapshot_link_start(&scene.node, p, 2);
    ck_assert_str_eq(scene_text(scene_request(0)),
                     "topic_id=<16> partition=1 max_bytes=262144");
}
END_TEST

START_TEST(a_piece_that_does_not_fit_ends_the_transfer)
{
    static const struct {
        int64_t offset;
        const char *piece;
    } answers[] = {{0, "abcd"}, {9, ""}, {9, "cde"}, {10, "cd"}};

    snapshot_link_start(&scene.node, p, 2);
    if (_i > 0)
        answer_piece(9, "ab");
    answer_piece(answers[_i].offset, answers[_i].piece);
    ck_assert(!link_is_busy() && script.install == NULL);
}
END_TEST

START_TEST(only_a_running_follower_installs_a_snapshot)
{
    snapshot_link_start(&scene.node, p, 2);
    scene.node.stopping = _i == 0;
    if (_i == 1)
        scene_elect(1);
    if (_i == 2)
        scene_hide_topic();
    answer_piece(9, "abcd");
    snapshot_link_start(&scene.node, p, _i == 0 ? 2 : 4); /* broker 4 is unknown */
    ck_assert(!link_is_busy() && script.install == NULL);
}
END_TEST

START_TEST(a_new_leader_keeps_its_state_unless_the_deletion_has_begun)
{
    for (unsigned round = 0; round < 2; round++) {
        script = (struct machine_script){.begins = round == 0};
        scene.held = -1;
        scene_elect(2);
        snapshot_link_forget(&scene.node, p);
        ck_assert_int_eq(scene.held, round == 0 ? 0 : -1);
        scene.node.stopping = true;
        snapshot_links_turn(&scene.node);
        scene.node.stopping = false;
        ck_assert(link_is_busy() && script.forget_calls == 1);
        scene_elect(1);
        script = (struct machine_script){.ends = true};
        snapshot_links_turn(&scene.node);
        ck_assert_uint_eq(script.forget_calls, round == 0);
        ck_assert(!link_is_busy());
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_loop_test(tc, pieces_are_joined_and_installed, 0, 2);
    tcase_add_loop_test(tc, a_piece_that_does_not_fit_ends_the_transfer, 0, 4);
    tcase_add_loop_test(tc, only_a_running_follower_installs_a_snapshot, 0, 3);
    tcase_add_test(tc, a_new_leader_keeps_its_state_unless_the_deletion_has_begun);
}
