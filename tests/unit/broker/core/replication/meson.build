# Brokers that copy from each other; storage is under the test's thumb.
fleet = static_library(
  'fleet',
  'fleet.c',
  link_with: fake_node,
  dependencies: [broker_core_dep, storage_dep, proto_dep, check],
  include_directories: root,
)
foreach name : ['catch_up', 'conflicts', 'coordinators', 'faults', 'healing', 'idle', 'replication', 'rhythm', 'snapshots', 'sparse', 'throttle']
  unit_tests += {
    'broker/core/replication/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      link_with: [fleet, fake_node],
      dependencies: [broker_core_dep, storage_dep, proto_dep, check, fake_quarantine],
      include_directories: root,
    ),
  }
endforeach
