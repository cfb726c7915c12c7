"""Reads the containers of a compose file, of a rendered chart and of the manual's examples."""
# SPDX-License-Identifier: Apache-2.0
import base64
import re

import yaml

from lib.deploy.hosts import ROOT
from lib.deploy.hosts import Container
from lib.deploy.hosts import run

CHART = ROOT / "etc/helm/leat"


def block(page, start):
    """Returns the first fenced block of a page of the manual that begins with the text."""
    text = (ROOT / "docs" / page).read_text(encoding="utf-8")
    blocks = re.findall(r"(?ms)^```[^\n]*\n(.*?)^```$", text)
    return next(each for each in blocks if each.startswith(start))


def compose(text):
    """A service without a command runs the image's script for Kafka's variables."""
    document = yaml.safe_load(text)
    containers = []
    for name, service in document["services"].items():
        files = {each["target"]: document["configs"][each["source"]]["content"].replace("$$", "$")
                 for each in service.get("configs", [])}
        ports = {(host, int(published)): int(port) for host, published, port
                 in (mapping.split(":") for mapping in service["ports"])}
        containers.append(Container(
            [name], service.get("command", ["sh", str(ROOT / "etc/image/run.sh")]),
            {key: str(value) for key, value in service["environment"].items()}, files, ports))
    return containers


def render(values, *options, chart=CHART):
    return run("helm", "template", "leat", chart, "--namespace", "shop", "--values", "-",
               "--set", "auth.newPasswords=true", *options, input=yaml.safe_dump(values))


class Release:
    """Does with a chart's output what Kubernetes does. `secrets` has the user's own secrets."""

    def __init__(self, rendered, secrets):
        self.resources = [each for each in yaml.safe_load_all(rendered) if each]
        self.data = {("Secret", name): files for name, files in secrets.items()}
        for each in self.of_kind("ConfigMap"):
            self.data["ConfigMap", each["metadata"]["name"]] = each["data"]
        for each in self.of_kind("Secret"):
            self.data["Secret", each["metadata"]["name"]] = {
                key: base64.b64decode(value).decode() for key, value in each["data"].items()}
        (self.set,) = self.of_kind("StatefulSet")
        self.pod = self.set["spec"]["template"]["spec"]
        (self.container,) = self.pod["containers"]

    def of_kind(self, kind):
        return [each for each in self.resources if each["kind"] == kind]

    def port(self, name):
        return next(each["containerPort"] for each in self.container["ports"]
                    if each["name"] == name)

    def files(self):
        files = {}
        for mount in self.container["volumeMounts"]:
            for volume in (each for each in self.pod["volumes"] if each["name"] == mount["name"]):
                data = (self.data["ConfigMap", volume["configMap"]["name"]] if "configMap" in volume
                        else self.data["Secret", volume["secret"]["secretName"]]
                        if "secret" in volume else {})
                files |= {f"{mount['mountPath']}/{key}": text for key, text in data.items()}
        return files

    def one(self, name):
        variables = {}

        def expand(text):
            return re.sub(r"\$\((\w+)\)", lambda found: variables[found[1]], text)

        for each in self.container["env"]:
            source = each.get("valueFrom", {})
            if secret := source.get("secretKeyRef"):
                variables[each["name"]] = self.data["Secret", secret["name"]][secret["key"]]
            elif "labels['topology.kubernetes.io/zone']" in str(source):
                variables[each["name"]] = f"zone-{int(name[-1]) % 3}"
            elif source:
                assert source == {"fieldRef": {"fieldPath": "metadata.name"}}, source
                variables[each["name"]] = name
            else:
                variables[each["name"]] = expand(each["value"])
        services = self.of_kind("Service")
        (headless,) = [each["metadata"] for each in services
                       if each["spec"].get("clusterIP") == "None"
                       and each["metadata"]["name"] == self.set["spec"]["serviceName"]
                       and each["spec"]["publishNotReadyAddresses"]]
        ports = {("127.0.0.1", port["nodePort"]): self.port(port["targetPort"])
                 for each in services for port in each["spec"]["ports"] if "nodePort" in port
                 and each["spec"]["selector"] == {"statefulset.kubernetes.io/pod-name": name}}
        return Container([f"{name}.{headless['name']}.{headless['namespace']}.svc.cluster.local"],
                         [expand(word) for word in self.container["command"]], variables,
                         self.files(), ports)

    def containers(self):
        return [self.one(f"{self.set['metadata']['name']}-{index}")
                for index in range(self.set["spec"]["replicas"])]
