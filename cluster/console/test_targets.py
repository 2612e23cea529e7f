"""The page Replication."""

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
    admin.fill(Bucket="sent", Target=f"{remote}/received")
    admin.page.get_by_label("Deletions", exact=True).select_option("yes")
    admin.click("Replicate")
    admin.sees("does not survive overwrites")
    admin.click("Close")
    admin.click("Show: sent")
    admin.sees("<b>both")
    admin.click("Try again")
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
    admin.click("Stop: sent")
    admin.click("Stop")
    admin.sees("not sent yet: 2")
    admin.click("Go on anyway")
    admin.expect_refusals(428)
    admin.sees("No bucket has a target")
    cluster.command("remote", "delete", remote)
    cluster.wait_until_healthy()
