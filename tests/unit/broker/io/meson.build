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
  'auth/test_secret',
  'datadir/test_data_dir',
  'http/test_http_syntax',
  'http/test_metrics_page',
  'net/test_certificates',
  'net/test_door',
  'net/test_http_get',
  'net/test_output',
  'peer/test_peers',
  'peer/test_proof',
  'server/test_connection',
  'server/test_encrypted',
  'server/test_kafka',
  'server/test_moves',
  'server/test_connection_memory',
  'server/test_quotas',
  'server/test_session',
  'sys/test_large',
  'sys/test_log_history',
  'sys/test_log_sink',
  'sys/test_processors',
  'sys/test_reload',
  'test_agreement',
  'test_mailbox',
  'test_options',
]
  unit_tests += {
    'broker/io/' + name + '.c': executable(
      name.split('/')[-1],
      name + '.c',
      link_with: io_scene,
      dependencies: [broker_io_dep, storage_dep, identity_dep, check],
      include_directories: root,
    ),
  }
endforeach

unit_tests += {
  'broker/io/http/test_http.c': executable(
    'test_http',
    'http/test_http.c',
    link_with: io_scene,
    dependencies: [broker_io_dep, storage_dep, identity_dep, check],
    include_directories: root,
  ),
  'broker/io/peer/test_link.c': executable(
    'test_link',
    'peer/test_link.c',
    link_with: io_scene,
    link_args: '-Wl,--wrap=resolver_ask,--wrap=lookup_cancel,--wrap=connect',
    dependencies: [broker_io_dep, storage_dep, identity_dep, check],
    include_directories: root,
  ),
  'broker/io/auth/test_logins.c': executable(
    'test_logins',
    'auth/test_logins.c',
    dependencies: [broker_io_dep, token_maker_dep, check],
    include_directories: root,
  ),
}

# With the real node: it tells what that was working on.
unit_tests += {
  'broker/io/sys/test_fatal.c': executable(
    'test_fatal',
    'sys/test_fatal.c',
    dependencies: [broker_io_dep, broker_core_dep, storage_dep, disk_dep, check],
    include_directories: root,
  ),
}
