/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/broker/core/group/scene_classic.h"

#include "proto/base/check.h"

#include <stdio.h>
#include <string.h>

/* ---- answers as text -------------------------------------------------------------- */

/* Ids begin with the client's name. */
static int name_len(const char *id)
{
    return (int)strcspn(id, "-");
}

static void join_text(char *text, const Leat__ClassicJoinResponse *a)
{
    size_t len;

    if (a->error != STATUS_OK) {
        snprintf(text, SCENE_TEXT, "%s", status_name(a->error));
        return;
    }
    snprintf(text, SCENE_TEXT, "generation %d %s: %.*s leads%s", a->generation,
             a->protocol, name_len(a->leader), a->leader,
             a->skip_assignment ? " on" : "");
    for (size_t i = 0; i < a->n_members; i++) {
        len = strlen(text);
        snprintf(text + len, SCENE_TEXT - len, " %.*s",
                 name_len(a->members[i]->member_id), a->members[i]->member_id);
    }
}

void scene_classic_text(char text[static SCENE_TEXT], uint16_t api, const void *answer)
{
    const Leat__ClassicSyncResponse *sync = answer;
    const Leat__ClassicLeaveResponse *leave = answer;

    if (api == RPC_CLASSIC_JOIN)
        join_text(text, answer);
    else if (api == RPC_CLASSIC_SYNC)
        snprintf(text, SCENE_TEXT, "[%.*s]", (int)sync->assignment.len,
                 (const char *)sync->assignment.data);
    else
        snprintf(text, SCENE_TEXT, "%s", status_name(leave->members[0]->error));
}

/* ---- fellows ---------------------------------------------------------------------- */

static ProtobufCBinaryData data_of(const char *text)
{
    return (ProtobufCBinaryData){strlen(text), (uint8_t *)text};
}

/* "range sticky" */
static size_t list_protocols(const struct fellow *f, char names[static 64],
                             Leat__ClassicProtocol items[static 8],
                             Leat__ClassicProtocol *list[static 8])
{
    size_t n = 0;

    snprintf(names, 64, "%s", f->knows != NULL ? f->knows : "range");
    for (char *at = names; at != NULL && n < 8; n++) {
        leat__classic_protocol__init(&items[n]);
        items[n].name = strsep(&at, " ");
        items[n].metadata = data_of(f->wants != NULL ? f->wants : f->name);
        if (f->says.len > 0)
            items[n].metadata =
                (ProtobufCBinaryData){f->says.len, (uint8_t *)f->says.data};
        list[n] = &items[n];
    }
    return n;
}

struct call *fellow_send_join(struct scene *s, const struct fellow *f)
{
    Leat__ClassicJoinRequest q = LEAT__CLASSIC_JOIN_REQUEST__INIT;
    Leat__ClassicProtocol items[8], *list[8];
    char names[64];

    q.group = (char *)f->group;
    q.member_id = (char *)f->id;
    q.instance_id = (char *)(f->instance != NULL ? f->instance : "");
    q.client_id = (char *)f->name;
    q.protocol_type = (char *)(f->type != NULL ? f->type : "test");
    q.protocols = list;
    q.n_protocols = list_protocols(f, names, items, list);
    q.session_timeout_ms = f->session_ms > 0 ? f->session_ms : 10000;
    q.rebalance_timeout_ms = f->rebalance_ms == 0  ? 60000
                             : f->rebalance_ms < 0 ? 0
                                                   : f->rebalance_ms;
    q.named_first = !f->old;
    q.may_skip = f->skips;
    return scene_send(s, RPC_CLASSIC_JOIN, &q);
}

struct call *fellow_join(struct scene *s, struct fellow *f, const char *group)
{
    const Leat__ClassicJoinResponse *a;
    struct call *call;

    f->group = group;
    call = fellow_send_join(s, f);
    a = (const void *)call->r.answer;
    if (a == NULL || a->error != STATUS_MEMBER_ID_REQUIRED)
        return call;
    snprintf(f->id, sizeof f->id, "%s", a->member_id);
    return fellow_send_join(s, f);
}

