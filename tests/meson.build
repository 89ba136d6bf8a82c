# `meson test` alone is what anybody can repeat. `tests/run long` adds two suites: `long` has real
# brokers, `search` only computes. `extra` has full matrices and further seeds, which run only by name.
add_test_setup(
  'same',
  exclude_suites: ['long', 'search', 'extra', 'lint', 'lint_all', 'coverage', 'plants'],
  is_default: true,
  env: {'UBSAN_OPTIONS': 'halt_on_error=1:print_stacktrace=1'}, # else it only talks
)

# Sanitized programs take several times as long: what tries many places tries fewer of them.
sanitized = get_option('b_sanitize') != 'none'

foreach suite, options : {'lint': ['--recent'], 'lint_all': []}
  test('tests/lint', files('lint'), args: [meson.project_build_root(), options], suite: suite, timeout: 0, priority: 20)
endforeach
test('tests/test_run.py', files('test_run.py'), suite: 'check', timeout: 240, priority: 10)
test('tests/coverage/uncovered.py', files('coverage/uncovered.py'), suite: 'coverage', timeout: 0)

subdir('support')
subdir('sim')
subdir('unit')
if get_option('plants')
  foreach part : range(1, 3)
    test(
      'tests/sim/plants',
      files('sim/plants'),
      args: [leat_sim, meson.current_build_dir() / 'unit/storage'],
      env: {'LEAT_TEST_PART': '@0@/2'.format(part)},
      depends: [disasters, failovers, unit_tests['storage/store/flush/test_bulk.c'], store_crash],
      suite: 'plants',
      timeout: 0,
    )
  endforeach
endif
subdir('fuzz')
subdir('bench')
subdir('system')
subdir('clients')
subdir('odd')
subdir('coverage')
subdir('mutate')
