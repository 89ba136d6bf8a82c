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
transactor = executable('transactor', 'transactor.c', dependencies: [leat_dep])
libleat_reader = executable('reader', 'reader.c', dependencies: [leat_dep])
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

# `system` runs sanitized; `plain` has what also, or only, makes sense without sanitizers: memory,
# full sizes, installation. `quick` is the first tier's: Debian's packages only, and no root.
# Suites, and into how many parts a test is cut that would be waited for. Most of their time all
# of them wait, so tests/run has many at once, and the longest first.
foreach name, how : {
  'broker/test_bad_frames': [['system', 'plain', 'threads'], 1],
  'broker/test_budget': [['plain'], 1],
  'broker/test_churn': [['system', 'threads'], 1],
  'broker/test_fatal': [['system', 'plain'], 1],
  'broker/test_files': [['system', 'threads'], 1],
  'broker/test_hosts': [['system'], 1],
  'broker/test_kill': [['system', 'plain', 'threads'], 4],
  'broker/test_load': [['system', 'plain', 'threads'], 1],
  'broker/test_moves': [['system', 'plain', 'threads'], 1],
  'broker/test_promises': [['system', 'threads'], 1],
  'broker/test_refused_calls': [['system'], 1],
  'broker/test_start': [['system', 'plain', 'threads'], 1],
  'cli/test_backup': [['cluster'], 2],
  'cli/test_backup_consistency': [['cluster'], 1],
  'cli/test_backup_mqtt': [['cluster'], 1],
  'cli/test_cli': [['system', 'threads'], 2],
  'cli/test_cluster_cli': [['cluster'], 2],
  'cli/test_completion': [['system'], 1],
  'cli/test_dry_run': [['cluster'], 1],
  'cli/test_every_command': [[sanitized ? 'long' : 'plain'], 1],
  'cli/test_formats': [[sanitized ? 'long' : 'plain'], 1],
  'cli/test_mqtt': [['cluster'], 1],
  'cli/test_report': [['cluster'], 1],
  'cli/test_salvage': [['system'], 1],
  'cli/test_top': [['cluster'], 1],
  'cli/test_transactions': [['system'], 1],
  'cli/test_verify': [['system', 'threads'], 2],
  'client/test_examples': [['system'], 1],
  'client/test_copy': [['system'], 1],
  'client/test_transactions': [['system'], 1],
  'cluster/test_absent_replica': [['cluster'], 1],
  'cluster/test_broker_zero': [['cluster'], 1],
  'cluster/test_cluster': [['cluster'], 4],
  'cluster/test_cluster_id': [['cluster'], 1],
  'cluster/test_damaged_groups': [['cluster'], 1],
  'cluster/test_dead_process': [['cluster'], 1],
  'cluster/test_disks': [['cluster'], 2],
  'cluster/test_deletion': [['cluster'], 2],
  'cluster/test_empty_disk': [['cluster'], 1],
  'cluster/test_full_disk': [['cluster'], 1],
  'cluster/test_grow': [['cluster'], 1],
  'cluster/test_health': [['cluster'], 1],
  'cluster/test_last_copy': [['cluster'], 1],
  'cluster/test_leaders': [['cluster'], 1],
  'cluster/test_matrix': [['cluster'], 4],
  'cluster/test_matrix_faults': [['cluster'], 3],
  'cluster/test_mqtt': [['cluster'], 1],
  'cluster/test_problems': [['cluster'], 1],
  'cluster/test_protocols': [['quick'], 1],
  'cluster/test_real_size_small': [['cluster'], 2],
  'cluster/test_recover': [['cluster'], 1],
  'cluster/test_stall': [['cluster'], 1],
  'cluster/test_syscalls': [['cluster'], 2],
  'cluster/test_redirect': [['cluster'], 1],
  'cluster/test_thin_link': [['cluster'], 1],
  'console/test_explore': [['cluster'], 1],
  'console/test_mqtt': [['cluster'], 1],
  'console/test_proxy': [['cluster'], 1],
  'console/test_records': [['cluster'], 3],
  'console/test_screens': [['cluster'], 2],
  'deploy/test_deploy': [['plain'], 1],
  'deploy/test_image': [['plain'], 1],
  'deploy/test_monitoring': [['cluster'], 1],
  'gateway/test_access': [['system', 'threads'], 1],
  'gateway/test_decode': [['system', 'threads'], 2],
  'gateway/test_failover': [['cluster'], 1],
  'gateway/test_http_admin': [['system'], 1],
  'gateway/test_http_operate': [['system'], 1],
  'gateway/test_http_records': [['system'], 1],
  'gateway/test_memory': [[sanitized ? 'long' : 'plain'], 1],
  'gateway/test_memory_limit': [['plain'], 1],
  'gateway/test_metrics': [['system', 'threads'], 1],
  'gateway/test_mqtt': [['system'], 1],
  'gateway/test_mqtt_clock': [['plain'], 1],
  'gateway/test_mqtt_memory': [['plain'], 1],
  'gateway/test_mqtt_slow_links': [['plain'], 1],
  'gateway/test_mqtt_slow_readers': [['plain'], 1],
  'gateway/test_mqtt_sessions': [['system', 'threads'], 1],
  'gateway/test_mqtt_transport': [['system', 'threads'], 1],
  'gateway/test_stats': [['system', 'threads'], 1],
  'manual/test_operate': [['cluster'], 1],
  'manual/test_readme': [['cluster'], 1],
  'manual/test_secure': [['cluster'], 1],
  'manual/test_start': [['system'], 1],
  'security/test_audit_log': [['system', 'threads'], 1],
  'security/test_client_certificates': [['system'], 1],
  'security/test_listeners': [['cluster'], 1],
  'security/test_login': [['cluster'], 1],
  'security/test_login_order': [['system'], 1],
  'security/test_permissions': [['cluster'], 1],
  'security/test_quotas': [['system', 'threads'], 1],
  'security/test_secure': [['system'], 1],
  'security/test_secure_rolling': [['cluster'], 1],
  'security/test_tls': [['system'], 1],
  'security/test_token_keys': [['system', 'threads'], 1],
  'upgrade/test_group_migration': [['cluster'], 1],
  'upgrade/test_large_groups': [['cluster'], 1],
  'upgrade/test_upgrade': [['cluster'], 2],
}
  shards = 'cluster' in how[0] ? {'LEAT_TEST_SHARDS': '2'} : system_shards
  foreach part : range(1, how[1] + 1)
    test(
      'tests/system/' + name + '.py',
      python,
      args: files(name + '.py'),
      env: system_env + shards + {'LEAT_TEST_PART': '@0@/@1@'.format(part, how[1])},
      depends: [leatd, leat_tool, gaps, liar, transactor, examples],
      suite: how[0],
      timeout: 600,
      priority: 10 * how[1],
    )
  endforeach
