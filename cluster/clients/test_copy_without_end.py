"""Many clients copy one object; cluster/bench/many-copies is the long form."""

from lib.cluster import QUICK, content, started
from lib.identities import Key
from lib.many_copies import copy_all, run_s5cmd, wait_until_nothing_is_left

# A manifest has room for 60 such keys, so 2,500 copies need a second level of children.
SOURCE, COPIES = "t" * 1_000, 2_500


def test_256_clients_copy_one_object_through_all_nodes_and_leave_nothing(tmp_path):
    body = content(1, 100_000)
    for cluster in started(tmp_path, environment=QUICK):
        key = Key.create(cluster)
        cluster.command("bucket", "create", "mail")
        cluster.command("key", "grant", key.access_key, "mail", "--read", "--write")
        key.s3.put_object(Bucket="mail", Key=SOURCE, Body=body)
        copy_all(cluster, key, f"mail/{SOURCE}", range(COPIES))
        assert cluster.total("triolet_s3_requests_total", code="500") == 0
        key.s3.delete_object(Bucket="mail", Key=SOURCE)
        for number in 0, COPIES - 1:
            assert key.s3.get_object(Bucket="mail", Key=f"{SOURCE}-{number}")["Body"].read() == body
        assert cluster.total("triolet_chunks_stored") == 3
        run_s5cmd(cluster, key, ["rm s3://mail/*"])
        wait_until_nothing_is_left(cluster, 240)
