# What a test may lean on. Pure decisions link the core without storage.
pure = {
  'dependencies': [broker_core_dep, proto_dep, check],
  'include_directories': root,
}

# Whole requests against a node whose storage is under the test's thumb.
fake_node = static_library(
  'fakenode',
  'asks.c',
  '../../../support/fake_files.c',
  '../../../support/fake_deletion.c',
  '../../../support/fake_producers.c',
  '../../../support/fake_quarantine.c',
  '../../../support/fake_reserve.c',
  '../../../support/fake_store.c',
  '../../../support/thresholds.c',
  '../../../support/fake_wire.c',
  '../../../support/message_text.c',
  dependencies: [broker_core_dep, proto_dep],
  include_directories: root,
)
# The linker must take the fake quarantine before it sees the real one.
fake_quarantine = declare_dependency(link_args: '-Wl,--undefined=quarantine_tail,--undefined=log_transactions')
fake_storage = pure + {
  'link_with': fake_node,
  'dependencies': [broker_core_dep, storage_dep, proto_dep, check, fake_quarantine],
}

# The same on real storage over the simulated disk.
sim_node = static_library(
  'simnode',
  'asks.c',
  '../../../support/fake_wire.c',
  '../../../support/message_text.c',
  '../../../support/sim_media.c',
  dependencies: [broker_core_dep, proto_dep],
  include_directories: root,
)
sim_storage = pure + {
  'link_with': sim_node,
  'dependencies': [broker_core_dep, simdisk_dep, proto_dep, check],
}

subdir('settings')
subdir('security')
subdir('balance')
subdir('metadata')
subdir('shard')
subdir('quorum')
subdir('recovery')
subdir('records')
subdir('coordinator')
subdir('group')
subdir('replication')
subdir('transaction')
subdir('cluster')
subdir('node')
subdir('kafka')
subdir('gateway')
subdir('mqtt')
subdir('stats')
