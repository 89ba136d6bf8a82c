# SPDX-License-Identifier: Apache-2.0
"""Certificates for brokers and clients, made with openssl as people do it.

    authority = Authority(directory)
    broker = self.broker(args=authority.broker_args("required"))
    app = authority.issue("app")         # app.chain, app.key: paths of PEM files
"""
import collections
import pathlib
import subprocess
import time

Pair = collections.namedtuple("Pair", "chain key")


def openssl(*args):
    done = subprocess.run(["openssl", *map(str, args)], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


class Authority:
    def __init__(self, directory, name="root"):
        self.directory = pathlib.Path(directory) / f"certificates-{name}"
        self.directory.mkdir()
        self.chain, self.key = self.directory / "ca.pem", self.directory / "ca.key"
        self.new_key(self.key)
        openssl("req", "-x509", "-new", "-key", self.key, "-days", 100, "-subj", f"/CN={name}",
                "-out", self.chain)

    @staticmethod
    def new_key(path):
        openssl("ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", path)
        path.chmod(0o600)

    def issue(self, name, hosts="DNS:localhost,IP:127.0.0.1", days=90, subject=None):
        """A certificate for CN=name, or for `subject`; days=-1: it has expired."""
        pair = Pair(self.directory / f"{name}.pem", self.directory / f"{name}.key")
        request, names = self.directory / f"{name}.csr", self.directory / f"{name}.ext"
        names.write_text(f"subjectAltName={hosts}\n")
        if not pair.key.exists():
            self.new_key(pair.key)
        subject = subject or f"/O=Shop/CN={name}"
        openssl("req", "-new", "-key", pair.key, "-subj", subject, "-out", request)
        if days < 0:  # `openssl x509` of OpenSSL 3.5 refuses an end in the past
            start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + n * 86400))
                          for n in (days - 1, days))
            openssl(*self.signer(), "-batch", "-notext", "-preserveDN",
                    "-outdir", self.directory, "-startdate", start, "-enddate", end,
                    "-in", request, "-extfile", names, "-out", pair.chain)
        else:
            openssl("x509", "-req", "-in", request, "-CA", self.chain, "-CAkey", self.key,
                    "-CAcreateserial", "-days", days, "-extfile", names, "-out", pair.chain)
        return pair

    def signer(self):
        """The arguments of `openssl ca` for this authority."""
        index, config = self.directory / "index.txt", self.directory / "ca.cnf"
        index.touch()
        config.write_text(f"[ca]\ndefault_ca=own\n[own]\ndatabase={index}\ndefault_md=sha256\n"
                          "rand_serial=yes\npolicy=any\n[any]\ncommonName=optional\n")
        return ["ca", "-config", config, "-cert", self.chain, "-keyfile", self.key]

    def revoke(self, *pairs):
        """The path of its revocation list, which now has these certificates too."""
        crl, signer = self.directory / "ca.crl", self.signer()
        for pair in pairs:
            openssl(*signer, "-revoke", pair.chain)
        openssl(*signer, "-gencrl", "-crldays", 7, "-out", crl)
        return crl

    def broker_args(self, tls, name="broker", **settings):
        """Of a broker with a certificate of its own; client_auth="required" is client.auth."""
        pair = self.issue(name)
        settings = {"tls": tls, "ssl.keystore.certificate.chain": str(pair.chain),
                    "ssl.keystore.key": str(pair.key),
                    "ssl.truststore.certificates": str(self.chain), **settings}
        return [word for k, v in settings.items() for word in ("--" + k.replace("_", "."), v)]
