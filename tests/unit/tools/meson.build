# Parts of the command-line tool that need no broker; the rest is told in tests/system.
foreach name, parts : {
  'backup/test_spool': ['backup/spool'],
  'backup/test_tombstone_guard': ['backup/tombstone_guard'],
  'backup/test_transaction_cut': ['backup/transaction_cut'],
  'bench/test_bench_use': ['bench/bench_use', 'bench/histogram', 'bench/probe'],
  'cli/test_command': ['cli/command', 'cli/units', 'cli/words'],
  'output/test_format': ['output/format', 'output/json_bytes', 'output/layout', 'output/output', 'output/screen', 'output/table'],
  'bench/test_histogram': ['bench/histogram'],
  'input/test_field_time': ['cli/units', 'input/field_time'],
  'input/test_csv_table': ['input/csv_reader', 'input/csv_table', 'input/input_error', 'input/table_number', 'input/text_reader'],
  'input/test_json_line': ['input/input_error', 'input/json_line', 'input/text_reader'],
  'input/test_json_record': ['input/input_error', 'input/json_line', 'input/json_record', 'input/text_reader'],
  'input/test_text_reader': ['input/input_error', 'input/text_reader'],
  'output/test_layout': ['output/layout', 'output/screen'],
  'cmd/test_log_walk': ['cmd/log/log_walk'],
  'output/test_pace': ['output/layout', 'output/output', 'output/pace', 'output/screen', 'output/table'],
  'output/test_screen': ['output/screen'],
  'cli/test_shell_words': ['cli/shell_words'],
  'cmd/test_redact': ['cmd/cluster/redact'],
  'cli/test_units': ['cli/units'],
  'verify/test_verify_hands': ['verify/verify_hands', 'verify/verify_tally'],
  'verify/test_verify_ledger': ['verify/verify_ledger', 'verify/verify_tally'],
  'verify/test_verify_model': ['verify/verify_model', 'verify/verify_tally', 'verify/verify_value'],
  'verify/test_verify_round': ['verify/verify_round', 'verify/verify_tally'],
  'verify/test_verify_stamp': ['verify/verify_stamp'],
}
  objects = []
  foreach part : parts
    objects += leat_tool.extract_objects(part + '.c')
  endforeach
  unit_tests += {
    'tools/' + name + '.c': executable(
      name.split('/')[-1],
      name + '.c',
      objects: objects,
      include_directories: root,
      dependencies: [leat_dep, check] + (name in ['cli/test_command', 'cli/test_shell_words', 'cmd/test_log_walk', 'cli/test_units'] ? [proto_dep] : [])
        + (name.startswith('backup/') ? [proto_dep] : [])
        + (name.startswith('input/') ? [json_dep, jansson] : []),
    ),
  }
endforeach

unit_tests += {
  'tools/test_console_libraries.py': files('test_console_libraries.py'),
  'tools/test_docs.py': files('test_docs.py'),
  'tools/test_tree.py': files('test_tree.py'),
}

# The whole of leat verify, against a broker under the test's thumb.
test(
  'tests/unit/tools/verify/test_verify.c',
  executable(
    'test_verify',
    'verify/test_verify.c',
    c_args: '-DLEAT="@0@"'.format(leat_tool.full_path()),
    include_directories: root,
    dependencies: [fake_broker_dep, check],
  ),
  depends: leat_tool,
  suite: 'unit',
  timeout: 400,
)
