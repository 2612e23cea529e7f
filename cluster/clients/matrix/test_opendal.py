"""OpenDAL."""

from importlib.metadata import version

import pytest
from lib.cluster import content

# Only `cluster/test matrix` installs it.
opendal = pytest.importorskip("opendal")


def test_opendal(store):
    """`write` with `append=True` to a new key, an empty object and a long one"""
    store.note("OpenDAL", version("opendal"))
    bucket = store.make_bucket("b")
    keys = {"access_key_id": store.access_key, "secret_access_key": store.secret_key}
    files = opendal.Operator("s3", bucket=bucket, endpoint=store.endpoint(), region=store.region, **keys)
    files.write("empty", b"")
    pieces = [content(size, size) for size in (100, 50_000, 1, 6 << 20, 100)]
    for key in "new", "empty":
        for piece in pieces:
            files.write(key, piece, append=True, content_type="text/x")
        assert files.stat(key).content_type == "text/x"
    assert store.contents(bucket) == dict.fromkeys(("new", "empty"), b"".join(pieces))
