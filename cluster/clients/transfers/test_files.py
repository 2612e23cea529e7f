"""`triolet cp` uploads and downloads files and folders, and never leaves the folder that it was given."""

import json
import os
import shutil
import stat
import struct
import subprocess
from pathlib import Path

import pytest
from lib.cluster import REPOSITORY, content

MIB = 1 << 20


def tree(folder):
    """The content of each file by its path; a folder has None."""
    paths = Path(folder).rglob("*")
    return {str(path.relative_to(folder)): path.read_bytes() if path.is_file() else None for path in paths}


def keys(s3, bucket):
    return [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]


@pytest.mark.quick
def test_a_folder_returns_as_it_was_uploaded_and_another_client_reads_it(triolet, s3, bucket):
    shutil.copytree(REPOSITORY / "docs/tutorials", "up/pages")
    Path("up/empty folder").mkdir()
    files = {
        "nothing": b"",
        "large": content(1, 16 * MIB + 1),
        "a+b %41&<?#\n.HTML": b"1",
        "\u00e9": b"2",
        "e\u0301": b"3",
    }
    for name, data in files.items():
        Path("up", name).write_bytes(data)
    sent = json.loads(triolet("cp", "-r", "up", f"s3://{bucket}/f", "--json"))
    found = {name: s3.get_object(Bucket=bucket, Key=f"f/{name}") for name in files}
    assert {name: response["Body"].read() for name, response in found.items()} == files
    assert found["large"]["ETag"].endswith('-2"')
    assert found["a+b %41&<?#\n.HTML"]["ContentType"] == "text/html"
    assert sent["done"]["keys"] == len(keys(s3, bucket))

    s3.put_object(Bucket=bucket, Key="f2/neighbour", Body=b"")
    fetched = json.loads(triolet("cp", "-r", f"s3://{bucket}/f", "new/down", "--json"))
    assert tree("new/down") == tree("up")
    assert (fetched["done"], fetched["unverified"]["keys"]) == (sent["done"], 0)


@pytest.mark.quick
def test_no_key_and_no_link_leads_a_download_out_of_its_folder(triolet, s3, bucket, tmp_path):
    Path("outside").mkdir()
    Path("outside/file").write_bytes(b"mine")
    Path("down").mkdir()
    Path("down/folder-link").symlink_to("../outside")
    Path("down/file-link").symlink_to("../outside/file")
    Path("down/dangling").symlink_to("../outside/new")
    Path("down/hard").hardlink_to("outside/file")
    refused = ["../outside/file", "a/../../outside/b", f"{tmp_path}/outside/c", "..", "../\u0301", "./good", "a//b"]
    refused += ["folder-link/d", "file-link", "dangling", "x" * 256, "content-in-a-marker/", "\x1b[2J/../e"]
    for key in [*refused, "good", "hard"]:
        s3.put_object(Bucket=bucket, Key=f"f/{key}", Body=b"theirs")
    s3.put_object(Bucket=bucket, Key="f/../marker/", Body=b"")

    output = triolet("cp", "-r", f"s3://{bucket}/f", "down", exits=1)
    assert "downloaded 2 keys" in output and f"{len(refused) + 1} failed" in output and "\x1b" not in output
    assert "cannot be named" in triolet("cp", f"s3://{bucket}/f/..", "down/", exits=2)
    assert sorted(os.listdir()) == ["down", "outside"]
    assert tree("outside") == {"file": b"mine"}
    assert sorted(os.listdir("down")) == ["dangling", "file-link", "folder-link", "good", "hard"]
    triolet("cp", f"s3://{bucket}/f/../outside/file", "alone")
    assert Path("alone").read_bytes() == b"theirs"


def test_a_key_that_is_also_a_folder_fails_and_replaces_nothing(triolet, s3, bucket):
    for key in ("a", "a/b"):
        s3.put_object(Bucket=bucket, Key=key, Body=key)
    assert "1 failed" in triolet("cp", "-r", f"s3://{bucket}", "down", exits=1)
    assert tree("down") in ({"a": b"a"}, {"a": None, "a/b": b"a/b"})


def test_a_target_that_is_a_folder_gets_the_name_of_the_source(triolet, s3, bucket):
    Path("file").write_bytes(b"1")
    for target in ("", "/a/", "/b"):
        triolet("cp", "./file", f"s3://{bucket}{target}")
    assert keys(s3, bucket) == ["a/file", "b", "file"]
    for key, target in ("a/file", "down/"), ("b", "down"), ("b", "down/c"):
        triolet("cp", f"s3://{bucket}/{key}", target)
    assert tree("down") == {"file": b"1", "b": b"1", "c": b"1"}


