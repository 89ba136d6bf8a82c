# SPDX-License-Identifier: Apache-2.0
"""Debian's nginx on a loopback port, for the length of a test."""
import pathlib
import subprocess

from leat_system import SystemTest, free_port, until


def start_nginx(test: SystemTest, server_block: str) -> int:
    """Returns its port."""
    port: int = free_port()
    home = pathlib.Path(test.directory, f"nginx{port}")
    home.mkdir()
    kinds = "client_body", "proxy", "fastcgi", "uwsgi", "scgi"
    (home / "conf").write_text(f"""daemon off; master_process off; pid pid; events {{}}
        http {{ access_log off; {"".join(f"{kind}_temp_path {kind};" for kind in kinds)}
                server {{ listen 127.0.0.1:{port}; {server_block} }} }}""")
    nginx = subprocess.Popen(["/usr/sbin/nginx", "-p", home, "-c", "conf", "-e", "log"])
    test.addCleanup(nginx.wait)
    test.addCleanup(nginx.kill)
    until((home / "pid").exists)
    return port
