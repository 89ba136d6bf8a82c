# Programs for reading: each is compiled against the public header alone, and run as a test.
examples = []
foreach name : ['consume', 'consume_loop', 'produce', 'admin', 'follow', 'copy']
  examples += executable('example_' + name, name + '.c', dependencies: leat_dep)
endforeach
mock_example = executable('example_mock', 'mock.c', dependencies: leat_dep, link_with: leat_mock)

sqlite = dependency('sqlite3', required: false)
if sqlite.found()
  examples += executable('example_count', 'count.c', dependencies: [leat_dep, sqlite])
endif
