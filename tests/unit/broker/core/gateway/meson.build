# Calls of HTTP and MQTT clients among three brokers.
unit_tests += {
  'broker/core/gateway/test_shared_fetch.c': executable(
    'test_shared_fetch',
    'test_shared_fetch.c',
    kwargs: fake_storage,
  ),
  'broker/core/gateway/test_gateway.c': executable(
    'test_gateway',
    'test_gateway.c',
    kwargs: fake_storage + {'link_with': [fleet, fake_node]},
  ),
  'broker/core/gateway/test_viewers.c': executable(
    'test_viewers',
    'test_viewers.c',
    kwargs: fake_storage + {'link_with': [fleet, fake_node]},
  ),
  'broker/core/gateway/test_json.c': executable(
    'test_json',
    'test_json.c',
    kwargs: fake_storage + {'link_with': [fake_node]},
  ),
  'broker/core/gateway/test_publish_plan.c': executable(
    'test_publish_plan',
    'test_publish_plan.c',
    kwargs: fake_storage + {'link_with': [fake_node]},
  ),
}
