# Pure decisions, many seeds. SEED=n runs one of them, SEEDS=n so many, CK_RUN_CASE=five one
# kind of weather. Then the same carried out, on real storage over simulated disks.
foreach name, how : {
  'raft': pure,
  'quorum': sim_storage,
}
  unit_tests += {
    'broker/core/quorum/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      name + 's.c',
      kwargs: how,
    ),
  }
endforeach

# One member, whose peers the test plays.
foreach name : ['broker_zero', 'follow', 'history', 'members', 'serve']
  unit_tests += {
    'broker/core/quorum/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      'scripted.c',
      kwargs: sim_storage,
    ),
  }
endforeach
