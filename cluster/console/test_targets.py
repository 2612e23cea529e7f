"""The page Replication."""

import re

from lib.cluster import code, wait_until
from lib.moves import add_remote
from lib.sites import accept


def test_a_replication_shows_its_conflicts_and_its_lag(admin, cluster):
    s3 = cluster.s3(1)
    for bucket in "sent", "received":
        s3.create_bucket(Bucket=bucket)
        s3.put_object(Bucket=bucket, Key="<b>both")
    remote = add_remote(cluster, cluster.endpoint(1), accept(cluster, "received"))
    admin.open("replication")
    admin.click("Replicate a bucket")
    admin.choose(Bucket="sent", Remote=remote, Deletions="yes")
    admin.fill(**{"Bucket there": "received"})
    admin.click("Replicate")
    admin.sees("does not survive overwrites")
    assert "--" not in admin.top.inner_text()
    admin.click("Close")
    admin.open("settings", bucket="sent")
    admin.click("Show: sent")
    admin.sees("<b>both")
    admin.click("Try again")
    admin.open("replication")
    admin.sees("source-of-received")
    s3.put_object(Bucket="sent", Key="old")
    s3.delete_object(Bucket="sent", Key="old")
    admin.sees("1 held deletion")
    admin.click("Release: sent")
    admin.sees("may lose data")
    admin.click("Go on anyway")
    admin.expect_refusals(428)
    cluster.command("replication", "status", "sent", "--wait", check=False)
    admin.click("Pause: sent")
    admin.sees("paused")
    s3.put_object(Bucket="sent", Key="late", Body=bytes(777))
    admin.sees("777")
    assert not re.search(r"[ (]--[a-z]", admin.page.inner_text("body"))
    admin.click("Stop: sent")
    admin.click("Stop")
    admin.sees("not sent yet: 2")
    admin.click("Go on anyway")
    admin.expect_refusals(428)
    admin.sees("No bucket has a target")
    cluster.command("remote", "delete", remote)
    cluster.wait_until_healthy()


def test_a_target_shows_its_point_and_is_promoted(admin, cluster):
    s3 = cluster.s3(1)
    s3.create_bucket(Bucket="first")
    s3.put_object(Bucket="first", Key="kept")
    remote = add_remote(cluster, cluster.endpoint(1), accept(cluster, "second"))
    cluster.command("replication", "add", "first", "--to", f"{remote}/second", "--deletions")
    cluster.command("replication", "status", "first", "--wait")
    admin.open("replication")
    admin.sees("newest recovery point")
    admin.click("Promote: second")
    admin.click("Show the plan")
    admin.sees("ends for good")
    admin.click("Go on anyway")
    admin.expect_refusals(428)
    wait_until(lambda: not code(s3.put_object, Bucket="second", Key="new"), "the bucket stays closed")
    admin.sees("promoted")
    cluster.command("replication", "delete", "first", "--yes")
    cluster.command("remote", "delete", remote)
    cluster.wait_until_healthy()
