# Parts of the command-line tool that need no broker; the rest is told in tests/system.
foreach name, parts : {
  'balance_plan': ['balance_flow', 'balance_plan'],
  'bench_use': ['bench_use', 'histogram', 'probe'],
  'command': ['command', 'units', 'words'],
  'format': ['format', 'json_bytes', 'layout', 'output', 'screen', 'table'],
  'histogram': ['histogram'],
  'layout': ['layout', 'screen'],
  'log_walk': ['log_walk'],
  'pace': ['layout', 'output', 'pace', 'screen', 'table'],
  'screen': ['screen'],
  'units': ['units'],
  'verify_hands': ['verify_hands', 'verify_tally'],
  'verify_ledger': ['verify_ledger', 'verify_tally'],
  'verify_model': ['verify_model', 'verify_tally', 'verify_value'],
  'verify_stamp': ['verify_stamp'],
}
  sources = ['test_' + name + '.c']
  foreach part : parts
    sources += '../../../tools/leat' / part + '.c'
  endforeach
  unit_tests += {
    'tools/test_' + name + '.c': executable(
      'test_' + name,
      sources,
      include_directories: root,
      dependencies: [leat_dep, check] + (name in ['balance_plan', 'command', 'log_walk', 'units'] ? [proto_dep] : []),
    ),
  }
endforeach

unit_tests += {'tools/test_tree.py': files('test_tree.py')}

# The whole of leat verify, against a broker under the test's thumb.
test(
  'tests/unit/tools/test_verify.c',
  executable(
    'test_verify',
    'test_verify.c',
    c_args: '-DLEAT="@0@"'.format(leat_tool.full_path()),
    include_directories: root,
    dependencies: [fake_broker_dep, check],
  ),
  depends: leat_tool,
  suite: 'unit',
  timeout: 400,
)
