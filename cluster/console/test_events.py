"""The page Events, and the subscriptions in the settings of a bucket."""

from lib.cluster import wait_until
from lib.receiver import Receiver


def test_a_bucket_subscribes_and_its_dead_letters_are_sent_again(admin, cluster, tmp_path):
    s3 = cluster.s3(1)
    s3.create_bucket(Bucket="watched")
    with Receiver(tmp_path) as receiver:
        admin.open("events")
        admin.click("Add webhook")
        admin.fill(Name="app", URL=receiver.url, **{"Bearer token": "token"})
        admin.check("watched")
        admin.click("Save")
        admin.sees("whsec_")
        admin.click("Close")
        admin.click("Try app")
        admin.sees("has confirmed a test event")
        admin.open("settings", bucket="watched")
        admin.click("Add Events rule")
        admin.choose(Webhook="app")
        admin.fill(Suffix=".jpg")
        admin.click("Add")
        admin.sees("suffix “.jpg”")

        receiver.kill()
        cluster.command("webhook", "set", "app", "--retry-for", "1s")
        s3.put_object(Bucket="watched", Key="<b>a b.jpg")
        wait_until(lambda: cluster.command("webhook", "failed", "watched", "app").stdout, "there is no dead letter")
        admin.open("events")
        admin.click("Try app")
        admin.sees("has not confirmed the test event: connection refused")
        admin.expect_refusals(409)
        admin.open("settings", bucket="watched")
        admin.click("Show: watched for app")
        admin.sees("<b>a b.jpg")
        admin.click("Send all again")
        admin.sees("The others are kept: connection refused")
        receiver.start()
        admin.click("Send all again")
        assert wait_until(receiver.events, "it is not sent")[0].headers["authorization"] == "Bearer token"

    admin.open("settings", bucket="watched")
    admin.click("Remove Events rule 1")
    admin.click("Remove")
    admin.sees("A rule tells a webhook")
    cluster.wait_until_healthy()
