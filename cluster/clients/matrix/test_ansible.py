"""Ansible's S3 modules of the collection `amazon.aws`, with their defaults."""

import json
import re
import sys
from importlib.metadata import version

import pytest
from lib.cluster import content, new_key, started
from store import LARGE, Program

pytest.importorskip("ansible")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Nodes that accept AES256, which `s3_object` requests by default."""
    environment = {"TRIOLET_ENCRYPTION_KEY_FILE": new_key(tmp_path_factory.mktemp("keys") / "keys")}
    yield from started(tmp_path_factory.mktemp("encrypted"), environment=environment)


class Ansible(Program):
    def variables(self):
        # Ansible requires a UTF-8 locale.
        return self.store.variables() | {"ANSIBLE_HOME": str(self.home), "LC_ALL": "C.UTF-8"}

    def play(self, *tasks):
        """Runs tasks (module, arguments) and returns how many changed something."""
        book = self.home / "book.yml"
        book.write_text(
            json.dumps(
                [
                    {
                        "hosts": "localhost",
                        "gather_facts": False,
                        "vars": {"ansible_connection": "local", "ansible_python_interpreter": sys.executable},
                        "tasks": [
                            {f"amazon.aws.{module}": arguments | {"endpoint_url": self.store.endpoint()}}
                            for module, arguments in tasks
                        ],
                    }
                ]
            )
        )
        return int(re.search(r"changed=(\d+)", self(book))[1])


def test_ansible(store, program, tmp_path):
    """`s3_bucket` with tags, `s3_object` with `put` of a file, also in parts, and of text, `get`, `copy` and
    `delobj`; the same tasks again change nothing"""
    ansible = Ansible(store, tmp_path / "home", program("ansible-playbook"))
    store.note("Ansible (`amazon.aws`)", version("ansible"))
    bucket, tags = store.bucket("b"), {"team": "ops", "ümläut": "a b"}
    data = content(1, LARGE)
    (tmp_path / "up").write_bytes(data)
    make = [
        ("s3_bucket", {"name": bucket, "tags": tags}),
        ("s3_object", {"mode": "put", "bucket": bucket, "object": "a/large", "src": str(tmp_path / "up")}),
        ("s3_object", {"mode": "put", "bucket": bucket, "object": "text", "content": "zwölf"}),
    ]
    assert ansible.play(*make) == 3
    assert ansible.play(*make) == 0
    assert store.contents(bucket) == {"a/large": data, "text": "zwölf".encode()}
    assert store.parts(bucket, "a/large") > 1
    assert store.s3().head_object(Bucket=bucket, Key="text")["ServerSideEncryption"] == "AES256"
    kept = store.s3().get_bucket_tagging(Bucket=bucket)["TagSet"]
    assert {tag["Key"]: tag["Value"] for tag in kept} == tags

    source = {"bucket": bucket, "object": "a/large"}
    assert (
        ansible.play(
            ("s3_object", {"mode": "copy", "bucket": bucket, "object": "ü/copied", "copy_src": source}),
            ("s3_object", {"mode": "get", "bucket": bucket, "object": "ü/copied", "dest": str(tmp_path / "down")}),
            ("s3_object", {"mode": "delobj", "bucket": bucket, "object": "a/large"}),
        )
        == 3
    )
    assert (tmp_path / "down").read_bytes() == data
    assert store.contents(bucket) == {"text": "zwölf".encode(), "ü/copied": data}
    ansible.play(("s3_bucket", {"name": bucket, "state": "absent", "force": True}))
    assert bucket not in [entry["Name"] for entry in store.s3().list_buckets()["Buckets"]]
