# SPDX-License-Identifier: Apache-2.0
"""Where Leat answers otherwise than Kafka, and why that is meant so.

A rule only gives the reason. Leat's whole answer to each such question, in each version, is in
leat_answers/, and no other passes.
"""
import dataclasses
import re
from typing import Any


@dataclasses.dataclass
class Different:
    """Patterns that all rows of a difference match. An absent field, or no error, is 0."""
    why: str
    api: str = ""
    question: str = ""
    field: str = ""
    kafka: str = ""
    ours: str = ""

    def fits(self, api: str, question: str, rows: list[tuple[str, Any, Any]]) -> bool:
        return bool(re.search(self.api, api) and re.search(self.question, question)) and all(
            re.search(self.field, field) and re.search(self.kafka, str(kafka))
            and re.search(self.ours, str(ours)) for field, kafka, ours in rows)


REASONS = [
    Different("Kafka fails on it, and we say what is wrong or answer",
              kafka="^(UNKNOWN_SERVER_ERROR|no answer)$"),

    Different("a NUL in a name is told as U+0001", kafka="\0", ours="\1"),
    Different("what is asked twice is answered twice",
              "^(DescribeLogDirs|ElectLeaders|Produce|Fetch|ListOffsets|DeleteRecords)$",
              " twice$", r"\[1\]|^items$|base_offset$"),
    Different("a repeated resource is described once", "DescribeConfigs", "resources twice$",
              r"^resources\[1\]", ours="^0$"),
    Different("a partition that is named twice is not reassigned", "AlterPartitionReassignments",
              " twice$", kafka="^0$", ours="^INVALID_REQUEST$"),
    Different("a topic without partitions is answered as it was asked for",
              question="topics.partitions empty$", field="(name|topic_id)$"),

    # Transactions.
    Different("versions 4 and 5 of AddPartitionsToTxn are for use between Kafka's brokers",
              "ApiVersions", "newest version: AddPartitionsToTxn$", ours="^3$"),
    Different("partitions do not store the coordinator's epoch", "DescribeProducers",
              "^of transactions", "coordinator_epoch$"),
    Different("an id is described once, which bounds the response", "DescribeTransactions",
              "a repeated id$", r"^transactions\[1\]"),
    Different("the response waits for the abort of the open transaction, instead of a retry",
              "InitProducerId", kafka="^CONCURRENT_TRANSACTIONS$", ours="^0$"),
    Different("a fenced producer cannot abort its successor's transaction", "InitProducerId",
              "ongoing, epoch [-+]1$", kafka="^CONCURRENT_TRANSACTIONS$",
              ours="^(PRODUCER_FENCED|INVALID_PRODUCER_EPOCH)$"),
    Different("Kafka Streams recovers from this answer, which Kafka adopts with KAFKA-20785",
              "EndTxn", "commit, aborted, epoch -1$", kafka="^INVALID_TXN_STATE$",
              ours="^PRODUCER_FENCED$"),
    Different("a transactional id has at most 1024 bytes", "InitProducerId", "of 1025 bytes$",
              ours="^INVALID_REQUEST$"),
    Different("a transaction could commit without records that only the leader had", "Produce",
              "^in a transaction: acks = 1$", ours="^INVALID_REQUIRED_ACKS$"),
    Different("a transaction cannot commit a negative offset", "TxnOffsetCommit",
              "offset = (-|lowest)", kafka="^0$", ours="^OFFSET_OUT_OF_RANGE$"),
    Different("a former member cannot commit in a transaction, even if the group is empty",
              "TxnOffsetCommit", "^of a producer: member_id", kafka="^0$",
              ours="^UNKNOWN_MEMBER_ID$"),
    Different("an operator's marker can only abort an open transaction", "WriteTxnMarkers",
              "(commit|an unknown producer)$", kafka="^0$", ours="^INVALID_(REQUEST|TXN_STATE)$"),

    # Groups.
    Different("who has only been told its id makes no group yet", "JoinGroup", field="state$",
              kafka="^Empty$", ours="^(Dead|0)$"),
    Different("a group has a name", "Group|Offset|FindCoord",
              "group_id (empty|null)|groups = ''|key empty|keys = ''",
              ours="^(INVALID_GROUP_ID|GROUP_ID_NOT_FOUND|Dead)$"),
    Different("the name of a group has no NUL", "Group|Offset|Heart", "with a NUL",
              ours="^INVALID_GROUP_ID$"),
    Different("a negative offset other than -2 removes the committed one, with its metadata",
              "OffsetCommit", r"offset = (?!-2\b)", ours="^(-1|0)$"),
    Different("an empty instance id is none", question="instance_id empty$",
              ours="^(0|MEMBER_ID_REQUIRED)$"),
    Different("a member's protocols and instance have names of at most 249 bytes", "JoinGroup",
              "of 250 characters$", ours="^INVALID_REQUEST$"),
    Different("a negative rebalance timeout means the session timeout", "JoinGroup",
              "rebalance_timeout_ms = (-|lowest)", ours="^(CompletingRebalance|1)$"),
    Different("a group that is not there has no members", "OffsetCommit",
              kafka="^ILLEGAL_GENERATION$", ours="^UNKNOWN_MEMBER_ID$"),
    Different("a member of a group that is gone joins again, in the newest versions, too",
              "OffsetCommit", kafka="^GROUP_ID_NOT_FOUND$",
              ours="^(ILLEGAL_GENERATION|UNKNOWN_MEMBER_ID)$"),
    Different("a commit's metadata come back as the bytes that they were", "OffsetCommit",
              "metadata that is no UTF-8$", field="metadata$"),
    Different("leaders' epochs begin at 1, so there is one below the first", "OffsetCommit",
              "leader_epoch one too low$", ours="^<epoch -1>$"),

    # The consumer protocol.
    Different("a member's epoch also rises when it is told to revoke, or gets a partition",
              "ConsumerGroupHeartbeat", "^reconciliation: 0[38]|^subscription: 2|"
              "^of a member: topics empty$", "^member_epoch$", "<same>|<higher>",
              "<same>|<higher>"),
    Different("a member that missed a revocation has its previous epoch and still owns the "
              "partition, so it is not fenced for that", "ConsumerGroupHeartbeat",
              "previous epoch, (owns too much|owned null)$", kafka="^FENCED_MEMBER_EPOCH$",
              ours="^0$"),
    Different("a group is stable if no partition has to move: members need no new epoch",
              "ConsumerGroupDescribe", "with a classic member$|is away$", "state$",
              "^Reconciling$", "^Stable$"),
    Different("a heartbeat with topics and owned partitions is a full one, even without a "
              "rebalance timeout", "ConsumerGroupHeartbeat", "with topics and owned partitions$",
              "^assignment"),
    Different("a member of a missing or classic group is unknown, so it joins again",
              "ConsumerGroupHeartbeat",
              "^join: member_epoch|^of a member: (group_id|leaves an unknown group)|"
              "^classic group: heartbeat", kafka="^GROUP_ID_NOT_FOUND$",
              ours="^UNKNOWN_MEMBER_ID$"),
    Different("a static member that has left temporarily is unknown until it joins again",
              "ConsumerGroupHeartbeat", "heartbeat while away$", kafka="^FENCED_MEMBER_EPOCH$",
              ours="^UNKNOWN_MEMBER_ID$"),
    Different("a static member may repeat its join, whose response may have been lost",
              "ConsumerGroupHeartbeat", "^static member: joins again with its id$",
              kafka="^UNRELEASED_INSTANCE_ID$", ours="^0$"),
    Different("a member id is at most 64 bytes of printable ASCII without spaces",
              "ConsumerGroupHeartbeat", "^join: member_id (of|with|that)", kafka="^0$",
              ours="^INVALID_REQUEST$"),
    Different("instance and rack ids have at most 249 bytes, and an instance id has no NUL",
              "ConsumerGroupHeartbeat", "(instance|rack)_id of 250|instance_id with a NUL",
              kafka="^0$", ours="^INVALID_REQUEST$"),
    Different("a rebalance timeout is not negative", "ConsumerGroupHeartbeat",
              "^join: rebalance_timeout_ms = (lowest|-2)$", kafka="^0$", ours="^INVALID_REQUEST$"),
    Different("patterns may have possessive and long repetitions, which RE2 refuses",
              "ConsumerGroupHeartbeat", r"^pattern: join with '(a\+\+|a\{1001)",
              kafka="^INVALID_REGULAR_EXPRESSION$", ours="^0$"),
    Different("offsets may be fetched with the previous member epoch, as in a heartbeat",
              "OffsetFetch", "with a member epoch: previous$", kafka="^STALE_MEMBER_EPOCH$",
              ours="^0$"),
    Different("a negative member epoch marks a request from outside the group, even with a member "
              "id", "OffsetCommit|OffsetFetch", "with a member epoch: negative$",
              kafka="^(STALE_MEMBER_EPOCH|UNSUPPORTED_VERSION)$", ours="^(ILLEGAL_GENERATION|0)$"),
    Different("DescribeGroups also describes consumer groups, so that older tools show them",
              "^DescribeGroups", "^of a consumer group", kafka="^(Dead|GROUP_ID_NOT_FOUND|0)$"),
    Different("the default heartbeat interval is 3 s", "DescribeConfigs",
              "default heartbeat interval$", "value$", "^5000$", "^3000$"),
    Different("a group's timeouts have the wider ranges of the broker's settings",
              "IncrementalAlterConfigs", r"^of a group: consumer\.(session.timeout.ms=(10000|60001)"
              "|heartbeat.interval.ms=(1000|15001))$", kafka="^INVALID_CONFIG$", ours="^0$"),
    Different("there are no share groups, and no settings for them", "IncrementalAlterConfigs",
              r"^of a group: share\.", kafka="^0$", ours="^INVALID_CONFIG$"),

    # Topics, settings, the cluster.
    Different("a topic that is made by asking for it is there at once", "Metadata",
              "it is made|topics.name (unknown|of 249)", ours="^0$"),
    Different("metrics do not mix up names with dots and underscores", "CreateTopics", "of twins$",
              ours="^0$"),
    Different("a topic that is only checked gets no id", "CreateTopics", "validate_only true",
              "topic_id$"),
    Different("units and capitals are understood", "Configs|CreateTopics",
              "=7d$|=COMPACT$|=GZIP$|=TRUE$", ours="^(0|true)$"),
    Different("a setting is told as it is kept, however it was written", "CreateTopics",
              "setting: ", "value$"),
    Different("a limit that cannot hold is refused", "Configs|CreateTopics",
              "retention.bytes=-2$|max.message.bytes=2147483647$|min.insync.replicas=2$",
              ours="^INVALID_CONFIG$"),
    Different("a setting of older Kafkas is taken, and does nothing", "Configs|CreateTopics",
              "message.downconversion.enable", ours="^0$"),
    Different("an empty list of assignments is none", "CreatePartitions", "assignments empty$",
              ours="^0$"),
    Different("a topic that is not there is called that", "AlterConfigs", "that is not there$",
              ours="^UNKNOWN_TOPIC_OR_PARTITION$"),
    Different("what a list already lacks or has is no error", "IncrementalAlterConfigs",
              "operation 2 of cleanup.policy with ''", ours="^0$"),
    Different("all brokers' settings may be replaced as a whole", "^AlterConfigs", "all brokers$",
              ours="^0$"),
    Different("settings change while brokers run where Kafka's need a restart",
              "IncrementalAlterConfigs", "of a broker: ", kafka="^INVALID", ours="^0$"),
    Different("what no broker can change is an invalid setting, not an invalid request",
              "IncrementalAlterConfigs", "of a broker: ", kafka="^INVALID_REQUEST$",
              ours="^INVALID_CONFIG$"),
    Different("a broker's setting that does not exist is refused", "IncrementalAlterConfigs",
              "no.such.setting|max.connections.per.ip", ours="^INVALID_CONFIG$"),
    Different("Kafka stores its default of min.insync.replicas as if somebody had set it, and its "
              "segment.bytes is an int, not a long",
              "DescribeConfigs", "what tools show|with synonyms", field="source$|type$|synonyms"),
    Different("a setting that follows from others has a value", "DescribeConfigs", "broker$",
              "value$"),
    Different("a cursor beyond a topic's partitions continues with the next topic",
              "DescribeTopicPartitions", "cursor.partition = highest$",
              field=r"^next_cursor|^topics\[1\]"),
    Different("controllers have no listener of their own", "DescribeQuorum",
              field=r"listeners\[0\]\.name$", ours="^PLAINTEXT$"),
    Different("elections are told of where one was needed or refused", "ElectLeaders",
              "topics null$", ours="^0$"),
    Different("the id of a topic is told where it was asked for", "DeleteTopics",
              "once by name and once by id", field="topic_id$"),

    # Records in and out.
    Different("what came twice stands twice, so the next one has a later place", "Produce",
              "acks = 1$", "base_offset$"),
    Different("nobody who comes as a client is a replica", "Fetch", "replica_id = ", ours="^0$"),
    Different("a fetch from the start of the log has no earlier record that could diverge",
              "Fetch", "last_fetched_epoch = ", ours="^0$"),
    Different("a leader numbers the batch anew, whatever it had", "Produce", "from offset 5",
              ours="^0$"),
    Different("no consumer could tell two records of one offset apart", "Produce",
              "two records of one offset", ours="^INVALID_RECORD$"),
    Different("bytes behind a batch belong to nobody", "Produce", "a byte too many",
              ours="^INVALID_RECORD$"),
    Different("only a broker says that a time is the broker's", "Produce", "the broker's time",
              ours="^INVALID_TIMESTAMP$"),
    Different("by default clocks may differ as much as they like", "Produce", "from tomorrow",
              ours="^0$"),
    Different("a batch that was repeated was not appended a second time", "Produce",
              "first again", "log_append_ms$"),
    Different("a producer's number needs an epoch", "Produce", "no epoch", ours="^INVALID_RECORD$"),
    Different("it may have overtaken another batch, and comes again", "Produce",
              "(unknown producer|first,) in the middle",
              ours="^(NOT_LEADER_OR_FOLLOWER|KAFKA_STORAGE_ERROR)$"),
    Different("where the log begins is told", "Produce", "two at once|two batches",
              "log_start_offset$"),
    Different("it is the broker's clock that says when somebody wrote last", "DescribeProducers",
              field="last_timestamp$"),

    # Users.
    Different("a user may get keys for both hashes at once, as kafka-configs.sh is documented",
              "AlterUserScram", "both hashes|one hash for the other", "error$",
              "DUPLICATE_RESOURCE|RESOURCE_NOT_FOUND"),
    Different("a password is kept with a salt", "AlterUserScram", "salt empty", "error$"),
]
assert len({r.why for r in REASONS}) == len(REASONS), "rules are counted by their reasons"


def reason(api: str, question: str, rows: list[tuple[str, Any, Any]]) -> str | None:
    return next((r.why for r in REASONS if r.fits(api, question, rows)), None)
