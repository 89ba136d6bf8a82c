foreach name, how : {
  'acl': pure,
  'acl_index': pure,
  'acl_model': pure,
  'origin': pure,
  'needs': pure,
  'quota': pure,
}
  unit_tests += {
    'broker/core/security/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      kwargs: how,
    ),
  }
endforeach
