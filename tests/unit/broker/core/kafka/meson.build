# Kafka's requests, through codec and translators, to a real node.
kafka_names = custom_target(
  'kafka names',
  output: 'kafka_names.c',
  command: [find_program('../../../../support/kafka_names.py'), '@OUTPUT@'],
  depend_files: kafka_schema,
)

kafka_client = static_library(
  'kafkaclient',
  kafka_names,
  '../../../../support/kafka_client.c',
  '../../../../support/kafka_text.c',
  '../../../../support/named.c',
  dependencies: [broker_core_dep, proto_dep],
  include_directories: root,
)

foreach name : [
  'acls', 'anything', 'cluster', 'configs', 'early', 'fetch_sessions', 'groups', 'leaders', 'metadata', 'partitions',
  'permits', 'quotas', 'producers', 'records', 'topic_ids', 'topics', 'users',
]
  unit_tests += {
    'broker/core/kafka/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      name == 'cluster' ? ['../cluster/calls.c', '../cluster/controller_scene.c'] : [],
      link_with: [kafka_client, sim_node],
      dependencies: [broker_core_dep, simdisk_dep, kafka_sample_dep, proto_dep, check],
      include_directories: root,
    ),
  }
endforeach

consumer_scene = static_library(
  'consumerscene',
  'consumers.c',
  'transactional.c',
  '../group/fold.c',
  dependencies: [broker_core_dep, proto_dep, check],
  include_directories: root,
)
foreach name : [
  'consumer_commits', 'consumer_patterns', 'consumer_protocol',
  'full_memory', 'group_conversion', 'group_settings', 'transaction_list',
  'transactions',
]
  unit_tests += {
    'broker/core/kafka/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      link_with: [consumer_scene, kafka_client, sim_node],
      dependencies: [broker_core_dep, simdisk_dep, kafka_sample_dep, proto_dep, check],
      include_directories: root,
    ),
  }
endforeach
