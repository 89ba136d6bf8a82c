foreach name : ['filter', 'packet_read', 'packet_write', 'record', 'rules', 'table']
  unit_tests += {
    'broker/core/mqtt/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      kwargs: pure,
    ),
  }
endforeach

# Clients among three brokers; each test with the calls that it intercepts.
mqtt_cluster = static_library(
  'mqttcluster',
  'cluster.c',
  'devices.c',
  '../cluster/calls.c',
  kwargs: pure,
)
foreach name, wraps : {
  'admissions': [],
  'client': [],
  'delivery_memory': [],
  'hub': '-Wl,--wrap=gateway_payload,--wrap=iterate_begin,--wrap=restore_has_marked',
  'inbox': [],
  'outbox': [],
  'ownership': [],
  'requests': '-Wl,--wrap=arena_lift',
  'retained': '-Wl,--wrap=mqtt_record_pack',
  'subscriber': [],
}
  unit_tests += {
    'broker/core/mqtt/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      link_args: wraps,
      kwargs: fake_storage + {'link_with': [mqtt_cluster, fleet, fake_node]},
    ),
  }
endforeach
