"""Writes layers, images and their index in the OCI layout, reproducibly."""
# SPDX-License-Identifier: Apache-2.0
import gzip
import hashlib
import io
import json
import pathlib
import tarfile
from typing import Any

TYPE = "application/vnd.oci.image."


class Layer:
    """The files of one layer, keyed by path without a leading slash."""

    def __init__(self, epoch: int) -> None:
        self.epoch = epoch
        self.entries: dict[str, tuple[tarfile.TarInfo, bytes]] = {}

    def _add(self, path: str, kind: bytes, mode: int, owner: int) -> tarfile.TarInfo:
        parent = path.rpartition("/")[0]
        if parent and parent not in self.entries:
            self.folder(parent)
        entry = tarfile.TarInfo(path)
        entry.type, entry.mode, entry.mtime = kind, mode, self.epoch
        entry.uid = entry.gid = owner
        self.entries[path] = entry, b""
        return entry

    def folder(self, path: str, mode: int = 0o755, owner: int = 0) -> None:
        self._add(path, tarfile.DIRTYPE, mode, owner)

    def file(self, path: str, data: bytes, mode: int = 0o644, owner: int = 0) -> None:
        entry = self._add(path, tarfile.REGTYPE, mode, owner)
        entry.size = len(data)
        self.entries[path] = entry, data

    def link(self, path: str, target: str) -> None:
        self._add(path, tarfile.SYMTYPE, 0o777, 0).linkname = target

    def tar(self) -> bytes:
        out = io.BytesIO()
        with tarfile.open(fileobj=out, mode="w", format=tarfile.PAX_FORMAT) as archive:
            for _, (entry, data) in sorted(self.entries.items()):
                archive.addfile(entry, io.BytesIO(data))
        return out.getvalue()


class Layout:
    """A directory in the OCI layout that images are written to."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        (folder / "blobs/sha256").mkdir(parents=True)
        self.manifests: list[dict[str, Any]] = []
        self.sizes: dict[str, int] = {}

    def blob(self, kind: str, data: bytes) -> dict[str, Any]:
        digest = hashlib.sha256(data).hexdigest()
        (self.folder / "blobs/sha256" / digest).write_bytes(data)
        return {"mediaType": TYPE + kind, "digest": "sha256:" + digest, "size": len(data)}

    def document(self, kind: str, content: dict[str, Any]) -> dict[str, Any]:
        return self.blob(kind, json.dumps(content, sort_keys=True).encode())

    def image(self, architecture: str, created: str, config: dict[str, Any],
              layers: list[Layer]) -> None:
        blobs, digests = [], []
        for layer in layers:
            tar = layer.tar()
            digests.append("sha256:" + hashlib.sha256(tar).hexdigest())
            blobs.append(self.blob("layer.v1.tar+gzip", gzip.compress(tar, 9, mtime=0)))
        described = self.document("config.v1+json", {
            "architecture": architecture, "os": "linux", "created": created, "config": config,
            "rootfs": {"type": "layers", "diff_ids": digests}})
        manifest = self.document("manifest.v1+json", {
            "schemaVersion": 2, "mediaType": TYPE + "manifest.v1+json", "config": described,
            "layers": blobs})
        self.sizes[architecture] = sum(blob["size"] for blob in blobs)
        platform = {"architecture": architecture, "os": "linux"}
        self.manifests.append({**manifest, "platform": platform})

    def finish(self, name: str, annotations: dict[str, str]) -> None:
        """Writes the index of all images. Container engines tag them with `name`."""
        index = self.document("index.v1+json", {
            "schemaVersion": 2, "mediaType": TYPE + "index.v1+json", "manifests": self.manifests,
            "annotations": annotations})
        named = {**index, "annotations": {
            "org.opencontainers.image.ref.name": name,
            "io.containerd.image.name": f"docker.io/library/{name}"}}
        top = {"schemaVersion": 2, "mediaType": TYPE + "index.v1+json", "manifests": [named]}
        (self.folder / "index.json").write_text(json.dumps(top, sort_keys=True))
        (self.folder / "oci-layout").write_text('{"imageLayoutVersion": "1.0.0"}')

    def archive(self, path: pathlib.Path, epoch: int) -> None:
        layer = Layer(epoch)
        for file in sorted(self.folder.rglob("*")):
            if file.is_file():
                layer.file(str(file.relative_to(self.folder)), file.read_bytes())
        path.write_bytes(layer.tar())
