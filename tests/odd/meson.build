# Against sanitized brokers: what a request breaks shows at once.
if sanitized
  test('tests/odd/test_watch.py', python, args: files('test_watch.py'), suite: 'system')
  foreach suite, how : {
    'system': ['--seconds', '15'],
    'long': ['--minutes', '10', '--fresh'],
  }
    test(
      'tests/odd/odd.py',
      python,
      args: [files('odd.py'), how],
      env: system_env,
      depends: leatd,
      suite: suite,
      timeout: suite == 'long' ? 0 : 300,
    )
    test(
      'tests/odd/gateway.py',
      python,
      args: [files('gateway.py'), suite == 'long' ? ['--requests', '100000', '--fresh'] : []],
      env: system_env,
      depends: leatd,
      suite: suite,
      timeout: suite == 'long' ? 0 : 300,
    )
  endforeach
endif
