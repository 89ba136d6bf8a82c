// SPDX-License-Identifier: Apache-2.0
// What the console reads of the HTTP API (broker/core/rest/openapi.json). Not shipped.

type Content = import("preact").ComponentChildren;

interface Session {
  principal: string;
  administrator: boolean;
  /** The broker keeps MQTT sessions, and the user may list them. */
  mqtt: boolean;
  /** What the user may do to the topic or group that was asked about. */
  operations?: string[];
  access: "read-only" | "records" | "all";
  broker: number;
  version: string;
}

interface Traffic {
  produced_records: number | null;
  produced_bytes: number | null;
  fetched_bytes: number | null;
}

interface TopicStats extends Traffic {
  name: string;
  partitions: number;
  replication: number;
  under_replicated: number;
  offline: number;
  records: number | null;
  size_bytes: number | null;
  logs?: { partition: number; start_offset: number | null; end_offset: number | null; size_bytes: number | null }[];
}

interface TopicsStats { time_ms: number; unreachable: number[]; topics: TopicStats[] }

interface BrokerStats extends Traffic {
  id: number;
  reachable: boolean;
  disk_bytes: number | null;
  free_bytes: number | null;
  log_bytes: number | null;
}

interface BrokersStats { time_ms: number; brokers: BrokerStats[] }

interface GroupOffset {
  topic: string;
  partition: number;
  offset: number;
  end_offset: number | null;
  lag: number | null;
  lag_ms: number | null;
}

interface GroupStats {
  name: string;
  state: string;
  members: number;
  topics: string[];
  lag: number | null;
  lag_ms: number | null;
  offsets?: GroupOffset[];
  uncommitted?: Omit<GroupOffset, "offset" | "lag_ms">[];
}

interface GroupsStats { time_ms: number; /** null: the coordinator does not answer */ groups: GroupStats[] | null }

interface GroupDescription {
  members: Member[];
  last_rebalance?: { reason: string; timestamp_ms: number };
}

interface Member {
  id: string;
  client_id: string;
  host: string;
  protocol?: string;
  assigned: { topic: string; partitions: number[] }[];
}

interface ResetRow {
  topic: string; topic_id?: string; partition: number; before: number | null; offset: number; leader_epoch?: number;
}

interface Partition {
  partition: number;
  leader: number | null;
  replicas: number[];
  in_sync: number[];
  start_offset: number | null;
  end_offset: number | null;
  offset_at_time?: number | null;
}

interface Topic { name: string; topic_id: string; partitions: Partition[] }

interface Setting {
  name: string;
  value: string;
  default: string;
  origin: string;
  type: string;
  range: string;
  description: string;
  dynamic: boolean;
}

interface RecordSchema { format: string; id?: number; guid?: string }

interface StoredRecord {
  topic: string;
  partition: number;
  offset: number;
  timestamp_ms: number;
  key: string | null;
  key_base64?: string;
  value: string | null;
  value_base64?: string;
  headers?: { name: string; value: string | null; value_base64?: string }[];
  key_schema?: RecordSchema;
  key_error?: string;
  value_schema?: RecordSchema;
  value_error?: string;
  transactional?: true;
  /** Set by resolveOutcomes. */
  transaction?: "committed" | "aborted" | "open" | "unknown";
}

interface RecordPage {
  records: StoredRecord[];
  skipped: { offset: number; count: number }[];
  examined: number;
  unreadable?: number;
  next_offset?: number;
  cursor: string;
}

interface Broker {
  id: number;
  host: string;
  port: number;
  rack: string;
  state: string;
  draining: boolean;
  voter: boolean;
  replicas: number;
  leaders: number;
  out_of_sync: number;
  version: string;
}

interface Brokers { controller: number | null; brokers: Broker[] }

interface Problem {
  kind: string;
  severity: string;
  broker: number | null;
  place: string;
  since_ms: number;
  message: string;
  hint: string;
}

interface Problems { problems: Problem[]; unlisted: number }

interface Move {
  topic: string;
  partition: number;
  replicas: number[];
  adding: number[];
  removing: number[];
  size_bytes: number | null;
  bytes_left: number | null;
}

interface PlannedMove { topic: string; partition: number; from: number[]; to: number[] }

interface PartitionChanges {
  changed: number;
  refused: { topic: string; partition: number; message: string }[];
}

interface User { name: string; mechanisms: string[] }

interface Acl {
  principal: string;
  permission: string;
  operation: string;
  resource: string;
  pattern: string;
  name: string;
  host: string;
}

interface LogLine { time: string; level: string; event: string; message?: string }

interface Events { brokers: { id: number; answered: boolean; events: LogLine[] }[] }

interface Column<Row> {
  name: string;
  /** Makes the column sortable; also the cell, unless there is `cell`. */
  value?: (row: Row) => string | number | null | undefined;
  cell?: (row: Row) => Content;
  /** CSS classes: `number` aligns right, `minor` is hidden on phones. */
  kind?: string;
}

/** Seconds since 1970, and a value for each of them. */
interface Trend { times: number[]; values: (number | null)[] }
