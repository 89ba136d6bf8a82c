/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides which subscriber may take memory for a large message or a page of retained
 * messages (README.md, "Memory of deliveries"). A client has one claim. After a refusal,
 * mqtt_outbox_send is called when it may ask again. */
#pragma once

#include "broker/core/mqtt/hub.h"

enum mqtt_claim_state { MQTT_CLAIM_NONE, MQTT_CLAIM_WAITING, MQTT_CLAIM_GRANTED };

struct mqtt_claim {
    enum mqtt_claim_state state;
    bool waits_for_small_page; /* it is in `small_claims`, too */
    bool has_small_page;       /* in flight */
    size_t bytes;
    size_t page_bytes;  /* reserved for the page that is in flight */
    int64_t granted_ms; /* mono */
    TAILQ_ENTRY(mqtt_client) link, small_link;
    struct heap_node by_size;
};

/* Whether the client may take a reference to the message now. */
bool mqtt_claim_delivery(struct mqtt_client *c, const struct mqtt_delivery *d);
/* Whether the client may ask for a page, whose memory is then reserved until
 * mqtt_claim_end_page. Sets the request's `*bytes_max`: while memory is short the page is
 * a small one, unless an answer has named the `needed_bytes` of the next message. */
bool mqtt_claim_page(struct mqtt_client *c, size_t needed_bytes, uint32_t *bytes_max);
void mqtt_claim_end_page(struct mqtt_client *c);
/* Cancels a grant that has not been used for some seconds. */
void mqtt_claim_tick(struct mqtt_client *c);
void mqtt_claim_release(struct mqtt_client *c);
