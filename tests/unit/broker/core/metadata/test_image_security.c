/* SPDX-License-Identifier: Apache-2.0
 *
 * Users, rules, quotas and addresses come by records, go by records, and are in a
 * snapshot. */
#include "broker/core/metadata/image.h"

#include "proto/rpc/metadata.pb-c.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>

static struct image image;

static void begin(void)
{
    image_init(&image);
}

static void end(void)
{
    image_release(&image);
}

static enum status apply(const Leat__Metadata__Record *r)
{
    uint8_t packed[1024];
    const size_t len = leat__metadata__record__pack(r, packed);

    return image_apply(&image, image.applied, (struct bytes){packed, len}, NULL);
}

static enum status put_keys(const char *user, int32_t hash, size_t digest, bool removed)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__UserKeys k = LEAT__METADATA__USER_KEYS__INIT;
    uint8_t salt[16] = "a salt", key[64] = {7};

    k.user = (char *)(uintptr_t)user;
    k.hash = hash;
    k.iterations = 4096;
    k.salt = (ProtobufCBinaryData){sizeof salt, salt};
    k.stored_key = k.server_key = (ProtobufCBinaryData){digest, key};
    k.removed = removed;
    r.kind_case = LEAT__METADATA__RECORD__KIND_USER_KEYS;
    r.user_keys = &k;
    return apply(&r);
}

static enum status put_acl(const char *principal, const char *topic, bool removed)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Acl a = LEAT__METADATA__ACL__INIT;

    a.resource = ACL_TOPIC;
    a.pattern = ACL_LITERAL;
    a.name = (char *)(uintptr_t)topic;
    a.principal = (char *)(uintptr_t)principal;
    a.host = (char *)(uintptr_t) "*";
    a.operation = ACL_READ;
    a.permission = ACL_ALLOW;
    a.removed = removed;
    r.kind_case = LEAT__METADATA__RECORD__KIND_ACL;
    r.acl = &a;
    return apply(&r);
}

static enum status put_quota(const char *user, const char *key, double rate, bool removed)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Quota q = LEAT__METADATA__QUOTA__INIT;

    q.has_user = true;
    q.user = (char *)(uintptr_t)user;
    q.key = (char *)(uintptr_t)key;
    q.rate = rate;
    q.removed = removed;
    r.kind_case = LEAT__METADATA__RECORD__KIND_QUOTA;
    r.quota = &q;
    return apply(&r);
}

static enum status put_broker(int32_t node_id)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Broker b = LEAT__METADATA__BROKER__INIT;
    uint8_t id[UUID_BYTES] = {1};

    b.node_id = node_id;
    b.incarnation = b.directory_id = (ProtobufCBinaryData){UUID_BYTES, id};
    b.host = (char *)(uintptr_t) "inside";
    b.port = 9092;
    r.kind_case = LEAT__METADATA__RECORD__KIND_BROKER;
    r.broker = &b;
    return apply(&r);
}

static enum status put_addresses(int32_t node_id, const char *listener, const char *host)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__BrokerAddresses all = LEAT__METADATA__BROKER_ADDRESSES__INIT;
    Leat__Metadata__BrokerAddress a = LEAT__METADATA__BROKER_ADDRESS__INIT, *list = &a;

    a.listener = (char *)(uintptr_t)listener;
    a.host = (char *)(uintptr_t)host;
    a.port = 9093;
    all.node_id = node_id;
    all.addresses = &list;
    all.n_addresses = 1;
    r.kind_case = LEAT__METADATA__RECORD__KIND_BROKER_ADDRESSES;
    r.broker_addresses = &all;
    return apply(&r);
}

