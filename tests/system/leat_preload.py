# SPDX-License-Identifier: Apache-2.0
"""The faults of fault_preload.c, for a broker without sanitizers."""
import pathlib
import subprocess


def preload_fault(directory: str, variable: str) -> tuple[dict[str, str], pathlib.Path]:
    """The broker's environment, and the file whose existence causes the fault."""
    library, switch = pathlib.Path(directory, "fault_preload.so"), pathlib.Path(directory, "fault")
    subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", library,
                    pathlib.Path(__file__).with_name("fault_preload.c")], check=True)
    return {"LD_PRELOAD": str(library), variable: str(switch)}, switch
