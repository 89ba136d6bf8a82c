/* SPDX-License-Identifier: Apache-2.0
 *
 * A member that speaks Kafka's classic protocol. An eager one lets go of everything
 * before it joins again. A cooperative one says what it still owns, and a leader gives
 * that to nobody else. When the world comes to rest these members leave, and come back
 * with another protocol. */
#include "tests/sim/member_inner.h"

#include "broker/core/group/state/consumer_protocol.h"
#include "proto/base/check.h"

#include <stdio.h>
#include <string.h>

enum { LIST_BYTES = 1024, MEMBERS_MAX = 64, NOBODY = -1 };

/* ---- subscriptions and assignments ---- */

static void classic_write_name(struct writer *w, int topic)
{
    char name[8];

    topic_name(topic, name);
    write_u16(w, (uint16_t)strlen(name));
    write_text(w, name);
}

static void classic_write_partitions(struct writer *w, const struct partition_flags *set)
{
    write_u32(w, TOPICS_MAX);
    for (int t = 0; t < TOPICS_MAX; t++) {
        uint32_t count = 0;

        for (int32_t i = 0; i < PARTITIONS_MAX; i++)
            count += set->has[t][i];
        classic_write_name(w, t);
        write_u32(w, count);
        for (int32_t i = 0; i < PARTITIONS_MAX; i++)
            if (set->has[t][i])
                write_i32(w, i);
    }
}

static struct partition_flags classic_read_partitions(struct consumer_list list)
{
    struct partition_flags set = {0};
    struct consumer_topic t;

    while (consumer_next(&list, &t))
        for (size_t at = 0; at < t.partitions.len; at += sizeof(int32_t))
            set.has[t.name.data[1] - '0'][load_u32(t.partitions.data + at)] = true;
    return set;
}

static bool classic_subscribes(const Leat__ClassicMember *member, int topic)
{
    struct consumer_list list = consumer_subscription(
        (struct bytes){member->metadata.data, member->metadata.len});
    struct consumer_topic t;

    while (consumer_next(&list, &t))
        if (t.name.data[1] - '0' == topic)
            return true;
    return false;
}

/* Round robin; a partition that another member owns waits for the next generation. */
static int classic_choose_owner(const Leat__ClassicJoinResponse *a, int topic,
                                int32_t partition)
{
    int subscribers[MEMBERS_MAX], count = 0, chosen;

    for (size_t i = 0; i < a->n_members; i++)
        if (classic_subscribes(a->members[i], topic))
            subscribers[count++] = (int)i;
    if (count == 0)
        return NOBODY;
    chosen = subscribers[partition % count];
    for (size_t i = 0; i < a->n_members; i++) {
        const ProtobufCBinaryData *data = &a->members[i]->metadata;

        if ((int)i != chosen &&
            classic_read_partitions(consumer_owned((struct bytes){data->data, data->len}))
                .has[topic][partition])
            return NOBODY;
    }
    return chosen;
}

/* ---- requests ---- */

static bool classic_is_out(struct member *m, enum status st)
{
    if (st != STATUS_UNKNOWN_MEMBER && st != STATUS_ILLEGAL_GENERATION &&
        st != STATUS_FENCED_INSTANCE)
        return false;
    member_lose_place(m, st);
    return true;
}

static bool portion_is_revoked(const struct portion *p)
{
    return !p->told;
}

static void classic_on_synced(struct ask *a)
{
    struct member *m = container_of(a, struct member, voice);
    const Leat__ClassicSyncResponse *r;
    struct partition_flags told;
    struct arena arena;

    if (classic_is_out(m, a->status))
        return;
    if (a->status) {
        member_stumble(m, a->status);
        return;
    }
    r = answer_unpack(a, &arena);
    told = classic_read_partitions(
        consumer_assignment((struct bytes){r->assignment.data, r->assignment.len}));
    arena_release(&arena);
    crew_heard_generation(m->crew, m->epoch);
    member_take_assignment(m, m->epoch, m->session_ms / 5, &told);
    m->must_rejoin = member_any(m, portion_is_revoked);
}

static void classic_sync(struct member *m, const Leat__ClassicJoinResponse *a)
{
    static uint8_t data[MEMBERS_MAX][LIST_BYTES];
    Leat__ClassicSyncRequest q = LEAT__CLASSIC_SYNC_REQUEST__INIT;
    Leat__ClassicShare shares[MEMBERS_MAX], *list[MEMBERS_MAX];
    struct partition_flags given[MEMBERS_MAX] = {0};

    CHECK(a->n_members <= MEMBERS_MAX);
    for (int t = 0; t < TOPICS_MAX; t++)
        for (int32_t i = 0; m->client.topics[t].known && i < m->client.topics[t].count;
             i++) {
            const int owner = classic_choose_owner(a, t, i);

            if (owner != NOBODY)
                given[owner].has[t][i] = true;
        }
    for (; q.n_shares < a->n_members; q.n_shares++) {
        struct writer w = writer_fixed(data[q.n_shares], LIST_BYTES);
        Leat__ClassicShare *share = list[q.n_shares] = &shares[q.n_shares];

        write_i16(&w, 0);
        classic_write_partitions(&w, &given[q.n_shares]);
        write_i32(&w, -1);
        leat__classic_share__init(share);
        share->member_id = a->members[q.n_shares]->member_id;
        share->assignment = (ProtobufCBinaryData){w.len, w.data};
    }
    q.shares = list;
    if (m->client.speaks_kafka)
        q.protocol = a->protocol;
    q.group = CREW;
    q.member_id = m->id;
    q.instance_id = m->instance;
    q.generation = m->epoch;
    member_ask(m, &m->voice, RPC_CLASSIC_SYNC, m->coordinator, &q.base,
               classic_on_synced);
}

