# The shared words. Nothing here includes anything else of ours.
subdir('kafka')
subdir('rpc')

proto_sources = files(
  'base/arena.c',
  'base/base64.c',
  'base/buf.c',
  'base/bytes.c',
  'base/calendar.c',
  'base/check.c',
  'base/conf.c',
  'base/conf_lint.c',
  'base/crc32c.c',
  'base/heap.c',
  'base/invariant.c',
  'base/json_string.c',
  'base/map.c',
  'base/mark.c',
  'base/memory.c',
  'base/murmur2.c',
  'base/name.c',
  'base/pace.c',
  'base/prng.c',
  'base/regex_text.c',
  'base/siphash.c',
  'base/status.c',
  'base/units.c',
  'base/uuid.c',
  'kafka/codec.c',
  'kafka/decode.c',
  'kafka/encode.c',
  'reader/partition_reader.c',
  'reader/read_position.c',
  'record/batch.c',
  'record/build.c',
  'record/compress.c',
  'record/compress_gzip.c',
  'record/compress_lz4.c',
  'record/compress_snappy.c',
  'record/compress_zstd.c',
  'record/filter.c',
  'record/iterate.c',
  'record/marker.c',
  'record/skim.c',
  'record/snappy.c',
  'record/survey.c',
  'rpc/codec.c',
  'rpc/frame.c',
)

proto_lib = static_library(
  'leatproto',
  proto_sources,
  kafka_generated,
  rpc_generated,
  include_directories: root,
  dependencies: [protobuf_c, codecs],
  pic: true,
)

proto_dep = declare_dependency(
  link_with: proto_lib,
  include_directories: root,
  # Generated headers must exist before anybody includes them.
  sources: [kafka_generated[0], rpc_generated[0], rpc_generated[2], rpc_generated[4]],
  dependencies: [protobuf_c, codecs],
)

# What a dying process tells needs files and a clock, so it is no part of the above.
report_lib = static_library(
  'leatreport',
  'base/report.c',
  'base/symbols.c',
  include_directories: root,
  dependencies: proto_dep,
  pic: true,
)
report_dep = declare_dependency(link_with: report_lib)

# Logins: for whoever has users, not for all who speak the protocols.
auth_lib = static_library(
  'leatauth',
  'auth/bearer.c',
  'auth/login.c',
  'auth/plain.c',
  'auth/refusal.c',
  'auth/scram_client.c',
  'auth/scram_keys.c',
  'auth/scram_shapes.c',
  'auth/scram_line.c',
  'auth/scram_server.c',
  'auth/scram_text.c',
  include_directories: root,
  dependencies: [proto_dep, crypto],
  pic: true,
)
auth_dep = declare_dependency(link_with: auth_lib, dependencies: [proto_dep, crypto])

# What only a broker needs of them.
if not meson.is_subproject()
  jansson = dependency('jansson')
  auth_broker_lib = static_library(
    'leatauthbroker',
    'auth/exchange.c',
    'auth/token.c',
    'auth/token_keys.c',
    'auth/token_signature.c',
    include_directories: root,
    dependencies: [auth_dep, jansson],
    pic: true,
  )
  auth_broker_dep = declare_dependency(
    link_with: auth_broker_lib,
    dependencies: [auth_dep, jansson],
  )
endif

# TLS, for whoever has connections.
tls_lib = static_library(
  'leattls',
  'tls/begins.c',
  'tls/context.c',
  'tls/explain.c',
  'tls/keystore.c',
  'tls/pkcs12.c',
  'tls/report.c',
  'tls/revocation.c',
  'tls/source.c',
  'tls/subject.c',
  'tls/tls.c',
  include_directories: root,
  dependencies: [proto_dep, crypto, ssl],
  pic: true,
)
tls_dep = declare_dependency(link_with: tls_lib, dependencies: [proto_dep, crypto, ssl])

# Names for clients' certificates: only a broker needs them, and PCRE2.
if not meson.is_subproject()
  pcre2 = dependency('libpcre2-8')
  principal_lib = static_library(
    'leatprincipal',
    'tls/pattern.c',
    'tls/principal.c',
    include_directories: root,
    dependencies: [tls_dep, pcre2],
    pic: true,
  )
  principal_dep = declare_dependency(link_with: principal_lib, dependencies: [tls_dep, pcre2])
endif

# JSON as text, and records with a schema, for the broker and the tool.
if not meson.is_subproject()
  json_lib = static_library(
    'leatjson',
    'json/json_check.c',
    'json/json_out.c',
    'json/json_text.c',
    include_directories: root,
    dependencies: proto_dep,
  )
  json_dep = declare_dependency(link_with: json_lib, dependencies: proto_dep)
  schema_lib = static_library(
    'leatschema',
    'schema/avro_decode.c',
    'schema/avro_encode.c',
    'schema/json_schema.c',
    'schema/avro_schema.c',
    'schema/protobuf_decode.c',
    'schema/protobuf_encode.c',
    'schema/protobuf_known.c',
    'schema/protobuf_schema.c',
    'schema/protobuf_wire.c',
    'schema/record_decoder.c',
    'schema/registry.c',
    'schema/schema.c',
    'schema/schema_frame.c',
    'schema/schema_value.c',
    'schema/schema_walk.c',
    'schema/where.c',
    include_directories: root,
    dependencies: json_dep,
  )
  schema_dep = declare_dependency(link_with: schema_lib, dependencies: json_dep)
endif
