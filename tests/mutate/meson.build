test('tests/mutate/test_mutants.py', find_program('test_mutants.py'), suite: 'check')
if not sanitized # it builds a tree of its own
  foreach job : [['broker', '1/1'], ['mqtt', '1/1'], ['storage', '1/2'], ['storage', '2/2']]
    test(
      'tests/mutate/mutate.py',
      find_program('mutate.py'),
      args: ['--subject', job[0], '--part', job[1]],
      suite: 'search',
      timeout: 0,
    )
  endforeach
endif
