foreach name, how : {
  'change': pure,
  'contradictions': pure,
  'elect': pure,
  'elect_compare': pure,
  'election_invariant': pure,
  'image': pure,
  'image_deletion': pure,
  'image_security': pure,
  'image_tally': pure,
  'placement': pure,
  'terms': pure,
  'watermark': pure,
}
  unit_tests += {
    'broker/core/metadata/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      kwargs: how,
    ),
  }
endforeach
