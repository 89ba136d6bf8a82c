test('tests/mutate/test_mutants.py', find_program('test_mutants.py'), suite: 'check')
if not sanitized # it builds a tree of its own
  test('tests/mutate/mutate.py', find_program('mutate.py'), suite: 'search', timeout: 0)
endif
