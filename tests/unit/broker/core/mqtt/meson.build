foreach name : [
  'packets/test_filter',
  'packets/test_packet_read',
  'packets/test_packet_write',
  'packets/test_record',
  'packets/test_rules',
  'sessions/test_table',
]
  unit_tests += {
    'broker/core/mqtt/' + name + '.c': executable(
      name.split('/')[-1],
      name + '.c',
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
  'retained/test_versions': [],
  'test_client': [],
  'delivery/test_delivery_memory': [],
  'delivery/test_hub': '-Wl,--wrap=gateway_payload,--wrap=iterate_begin,--wrap=restore_has_marked,--wrap=mqtt_position_get',
  'delivery/test_cursors': [],
  'delivery/test_order': [],
  'delivery/test_scan': '-Wl,--wrap=mqtt_match_record',
  'publishing/test_inbox': [],
  'delivery/test_outbox': [],
  'sessions/test_client_ids': [],
  'sessions/test_ownership': [],
  'sessions/test_restore': [],
  'sessions/test_retained_backup': [],
  'test_requests': '-Wl,--wrap=arena_lift',
  'retained/test_retained': '-Wl,--wrap=mqtt_record_pack,--wrap=restore_has_marked',
  'delivery/test_subscriber': [],
}
  unit_tests += {
    'broker/core/mqtt/' + name + '.c': executable(
      name.split('/')[-1],
      name + '.c',
      link_args: wraps,
      kwargs: fake_storage + {'link_with': [mqtt_cluster, fleet, fake_node]},
    ),
  }
endforeach