endforeach

# tests/run_tiers.py divides these into jobs.
foreach name : sanitized ? [] : [
  'broker/test_overload',
  'client/test_consumer_model',
  'client/test_transaction_faults',
  'client/test_embed',
  'client/test_large_group',
  'cluster/test_fault_reports',
  'cluster/test_hour',
  'cluster/test_real_size',
  'cluster/test_real_size_transactions',
  'deploy/test_clean_debian',
  'deploy/test_debian',
  'deploy/test_helm',
  'deploy/test_release',
  'upgrade/test_backup_releases',
  'upgrade/test_mqtt_releases',
  'upgrade/test_releases',
  'upgrade/test_transaction_releases',
]
  parts = {
    'deploy/test_clean_debian': 4,
  }.get(name, 1)
  foreach part : range(1, parts + 1)
    test(
      'tests/system/' + name + '.py',
      python,
      args: files(name + '.py'),
      env: system_env + {'LEAT_TEST_PART': '@0@/@1@'.format(part, parts)},
      depends: [leatd, leat_tool, gaps, liar, transactor, examples],
      suite: 'long',
      timeout: 0,
    )
  endforeach
endforeach

# The newest gcc and clang. The oldest, Debian 12's, build the other tests; `extra` has all.
foreach row : sanitized ? [] : [
  ['long', 'Debian13.test_gcc_15 Debian13.test_clang_19'],
  ['extra', 'Debian12'],
  ['extra', 'Debian13'],
]
  test(
    'tests/system/deploy/test_compilers.py',
    python,
    args: [files('deploy/test_compilers.py'), row[1].split()],
    env: system_env,
    depends: leatd,
    suite: row[0],
    timeout: 0,
  )
endforeach

if not sanitized
  test(
    'tests/system/broker/test_overload.py',
    python,
    args: files('broker/test_overload.py'),
    env: system_env + {'LEAT_TEST_MATRIX': '1'},
    depends: [leatd, leat_tool],
    suite: 'extra',
    timeout: 0,
  )
endif
