# Mirrors the source tree: tests/unit/storage/store/log/test_log.c tests storage/store/log/log.c. Each layer's tests
# link that layer and those below, whole, so an upward call does not link. Each folder adds
# its programs by their paths below this one.
unit_tests = {}
subdir('proto')
subdir('storage')
subdir('broker')
subdir('client')
subdir('tools')
subdir('bench')

threaded = ['broker/io/test_mailbox.c']
# Half a minute each with sanitizers: tests/run has them in the release build, `long` in both.
expensive = [
  'broker/core/node/test_health.c',
  'broker/core/quorum/test_raft.c',
  'broker/core/recovery/test_recovery.c',
  'broker/core/replication/test_faults.c',
  'broker/core/replication/test_snapshots.c',
  'storage/journal/test_journal_crash.c',
  'storage/store/repair/test_damaged_offsets.c',
]
foreach path, program : unit_tests
  suites = path in threaded ? ['unit', 'threads'] : ['unit']
  if path in expensive
    suites = sanitized ? ['search'] : ['unit', 'sim']
  endif
  test('tests/unit/' + path, program, suite: suites, timeout: 400)
endforeach
