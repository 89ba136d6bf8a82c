# Bytes on disk. The two real disk back ends form a library of their own, so that the symbol
# audit covers all the rest.
disk_lib = static_library(
  'leatdisk',
  'disk_files.c',
  'disk_posix.c',
  'disk_uring.c',
  include_directories: root,
  dependencies: [proto_dep, uring, threads],
)

storage_lib = static_library(
  'leatstorage',
  'bulk.c',
  'checkpoint.c',
  'checkpoint_copy.c',
  'cleanup.c',
  'compact.c',
  'compactor.c',
  'cycle.c',
  'damage.c',
  'disk.c',
  'epochs.c',
  'flush.c',
  'flush_cut.c',
  'hot_buffer.c',
  'index.c',
  'journal.c',
  'journal_files.c',
  'journal_format.c',
  'journal_pace.c',
  'journal_replay.c',
  'key_map.c',
  'log.c',
  'log_cached.c',
  'log_expiry.c',
  'log_load.c',
  'log_read.c',
  'machine.c',
  'marks.c',
  'paths.c',
  'piece.c',
  'producers.c',
  'reaper.c',
  'recover.c',
  'recover_log.c',
  'retention.c',
  'rewrite.c',
  'scan.c',
  'scrub.c',
  'segment.c',
  'snapshot.c',
  'store.c',
  'superseded.c',
  'sync_many.c',
  'tails.c',
  include_directories: root,
  dependencies: [proto_dep],
)

storage_dep = declare_dependency(
  link_with: storage_lib,
  dependencies: [proto_dep],
)

disk_dep = declare_dependency(
  link_with: disk_lib,
  dependencies: [storage_dep, uring, threads],
)
