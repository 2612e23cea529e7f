#!/usr/bin/env bash
# Forked processes of pyarrow give different requests the same invocation id.
#
# Software: pyarrow 27.0.0 (PyPI), which contains the AWS SDK for C++ 1.11.920; Python 3.11.
# Input: a process sends one request and then forks twice, as multiprocessing does. Each child creates a file system of its
#   own and asks for another key.
# Expected: amz-sdk-invocation-id is a random UUID, equal only in the tries of one request.
# Seen: both children send the same id, each with attempt=1. Children that are forked before the first request differ.
# Way around: start processes with "spawn". A server must not take an equal id of this SDK for a retry.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
python3 -m venv "$directory/venv"
"$directory/venv/bin/pip" install -q --disable-pip-version-check pyarrow==27.0.0

AWS_EC2_METADATA_DISABLED=true "$directory/venv/bin/python" - <<'PYTHON'
import os
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

from pyarrow import fs

seen = {}


class Recorder(BaseHTTPRequestHandler):
    def do_HEAD(self):
        seen[self.path.rpartition("/")[2]] = self.headers["amz-sdk-invocation-id"], self.headers["amz-sdk-request"]
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


server = HTTPServer(("127.0.0.1", 0), Recorder)
threading.Thread(target=server.serve_forever, daemon=True).start()


def connect():
    return fs.S3FileSystem(endpoint_override=f"127.0.0.1:{server.server_port}", scheme="http", region="us-east-1",
                           access_key="k", secret_key="s")


def in_children(*keys):
    for key in keys:
        if os.fork() == 0:
            connect().get_file_info(f"bucket/{key}")
            os._exit(0)
        os.wait()


parent = connect()
in_children("early-1", "early-2")
parent.get_file_info("bucket/parent")
in_children("late-1", "late-2")
for key, headers in seen.items():
    print(key, *headers)
assert seen["late-1"] == seen["late-2"] and "attempt=1" in seen["late-1"][1], "the behaviour has changed"
assert seen["early-1"] != seen["early-2"]
PYTHON
