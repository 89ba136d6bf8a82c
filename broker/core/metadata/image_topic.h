/* SPDX-License-Identifier: Apache-2.0
 *
 * What the files that make up the image share: how its parts leave memory, how they
 * become records, and how records about the cluster (not topics) are applied. */
#pragma once

#include "broker/core/metadata/image.h"
#include "broker/core/metadata/image_security.h"
#include "proto/rpc/metadata.pb-c.h"

enum { RECOVERY_EPOCH_GAP = 1000000 }; /* `leat cluster recover` adds it to each epoch */

void topic_free(struct topic *topic);

/* A snapshot on its way out. */
struct image_emission {
    struct writer packed;
    void (*emit)(void *to, struct bytes record);
    void *to;
};

void image_emit(struct image_emission *s, const Leat__Metadata__Record *r);

/* image_cluster.c: brokers, voters, producer ids, settings of all brokers. */
void image_broker_free(struct image_broker *b);
void image_emit_cluster(struct image_emission *s, const struct image *image);
STATUS_MUST_CHECK enum status image_apply_broker(struct image *image, int64_t offset,
                                                 const Leat__Metadata__Broker *r);
STATUS_MUST_CHECK enum status image_apply_state(struct image *image,
                                                const Leat__Metadata__BrokerState *r);
STATUS_MUST_CHECK enum status image_apply_removal(struct image *image,
                                                  const Leat__Metadata__RemoveBroker *r);
void image_setting_free(struct setting *s);
void image_apply_setting(struct image *image, const Leat__Metadata__ClusterSetting *r);
STATUS_MUST_CHECK enum status image_apply_voters(struct image *image,
                                                 const Leat__Metadata__Voters *r);
STATUS_MUST_CHECK enum status image_apply_addresses(
    struct image *image, const Leat__Metadata__BrokerAddresses *r);

/* image_deletion.c */
STATUS_MUST_CHECK enum status image_apply_deletion_settings(
    struct image *image, const Leat__Metadata__DeletionSettings *r);
void image_emit_deletion_settings(struct image_emission *s, const struct image_broker *b);

/* image_security.c */
void image_emit_security(struct image_emission *e, const struct image_security *s);
STATUS_MUST_CHECK enum status image_apply_user_keys(struct image_security *s,
                                                    int64_t offset,
                                                    const Leat__Metadata__UserKeys *r);
STATUS_MUST_CHECK enum status image_apply_acl(struct image_security *s,
                                              const Leat__Metadata__Acl *r);
STATUS_MUST_CHECK enum status image_apply_quota(struct image_security *s,
                                                const Leat__Metadata__Quota *r);
