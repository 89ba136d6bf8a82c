foreach name, how : {
  'groups': fake_storage,
  'hold': fake_storage,
  'limits': fake_storage,
  'node': fake_storage,
  'relay': fake_storage,
  'shards': fake_storage,
  'survival': sim_storage,
  'turmoil': fake_storage,
}
  unit_tests += {
    'broker/core/node/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      kwargs: how,
    ),
  }
endforeach
test(
  'tests/unit/broker/core/node/test_turmoil.c',
  executable(
    'test_turmoil_on_storage',
    'test_turmoil.c',
    c_args: '-DTURMOIL_DAYS=30',
    kwargs: sim_storage,
  ),
  suite: 'unit',
  timeout: 400,
)

unit_tests += {
  'broker/core/node/test_audit.c': executable(
    'test_audit',
    'test_audit.c',
    '../../../../support/named.c',
    kwargs: fake_storage,
  ),
}
# Several brokers.
foreach name, how : {
  'access': fake_storage,
  'clock': sim_storage,
  'forward': fake_storage,
  'group_route': fake_storage,
  'groups_damage': sim_storage,
  'health': sim_storage,
  'problem_list': sim_storage,
  'redirect': fake_storage,
  'replicas': sim_storage,
  'bad_answers': fake_storage,
  'snapshot_transfer': sim_storage,
}
  unit_tests += {
    'broker/core/node/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      '../cluster/calls.c',
      '../replication/fleet.c',
      kwargs: how,
    ),
  }
endforeach
