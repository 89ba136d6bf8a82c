/* SPDX-License-Identifier: Apache-2.0
 *
 * SaslHandshake, SaslAuthenticate: a client that was told to log in finds a port where
 * nobody has to. Where somebody does, these never come as far as here
 * (broker/io/server/session_kafka.h). */
#include "broker/core/kafka/kafka.h"

KAFKA_HANDLER(sasl_handshake)
{
    struct kafka_sasl_handshake_response *a = KAFKA_ANSWER(sasl_handshake_response, c, 1);

    a->error = STATUS_ILLEGAL_SASL_STATE;
    kafka_answer(c, a);
}

KAFKA_HANDLER(sasl_authenticate)
{
    struct kafka_sasl_authenticate_response *a =
        KAFKA_ANSWER(sasl_authenticate_response, c, 1);

    a->error = STATUS_ILLEGAL_SASL_STATE;
    a->error_message = status_text(STATUS_ILLEGAL_SASL_STATE);
    a->auth_bytes = bytes_of("");
    kafka_answer(c, a);
}
