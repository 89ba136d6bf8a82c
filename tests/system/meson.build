# Real processes. Each test is a Python program that starts the brokers it needs.
python = find_program('python3')
gaps = executable(
  'gaps',
  'gaps.c',
  dependencies: [leat_dep],
  include_directories: root,
)
liar = executable(
  'liar',
  'liar.c',
  dependencies: [fake_broker_dep],
  include_directories: root,
)
system_env = {
  'LEAT_TEST_BUILD': meson.project_build_root(),
  'PYTHONPATH': meson.current_source_dir(),
  'PYTHONDONTWRITEBYTECODE': '1',
}
# How many shards the brokers have; those of `system` choose themselves in a plain build.
system_shards = {'none': {}, 'thread': {'LEAT_TEST_SHARDS': '2'}}.get(
  get_option('b_sanitize'),
  {'LEAT_TEST_SHARDS': '4'},
)

# Suites, and into how many parts a test is cut that would be waited for. Most of their time all
# of them wait, so tests/run has many at once, and the longest first.
foreach name, how : {
  'audit_log': [['system', 'threads'], 1],
  'backup': [['cluster'], 2],
  'bad_frames': [['system', 'threads'], 1],
  'broker_zero': [['cluster'], 1],
  'churn': [['system', 'threads'], 1],
  'cli': [['system', 'threads'], 2],
  'client_certificates': [['system'], 1],
  'cluster': [['cluster'], 4],
  'cluster_cli': [['cluster'], 2],
  'deploy': [['system'], 1],
  'disks': [['cluster'], 2],
  'embed': [['system'], 2],
  'every_command': [['system'], 1],
  'examples': [['system'], 1],
  'fatal': [['system'], 1],
  'files': [['system', 'threads'], 1],
  'grow': [['cluster'], 1],
  'health': [['cluster'], 1],
  'image': [['system'], 1],
  'kill': [['system', 'threads'], 4],
  'last_copy': [['cluster'], 1],
  'leaders': [['cluster'], 1],
  'listeners': [['cluster'], 1],
  'load': [['system', 'threads'], 1],
  'login': [['cluster'], 1],
  'login_order': [['system'], 1],
  'matrix': [['cluster'], 4],
  'matrix_faults': [['cluster'], 3],
  'moves': [['system', 'threads'], 1],
  'permissions': [['cluster'], 1],
  'problems': [['cluster'], 1],
  'promises': [['system', 'threads'], 1],
  'quotas': [['system', 'threads'], 1],
  'readme': [['cluster'], 1],
  'real_size_small': [['cluster'], 2],
  'recover': [['cluster'], 1],
  'refused_calls': [['system'], 1],
  'secure': [['system'], 1],
  'secure_rolling': [['cluster'], 1],
  'stall': [['cluster'], 1],
  'start': [['system', 'threads'], 1],
  'syscalls': [['cluster'], 2],
  'thin_link': [['cluster'], 1],
  'tls': [['system'], 1],
  'token_keys': [['system', 'threads'], 1],
  'upgrade': [['cluster'], 2],
  'verify': [['system', 'threads'], 2],
}
  shards = 'cluster' in how[0] ? {'LEAT_TEST_SHARDS': '2'} : system_shards
  foreach part : range(1, how[1] + 1)
    test(
      'tests/system/test_' + name + '.py',
      python,
      args: files('test_' + name + '.py'),
      env: system_env + shards + {'LEAT_TEST_PART': '@0@/@1@'.format(part, how[1])},
      depends: [leatd, leat_tool, gaps, liar, examples],
      suite: how[0],
      timeout: 600,
      priority: 10 * how[1],
    )
  endforeach
endforeach

if get_option('b_sanitize') == 'none'
  foreach name : [
    'archive', 'backup_releases', 'clean_debian', 'compilers', 'consumer_model', 'debian',
    'fault_reports', 'hour', 'large_group', 'real_size', 'releases',
  ]
    test(
      'tests/system/test_' + name + '.py',
      python,
      args: files('test_' + name + '.py'),
      env: system_env,
      depends: [leatd, leat_tool],
      suite: 'long',
      timeout: 0,
      priority: name == 'hour' ? 1 : 0, # the others run beside it
    )
  endforeach
endif
