#!/usr/bin/env bash
# MinIO announces the deletion of a key that never existed, if the request was DeleteObjects.
#
# Software: MinIO RELEASE.2025-01-20T14-49-07Z with one drive (conda-forge, needs micromamba), boto3 1.35.99.
# Input: an empty bucket without versions, whose webhook gets s3:ObjectRemoved:*. DeleteObject names the key "single",
# and DeleteObjects the key "batch".
# Expected: the same for both keys, since neither request changes anything.
# Seen: s3:ObjectRemoved:NoOP for "single", a type that Amazon's API does not have; s3:ObjectRemoved:Delete for "batch".
# Way around: a receiver that counts objects must ignore deletions of keys that it does not know.
set -euo pipefail
directory=$(mktemp -d)
cd "$directory"
trap 'kill $(jobs -p); wait; rm -rf "$directory"' EXIT
micromamba create -q -y -p "$directory/conda" -c conda-forge minio-server=2025.01.20.14.49.07 >/dev/null
MINIO_ROOT_USER=admin MINIO_ROOT_PASSWORD=password MINIO_BROWSER=off MINIO_UPDATE=off \
    MINIO_NOTIFY_WEBHOOK_ENABLE_HOOK=on MINIO_NOTIFY_WEBHOOK_ENDPOINT_HOOK=http://127.0.0.1:19447 \
    conda/bin/minio server --quiet --certs-dir certs --address 127.0.0.1:19446 data >/dev/null 2>&1 &
python3 -m venv venv
venv/bin/pip -q --disable-pip-version-check install boto3==1.35.99
AWS_ACCESS_KEY_ID=admin AWS_SECRET_ACCESS_KEY=password venv/bin/python - <<'END'
import json
import queue
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import boto3

events = queue.Queue()


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        event = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response_only(200)
        self.end_headers()
        events.put((event["Key"], event["EventName"]))


threading.Thread(target=ThreadingHTTPServer(("127.0.0.1", 19447), Receiver).serve_forever, daemon=True).start()
s3 = boto3.client("s3", "us-east-1", endpoint_url="http://127.0.0.1:19446")
s3.create_bucket(Bucket="bucket")
rule = {"QueueArn": "arn:minio:sqs::HOOK:webhook", "Events": ["s3:ObjectRemoved:*"]}
s3.put_bucket_notification_configuration(Bucket="bucket", NotificationConfiguration={"QueueConfigurations": [rule]})
s3.delete_object(Bucket="bucket", Key="single")
s3.delete_objects(Bucket="bucket", Delete={"Objects": [{"Key": "batch"}]})
seen = dict(events.get(timeout=30) for _ in range(2))
print(seen)
assert seen == {"bucket/single": "s3:ObjectRemoved:NoOP", "bucket/batch": "s3:ObjectRemoved:Delete"}
END
