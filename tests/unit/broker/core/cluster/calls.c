/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/broker/core/cluster/calls.h"

#include "proto/base/check.h"
#include "proto/rpc/optional_id.h"
#include "tests/support/message_text.h"

#include <check.h>
#include <stdio.h>

static void call_on_finished(struct request *r)
{
    container_of(r, struct call, request)->is_finished = true;
}

void call_send(struct call *c, struct fake_wire *w)
{
    c->is_finished = false;
    c->request = (struct request){.row = rpc_api_row((uint16_t)c->api),
                                  .header = c->header,
                                  .client_id = "test",
                                  .host = "127.0.0.1:1",
                                  .peer = optional_id_decode(c->peer),
                                  .arrived = fake_wire_now(w),
                                  .is_patient = c->is_patient,
                                  .is_direct = c->is_direct,
                                  .finished = call_on_finished};
    arena_init(&c->request.arena, c->arena_bytes);
    node_request(fake_wire_node(w, 0), &c->request, fake_wire_now(w));
}

const char *call_text(const struct call *c)
{
    static char text[128 * 1024];
    const struct request *r = &c->request;
    struct writer w = writer_fixed(text, sizeof text);

    ck_assert(c->is_finished);
    if (r->status)
        write_format(&w, "%s, %s", status_name(r->status), r->message ? r->message : "");
    else
        message_text(r->answer, &w);
    write_u8(&w, 0);
    ck_assert(!writer_status(&w));
    return text;
}

void call_release(struct call *c)
{
    ck_assert(c->is_finished);
    while (c->request.slice_count > 0)
        slice_release(&c->request.slices[--c->request.slice_count]);
    arena_release(&c->request.arena);
}

const char *call_with_least_memory(struct call c, struct fake_wire *w, void (*run)(void))
{
    enum { STEP = 16, MOST = 64 * 1024 };

    for (c.arena_bytes = STEP;; c.arena_bytes += STEP) {
        const char *text;

        call_send(&c, w);
        run();
        text = call_text(&c);
        call_release(&c);
        if (c.request.status == STATUS_OK) {
            ck_assert_uint_gt(c.arena_bytes, STEP);
            return text;
        }
        ck_assert_msg(c.request.status == STATUS_THROTTLED && c.arena_bytes < MOST,
                      "with %zu bytes: %s", c.arena_bytes, text);
    }
}
