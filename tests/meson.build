# `meson test` alone is what anybody can repeat. `tests/run long` adds two suites: `long` has real
# brokers, `search` only computes.
add_test_setup(
  'same',
  exclude_suites: ['long', 'search'],
  is_default: true,
  env: {'UBSAN_OPTIONS': 'halt_on_error=1:print_stacktrace=1'}, # else it only talks
)

# Sanitized programs take several times as long: what tries many places tries fewer of them.
sanitized = get_option('b_sanitize') != 'none'

subdir('support')
subdir('sim')
subdir('unit')
subdir('fuzz')
subdir('bench')
subdir('system')
subdir('clients')
subdir('odd')
subdir('coverage')
subdir('mutate')
