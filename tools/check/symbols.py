#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The symbol audit: what the deterministic layers call of the world is on a short list.

`nm -u` over the static libraries of proto, storage (without its disk back ends) and
broker/core, less what they define themselves, must be within ALLOWED: memory and text, the
libraries that compute, and nothing that knows time, chance, threads, files or sockets.
Run on a plain build: sanitizers and profilers add symbols of their own.

Within broker/core no room calls one that lies above it (`layers.py`).
"""
import re
import subprocess
import sys

from layers import ROOMS

ALLOWED = re.compile(r"""^(
    mem(cpy|cmp|move|set|chr|rchr|mem) | __mem\w+_chk | bcmp | explicit_bzero | __explicit_bzero_chk
  | str(len|nlen|cmp|ncmp|casecmp|ncasecmp|chr|rchr|str|spn|cspn|pbrk|tol|toll|toul|toull|dup|ndup)
  | __isoc\d+_strto\w+ | strto\w+
  | malloc | calloc | realloc | free | aligned_alloc | posix_memalign | madvise
  | v?snprintf | __v?snprintf_chk | qsort | bsearch | abort | __stack_chk_fail
  | fprintf | __fprintf_chk | stderr            # check_failed's last words
  | __executable_start | end                     # addresses, for broker/core/shard/inspect.c
  | __ctype_\w+ | tolower | toupper | __errno_location
  | protobuf_c_\w+ | LZ4F?_\w+ | ZSTD_\w+ | (in|de)flate\w* | pcre2_\w+
  | __cpu_model | __cpu_indicator_init
  | HMAC | PKCS5_PBKDF2_HMAC | EVP_\w+ | (OSSL_PARAM|BN|ECDSA_SIG)_\w+
  | ERR_clear_error | CRYPTO_(memcmp|free) | OPENSSL_cleanse | i2d_ECDSA_SIG | json_\w+  # proto/auth
  | _GLOBAL_OFFSET_TABLE_ | __popcountdi2 | __udivti3 | __umodti3 | __assert_fail
)$""", re.X)


def symbols(library, flag):
    text = subprocess.run(["nm", flag, "-g", library], check=True, text=True,
                          capture_output=True).stdout
    return {line.split()[-1] for line in text.splitlines()
            if line.strip() and not line.endswith(":")}


def upward_calls(library):
    """Calls within a library from one room to another that lies above it."""
    text = subprocess.run(["nm", "-A", "-g", library], check=True, text=True,
                          capture_output=True).stdout
    defined, called = {}, []
    for line in text.splitlines():
        match = re.match(r"\S*[:/]([a-z]+)_(\w+\.c)\.o:.* (\w) (\w+)$", line)
        if match and match[1] in ROOMS:
            room, file, kind, name = match.groups()
            if kind == "U":
                called.append((room, file, name))
            else:
                defined[name] = room
    for room, file, name in called:
        other = defined.get(name, room)
        if other != room and other not in ROOMS[room]:
            yield f"{room}/{file} calls {name}, and {other} lies above {room}"


def main(libraries):
    defined = set().union(*(symbols(l, "--defined-only") for l in libraries))
    bad = 0
    for library in libraries:
        for name in sorted(symbols(library, "-u") - defined):
            if not ALLOWED.match(name):
                print(f"{library}: calls {name}")
                bad += 1
        for call in upward_calls(library):
            print(call)
            bad += 1
    print(f"{len(libraries)} libraries, {bad} calls out of the allowed")
    return 1 if bad or not libraries else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
