/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/quorum/records.h"

#include "proto/base/check.h"
#include "proto/rpc/metadata.pb-c.h"

#include <string.h>

/* A record holds exactly one kind, so its first byte tells which: field 10 of type
 * "message" is Voters, and so on. */
enum {
    BROKER_TAG = 6 << 3 | 2,
    BROKER_STATE_TAG = 7 << 3 | 2,
    VOTERS_TAG = 10 << 3 | 2,
    LEADER_CHANGE_TAG = 11 << 3 | 2,
    LEVEL_TAG = 13 << 3 | 2,
};

static bool voter_from(const Leat__Metadata__Voter *v, struct voter *out)
{
    struct bytes directory = {v->directory_id.data, v->directory_id.len};

    *out = (struct voter){.node_id = v->node_id};
    return v->node_id >= 0 && uuid_from(directory, &out->directory) &&
           !uuid_is_zero(out->directory) && endpoint_from(v->host, v->port, &out->at);
}

size_t voters_unpack(struct bytes record, struct voter out[static RAFT_VOTERS_MAX])
{
    Leat__Metadata__Record *r;
    size_t count = 0;

    if (record.len == 0 || record.data[0] != VOTERS_TAG)
        return 0;
    r = leat__metadata__record__unpack(NULL, record.len, record.data);
    if (r == NULL)
        return 0;
    if (r->kind_case == LEAT__METADATA__RECORD__KIND_VOTERS &&
        r->voters->n_voters <= RAFT_VOTERS_MAX) {
        while (count < r->voters->n_voters &&
               voter_from(r->voters->voters[count], &out[count]))
            count++;
        if (count < r->voters->n_voters)
            count = 0;
    }
    leat__metadata__record__free_unpacked(r, NULL);
    return count;
}

static void pack(struct writer *out, const Leat__Metadata__Record *r)
{
    uint8_t *at = write_reserve(out, leat__metadata__record__get_packed_size(r));

    if (at != NULL)
        leat__metadata__record__pack(r, at);
}

void voters_pack(struct writer *out, const struct voter *voters, size_t count)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Voters all = LEAT__METADATA__VOTERS__INIT;
    Leat__Metadata__Voter list[RAFT_VOTERS_MAX];
    Leat__Metadata__Voter *pointers[RAFT_VOTERS_MAX];

    CHECK(count <= RAFT_VOTERS_MAX);
    for (size_t i = 0; i < count; i++) {
        leat__metadata__voter__init(&list[i]);
        list[i].node_id = voters[i].node_id;
        list[i].directory_id = (ProtobufCBinaryData){
            UUID_BYTES, (uint8_t *)(uintptr_t)voters[i].directory.id};
        list[i].host = (char *)(uintptr_t)voters[i].at.host;
        list[i].port = voters[i].at.port;
        pointers[i] = &list[i];
    }
    all.voters = pointers;
    all.n_voters = count;
    r.kind_case = LEAT__METADATA__RECORD__KIND_VOTERS;
    r.voters = &all;
    pack(out, &r);
}

void leader_change_pack(struct writer *out, int32_t leader, int32_t epoch, uint64_t token)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__LeaderChange change = LEAT__METADATA__LEADER_CHANGE__INIT;

    change.leader_id = leader;
    change.epoch = epoch;
    change.token = token;
    r.kind_case = LEAT__METADATA__RECORD__KIND_LEADER_CHANGE;
    r.leader_change = &change;
    pack(out, &r);
}

/* NULL unless it is a well-formed record that begins with `tag`. */
static Leat__Metadata__Record *record_unpack_tagged(struct bytes record, uint8_t tag)
{
    if (record.len == 0 || record.data[0] != tag)
        return NULL;
    return leat__metadata__record__unpack(NULL, record.len, record.data);
}

bool leader_change_unpack(struct bytes record, struct term *out)
{
    Leat__Metadata__Record *r = record_unpack_tagged(record, LEADER_CHANGE_TAG);
    const bool is_found =
        r != NULL && r->kind_case == LEAT__METADATA__RECORD__KIND_LEADER_CHANGE;

    if (is_found)
        *out = (struct term){r->leader_change->epoch, r->leader_change->leader_id, -1,
                             r->leader_change->token};
    leat__metadata__record__free_unpacked(r, NULL);
    return is_found;
}

bool broker_event_unpack(struct bytes record, struct broker_event *out)
{
    Leat__Metadata__Record *r = record_unpack_tagged(record, BROKER_TAG);

    *out = (struct broker_event){.node_id = -1};
    if (r == NULL)
        r = record_unpack_tagged(record, BROKER_STATE_TAG);
    if (r != NULL && r->kind_case == LEAT__METADATA__RECORD__KIND_BROKER) {
        const ProtobufCBinaryData *id = &r->broker->directory_id;

        out->node_id = r->broker->node_id;
        out->is_registration =
            uuid_from((struct bytes){id->data, id->len}, &out->directory);
    } else if (r != NULL && r->kind_case == LEAT__METADATA__RECORD__KIND_BROKER_STATE) {
        out->node_id = r->broker_state->node_id;
        out->is_activation =
            r->broker_state->state == LEAT__METADATA__BROKER_STATE__STATE__ACTIVE;
    }
    leat__metadata__record__free_unpacked(r, NULL);
    return out->node_id >= 0;
}

int level_unpack(struct bytes record)
{
    Leat__Metadata__Record *r = record_unpack_tagged(record, LEVEL_TAG);
    int level = 0;

    if (r == NULL)
        return 0;
    if (r->kind_case == LEAT__METADATA__RECORD__KIND_LEVEL)
        level = r->level->level;
    leat__metadata__record__free_unpacked(r, NULL);
    return level;
}

void level_pack(struct writer *out, int level)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Level to = LEAT__METADATA__LEVEL__INIT;

    to.level = level;
    r.kind_case = LEAT__METADATA__RECORD__KIND_LEVEL;
    r.level = &to;
    pack(out, &r);
}
