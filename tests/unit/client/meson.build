client_whole_dep = declare_dependency(
  link_whole: client_lib,
  dependencies: [proto_dep, auth_dep, tls_dep, fake_broker_dep, threads],
)

virtual_clock_wraps = []
foreach name : [
  'clock_gettime', 'close', 'epoll_wait', 'poll', 'pthread_cond_broadcast',
  'pthread_cond_timedwait', 'pthread_cond_wait', 'pthread_create', 'pthread_join',
  'pthread_mutex_lock', 'pthread_mutex_unlock', 'timerfd_create', 'timerfd_settime', 'usleep',
]
  virtual_clock_wraps += '-Wl,--wrap=' + name
endforeach
virtual_clock_dep = declare_dependency(
  link_whole: static_library('virtualclock', 'virtual_clock.c', 'loopback.c', include_directories: root),
  link_args: virtual_clock_wraps,
)

secured_scene = static_library(
  'securedscene',
  'net/login_door.c',
  'net/tls_front.c',
  dependencies: [
    token_maker_dep,
    identity_dep,
    tls_dep,
    fake_broker_dep.partial_dependency(includes: true),
  ],
  include_directories: root,
)
secured_dep = declare_dependency(
  link_with: secured_scene,
  dependencies: [token_maker_dep, identity_dep],
)

consumer_scene = static_library(
  'consumerscene',
  'consumer/consumer_scene.c',
  dependencies: [proto_dep, fake_broker_dep.partial_dependency(includes: true), check],
  include_directories: root,
)

foreach name, more : {
  'admin/test_access': [],
  'producer/test_accumulator': [],
  'admin/test_admin': [],
  'admin/test_admin_transaction': [],
  'consumer/test_assignment': [],
  'consumer/test_batch': [],
  'test_closing': [consumer_scene],
  'runtime/test_conf': [],
  'consumer/test_consumer': [consumer_scene],
  'consumer/test_consumer_groups': [consumer_scene],
  'consumer/test_consumer_memory': [consumer_scene],
  'consumer/test_consumer_offsets': [consumer_scene],
  'consumer/test_consumer_poll': [consumer_scene],
  'consumer/test_consumer_stall': [consumer_scene],
  'consumer/test_consumer_start': [consumer_scene],
  'consumer/test_deleted_topic': [consumer_scene],
  'runtime/test_engine': [],
  'net/test_lookup': [],
  'consumer/test_many_partitions': [consumer_scene],
  'test_memory': [],
  'test_mock': [],
  'test_names': [],
  'net/test_patience': [],
  'producer/test_linger': [],
  'producer/test_producer': [],
  'consumer/test_progress': [],
  'test_silence': [consumer_scene],
  'consumer/test_isolation': [consumer_scene],
  'producer/test_producer_transactions': [consumer_scene],
  'test_storm': [],
  'test_virtual_clock': [],
}
  unit_tests += {
    'client/' + name + '.c': executable(
      name.split('/')[-1],
      name + '.c',
      name == 'test_storm' ? 'lies.c' : [],
      link_with: more,
      dependencies: [
        client_whole_dep,
        virtual_clock_dep,
        name == 'test_memory' ? secured_dep : [],
        name.endswith('memory') or name.endswith('producer_transactions') ? fail_alloc_dep : [],
        check,
      ],
      link_args: {
        'net/test_lookup': '-Wl,--wrap=getaddrinfo',
        'producer/test_linger': '-Wl,--wrap=engine_now_ms',
        'producer/test_producer_transactions': '-Wl,--wrap=parcel_finish',
      }.get(name, []),
    ),
  }
endforeach

unit_tests += {
  'client/net/test_security.c': executable(
    'test_client_security',
    'net/test_security.c',
    dependencies: [client_whole_dep, virtual_clock_dep, secured_dep, check],
  ),
}

test(
  'tests/unit/client/consumer/test_consume_examples.c',
  executable(
    'test_consume_examples',
    'consumer/test_consume_examples.c',
    c_args: [
      '-DCONSUME="@0@"'.format(examples[0].full_path()),
      '-DCONSUME_LOOP="@0@"'.format(examples[1].full_path()),
    ],
    dependencies: [proto_dep, fake_broker_dep, threads, check],
  ),
  depends: [examples[0], examples[1]],
  suite: 'unit',
  timeout: 400,
)

# Nothing but leat_* may be seen from outside, in both libraries.
test(
  'tests/unit/client/symbols.sh',
  files('symbols.sh'),
  args: [leat_shared, leat_static],
  suite: 'unit',
)

test('client/mock/example.c', mock_example, suite: 'unit')
