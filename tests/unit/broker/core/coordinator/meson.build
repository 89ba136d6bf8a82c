unit_tests += {
  'broker/core/coordinator/test_internal_topic.c': executable(
    'test_internal_topic',
    'test_internal_topic.c',
    kwargs: fake_storage,
  ),
}
