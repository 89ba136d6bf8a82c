# Units say where this build puts its programs. Their settings are in /etc, wherever that is. leatd@.service is for several brokers on one
# machine, each with a configuration and a directory of its own.
foreach unit, is : {
  'leatd.service': {'title': '', 'name': 'leatd', 'state': 'leatd'},
  'leatd@.service': {'title': ' %i', 'name': '%i', 'state': 'leatd/%i'},
}
  configure_file(
    input: 'leatd.service.in',
    output: unit,
    configuration: is + {
      'sbindir': get_option('prefix') / get_option('sbindir'),
    },
    install_dir: 'lib/systemd/system',
  )
endforeach
# Ordinary users have no sbin in their PATH.
bin = get_option('prefix') / get_option('bindir')
sbin = get_option('prefix') / get_option('sbindir')
if bin != sbin and not import('fs').is_samepath(bin, sbin)
  install_symlink('leatd', install_dir: bin, pointing_to: sbin / 'leatd')
endif
install_data('leatd.conf.example', install_dir: get_option('datadir') / 'leat')
install_data(
  'monitoring/alerts.yml',
  'monitoring/dashboard.json',
  'monitoring/prometheus.yml',
  install_dir: get_option('datadir') / 'leat/monitoring',
)
meson.add_install_script(
  'install-conf',
  files('leatd.conf.example'),
  get_option('prefix') / get_option('sysconfdir') / 'leatd',
)
install_data('leatd.sysusers', install_dir: 'lib/sysusers.d', rename: 'leatd.conf')
subdir('archive')
install_man('man/leatd.8', 'man/leatd.conf.5')
