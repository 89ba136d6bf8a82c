# Pure parts first; then the coordinator by itself, over a log in memory.
group_scene = static_library(
  'groupscene',
  'fold.c',
  'scene.c',
  'scene_classic.c',
  'scene_log.c',
  meson.project_source_root() / 'storage/epochs.c',
  dependencies: [broker_core_dep, proto_dep, check],
  include_directories: root,
)
foreach name : [
  'assign', 'classic', 'classic_storm', 'commits', 'coordinator', 'group', 'instance',
  'limits', 'protocols', 'reconcile', 'storm', 'unrest', 'unused',
]
  unit_tests += {
    'broker/core/group/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      link_with: group_scene,
      kwargs: pure,
    ),
  }
endforeach
