# Thin clients and limit probes for tests/bench/run.
executable(
  'load',
  'consume.c',
  'kafka.c',
  'main.c',
  'nats.c',
  'produce.c',
  'redis.c',
  'wire.c',
  measuring,
  include_directories: root,
  dependencies: [proto_dep, threads],
)
executable(
  'limits',
  'limits.c',
  measuring,
  include_directories: root,
  dependencies: [disk_dep, threads],
)
