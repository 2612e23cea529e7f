#!/usr/bin/env bash
# MinIO's condition key aws:groups does not have the groups to which `mc admin group add` has added a user.
#
# Software: MinIO RELEASE.2025-01-20T14-49-07Z and mc 2025-08-13 (conda-forge, needs micromamba).
# Input: a member of the group staff, whose policy allows lists if aws:groups equals staff, and then without the condition.
# Expected: both policies allow the list.
# Seen: the first policy is accepted, and the list gets Access Denied.
# Way around: attach the policy to the group, without the condition.
set -euo pipefail
directory=$(mktemp -d)
cd "$directory"
trap 'kill $(jobs -p); wait; rm -rf "$directory"' EXIT
micromamba create -q -y -p "$directory/conda" -c conda-forge minio-server=2025.01.20.14.49.07 minio-client=2025.08.13.08.35.41 >/dev/null
MINIO_ROOT_USER=admin MINIO_ROOT_PASSWORD=password MINIO_BROWSER=off MINIO_UPDATE=off \
    conda/bin/minio server --quiet --certs-dir certs --address 127.0.0.1:19449 data >/dev/null 2>&1 &
export MC_HOST_root=http://admin:password@127.0.0.1:19449
mc() { conda/bin/mc --config-dir mc "$@"; }
mc ready root >/dev/null
mc admin user add root ann secret-of-ann >/dev/null
export MC_HOST_ann=http://ann:secret-of-ann@127.0.0.1:19449
mc mb root/shop >/dev/null
mc admin group add root staff ann >/dev/null
seen=
for condition in ',"Condition":{"ForAnyValue:StringEquals":{"aws:groups":["staff"]}}' ''; do
    printf '{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::*"]%s}]}' \
        "$condition" >policy.json
    mc admin policy create root lists policy.json >/dev/null
    mc admin policy attach root lists --group staff >/dev/null
    seen+="$(mc ls ann/shop >/dev/null 2>&1 && echo allowed || echo denied) "
done
echo "$seen"
[ "$seen" = 'denied allowed ' ]
