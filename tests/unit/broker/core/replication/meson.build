# Brokers that copy from each other; storage is under the test's thumb.
fleet = static_library(
  'fleet',
  'fleet.c',
  link_with: fake_node,
  dependencies: [broker_core_dep, storage_dep, proto_dep, check],
  include_directories: root,
)
foreach name : ['catch_up', 'conflicts', 'coordinators', 'elections', 'reachability', 'faults', 'healing', 'idle', 'replication', 'rhythm', 'snapshots', 'sparse', 'throttle']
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

# Each with the calls that it intercepts.
foreach name, wraps : {
  'fetcher': [],
  'follow': [],
  'isr_link': [],
  'repair_link': '-Wl,--wrap=repair_prepare,--wrap=repair_start,--wrap=repair_examine_again',
  'snapshot_link': '-Wl,--wrap=machine_install,--wrap=machine_forget,--wrap=machine_log,--wrap=machine_applied',
}
  unit_tests += {
    'broker/core/replication/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      link_args: wraps,
      kwargs: on_shard_scene,
    ),
  }
endforeach