def test_an_upload_follows_links_unless_it_is_told_to_skip_them(triolet, s3, bucket):
    Path("up").mkdir()
    Path("blobs").mkdir()
    Path("blobs/weights").write_text("weights")
    Path("up/file").symlink_to("../blobs/weights")
    for name in "one", "two":
        Path("up", name).symlink_to("../blobs")
    assert "3 skipped" in triolet("cp", "-r", "--links", "skip", "up", f"s3://{bucket}")
    assert keys(s3, bucket) == []
    triolet("cp", "-r", "up", f"s3://{bucket}")
    assert keys(s3, bucket) == ["file", "one/weights", "two/weights"]
    assert s3.get_object(Bucket=bucket, Key="file")["Body"].read() == b"weights"


def test_an_upload_fails_for_all_that_it_leaves_out_unasked(triolet, s3, bucket):
    Path("up/.triolet").mkdir(parents=True)
    Path("up/file").touch()
    Path("up/.triolet/secret").touch()
    links = {"loop": ".", "parent": "..", "self": "self", "root": "/dev/null", "nowhere": "absent"}
    for name, target in (links | {"trial": ".triolet", "secret": "trial/secret"}).items():
        Path("up", name).symlink_to(target)
    os.mkfifo("up/pipe")
    Path("beside").touch()
    for options in ["--dry-run"], []:
        output = triolet("cp", "-r", *options, "up", f"s3://{bucket}", exits=1)
        assert all(f"up/{name}: " in output for name in (*links, "trial", "secret", "pipe", ".triolet")), output
    assert "trial cluster" in triolet("cp", "up/secret", f"s3://{bucket}", exits=1)
    Path(os.fsdecode(b"up/\xff")).touch()
    Path("up", *["x" * 250] * 5).mkdir(parents=True)
    output = triolet("cp", "-r", "up", f"s3://{bucket}", exits=1)
    assert "not UTF-8" in output and "longer than 1024 bytes" in output
    for path in ("up/pipe", "/dev/zero", "/proc/version"):
        triolet("cp", path, f"s3://{bucket}", exits=1)
    assert keys(s3, bucket) == ["file"]


def test_a_download_keeps_the_permissions_of_a_file_and_replaces_no_special_file(triolet, s3, bucket):
    s3.put_object(Bucket=bucket, Key="key", Body=b"new")
    Path("private").touch(0o700)
    triolet("cp", "--preserve", f"s3://{bucket}/key", "private")
    assert stat.S_IMODE(os.stat("private").st_mode) == 0o700
    assert os.stat("private").st_mtime == s3.head_object(Bucket=bucket, Key="key")["LastModified"].timestamp()
    os.mkfifo("pipe")
    assert "not a regular file" in triolet("cp", f"s3://{bucket}/key", "pipe", exits=1)
    assert Path("pipe").is_fifo()


def test_a_replaced_file_keeps_its_acl_and_gains_none_from_its_folder(triolet, s3, bucket):
    # The owner and the user 12345 may read and write; the group may not, although the mode says 660.
    entries = (0x01, 6, -1), (0x02, 6, 12345), (0x04, 0, -1), (0x10, 6, -1), (0x20, 0, -1)
    acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
    for name in ("with", "without"):
        Path(name).touch(0o640)
        s3.put_object(Bucket=bucket, Key=name, Body=b"new")
    try:
        os.setxattr("with", "system.posix_acl_access", acl)
    except OSError as error:
        pytest.skip(f"this file system has no ACLs: {error}")
    triolet("cp", f"s3://{bucket}/with", ".")
    assert os.getxattr("with", "system.posix_acl_access") == acl
    os.setxattr(".", "system.posix_acl_default", acl)
    triolet("cp", f"s3://{bucket}/without", ".")
    assert "system.posix_acl_access" not in os.listxattr("without")


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give a file away")
def test_a_stranger_gets_no_download_by_planting_its_file_in_a_shared_folder(triolet, s3, bucket):
    s3.put_object(Bucket=bucket, Key="key", Body=b"secret")
    os.chmod(".", 0o1777)
    Path("key").touch()
    os.chown("key", 12345, 12345)
    assert "another user" in triolet("cp", f"s3://{bucket}/key", ".", exits=1)
    assert tree(".") == {"key": b""}


@pytest.mark.parametrize("uploads", [True, False])
@pytest.mark.parametrize("existing, copied", [("keep", 0), ("replace-if-different", 1), ("replace", 2)])
def test_existing_targets_are_treated_as_the_option_says(triolet, s3, bucket, uploads, existing, copied):
    for name, here, there in ("same", b"same", b"same"), ("other", b"file", b"blob"):
        Path(name).write_bytes(here)
        s3.put_object(Bucket=bucket, Key=name, Body=there)
    sides = (".", f"s3://{bucket}")[:: 1 if uploads else -1]
    assert "load 2 keys (8 bytes)" in triolet("cp", "-r", *sides, "--dry-run")
    report = json.loads(triolet("cp", "-r", *sides, "--existing", existing, "--json"))
    assert (report["done"]["keys"], report["skipped"]["keys"]) == (copied, 2 - copied)
    assert (s3.get_object(Bucket=bucket, Key="other")["Body"].read() == Path("other").read_bytes()) == (copied > 0)


