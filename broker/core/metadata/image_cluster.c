/* SPDX-License-Identifier: Apache-2.0
 *
 * The part of the image that is not about topics: brokers, voters, producer ids, settings
 * of all brokers. */
#include "broker/core/metadata/image_topic.h"
#include "broker/core/settings/levels.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { VOTERS_MAX = 100, TEXT_BYTES = 256, ADDRESSES_MAX = 32 };

/* ---- looking -------------------------------------------------------------------------
 */

/* The first that is not before `node_id`. */
static size_t place_of(const struct image *image, int32_t node_id)
{
    size_t low = 0, high = image->broker_count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (image->brokers[middle].node_id < node_id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct image_broker *image_broker(const struct image *image, int32_t node_id)
{
    size_t at = place_of(image, node_id);

    if (at == image->broker_count || image->brokers[at].node_id != node_id)
        return NULL;
    return &image->brokers[at];
}

bool image_is_active(const struct image *image, int32_t node_id)
{
    const struct image_broker *b = image_broker(image, node_id);

    return b != NULL && b->state == BROKER_ACTIVE;
}

const struct endpoint *image_address(const struct image_broker *b, const char *listener)
{
    for (size_t i = 0; listener != NULL && i < b->address_count; i++)
        if (listener_is_called(b->addresses[i].listener, bytes_of(listener)))
            return &b->addresses[i].at;
    return &b->at;
}

/* In the same order: it is the one in which they were written. */
bool image_has_addresses(const struct image_broker *b, const struct listeners *l)
{
    if (!endpoint_equal(&b->at, &l->list[0].at) || b->address_count != l->count - 1)
        return false;
    for (size_t i = 0; i < b->address_count; i++)
        if (strcmp(b->addresses[i].listener, l->list[i + 1].name) != 0 ||
            !endpoint_equal(&b->addresses[i].at, &l->list[i + 1].at))
            return false;
    return true;
}

/* ---- applying ------------------------------------------------------------------------
 */

static void free_addresses(struct image_broker *b)
{
    while (b->address_count > 0)
        free(b->addresses[--b->address_count].listener);
    free(b->addresses);
    b->addresses = NULL;
}

void image_broker_free(struct image_broker *b)
{
    free_addresses(b);
    free((char *)(uintptr_t)b->rack);
    free((char *)(uintptr_t)b->version);
}

static bool uuid_of(const ProtobufCBinaryData *data, struct uuid *out)
{
    return uuid_from((struct bytes){data->data, data->len}, out);
}

static struct image_broker *add_broker(struct image *image, int32_t node_id)
{
    size_t at = place_of(image, node_id);

    image->brokers =
        must_realloc(image->brokers, (image->broker_count + 1) * sizeof *image->brokers);
    memmove(&image->brokers[at + 1], &image->brokers[at],
            (image->broker_count - at) * sizeof *image->brokers);
    image->broker_count++;
    image->brokers[at] = (struct image_broker){.node_id = node_id};
    return &image->brokers[at];
}

enum status image_apply_broker(struct image *image, int64_t offset,
                               const Leat__Metadata__Broker *r)
{
    struct image_broker *b = image_broker(image, r->node_id);
    int64_t epoch = offset >= 0 ? offset : r->epoch;
    struct uuid incarnation, directory;
    struct endpoint at;

    if (r->node_id < 0 || !uuid_of(&r->incarnation, &incarnation) ||
        !uuid_of(&r->directory_id, &directory) || !endpoint_from(r->host, r->port, &at) ||
        strlen(r->rack) >= TEXT_BYTES || strlen(r->software_version) >= TEXT_BYTES ||
        (b != NULL && epoch <= b->epoch))
        return STATUS_CORRUPT;
    if (b == NULL)
        b = add_broker(image, r->node_id);
    image_broker_free(b);
    b->state = BROKER_FENCED;
    b->epoch = epoch;
    b->leadership_applied = offset + 1;
    if (!uuid_equal(b->directory, directory))
        b->served_epoch = r->served_epoch;
    b->incarnation = incarnation;
    b->directory = directory;
    b->at = at;
    b->rack = must_text(r->rack);
    b->version = must_text(r->software_version);
    return STATUS_OK;
}

enum status image_apply_state(struct image *image, const Leat__Metadata__BrokerState *r)
{
    struct image_broker *b = image_broker(image, r->node_id);

    if (b == NULL)
        return STATUS_CORRUPT;
    switch (r->state) {
    case LEAT__METADATA__BROKER_STATE__STATE__FENCED: b->state = BROKER_FENCED; break;
    case LEAT__METADATA__BROKER_STATE__STATE__ACTIVE: b->state = BROKER_ACTIVE; break;
    case LEAT__METADATA__BROKER_STATE__STATE__STOPPING: b->state = BROKER_STOPPING; break;
    case _LEAT__METADATA__BROKER_STATE__STATE_IS_INT_SIZE:
    default: return STATUS_UNSUPPORTED_VERSION;
    }
    if (b->state == BROKER_ACTIVE)
        b->served_epoch = b->epoch;
    b->draining = r->draining;
    return STATUS_OK;
}

enum status image_apply_removal(struct image *image,
                                const Leat__Metadata__RemoveBroker *r)
{
    struct image_broker *b = image_broker(image, r->node_id);

    if (b == NULL)
        return STATUS_CORRUPT;
    image_broker_free(b);
    memmove(b, b + 1,
            (size_t)(&image->brokers[image->broker_count] - (b + 1)) * sizeof *b);
    image->broker_count--;
    return STATUS_OK;
}

/* With names or without, each once; the one without is the brokers'. */
static bool read_addresses(struct image_broker *b,
                           const Leat__Metadata__BrokerAddresses *r)
{
    struct endpoint at;

    for (size_t i = 0; i < r->n_addresses; i++) {
        const Leat__Metadata__BrokerAddress *a = r->addresses[i];

        if (!endpoint_from(a->host, a->port, &at) || strlen(a->listener) >= TEXT_BYTES)
            return false;
        if (a->listener[0] == '\0')
            b->at = at;
        else
            b->addresses[b->address_count++] =
                (struct image_address){must_text(a->listener), at};
    }
    return true;
}

enum status image_apply_addresses(struct image *image,
                                  const Leat__Metadata__BrokerAddresses *r)
{
    struct image_broker *b = image_broker(image, r->node_id);

    if (b == NULL || r->n_addresses > ADDRESSES_MAX)
        return STATUS_CORRUPT;
    free_addresses(b);
    b->addresses = must_zalloc((r->n_addresses + 1) * sizeof *b->addresses);
    return read_addresses(b, r) ? STATUS_OK : STATUS_CORRUPT;
}

enum status image_apply_voters(struct image *image, const Leat__Metadata__Voters *r)
{
    struct voter *voters;

    if (r->n_voters == 0 || r->n_voters > VOTERS_MAX)
        return STATUS_CORRUPT;
    voters = must_zalloc(r->n_voters * sizeof *voters);
    for (size_t i = 0; i < r->n_voters; i++) {
        const Leat__Metadata__Voter *v = r->voters[i];

        voters[i].node_id = v->node_id;
        if (v->node_id < 0 || !endpoint_from(v->host, v->port, &voters[i].at) ||
            (v->directory_id.len > 0 &&
             !uuid_of(&v->directory_id, &voters[i].directory))) {
            free(voters);
            return STATUS_CORRUPT;
        }
    }
    free(image->voters);
    image->voters = voters;
    image->voter_count = r->n_voters;
    return STATUS_OK;
}

/* ---- the snapshot --------------------------------------------------------------------
 */

static void emit_addresses(struct image_emission *s, const struct image_broker *b)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__BrokerAddresses all = LEAT__METADATA__BROKER_ADDRESSES__INIT;
    Leat__Metadata__BrokerAddress list[ADDRESSES_MAX], *pointers[ADDRESSES_MAX];

    if (b->address_count == 0)
        return;
    for (size_t i = 0; i < b->address_count; i++) {
        leat__metadata__broker_address__init(&list[i]);
        list[i].listener = b->addresses[i].listener;
        list[i].host = b->addresses[i].at.host;
        list[i].port = b->addresses[i].at.port;
        pointers[i] = &list[i];
    }
    all.node_id = b->node_id;
    all.addresses = pointers;
    all.n_addresses = b->address_count;
    r.kind_case = LEAT__METADATA__RECORD__KIND_BROKER_ADDRESSES;
    r.broker_addresses = &all;
    image_emit(s, &r);
}

static void emit_broker(struct image_emission *s, const struct image_broker *b)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Broker broker = LEAT__METADATA__BROKER__INIT;
    Leat__Metadata__BrokerState state = LEAT__METADATA__BROKER_STATE__INIT;

    broker.node_id = b->node_id;
    broker.incarnation =
        (ProtobufCBinaryData){UUID_BYTES, (uint8_t *)(uintptr_t)b->incarnation.id};
    broker.directory_id =
        (ProtobufCBinaryData){UUID_BYTES, (uint8_t *)(uintptr_t)b->directory.id};
    broker.host = (char *)(uintptr_t)b->at.host;
    broker.port = b->at.port;
    broker.rack = (char *)(uintptr_t)b->rack;
    broker.software_version = (char *)(uintptr_t)b->version;
    broker.epoch = b->epoch;
    broker.served_epoch = b->served_epoch;
    r.kind_case = LEAT__METADATA__RECORD__KIND_BROKER;
    r.broker = &broker;
    image_emit(s, &r);
    state.node_id = b->node_id;
    state.state = (Leat__Metadata__BrokerState__State)b->state;
    state.draining = b->draining;
    r.kind_case = LEAT__METADATA__RECORD__KIND_BROKER_STATE;
    r.broker_state = &state;
    image_emit(s, &r);
    emit_addresses(s, b);
    image_emit_deletion_settings(s, b);
}

