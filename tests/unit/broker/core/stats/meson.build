unit_tests += {
  'broker/core/stats/test_stats.c': executable('test_stats', 'test_stats.c', kwargs: fake_storage),
}
