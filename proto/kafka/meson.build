kafka_schema = files(
  'schema.py',
  'schema/cluster.schema',
  'schema/configs.schema',
  'schema/groups.schema',
  'schema/producers.schema',
  'schema/quotas.schema',
  'schema/records.schema',
  'schema/security.schema',
  'schema/topics.schema',
  'schema/transactions.schema',
)

kafka_generated = custom_target(
  'kafka messages',
  output: ['messages.h', 'messages.c'],
  command: [find_program('generate.py'), '@OUTDIR@'],
  depend_files: kafka_schema,
)