static void emit_voters(struct image_emission *s, const struct image *image)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Voters all = LEAT__METADATA__VOTERS__INIT;
    Leat__Metadata__Voter *list = must_alloc(image->voter_count * sizeof *list);
    Leat__Metadata__Voter **pointers = must_alloc(image->voter_count * sizeof *pointers);

    for (size_t i = 0; i < image->voter_count; i++) {
        const struct voter *v = &image->voters[i];

        leat__metadata__voter__init(&list[i]);
        list[i].node_id = v->node_id;
        list[i].directory_id =
            (ProtobufCBinaryData){UUID_BYTES, (uint8_t *)(uintptr_t)v->directory.id};
        list[i].host = (char *)(uintptr_t)v->at.host;
        list[i].port = v->at.port;
        pointers[i] = &list[i];
    }
    all.voters = pointers;
    all.n_voters = image->voter_count;
    r.kind_case = LEAT__METADATA__RECORD__KIND_VOTERS;
    r.voters = &all;
    image_emit(s, &r);
    free(pointers);
    free(list);
}

/* ---- settings ------------------------------------------------------------------------
 */

void image_setting_free(struct setting *s)
{
    free(s->key);
    free(s->value);
}

void image_apply_setting(struct image *image, const Leat__Metadata__ClusterSetting *r)
{
    struct setting *s = image->settings;
    size_t i = 0;

    while (i < image->setting_count && strcmp(s[i].key, r->key) != 0)
        i++;
    if (i < image->setting_count) { /* it comes again as the newest, or not at all */
        image_setting_free(&s[i]);
        image->setting_count--;
        memmove(&s[i], &s[i + 1], (image->setting_count - i) * sizeof *s);
    }
    if (r->unset)
        return;
    s = image->settings = must_realloc(s, (image->setting_count + 1) * sizeof *s);
    s[image->setting_count++] = (struct setting){must_text(r->key), must_text(r->value)};
}

