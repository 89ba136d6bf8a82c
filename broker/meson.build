# broker/core decides and is deterministic; broker/io is the thin shell around it.
subdir('core')
subdir('console')
subdir('io')
