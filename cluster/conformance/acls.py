"""A pytest plugin: enables ACLs in each bucket that a test creates with boto3.

The suites are older than Amazon's defaults of 2023, which Triolet shares, and so cannot lift them themselves."""

import contextlib

import botocore.client
from botocore.exceptions import ClientError

CALL = botocore.client.BaseClient._make_api_call


def with_acls(self, operation, parameters):
    if operation != "CreateBucket" or "ObjectOwnership" in parameters:
        return CALL(self, operation, parameters)
    name, acl = {"Bucket": parameters["Bucket"]}, {}
    parameters = parameters | {"ObjectOwnership": "ObjectWriter"}
    try:
        answer = CALL(self, operation, parameters)
    except ClientError as error:
        if error.response["Error"]["Code"] != "InvalidBucketAclWithBlockPublicAccessError":
            raise
        acl = {key: value for key, value in parameters.items() if key == "ACL" or key.startswith("Grant")}
        answer = CALL(self, operation, {key: value for key, value in parameters.items() if key not in acl})
    # Some tests make their client send invalid requests.
    with contextlib.suppress(ClientError):
        CALL(self, "DeletePublicAccessBlock", name)
        CALL(self, "DeleteBucketOwnershipControls", name)
    if acl:
        CALL(self, "PutBucketAcl", name | acl)
    return answer


botocore.client.BaseClient._make_api_call = with_acls
