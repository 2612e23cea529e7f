"""`triolet website publish` on real nodes: docs/reference/websites.md. The tutorial is in cluster/console."""

import json
import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from lib.cluster import code, started, wait_until
from lib.held import connect, plain_head
from lib.identities import Key


def snapshots(site):
    lines = site.cluster.command("snapshot", "list", site.bucket, "--json").stdout.splitlines()
    return [json.loads(line).get("name") for line in lines]


def on_all_nodes(site, path="/"):
    return {site.outcome(path, node=node) for node in (1, 2, 3)}


@pytest.mark.quick
def test_changes_show_with_the_next_publish_and_an_older_snapshot_can_be_served(site):
    site.put("index.html", "first")
    site.put("404.html", "first 404")
    site.put("deleted")
    assert "stays on the site until the next publish" in site.command("publish").stderr
    (first,) = snapshots(site)
    site.put("index.html", "second")
    site.put("404.html", "second 404")
    site.put("added")
    site.s3.delete_object(Bucket=site.bucket, Key="deleted")
    old = [{(200, "first")}, {(200, "deleted")}, {(404, "first 404")}]
    assert [on_all_nodes(site, path) for path in ("/", "/deleted", "/added")] == old
    site.publish()
    new = [{(200, "second")}, {(404, "second 404")}, {(200, "added")}]
    assert [on_all_nodes(site, path) for path in ("/", "/deleted", "/added")] == new
    site.publish("--snapshot", first)
    assert [on_all_nodes(site, path) for path in ("/", "/deleted", "/added")] == old
    assert "also drafts" in site.command("unpublish", check=False).stderr
    site.command("unpublish", "--yes")
    assert on_all_nodes(site) == {(200, "second")}


def test_a_client_with_a_newer_copy_gets_the_page_of_a_site_that_was_set_back(site):
    site.put("index.html", "first")
    first = site.publish()
    # HTTP has dates in whole seconds.
    time.sleep(1.1)
    site.put("index.html", "second")
    site.publish()
    copy = site.visit()
    assert copy.getheader("Cache-Control") == "no-cache"
    site.publish("--snapshot", first)
    assert site.outcome(If_Modified_Since=copy.getheader("Last-Modified")) == (200, "first")
    assert site.outcome(If_None_Match=copy.getheader("ETag")) == (200, "first")


def test_no_key_command_or_schedule_deletes_the_served_snapshot(site, cluster):
    root = Key.root(cluster)
    site.put("index.html")
    root.request("PUT", f"/{site.bucket}", headers={"x-tigris-snapshot": "true; name=mine"})
    site.publish("--snapshot", "mine")
    with pytest.raises(Exception, match="the web site serves the snapshot"):
        root.request("DELETE", f"/{site.bucket}", headers={"x-tigris-snapshot-version": "mine"})
    deletion = ("snapshot", "delete", site.bucket, "mine", "--yes")
    assert "the web site serves the snapshot" in cluster.command(*deletion, check=False).stderr
    site.command("unpublish", "--yes")
    cluster.command(*deletion)

    cluster.command("snapshot", "schedule", site.bucket, "--every", "1s", "--keep-last", "2")
    served = site.publish("--snapshot", wait_until(lambda: snapshots(site), "the schedule makes no snapshot")[-1])
    seen = set()
    wait_until(lambda: seen.update(snapshots(site)) or len(seen) >= 5, "the schedule does not go on")
    cluster.command("snapshot", "schedule", site.bucket, "--off")
    assert served in snapshots(site) and site.visit().status == 200
    assert code(site.s3.delete_bucket, Bucket=site.bucket) == "BucketNotEmpty"


