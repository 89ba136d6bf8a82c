#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The include graph: arrows point down, and nothing else is included.

Each row of MAY says what the files below a folder may include of ours. `proto` knows
nobody, `client` never sees storage or broker, `broker/core` never sees `broker/io`. The
core has rooms, and ROOMS says the same for each of them; the build runs this check. A
function is declared where it is defined (`symbols.py`), so calls point down as well.
"""
import pathlib
import re
import sys

MAY = {
    "proto": ["proto"],
    "storage": ["storage", "proto"],
    "broker/core": ["broker/core", "storage", "proto"],
    "broker/io": ["broker/io", "broker/core", "storage", "proto"],
    "client": ["client", "leat", "proto"],
    "tools": ["tools", "leat", "storage", "proto"],
    "tests": ["tests", "proto", "storage", "broker", "client", "leat", "tools"],
}

# What `leat cluster recover`, `balance` and schemas need of the broker. These include no others of it.
TOOL_HEADERS = ["broker/core/recovery/recovery.h", "broker/io/datadir/data_dir.h",
                "broker/core/balance/balance_plan.h", "broker/io/net/registry_client.h",
                "broker/io/sys/small_file.h"]

# The rooms of broker/core, from the ground up: what each may include besides itself.
ROOMS = {
    "settings": [],
    "security": [],
    "balance": [],
    "metadata": ["settings", "security"],
    "shard": ["settings", "security", "metadata"],
    "quorum": ["settings", "security", "metadata", "shard"],
    "records": ["settings", "security", "metadata", "shard"],
    "coordinator": ["settings", "security", "metadata", "shard", "records"],
    "transaction": ["settings", "security", "metadata", "shard", "records", "coordinator"],
    "gateway": ["settings", "security", "metadata", "shard", "coordinator"],
    "mqtt": ["settings", "security", "metadata", "shard", "records", "coordinator", "gateway"],
    "group": ["settings", "security", "metadata", "shard", "records", "coordinator",
              "transaction", "mqtt"],
    "replication": ["settings", "security", "metadata", "shard", "records"],
    "recovery": ["settings", "security", "metadata", "quorum", "coordinator"],
    "cluster": ["settings", "security", "metadata", "shard", "quorum", "coordinator"],
    "api": ["settings", "security", "metadata", "shard", "quorum", "records", "coordinator",
            "group", "cluster"],
    "node": ["settings", "security", "metadata", "shard", "quorum", "records", "coordinator",
             "transaction", "mqtt", "group", "replication", "cluster", "api"],
    "kafka": ["settings", "security", "metadata", "shard", "records", "coordinator", "group",
              "node"],
    "stats": ["settings", "security", "metadata", "shard", "coordinator", "gateway"],
    "rest": ["settings", "security", "balance", "metadata", "shard", "gateway", "stats"],
}
CORE = "broker/core/"

# The folders of the large modules, from the ground up: what each may include besides itself.
# A module's own files lie above all of them. A folder without a row is refused.
FOLDERS = {
    "broker/io": {
        "sys": [],
        "net": ["sys"],
        "auth": ["sys", "net"],
        "datadir": ["sys"],
        "peer": ["sys", "net", "auth"],
        "server": ["sys", "net", "auth"],
        "http": ["sys", "net"],
        "gateway": ["sys", "net", "auth", "server", "http"],
    },
    "storage": {
        "disk": [],
        "journal": ["disk"],
        "segment": ["disk", "journal"],
        "store": ["disk", "journal", "segment"],
        "recovery": ["disk", "journal", "segment", "store"],
        "machine": ["disk", "journal", "segment", "store"],
    },
    "client": {
        "include": [],
        "runtime": ["include"],
        "net": ["include", "runtime"],
        "handle": ["include", "runtime", "net"],
        "producer": ["include", "runtime", "net", "handle", "consumer"],
        "consumer": ["include", "runtime", "net", "handle"],
        "admin": ["include", "runtime", "net", "handle"],
        "mock": ["include"],
        "examples": [],
    },
    "tools/leat": {
        "output": [],
        "cli": ["output"],
        "input": ["cli"],
        "backup": ["output", "cli"],
        "bench": ["output", "cli"],
        "verify": ["output", "cli"],
        "setup": ["output", "cli"],
        "cmd": ["output", "cli", "input", "setup", "backup"],
    },
    "broker/core/group": {
        "state": [],
        "operation": ["state"],
        "classic": ["state", "operation"],
        "consumer": ["state", "operation"],
        "offsets": ["state", "operation"],
    },
}

# The core decides; only these words of the outside may appear in it, in proto and storage.
PLAIN = set("""assert.h ctype.h errno.h inttypes.h limits.h stdarg.h stdatomic.h stdbool.h
stddef.h stdint.h stdio.h stdlib.h string.h strings.h sys/mman.h sys/queue.h sys/uio.h
math.h pcre2.h protobuf-c/protobuf-c.h lz4frame.h zlib.h zstd.h zstd_errors.h immintrin.h nmmintrin.h wmmintrin.h
arm_acle.h cpuid.h stdalign.h""".split())
PURE = ("proto", "storage", "broker/core")
# What signs and encrypts computes with OpenSSL; chance and time come in as arguments there, too.
SECURITY = re.compile(r"proto/(auth|tls)/")
SECURE = re.compile(r"openssl/\w+\.h$|jansson\.h$")
# What drives a disk, and what a process says when it dies, cannot do without others.
BACK_ENDS = re.compile(r"storage/disk/disk_(uring|posix|files|loan)\.[ch]$|proto/base/(report|symbols)\.c$")


def folder_of(path):
    for folder in sorted(MAY, key=len, reverse=True):
        if str(path).startswith(folder + "/"):
            return folder
    return None


def room_of(name):
    """The room of a file in broker/core; None: it lies elsewhere."""
    return name.removeprefix(CORE).partition("/")[0] if name.startswith(CORE) else None


def is_above(name, included):
    """Both lie in broker/core, and the arrow from one room to the other points up."""
    room, other = room_of(name), room_of(included)
    return (room is not None and other is not None and room != other
            and other not in ROOMS.get(room, []))


def leaves_its_folder(name: str, included: str) -> bool:
    """Both lie in one module of FOLDERS, and the row of `name` does not allow the include."""
    for module, rows in FOLDERS.items():
        if name.startswith(module + "/") and included.startswith(module + "/"):
            folder, other = (path[len(module) + 1:].rpartition("/")[0].partition("/")[0]
                             for path in (name, included))
            return folder != "" and (folder not in rows or other not in (folder, *rows[folder]))
    return False


def main(root, stamp=None):
    root = pathlib.Path(root)
    bad = 0
    files = []
    for path in sorted(p for top in sorted({f.partition("/")[0] for f in MAY})
                       for p in (root / top).rglob("*.[ch]")):
        where = path.relative_to(root)
        folder = folder_of(where)
        if folder is None:
            continue
        files.append(path)
        for number, line in enumerate(path.read_text().splitlines(), 1):
            match = re.match(r'\s*#\s*include\s+(["<])([^">]+)[">]', line)
            if not match:
                continue
            quoted, name = match[1] == '"', match[2]
            if folder == "tools" and name in TOOL_HEADERS:
                continue
            if quoted and not any(name.startswith(f + "/") for f in MAY[folder]):
                print(f"{where}:{number}: {folder} may not include {name}")
                bad += 1
            if quoted and is_above(str(where), name):
                print(f"{where}:{number}: {room_of(str(where))} lies below "
                      f"{room_of(name)} and may not include {name}")
                bad += 1
            if quoted and leaves_its_folder(str(where), name):
                print(f"{where}:{number}: its row in FOLDERS does not allow {name}")
                bad += 1
            if (not quoted and folder in PURE and name not in PLAIN
                    and not BACK_ENDS.search(str(where))
                    and not (room_of(str(where)) == "rest" and name == "jansson.h")
                    and not (SECURITY.match(str(where)) and SECURE.match(name))):
                print(f"{where}:{number}: {folder} is deterministic and may not use <{name}>")
                bad += 1
    print(f"{len(files)} files, {bad} wrong includes")
    if stamp is not None and not bad:  # part of a build: again when one of them changes
        pathlib.Path(stamp).write_text("ok\n")
        pathlib.Path(stamp + ".d").write_text(
            f"{stamp}: " + " ".join(str(f).replace(" ", "\\ ") for f in files) + "\n")
    return 1 if bad or not files else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 1 else main("."))
