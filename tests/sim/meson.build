# Whole clusters on virtual time. The tests are here; `gate` is what tests/run sim runs.
sim_deps = [broker_core_dep, simdisk_dep, report_dep, proto_dep]
sim_cluster = static_library(
  'sim-cluster',
  'broker.c',
  'broker_config.c',
  'cluster.c',
  'door.c',
  'net.c',
  'probe.c',
  'reservations.c',
  'seeds.c',
  'swarm.c',
  'world.c',
  '../support/message_text.c',
  dependencies: sim_deps,
  include_directories: root,
)
sim_program = {'link_with': sim_cluster, 'dependencies': sim_deps, 'include_directories': root}
leat_sim = executable(
  'leat-sim',
  'admin.c',
  'ballots.c',
  'batch.c',
  'bounds.c',
  'cases.c',
  'client.c',
  'committed_read.c',
  'consumer.c',
  'crew.c',
  'faults.c',
  'front_end.c',
  'guest.c',
  'history.c',
  'hogs.c',
  'http_client.c',
  'kafka_groups.c',
  'kafka_link.c',
  'kafka_records.c',
  'kafka_transactions.c',
  'keeper.c',
  'laggard.c',
  'main.c',
  'member.c',
  'member_classic.c',
  'member_end.c',
  'member_offsets.c',
  'member_transaction.c',
  'member_work.c',
  'mqtt_devices.c',
  'mqtt_link.c',
  'mqtt_topics.c',
  'oracle.c',
  'oracle_clients.c',
  'oracle_coordinators.c',
  'oracle_deletions.c',
  'oracle_end.c',
  'oracle_keys.c',
  'oracle_losses.c',
  'oracle_mqtt.c',
  'oracle_mqtt_deliveries.c',
  'oracle_mqtt_order.c',
  'oracle_mqtt_wills.c',
  'oracle_producers.c',
  'oracle_ranges.c',
  'oracle_records.c',
  'oracle_starts.c',
  'oracle_transactions.c',
  'page.c',
  'producer.c',
  'progress.c',
  'rest.c',
  'rot.c',
  'run.c',
  'transactions.c',
  'transactor.c',
  'transactor_requests.c',
  kwargs: sim_program,
)
outages = executable('outages', 'outages.c', kwargs: sim_program)
failovers = executable('leat-failovers', 'failovers.c', kwargs: sim_program)
disasters = executable(
  'leat-disasters',
  'disasters/clients.c',
  'disasters/days.c',
  'disasters/ledger.c',
  'disasters/main.c',
  'disasters/operator.c',
  'disasters/volume.c',
  kwargs: sim_program,
)
foreach suite, seeds : sanitized ? {'sim': '1..4', 'search': '1..40'} : {'sim': '1..8', 'search': '9..300', 'extra': '301..1000'}
  test('tests/sim/disasters/days.c', disasters, args: seeds, suite: suite, timeout: suite == 'sim' ? 600 : 0)
endforeach
test('tests/sim/disasters/days.c', disasters, args: ['1..2', '--first-id', '0'], suite: 'sim', timeout: 600)
test(
  'tests/sim/smoke',
  find_program('smoke'),
  args: leat_sim,
  suite: 'unit',
  timeout: 200,
  priority: 10,
)
test(
  'tests/sim/gate',
  find_program('gate'),
  args: [leat_sim],
  suite: 'sim',
  timeout: 1800, # it runs at low priority, beside the system tests
)
# The script, its argument, and the number of parts in which they run. `long` has the first four.
foreach row : sanitized ? [['fresh', '200', 1]] : [['gate', '--dense', 2], ['fresh', '5000', 10]]
  foreach part : range(1, row[2] + 1)
    test(
      'tests/sim/' + row[0],
      files(row[0]),
      args: [leat_sim, row[1]],
      env: {'LEAT_TEST_PART': '@0@/@1@'.format(part, row[2])},
      suite: part <= 4 ? 'search' : 'extra',
      timeout: 0,
    )
  endforeach
endforeach

# How long partitions cannot be written to, at most: milliseconds of virtual time.
foreach kind, limit : {'stop': '50', 'kill': '500', 'power': '3600'}
  foreach suite, seeds : sanitized ? {'sim': '4'} : {'sim': '1', 'search': '30'}
    test('tests/sim/outages.c', outages, args: [kind, seeds, limit], suite: suite, timeout: 300)
  endforeach
endforeach
foreach suite, seeds : sanitized ? {'sim': '1..8'} : {'sim': '1..20', 'search': '21..200'}
  test('tests/sim/failovers.c', failovers, args: seeds, suite: suite, timeout: 600)
endforeach
