"""Takes backups of streams, and reads the recorded backups of nats-server."""
# SPDX-License-Identifier: Apache-2.0
import json
import pathlib

BACKUPS = pathlib.Path(__file__).parents[2] / "nats/backups"


def recorded(version):
    """Returns the body of the restore request and the compressed archive."""
    folder = BACKUPS / version
    packed, = folder.glob("stream.*")
    return json.loads((folder / "backup.json").read_text()), packed.read_bytes()


def back_up(client, name, **options):
    """Takes a backup; returns the same values as recorded(), and the final status."""
    sid = client.subscribe("backup")
    about = client.must(f"STREAM.SNAPSHOT.{name}", {"deliver_subject": "backup", **options})
    packed = b""
    while (message := client.next(sid)).data:
        packed += message.data
        if message.reply:
            client.publish(message.reply)
    client.unsubscribe(sid)
    return {"config": about["config"], "state": about["state"]}, packed, message.status
