foreach name, how : {
  'fetch': fake_storage,
  'leader': pure,
  'partition_invariant': fake_storage + {'sources': '../replication/fleet.c'},
  'produce': fake_storage,
  'produce_memory': fake_storage + {'link_args': '-Wl,--wrap=store_fill'},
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

# One shard whose metadata and peers the test plays.
shard_scene = static_library(
  'shardscene',
  'shard_scene.c',
  dependencies: [broker_core_dep, proto_dep],
  include_directories: root,
)
shard_scene_wraps = declare_dependency(link_args: [
  '-Wl,--wrap=log_hold,--wrap=store_admit,--wrap=store_admit_above,--wrap=store_room',
  '-Wl,--wrap=log_report_deletion,--wrap=quarantine_tail,--undefined=quarantine_log',
])
on_shard_scene = fake_storage + {
  'link_with': [shard_scene, fake_node],
  'dependencies': fake_storage['dependencies'] + [shard_scene_wraps],
}
foreach name : ['accounting', 'fetch_look', 'fetch_read', 'offsets', 'partition_roles', 'registration', 'replica_start', 'time_reader']
  unit_tests += {
    'broker/core/records/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      link_args: name == 'time_reader' ? '-Wl,--wrap=log_read_headers,--wrap=log_indexed_time' : [],
      kwargs: on_shard_scene,
    ),
  }
endforeach
