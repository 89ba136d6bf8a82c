# libleat. The sources live in one static library of objects, which the shared library, the
# self-contained static one and the unit tests all link whole.
client_sources = files(
  'admin/admin.c',
  'admin/admin_acl.c',
  'admin/admin_cluster.c',
  'admin/admin_config.c',
  'admin/admin_connection.c',
  'admin/admin_diagnostics.c',
  'admin/admin_group.c',
  'admin/admin_mqtt.c',
  'admin/admin_offset.c',
  'admin/admin_problems.c',
  'admin/admin_quota.c',
  'admin/admin_topic.c',
  'admin/admin_transaction.c',
  'admin/admin_user.c',
  'consumer/assignment.c',
  'consumer/batch.c',
  'consumer/consumer.c',
  'consumer/consumer_assign.c',
  'consumer/consumer_commit.c',
  'consumer/consumer_commit_send.c',
  'consumer/consumer_end.c',
  'consumer/consumer_known.c',
  'consumer/consumer_lookup.c',
  'consumer/consumer_poll.c',
  'consumer/consumer_read_errors.c',
  'consumer/consumer_rebalance.c',
  'consumer/fetcher.c',
  'consumer/fetcher_answer.c',
  'consumer/fetcher_request.c',
  'consumer/membership.c',
  'consumer/past_reads.c',
  'consumer/patterns.c',
  'consumer/progress.c',
  'consumer/record_reader.c',
  'consumer/transaction_offsets.c',
  'handle/client.c',
  'handle/later.c',
  'handle/raw_request.c',
  'net/call.c',
  'net/cluster.c',
  'net/connection.c',
  'net/metadata.c',
  'net/request_space.c',
  'net/route.c',
  'net/secure.c',
  'net/security.c',
  'net/sign_in.c',
  'net/stream.c',
  'producer/accumulator.c',
  'producer/delivery.c',
  'producer/number.c',
  'producer/producer.c',
  'producer/ready.c',
  'producer/ship.c',
  'producer/stage.c',
  'producer/transaction.c',
  'runtime/aside.c',
  'runtime/conf.c',
  'runtime/dispatch.c',
  'runtime/engine.c',
  'runtime/error.c',
  'runtime/events.c',
  'runtime/reply.c',
)

leat_include = include_directories('include')

# A subproject is linked into its parent's programs, and has nothing to install, unless the
# parent asks for default_library=shared.
leat_inside = meson.is_subproject() and get_option('default_library') == 'static'

client_lib = static_library(
  'leatclient',
  client_sources,
  include_directories: [root, leat_include],
  dependencies: [report_dep, proto_dep, auth_dep, tls_dep, threads],
  pic: true,
)

leat_map = files('libleat.map')

leat_shared = shared_library(
  'leat',
  link_whole: client_lib,
  link_args: '-Wl,--version-script=' + meson.current_source_dir() / 'libleat.map',
  link_depends: leat_map,
  dependencies: [report_dep, proto_dep, auth_dep, tls_dep, threads],
  soversion: 0,
  version: meson.project_version(),
  build_by_default: not leat_inside,
  install: not leat_inside,
)

# The static library is one object in which everything but the public names is local, so
# that it cannot collide with what a program calls its own.
leat_static = custom_target(
  'libleat.a',
  input: [client_lib, report_lib, proto_lib, auth_lib, tls_lib],
  output: 'libleat.a',
  command: [find_program('static.sh'), '@OUTPUT@', '@PRIVATE_DIR@', '@INPUT@'],
  install: not meson.is_subproject(),
  install_dir: get_option('libdir'),
)

if leat_inside
  leat_dep = declare_dependency(
    link_with: leat_static,
    include_directories: leat_include,
    dependencies: [protobuf_c, codecs, ssl, crypto, threads],
  )
else
  leat_dep = declare_dependency(link_with: leat_shared, include_directories: leat_include)
endif
meson.override_dependency('libleat', leat_dep)

subdir('mock')
if meson.is_subproject()
  subdir_done()
endif

install_headers('include/leat/access.h', 'include/leat/leat.h', 'include/leat/admin.h', subdir: 'leat')

import('pkgconfig').generate(
  leat_shared,
  name: 'libleat',
  description: 'Client library of the Leat message broker',
  requires_private: ['libprotobuf-c', 'liblz4', 'zlib', 'libzstd', 'libssl', 'libcrypto'],
  libraries_private: ['-pthread'],
)
subdir('examples')
