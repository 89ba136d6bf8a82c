# shellcheck shell=sh
# SPDX-License-Identifier: Apache-2.0
#
# Sourced by gate and plants. With LEAT_TEST_PART=K/N a script runs the Kth of N shares of its work.
part=${LEAT_TEST_PART:-1/1}
if ! echo "$part" | grep -Eqx '[1-9][0-9]*/[1-9][0-9]*' || [ "${part%/*}" -gt "${part#*/}" ]; then
    echo "$0: LEAT_TEST_PART must be K/N with K from 1 to N, not '$part'" >&2
    exit 2
fi
parts=${part#*/}
part=${part%/*}

# Moves on to the next piece of work. Rotating the shares spreads short ranges over all parts.
next_share() {
    part=$((part % parts + 1))
}

# The same for a piece that cannot be divided. It succeeds in exactly one part.
next_is_mine() {
    next_share
    [ "$part" -eq 1 ]
}