START_TEST(users_come_and_go)
{
    struct scram_keys keys;

    ck_assert(!put_keys("alice", SCRAM_SHA_256, 32, false));
    ck_assert(!put_keys("alice", SCRAM_SHA_512, 64, false));
    ck_assert(image_user_keys(&image.security, "alice", SCRAM_SHA_512, &keys));
    ck_assert_uint_eq(keys.salt.iterations, 4096);
    ck_assert_uint_eq(keys.stored_key[0], 7);
    ck_assert(!image_user_keys(&image.security, "bob", SCRAM_SHA_256, &keys));

    ck_assert(!put_keys("alice", SCRAM_SHA_512, 0, true));
    ck_assert(!image_user_keys(&image.security, "alice", SCRAM_SHA_512, &keys));
    ck_assert(image_user(&image.security, bytes_of("alice")) != NULL);
    ck_assert(!put_keys("alice", SCRAM_SHA_256, 0, true));
    ck_assert(image_user(&image.security, bytes_of("alice")) == NULL);
    ck_assert(!put_keys("alice", SCRAM_SHA_256, 0, true)); /* twice is once */
}
END_TEST

START_TEST(what_makes_no_sense_is_damage)
{
    ck_assert(put_keys("", SCRAM_SHA_256, 32, false) == STATUS_CORRUPT);
    ck_assert(put_keys("alice", 3, 32, false) == STATUS_CORRUPT);
    ck_assert(put_keys("alice", SCRAM_SHA_512, 32, false) == STATUS_CORRUPT);
    ck_assert(put_acl("alice", "orders", false) == STATUS_CORRUPT);
    ck_assert(put_quota("alice", "no_such_rate", 1, false) == STATUS_UNSUPPORTED_VERSION);
    ck_assert(put_quota("alice", "producer_byte_rate", -1, false) == STATUS_CORRUPT);
    ck_assert(put_addresses(9, "OUTSIDE", "example.org") == STATUS_CORRUPT);
}
END_TEST

START_TEST(a_broker_has_an_address_per_listener)
{
    const struct image_broker *b;

    ck_assert(!put_broker(1));
    ck_assert(!put_addresses(1, "OUTSIDE", "example.org"));
    b = image_broker(&image, 1);
    ck_assert_str_eq(image_address(b, "OUTSIDE")->host, "example.org");
    ck_assert_str_eq(image_address(b, NULL)->host, "inside");
    ck_assert_str_eq(image_address(b, "UNKNOWN")->host, "inside");
    ck_assert(!put_addresses(1, "", "moved"));
    ck_assert_str_eq(image_address(b, "")->host, "moved");
    ck_assert_str_eq(image_address(b, "OUTSIDE")->host, "moved");
}
END_TEST

static void copy_record(void *to, struct bytes record)
{
    ck_assert(!image_apply(to, -1, record, NULL));
}

static void append_record(void *to, struct bytes record)
{
    write_bytes(to, record.data, record.len);
}

START_TEST(a_snapshot_has_all_of_it)
{
    struct writer before = writer_growing(), after = writer_growing();
    struct image copy;

    ck_assert(!put_broker(1));
    ck_assert(!put_addresses(1, "OUTSIDE", "example.org"));
    ck_assert(!put_keys("alice", SCRAM_SHA_256, 32, false));
    ck_assert(!put_keys("bob", SCRAM_SHA_512, 64, false));
    ck_assert(!put_acl("User:alice", "orders", false));
    ck_assert(!put_acl("User:alice", "bills", false));
    ck_assert(!put_acl("User:alice", "orders", true));
    ck_assert(!put_quota("alice", "producer_byte_rate", 1e6, false));
    ck_assert(!put_quota("", "producer_byte_rate", 1e5, false));
    ck_assert(!put_quota("", "consumer_byte_rate", 1e5, false));
    ck_assert(!put_quota("alice", "producer_byte_rate", 0, true));

    image_init(&copy);
    image_snapshot(&image, copy_record, &copy);
    ck_assert_uint_eq(copy.security.users.count, 2);
    ck_assert_uint_eq(copy.security.acls.count, 1);
    ck_assert_uint_eq(copy.security.quotas.entries.count, 1);
    image_snapshot(&image, append_record, &before);
    image_snapshot(&copy, append_record, &after);
    ck_assert_uint_eq(before.len, after.len);
    ck_assert_mem_eq(before.data, after.data, before.len);
    writer_release(&before);
    writer_release(&after);
    image_release(&copy);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, users_come_and_go);
    tcase_add_test(tc, what_makes_no_sense_is_damage);
    tcase_add_test(tc, a_broker_has_an_address_per_listener);
    tcase_add_test(tc, a_snapshot_has_all_of_it);
}
