foreach name, how : {
  'fetch': fake_storage,
  'leader': pure,
  'partition_invariant': fake_storage + {'sources': '../replication/fleet.c'},
  'produce': fake_storage,
  'produce_restore': fake_storage,
  'record_time': sim_storage,
  'requests': fake_storage + {'dependencies': fake_storage['dependencies'] + [fail_alloc_dep]},
  'skipped_tail': sim_storage,
  'strangers': pure,
}
  unit_tests += {
    'broker/core/records/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      kwargs: how,
    ),
  }
endforeach
unit_tests += {
  'broker/core/records/test_partition.c': executable(
    'test_partition',
    'test_partition.c',
    '../replication/fleet.c',
    kwargs: fake_storage,
  ),
}
