#!/usr/bin/env bash
# MinIO omits keys from a list that starts inside a folder whose neighbour, such as logs-old/ beside logs/, has more keys than a page.
#
# Software: MinIO RELEASE.2025-01-20T14-49-07Z with one drive (conda-forge, needs micromamba), boto3 1.45.6.
# Input: 1,100 keys below logs-old/, and logs/1, logs/2 and z. Lists of objects and of versions start after logs/1.
# Expected: logs/2 and z.
# Seen: only z, with IsTruncated false. A program that resumes at its last key loses logs/2, and gets no error.
# Way around: make the marker's folder the prefix, and then continue behind that folder.
set -euo pipefail
directory=$(mktemp -d)
cd "$directory"
trap 'kill $(jobs -p); wait; rm -rf "$directory"' EXIT
micromamba create -q -y -p "$directory/conda" -c conda-forge minio-server=2025.01.20.14.49.07 >/dev/null
MINIO_ROOT_USER=admin MINIO_ROOT_PASSWORD=password MINIO_BROWSER=off MINIO_UPDATE=off \
    conda/bin/minio server --quiet --certs-dir certs --address 127.0.0.1:19444 data >/dev/null 2>&1 &
python3 -m venv venv
venv/bin/pip -q --disable-pip-version-check install boto3==1.45.6
AWS_ACCESS_KEY_ID=admin AWS_SECRET_ACCESS_KEY=password venv/bin/python - <<'END'
import boto3

s3 = boto3.client("s3", "us-east-1", endpoint_url="http://127.0.0.1:19444")
s3.create_bucket(Bucket="bucket")
for key in ["logs/1", "logs/2", "z", *(f"logs-old/{number}" for number in range(1100))]:
    s3.put_object(Bucket="bucket", Key=key)
pages = [
    s3.list_objects_v2(Bucket="bucket", StartAfter="logs/1"),
    s3.list_object_versions(Bucket="bucket", KeyMarker="logs/1"),
    s3.list_objects_v2(Bucket="bucket", StartAfter="logs/1", Prefix="logs/"),
]
seen = [([entry["Key"] for entry in page.get("Contents", page.get("Versions", []))], page["IsTruncated"]) for page in pages]
print(seen)
assert seen == [(["z"], False), (["z"], False), (["logs/2"], False)]
END
