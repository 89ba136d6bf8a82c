# SPDX-License-Identifier: Apache-2.0
"""The Python environment with Confluent's serializers, fastavro, protobuf and DuckDB."""
import os
import pathlib
import sys

from programs import DEBIAN_PYTHON, installed, run

PINS = ("confluent-kafka[avro,protobuf,json]==2.16.1", "fastavro==1.14.0", "protobuf==7.37.1",
        "duckdb==2.0.1")


def install(folder: pathlib.Path) -> None:
    run(DEBIAN_PYTHON, "-m", "venv", folder)
    run(folder / "bin/pip", "install", "--quiet", *PINS)


def enter() -> None:
    """Starts this program again in that environment, with it first on the PATH."""
    folder = installed("schemas", " ".join(PINS), install)
    if pathlib.Path(sys.prefix) != folder:
        os.environ["PATH"] = f"{folder}/bin:{os.environ['PATH']}"
        os.execv(folder / "bin/python", [folder / "bin/python", *sys.argv])
