# The shell without a broker: sockets in pairs, and a node that does as the test says.
io_scene = static_library(
  'ioscene',
  'fake_node.c',
  'pair.c',
  'scene.c',
  # tests/fuzz has words of its own for what check would say.
  dependencies: [broker_io_dep, check.partial_dependency(compile_args: true, includes: true)],
  include_directories: root,
)
foreach name : [
  'agreement', 'certificates', 'connection', 'data_dir', 'door', 'encrypted', 'hold', 'http', 'https_get', 'kafka', 'large', 'log_sink', 'mailbox', 'metrics_page',
  'moves', 'options', 'output', 'peers', 'processors', 'proof', 'quotas', 'reload', 'secret',
  'session',
]
  unit_tests += {
    'broker/io/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      link_with: io_scene,
      dependencies: [broker_io_dep, identity_dep, check],
      include_directories: root,
    ),
  }
endforeach

unit_tests += {
  'broker/io/test_logins.c': executable(
    'test_logins',
    'test_logins.c',
    dependencies: [broker_io_dep, token_maker_dep, check],
    include_directories: root,
  ),
}

# With the real node: it tells what that was working on.
unit_tests += {
  'broker/io/test_fatal.c': executable(
    'test_fatal',
    'test_fatal.c',
    dependencies: [broker_io_dep, broker_core_dep, storage_dep, disk_dep, check],
    include_directories: root,
  ),
}
