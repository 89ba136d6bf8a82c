/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/net/websocket.h"

#include "broker/io/net/output.h"
#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>
#include <wslay/wslay.h>

enum { CONTROL_BYTES_MAX = 125, CLOSE_CODE_BYTES = 2 };

struct control_payload {
    uint8_t data[CONTROL_BYTES_MAX];
    uint8_t len;
};

struct websocket {
    wslay_frame_context_ptr frames;
    struct bytes input;    /* during websocket_decode: not yet given to wslay */
    struct output *output; /* during websocket_write_frame_header */
    uint64_t frame_left;   /* payload bytes of the current frame; 0: between frames */
    struct control_payload control; /* of the current frame, as far as it has arrived */
    const char *error;
    uint16_t close_code; /* 0 until the input has ended */
    bool is_fragmented;  /* the current message lacks its final frame */
};

/* ---- wslay's callbacks ---- */

static ssize_t websocket_on_recv(uint8_t *to, size_t room, int flags, void *ctx)
{
    struct websocket *ws = ctx;
    const size_t len = amount_min(room, ws->input.len);

    if (len == 0)
        return -1;
    memcpy(to, ws->input.data, len);
    ws->input = (struct bytes){ws->input.data + len, ws->input.len - len};
    return (ssize_t)len;
}

/* Stands for a payload that the caller appends, which may be shared and is not copied. */
static const uint8_t payload_placeholder[1];

static ssize_t websocket_on_send(const uint8_t *data, size_t len, int flags, void *ctx)
{
    const struct websocket *ws = ctx;

    if (data != payload_placeholder)
        output_bytes(ws->output, data, len);
    return (ssize_t)len;
}

struct websocket *websocket_new(void)
{
    static const struct wslay_frame_callbacks callbacks = {
        .send_callback = websocket_on_send, .recv_callback = websocket_on_recv};
    struct websocket *ws = must_zalloc(sizeof *ws);

    CHECK(wslay_frame_context_init(&ws->frames, &callbacks, ws) == 0);
    return ws;
}

void websocket_free(struct websocket *ws)
{
    if (ws == NULL)
        return;
    wslay_frame_context_free(ws->frames);
    free(ws);
}

/* ---- output ---- */

static void websocket_write_frame_header(struct websocket *ws, enum wslay_opcode opcode,
                                         size_t len, struct output *out)
{
    struct wslay_frame_iocb frame = {.fin = 1,
                                     .opcode = (uint8_t)opcode,
                                     .payload_length = len,
                                     .data = payload_placeholder,
                                     .data_length = len};

    ws->output = out;
    CHECK(wslay_frame_send(ws->frames, &frame) == (ssize_t)len);
    ws->output = NULL;
}

void websocket_write_header(struct websocket *ws, size_t len, struct output *out)
{
    websocket_write_frame_header(ws, WSLAY_BINARY_FRAME, len, out);
}

void websocket_write_close(struct websocket *ws, struct output *out)
{
    const uint16_t code =
        ws->close_code != 0 ? ws->close_code : WSLAY_CODE_NORMAL_CLOSURE;
    const uint8_t payload[CLOSE_CODE_BYTES] = {(uint8_t)(code >> 8), (uint8_t)code};

    websocket_write_frame_header(ws, WSLAY_CONNECTION_CLOSE, sizeof payload, out);
    output_bytes(out, payload, sizeof payload);
}

/* ---- input ---- */

bool websocket_has_ended(const struct websocket *ws)
{
    return ws->close_code != 0;
}

const char *websocket_error(const struct websocket *ws)
{
    return ws->error;
}

static void websocket_end_input(struct websocket *ws, uint16_t code, const char *error)
{
    CHECK(!websocket_has_ended(ws) && code != 0);
    ws->close_code = code;
    ws->error = error;
}

/* NULL if such a frame may follow. wslay has checked its length. */
static const char *websocket_check_header(const struct wslay_frame_iocb *frame,
                                          bool is_fragmented)
{
    if (!frame->mask)
        return "a WebSocket frame of the client is not masked";
    if (frame->rsv != 0)
        return "a WebSocket frame uses an extension that was not negotiated";
    switch ((enum wslay_opcode)frame->opcode) {
    case WSLAY_CONTINUATION_FRAME:
        return is_fragmented ? NULL
                             : "a WebSocket continuation frame follows no fragment";
    case WSLAY_TEXT_FRAME:
    case WSLAY_BINARY_FRAME:
        return is_fragmented ? "a WebSocket message begins inside another one" : NULL;
    case WSLAY_CONNECTION_CLOSE:
    case WSLAY_PING:
    case WSLAY_PONG: return NULL;
    }
    return "a WebSocket frame has an unknown opcode";
}