/* An earlier join of its own, arriving late, may have said that it owns less. The classic
 * protocol cannot tell; so what others have by now counts as lost. */
static void classic_drop_contested(struct member *m)
{
    struct portion *p;

    for (int i = 0; (p = member_next_held(m, &i)) != NULL;)
        if (p->hold.contested)
            member_let_go(m, p);
}

static void classic_on_joined(struct ask *a)
{
    struct member *m = container_of(a, struct member, voice);
    const Leat__ClassicJoinResponse *r;
    struct arena arena;

    if (classic_is_out(m, a->status))
        return;
    if (a->status) {
        member_stumble(m, a->status);
        return;
    }
    r = answer_unpack(a, &arena);
    snprintf(m->id, sizeof m->id, "%s", r->member_id);
    if (r->error) {
        member_speak_in(m, 0);
    } else {
        m->epoch = r->generation;
        classic_drop_contested(m);
        classic_sync(m, r);
    }
    arena_release(&arena);
}

void member_classic_join(struct member *m)
{
    Leat__ClassicJoinRequest q = LEAT__CLASSIC_JOIN_REQUEST__INIT;
    Leat__ClassicProtocol protocol = LEAT__CLASSIC_PROTOCOL__INIT, *list = &protocol;
    uint8_t data[LIST_BYTES];
    struct writer w = writer_fixed(data, sizeof data);
    struct partition_flags owned = {0};
    uint32_t topics = 0;
    struct portion *p;

    for (int i = 0; (p = member_next_held(m, &i)) != NULL;)
        owned.has[p->page.topic][p->page.partition] = true;
    for (int t = 0; t < TOPICS_MAX; t++)
        topics += m->wants[t];
    write_i16(&w, 1);
    write_u32(&w, topics);
    for (int t = 0; t < TOPICS_MAX; t++)
        if (m->wants[t])
            classic_write_name(&w, t);
    write_i32(&w, -1);
    classic_write_partitions(&w, &owned);
    protocol.name = "cooperative-sticky";
    protocol.metadata = (ProtobufCBinaryData){w.len, w.data};
    q.group = CREW;
    q.member_id = m->id;
    q.instance_id = m->instance;
    q.client_id = "m";
    q.protocol_type = CONSUMER_PROTOCOL;
    q.protocols = &list;
    q.n_protocols = 1;
    q.session_timeout_ms = m->session_ms;
    q.rebalance_timeout_ms = m->patience_ms;
    q.named_first = q.may_skip = true;
    m->must_rejoin = true;
    client_refresh(&m->client); /* it may become the leader */
    member_ask(m, &m->voice, RPC_CLASSIC_JOIN, m->coordinator, &q.base,
               classic_on_joined);
}

static void classic_on_heartbeat(struct ask *a)
{
    struct member *m = container_of(a, struct member, voice);

    if (classic_is_out(m, a->status))
        return;
    if (a->status && a->status != STATUS_REBALANCE_IN_PROGRESS) {
        member_stumble(m, a->status);
        return;
    }
    member_judge_defiance(m);
    m->must_rejoin |= a->status == STATUS_REBALANCE_IN_PROGRESS;
    if (m->must_rejoin && m->is_eager)
        member_take_assignment(m, m->epoch, 0, &(struct partition_flags){0});
    member_speak_in(m, m->session_ms / (m->must_rejoin ? 20 : 5) * MILLISECOND);
}

void member_classic_speak(struct member *m)
{
    Leat__ClassicHeartbeatRequest q = LEAT__CLASSIC_HEARTBEAT_REQUEST__INIT;

    m->quits |= m->client.town->resting || m->client.town->settled;
    if (m->must_rejoin && !member_any(m, portion_is_revoked)) {
        member_classic_join(m);
        return;
    }
    member_note_defiance(m);
    q.group = CREW;
    q.member_id = m->id;
    q.instance_id = m->instance;
    q.generation = m->epoch;
    member_ask(m, &m->voice, RPC_CLASSIC_HEARTBEAT, m->coordinator, &q.base,
               classic_on_heartbeat);
}

void member_classic_leave(struct member *m, void (*done)(struct ask *a))
{
    Leat__ClassicLeaveRequest q = LEAT__CLASSIC_LEAVE_REQUEST__INIT;
    Leat__ClassicLeaver self = LEAT__CLASSIC_LEAVER__INIT, *list = &self;

    self.member_id = m->id;
    self.instance_id = m->instance;
    q.group = CREW;
    q.members = &list;
    q.n_members = 1;
    member_ask(m, &m->voice, RPC_CLASSIC_LEAVE, m->coordinator, &q.base, done);
}
