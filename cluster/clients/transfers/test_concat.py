"""`triolet concat`: docs/reference/appends.md, "Join objects"."""

import pytest
from lib.cluster import QUIET, code, content, started
from lib.fast import Refused
from lib.identities import Key

MIB = 1 << 20


def put(s3, bucket, **bodies):
    """Stores objects, and returns their addresses."""
    for key, body in bodies.items():
        s3.put_object(Bucket=bucket, Key=key, Body=body)
    return [f"s3://{bucket}/{key}" for key in bodies]


def read(s3, bucket, key):
    return s3.get_object(Bucket=bucket, Key=key)["Body"].read()


@pytest.mark.quick
def test_objects_of_any_size_are_joined_in_their_order(triolet, s3, bucket):
    bodies = {f"a b+{size}%": content(size, size) for size in (100, 0, 6 * MIB + 1, 1, 20_000)}
    sources = put(s3, bucket, **bodies)
    s3.put_object(Bucket=bucket, Key="header", Body=b"a,b", ContentType="text/csv", Metadata={"a": "b"})
    assert "joined 7 objects" in triolet("concat", f"s3://{bucket}/header", *sources, sources[0], f"s3://{bucket}/all")
    found = s3.get_object(Bucket=bucket, Key="all")
    assert found["Body"].read() == b"a,b" + b"".join(bodies.values()) + content(100, 100)
    assert (found["ContentType"], found["Metadata"]) == ("text/csv", {"a": "b"})


def test_a_target_that_is_a_source_keeps_its_metadata_and_tags(triolet, s3, bucket):
    s3.put_object(Bucket=bucket, Key="log", Body=b"log", ContentType="text/x", Tagging="a=b%20c")
    [header], log = put(s3, bucket, header=b"header "), f"s3://{bucket}/log"
    triolet("concat", header, log, log)
    assert (read(s3, bucket, "log"), s3.head_object(Bucket=bucket, Key="log")["ContentType"]) == (
        b"header log",
        "text/x",
    )
    assert s3.get_object_tagging(Bucket=bucket, Key="log")["TagSet"] == [{"Key": "a", "Value": "b c"}]


@pytest.mark.parametrize(("changed", "before"), [("piece", "uploads"), ("log", "uploads"), ("log", "uploadId")])
def test_a_change_meanwhile_leaves_the_target_and_no_upload(triolet, s3, bucket, proxy, changed, before):
    log, piece = put(s3, bucket, log=b"log", piece=b"piece")

    def change(exchange):
        if exchange.command == "POST" and before in exchange.path:
            put(s3, bucket, **{changed: b"changed"})

    proxy.hook = change
    assert f"{changed}: it has changed meanwhile" in triolet("concat", log, piece, log, exits=1)
    assert read(s3, bucket, "log") == (b"changed" if changed == "log" else b"log")
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


def test_a_change_of_the_tags_of_the_target_is_not_undone(triolet, s3, bucket, proxy):
    log, piece = put(s3, bucket, log=b"log", piece=b"piece")
    tags = {"TagSet": [{"Key": "class", "Value": "secret"}]}

    def tag_before_the_completion(sent):
        if sent.command == "POST" and "uploadId" in sent.path:
            s3.put_object_tagging(Bucket=bucket, Key="log", Tagging=tags)

    proxy.hook = tag_before_the_completion
    assert "log: it has changed meanwhile" in triolet("concat", log, piece, log, exits=1)
    assert s3.get_object_tagging(Bucket=bucket, Key="log")["TagSet"] == tags["TagSet"]


def test_a_join_and_an_append_drop_the_digests_of_the_old_bytes(triolet, s3, bucket):
    noted = {"md5chksum": "old", "s3cmd-attrs": "gid:1/md5:old/mode:2", "mtime": "3"}
    s3.put_object(Bucket=bucket, Key="log", Body=b"log", Metadata=noted)
    log = f"s3://{bucket}/log"
    triolet("concat", log, log, f"s3://{bucket}/twice")
    for offset in 3, 4:
        s3.put_object(Bucket=bucket, Key="log", Body=b"x", Metadata=noted, WriteOffsetBytes=offset)
    for key in "twice", "log":
        assert s3.head_object(Bucket=bucket, Key=key)["Metadata"] == {"s3cmd-attrs": "gid:1/mode:2", "mtime": "3"}


@pytest.mark.slow
def test_a_source_of_more_pieces_than_one_part_holds_is_shared(cluster, triolet, s3, bucket, proxy):
    piece = content(1, 70_000)
    [source] = put(s3, bucket, piece=piece)
    triolet("concat", "--endpoint-url", cluster.endpoint(1), *[source] * 3100, f"s3://{bucket}/many")
    triolet("concat", source, f"s3://{bucket}/many", f"s3://{bucket}/all")
    moved = [int(sent.fields["x-triolet-copy-bytes-moved"]) for sent in proxy.seen if sent.command == "PUT"]
    assert len(moved) == 3 and sum(moved) <= 8 * MIB
    middle = 1550 * len(piece)
    found = s3.get_object(Bucket=bucket, Key="all", Range=f"bytes={middle - len(piece)}-{middle + len(piece) - 1}")
    assert found["Body"].read() == piece * 2 and found["ContentRange"].endswith(f"/{3101 * len(piece)}")


