# `storage` is linked whole, so an upward call would not link.
storage_scenes = static_library(
  'storagescenes',
  'disk/disk_trace.c',
  'journal/journal_scene.c',
  'machine/machine_scene.c',
  'recovery/start_scene.c',
  'store/store_scene.c',
  'store/table_scene.c',
  dependencies: [simdisk_dep, proto_dep, check],
  include_directories: root,
)
# Calls that a test intercepts.
wrapped = {
  'store/test_store_boundaries': ['-Wl,--wrap=journal_small_us'],
  'store/test_store_edges': ['-Wl,--wrap=hot_pool_trim'],
  'store/compaction/test_compaction_faults': [
    '-Wl,--wrap=compact_keeps,--wrap=key_map_put,--wrap=key_map_get',
    '-Wl,--wrap=filter_batch,--wrap=log_read_cold,--wrap=store_submit',
    '-Wl,--wrap=skim_begin,--wrap=segment_use',
  ],
}
foreach name : [
  'disk/test_disk',
  'journal/test_hot_buffer',
  'journal/test_journal',
  'journal/test_journal_crash',
  'journal/test_journal_edges',
  'journal/test_journal_forged',
  'machine/test_machine',
  'machine/test_machine_snapshot',
  'recovery/test_recover',
  'recovery/test_start_edges',
  'recovery/test_sync_many',
  'segment/test_damage',
  'segment/test_epochs',
  'segment/test_index',
  'segment/test_marks',
  'segment/test_piece',
  'segment/test_producers',
  'segment/test_retention',
  'segment/test_single_use',
  'segment/test_transactions',
  'store/producers/test_aborted_index',
  'store/flush/test_backlog',
  'store/flush/test_bulk',
  'store/flush/test_checkpoint',
  'store/compaction/test_compact',
  'store/compaction/test_compact_transactions',
  'store/compaction/test_compaction_edges',
  'store/compaction/test_compaction_faults',
  'store/compaction/test_compaction_sizes',
  'store/compaction/test_compaction_turns',
  'store/compaction/test_compactor',
  'store/flush/test_cycle_edges',
  'store/repair/test_damaged_offsets',
  'store/deletion/test_expiry',
  'store/test_full_disk',
  'store/compaction/test_horizon',
  'store/log/test_index_limit',
  'store/test_large_files',
  'store/log/test_log',
  'store/read/test_log_cached',
  'store/log/test_log_committed',
  'store/read/test_log_headers',
  'store/log/test_log_invariant',
  'store/log/test_log_load',
  'store/read/test_log_read',
  'store/log/test_log_replica',
  'store/producers/test_log_transactions',
  'store/read/test_prefetch',
  'store/producers/test_producer_budget',
  'store/deletion/test_quarantine',
  'store/deletion/test_reaper',
  'store/repair/test_repair',
  'store/repair/test_scrub',
  'store/test_store',
  'store/test_store_boundaries',
  'store/test_store_crash',
  'store/test_store_edges',
  'store/repair/test_unreadable',
  'store/deletion/test_verified_deletion',
]
  program = executable(
    name.split('/')[-1],
    name + '.c',
    include_directories: root,
    link_with: storage_scenes,
    link_whole: storage_lib,
    link_args: wrapped.get(name, []),
    dependencies: [simdisk_dep, disk_dep, proto_dep, check],
  )
  if name == 'store/test_large_files' # 1 GiB of memory
    test('tests/unit/storage/store/test_large_files.c', program, suite: 'search', timeout: 600)
  elif name != 'store/test_store_crash'
    unit_tests += {'storage/' + name + '.c': program}
  else
    store_crash = program
    # SWEEP_SEED is the first seed, SWEEP_SEEDS the last.
    foreach first, last : sanitized ? {'1': '3'} : {'1': '6', '7': '12'}
      test(
        'tests/unit/storage/store/test_store_crash.c',
        program,
        suite: sanitized ? ['unit'] : ['unit', 'sim'],
        timeout: 400,
        priority: 10, # the others fit beside them
        env: {
          'SWEEP_SEED': first,
          'SWEEP_SEEDS': last,
          'SWEEP_STRIDE': sanitized ? '211' : '107',
        },
      )
    endforeach
    searched = [['search', '13', '84'], ['search', '85', '156'], ['extra', '157', '300']]
    if sanitized
      searched = [['search', '4', '12'], ['search', '13', '21'], ['extra', '22', '40']]
    endif
    foreach row : searched
      test(
        'tests/unit/storage/store/test_store_crash.c',
        program,
        suite: row[0],
        timeout: 0,
        env: {'SWEEP_SEED': row[1], 'SWEEP_SEEDS': row[2]},
      )
    endforeach
  endif
endforeach

foreach name : [
  'disk/test_disk_edges',
  'disk/test_disk_faults',
  'disk/test_disk_loan',
]
  unit_tests += {
    'storage/' + name + '.c': executable(
      name.split('/')[-1],
      name + '.c',
      include_directories: root,
      dependencies: [syscall_faults_dep, simdisk_dep, disk_dep, proto_dep, check],
    ),
  }
endforeach