static void websocket_begin_frame(struct websocket *ws,
                                  const struct wslay_frame_iocb *frame)
{
    const char *error = websocket_check_header(frame, ws->is_fragmented);

    if (error != NULL)
        websocket_end_input(ws, WSLAY_CODE_PROTOCOL_ERROR, error);
    else if (frame->opcode == WSLAY_TEXT_FRAME)
        websocket_end_input(ws, WSLAY_CODE_UNSUPPORTED_DATA,
                            "the client sent a WebSocket text frame: send binary frames");
    else if (!wslay_is_ctrl_frame(frame->opcode))
        ws->is_fragmented = !frame->fin;
    ws->frame_left = frame->payload_length;
    ws->control.len = 0;
}

/* RFC 6455, section 7.4, and IANA's registry. */
static bool websocket_close_code_is_valid(uint16_t code)
{
    return (code >= 1000 && code <= 1003) || (code >= 1007 && code <= 1014) ||
           (code >= 3000 && code <= 4999);
}

static void websocket_take_close(struct websocket *ws)
{
    const struct control_payload *p = &ws->control;

    if (p->len == 0)
        websocket_end_input(ws, WSLAY_CODE_NORMAL_CLOSURE, NULL);
    else if (p->len < CLOSE_CODE_BYTES ||
             !websocket_close_code_is_valid(load_u16(p->data)))
        websocket_end_input(ws, WSLAY_CODE_PROTOCOL_ERROR,
                            "a WebSocket close frame has an invalid status code");
    else if (!bytes_are_text(
                 (struct bytes){p->data + CLOSE_CODE_BYTES, p->len - CLOSE_CODE_BYTES}))
        websocket_end_input(ws, WSLAY_CODE_INVALID_FRAME_PAYLOAD_DATA,
                            "the reason in a WebSocket close frame is not UTF-8");
    else
        websocket_end_input(ws, load_u16(p->data), NULL);
}

/* Returns the next piece of a frame's payload, which may be empty. False when the input
 * is used up or has ended. */
static bool websocket_read_piece(struct websocket *ws, struct wslay_frame_iocb *piece)
{
    ssize_t result;

    if (websocket_has_ended(ws))
        return false;
    result = wslay_frame_recv(ws->frames, piece);
    if (result == WSLAY_ERR_WANT_READ) {
        CHECK(ws->input.len == 0);
        return false;
    }
    if (result < 0) {
        websocket_end_input(ws, WSLAY_CODE_PROTOCOL_ERROR,
                            "a WebSocket frame has an invalid length, or is a fragment "
                            "of a control frame");
        return false;
    }
    if (ws->frame_left == 0)
        websocket_begin_frame(ws, piece);
    ws->frame_left -= piece->data_length;
    return !websocket_has_ended(ws);
}

/* wslay keeps only header bytes between two calls. So the payload is never longer than
 * the input that wslay has copied, and can overwrite it. */
size_t websocket_decode(struct websocket *ws, uint8_t *data, size_t len,
                        struct output *out)
{
    struct wslay_frame_iocb piece;
    struct control_payload ping;
    bool has_ping = false;
    size_t decoded = 0;

    ws->input = (struct bytes){data, len};
    while (websocket_read_piece(ws, &piece)) {
        if (!wslay_is_ctrl_frame(piece.opcode)) {
            CHECK(decoded + piece.data_length <= len - ws->input.len);
            memcpy(data + decoded, piece.data, piece.data_length);
            decoded += piece.data_length;
            continue;
        }
        CHECK(ws->control.len + piece.data_length <= CONTROL_BYTES_MAX);
        memcpy(ws->control.data + ws->control.len, piece.data, piece.data_length);
        ws->control.len += (uint8_t)piece.data_length;
        if (ws->frame_left == 0 && piece.opcode == WSLAY_CONNECTION_CLOSE) {
            websocket_take_close(ws);
        } else if (ws->frame_left == 0 && piece.opcode == WSLAY_PING) {
            ping = ws->control;
            has_ping = true;
        }
    }
    ws->input = (struct bytes){0};
    if (has_ping && out != NULL) {
        websocket_write_frame_header(ws, WSLAY_PONG, ping.len, out);
        output_bytes(out, ping.data, ping.len);
    }
    return decoded;
}
