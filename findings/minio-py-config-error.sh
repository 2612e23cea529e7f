#!/usr/bin/env bash
# minio-py replaces the server's refusal of MinioAdmin.config_get by an UnboundLocalError.
#
# Software: minio 7.2.20, MinIO RELEASE.2025-01-20T14-49-07Z and mc 2025-08-13 (conda-forge, needs micromamba).
# Input: config_get for a webhook that is not configured, as a tool asks before it creates one.
# Expected: MinioAdminException with the server's message, as from the other calls.
# Seen: UnboundLocalError about the variable `response`; the server's error is only its context.
# Way around: catch UnboundLocalError, too, and read its __context__.
set -euo pipefail
directory=$(mktemp -d)
cd "$directory"
trap 'kill $(jobs -p); wait; rm -rf "$directory"' EXIT
micromamba create -q -y -p "$directory/conda" -c conda-forge minio-server=2025.01.20.14.49.07 minio-client=2025.08.13.08.35.41 >/dev/null
MINIO_ROOT_USER=admin MINIO_ROOT_PASSWORD=password MINIO_BROWSER=off MINIO_UPDATE=off \
    conda/bin/minio server --quiet --certs-dir certs --address 127.0.0.1:19450 data >/dev/null 2>&1 &
export MC_HOST_root=http://admin:password@127.0.0.1:19450
mc() { conda/bin/mc --config-dir mc "$@"; }
mc ready root >/dev/null
python3 -m venv venv
venv/bin/pip -q --disable-pip-version-check install minio==7.2.20
venv/bin/python - <<'END'
from minio import MinioAdmin
from minio.credentials import StaticProvider
from minio.error import MinioAdminException

admin = MinioAdmin(endpoint="127.0.0.1:19450", credentials=StaticProvider("admin", "password"), secure=False)
try:
    admin.config_get("notify_webhook:absent")
except UnboundLocalError as error:
    print(error)
    assert isinstance(error.__context__, MinioAdminException)
else:
    raise SystemExit("the call has succeeded")
END
