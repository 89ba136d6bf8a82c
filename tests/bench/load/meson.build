# Thin clients and limit probes for tests/bench/run.
executable(
  'load',
  'consume.c',
  'kafka.c',
  'main.c',
  'nats.c',
  'produce.c',
  'redis.c',
  'times.c',
  'wire.c',
  measuring,
  include_directories: root,
  dependencies: [proto_dep, threads],
)
executable(
  'bare_server',
  'bare_server.c',
  'times.c',
  measuring,
  include_directories: root,
  dependencies: [disk_dep, threads],
)
