# test_clients.py, test_access.py, test_consumer_protocol.py and test_transactions.py, once for each
# client in the tables of programs.py. It installs what is missing.
client_tests = []
foreach line : run_command(python, files('programs.py'), check: true).stdout().strip().split('\n')
  words = line.split()
  client_tests += [[words[1], [files(words[2]), words[0]], words[3]]]
endforeach
foreach name : ['test_conformance.py', 'test_habits.py', 'test_mqtt.py', 'test_mqtt_websocket.py', 'test_like_mosquitto.py', 'test_login.py', 'test_access_stays.py', 'like_kafka/like_kafka.py', 'like_kafka/test_report.py', 'console_tools.py']
  client_tests += [[name, files(name), 'clients']]
endforeach

# The Testcontainers recipes take minutes to build, Streams and Connect to run.
client_tests += [
  ['test_processors.py', files('test_processors.py'), 'rare'],
  ['test_processors_exactly_once.py', files('test_processors_exactly_once.py'), 'rare'],
  ['test_transactions_tool.py', files('test_transactions_tool.py'), 'rare'],
  ['test_mqtt_rare.py', files('test_mqtt_rare.py'), 'rare'],
  ['test_openapi.py', files('test_openapi.py'), 'rare'],
  ['test_recipes.py', [files('test_recipes.py'), 'Examples', 'Restore'], 'clients'],
  ['test_recipes.py', [files('test_recipes.py'), 'Recipes'], 'rare'],
  ['test_schemas.py', files('test_schemas.py'), 'clients'],
]

foreach one : client_tests
  test(
    'tests/clients/' + one[0],
    python,
    args: one[1],
    env: system_env + {'LEAT_TEST_SHARDS': '4'},
    depends: [leatd, leat_tool, libleat_reader],
    suite: one[2],
    timeout: 900,
    priority: one[0].startswith('java/') ? 50 : 25, # the longest first
  )
endforeach

# Each way in and each refusal once more, on three brokers of which one is killed.
foreach one : sanitized ? [] : client_tests
  if one[0].startswith('access/')
    test(
      'tests/clients/' + one[0],
      python,
      args: one[1],
      env: system_env + {'LEAT_TEST_BROKERS': '3'},
      depends: [leatd, leat_tool],
      suite: 'long',
      timeout: 900,
    )
  endif
endforeach

history_libleat = executable(
  'history_libleat',
  'history/libleat.c',
  dependencies: [leat_dep, dependency('threads')],
)
test(
  'tests/clients/history/test_checker.py',
  python,
  args: files('history/test_checker.py'),
  env: system_env,
  suite: 'check',
)
if not sanitized
  test(
    'tests/clients/test_history.py',
    python,
    args: files('test_history.py'),
    env: system_env + {'LEAT_TEST_SHARDS': '2'},
    depends: [leatd, leat_tool, history_libleat],
    suite: 'long',
    timeout: 900,
  )
  test(
    'tests/clients/test_ordinary.py',
    python,
    args: files('test_ordinary.py'),
    env: system_env,
    depends: [leatd, leat_tool],
    suite: 'long',
    timeout: 0,
  )
  foreach name : ['test_from_kafka_and_back', 'test_standby_site']
    test(
      'tests/clients/test_migration.py',
      python,
      args: [files('test_migration.py'), 'Migration.' + name],
      env: system_env,
      depends: [leatd, leat_tool],
      suite: 'long',
      timeout: 1500,
    )
  endforeach
endif
