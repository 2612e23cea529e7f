#!/usr/bin/env bash
# MinIO takes NotAction in the policy of a user, and refuses the same policy for a session with an error about empty actions.
#
# Software: MinIO RELEASE.2025-01-20T14-49-07Z and mc 2025-08-13 (conda-forge, needs micromamba), boto3 1.45.6.
# Input: a policy that allows all but s3:DeleteObject, first for `mc admin policy create`, then as Policy of AssumeRole.
# Expected: both succeed, as in IAM.
# Seen: AssumeRole fails with InvalidParameterValue, "error calling MarshalJSON for type policy.ActionSet: empty actions not allowed".
# Way around: allow s3:*, and deny the exceptions in a second statement.
set -euo pipefail
directory=$(mktemp -d)
cd "$directory"
trap 'kill $(jobs -p); wait; rm -rf "$directory"' EXIT
micromamba create -q -y -p "$directory/conda" -c conda-forge minio-server=2025.01.20.14.49.07 minio-client=2025.08.13.08.35.41 >/dev/null
MINIO_ROOT_USER=admin MINIO_ROOT_PASSWORD=password MINIO_BROWSER=off MINIO_UPDATE=off \
    conda/bin/minio server --quiet --certs-dir certs --address 127.0.0.1:19448 data >/dev/null 2>&1 &
export MC_HOST_root=http://admin:password@127.0.0.1:19448
mc() { conda/bin/mc --config-dir mc "$@"; }
mc ready root >/dev/null
mc admin user add root ann secret-of-ann >/dev/null
echo '{"Version":"2012-10-17","Statement":[{"Effect":"Allow","NotAction":["s3:DeleteObject"],"Resource":["arn:aws:s3:::*"]}]}' >policy.json
mc admin policy create root keeps policy.json
mc admin policy attach root keeps --user ann >/dev/null
python3 -m venv venv
venv/bin/pip -q --disable-pip-version-check install boto3==1.45.6
AWS_ACCESS_KEY_ID=ann AWS_SECRET_ACCESS_KEY=secret-of-ann venv/bin/python - <<'END'
import boto3

sts = boto3.client("sts", "us-east-1", endpoint_url="http://127.0.0.1:19448")
try:
    sts.assume_role(RoleArn="arn:aws:iam::0:role/anything", RoleSessionName="test", Policy=open("policy.json").read())
except sts.exceptions.ClientError as error:
    print(error)
    assert "empty actions not allowed" in str(error)
else:
    raise SystemExit("the session was issued")
END
