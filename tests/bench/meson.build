# Programs for people who change hot loops; not tests.
executable('proto_bench', 'proto_bench.c', dependencies: [proto_dep], include_directories: root)
executable('tls_bench', 'tls_bench.c', dependencies: [tls_dep, identity_dep], include_directories: root)
executable('acl_bench', 'acl_bench.c', dependencies: [broker_core_dep, proto_dep], include_directories: root)
executable('request_load', 'request_load.c', dependencies: [proto_dep], include_directories: root)
executable('mqtt_load', 'mqtt_load.c', dependencies: [proto_dep], include_directories: root)
executable('batch_of', 'batch_of.c', dependencies: [proto_dep], include_directories: root)
executable('store_bench', 'store_bench.c', dependencies: [disk_dep, storage_dep, proto_dep], include_directories: root)
executable('compaction_bench', 'compaction_bench.c', dependencies: [disk_dep, storage_dep, proto_dep], include_directories: root)
executable('journal_bench', 'journal_bench.c', dependencies: [disk_dep, storage_dep, proto_dep], include_directories: root)

# How `leat bench` counts times and tries the machine.
measuring = files('../../tools/leat/bench/histogram.c', '../../tools/leat/bench/probe.c')
subdir('load')
executable('libleat_load', 'libleat_load.c', measuring, dependencies: [leat_dep, proto_dep, threads], include_directories: root)
executable('failover_libleat', 'failover/failover_libleat.c', dependencies: [leat_dep, proto_dep, threads], include_directories: root)

# Where libfuse is installed.
fuse = dependency('fuse3', required: false, include_type: 'system')
if fuse.found()
  executable('volume', 'volume.c', '../support/volume_limits.c', measuring, dependencies: [fuse, proto_dep, threads], include_directories: root)
endif

# Where librdkafka is installed.
rdkafka = dependency('rdkafka', required: false)
if rdkafka.found()
  subdir('kafka')
endif
