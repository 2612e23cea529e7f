"""The server refuses what may lose data or leak a secret, so every client has that safeguard."""

import shutil

import pytest
from lib.admin import call
from lib.cluster import content, started, wait_until
from lib.disks import start_again
from lib.identities import Key
from lib.moves import add_remote
from lib.receiver import Receiver, subscribe


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    yield from started(tmp_path_factory.mktemp("safeguards"), nodes=1)


def needs_confirmation(cluster, method, path, body=None, saying=""):
    status, answer, _ = call(cluster, method, path, body)
    assert status == 428 and saying in answer["error"]["message"], answer
    assert call(cluster, method, path + "?confirm=true", body)[0] < 300


def test_no_secret_of_a_webhook_follows_it_to_another_url(node, tmp_path):
    with Receiver(tmp_path) as first, Receiver(tmp_path) as second:
        name, s3 = first.name, node.s3(1)
        added = call(node, "POST", "/webhooks", {"name": name, "url": first.url, "buckets": ["*"], "token": "t"})[1]
        for url in second.url, first.url + "/tenant":
            assert call(node, "POST", "/webhooks", {"name": name, "url": url})[0] == 409
        assert call(node, "POST", "/webhooks?only_new=true", {"name": name, "url": first.url})[0] == 409
        assert "signing secret" not in node.command("webhook", "add", name, first.url).stdout
        moved = node.command("webhook", "add", name, second.url, "--no-bearer").stdout
        assert "signing secret" in moved and added["signing_secret"] not in moved
        s3.create_bucket(Bucket="events")
        subscribe(s3, "events", first.rule())
        s3.put_object(Bucket="events", Key="k")
        wait_until(second.events, "the event does not arrive")
        assert "authorization" not in second.events()[0].headers
        needs_confirmation(node, "DELETE", f"/webhooks/{name}", saying="events subscribes")


def test_the_name_of_a_remote_in_use_goes_to_no_other_store_unasked(node):
    root = Key.root(node)
    remote = add_remote(node, node.endpoint(1), (root.access_key, root.secret_key))
    root.s3.create_bucket(Bucket="source")
    node.command("import", f"{remote}/source", "target", "--yes")
    settings = call(node, "GET", "/settings")[1]
    settings["remotes"][0]["url"] = "http://127.0.0.2:1"
    assert call(node, "PUT", "/settings", settings)[0] == 409
    refusal = node.command("remote", "delete", remote, check=False)
    assert refusal.returncode == 2 and "--yes" in refusal.stderr
    needs_confirmation(node, "DELETE", f"/remotes/{remote}", saying="the import of target is open")


def test_a_new_identity_replaces_none(node):
    body = {"groups": [{"name": "team"}]}
    assert [call(node, "PUT", "/identities?only_new=true", body)[0] for _ in range(2)] == [204, 409]


def test_a_member_with_the_only_copy_is_not_given_up_unasked(tmp_path):
    for cluster in started(tmp_path):
        s3 = cluster.s3(1)
        s3.create_bucket(Bucket="single")
        for number in range(24):
            body = content(number, 100_000)
            s3.put_object(Bucket="single", Key=str(number), Body=body, StorageClass="REDUCED_REDUNDANCY")
        cluster.add_waiting(4)
        # The class has two copies, so some objects are now only on the third node.
        cluster.kill(3)
        cluster.kill(2)
        shutil.rmtree(cluster.data(2) / "chunks")
        start_again(cluster, 2)
        change = {"replace": {"old": "n3", "new": f"127.0.0.1:{cluster.peer_port(4)}"}}
        assert "only copy" in call(cluster, "POST", "/layout/plan", change)[1]["loss"]
        needs_confirmation(cluster, "POST", "/layout/change", change, saying="only copy")
