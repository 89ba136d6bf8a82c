# One program with two names and without shared libraries, which deploy/archive/build packs. It is
# made of the objects that leatd and leat are made of.
static_libraries = []
complete = get_option('b_sanitize') == 'none' and not get_option('fuzz')
foreach library : [
  'libevent_openssl', 'libevent_core', 'libevent_extra', 'libevent_pthreads', 'libssl', 'libcrypto',
  'jansson', 'libprotobuf-c', 'liblz4', 'zlib', 'libzstd', 'liburing', 'libpcre2-8',
]
  found = dependency(library, static: true, required: false)
  complete = complete and found.found()
  static_libraries += found
endforeach
static_llhttp = llhttp_is_built_here ? llhttp : dependency('libllhttp', static: true, required: false)
static_libraries += static_llhttp
if not complete or not static_llhttp.found()
  subdir_done()
endif

# Debian has no static library of wslay.
static_wslay = cc.find_library('wslay', static: true, required: false)
has_static_wslay = static_wslay.found()
if not has_static_wslay
  wslay_source = custom_target(
    'wslay_source',
    output: ['wslay_frame.c', 'wslay_frame.h', 'wslay_net.c', 'wslay_net.h'],
    command: [files('wslay_source.py'), '@OUTDIR@'],
  )
  static_wslay = declare_dependency(
    link_with: static_library(
      'wslay',
      wslay_source,
      c_args: ['-DHAVE_ARPA_INET_H', '-w'] + (host_machine.endian() == 'big' ? ['-DWORDS_BIGENDIAN'] : []),
      build_by_default: false,
    ),
  )
endif
static_libraries += static_wslay

# Each program becomes one object that shows nothing but its `main`, so that both fit in one file
# whatever their functions are called.
ours = [
  broker_io_lib, broker_core_lib, disk_lib, storage_lib, auth_lib, auth_broker_lib, principal_lib,
  tls_lib, report_lib, schema_lib, json_lib, proto_lib,
]
programs = []
foreach name, from : {
  'leatd': [leatd.extract_all_objects(recursive: false)],
  'leat': [leat_tool.extract_all_objects(recursive: false), leat_static],
}
  programs += custom_target(
    name + '.o',
    input: from + ours,
    output: name + '.o',
    command: [
      files('one.sh'), '@OUTPUT@', name + '_main', find_program('objcopy'), '@INPUT@', '--',
      cc.cmd_array(),
    ],
  )
endforeach
executable(
  'leat-static',
  'names.c',
  programs,
  # The linker warns of host names and plug-ins; names.c has settled that. Its --no-warnings would
  # also hide undefined symbols.
  link_args: ['-static', '-Wl,--no-fatal-warnings'],
  dependencies: [static_libraries, threads],
  # For tests/system/deploy/test_image.py. A default build downloads no source; tests/run names it.
  build_by_default: check.found() and has_static_wslay,
)