static void emit_settings(struct image_emission *s, const struct image *image)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__ClusterSetting setting = LEAT__METADATA__CLUSTER_SETTING__INIT;

    r.kind_case = LEAT__METADATA__RECORD__KIND_CLUSTER_SETTING;
    r.cluster_setting = &setting;
    for (size_t i = 0; i < image->setting_count; i++) {
        setting.key = image->settings[i].key;
        setting.value = image->settings[i].value;
        image_emit(s, &r);
    }
}

static void emit_level(struct image_emission *s, const struct image *image)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Level level = LEAT__METADATA__LEVEL__INIT;

    level.level = image->level;
    r.kind_case = LEAT__METADATA__RECORD__KIND_LEVEL;
    r.level = &level;
    image_emit(s, &r);
}

static void image_emit_terms(struct image_emission *s, const struct terms *terms)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__LeaderChange change = LEAT__METADATA__LEADER_CHANGE__INIT;

    r.kind_case = LEAT__METADATA__RECORD__KIND_LEADER_CHANGE;
    r.leader_change = &change;
    for (size_t i = 0; i < terms->count; i++) {
        change.leader_id = terms->list[i].leader;
        change.epoch = terms->list[i].epoch;
        change.token = terms->list[i].token;
        change.next_offset = terms->list[i].offset + 1;
        change.founding_token = i + 1 == terms->count ? terms->founding_token : 0;
        image_emit(s, &r);
    }
}

void image_emit_cluster(struct image_emission *s, const struct image *image)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__ProducerIds ids = LEAT__METADATA__PRODUCER_IDS__INIT;

    if (image->level > LEVEL_OLDEST)
        emit_level(s, image);
    image_emit_terms(s, &image->terms);
    if (image->voter_count > 0)
        emit_voters(s, image);
    if (image->next_producer_id > 0) {
        ids.next = image->next_producer_id;
        r.kind_case = LEAT__METADATA__RECORD__KIND_PRODUCER_IDS;
        r.producer_ids = &ids;
        image_emit(s, &r);
    }
    for (size_t i = 0; i < image->broker_count; i++)
        emit_broker(s, &image->brokers[i]);
    emit_settings(s, image);
}
