"""Creates test certificate authorities and certificates with openssl."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import copy
import hashlib
import pathlib
import socket
import ssl
import struct
import subprocess

CURVE = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256")
KEY_USAGE = "keyUsage=critical,keyCertSign,cRLSign,digitalSignature"


def openssl(*arguments, folder):
    subprocess.run(["openssl", *arguments], cwd=folder, check=True, capture_output=True)


class Authority:
    """A certificate authority in its own directory; all files are PEM."""

    def __init__(self, folder, name="ca"):
        self.folder = pathlib.Path(folder)
        self.name = name
        self.certificate = self.folder / f"{name}.crt"
        openssl("req", "-x509", *CURVE, "-nodes", "-days", "2", "-subj", f"/CN={name}",
                "-addext", KEY_USAGE,
                "-keyout", f"{name}.key", "-out", f"{name}.crt", folder=self.folder)

    def sign(self, name, subject=None, names="DNS:localhost,IP:127.0.0.1", extensions=()):
        """Creates name.key, name.crt and name.pem, which holds both; returns the last path."""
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

    def pin(self, name):
        """Returns the certificate's entry for pinned_certs."""
        openssl("pkey", "-in", f"{name}.key", "-pubout", "-outform", "DER", "-out", f"{name}.der",
                folder=self.folder)
        return hashlib.sha256((self.folder / f"{name}.der").read_bytes()).hexdigest()

    def block(self, name, more=""):
        """Returns a tls block with the certificate."""
        return (f'tls {{ cert_file: "{self.folder / name}.crt", ca_file: "{self.certificate}"\n'
                f'key_file: "{self.folder / name}.key", timeout: 60\n{more} }}\n')

    def kafka_admits(self, name, port):
        """Returns whether a Kafka listener responds to the holder of the certificate."""
        context = ssl.create_default_context(cafile=self.certificate)
        context.load_cert_chain(self.folder / f"{name}.pem")
        with (contextlib.suppress(ssl.SSLError, ConnectionError),
              socket.create_connection(("127.0.0.1", port), 120) as plain,
              context.wrap_socket(plain, server_hostname="127.0.0.1") as client):
            client.sendall(struct.pack(">ihhih", 10, 18, 0, 1, -1))  # ApiVersions
            return bool(client.recv(4))
        return False

    def appoint(self, name, extensions=()):
        """Returns an intermediate CA signed by this one."""
        self.sign(name, names=f"DNS:{name}",
                  extensions=("basicConstraints=critical,CA:TRUE", KEY_USAGE, *extensions))
        other = copy.copy(self)
        other.name, other.certificate = name, self.folder / f"{name}.crt"
        return other
