#!/usr/bin/env bash
# Garage answers a request for absent lifecycle or CORS rules with a 404 that has no error code.
#
# Software: Garage 2.2.0 (conda-forge, needs micromamba), boto3 1.45.6.
# Input: GetBucketLifecycleConfiguration and GetBucketCors for a new bucket.
# Expected: 404 NoSuchLifecycleConfiguration and 404 NoSuchCORSConfiguration, which programs catch by these names.
# Seen: boto3 reports the code "404" for both, as for a proxy that has lost its store.
# Way around: go by the status, and confirm with another request that the bucket exists.
set -euo pipefail
directory=$(mktemp -d)
cd "$directory"
trap 'kill $(jobs -p); wait; rm -rf "$directory"' EXIT
micromamba create -q -y -p "$directory/conda" -c conda-forge garage=2.2.0 >/dev/null
export GARAGE_CONFIG_FILE=$directory/garage.toml RUST_LOG=error PATH=$directory/conda/bin:$PATH
AWS_ACCESS_KEY_ID=$(printf GK%024d 1) AWS_SECRET_ACCESS_KEY=$(printf %064d 1)
export AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
cat >garage.toml <<END
metadata_dir = "$directory/meta"
data_dir = "$directory/data"
replication_factor = 1
rpc_bind_addr = "127.0.0.1:19447"
rpc_secret = "$AWS_SECRET_ACCESS_KEY"
s3_api = { s3_region = "us-east-1", api_bind_addr = "127.0.0.1:19446" }
END
garage server &
python3 -m venv venv
venv/bin/pip -q --disable-pip-version-check install boto3==1.45.6
{
    garage layout assign -z zone -c 1G "$(garage node id -q | cut -c1-16)"
    garage layout apply --version 1
    garage key import --yes "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY"
    garage key allow --create-bucket "$AWS_ACCESS_KEY_ID"
} >/dev/null
venv/bin/python - <<'END'
import boto3

s3 = boto3.client("s3", "us-east-1", endpoint_url="http://127.0.0.1:19446")
s3.create_bucket(Bucket="bucket")
seen = []
for request in s3.get_bucket_lifecycle_configuration, s3.get_bucket_cors:
    try:
        seen.append(request(Bucket="bucket")["ResponseMetadata"]["HTTPStatusCode"])
    except s3.exceptions.ClientError as error:
        seen.append(error.response["Error"]["Code"])
print(seen)
assert seen == ["404", "404"]
END
