foreach name, how : {
  'addresses': fake_storage,
  'levels': fake_storage,
  'memory_account': pure,
  'problems': pure,
  'room': pure,
  'slices': fake_storage,
  'upgrade': fake_storage,
}
  unit_tests += {
    'broker/core/shard/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      kwargs: how,
    ),
  }
endforeach
