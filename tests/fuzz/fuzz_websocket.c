/* SPDX-License-Identifier: Apache-2.0
 *
 * The upgrade request of MQTT over WebSocket, or frames. Frames give the same payload and
 * the same end however the input is divided into reads. */
#include "broker/io/gateway/mqtt_upgrade.h"
#include "broker/io/http/http_syntax.h"
#include "broker/io/net/output.h"
#include "broker/io/net/websocket.h"
#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>
#include <string.h>

static void fuzz_upgrade(struct bytes head)
{
    static const struct listeners advertised;
    struct writer response = writer_growing();
    char refusal[MQTT_UPGRADE_REFUSAL_BYTES] = "";
    struct config config;
    const struct door door = {
        .config = &config, .machine = "broker", .advertised = &advertised};
    const char *status;

    config_init(&config);
    status = mqtt_upgrade_respond(&door, false, head, &response, refusal) ? "HTTP/1.1 101"
                                                                          : "HTTP/1.1 4";
    CHECK(response.len > strlen(status) &&
          memcmp(response.data, status, strlen(status)) == 0);
    CHECK((refusal[0] != '\0') == (strcmp(status, "HTTP/1.1 4") == 0));
    writer_release(&response);
    config_release(&config);
}

struct decoded_stream {
    struct writer payload;
    const char *error;
    bool has_ended;
};

static struct decoded_stream fuzz_decode(struct bytes in, size_t read_bytes)
{
    struct decoded_stream result = {.payload = writer_growing()};
    struct websocket *ws = websocket_new();
    struct output out;

    output_init(&out);
    for (size_t at = 0; at < in.len; at += read_bytes) {
        const size_t len = amount_min(read_bytes, in.len - at);
        uint8_t *piece = memcpy(must_alloc(len), in.data + at, len);
        const size_t before = out.bytes, decoded = websocket_decode(ws, piece, len, &out);

        CHECK(decoded <= len && out.bytes - before <= 2 + 125); /* one pong */
        write_bytes(&result.payload, piece, decoded);
        free(piece);
    }
    result.error = websocket_error(ws);
    result.has_ended = websocket_has_ended(ws);
    websocket_write_close(ws, &out);
    output_release(&out);
    websocket_free(ws);
    return result;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes in = {data, size};
    size_t scanned = 0;
    const size_t head_len = size > 0 ? http_head_length(in, &scanned) : 0;
    struct decoded_stream whole = fuzz_decode(in, size);

    if (head_len > 0)
        fuzz_upgrade((struct bytes){data, head_len});
    for (size_t read_bytes = 1; read_bytes < 10; read_bytes += 4) {
        struct decoded_stream divided = fuzz_decode(in, read_bytes);

        CHECK(divided.error == whole.error && divided.has_ended == whole.has_ended);
        CHECK(bytes_equal((struct bytes){divided.payload.data, divided.payload.len},
                          (struct bytes){whole.payload.data, whole.payload.len}));
        writer_release(&divided.payload);
    }
    writer_release(&whole.payload);
    return 0;
}

/* With a mask of zeros, and a payload that is valid in a close frame. */
static void seed_frame(struct writer *out, uint8_t first, uint16_t len)
{
    write_u8(out, first);
    write_u8(out, (uint8_t)(0x80 | (len < 126 ? len : 126)));
    if (len >= 126)
        write_u16(out, len);
    write_u32(out, 0);
    for (uint16_t i = 0; i < len; i++)
        write_u8(out, i == 0 ? 0x0C : 'a');
}

bool fuzz_seed(unsigned n, struct writer *out)
{
    switch (n) {
    case 0:
        write_text(out,
                   "GET /mqtt HTTP/1.1\r\nHost: localhost:1\r\nUpgrade: websocket\r\n"
                   "Connection: keep-alive, Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                   "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"
                   "Sec-WebSocket-Protocol: a, mqtt\r\nUser-Agent: Mozilla/5.0\r\n"
                   "Origin: http://localhost:1\r\n\r\n");
        return true;
    case 1:
        seed_frame(out, 0x02, 3);
        seed_frame(out, 0x89, 5);
        seed_frame(out, 0x00, 0);
        seed_frame(out, 0x8A, 0);
        seed_frame(out, 0x80, 130);
        seed_frame(out, 0x88, 6);
        return true;
    case 2: /* beyond wslay's buffer */
        seed_frame(out, 0x82, 4080);
        seed_frame(out, 0x89, 125);
        seed_frame(out, 0x82, 2);
        return true;
    default: return false;
    }
}
