/* SPDX-License-Identifier: Apache-2.0
 *
 * The command table. Letters mean the same everywhere: -g group, -c count or
 * configuration, -p partitions, -O offset, -K separator, -H header, -f format or file. */
#include "tools/leat/cli/command.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/backup/run.h"
#include "tools/leat/setup/run.h"
#include "tools/leat/bench/run.h"
#include "tools/leat/verify/run.h"
#include "tools/leat/cli/run.h"
#include "tools/leat/commands.h"

#define FLAGS(...)        \
    (const struct flag[]) \
    {                     \
        __VA_ARGS__,      \
        {                 \
            0             \
        }                 \
    }

#define TOPIC_FLAG                                                                  \
    {                                                                               \
        't', "topic", "TOPIC[:P,...]", "only this topic, or these partitions", true \
    }
#define WATCH_FLAG                                     \
    {                                                  \
        0, "watch", NULL, "repeat every second", false \
    }
#define PASSWORD_FLAG                                                                    \
    {                                                                                    \
        0, "password-file", "PATH",                                                      \
            "read the password from the first line of this file, or of stdin (-)", false \
    }
#define RULE_FLAGS                                                                       \
    {0, "producer", "TOPIC", "the operations a producer needs: write and create", true}, \
        {0, "consumer", "TOPIC", "the operation a consumer needs: read", true},          \
        {'g', "group", "GROUP", "the group that a consumer needs: read", true},          \
    {                                                                                    \
        0, "host", "ADDRESS", "only from this address or network, as in 10.0.0.0/8",     \
            false                                                                        \
    }
#define QUOTA_FLAGS                                                                   \
    {0, "user", "USER", "for this user; '*': the default for all users", false},      \
        {0, "client-id", "ID", "for clients with this client.id", false},             \
    {                                                                                 \
        0, "address", "ADDRESS", "for this address (connection_creation_rate)", false \
    }
#define MQTT_USER_FLAG                                                                 \
    {                                                                                  \
        0, "user", "USER", "whose session, if several users have the client id", false \
    }
#define PLAN_FLAGS                                                                  \
    {0, "rate", "BYTES",                                                            \
     "throttle in bytes per second per broker; default 50MiB, 0: no limit", false}, \
    {                                                                               \
        0, "watch", NULL, "show progress until no partition is being moved", false  \
    }
#define SCHEMA_FLAGS                                                                   \
    {0, "registry", "URL", "use this schema registry; default: schema.registry.url",   \
     false},                                                                           \
        {0, "schema", "PATH",                                                          \
         "the values' Avro schema, JSON Schema or Protobuf descriptor set", false},    \
        {0, "message", "NAME", "the values' Protobuf message, unless records name it", \
         false},                                                                       \
        {0, "key-schema", "PATH", "as --schema, for keys", false},                     \
    {                                                                                  \
        0, "key-message", "NAME", "as --message, for keys", false                      \
    }
#define BENCH_FLAGS                                                                      \
    {0, "topic", "TOPIC", "topic to use (default: a temporary one)", false},             \
        {'s', "size", "BYTES", "size of a record's value, default 100", false},          \
        {'d', "duration", "DURATION", "how long to measure, default 5s", false},         \
        {'p', "partitions", "N", "partitions of the temporary topic, default 1", false}, \
    {                                                                                    \
        0, "data", "DIR", "directory for the disk probe: put it on the broker's disk",   \
            false                                                                        \
    }

