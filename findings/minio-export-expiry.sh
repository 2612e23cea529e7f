#!/usr/bin/env bash
# The export of an older MinIO's users lacks the expiry and the name of each service account.
#
# Software: MinIO RELEASE.2024-02-06T21-36-22Z and mc 2025-08-13 (conda-forge, needs micromamba).
# Input: a service account with a name, which expires in five days, and `mc admin cluster iam export`.
# Expected: the export has the expiry and the name that `mc admin user svcacct info` shows, as that of 2025-01-20 does.
# Seen: the account has no field for its expiry, an empty name, and null as its claims. The command warns of nothing.
# Way around: ask for each account with `svcacct info`.
set -euo pipefail
directory=$(mktemp -d)
cd "$directory"
trap 'kill $(jobs -p); wait; rm -rf "$directory"' EXIT
micromamba create -q -y -p "$directory/conda" -c conda-forge minio-server=2024.02.06.21.36.22 minio-client=2025.08.13.08.35.41 >/dev/null
MINIO_ROOT_USER=admin MINIO_ROOT_PASSWORD=password MINIO_BROWSER=off MINIO_UPDATE=off \
    conda/bin/minio server --quiet --certs-dir certs --address 127.0.0.1:19447 data >/dev/null 2>&1 &
export MC_HOST_root=http://admin:password@127.0.0.1:19447
mc() { conda/bin/mc --config-dir mc "$@"; }
mc ready root >/dev/null
mc admin user add root ann secret-of-ann >/dev/null
mc admin user svcacct add root ann --access-key nightly --secret-key secret-of-nightly --name backups \
    --expiry "$(date -d '5 days' +%F)" >/dev/null
mc admin user svcacct info root nightly --json >info.json
mc admin cluster iam export root >/dev/null
python3 - <<'END'
import json
import zipfile

info = json.load(open("info.json"))
exported = json.loads(zipfile.ZipFile("root-iam-info.zip").read("iam-assets/svcaccts.json"))["nightly"]
print({"info": (info["name"], info["expiration"]), "export": (exported["name"], exported.get("expiration"))})
assert info["name"] == "backups" and info["expiration"] > "2000"
assert exported["name"] == "" and "expiration" not in exported and exported["claims"] is None
END
