"""A receiver of events in a process of its own, which tests can kill.

It appends each request to a file before it answers, so all that it has confirmed survives it. It refuses keys that
contain "poison"."""

import asyncio
import json
import os
import re
import socket
import ssl
import subprocess
import sys
import time
import uuid
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote_plus

from .ports import PortBlock

ALL_EVENTS = [
    f"s3:{group}:*" for group in ("ObjectCreated", "ObjectRemoved", "ObjectTagging", "LifecycleExpiration")
] + ["s3:ObjectAcl:Put"]
LENGTH = re.compile(rb"content-length: (\d+)", re.I)
ANSWERS = {
    "hang": b"",
    "endless": b"HTTP/1.1 200 OK\r\nContent-Length: 1000000000\r\n\r\n" + bytes(100_000),
    "garbage": b"SSH-2.0\r\n\r\n",
}


class Connection(asyncio.Protocol):
    def __init__(self, file, answer):
        self.file, self.answer, self.buffer = file, answer, b""

    def connection_made(self, transport):
        self.transport = transport

    def data_received(self, data):
        self.buffer += data
        head, end, body = self.buffer.partition(b"\r\n\r\n")
        length = LENGTH.search(head)
        if not end or length and len(body) < int(length[1]):
            return
        self.buffer = b""
        answer = "400" if b"poison" in body else self.answer
        if body and answer in ("200", "204", "endless"):
            os.write(self.file, b"%f\0%s\0%s\n" % (time.time(), head.replace(b"\r\n", b"\t"), body.strip()))
        plain = f"HTTP/1.1 {answer} -\r\nLocation: /moved\r\nContent-Length: 0\r\n\r\n".encode()
        self.transport.write(ANSWERS.get(answer, plain))


async def serve(listener, path, answer, certificates=None):
    file = os.open(path, os.O_WRONLY | os.O_APPEND)
    context = certificates and ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    if context:
        context.load_cert_chain(f"{certificates}/cert.pem", f"{certificates}/key.pem")
    server = await asyncio.get_running_loop().create_server(
        lambda: Connection(file, answer), sock=socket.socket(fileno=int(listener)), ssl=context
    )
    await server.serve_forever()


@dataclass
class Event:
    arrival: float
    head: str
    body: str

    def __post_init__(self):
        record = self.record
        self.name, self.bucket = record["eventName"], record["s3"]["bucket"]["name"]
        self.object = record["s3"]["object"]
        self.key, self.sequencer = unquote_plus(self.object["key"]), self.object["sequencer"]

    @property
    def record(self):
        (record,) = json.loads(self.body)["Records"]
        return record

    @property
    def headers(self):
        return {name.lower(): value for name, value in (line.split(": ", 1) for line in self.head.split("\t")[1:])}


class Receiver:
    """A context manager. `certificates` is a folder of `triolet dev-cert`; with it the receiver has TLS."""

    def __init__(self, directory, certificates=None):
        self.name = f"w{uuid.uuid4().hex[:8]}"
        self.ports = PortBlock.reserve()
        self.url = f"{'https' if certificates else 'http'}://127.0.0.1:{self.ports.base}/events"
        self.certificates = [certificates] if certificates else []
        self.path = Path(directory) / self.name
        self.path.touch()
        self.process, self.offset, self.read = None, 0, []

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.kill()

    def start(self, answer="200"):
        """Starts it again; `answer` is a status, or a key of ANSWERS."""
        self.kill()
        with socket.create_server(("127.0.0.1", self.ports.base)) as listener:
            command = [sys.executable, "-m", __spec__.name, str(listener.fileno()), self.path, answer]
            self.process = subprocess.Popen(
                command + self.certificates, pass_fds=[listener.fileno()], cwd=Path(__file__).parents[1]
            )

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()
            # A kill can cut the last line, which was not confirmed then.
            os.truncate(self.path, self.path.read_bytes().rfind(b"\n") + 1)
        self.process = None

    def add_to(self, cluster, *options, bucket="*"):
        """Names the receiver as a webhook; returns the signing secret of a new one."""
        added = cluster.command("webhook", "add", self.name, self.url, "--bucket", bucket, *options, "--json")
        return json.loads(added.stdout).get("signing_secret")

    def rule(self, events=ALL_EVENTS, **filters):
        rules = [{"Name": name, "Value": value} for name, value in filters.items()]
        rule = {"QueueArn": f"arn:aws:sqs:::{self.name}", "Events": events}
        return rule | ({"Filter": {"Key": {"FilterRules": rules}}} if rules else {})

    def deliveries(self):
        """All confirmed events in the order of their arrival, with repetitions."""
        with open(self.path, "rb") as file:
            file.seek(self.offset)
            for line in file.read().split(b"\n")[:-1]:
                arrival, head, body = line.decode().split("\0")
                if "s3:TestEvent" not in body:
                    self.read.append(Event(float(arrival), head, body))
                self.offset += len(line) + 1
        return self.read

    def events(self):
        """The first delivery of each event."""
        first = {}
        for event in self.deliveries():
            first.setdefault((event.bucket, event.key, event.sequencer), event)
        return list(first.values())


def subscribe(s3, bucket, *rules):
    s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration={"QueueConfigurations": rules})


if __name__ == "__main__":
    asyncio.run(serve(*sys.argv[1:]))