const struct command commands[] = {
    {"produce", NULL, "TOPIC", 1, 1, "produce lines from stdin or a file",
     "Each line is one record. Exits with 0 only when every line was acknowledged.\n"
     "A byte-order mark is removed, and so is the CR of each line if the first one\n"
     "ends with CR LF, as on Windows. Input that does not seem to match the flags\n"
     "(no key separator, other CRs, NUL bytes) is sent with a warning.\n"
     "\n"
     "-i json reads the output of 'leat consume -o json', and keeps keys, headers,\n"
     "timestamps and binary values. -i jsonl sends each line of JSON Lines as it is.\n"
     "-i csv sends each row as a JSON object of strings, named by the header row.\n"
     "With these formats, the first invalid line ends the command with exit code 2,\n"
     "and the records before it are sent. -n checks the input and sends nothing.",
     "  echo 'a:first' | leat produce orders -K :\n"
     "  leat produce events --file events.jsonl -z lz4\n"
     "  leat produce customers -i csv --key-field id -f customers.csv\n"
     "  leat consume orders -e -o json --isolation committed | leat produce copy -i "
     "json\n"
     "  leat produce readings -i jsonl -f readings.jsonl --registry "
     "http://registry:8081\n"
     "  leat produce invoices --whole invoice.pdf -k 2026-117",
     FLAGS({'f', "file", "PATH", "read lines from this file instead of stdin", false},
           {'i', "input", "lines|json|jsonl|csv", "format of the input, default lines",
            false},
           {0, "key-field", "NAME",
            "the key is this CSV column or JSON field, as in customer.id", false},
           {0, "delimiter", "CHAR",
            "separator of CSV fields, \\t for a tab; default: detected", false},
           {0, "skip-lines", "N", "lines above the header row of CSV", false},
           {0, "columns", "NAME,...",
            "names of the columns of CSV that has no header row", false},
           {0, "no-quotes", NULL,
            "quotes in CSV are ordinary characters, as in most TSV files", false},
           {0, "decimal-mark", ".|,",
            "convert numbers in CSV such as 1,234.5 or 1.234,5 to 1234.5", false},
           {0, "encoding", "NAME", "encoding of the input, as in WINDOWS-1250", false},
           {0, "time-field", "NAME", "the timestamp is this CSV column or JSON field",
            false},
           {0, "time-format", "FORMAT", "form of that field, as in '%d.%m.%Y %H:%M'",
            false},
           {0, "whole", "PATH", "send this file as one record", false},
           {0, "raw", NULL, "send lines as they are, with byte-order mark and CR", false},
           {'K', "key-separator", "SEP",
            "the part of a line before the first SEP is the key", false},
           {'k', "key", "KEY", "key of all records", false},
           {'H', "header", "NAME:VALUE", "header of all records", true},
           {'p', "partition", "N", "the partition; default: by key, else any", false},
           {0, "acks", "all|leader|none", "what counts as acknowledged, default all",
            false},
           {'z', "compression", "none|gzip|snappy|lz4|zstd", "compress batches", false},
           {0, "tombstone", NULL, "send an empty value as a tombstone (no value)", false},
           {0, "linger", "DURATION",
            "how long a batch waits for more records, default 5ms", false},
           {0, "encode", NULL,
            "encode JSON by the newest schema of the subject TOPIC-value", false},
           SCHEMA_FLAGS,
           {0, "subject", "NAME", "encode values by the newest schema of this subject",
            false},
           {0, "schema-id", "N",
            "encode values by this schema; with --schema, only its prefix", false},
           {0, "key-subject", "NAME", "as --subject, for keys", false},
           {0, "key-schema-id", "N", "as --schema-id, for keys", false}),
     run_produce, false, CHANGES_CLUSTER},
    {"consume", NULL, "TOPIC...", 1, ARGUMENTS_ANY, "print records",
     "Prints one value per line. With -g the offsets of what was printed are committed "
     "before\n"
     "it exits. Format: %t topic, %p partition, %o offset, %k key, %v value, %h "
     "headers,\n"
     "%T time (RFC 3339), %d time (ms), %s size of the value, %% a percent sign, \\n "
     "\\t.\n"
     "With -o json, a value that is not UTF-8 is also given as value_base64, and "
     "records\n"
     "of aborted and open transactions are marked. --registry and --schema imply "
     "--decode.\n"
     "@TIME is 2026-11-22T08:00:00Z, '2026-11-22 08:00' (local time), yesterday or 2h "
     "(ago).",
     "  leat consume orders -e -f '%p %o %k=%v\\n'\n"
     "  leat consume orders -O @-1h -c 10\n"
     "  leat consume readings --registry http://registry:8081 --where 'temp > 30'\n"
     "  leat consume orders -g billing",
     FLAGS(
         {'g', "group", "GROUP", "join this consumer group", false},
         {'p', "partition", "N", "only this partition", true},
         {'O', "offset", "WHERE",
          "earliest, latest, OFFSET, +N, -N (from the start, before the end), @TIME",
          false},
         {'c', "count", "N", "exit after N records", false},
         {'e', "exit", NULL, "exit at the end of the topic", false},
         {'f', "format", "FORMAT", "output format of a record", false},
         {0, "isolation", "committed|uncommitted",
          "committed: no open or aborted transactions; default uncommitted", false},
         {0, "idle", "DURATION", "exit when no record has arrived for this long", false},
         {0, "where", "FILTER",
          "only records that match, as in 'temp > 30 and room = lab'", false},
         {0, "decode", NULL, "print Avro, Protobuf and JSON Schema records as JSON",
          false},
         SCHEMA_FLAGS,
         {0, "framing", "confluent|none",
          "with a schema file: whether records begin with an id", false}),
     run_consume, false, CHANGES_CLUSTER},
    {"top", NULL, "[brokers|topics|groups|problems]", 0, 1,
     "show health, traffic and lag on one live screen",
     "Keys: q quits; Tab or 1 to 5 choose a section; s, < and > choose the column to "
     "sort\n"
     "by, and r reverses the order; / filters by name; arrows, Page Up, Page Down, Home\n"
     "and End scroll. While no broker answers, it keeps the last screen and says so.\n"
     "While some answer, it shows only what those know.\n"
     "\n"
     "Rates are what producers add. BYTES/S and SIZE count one replica as it is stored.\n"
     "A topic's LAG is that of the group that is furthest behind.\n"
     "\n"
     "Without a terminal, or with -o json or -o tsv, it measures for one interval and\n"
     "prints one snapshot.",
     "  leat top\n"
     "  leat top groups --filter billing\n"
     "  leat top topics --sort size | head",
     FLAGS(
         {'d', "interval", "DURATION", "time between updates, default 1s", false},
         {0, "sort", "COLUMN", "sort by name, or by the column with this heading", false},
         {0, "filter", "TEXT", "only topics and groups with this in their names", false},
         {0, "once", NULL, "print one snapshot, also on a terminal", false},
         {0, "watch", NULL, "repeat the snapshot, at most once a second", false}),
     run_top, false, CHANGES_NOTHING},
    {"backup", NULL, "[TOPIC...]", 0, ARGUMENTS_ANY, "write topics to a file or stdout",
     "Saves records with their offsets, topic settings and the groups' committed "
     "offsets\n"
     "from a running cluster, with checksums. Without TOPIC: all topics. From feature\n"
     "level 4 on it holds whole transactions only, and no offset without its output.\n"
     "From level 5 on it also has MQTT sessions and retained messages.",
     "  leat backup -f all.leat\n"
     "  leat backup orders payments | zstd > shop.leat.zst",
     FLAGS({'f', "file", "PATH", "write this new file instead of stdout", false},
           {0, "no-groups", NULL, "leave out committed offsets", false},
           {0, "no-mqtt", NULL, "leave out MQTT sessions and retained messages", false},
           {0, "security", NULL,
            "include users, ACLs and quotas; the backup is a secret then", false},
           {0, "accept-loss", NULL,
            "go on without records or transactions that are unavailable", false}),
     run_backup, false, CHANGES_FILES},
    {"restore", NULL, "[TOPIC...]", 0, ARGUMENTS_ANY, "create topics from a backup",
     "Restores records at their offsets, topic settings and committed offsets. Without\n"
     "TOPIC: all topics of the backup. Existing topics are never overwritten. Clients "
     "are\n"
     "refused until a topic is complete; after a failure incomplete topics are deleted.",
     "  leat restore -f all.leat\n"
     "  zstd -dc shop.leat.zst | leat restore orders --prefix old. --no-groups\n"
     "  leat restore --verify -f all.leat",
     FLAGS({'f', "file", "PATH", "read this file instead of stdin", false},
           {0, "verify", NULL,
            "only check the backup and list its topics; needs no broker", false},
           {0, "prefix", "TEXT", "prefix for the name of each topic", false},
           {'r', "replication", "N",
            "replicas of each partition; default: as in the backup", false},
           {0, "no-groups", NULL, "leave out committed offsets", false},
           {0, "no-mqtt", NULL, "leave out MQTT sessions and retained messages", false},
           {0, "only-mqtt", NULL, "add only those, to topics that were restored before",
            false},
           {0, "security", NULL, "also add the backup's users, ACLs and quotas", false},
           {0, "no-topics", NULL, "with --security: restore nothing else", false},
           {0, "keep-retention", NULL,
            "do not raise retention.ms, even if it deletes restored records", false}),
     run_restore, false, CHANGES_CLUSTER},

    {"topic", "list", "[GLOB]", 0, 1, "list topics", NULL, NULL,
     FLAGS(
         {0, "internal", NULL, "include internal topics", false},
         {0, "ids", NULL, "add each topic's id, as used in its directory names", false}),
     run_topic_list, false, CHANGES_NOTHING},
    {"topic", "describe", "TOPIC...", 1, ARGUMENTS_ANY,
     "show partitions, sizes and settings", NULL, NULL,
     FLAGS({'c', "config", NULL, "show the settings instead of the partitions", false}),
     run_topic_describe, false, CHANGES_NOTHING},
    {"topic", "create", "TOPIC...", 1, ARGUMENTS_ANY, "create topics", NULL,
     "  leat topic create payments -p 12 -c retention.ms=7d",
     FLAGS({'p', "partitions", "N", "number of partitions; default: the broker's", false},
           {'r', "replication", "N", "number of replicas; default: the broker's", false},
           {'c', "config", "KEY=VALUE", "a setting (leat topic options)", true},
           {0, "if-missing", NULL, "no error if the topic exists", false}),
     run_topic_create, false, CHANGES_CLUSTER},
    {"topic", "set", "TOPIC KEY=VALUE...", 2, ARGUMENTS_ANY, "change settings", NULL,
     "  leat topic set payments retention.ms=1d", NULL, run_topic_set, false,
     CHANGES_CLUSTER},
    {"topic", "unset", "TOPIC KEY...", 2, ARGUMENTS_ANY,
     "reset settings to their defaults", NULL, NULL, NULL, run_topic_unset, false,
     CHANGES_CLUSTER},
    {"topic", "grow", "TOPIC [N]", 1, 2, "add partitions",
     "Records with a key may then go to a different partition than before.",
     "  leat topic grow payments -p 24",
     FLAGS({'p', "partitions", "N", "new total number of partitions", false}),
     run_topic_grow, false, CHANGES_CLUSTER},
    {"topic", "replicate", "[TOPIC...]", 0, ARGUMENTS_ANY,
     "change the replication factor",
     "Shows the plan and asks for confirmation. Replicas are either added or deleted,\n"
     "never moved.",
     "  leat topic replicate payments -r 3 --watch",
     FLAGS({'r', "replication", "N", "new number of replicas", false},
           {0, "all", NULL, "all topics", false}, PLAN_FLAGS),
     run_topic_replicate, false, CHANGES_CLUSTER},
    {"topic", "delete", "TOPIC...", 1, ARGUMENTS_ANY, "delete topics and their records",
     NULL, NULL,
     FLAGS({0, "if-exists", NULL, "no error if the topic does not exist", false}),
     run_topic_delete, false, CHANGES_CLUSTER},
    {"topic", "trim", "TOPIC", 1, 1, "delete the records before an offset or a time",
     NULL, "  leat topic trim payments --before @-7d",
     FLAGS({0, "before", "OFFSET|@TIME|latest", "delete the records before this one",
            false},
           {'p', "partition", "N", "only this partition", true}),
     run_topic_trim, false, CHANGES_CLUSTER},
    {"topic", "options", "[KEY]", 0, 1, "list the settings that a topic can have", NULL,
     NULL, NULL, run_topic_options, false, CHANGES_NOTHING},

    {"group", "list", "[GLOB]", 0, 1, "list consumer groups", NULL, NULL, NULL,
     run_group_list, false, CHANGES_NOTHING},
    {"group", "describe", "GROUP", 1, 1, "show members, or offsets and lag", NULL, NULL,
     FLAGS({'m', "members", NULL, "show the members instead of the offsets", false},
           WATCH_FLAG),
     run_group_describe, false, CHANGES_NOTHING},
    {"group", "lag", "[GROUP]", 0, 1, "show the lag of consumer groups by topic",
     "With --watch it also shows how fast the lag grows, or when it will be gone.", NULL,
     FLAGS({0, "over", "N", "only topics with a lag of more than N records", false},
           WATCH_FLAG),
     run_group_lag, false, CHANGES_NOTHING},
    {"group", "reset", "GROUP", 1, 1, "reset committed offsets",
     "The group must have no members. The previous offsets are saved in an undo file in\n"
     "the current directory, or else printed on stderr; --file restores them. The undo\n"
     "file holds no leader epochs. A file with an invalid row changes nothing. An "
     "offset\n"
     "that is out of range is set to the partition's start or end, whichever is nearer.\n"
     "In a file, the offset 'none' removes the committed one.",
     "  leat group reset billing --to @2026-11-22T08:00:00Z -n\n"
     "  leat group reset billing --file billing-20261123T061200Z.tsv",
     FLAGS({0, "to", "earliest|latest|OFFSET|@TIME", "the new offset", false},
           {0, "shift", "N", "move by N records; negative: backwards", false},
           {'f', "file", "PATH", "read the new offsets from this file", false},
           TOPIC_FLAG),
     run_group_reset, false, CHANGES_CLUSTER | CHANGES_FILES},
    {"group", "delete", "GROUP...", 1, ARGUMENTS_ANY, "delete groups and their offsets",
     "With --topic only the group's offsets there are deleted. The group may have\n"
     "members, if none of them subscribes to the topic.",
     "  leat group delete billing --topic orders", FLAGS(TOPIC_FLAG), run_group_delete,
     false, CHANGES_CLUSTER},

    {"transaction", "list", "[GLOB]", 0, 1, "list unfinished transactions", NULL, NULL,
     FLAGS({0, "all", NULL, "also the transactional ids without one", false}),
     run_transaction_list, false, CHANGES_NOTHING},
    {"transaction", "describe", "TRANSACTION", 1, 1,
     "show a transaction and its partitions",
     "TRANSACTION is a transactional id. PENDING lists the partitions that do not have\n"
     "the outcome yet; __groups stands for committed offsets.",
     NULL, NULL, run_transaction_describe, false, CHANGES_NOTHING},
    {"transaction", "abort", "TRANSACTION", 1, 1, "abort an open transaction",
     "Has the effect of the transaction's timeout: read_committed consumers skip its\n"
     "records and go on, its offsets are dropped, and its producer cannot commit it.",
     "  leat transaction abort billing-1", NULL, run_transaction_abort, false,
     CHANGES_CLUSTER},

    {"mqtt", "list", "[GLOB]", 0, 1, "list MQTT sessions",
     "IN-FLIGHT counts messages that the client has not acknowledged. BACKLOG counts\n"
     "records that its filters have not been tried on yet, whether or not they match.\n"
     "The table shortens long client ids; -o json has them exactly.",
     "  leat mqtt list 'sensor-*'", NULL, run_mqtt_list, false, CHANGES_NOTHING},
    {"mqtt", "describe", "CLIENT_ID", 1, 1, "show an MQTT session and its filters",
     "EXPIRY is how long the session is kept after its connection has ended.", NULL,
     FLAGS(MQTT_USER_FLAG), run_mqtt_describe, false, CHANGES_NOTHING},
    {"mqtt", "delete", "CLIENT_ID", 1, 1, "delete an MQTT session",
     "Closes the client's connection, and deletes its subscriptions and its will, which\n"
     "is not published. The client can connect again with a new session.",
     "  leat mqtt delete sensor-17", FLAGS(MQTT_USER_FLAG), run_mqtt_delete, false,
     CHANGES_CLUSTER},

    {"cluster", "status", "", 0, 0, "show brokers, problems, and what to do about them",
     "Empty columns are left out. UNMOVABLE counts replicas of a draining broker that "
     "no\n"
     "other broker can take, OFFLINE those whose logs are damaged or cannot be opened.\n"
     "Exits with 6 when partitions have no leader or there is no controller.",
     "  leat cluster status --watch --exit-when healthy",
     FLAGS(WATCH_FLAG, {0, "exit-when", "healthy",
                        "stop --watch once the cluster is healthy", false}),
     run_cluster_status, false, CHANGES_NOTHING},
    {"cluster", "problems", "", 0, 0, "list problems of the cluster and its brokers",
     "Shows each problem's broker, location, start time, severity and remedy.\n"
     "'leat cluster status' shows the same list.",
     NULL, NULL, run_cluster_problems, false, CHANGES_NOTHING},
    {"cluster", "check", "", 0, 0,
     "report the cluster's health as an exit code, for monitoring",
     "Exits with 0 when there is no problem, 7 when there are only warnings,\n"
     "6 when the cluster is not healthy, and 3 when no broker answers.",
     "  leat cluster check --timeout 5s", NULL, run_cluster_check, false,
     CHANGES_NOTHING},
    {"cluster", "report", "", 0, 0,
     "write one file for a support request or a bug report",
     "The file is plain text: status, problems, brokers, quorum, topics, groups and\n"
     "partitions, and each broker's settings, metrics and recent log lines. It holds no\n"
     "records, and passwords, keys and tokens are hidden. It does name hosts, users,\n"
     "topics and groups. Only you can read it, and no file is ever overwritten.\n"
     "\n"
     "What cannot be read is listed at the top of the file and on stderr, and the exit\n"
     "code is still 0. If no broker tells anything, no file is written. With ACLs, a\n"
     "whole report needs describe and describe-configs on the cluster, and describe on\n"
     "topics and groups.",
     "  leat cluster report\n  leat cluster report -f - --log-lines 50 | less",
     FLAGS({'f', "file", "PATH",
            "write this new file, or stdout (-); default leat-report-TIME.txt", false},
           {0, "log-lines", "N",
            "newest log lines of each broker, default and at most 1000", false}),
     run_cluster_report, false, CHANGES_FILES},
    {"cluster", "wait", "", 0, 0, "wait until brokers are up",
     "Exits with 6 when --timeout expires.",
     "  leat cluster wait --count 3 --healthy --timeout 30s",
     FLAGS({0, "count", "N", "wait for N active brokers, default 1", false},
           {0, "healthy", NULL, "also wait until all replicas and voters are in sync",
            false}),
     run_cluster_wait, false, CHANGES_NOTHING},
    {"cluster", "balance", "", 0, 0, "balance replicas and leaders across the brokers",
     "Shows a rack-aware plan that copies the fewest replicas, and asks for\n"
     "confirmation. The moves continue after the command exits. While moves are in\n"
     "progress it shows them instead, and --rate changes their throttle. Exits with 6\n"
     "when a broker that has replicas is down or draining.",
     "  leat cluster balance --dry-run\n  leat cluster balance --rate 100MiB --watch",
     FLAGS(PLAN_FLAGS, {0, "cancel", NULL, "cancel all moves", false}),
     run_cluster_balance, false, CHANGES_CLUSTER},
    {"cluster", "quorum", "", 0, 0, "show or change the voters of the metadata quorum",
     NULL, "  leat cluster quorum\n  leat cluster quorum --add 4",
     FLAGS({0, "add", "ID", "make this broker a voter", false},
           {0, "remove", "ID", "remove this broker from the voters", false}),
     run_cluster_quorum, false, CHANGES_CLUSTER},
    {"cluster", "recover", "DATADIR...", 1, ARGUMENTS_ANY,
     "rebuild a lost metadata quorum from a stopped broker's data directory",
     "Makes the metadata in DATADIR the cluster's metadata, with that broker as the "
     "only\n"
     "voter, after showing what may be lost. Given several directories, it uses the\n"
     "newest and counts all as survivors. With --join, the directory's metadata is\n"
     "discarded instead. Replaced files are quarantined. See "
     "docs/operate/lost-quorum.md.",
     "  leat cluster recover /var/lib/leatd --survivor 4 --dry-run\n"
     "  leat cluster recover /var/lib/leatd --join",
     FLAGS({0, "survivor", "ID", "another broker whose data directory is intact", true},
           {0, "join", NULL, "discard this metadata, and join the running quorum", false},
           {0, "keep-groups", NULL,
            "with --join: keep this copy of the committed offsets", false}),
     run_cluster_recover, true, CHANGES_FILES},
    {"cluster", "upgrade", "", 0, 0,
     "raise the feature level once all brokers are upgraded",
     "The last step of an upgrade: enables the new release's features. Afterwards no\n"
     "broker can be downgraded. 'leat cluster status' shows when this step is possible.",
     "  leat cluster upgrade --dry-run", NULL, run_cluster_upgrade, false,
     CHANGES_CLUSTER},
    {"cluster", "format", "", 0, 0, "write the secret and settings of a new cluster",
     "With --secure the cluster uses TLS, authentication and ACLs. The command then "
     "also\n"
     "writes certificates, a first user (admin), and a profile for leat.",
     "  leat cluster format --node 1@a:9092 --node 2@b:9092 --node 3@c:9092 --out "
     "cluster\n"
     "  leat cluster format --secure --out cluster",
     FLAGS(
         {0, "secure", NULL,
          "enable TLS, authentication and ACLs; default: one local broker", false},
         {0, "save-as", "NAME", "the profile to write with --secure, default secure",
          false},

         {0, "node", "ID@HOST:PORT", "id and address of a broker", true},
         {0, "out", "DIR", "directory to write to, default the current one", false},
         {0, "secret-path", "PATH",
          "path of the secret on the hosts, default /etc/leatd/cluster.secret", false},
         {0, "level", "N",
          "highest feature level to start with; 1: brokers of the first release can join",
          false}),
     run_cluster_format, true, CHANGES_FILES},
    {"cluster", "certificate", "HOST...", 1, ARGUMENTS_ANY,
     "write certificates for new brokers, or renew them",
     "Signs with the CA that 'leat cluster format --secure' wrote: ca.crt and ca.key.\n"
     "Running brokers reload changed files.",
     "  leat cluster certificate d.example --authority cluster --out cluster",
     FLAGS({0, "authority", "DIR", "directory of the CA, default the current one", false},
           {0, "out", "DIR", "directory to write to, default the current one", false}),
     run_cluster_certificate, true, CHANGES_FILES},
    {"broker", "list", "", 0, 0, "list the brokers of the cluster",
     "HOMELESS counts replicas of a draining broker that no other broker can take,\n"
     "FAULTY those whose logs are damaged or cannot be opened. They are UNMOVABLE and\n"
     "OFFLINE in 'leat cluster status'.",
     NULL, NULL, run_broker_list, false, CHANGES_NOTHING},
    {"broker", "describe", "ID", 1, 1, "show the state of one broker", NULL, NULL, NULL,
     run_broker_describe, false, CHANGES_NOTHING},
    {"broker", "add", "ID@HOST:PORT...", 1, ARGUMENTS_ANY, "add brokers to the cluster",
     "Writes each new broker's configuration, with the settings of a running broker, "
     "and\n"
     "its certificate if the cluster uses TLS. Once the brokers have joined, it adds "
     "them\n"
     "as voters until the quorum has three. Without --watch, run it again for that step.",
     "  leat broker add 4@d.example:9092 --out cluster --watch",
     FLAGS(
         {0, "out", "DIR", "directory to write to, default the current one", false},
         {'c', "config", "KEY=VALUE", "a setting of the new brokers, such as rack", true},
         {0, "authority", "DIR", "directory of ca.crt and ca.key, default that of --out",
          false},
         {0, "secret-path", "PATH",
          "path of a new secret on the hosts, default /etc/leatd/cluster.secret", false},
         {0, "watch", NULL, "wait until the brokers have joined", false}),
     run_broker_add, false, CHANGES_CLUSTER | CHANGES_FILES},
    {"broker", "drain", "ID", 1, 1, "move all replicas away from a broker",
     "Its replicas move to other brokers, a few at a time, and it gets no new ones.\n"
     "Exits with 6 when no other broker can take some of them.",
     "  leat broker drain 3 --watch",
     FLAGS({0, "watch", NULL, "wait until no replica is left on it", false}),
     run_broker_drain, false, CHANGES_CLUSTER},
    {"broker", "undrain", "ID", 1, 1, "cancel a drain: the broker may get replicas again",
     NULL, NULL, NULL, run_broker_undrain, false, CHANGES_CLUSTER},
    {"broker", "remove", "ID", 1, 1, "remove a broker that is down and has no replicas",
     "Drain it first, remove it from the quorum's voters ('leat cluster quorum'), and\n"
     "stop it.",
     "  leat broker drain 3 --watch && leat cluster quorum --remove 3\n"
     "  leat broker remove 3 --watch",
     FLAGS({0, "watch", NULL,
            "wait until it can be removed, and show what is still missing", false}),
     run_broker_remove, false, CHANGES_CLUSTER},
    {"partition", "list", "", 0, 0, "list leaders and replicas of all partitions", NULL,
     NULL,
     FLAGS({0, "leaderless", NULL, "only those without a leader", false},
           {0, "under-replicated", NULL, "only those with replicas out of sync", false},
           {0, "under-min-isr", NULL, "only those that refuse acks=all", false}),
     run_partition_list, false, CHANGES_NOTHING},
    {"partition", "move", "TOPIC/P", 1, 1, "move a partition to other brokers",
     "The first broker named is the preferred leader. --rate throttles how much each "
     "new\n"
     "broker copies per second; to change it, repeat the command with a new rate. The\n"
     "rate must exceed what producers write, or the move never finishes.\n"
     "\n"
     "--to names all replicas; the others are deleted. If that leaves fewer than "
     "before,\n"
     "the command asks on a terminal, and otherwise prints a warning and goes on.",
     "  leat partition move orders/3 --to 2,3,4 --rate 50MiB",
     FLAGS(
         {0, "to", "ID,ID,...", "brokers that will hold the replicas", false},
         {0, "rate", "BYTES", "throttle in bytes per second for each new broker", false}),
     run_partition_move, false, CHANGES_CLUSTER},
    {"partition", "moves", "", 0, 0, "list partitions that are being moved", NULL, NULL,
     FLAGS({0, "watch", NULL, "wait until no partition is being moved", false}),
     run_partition_moves, false, CHANGES_NOTHING},
    {"partition", "cancel", "[TOPIC/P]", 0, 1, "cancel the move of a partition", NULL,
     NULL, FLAGS({0, "all", NULL, "cancel all moves", false}), run_partition_cancel,
     false, CHANGES_CLUSTER},
    {"partition", "elect", "[TOPIC/P]", 0, 1, "elect the preferred leaders",
     "With --unclean a partition without a leader gets the running replica with the\n"
     "longest log as its leader: records that only other replicas have are lost.",
     NULL,
     FLAGS({0, "preferred", NULL, "the first replica, if it is in sync (default)", false},
           {0, "unclean", NULL, "the running replica with the longest log", false}),
     run_partition_elect, false, CHANGES_CLUSTER},
    {"config", "list", "[GLOB]", 0, 1, "list the broker's settings", NULL, NULL,
     FLAGS({0, "changed", NULL, "only those that differ from their default", false}),
     run_config_list, false, CHANGES_NOTHING},
    {"config", "get", "KEY", 1, 1, "show one setting, its source and its description",
     NULL, NULL, NULL, run_config_get, false, CHANGES_NOTHING},
    {"config", "set", "KEY=VALUE...", 1, ARGUMENTS_ANY,
     "change settings without a restart",
     "Changes the broker that responds; with --all, every broker. Topic settings can\n"
     "be given, too: they apply to topics that do not set them.",
     "  leat config set --all retention.ms=3d",
     FLAGS({0, "all", NULL, "change all brokers, also those that join later", false}),
     run_config_set, false, CHANGES_CLUSTER},
    {"config", "unset", "KEY...", 1, ARGUMENTS_ANY,
     "undo changes made with 'leat config set'", NULL, NULL,
     FLAGS({0, "all", NULL, "undo changes made with --all", false}), run_config_unset,
     false, CHANGES_CLUSTER},

    {"user", "list", "[USER...]", 0, ARGUMENTS_ANY, "list SASL users", NULL, NULL, NULL,
     run_user_list, false, CHANGES_NOTHING},
    {"user", "add", "USER", 1, 1, "add a user with a password",
     "Prompts for the password; without a terminal, reads the first line of stdin.\n"
     "The password is not sent: brokers get SCRAM keys derived from it.",
     "  leat user add alice\n  leat user add app --password-file app.password",
     FLAGS(PASSWORD_FLAG), run_user_add, false, CHANGES_CLUSTER},
    {"user", "password", "USER", 1, 1, "change a user's password",
     "Existing connections stay open until they have to re-authenticate.", NULL,
     FLAGS(PASSWORD_FLAG), run_user_password, false, CHANGES_CLUSTER},
    {"user", "remove", "USER...", 1, ARGUMENTS_ANY, "remove users", NULL, NULL, NULL,
     run_user_remove, false, CHANGES_CLUSTER},
    {"acl", "list", "[USER]", 0, 1, "list ACLs", NULL,
     "  leat acl list alice\n  leat acl list --on orders",
     FLAGS({0, "on", "RESOURCE",
            "only ACLs that apply to this resource (see: leat acl add -h)", false}),
     run_acl_list, false, CHANGES_NOTHING},
    {"acl", "add", "USER [OPERATION[,...] RESOURCE...]", 1, ARGUMENTS_ANY,
     "add an ACL that allows or denies access",
     "RESOURCE is a topic, group:NAME, transactional-id:NAME or cluster. A name that "
     "ends\n"
     "with * matches by prefix. USER '*' matches all users. A deny ACL overrides every\n"
     "allow ACL. Operations: read, write, create, delete, alter, describe,\n"
     "describe-configs, alter-configs, cluster-action, idempotent-write, all.",
     "  leat acl add alice read,write orders 'audit-*'\n"
     "  leat acl add app --producer orders\n"
     "  leat acl add app --consumer orders --group billing",
     FLAGS({0, "deny", NULL, "deny instead of allow", false}, RULE_FLAGS), run_acl_add,
     false, CHANGES_CLUSTER},
    {"acl", "remove", "USER [OPERATION[,...] RESOURCE...]", 1, ARGUMENTS_ANY,
     "remove ACLs; without an operation, all of a user's",
     "Without --allow or --deny both kinds are removed. Removing a deny ACL can\n"
     "grant access, and prints a warning.",
     "  leat acl remove alice write orders --allow",
     FLAGS({0, "allow", NULL, "only allow ACLs", false},
           {0, "deny", NULL, "only deny ACLs", false}, RULE_FLAGS),
     run_acl_remove, false, CHANGES_CLUSTER},
    {"acl", "check", "USER OPERATION RESOURCE", 3, 3,
     "check whether an operation is allowed, and why", "Exits with 6 if it is denied.",
     "  leat acl check alice write orders",
     FLAGS({0, "host", "ADDRESS", "check for a client at this address", false}),
     run_acl_check, false, CHANGES_NOTHING},
    {"quota", "list", "", 0, 0, "list client quotas", NULL, NULL, NULL, run_quota_list,
     false, CHANGES_NOTHING},
    {"quota", "set", "KEY=VALUE...", 1, ARGUMENTS_ANY,
     "set client quotas, which apply per broker",
     "Keys: producer_byte_rate, consumer_byte_rate, request_percentage,\n"
     "controller_mutation_rate; for an address connection_creation_rate.",
     "  leat quota set --user alice producer_byte_rate=10M", FLAGS(QUOTA_FLAGS),
     run_quota_set, false, CHANGES_CLUSTER},
    {"quota", "unset", "KEY...", 1, ARGUMENTS_ANY, "remove client quotas", NULL, NULL,
     FLAGS(QUOTA_FLAGS), run_quota_unset, false, CHANGES_CLUSTER},

    {"explain", "topic", "TOPIC[/P]", 1, 1, "describe the state of a topic in sentences",
     NULL, NULL, NULL, run_explain_topic, false, CHANGES_NOTHING},
    {"explain", "group", "GROUP", 1, 1, "describe the state of a group in sentences",
     NULL, NULL, NULL, run_explain_group, false, CHANGES_NOTHING},

    {"bench", "produce", "", 0, 0, "measure producer throughput and latency",
     "Also measures the limits of the disk and of loopback, and prints the ratio to "
     "them.\n"
     "At full speed it reports the bottleneck: the disk, the network, a shard of the\n"
     "broker, the client, or this machine's CPUs.",
     "  leat bench produce --in-flight 1\n  leat bench produce -s 1K -p 100",
     FLAGS(BENCH_FLAGS,
           {0, "in-flight", "N",
            "records in flight; 1 measures latency; default: as many as fit", false},
           {0, "batch", "BYTES", "bytes in a batch, default 64K", false},
           {'z', "compression", "none|gzip|snappy|lz4|zstd", "compress batches", false},
           {0, "acks", "all|leader|none", "what counts as acknowledged, default all",
            false},
           {0, "records", "N", "write N records instead of for a duration", false},
           {0, "keep", NULL, "do not delete the temporary topic", false}),
     run_bench_produce, false, CHANGES_CLUSTER | CHANGES_FILES},
    {"bench", "consume", "", 0, 0, "measure consumer throughput", NULL, NULL,
     FLAGS(BENCH_FLAGS,
           {0, "records", "N", "how many records to write first and read", false}),
     run_bench_consume, false, CHANGES_CLUSTER | CHANGES_FILES},
    {"bench", "e2e", "", 0, 0, "measure latency from producer to consumer", NULL, NULL,
     FLAGS(BENCH_FLAGS, {0, "rate", "N", "records per second, default 1000", false}),
     run_bench_e2e, false, CHANGES_CLUSTER | CHANGES_FILES},

    {"verify", NULL, "", 0, 0,
     "check under load that no record is lost, reordered or stored twice",
     "Several kinds of producers write numbered records. Two groups read them, while\n"
     "members of one are killed, paused, slowed down, or leave. Reports records that\n"
     "were lost, skipped, stored twice or out of order, and partitions that two\n"
     "members had at the same time. Exit code 0 only if there are none. Creates a\n"
     "topic and two groups named leat-verify-*, and deletes them at the end. Meanwhile\n"
     "you may kill brokers, cut them off or fill their disks.\n"
     "\n"
     "With --compact one producer writes keyed records and tombstones to a compacted\n"
     "topic, which is scanned from its beginning again and again. Reports keys whose\n"
     "newest value is missing, deleted keys that have a value again, and offsets that\n"
     "hold something other than what was written there.\n"
     "\n"
     "With --transactions three producers commit and abort transactions, are fenced, or\n"
     "time out. Reports committed records that are missing, uncommitted ones that were\n"
     "read, and group offsets that do not match the last committed transaction.",
     "  leat verify -d 1h\n"
     "  leat verify -r 3 -c min.insync.replicas=2 --rate 20000 -o json\n"
     "  leat verify --compact -p 1 --bytes 5G --rate 5000",
     FLAGS({'d', "duration", "DURATION", "how long to write records, default 1m", false},
           {0, "bytes", "BYTES", "write until the acknowledged values total this size",
            false},
           {0, "largest", "BYTES", "write values from 30 bytes to this size, at most 16M",
            false},
           {0, "compact", NULL,
            "check a compacted topic; --largest is then 4M by default", false},
           {0, "transactions", NULL, "check transactions and read_committed", false},
           {0, "keys", "N", "with --compact: number of keys, default 100000", false},
           {0, "rate", "N", "records per second, default 2000; 0: no limit", false},
           {'p', "partitions", "N", "partitions of the topic, default 6", false},
           {'r', "replication", "N", "number of replicas; default: the broker's", false},
           {'c', "config", "KEY=VALUE", "a setting of the topic (leat topic options)",
            true},
           {0, "topic", "TOPIC",
            "use this topic and keep it; no other client may write to it", false},
           {0, "every", "DURATION",
            "about how often a member is disturbed or a scan begins, default 15s", false},
           {0, "slow", "DURATION",
            "how long a slowed-down member works on a batch, default 20s", false},
           {0, "calm", NULL, "do not disturb any member", false},
           {0, "keep", NULL, "do not delete the topic and the groups", false}),
     run_verify, false, CHANGES_CLUSTER},

    {"dev", NULL, "[-- COMMAND [ARG...]]", 0, ARGUMENTS_ANY,
     "run a command, or a shell, with a temporary broker",
     "The broker keeps everything in memory and exits with the command, whose exit code\n"
     "is returned. Programs find it through LEAT_BROKERS, BOOTSTRAP_SERVERS and\n"
     "KAFKA_BOOTSTRAP_SERVERS.",
     "  leat dev -- pytest\n  leat dev -c num.partitions=6",
     FLAGS({'c', "config", "KEY=VALUE", "a setting of the broker (leatd --help)", true}),
     run_dev, true, CHANGES_FILES},

    {"log", "dump", "PATH...", 1, ARGUMENTS_ANY,
     "print what a segment, a log directory or the quarantine holds",
     "Reads files, not a broker; changes nothing. A damaged batch is reported, the "
     "intact\n"
     "batches after it are printed, and the exit code is 1. To read the quarantine of a\n"
     "data directory, name it or a directory in it. The records of a transaction have\n"
     "the key \"transaction\": committed, aborted, open or unknown.",
     "  leat log dump --records /var/lib/leatd/quarantine",
     FLAGS({0, "records", NULL, "every record, not only the batches", false},
           {'c', "count", "N", "exit after N batches", false}),
     run_log_dump, true, CHANGES_NOTHING},
    {"log", "salvage", "DIR TOPIC/P", 2, 2, "produce the records of segment files again",
     "Produces the records in one partition's folder to an existing partition, with "
     "their\n"
     "keys, values, headers and timestamps. Leaves out markers, aborted records, and\n"
     "transactions whose outcome the files do not show, and counts them. Damage is\n"
     "reported and skipped. A second run produces the records again.",
     "  leat log salvage /var/lib/leatd/quarantine/FOLDER orders/0 --from 1500 --to 1999 "
     "-n",
     FLAGS({0, "from", "N", "the first offset in the files to produce", false},
           {0, "to", "N", "the last offset in the files to produce", false}),
     run_log_salvage, false, CHANGES_CLUSTER},
    {"log", "verify", "PATH...", 1, ARGUMENTS_ANY,
     "check the batches and snapshots of files or a data directory",
     "Stop the broker first. Names the offsets whose records are missing; those that\n"
     "compaction removed do not count, nor does the quarantine. Exit code 1 when\n"
     "something is damaged or missing. A missing first or last segment looks like a\n"
     "shorter log and is not reported. Changes nothing.",
     "  leat log verify -q /var/lib/leatd", NULL, run_log_verify, true, CHANGES_NOTHING},

    {"profile", "list", "", 0, 0, "list profiles", NULL, NULL, NULL, run_profile_list,
     true, CHANGES_NOTHING},
    {"profile", "create", "NAME [KEY=VALUE...]", 1, ARGUMENTS_ANY,
     "create or replace a profile", NULL,
     "  leat profile create prod bootstrap.servers=b1:9092,b2:9092", FLAGS(PASSWORD_FLAG),
     run_profile_create, true, CHANGES_FILES},
    {"profile", "use", "NAME", 1, 1, "use a profile from now on", NULL, NULL, NULL,
     run_profile_use, true, CHANGES_FILES},
    {"profile", "show", "", 0, 0, "show the effective settings and their sources", NULL,
     NULL, NULL, run_profile_show, true, CHANGES_NOTHING},
    {"profile", "delete", "NAME", 1, 1, "delete a profile", NULL, NULL, NULL,
     run_profile_delete, true, CHANGES_FILES},

    {"completion", NULL, "bash|zsh|fish", 1, 1, "print the shell's completion script",
     "Completes commands, flags, and the names of topics, groups and users. Names come\n"
     "from the brokers that -b, -P and -X on the line select. It never asks for a\n"
     "password, and offers no names if no broker answers within a second.",
     "  source <(leat completion bash)\n"
     "  source <(leat completion zsh)\n"
     "  leat completion fish | source",
     NULL, run_completion, true, CHANGES_NOTHING},
    {"man", NULL, "", 0, 0, "print the man page (leat man | man -l -)", NULL, NULL, NULL,
     run_man, true, CHANGES_NOTHING},
    {"help", NULL, "[NOUN [VERB]]", 0, 2, "show this help, or a command's", NULL, NULL,
     FLAGS({0, "json", NULL, "print the whole command table, for programs", false}),
     run_help, true, CHANGES_NOTHING},
    {"version", NULL, "", 0, 0, "print the version of this tool", NULL, NULL, NULL,
     run_version, true, CHANGES_NOTHING},
    {"__complete", NULL, "SHELL WORD...", 1, ARGUMENTS_ANY,
     "candidates for the shell's completion", NULL, NULL, NULL, run_complete, false,
     CHANGES_NOTHING},
    {0},
};

const struct grammar grammar = {commands, global_flags};