def test_a_mistake_is_explained_and_changes_nothing(triolet, s3, bucket):
    Path("file").touch()
    for line, status, text in [
        ("cp file s3://no-such-bucket", 4, "triolet bucket create no-such-bucket"),
        ("cp s3://no-such-bucket/key a/b", 4, "no such bucket"),
        ("cp absent BUCKET", 4, "absent: No such file"),
        ("cp BUCKET/absent a/b", 4, "no such object"),
        ("cp -r BUCKET/absent a", 4, "nothing to copy"),
        ("cp . BUCKET", 2, "add --recursive"),
        ("cp BUCKET a", 2, "add --recursive"),
        ("cp -r BUCKET file", 2, "not a folder"),
        ("cp BUCKET/key s3:/typo/key", 2, "invalid address"),
        ("cp BUCKET/key -", 2, "invalid address"),
        ("cp file other", 2, "on one side"),
        ("mv file BUCKET", 2, "only cp"),
        ("cp -r --versions BUCKET a", 2, "need two s3://"),
        ("cp file BUCKET --endpoint-url http://127.0.0.1:1", 3, "cannot connect"),
    ]:
        assert text in triolet(*line.replace("BUCKET", f"s3://{bucket}").split(), exits=status)
    assert (os.listdir(), keys(s3, bucket)) == (["file"], [])


@pytest.fixture
def mount(triolet, tmp_path):
    """Mounts a file system on the folder `down`."""
    Path("down").mkdir()
    yield lambda *arguments: subprocess.run(["mount", *arguments, "down"], check=True)
    subprocess.run(["umount", tmp_path / "down"], check=True)


@pytest.mark.system
def test_a_full_disk_keeps_the_old_file(triolet, s3, bucket, mount):
    mount("-t", "tmpfs", "-o", "size=1m", "none")
    Path("down/key").write_bytes(b"old")
    s3.put_object(Bucket=bucket, Key="key", Body=content(1, 2 * MIB))
    assert "No space left" in triolet("cp", "-r", f"s3://{bucket}", "down", exits=1)
    assert tree("down") == {"key": b"old"}


@pytest.mark.system
@pytest.mark.parametrize("existing", ["keep", "replace"])
def test_two_keys_do_not_share_a_file_where_case_is_ignored(triolet, s3, bucket, mount, existing):
    subprocess.run("truncate -s 16M image && mkfs.exfat image", shell=True, check=True)
    mount("-t", "exfat-fuse", "-o", "loop", "image")
    for key in ("README", "readme"):
        s3.put_object(Bucket=bucket, Key=key, Body=key)
    assert "ignores case" in triolet("cp", "-r", f"s3://{bucket}", "down", "--existing", existing, exits=1)
    assert tree("down") in ({"README": b"README"}, {"readme": b"readme"})


def test_a_file_gets_the_type_of_its_suffix_or_the_given_one(triolet, s3, bucket):
    types = {"a.vtt": "text/vtt", "b.WOFF": "font/woff", "c.html/plain": "application/octet-stream"}
    Path("up/c.html").mkdir(parents=True)
    for name in types:
        Path("up", name).write_bytes(b"1")
    triolet("cp", "-r", "up", f"s3://{bucket}")
    triolet("cp", "up/a.vtt", f"s3://{bucket}/no-suffix")
    triolet("cp", "up/a.vtt", f"s3://{bucket}/given.vtt", "--content-type", "text/html; charset=utf-8")
    types |= {"no-suffix": "text/vtt", "given.vtt": "text/html; charset=utf-8"}
    assert {key: s3.head_object(Bucket=bucket, Key=key)["ContentType"] for key in keys(s3, bucket)} == types
    assert "only to an upload" in triolet("cp", f"s3://{bucket}/a.vtt", ".", "--content-type", "a/b", exits=2)
    assert "invalid --content-type" in triolet("cp", "up/a.vtt", f"s3://{bucket}", "--content-type", "a/b\n", exits=2)


def test_an_object_with_the_name_of_a_folder_does_not_keep_its_keys_out(triolet, s3, bucket):
    bodies = {"dir": b"", "dir.txt": b"", "dir/a": b"a", "dir/b": b"", "dir/b/c": b"c", "dir0": b""}
    for key, body in bodies.items():
        s3.put_object(Bucket=bucket, Key=key, Body=body)
    triolet("cp", "-r", f"s3://{bucket}", "down")
    assert tree("down") == bodies | {"dir": None, "dir/b": None}
    s3.put_object(Bucket=bucket, Key="dir", Body=b"content")
    assert "names a folder, but it has content" in triolet("cp", "-r", f"s3://{bucket}", "again", exits=1)
    assert tree("again") == tree("down")
