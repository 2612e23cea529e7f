#!/usr/bin/env bash
# `aws s3 sync --exact-timestamps` downloads unchanged objects from MinIO again in every run.
#
# Software: awscli 1.46.3 (PyPI), MinIO RELEASE.2025-01-20T14-49-07Z (conda-forge, needs micromamba).
# Input: three small objects, and three equal syncs from their bucket to a folder.
# Expected: the first sync downloads them, and the others do nothing.
# Seen: each sync downloads them. MinIO's lists have milliseconds; the client gives its files whole seconds,
# and then compares those with the milliseconds. Without the flag it downloads nothing.
# Way around: leave the flag out.
set -euo pipefail
directory=$(mktemp -d)
cd "$directory"
trap 'kill $(jobs -p); wait; rm -rf "$directory"' EXIT
micromamba create -q -y -p "$directory/conda" -c conda-forge minio-server=2025.01.20.14.49.07 >/dev/null
MINIO_ROOT_USER=admin MINIO_ROOT_PASSWORD=password MINIO_BROWSER=off MINIO_UPDATE=off \
    conda/bin/minio server --quiet --certs-dir certs --address 127.0.0.1:19445 data >/dev/null 2>&1 &
python3 -m venv venv
venv/bin/pip -q --disable-pip-version-check install awscli==1.46.3
export AWS_ACCESS_KEY_ID=admin AWS_SECRET_ACCESS_KEY=password AWS_ENDPOINT_URL=http://127.0.0.1:19445 AWS_MAX_ATTEMPTS=9

venv/bin/aws s3 mb s3://bucket
for key in a b c; do echo "$key" | venv/bin/aws s3 cp - "s3://bucket/$key"; done
for _ in 1 2 3; do venv/bin/aws s3 sync --no-progress --exact-timestamps s3://bucket folder | grep download:; done
venv/bin/aws s3api list-objects-v2 --bucket bucket --query 'Contents[].LastModified' --output text
stat -c %y folder/* | grep '\.000000000'
[ -z "$(venv/bin/aws s3 sync s3://bucket folder)" ]
