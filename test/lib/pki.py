"""Certificates for tests, made with openssl: an authority, and whoever it signs."""
# SPDX-License-Identifier: Apache-2.0
import copy
import pathlib
import subprocess

CURVE = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256")


def openssl(*arguments, folder):
    subprocess.run(["openssl", *arguments], cwd=folder, check=True, capture_output=True)


class Authority:
    """An authority in a folder of its own; every file is PEM."""

    def __init__(self, folder, name="ca"):
        self.folder = pathlib.Path(folder)
        self.name = name
        self.certificate = self.folder / f"{name}.crt"
        openssl("req", "-x509", *CURVE, "-nodes", "-days", "2", "-subj", f"/CN={name}",
                "-keyout", f"{name}.key", "-out", f"{name}.crt", folder=self.folder)

    def sign(self, name, subject=None, names="DNS:localhost,IP:127.0.0.1", extensions=()):
        """Makes name.key, name.crt and name.pem, which has both; returns the last."""
        openssl("req", *CURVE, "-nodes", "-utf8", "-subj", subject or f"/CN={name}",
                "-keyout", f"{name}.key", "-out", f"{name}.csr", folder=self.folder)
        (self.folder / f"{name}.ext").write_text(
            "\n".join((f"subjectAltName={names}", *extensions)) + "\n", encoding="ascii")
        openssl("x509", "-req", "-in", f"{name}.csr", "-CA", f"{self.name}.crt",
                "-CAkey", f"{self.name}.key", "-set_serial", str(abs(hash(name)) % 10**9 + 1),
                "-days", "2", "-extfile", f"{name}.ext", "-out", f"{name}.crt",
                folder=self.folder)
        both = self.folder / f"{name}.pem"
        both.write_bytes((self.folder / f"{name}.key").read_bytes()
                         + (self.folder / f"{name}.crt").read_bytes())
        return both

    def appoint(self, name, extensions=()):
        """An authority below this one."""
        self.sign(name, names=f"DNS:{name}",
                  extensions=("basicConstraints=critical,CA:TRUE", *extensions))
        other = copy.copy(self)
        other.name, other.certificate = name, self.folder / f"{name}.crt"
        return other
