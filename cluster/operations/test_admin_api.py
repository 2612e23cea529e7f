"""The endpoints of the admin port, as programs other than `triolet` call them (docs/reference/admin-api.md)."""

import json

from lib.admin import call
from lib.cluster import content, wait_until


def test_keys_grants_and_buckets(cluster):
    status, new, headers = call(cluster, "POST", "/keys", {"user": "erin"})
    assert (status, headers["Cache-Control"]) == (201, "no-store")
    key = f"/keys/{new['key']['id']}"
    assert new["secret_key"] not in json.dumps([call(cluster, "GET", path)[1] for path in ("/keys", key)])
    assert [call(cluster, "POST", "/buckets", {"name": name})[0] for name in ("granted", "granted", "-")] == [
        201,
        409,
        400,
    ]

    def permissions(method, query="", body=None):
        grant = call(cluster, method, f"{key}/grants/granted{query}", body)[1]
        return [name for name in ("read", "write", "owner") if grant[name]]

    assert permissions("PUT", body={"read": True, "write": True}) == ["read", "write"]
    assert permissions("DELETE", "?permissions=write") == ["read"]
    assert permissions("DELETE") == []
    assert call(cluster, "DELETE", f"{key}/grants/granted?permissions=all")[0] == 400
    assert [call(cluster, "DELETE", path)[0] for path in ("/buckets/granted", "/buckets/granted", key, key)] == [
        204,
        404,
        200,
        404,
    ]


def test_reports_about_nodes_copies_and_repairs(cluster):
    expected = {"ready": True, "nodes": 3, "nodes_up": 3}
    wait_until(lambda: expected.items() <= call(cluster, "GET", "/cluster")[1].items(), "a node is not up")
    assert [node["capacity_bytes"] > 0 for node in call(cluster, "GET", "/nodes")[1]["nodes"]] == [True] * 3
    s3 = cluster.s3(1)
    s3.create_bucket(Bucket="reported")
    s3.put_object(Bucket="reported", Key="a", Body=content(1, 100_000))
    s3.copy_object(Bucket="reported", Key="b", CopySource="reported/a", StorageClass="REDUCED_REDUNDANCY")
    copy = call(cluster, "GET", "/copies")[1]["copies"][0]
    assert call(cluster, "GET", f"/copies/{copy['id'][:-1]}")[1]["target"] == "reported/b"
    assert call(cluster, "GET", "/copies/nonsense")[0] == 404
    for work, count in (("repair", "rounds"), ("scrub", "passes")):
        before = call(cluster, "GET", f"/repairs/{work}")[1][count]
        assert call(cluster, "POST", f"/repairs/{work}")[0] == 202
        wait_until(lambda: call(cluster, "GET", f"/repairs/{work}")[1][count] > before, f"no {work} ends")


def test_every_background_job_is_listed_with_its_metrics(cluster):
    workers = {job["name"]: job for job in json.loads(cluster.command("workers", "--json").stdout)["workers"]}
    assert {"collect-garbage", "expire-objects", "heartbeats", "watch-disk"} <= workers.keys()
    assert workers["create-buckets"]["state"] == "finished" and workers["heartbeats"]["steps"] > 0
    assert {
        labels["worker"] for name, labels, _ in cluster.metrics([1]) if name == "triolet_worker_steps_total"
    } == workers.keys()
