"""MinIO's client `mc`, which is `minio-client` in Debian 13; `mc` in Debian is Midnight Commander."""

import json
import shutil

import pytest
from lib.cluster import wait_until
from lib.receiver import Receiver
from store import Program, make_tree, read_tree


class Mc(Program):
    def variables(self):
        # Not decoded.
        keys = f"{self.store.access_key}:{self.store.secret_key}"
        own = {"MC_HOST_t": f"{self.store.scheme}://{keys}@{self.store.host()}"}
        if self.store.authority:
            authorities = self.home / "config/certs/CAs"
            authorities.mkdir(parents=True, exist_ok=True)
            shutil.copy(self.store.authority, authorities)
        return own | {"MC_CONFIG_DIR": str(self.home / "config")}


@pytest.mark.parametrize("store", ["http", "https"], indirect=True)
def test_mc(store, program, tmp_path):
    """`mb`, `mirror` up, from bucket to bucket and down, `cp`, `mv`, `ls`, `tag`, `ilm rule` with `add`,
    `edit`, `export`, `import` and `rm`, `rm --recursive`, `rb`"""
    mc = Mc(store, tmp_path / "home", program("minio-client"), "--json")
    # Its own version output is "DEVELOPMENT".
    store.note("mc (Debian 13)", "2025-04-03")
    tree = make_tree(tmp_path / "tree")
    one, two = (f"t/{store.bucket(name)}" for name in ("one", "two"))
    mc("mb", one, two)
    mc("mirror", tmp_path / "tree", f"{one}/t")
    assert store.contents(store.bucket("one"), "t/") == tree
    mc("mirror", f"{one}/t", two)
    assert store.contents(store.bucket("two")) == tree
    mc("mv", f"{two}/large.bin", f"{two}/moved/large.bin")
    mc("cp", f"{two}/ümläut/日本語.bin", f"{two}/moved/ü")
    expected = {"large.bin": tree["large.bin"], "ü": tree["ümläut/日本語.bin"]}
    assert store.contents(store.bucket("two"), "moved/") == expected
    lines = mc("ls", "--recursive", f"{one}/t/data/2026/").splitlines()
    assert [json.loads(line)["key"].split("/")[-1] for line in lines] == ["01.csv", "02.csv"]
    mc("tag", "set", f"{two}/moved/ü", "a=b")
    assert json.loads(mc("tag", "list", f"{two}/moved/ü"))["tagset"] == {"a": "b"}
    mc("mirror", f"{one}/t", tmp_path / "back")
    assert read_tree(tmp_path / "back") == tree

    def rules():
        """The bucket's lifecycle rules as read by `mc` and by boto3."""
        shown = json.loads(mc("ilm", "rule", "export", one))["config"]
        kept = store.s3().get_bucket_lifecycle_configuration(Bucket=store.bucket("one"))["Rules"]
        days = {rule["ID"]: rule["Expiration"]["Days"] for rule in kept}
        assert {rule["ID"]: rule["Expiration"]["Days"] for rule in shown["Rules"]} == days
        return shown, days

    mc("ilm", "rule", "add", "--prefix=data/", "--expire-days=30", one)
    mc("ilm", "rule", "add", "--tags=a=b", "--expire-days=40", "--noncurrent-expire-days=5", one)
    _, days = rules()
    assert sorted(days.values()) == [30, 40]
    first, second = sorted(days, key=days.get)
    mc("ilm", "rule", "edit", f"--id={first}", "--expire-days=60", one)
    document, days = rules()
    assert days == {first: 60, second: 40}
    mc("ilm", "rule", "rm", f"--id={first}", one)
    assert rules()[1] == {second: 40}
    mc("ilm", "rule", "import", one, text=json.dumps(document))
    assert rules()[1] == {first: 60, second: 40}
    mc("ilm", "rule", "rm", "--all", "--force", one)
    assert "lifecycle configuration" in mc("ilm", "rule", "export", one, fails=True)

    for bucket in (one, two):
        mc("rm", "--recursive", "--force", bucket)
        mc("rb", bucket)
    own = {store.bucket("one"), store.bucket("two")}
    assert own.isdisjoint(entry["Name"] for entry in store.s3().list_buckets()["Buckets"])


def test_mc_events(store, program, tmp_path):
    """`event add` with its default events and with filters, `event ls`, `event rm`"""
    mc = Mc(store, tmp_path / "home", program("minio-client"), "--json")
    store.note("mc (Debian 13)", "2025-04-03")
    bucket = store.bucket("one")
    mc("mb", f"t/{bucket}")
    with Receiver(tmp_path) as receiver:
        receiver.add_to(store.cluster)
        mc("event", "add", f"t/{bucket}", f"arn:minio:sqs::{receiver.name}:webhook", "--prefix", "in/")
        mc("event", "add", f"t/{bucket}", f"arn:aws:sqs:::{receiver.name}", "--event", "put", "--suffix", ".jpg")
        listed = [json.loads(line) for line in mc("event", "ls", f"t/{bucket}").splitlines()]
        assert [(rule["prefix"], rule["suffix"]) for rule in listed] == [("in/", ""), ("", ".jpg")]
        for key in "other", "in/a", "b.jpg":
            store.s3().put_object(Bucket=bucket, Key=key)
        wait_until(lambda: {event.key for event in receiver.events()} == {"in/a", "b.jpg"}, "events do not arrive")
        mc("event", "rm", f"t/{bucket}", "--force")
        assert not mc("event", "ls", f"t/{bucket}").strip()
