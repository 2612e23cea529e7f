#!/usr/bin/env bash
# Garage returns an empty list if start-after lies before the prefix, and another key lies between the two.
#
# Software: Garage 2.2.0 (conda-forge, needs micromamba), boto3 1.45.6.
# Input: ListObjectsV2 with the prefix c/ and start-after a, of a bucket with c/1; then again after b was written.
# Expected: c/1 both times, since it has the prefix and follows the marker.
# Seen: c/1, and then no key, with IsTruncated false. A key outside the prefix has changed the result.
# Way around: leave out a marker that sorts before the prefix.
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
for key in "c/1", "b":
    s3.put_object(Bucket="bucket", Key=key)
    page = s3.list_objects_v2(Bucket="bucket", Prefix="c/", StartAfter="a")
    seen.append(([entry["Key"] for entry in page.get("Contents", [])], page["IsTruncated"]))
print(seen)
assert seen == [(["c/1"], False), ([], False)]
END
