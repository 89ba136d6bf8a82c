test('tests/coverage/test_exemptions.py', find_program('test_exemptions.py'), suite: 'check')
test('tests/coverage/test_uncovered.py', find_program('test_uncovered.py'), suite: 'check')
