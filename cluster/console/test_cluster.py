"""The pages of administrators in a real browser, while nodes fail."""

import os
import re
import shutil
import signal

from lib.browser import address, admin_token, root_key
from lib.cluster import code, content, wait_until
from playwright.sync_api import expect


def test_a_killed_node_is_seen_and_replaced(tabs, fresh_cluster):
    cluster, s3 = fresh_cluster, fresh_cluster.s3(1)
    tab = tabs(address(cluster))
    tab.page.goto(cluster.cluster("console").stdout.strip())
    tab.sees("All is well: all data is available, and 1 node may fail")
    assert "session" not in tab.page.url
    tab.click("Begin with a bucket")
    tab.sees(f"aws --endpoint-url {cluster.endpoint(1)} s3 ls")
    s3.create_bucket(Bucket="data")
    s3.put_object(Bucket="data", Key="a", Body=content(1, 9 << 20))
    cluster.s3(2).copy_object(Bucket="data", Key="b", CopySource="data/a")
    tab.click("Overview")
    tab.sees(r"9.0\sMiBsaved by copies")
    wait_until(
        lambda: re.search(
            r"at most [\d.]+\sMiB/s", tab.page.get_by_role("img", name="Throughput").get_attribute("aria-label")
        ),
        "no traffic",
    )

    cluster.kill(3)
    tab.sees("n3 is down; no further node may fail")
    tab.sees("256 partitions: a replica is down")
    tab.sees("triolet layout replace n3")
    shutil.rmtree(cluster.data(3))
    cluster.serve(3)
    tab.click("Nodes")
    tab.sees("Waiting")
    tab.click("Replace n3")
    tab.click("Show plan")
    tab.sees("its disk is no longer used. The other nodes have all content")
    tab.click("Replace")
    expect(tab.page.locator("dialog")).to_have_count(0)
    tab.click("Overview")
    tab.sees("All is well")
    tab.click("Jobs")
    tab.click("Scrub n3")
    wait_until(lambda: '"passes":0' not in cluster.admin(3, "/v1/repairs/scrub"), "no scrub")
    # The page asks each node for its repairs, and would log a 503 for the one that is killed next.
    tab.page.close()
    cluster.kill(2)
    assert s3.get_object(Bucket="data", Key="b")["Body"].read() == content(1, 9 << 20)

    # Without a quorum an operator can still sign in and see why.
    cluster.kill(3)
    other = tabs(address(cluster)).sign_in(root_key(cluster), admin_token(cluster))
    other.sees("Data is unavailable: n2 and n3 are down")
    tab.expect_refusals(503)
    tab.page.close()
    os.kill(cluster.pid(1), signal.SIGSTOP)
    other.sees("not answering.*may be outdated")
    cluster.kill(1)
    other.sees("The node does not answer.*outdated")
    other.click("Sign out")
    other.sees("stays valid until it expires")
    other.page.close()
    other.errors.clear()


def test_a_node_is_added_and_removed_after_a_plan(tabs, fresh_cluster):
    cluster = fresh_cluster
    cluster.add_waiting(4)
    tab = tabs(address(cluster)).sign_in(root_key(cluster), admin_token(cluster))
    tab.click("Nodes")
    tab.click("Add n4")
    tab.sees(r"\d+ replicas of partitions")
    assert len(cluster.status()["nodes"]) == 3
    tab.click("Add")
    expect(tab.page.locator("dialog")).to_have_count(0)
    tab.click("Remove n2")
    tab.click("Remove")
    wait_until(lambda: [node["layout"]["name"] for node in cluster.status()["nodes"]] == ["n1", "n3", "n4"], "n2 stays")
    tab.page.close()


def test_a_task_shows_its_rate_and_time_left(admin):
    task = {"kind": "drain", "node": "n2", "partitions": 0, "partitions_done": 0, "bytes_done": 1 << 30}
    task |= {"bytes": 4 << 30, "bytes_per_second": 12.5 * (1 << 20), "seconds_left": 245.8}

    def add_task(route):
        answer = route.fetch()
        route.fulfill(response=answer, json=answer.json() | {"tasks": [task]})

    admin.page.route("**/v1/status", add_task)
    admin.click("Jobs")
    admin.sees("Draining disks n2")
    admin.sees(r"25\s?% · 1.0\sGiB · 12.5\sMiB/s · 4.* left")
    admin.page.unroute_all(behavior="ignoreErrors")


def test_a_key_is_created_granted_and_deleted(admin, cluster):
    cluster.s3(1).create_bucket(Bucket="team")
    admin.click("Keys")
    admin.click("Create key")
    admin.fill(User="carla")
    admin.click("Create")
    key = [admin.page.get_by_role("group", name=name).inner_text() for name in ("Access key", "Secret key")]
    s3 = cluster.s3(1, 1, *key)
    admin.click("Close")
    assert code(s3.list_objects_v2, Bucket="team") == "AccessDenied"
    admin.click("Grants of carla")
    admin.check("read team")
    admin.sees("Granted read on team")
    assert (
        code(s3.list_objects_v2, Bucket="team") is None
        and code(s3.put_object, Bucket="team", Key="a") == "AccessDenied"
    )
    admin.click("Close")
    admin.click(f"Delete key {key[0]}")
    admin.sees("share links end")
    admin.click("Delete")
    wait_until(lambda: code(s3.list_objects_v2, Bucket="team") == "InvalidAccessKeyId", "the key stays")
