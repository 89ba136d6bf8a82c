foreach name, needs : {
  'base64': [auth_dep],
  'bearer': [auth_dep],
  'exchange': [token_maker_dep],
  'login': [auth_dep],
  'plain': [auth_dep],
  'scram': [auth_dep],
  'scram_line': [auth_dep],
  'scram_shapes': [auth_dep],
  'token': [token_maker_dep],
  'token_keys': [auth_broker_dep],
  'token_signature': [auth_broker_dep],
}
  unit_tests += {
    'proto/auth/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      dependencies: [needs, check],
    ),
  }
endforeach
