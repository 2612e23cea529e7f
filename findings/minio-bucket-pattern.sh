#!/usr/bin/env bash
# In a policy of MinIO a resource that ends with a fixed text after a wildcard, such as *-dev, names no bucket.
#
# Software: MinIO RELEASE.2025-01-20T14-49-07Z and mc 2025-08-13 (conda-forge, needs micromamba).
# Input: a user whose policy allows s3:ListBucket on one resource at a time, and a list of the bucket shop-dev.
# Expected: shop-dev, shop-*, *-dev and sh?p-dev allow the list, as in S3.
# Seen: *-dev and sh?p-dev are accepted, and the list gets Access Denied. With a slash at their end they allow it.
# Way around: name buckets as PATTERN/, or as PATTERN/* if their objects are meant, too.
set -euo pipefail
directory=$(mktemp -d)
cd "$directory"
trap 'kill $(jobs -p); wait; rm -rf "$directory"' EXIT
micromamba create -q -y -p "$directory/conda" -c conda-forge minio-server=2025.01.20.14.49.07 minio-client=2025.08.13.08.35.41 >/dev/null
MINIO_ROOT_USER=admin MINIO_ROOT_PASSWORD=password MINIO_BROWSER=off MINIO_UPDATE=off \
    conda/bin/minio server --quiet --certs-dir certs --address 127.0.0.1:19446 data >/dev/null 2>&1 &
export MC_HOST_root=http://admin:password@127.0.0.1:19446
mc() { conda/bin/mc --config-dir mc "$@"; }
mc ready root >/dev/null
mc admin user add root ann secret-of-ann >/dev/null
export MC_HOST_ann=http://ann:secret-of-ann@127.0.0.1:19446
mc mb root/shop-dev >/dev/null
seen=
for pattern in shop-dev 'shop-*' '*-dev' 'sh?p-dev' '*-dev/' 'sh?p-dev/'; do
    printf '{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:ListBucket"],"Resource":["arn:aws:s3:::%s"]}]}' \
        "$pattern" >policy.json
    mc admin policy create root lists policy.json >/dev/null
    mc admin policy attach root lists --user ann >/dev/null
    seen+="$pattern:$(mc ls ann/shop-dev >/dev/null 2>&1 && echo allowed || echo denied) "
done
echo "$seen"
[ "$seen" = 'shop-dev:allowed shop-*:allowed *-dev:denied sh?p-dev:denied *-dev/:allowed sh?p-dev/:allowed ' ]
