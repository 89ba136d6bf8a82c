project(
  'leat', 'c',
  version: '0.19.0',
  license: 'Apache-2.0',
  meson_version: '>=1.0.0',
  default_options: ['c_std=gnu17', 'buildtype=release', 'warning_level=2', 'b_lto=false',
                    'default_library=static'], # of a subproject: docs/develop/libleat.md
)

cc = meson.get_compiler('c')
add_project_arguments(
  cc.get_supported_arguments(
    '-Wshadow', '-Wconversion', '-Wstrict-prototypes', '-Wmissing-prototypes', '-Wvla',
    '-Wundef', '-Wpointer-arith', '-Wswitch', '-Wno-unused-parameter', '-fno-common',
    '-fvisibility=hidden', '-fno-strict-aliasing'),
  '-D_GNU_SOURCE', '-DLEAT_VERSION="@0@"'.format(meson.project_version()),
  language: 'c',
)
if get_option('b_sanitize') == 'none' and get_option('buildtype') == 'release'
  add_project_arguments(
    cc.get_supported_arguments('-fstack-protector-strong', '-D_FORTIFY_SOURCE=2'),
    language: 'c',
  )
endif

if get_option('b_sanitize') != 'none' or get_option('debug')
  add_project_arguments('-DLEAT_INSPECT', language: 'c') # proto/base/invariant.h
endif

if get_option('b_sanitize') != 'none' # reports name every function
  add_project_arguments('-fno-optimize-sibling-calls', language: 'c')
endif

if meson.is_subproject() and get_option('b_lto') # static.sh links machine code
  add_project_arguments('-fno-lto', language: 'c')
endif
if get_option('fuzz')
  add_project_arguments('-fsanitize=fuzzer-no-link', language: 'c')
endif
if get_option('plants')
  add_project_arguments('-DLEAT_PLANTS', language: 'c')
endif

# What libleat needs. Whoever builds it as a subproject gets this much and no more.
threads = dependency('threads')
crypto = dependency('libcrypto')
ssl = dependency('libssl')
protobuf_c = dependency('libprotobuf-c')
codecs = [
  dependency('liblz4'), dependency('zlib'), dependency('libzstd'),
]

# Includes are written from the root of the tree: "storage/store/log/log.h".
root = include_directories('.')

subdir('proto')
subdir('client')
if meson.is_subproject()
  subdir_done()
endif

event = dependency('libevent_core')
event_extra = dependency('libevent_extra')
event_pthreads = dependency('libevent_pthreads')
event_openssl = dependency('libevent_openssl')
# Debian 12 has no library, but the source, in the package node-llhttp.
llhttp = dependency('libllhttp', version: '>=9', required: false)
llhttp_is_built_here = not llhttp.found()
if llhttp_is_built_here
  if not import('fs').is_file('/usr/share/llhttp/llhttp.c')
    error('llhttp is missing: install libllhttp-dev, or node-llhttp on Debian 12')
  endif
  llhttp_headers = include_directories('/usr/share/include/llhttp', is_system: true)
  llhttp = declare_dependency(
    link_with: static_library(
      'llhttp',
      '/usr/share/llhttp/api.c',
      '/usr/share/llhttp/http.c',
      '/usr/share/llhttp/llhttp.c',
      c_args: ['-DLLHTTP_STRICT_MODE=1', '-w'],
      include_directories: llhttp_headers,
    ),
    include_directories: llhttp_headers,
  )
endif
# Debian has no pkg-config file for it, and no static library. A cross build for deploy/archive needs
# only the header.
wslay = cc.find_library('wslay', has_headers: 'wslay/wslay.h', required: not meson.is_cross_build())
uring = dependency('liburing')
check = dependency('check', required: get_option('tests'))

subdir('storage')
subdir('broker')
subdir('tools')
if check.found() # else there is no way to build them
  subdir('tests')
endif
subdir('deploy')
