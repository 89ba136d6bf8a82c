# What several test programs share. `check` brings their main function. What they test is
# optimized as ever; they themselves compile in half the time without.
quicker = get_option('optimization') == '3' ? ['-O0', '-U_FORTIFY_SOURCE'] : []
check = declare_dependency(
  compile_args: sanitized ? ['-O0', '-g1'] : quicker,
  link_with: static_library(
    'leatsuite',
    'suite.c',
    dependencies: check,
    link_with: proto_lib,
    include_directories: root,
  ),
  link_args: ['-Wl,--wrap=_mark_point', cc.get_supported_link_arguments('-fuse-ld=mold')], # 300 programs
  include_directories: root,
  dependencies: check,
)

kafka_sample_dep = declare_dependency(
  link_with: static_library(
    'kafkasample',
    'kafka_sample.c',
    dependencies: proto_dep,
    include_directories: root,
  ),
)

token_maker_dep = declare_dependency(
  link_with: static_library(
    'tokenmaker',
    'token_maker.c',
    dependencies: auth_broker_dep,
    include_directories: root,
  ),
  dependencies: auth_broker_dep,
)

simdisk_dep = declare_dependency(
  link_with: static_library(
    'simdisk',
    'simdisk.c',
    'simdisk_cache.c',
    'simdisk_content.c',
    'simdisk_medium.c',
    'simdisk_names.c',
    'simdisk_ops.c',
    'thresholds.c',
    'volume_limits.c',
    dependencies: storage_dep,
    include_directories: root,
  ),
  dependencies: storage_dep,
)

# Our own calls of the allocator go through fail_alloc.c.
fail_alloc_dep = declare_dependency(
  sources: files('fail_alloc.c'),
  link_args: ['-Wl,--wrap=malloc', '-Wl,--wrap=calloc', '-Wl,--wrap=realloc',
              '-Wl,--wrap=strdup'],
)

# The system calls of the real disk back ends go through syscall_faults.c.
syscall_wraps = []
foreach name : [
  '__pread64_chk', 'close', 'eventfd', 'fallocate64', 'fdatasync', 'fdopendir', 'fstat64',
  'fstatvfs64', 'fsync', 'ftruncate64', 'io_uring_queue_init_params', 'io_uring_submit',
  'io_uring_submit_and_wait', 'mmap64', 'openat64', 'pread64', 'preadv64', 'preadv64v2',
  'pthread_create', 'pwrite64', 'pwritev64', 'pwritev64v2', 'readdir64', 'statx', 'syscall',
]
  syscall_wraps += '-Wl,--wrap=' + name
endforeach
syscall_faults_dep = declare_dependency(
  sources: files('syscall_faults.c'),
  link_args: syscall_wraps,
  dependencies: uring,
)

# Certificates made on the spot.
identity_dep = declare_dependency(
  link_with: static_library(
    'identity',
    'identity.c',
    dependencies: [proto_dep, crypto],
    include_directories: root,
  ),
  dependencies: [proto_dep, crypto],
)
