# `storage` is linked whole, so an upward call would not link.
storage_scenes = static_library(
  'storagescenes',
  'journal_scene.c',
  'machine_scene.c',
  'start_scene.c',
  'store_scene.c',
  'table_scene.c',
  dependencies: [simdisk_dep, proto_dep, check],
  include_directories: root,
)
# Calls that a test intercepts.
wrapped = {
  'store_boundaries': ['-Wl,--wrap=journal_small_us'],
  'store_edges': ['-Wl,--wrap=hot_pool_trim'],
  'compaction_faults': [
    '-Wl,--wrap=compact_keeps,--wrap=key_map_put,--wrap=key_map_get',
    '-Wl,--wrap=filter_batch,--wrap=log_read_cold,--wrap=store_submit',
    '-Wl,--wrap=skim_begin,--wrap=segment_use',
  ],
}
foreach name : [
  'store_boundaries',
  'compaction_edges', 'journal_edges', 'start_edges', 'store_edges',
  'quarantine', 'reaper', 'repair',
  'bulk', 'compact', 'compaction_faults', 'compaction_sizes', 'compaction_turns', 'compactor',
  'damage', 'damaged_offsets', 'disk', 'epochs', 'expiry', 'hot_buffer', 'index',
  'journal', 'journal_crash', 'journal_forged',
  'checkpoint', 'large_files', 'machine_snapshot', 'producer_budget',
  'log_load', 'recover',
  'log', 'log_cached', 'log_committed', 'log_read', 'log_replica', 'machine', 'marks', 'piece', 'producers', 'retention', 'store', 'store_crash',
]
  program = executable(
    'test_' + name,
    'test_' + name + '.c',
    include_directories: root,
    link_with: storage_scenes,
    link_whole: storage_lib,
    link_args: wrapped.get(name, []),
    dependencies: [simdisk_dep, disk_dep, proto_dep, check],
  )
  if name == 'large_files' # 1 GiB of memory
    test('tests/unit/storage/test_large_files.c', program, suite: 'search', timeout: 600)
  elif name != 'store_crash'
    unit_tests += {'storage/test_' + name + '.c': program}
  else
    # Half of the seeds each: SWEEP_SEED is the first.
    foreach first, last : sanitized ? {'1': '3', '4': '6'} : {'1': '6', '7': '12'}
      test(
        'tests/unit/storage/test_store_crash.c',
        program,
        suite: 'unit',
        timeout: 400,
        priority: 10, # the others fit beside them
        env: {
          'SWEEP_SEED': first,
          'SWEEP_SEEDS': last,
          'SWEEP_STRIDE': sanitized ? '211' : '53',
        },
      )
    endforeach
    test(
      'tests/unit/storage/test_store_crash.c',
      program,
      suite: 'search',
      timeout: 0,
      env: {'SWEEP_SEED': sanitized ? '7' : '13', 'SWEEP_SEEDS': sanitized ? '40' : '300'},
    )
  endif
endforeach

foreach name : ['disk_edges', 'disk_faults', 'disk_loan']
  unit_tests += {
    'storage/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      include_directories: root,
      dependencies: [syscall_faults_dep, simdisk_dep, disk_dep, proto_dep, check],
    ),
  }
endforeach
