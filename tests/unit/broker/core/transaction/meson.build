transaction_scene = static_library(
  'transactionscene',
  'scene.c',
  dependencies: [broker_core_dep, proto_dep, check],
  include_directories: root,
)
foreach name : ['delivery', 'pending', 'requests', 'transaction_invariant']
  unit_tests += {
    'broker/core/transaction/test_' + name + '.c': executable(
      'test_' + name,
      'test_' + name + '.c',
      link_args: name == 'requests' ? '-Wl,--wrap=request_alloc' : [],
      kwargs: fake_storage + {'link_with': [transaction_scene, fleet, fake_node]},
    ),
  }
endforeach
