# What several test programs share. `check` brings their main function. What they test is
# optimized as ever; they themselves compile in half the time without.
check = declare_dependency(
  compile_args: get_option('optimization') == '3' ? ['-O1'] : [],
  link_with: static_library(
    'leatsuite',
    'suite.c',
    dependencies: check,
    include_directories: root,
  ),
  link_args: '-Wl,--wrap=_mark_point',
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
