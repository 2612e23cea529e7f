"""The page Import; the cluster is its own source."""

from lib.browser import root_key
from playwright.sync_api import expect


def test_a_bucket_moves_in_after_its_plan(admin, cluster):
    s3, (access_key, secret_key) = cluster.s3(1), root_key(cluster)
    s3.create_bucket(Bucket="leaving")
    for key in "stays", "<b>vanishes":
        s3.put_object(Bucket="leaving", Key=key, Body="text")
    admin.open("remotes")
    admin.click("Add remote")
    admin.fill(Name="old", URL=cluster.endpoint(2), **{"Access key": access_key, "Secret key": secret_key})
    admin.click("Save")
    admin.click("Try: old")
    admin.sees("accepts the key")
    admin.open("imports")
    admin.click("Import a bucket")
    admin.choose(Remote="old")
    expect(admin.top.locator("datalist option[value=leaving]")).to_have_count(1)
    admin.fill(**{"Bucket there": "leaving", "Bucket here": "arriving"})
    admin.top.get_by_label("Live").check()
    admin.click("Show the plan")
    admin.sees("LIVE: stop all writers")
    admin.sees("INTERNAL: the remote's address leads to this cluster")
    admin.sees("2 keys")
    admin.click("Start")
    admin.sees("copy done 2 copied")
    s3.delete_object(Bucket="leaving", Key="<b>vanishes")
    # No dialog repeats the plan's warning; it would cover this button.
    admin.click("Finish arriving")
    admin.top.get_by_label("File of keys").set_input_files({"name": "k", "mimeType": "", "buffer": b"stays\nno such\n"})
    admin.click("Finish")
    admin.sees("Warnings about arriving ?INTERNAL")
    admin.click("Close")
    admin.sees("finish failed 1 unchanged, 1 vanished, 1 failed")
    admin.click("Finish arriving")
    admin.top.get_by_label("Accept the failures of the last run").check()
    admin.click("Finish")
    admin.click("Close")
    admin.sees("finish done 1 unchanged, 1 vanished, 1 failed")
    admin.click("Report arriving")
    admin.sees("<b>vanishes")