def test_a_completion_compares_its_checksum_although_a_copied_part_has_none(cluster, s3, bucket):
    body = content(1, MIB)
    put(s3, bucket, source=body)
    Key.root(cluster).request("PUT", f"/{bucket}/same", {}, body[1:])
    right = s3.head_object(Bucket=bucket, Key="same", ChecksumMode="ENABLED")["ChecksumCRC64NVME"]
    upload = {"Bucket": bucket, "Key": "key"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    part = s3.upload_part_copy(
        **upload, PartNumber=1, CopySource=f"{bucket}/source", CopySourceRange=f"bytes=1-{MIB - 1}"
    )
    upload["MultipartUpload"] = {"Parts": [{"PartNumber": 1, "ETag": part["CopyPartResult"]["ETag"]}]}
    assert code(s3.complete_multipart_upload, **upload, ChecksumCRC64NVME="AAAAAAAAAAA=") == "BadDigest"
    assert s3.complete_multipart_upload(**upload, ChecksumCRC64NVME=right)["ChecksumCRC64NVME"] == right


def test_a_forgotten_target_does_not_replace_the_last_source(triolet, s3, bucket):
    sources = put(s3, bucket, first=b"first", second=b"second")
    assert "second: the target exists" in triolet("concat", *sources, exits=2)
    assert read(s3, bucket, "second") == b"second"
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)
    triolet("concat", "--replace", *sources)
    assert read(s3, bucket, "second") == b"first"


def test_wrong_arguments_are_named(triolet, s3, bucket):
    [source], target = put(s3, bucket, source=b"x"), f"s3://{bucket}/target"
    assert "at least one source" in triolet("concat", source, exits=2)
    assert "is a folder" in triolet("concat", f"s3://{bucket}/", target, exits=2)
    assert "absent: no such object" in triolet("concat", source, f"s3://{bucket}/absent", target, exits=4)
    assert code(s3.head_object, Bucket=bucket, Key="target") == "404"


def test_only_the_header_lifts_the_minimum_size_of_parts(cluster, s3, bucket):
    upload = {"Bucket": bucket, "Key": "key"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    etags = {number: s3.upload_part(**upload, PartNumber=number, Body=b"x")["ETag"] for number in (1, 2)}
    parts = "".join(f"<Part><PartNumber>{n}</PartNumber><ETag>{etag}</ETag></Part>" for n, etag in etags.items())
    body = f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>".encode()

    def complete(value):
        query, headers = {"uploadId": upload["UploadId"]}, {"x-triolet-small-parts": value}
        Key.root(cluster).request("POST", f"/{bucket}/key", query, body, headers)

    for value, error in ("false", "EntityTooSmall"), ("yes", "InvalidArgument"):
        with pytest.raises(Refused, match=error):
            complete(value)
    complete("true")
    assert read(s3, bucket, "key") == b"xx"


@pytest.mark.parametrize("count", [10, pytest.param(100, marks=pytest.mark.soak)])
def test_objects_of_16_mib_behind_a_header_store_less_than_1_mib(triolet, tmp_path, count):
    for node in started(tmp_path / "node", nodes=1, environment=QUIET):
        s3, triolet.variables = node.s3(1), triolet.variables | node.keys()
        s3.create_bucket(Bucket="logs")
        sources = put(s3, "logs", header=b"h" * 100)
        for number in range(count):
            sources += put(s3, "logs", **{f"{number}": b"%04d" % number * (4 * MIB)})
        before = node.total("triolet_chunks_stored_bytes"), node.total("triolet_chunks_stored")
        triolet("concat", *sources, "s3://logs/all")
        stored = node.total("triolet_chunks_stored_bytes") - before[0]
        print(f"stored {stored:.0f} bytes")
        assert stored < MIB and node.total("triolet_chunks_stored") == before[1] + 1
        for number in range(count):
            end = 100 + number * 16 * MIB
            found = s3.get_object(Bucket="logs", Key="all", Range=f"bytes={end - 4}-{end + 3}")["Body"].read()
            assert found == (b"%04d" % (number - 1) if number else b"hhhh") + b"%04d" % number


def test_compressed_and_plain_bytes_are_not_joined_and_no_redirect_is_inherited(triolet, s3, bucket):
    s3.put_object(Bucket=bucket, Key="packed", Body=b"a", ContentEncoding="gzip", WebsiteRedirectLocation="/other")
    (plain, empty), packed = put(s3, bucket, plain=b"b", empty=b""), f"s3://{bucket}/packed"
    assert "Content-Encoding gzip" in triolet("concat", packed, plain, f"s3://{bucket}/all", exits=2)
    for sources in (packed, empty, packed), (empty, packed):
        triolet("concat", *sources, f"s3://{bucket}/all", "--replace")
        head = s3.head_object(Bucket=bucket, Key="all")
        assert (head["ContentEncoding"], head.get("WebsiteRedirectLocation")) == ("gzip", None)