const char *fellow_hear(struct fellow *f, const struct call *joined)
{
    const Leat__ClassicJoinResponse *a = (const void *)joined->r.answer;

    if (a == NULL)
        return joined->text;
    snprintf(f->id, sizeof f->id, "%s", a->member_id);
    f->generation = a->generation;
    f->leads = strcmp(a->leader, a->member_id) == 0;
    f->others = a->n_members;
    CHECK(a->n_members <= 16);
    for (size_t i = 0; i < a->n_members; i++) {
        const Leat__ClassicMember *m = a->members[i];

        snprintf(f->known[i].id, sizeof f->known[i].id, "%s", m->member_id);
        snprintf(f->known[i].wants, sizeof f->known[i].wants, "%.*s",
                 (int)m->metadata.len, (const char *)m->metadata.data);
    }
    return joined->text;
}

struct fellow fellow_consumer(const char *name)
{
    static const uint8_t subscription[] = "\0\0\0\0\0\1\0\6orders\377\377\377\377";
    static const uint8_t assignment[] =
        "\0\0\0\0\0\1\0\6orders\0\0\0\1\0\0\0\0\377\377\377\377";

    return (struct fellow){.name = name,
                           .type = "consumer",
                           .says = {subscription, sizeof subscription - 1},
                           .gives = {assignment, sizeof assignment - 1}};
}

void fellow_join_alone(struct scene *s, struct fellow *f, const char *group)
{
    const struct call *call = fellow_join(s, f, group);

    scene_pass_ms(s, 3000);
    fellow_hear(f, call);
    CHECK(f->leads);
}

struct call *scene_send_consumer_join(struct scene *s, const char *group)
{
    Leat__GroupJoinRequest q = LEAT__GROUP_JOIN_REQUEST__INIT;

    q.group = (char *)group;
    q.member_id = "new";
    q.consumer_protocol = true;
    q.topics = (char *[]){"orders"};
    q.n_topics = 1;
    return scene_send(s, RPC_GROUP_JOIN, &q);
}

struct call *fellow_sync(struct scene *s, const struct fellow *f)
{
    Leat__ClassicSyncRequest q = LEAT__CLASSIC_SYNC_REQUEST__INIT;
    Leat__ClassicShare shares[16], *list[16];
    char given[16][96];

    q.group = (char *)f->group;
    q.member_id = (char *)f->id;
    q.instance_id = (char *)(f->instance != NULL ? f->instance : "");
    q.generation = f->generation;
    q.shares = list;
    for (size_t i = 0; f->leads && i < f->others; i++) {
        snprintf(given[i], sizeof given[i], "%s@%d", f->known[i].wants, f->generation);
        leat__classic_share__init(&shares[i]);
        shares[i].member_id = (char *)f->known[i].id;
        shares[i].assignment = data_of(given[i]);
        if (f->gives.len > 0)
            shares[i].assignment =
                (ProtobufCBinaryData){f->gives.len, (uint8_t *)f->gives.data};
        list[q.n_shares++] = &shares[i];
    }
    return scene_send(s, RPC_CLASSIC_SYNC, &q);
}

struct call *fellow_beat(struct scene *s, const struct fellow *f)
{
    Leat__ClassicHeartbeatRequest q = LEAT__CLASSIC_HEARTBEAT_REQUEST__INIT;

    q.group = (char *)f->group;
    q.member_id = (char *)f->id;
    q.instance_id = (char *)(f->instance != NULL ? f->instance : "");
    q.generation = f->generation;
    return scene_send(s, RPC_CLASSIC_HEARTBEAT, &q);
}

struct call *fellow_leave(struct scene *s, const struct fellow *f)
{
    Leat__ClassicLeaveRequest q = LEAT__CLASSIC_LEAVE_REQUEST__INIT;
    Leat__ClassicLeaver who = LEAT__CLASSIC_LEAVER__INIT, *list = &who;

    q.group = (char *)f->group;
    q.members = &list;
    q.n_members = 1;
    who.member_id = (char *)f->id;
    who.instance_id = (char *)(f->instance != NULL ? f->instance : "");
    return scene_send(s, RPC_CLASSIC_LEAVE, &q);
}

struct call *fellow_commit(struct scene *s, const struct fellow *f, int32_t partition,
                           int64_t offset)
{
    struct worker w = {.epoch = f->generation};

    CHECK(strlen(f->id) < sizeof w.id);
    memcpy(w.id, f->id, strlen(f->id));
    return scene_send_commit(s, &w, f->group, "orders", partition, offset);
}
