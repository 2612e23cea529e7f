"""The setting `node.compression`, with a file that we did not write."""

from pathlib import Path

from lib.cluster import digest, wait_until

FILE = Path("/usr/bin/perl")


def test_content_of_every_codec_stays_readable_when_the_setting_changes(fresh_cluster):
    cluster, body, stored = fresh_cluster, FILE.read_bytes(), {}
    cluster.s3(1).create_bucket(Bucket="codecs")
    for codec in ("none", "deflate", "zstd"):
        cluster.kill(1)
        cluster.environment = {"TRIOLET_NODE_COMPRESSION": codec}
        cluster.serve(1)
        wait_until(lambda: cluster.readiness(1) == "ready", "n1 is not ready")
        cluster.s3(1).put_object(Bucket="codecs", Key=codec, Body=body)
        stored[codec] = cluster.node_total(1, "triolet_coordinator_chunk_bytes_total", direction="written") / len(body)
    # Two or three replicas get the chunks: a node may be suspect just after a restart.
    assert stored["none"] >= 2 and 0 < stored["deflate"] < 1.8 and 0 < stored["zstd"] < 1.8, stored
    assert stored["deflate"] != stored["zstd"]
    for codec in stored:
        assert digest(cluster.s3(2).get_object(Bucket="codecs", Key=codec)["Body"].read()) == digest(body)


def test_bench_sends_the_content_of_a_file(fresh_cluster):
    cluster = fresh_cluster
    bench = ("bench", "--directory", str(cluster.directory), "put:1MiB:1:10", "get:1MiB:1:10", "--file")
    cluster.run(*bench, str(FILE))
    assert 0 < cluster.total("triolet_coordinator_chunk_bytes_total", direction="written") < 0.7 * 30 * 2**20
    assert "is empty" in cluster.run(*bench, "/dev/null", check=False).stderr
