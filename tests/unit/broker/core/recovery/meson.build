# Offline recovery, on real storage over the simulated disk.
foreach name : ['overlay', 'recovery']
  unit_tests += {
    'broker/core/recovery/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      kwargs: sim_storage,
    ),
  }
endforeach
