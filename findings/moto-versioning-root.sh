#!/usr/bin/env bash
# moto answers GetBucketVersioning with another root element than S3 does. boto3 does not notice, and mc refuses the answer.
#
# Software: moto 5.2.1 and boto3 1.43.11 (PyPI), mc RELEASE.2025-08-13T08-35-41Z (conda-forge, needs micromamba).
# Input: a bucket whose versioning is enabled.
# Expected: both clients report that.
# Seen: boto3 does. mc fails with "expected element type <VersioningConfiguration> but have <GetBucketVersioningResponse>".
# So a test of a server that uses only boto3 does not check the names of root elements.
set -euo pipefail
directory=$(mktemp -d)
cd "$directory"
trap 'kill $(jobs -p); wait; rm -rf "$directory"' EXIT
micromamba create -q -y -p "$directory/conda" -c conda-forge minio-client=2025.08.13.08.35.41 >/dev/null
python3 -m venv venv
venv/bin/pip install -q --disable-pip-version-check 'moto[s3]==5.2.1' boto3==1.43.11 botocore==1.43.11 flask==3.1.3 flask-cors==6.0.2
venv/bin/moto_server -H 127.0.0.1 -p 19447 >/dev/null 2>&1 &
export MC_CONFIG_DIR=$directory/mc MC_HOST_moto=http://admin:password@127.0.0.1:19447 PATH=$directory/conda/bin:$PATH
timeout 60 sh -c 'until mc mb moto/files >/dev/null 2>&1; do sleep 1; done'

AWS_ACCESS_KEY_ID=admin AWS_SECRET_ACCESS_KEY=password venv/bin/python - <<'END'
import boto3

s3 = boto3.client("s3", "us-east-1", endpoint_url="http://127.0.0.1:19447")
s3.put_bucket_versioning(Bucket="files", VersioningConfiguration={"Status": "Enabled"})
assert s3.get_bucket_versioning(Bucket="files")["Status"] == "Enabled"
END
grep "but have <GetBucketVersioningResponse>" <<<"$(mc version info moto/files 2>&1 || true)"
