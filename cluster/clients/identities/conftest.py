import pytest
from lib.cluster import create_bucket_with_acls, started
from lib.identities import Key, unique


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Three nodes with the defaults of `triolet server`."""
    settings = {"TRIOLET_S3_MINIO_ADMIN": "true", "TRIOLET_S3_SIGNATURE_V2": "true"}
    yield from started(tmp_path_factory.mktemp("identities"), environment=settings)


@pytest.fixture(scope="module")
def root(cluster):
    return Key.root(cluster)


@pytest.fixture
def bucket(root):
    """A bucket of root with the objects `open` and `secret`, in which ACLs count."""
    name = unique("bucket")
    create_bucket_with_acls(root.s3, name)
    for key in "open", "secret":
        root.s3.put_object(Bucket=name, Key=key, Body=key)
    return name
