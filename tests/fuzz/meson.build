# Every target twice: replayed from its seeds as a unit test, in sanitized builds, and, with
# -Dfuzz=true and clang, under libFuzzer, where the whole tree is instrumented.
fuzz_targets = {
  'answers': [client_whole_dep],
  'backup': [proto_dep],
  'batch': [proto_dep],
  'connection': [declare_dependency(link_with: io_scene), broker_io_dep, storage_dep, identity_dep],
  'filter': [proto_dep],
  'formats': [leat_dep, json_dep, jansson],
  'frame': [proto_dep],
  'header': [proto_dep],
  'http': [broker_io_dep, storage_dep],
  'kafka': [proto_dep, kafka_sample_dep],
  'kafka_strip': [proto_dep, kafka_sample_dep],
  'mqtt': [broker_core_dep, storage_dep],
  'pattern': [broker_core_dep, storage_dep],
  'principal': [principal_dep],
  'records': [broker_core_dep, storage_dep],
  'rest': [broker_io_dep, storage_dep],
  'schema': [schema_dep],
  'scram': [auth_dep],
  'settings': [broker_io_dep, storage_dep],
  'stored': [storage_dep],
  'tls': [tls_dep, identity_dep],
  'token': [token_maker_dep],
  'typed': [leat_dep, proto_dep],
  'votes': [broker_core_dep, simdisk_dep],
  'websocket': [broker_io_dep, storage_dep],
}
fuzz_extra = {
  'backup': files('../../tools/leat/backup/file_read.c', '../../tools/leat/backup/file_write.c'),
  'formats': files(
    '../../tools/leat/cli/units.c',
    '../../tools/leat/input/csv_reader.c',
    '../../tools/leat/input/csv_table.c',
    '../../tools/leat/input/field_time.c',
    '../../tools/leat/input/input_error.c',
    '../../tools/leat/input/json_line.c',
    '../../tools/leat/input/json_record.c',
    '../../tools/leat/input/record_reader.c',
    '../../tools/leat/input/table_number.c',
    '../../tools/leat/input/text_reader.c',
  ),
  'kafka_strip': files('../../broker/io/server/kafka_strip.c'),
  'typed': files(
    '../../tools/leat/output/format.c',
    '../../tools/leat/output/json_bytes.c',
    '../../tools/leat/output/layout.c',
    '../../tools/leat/output/output.c',
    '../../tools/leat/cli/profile.c',
    '../../tools/leat/output/screen.c',
    '../../tools/leat/output/table.c',
    '../../tools/leat/cli/units.c',
  ),
}
# Some take milliseconds: keys are exchanged, passwords checked, an input is read in six ways.
fuzz_args = {'connection': ['-DMUTATIONS=200'], 'formats': ['-DMUTATIONS=300'], 'tls': ['-DMUTATIONS=100'], 'websocket': ['-DMUTATIONS=500']}

if get_option('fuzz') and cc.get_id() != 'clang'
  error('-Dfuzz=true needs clang')
endif

foreach name, needs : fuzz_targets
  sources = ['fuzz_' + name + '.c', fuzz_extra.get(name, [])]
  replay = executable(
    'replay_' + name,
    sources,
    'replay.c',
    c_args: fuzz_args.get(name, []),
    dependencies: needs,
    include_directories: root,
  )
  if sanitized
    test('tests/fuzz/fuzz_' + name + '.c', replay, suite: 'unit', timeout: 240)
  endif
  if get_option('fuzz')
    test(
      'tests/fuzz/fuzz_' + name + '.c',
      files('smoke'),
      args: [
        executable(
          'fuzz_' + name,
          sources,
          dependencies: needs,
          include_directories: root,
          link_args: '-fsanitize=fuzzer',
        ),
        replay,
      ],
      suite: 'fuzz',
      timeout: 0,
    )
  endif
endforeach
