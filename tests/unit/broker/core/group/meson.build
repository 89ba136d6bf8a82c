# Pure parts first; then the coordinator by itself, over a log in memory.
group_scene = static_library(
  'groupscene',
  'fold.c',
  'scene.c',
  'scene_classic.c',
  'scene_log.c',
  'scene_node.c',
  meson.project_source_root() / 'tests/support/thresholds.c',
  meson.project_source_root() / 'storage/segment/epochs.c',
  dependencies: [broker_core_dep, proto_dep, check],
  include_directories: root,
)
group_wraps = {'test_answer_memory': '-Wl,--wrap=arena_alloc,--wrap=arena_zalloc,--wrap=arena_text'}
foreach name : [
  'classic/test_classic',
  'classic/test_classic_storm',
  'consumer/test_instance',
  'offsets/test_commits',
  'offsets/test_reset',
  'operation/test_limits',
  'operation/test_lobby',
  'operation/test_unused',
  'state/test_assign',
  'state/test_group',
  'state/test_group_invariant',
  'state/test_protocols',
  'state/test_reconcile',
  'state/test_split',
  'test_answer_memory',
  'test_coordinator',
  'test_monitoring',
  'test_migration',
  'test_storm',
  'test_unrest',
]
  unit_tests += {
    'broker/core/group/' + name + '.c': executable(
      name.split('/')[-1],
      name + '.c',
      link_with: group_scene,
      # The scene's node_call, not the core's.
      link_args: ['-Wl,--undefined=node_call', group_wraps.get(name, [])],
      kwargs: pure,
    ),
  }
endforeach
