test('tests/coverage/test_exemptions.py', find_program('test_exemptions.py'), suite: 'check')
