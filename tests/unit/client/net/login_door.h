/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes a fake broker want a login: alice's, whose password is "secret", or a token that
 * tests/support/token_maker.h has signed for somebody. */
#pragma once

#include "client/mock/fake_broker.h"

/* `lifetime_ms`: how long a login lasts; 0: for good. */
void login_door(struct fake_broker *b, const char *mechanism, int64_t lifetime_ms);
