#!/usr/bin/env bash
# MinIO's lists omit the key a/b while the key a exists, so `mc mirror` copies a bucket without it and reports success.
#
# Software: MinIO RELEASE.2025-01-20T14-49-07Z with one drive, mc RELEASE.2025-08-13T08-35-41Z (conda-forge, needs micromamba).
# Input: the objects a/b and a, written in this order. Both writes succeed; in S3 the two keys have nothing to do with each other.
# Expected: a recursive list has both keys, and so has a mirror of the bucket.
# Seen: a/b can be read by its name, but the list has only a. The mirror ends with 0, and a/b is absent from its target.
# Way around: copy such keys by their names.
set -euo pipefail
directory=$(mktemp -d)
cd "$directory"
trap 'kill $(jobs -p); wait; rm -rf "$directory"' EXIT
micromamba create -q -y -p "$directory/conda" -c conda-forge minio-server=2025.01.20.14.49.07 minio-client=2025.08.13.08.35.41 >/dev/null
MINIO_ROOT_USER=admin MINIO_ROOT_PASSWORD=password MINIO_BROWSER=off MINIO_UPDATE=off \
    conda/bin/minio server --quiet --certs-dir certs --address 127.0.0.1:19444 data >/dev/null 2>&1 &
export MC_CONFIG_DIR=$directory/mc MC_HOST_m=http://admin:password@127.0.0.1:19444 PATH=$directory/conda/bin:$PATH
timeout 60 mc ready m >/dev/null

mc mb m/source m/target >/dev/null
for key in a/b a; do echo "$key" | mc pipe "m/source/$key" >/dev/null; done
[ "$(mc cat m/source/a/b)" = a/b ]
[ "$(mc ls --recursive m/source | awk '{print $NF}')" = a ]
mc mirror m/source m/target >/dev/null
[ "$(mc cat m/target/a)" = a ]
grep "does not exist" <<<"$(mc cat m/target/a/b 2>&1 || true)"
