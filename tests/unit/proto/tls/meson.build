foreach name, needs : {
  'begins': [],
  'context': [identity_dep],
  'principal': [principal_dep],
  'source': [identity_dep],
  'subject': [],
  'tls': [identity_dep],
}
  unit_tests += {
    'proto/tls/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      dependencies: [tls_dep, needs, check],
    ),
  }
endforeach
