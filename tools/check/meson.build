# The house checks: what reviewers would otherwise have to say again and again.
python = find_program('python3')

# Part of every build: an arrow that points up is as wrong as a missing prototype.
custom_target(
  'layers',
  output: 'layers',
  depfile: 'layers.d',
  command: [python, files('layers.py'), meson.project_source_root(), '@OUTPUT@'],
  build_by_default: true,
)
test('tools/check/layers.py', python, args: [files('layers.py'), meson.project_source_root()], suite: 'check', timeout: 240)
test('tools/check/tidy.py', python, args: [files('tidy.py'), meson.project_source_root()], suite: 'check', timeout: 240)
test('tools/check/docs.py', python, args: [files('docs.py'), '--check', meson.project_source_root()], suite: 'check', timeout: 240)
test('tools/check/thresholds.py', python, args: [files('thresholds.py'), meson.project_source_root()], suite: 'check', timeout: 240)
test('tools/check/tree.py', python, args: [files('tree.py'), meson.project_source_root()], suite: 'check', timeout: 240)
test('tools/check/words.py', python, args: [files('words.py'), meson.project_source_root()], suite: 'check', timeout: 240)

if not meson.is_cross_build()
  test('tools/check/cli_page.py', python, args: [files('cli_page.py'), leat_tool, meson.project_source_root()],
       depends: leat_tool, suite: 'check', timeout: 240)
endif

# Sanitizers add symbols of their own.
if get_option('b_sanitize') == 'none'
  test('tools/check/symbols.py', python, args: [files('symbols.py'), proto_lib, json_lib, schema_lib, auth_lib, auth_broker_lib, storage_lib, broker_core_lib],
       suite: 'check', timeout: 240)
endif
