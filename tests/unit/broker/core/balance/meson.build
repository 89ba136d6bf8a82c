unit_tests += {
  'broker/core/balance/test_balance_plan.c': executable('test_balance_plan', 'test_balance_plan.c', kwargs: pure),
}
