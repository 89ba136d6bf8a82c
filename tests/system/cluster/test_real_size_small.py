#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The load and the restarts of test_real_size.py, over 108 MiB in segments of 12 MiB."""
import importlib
import os

from leat_system import main

os.environ["LEAT_REAL_SIZE_BYTES"] = str(108 << 20)
RealSize = importlib.import_module("test_real_size").RealSize

if __name__ == "__main__":
    main()
