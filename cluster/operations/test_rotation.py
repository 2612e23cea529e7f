"""Rotation of the cluster secret and of the root key, as in docs/operate/secrets.md."""

import contextlib
import itertools
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError
from lib.cluster import wait_until


def replace_secret(path, secret):
    old = path.read_text().strip()
    path.rename(f"{path}.previous")
    path.touch(0o600)
    path.write_text(secret + "\n")
    return old


@contextlib.contextmanager
def writing(cluster):
    """Writes through each node, without retries, until the end of the block; raises the first error."""
    clients, is_over = [cluster.s3(node, attempts=1) for node in (1, 2, 3)], False
    clients[0].create_bucket(Bucket="load")

    def write(s3):
        for number in itertools.takewhile(lambda _: not is_over, itertools.count()):
            s3.put_object(Bucket="load", Key=f"{id(s3)}-{number % 50}", Body=b"x" * 20_000)

    with ThreadPoolExecutor(3) as pool:
        writers = [pool.submit(write, s3) for s3 in clients]
        try:
            yield
        finally:
            is_over = True
    for writer in writers:
        writer.result()


def test_the_cluster_secret_is_rotated_without_an_error(fresh_cluster):
    cluster = fresh_cluster
    path = cluster.directory / "peer_secret"
    old = replace_secret(path, "a new secret of enough characters")
    # Only this node has read the new secret.
    cluster.restart(3)
    with writing(cluster):
        assert "and the previous one" in cluster.command("secret", "rotate", "cluster").stdout
        assert "the previous cluster secret is still valid" in cluster.command("status", check=False).stdout
        path.with_suffix(".previous").unlink()
        assert "3 nodes accept only" in cluster.command("secret", "rotate", "cluster", node=2).stdout
    assert any(line["msg"] == "peer down" and "shutting down" in line["reason"] for line in cluster.log(3))

    cluster.kill(3)
    assert "n3 does not respond" in cluster.command("secret", "rotate", "cluster", check=False).stderr
    cluster.environment = {"TRIOLET_PEER_SECRET": old}
    cluster.serve(3)
    wait_until(lambda: "refuse this node's cluster secret" in (cluster.readiness(3) or ""), "the old secret is revoked")


def test_nothing_changes_while_the_files_differ(fresh_cluster, tmp_path):
    cluster = fresh_cluster
    own = tmp_path / "own"
    own.touch(0o600)
    own.write_text((cluster.directory / "peer_secret").read_text())
    cluster.kill(2)
    cluster.environment = {"TRIOLET_PEER_SECRET_FILE": str(own)}
    cluster.serve(2)
    wait_until(lambda: cluster.readiness(2) == "ready", "the node starts")
    replace_secret(own, "a new secret of enough characters")
    refusal = cluster.command("secret", "rotate", "cluster", check=False)
    assert "the files differ between n1,n3 and n2" in refusal.stderr
    assert cluster.status()["warnings"] == []


def test_the_root_key_is_rotated_without_an_error(fresh_cluster):
    cluster = fresh_cluster
    path = cluster.directory / "secret_key"
    with writing(cluster):
        old = replace_secret(path, "a-new-secret-key")
        cluster.command("secret", "rotate", "root")
        for node in (1, 2, 3):
            cluster.s3(node).list_buckets()
            cluster.s3(node, secret_key=old).list_buckets()
        path.with_suffix(".previous").unlink()
        assert "clients may still use" in cluster.command("secret", "rotate", "root", check=False).stderr
    cluster.command("secret", "rotate", "root", "--force")
    for node in (1, 2, 3):
        cluster.s3(node).list_buckets()
        with pytest.raises(ClientError, match="SignatureDoesNotMatch"):
            cluster.s3(node, secret_key=old).list_buckets()
