"""The refusal of a document that is only too long names its limit: docs/reference/limits.md."""

import json

import pytest
from botocore.exceptions import ClientError
from lib.identities import unique


def lifecycle(count, name):
    rule = {"Status": "Enabled", "Expiration": {"Days": 90}}
    rules = [rule | {"ID": f"{name}{n}", "Filter": {"Prefix": f"{name}{n}/"}} for n in range(count)]
    return {"LifecycleConfiguration": {"Rules": rules}}


RULE = {"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]}
REQUESTS = {
    "keys": ("delete_objects", {"Delete": {"Objects": [{"Key": str(n)} for n in range(1001)]}}, 1000),
    "rules": ("put_bucket_lifecycle_configuration", lifecycle(1001, "a"), 1000),
    "long rules": ("put_bucket_lifecycle_configuration", lifecycle(1000, "a" * 40), 65536),
    "cors": ("put_bucket_cors", {"CORSConfiguration": {"CORSRules": [RULE] * 101}}, 100),
    "policy": ("put_bucket_policy", {"Policy": json.dumps({"Id": "a" * 21_000})}, 20480),
    "key": ("put_object", {"Key": "a" * 1025}, 1024),
    "metadata": ("put_object", {"Key": "a", "Metadata": {"a": "b" * 2048}}, 2048),
}


@pytest.mark.parametrize("name", REQUESTS)
def test_the_message_has_the_limit(cluster, name):
    operation, parameters, limit = REQUESTS[name]
    s3, bucket = cluster.s3(1), unique("limits")
    s3.create_bucket(Bucket=bucket)
    with pytest.raises(ClientError) as refusal:
        getattr(s3, operation)(Bucket=bucket, **parameters)
    assert str(limit) in refusal.value.response["Error"]["Message"]
