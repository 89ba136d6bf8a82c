proto_test_dep = declare_dependency(
  link_whole: proto_lib,
  include_directories: root,
  sources: [kafka_generated[0], rpc_generated[0], rpc_generated[2], rpc_generated[4]],
  dependencies: [protobuf_c, codecs, check],
)

golden = '-DKAFKA_GOLDEN="@0@"'.format(meson.current_source_dir() / 'kafka.golden')

foreach name, needs : {
  'batch': [],
  'build': [],
  'bytes': [],
  'codec': [],
  'collections': [],
  'compress': [],
  'conf': [],
  'crc32c': [],
  'filter': [],
  'frame': [],
  'kafka': [kafka_sample_dep, declare_dependency(compile_args: golden)],
  'memory': [],
  'no_memory': [fail_alloc_dep],
  'pace': [],
  'reader': [],
  'skim': [],
  'snappy': [],
  'units': [],
  'words': [],
}
  unit_tests += {
    'proto/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      dependencies: [proto_test_dep, needs],
    ),
  }
endforeach

foreach name : ['registry', 'schema', 'where']
  unit_tests += {
    'proto/schema/test_' + name + '.c': executable(
      'test_schema_' + name,
      'schema/test_' + name + '.c',
      dependencies: [schema_dep, check],
    ),
  }
endforeach

subdir('auth')
unit_tests += {'proto/test_protocol_page.py': files('test_protocol_page.py')}
test('proto/tables.py', find_program('../../../proto/tables.py'), suite: 'check')

subdir('tls')
