"""The bucket's settings, its credentials, and the test that leat doctor makes."""
# SPDX-License-Identifier: Apache-2.0
import http.server
import json
import os
import pathlib
import threading
import unittest
import unittest.mock

from lib import bucket
from lib import case
from lib import command
from lib import leatd
from lib import pki
from lib import tiered


class Credentials(http.server.BaseHTTPRequestHandler):
    """STS, the instance's metadata service and a container's, on loopback."""

    def log_message(self, *_):
        pass

    def serve(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        secret = {"AccessKeyId": bucket.ACCESS_KEY, "SecretAccessKey": bucket.SECRET_KEY,
                  "Expiration": "2100-01-01T00:00:00Z"}
        roles = "/latest/meta-data/iam/security-credentials/"
        has_token = self.headers["x-aws-ec2-metadata-token"] == "session"
        fields = "".join(f"<{name}>{value}</{name}>" for name, value in secret.items())
        text = {
            ("PUT", "/latest/api/token"): "session",
            ("GET", roles): has_token and "role",
            ("GET", roles + "role"): has_token and json.dumps(secret),
            ("GET", "/task"): self.headers["Authorization"] == "pod" and json.dumps(secret),
            ("POST", "/"): "IdentityToken=jwt" in body and f"<Credentials>{fields}</Credentials>",
        }.get((self.command, self.path)) or ""
        self.send_response(200 if text else 403)
        self.send_header("Content-Length", len(text))
        self.end_headers()
        self.wfile.write(text.encode())

    do_GET = do_PUT = do_POST = serve


class Client(unittest.TestCase):
    def setUp(self):
        self.bucket = self.enterContext(bucket.Bucket())
        self.enterContext(unittest.mock.patch.dict(os.environ))
        for name in [name for name in os.environ if name.startswith("AWS_")]:
            del os.environ[name]
        self.http = f"127.0.0.1:{leatd.free_port()}"
        self.server = leatd.Server(cores=1)
        self.addCleanup(self.server.close)

    def start(self, config):
        self.server.kill()
        self.server.config = f'http: "{self.http}"\n{config}'
        self.server.start()

    def without_keys(self, more=""):
        return (f'bucket {{ url: "s3://{bucket.NAME}", endpoint: "{self.bucket.endpoint}"\n'
                f"path_style: true\n{more} }}")

    def doctor(self):
        """Returns the findings about the bucket."""
        done = command.run(self.server.address, "doctor", "--http", self.http, "--format", "json",
                           "--timeout", f"{10 * case.SLOWER}s")
        self.assertNotIn(bucket.SECRET_KEY, done.out + done.err + self.server.tail())
        return [(row["result"], row["what"]) for row in json.loads(done.out)
                if "bucket" in row["what"]]

    def has_curl(self):
        return "libcurl" in pathlib.Path(f"/proc/{self.server.process.pid}/maps").read_text()

    def test_nothing_is_loaded_or_tested_without_a_bucket(self):
        self.start("")
        self.assertEqual((self.doctor(), self.has_curl()), ([], False))

    def test_doctor_tests_each_request(self):
        self.start(self.bucket.config(more="timeout_ms: 1000"))
        # The start reads the ledgers in the background, and then the trash.
        case.eventually(lambda: ("LIST", "p/trash/") in self.bucket.requests, 30)
        self.assertEqual(({method for method, _ in self.bucket.requests}, self.has_curl()),
                         ({"LIST", "GET"}, True))
        self.bucket.requests.clear()
        self.assertEqual([result for result, _ in self.doctor()], ["ok"])
        self.assertEqual({method for method, _ in self.bucket.requests},
                         {"PUT", "GET", "LIST", "DELETE"})
        self.assertEqual(self.bucket.objects, {})
        faults = iter(each for fault in bucket.FAULTS for each in (fault, None))
        self.bucket.fault = lambda *_: next(faults, None)
        self.assertEqual([result for result, _ in self.doctor()], ["ok"])
        self.bucket.fault = lambda method, _: 403 if method == "LIST" else None
        (result, what), = self.doctor()
        self.assertEqual(result, "problem")
        self.assertIn("status 403", what)
        self.bucket.fault, self.bucket.has_conditions = lambda *_: None, False
        self.assertEqual([result for result, _ in self.doctor()], ["warning"])
        self.assertEqual(self.server.stop(), 0)

    def test_https_needs_the_right_authority_and_name(self):
        ours, other = (pki.Authority(self.server.folder, name) for name in ("ours", "other"))
        good = self.enterContext(bucket.Bucket(ours.sign("good")))
        misnamed = self.enterContext(bucket.Bucket(ours.sign("misnamed", names="DNS:a.invalid")))
        for store, authority in ((good, None), (good, other), (misnamed, ours)):
            self.start(store.config(
                more=f'ca_file: "{authority.certificate}"' if authority else ""))
            (result, what), = self.doctor()
            self.assertEqual((result, store.requests), ("problem", []))
            self.assertIn("certificate", what)
        self.start(good.config(more=f'ca_file: "{ours.certificate}"'))
        self.assertEqual([result for result, _ in self.doctor()], ["ok"])
        log = tiered.Log("orders", self.server.port)
        with log.client() as client:
            self.assertEqual(client.create_topic(log.name, 1, tiered.SETTINGS)[0], 0)
        log.fill(2)
        log.wait_tiered()
        log.check()

    def test_each_source_of_credentials(self):
        service = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Credentials)
        threading.Thread(target=service.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(service.server_close)
        self.addCleanup(service.shutdown)
        url = f"http://127.0.0.1:{service.server_port}"
        file, token = self.server.folder / "credentials", self.server.folder / "token"
        file.write_text(f"[mine]\naws_access_key_id = {bucket.ACCESS_KEY}\n"
                        f"aws_secret_access_key = {bucket.SECRET_KEY}\n")
        token.write_text("jwt\n")
        for settings, variables in (
                ("", {"ACCESS_KEY_ID": bucket.ACCESS_KEY, "SECRET_ACCESS_KEY": bucket.SECRET_KEY}),
                (f'credentials_file: "{file}", profile: mine', {"ACCESS_KEY_ID": "ignored"}),
                (f'sts_endpoint: "{url}"',
                 {"WEB_IDENTITY_TOKEN_FILE": str(token), "ROLE_ARN": "r"}),
                (f'credentials: instance, metadata_url: "{url}"', {}),
                ("credentials: container", {"CONTAINER_CREDENTIALS_FULL_URI": f"{url}/task",
                                            "CONTAINER_AUTHORIZATION_TOKEN": "pod"})):
            with self.subTest(settings), unittest.mock.patch.dict(
                    os.environ, {f"AWS_{name}": value for name, value in variables.items()}):
                self.start(self.without_keys(settings))
                self.assertEqual([result for result, _ in self.doctor()], ["ok"])

    def test_invalid_settings_are_refused(self):
        path = self.server.folder / "checked.conf"
        for config, message in (
                (self.without_keys(), "there are no credentials"),
                ("bucket { region: x }", "the URL must have the form"),
                ("bucket: x", "must be a block"),
                (self.bucket.config(more="pathstyle: true"), "no setting 'pathstyle'"),
                (self.bucket.config(more="credentials: any"), "instance or container"),
                (f"{self.bucket.config()}encryption {{ {leatd.ENCRYPTION} }}", "set key_file"),
                (self.bucket.config(), None)):
            path.write_text(config)
            code, output = leatd.run(["--check", "--config", str(path)])
            self.assertEqual(code, 2 if message else 0, output)
            self.assertIn(message or "s3://bucket/p", output)
            self.assertNotIn(bucket.SECRET_KEY, output)


if __name__ == "__main__":
    unittest.main()
