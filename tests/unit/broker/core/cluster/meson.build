foreach name, how : {
  'clock_check': fake_storage,
  'member': pure,
}
  unit_tests += {
    'broker/core/cluster/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      kwargs: how,
    ),
  }
endforeach
foreach name : ['controller_brokers', 'controller_elections', 'controller_operators', 'controller_zero', 'findings', 'upkeep']
  unit_tests += {
    'broker/core/cluster/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      'calls.c',
      'controller_scene.c',
      kwargs: fake_storage,
    ),
  }
endforeach
