/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/broker/core/kafka/transactional.h"

#include "proto/base/crc32c.h"
#include "proto/record/batch.h"

#include <check.h>
#include <string.h>

void txn_scene_begin(void)
{
    consumers_begin();
    for (unsigned shard = 0; shard < 2; shard++)
        node_raise_format(fake_wire_node(wire, shard), 3);
}

int txn_init(struct txn_producer *p, int16_t version)
{
    const struct kafka_init_producer_id_request q = {.transactional_id = p->name,
                                                     .transaction_timeout_ms =
                                                         TXN_TIMEOUT_MS,
                                                     .producer_id = p->id,
                                                     .producer_epoch = p->epoch};
    const struct kafka_init_producer_id_response *a =
        consumers_ask(KAFKA_INIT_PRODUCER_ID, version, &q);

    if (!a->error)
        *p = (struct txn_producer){p->name, a->producer_id, a->producer_epoch, 0};
    return a->error;
}

struct txn_producer txn_new(const char *name)
{
    struct txn_producer p = {name, -1, -1, 0};

    ck_assert_int_eq(txn_init(&p, 5), 0);
    return p;
}

int txn_end(struct txn_producer *p, int16_t version, bool commit)
{
    const struct kafka_end_txn_request q = {p->name, p->id, p->epoch, commit};
    const struct kafka_end_txn_response *a = consumers_ask(KAFKA_END_TXN, version, &q);

    if (a->producer_id != -1)
        *p = (struct txn_producer){p->name, a->producer_id, a->producer_epoch, 0};
    return a->error;
}

void txn_send(struct txn_producer *p, int16_t version, bool is_transactional)
{
    struct writer batch = writer_growing();

    ask_add_batch(&(struct ask_batch){.records = 1,
                                      .bytes = 1,
                                      .producer = p->id,
                                      .epoch = p->epoch,
                                      .sequence = p->sequence},
                  &batch);
    store_u16(batch.data + BATCH_AT_ATTRIBUTES,
              is_transactional ? BATCH_TRANSACTIONAL : 0);
    store_u32(batch.data + BATCH_AT_CRC, crc32c(0, batch.data + BATCH_AT_ATTRIBUTES,
                                                batch.len - BATCH_AT_ATTRIBUTES));

    struct slice slice = {NULL, batch.data, batch.len};
    struct kafka_produce_partition part = {
        .records = {.slices = &slice, .slice_count = 1}};
    struct kafka_produce_topic topic = {
        .name = "t", .n_partitions = 1, .partitions = &part};

    kafka_client_ask(client, KAFKA_PRODUCE, version,
                     &(struct kafka_produce_request){p->name, -1, 1000, 1, &topic});
    writer_release(&batch);
}

int txn_produce(struct txn_producer *p, int16_t version)
{
    const struct kafka_produce_response *a;

    txn_send(p, version, true);
    fake_wire_run(wire);
    ck_assert_str_ne(kafka_client_heard(client), "");
    a = kafka_client_answer(client);
    p->sequence += !a->topics[0].partitions[0].error;
    return a->topics[0].partitions[0].error;
}

const char *txn_ask_text(enum kafka_key key, int16_t version, const void *body)
{
    const char *text;

    kafka_client_ask(client, key, version, body);
    fake_wire_run(wire);
    text = strchr(kafka_client_heard(client), ':');
    ck_assert_ptr_nonnull(text);
    return text + strspn(text, ": ");
}

void txn_stop_broker(void)
{
    node_stop(fake_wire_node(wire, 0), fake_wire_now(wire));
}