def test_the_33rd_publish_works_and_no_visit_fails_while_snapshots_are_pruned(site, cluster):
    cluster.command("snapshot", "create", site.bucket, "--name", "site-20200101-000000-1234")
    site.put("index.html", "0")
    site.publish()
    is_over = False

    def visit(node):
        builds = []
        while not is_over:
            status, page = site.outcome(node=node)
            # An absent key is never in the cache, so each of these visits reads the snapshot.
            assert (status, site.visit("/absent", node=node).status) == (200, 404)
            builds.append(int(page))
        return builds

    with ThreadPoolExecutor(2) as pool:
        visitors = [pool.submit(visit, node) for node in (2, 3)]
        try:
            for build in range(1, 33):
                site.put("index.html", str(build))
                last = site.publish("--keep", "1")
        finally:
            is_over = True
    assert all(visitor.result() == sorted(visitor.result()) for visitor in visitors)
    assert snapshots(site) == ["site-20200101-000000-1234", last] and on_all_nodes(site) == {(200, "32")}


def test_publish_refuses_or_warns_where_visitors_would_get_nothing(private_site):
    warnings = private_site.command("publish").stderr
    assert "has no index.html" in warnings and "no policy makes the bucket public" in warnings
    assert "no such snapshot" in private_site.command("publish", "--snapshot", "absent", check=False).stderr
    assert "invalid keep" in private_site.command("publish", "--keep", "0", check=False).stderr
    private_site.command("disable")
    assert "has no web site" in private_site.command("publish", check=False).stderr
    assert "leading slash" in private_site.command("enable", "--error", "/404.html", check=False).stderr
    assert "serves the snapshot" in private_site.command("enable").stderr


def test_an_interrupted_publish_does_not_publish_the_next_upload(site, cluster):
    site.put("index.html", "first")
    first = site.publish()

    def outcomes():
        return [line for line in cluster.log(1) if line.get("action") == "publishWebsite" and site.bucket in str(line)]

    os.kill(cluster.pid(3), signal.SIGSTOP)
    try:
        # The request waits for the third node, and its client goes away meanwhile.
        admin = f"127.0.0.1:{cluster.base_port + 1}"
        target, headers = f"/v1/buckets/{site.bucket}/website/publication", cluster.admin_headers()
        with connect(admin) as link:
            link.sendall(plain_head(admin, "POST", target, headers, b"{}") + b"{}")
            site.put("index.html", "half of the second")
    finally:
        os.kill(cluster.pid(3), signal.SIGCONT)
    wait_until(lambda: len(outcomes()) == 2, "the request does not end")
    assert site.outcome() == (200, "first") and snapshots(site) == [first]


def test_a_site_outlives_a_node_and_a_restart_and_is_recovered_without_its_publication(tmp_path, new_site):
    for old in started(tmp_path / "old", websites=True):
        site = new_site(old, "--public")
        site.command("add-domain", "www.example")
        site.put("index.html", "first")
        site.publish()
        site.put("index.html", "second")
        old.command("settings", "export", str(tmp_path / "settings.json"))
        old.kill(3)
        assert "n3" in site.command("publish", check=False).stderr
        assert len(snapshots(site)) == 1 and site.outcome() == (200, "first")
        old.down()
        old.up()
        assert {old.visit("www.example", node=node).body for node in (1, 2, 3)} == {b"first"}
        old.down()

        for new in started(tmp_path / "recovered", nodes=1, websites=True):
            new.kill(1)
            sources = [str(old.data(node)) for node in (1, 2)]
            new.run(
                "recover", "--config", str(new.directory / "n1/triolet.yaml"), "--from", *sources, "--accept-data-loss"
            )
            new.restart(1)
            is_offline_until_published(new, site.bucket, b"second")

    for new in started(tmp_path / "imported", nodes=1, websites=True):
        for expected in "1 domains", "has all":
            assert expected in new.command("settings", "import", str(tmp_path / "settings.json")).stdout
        new.s3(1).put_object(Bucket=site.bucket, Key="index.html", Body=b"third")
        is_offline_until_published(new, site.bucket, b"third")


def is_offline_until_published(cluster, bucket, draft):
    assert cluster.visit("www.example").status == 404
    assert code(Key(cluster).s3.get_object, Bucket=bucket, Key="index.html") == "AccessDenied"
    assert f"published again: {bucket}" in cluster.command("status").stdout
    cluster.command("website", "publish", bucket)
    assert cluster.visit("www.example").body == draft
