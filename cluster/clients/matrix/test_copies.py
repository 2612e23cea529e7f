"""The content that moves when a tool copies an object with its default settings: the table in docs/reference/copies.md.

`MATRIX_WRITE=1` updates that table.
"""

import os
import subprocess
import sys
import tempfile
from importlib.metadata import version

import pytest
from lib.cluster import QUIET, started
from lib.pages import REPOSITORY, Section
from store import MEBIBYTE, Program, Store
from test_fuse import mounted
from test_mc import Mc
from test_rclone import PROGRAMS, Rclone
from test_s3cmd import S3cmd
from test_s5cmd import S5cmd

# Only `cluster/test matrix` installs all tools.
pytest.importorskip("opendal")

BUCKET = "copies"
# The last source has parts of 5 MiB, as rclone uploads them.
SOURCES = {"1KB": 1_000, "20MiB": 20 * MEBIBYTE, "200MiB": 200 * MEBIBYTE, "6400MiB": 6_400 * MEBIBYTE}
TOOLS = {}


def tool(name, sources=tuple(SOURCES)):
    """Registers a function that copies `source` to `target`, and returns the tool's version."""
    return lambda copy: TOOLS.setdefault(name, (copy, sources))


def url(key):
    return f"s3://{BUCKET}/{key}"


def own(name):
    return os.path.join(os.path.dirname(sys.executable), name)


def aws(path, *options):
    def copy(store, home, source, target):
        run = Program(store, home, path, "--endpoint-url", store.endpoint())
        run("s3", "cp", url(source), url(target), *options)
        return run("--version").split()[0].split("/")[1]

    return copy


tool("aws-cli 2 (Debian)")(aws("/usr/bin/aws"))
tool("aws-cli 1")(aws(own("aws")))
tool("aws-cli 1, `--checksum-algorithm CRC32`")(aws(own("aws"), "--checksum-algorithm", "CRC32"))


@tool("boto3")
def boto3_copy(store, home, source, target):
    store.s3().copy({"Bucket": BUCKET, "Key": source}, BUCKET, target)
    return version("boto3")


@tool("cloudpathlib")
def cloudpathlib_copy(store, home, source, target):
    from cloudpathlib import S3Client

    client = S3Client(store.access_key, store.secret_key, endpoint_url=store.endpoint())
    client.CloudPath(url(source)).copy(client.CloudPath(url(target)))
    return version("cloudpathlib")


@tool("rclone")
def rclone_copy(store, home, source, target):
    rclone = Rclone(store, home, PROGRAMS["PyPI"])
    rclone("copyto", f"t:{BUCKET}/{source}", f"t:{BUCKET}/{target}")
    return rclone("version").split()[1].split("-")[0].lstrip("v")


@tool("mc")
def mc_copy(store, home, source, target):
    Mc(store, home, own("minio-client"))("cp", f"t/{BUCKET}/{source}", f"t/{BUCKET}/{target}")
    return "2025-04-03"


@tool("s3cmd")
def s3cmd_copy(store, home, source, target):
    s3cmd = S3cmd(store, home, "s3cmd")
    s3cmd("cp", url(source), url(target))
    return s3cmd("--version").split()[-1]


@tool("s5cmd")
def s5cmd_copy(store, home, source, target):
    s5cmd = S5cmd(store, home, own("s5cmd"))
    s5cmd("cp", url(source), url(target))
    return s5cmd("version").split("-")[0].lstrip("v")


@tool("minio-py")
def minio_copy(store, home, source, target):
    from minio import Minio, commonconfig

    client = Minio(store.host(), access_key=store.access_key, secret_key=store.secret_key, secure=False)
    client.copy_object(
        bucket_name=BUCKET, object_name=target, source=commonconfig.CopySource(bucket_name=BUCKET, object_name=source)
    )
    return version("minio")


@tool("OpenDAL")
def opendal_copy(store, home, source, target):
    import opendal

    opendal.Operator(
        "s3",
        bucket=BUCKET,
        endpoint=store.endpoint(),
        region=store.region,
        access_key_id=store.access_key,
        secret_access_key=store.secret_key,
    ).copy(source, target)
    return version("opendal")


@tool("s3fs (Python)")
def fsspec_copy(store, home, source, target):
    import s3fs

    s3fs.S3FileSystem(key=store.access_key, secret=store.secret_key, endpoint_url=store.endpoint()).cp(
        url(source), url(target)
    )
    return version("s3fs")


@tool("obstore")
def obstore_copy(store, home, source, target):
    from obstore.store import S3Store

    S3Store(
        BUCKET,
        endpoint=store.endpoint(),
        access_key_id=store.access_key,
        secret_access_key=store.secret_key,
        region=store.region,
        client_options={"allow_http": True},
    ).copy(source, target)
    return version("obstore")


@tool("pyarrow")
def pyarrow_copy(store, home, source, target):
    from pyarrow import fs

    fs.S3FileSystem(
        access_key=store.access_key,
        secret_key=store.secret_key,
        region=store.region,
        endpoint_override=store.host(),
        scheme="http",
    ).copy_file(f"{BUCKET}/{source}", f"{BUCKET}/{target}")
    return version("pyarrow")


@tool("GDAL (Debian), `Rename`")
def gdal_move(store, home, source, target):
    script = """if True:
        import sys
        from osgeo import gdal
        for name, value in (("AWS_S3_ENDPOINT", sys.argv[1]), ("AWS_HTTPS", "NO"), ("AWS_VIRTUAL_HOSTING", "FALSE")):
            gdal.SetConfigOption(name, value)
        print(gdal.__version__)
        sys.exit(gdal.Rename(*sys.argv[2:]) and gdal.VSIGetLastErrorMsg() + gdal.GetLastErrorMsg())"""
    return Program(store, home, "/usr/bin/python3", "-c", script)(
        store.host(), f"/vsis3/{BUCKET}/{source}", f"/vsis3/{BUCKET}/{target}"
    ).strip()


@tool("s3fs-fuse (Debian), `mv`", ["1KB", "20MiB", "200MiB"])
def fuse_move(store, home, source, target):
    with mounted(store, "/usr/bin/s3fs", home, BUCKET) as path:
        (path / source).rename(path / target)
    return (
        subprocess.run(["/usr/bin/s3fs", "--version"], capture_output=True, text=True).stdout.split("V")[1].split()[0]
    )


@tool("DVC, `import-url --to-remote`", ["1KB", "20MiB"])
def dvc_import(store, home, source, target):
    with tempfile.TemporaryDirectory(dir=home) as project:
        # DVC refuses /dev/null as a file of settings.
        dvc = Program(store, project, "env", "-u", "AWS_CONFIG_FILE", "DVC_NO_ANALYTICS=1", own("dvc"))
        dvc("init", "--no-scm")
        dvc("remote", "add", "-d", "store", url(f"dvc/{target}"))
        dvc("import-url", "--to-remote", url(source), "data")
    stored = max(store.listed(BUCKET, f"dvc/{target}/"), key=lambda entry: entry["Size"])
    store.s3().copy_object(Bucket=BUCKET, Key=target, CopySource=f"{BUCKET}/{stored['Key']}")
    return version("dvc")


@tool("`triolet cp`")
def triolet_copy(store, home, source, target):
    triolet = Program(store, home, store.cluster.binary)
    triolet("cp", url(source), url(target))
    return triolet("version").split()[1]


@pytest.fixture(scope="module")
def sources(tmp_path_factory):
    """A store without background work, whose bucket has the sources; boto3 uploads them."""
    for cluster in started(tmp_path_factory.mktemp("copies"), environment=QUIET):
        store = Store(cluster, BUCKET, None)
        s3 = store.s3()
        s3.create_bucket(Bucket=BUCKET)
        for key, size in (SOURCES | {"6400MiB": 5 * MEBIBYTE}).items():
            with tempfile.TemporaryFile() as file:
                file.write(os.urandom(size))
                file.seek(0)
                s3.upload_fileobj(file, BUCKET, key)
        name = {"Bucket": BUCKET, "Key": "6400MiB"}
        upload = name | {"UploadId": s3.create_multipart_upload(**name, ChecksumAlgorithm="CRC32")["UploadId"]}
        parts = [
            s3.upload_part_copy(**upload, PartNumber=number, CopySource=name)["CopyPartResult"]
            for number in range(1, 1_281)
        ]
        s3.complete_multipart_upload(
            **upload,
            MultipartUpload={
                "Parts": [
                    {"PartNumber": number, "ETag": part["ETag"], "ChecksumCRC32": part["ChecksumCRC32"]}
                    for number, part in enumerate(parts, 1)
                ]
            },
        )
        yield store


@pytest.fixture(scope="module")
def rows():
    rows = {}
    yield rows
    if os.environ.get("MATRIX_WRITE") and len(rows) == len(TOOLS):
        header = ["tool", "version", *(key.replace("MiB", " MiB").replace("KB", " KB") for key in SOURCES)]
        lines = ["| " + " | ".join(row) + " |\n" for row in [header, ["---"] * len(header), *rows.values()]]
        Section("tools", REPOSITORY / "docs/reference/copies.md").update("\n" + "".join(lines) + "\n", True)


def moved(cluster):
    """MiB that nodes have read for clients or checksums, and MiB of new content."""
    return (
        cluster.total("triolet_coordinator_chunk_bytes_total", direction="read") / MEBIBYTE,
        cluster.total("triolet_chunks_stored_bytes") / 3 / MEBIBYTE,
    )


@pytest.mark.parametrize("name", TOOLS)
def test_a_default_copy_moves_no_content(name, sources, rows, tmp_path):
    (copy, keys), s3, cells, shown = TOOLS[name], sources.s3(), dict.fromkeys(SOURCES, "–"), None
    for key in keys:
        # Some tools move their source.
        source, target = f"{tmp_path.name}-{key}", f"{tmp_path.name}-{key}-copy"
        Program(sources, tmp_path, sources.cluster.binary)("cp", url(key), url(source))
        before = moved(sources.cluster)
        try:
            shown = copy(sources, tmp_path, source, target)
        except Exception:
            # These tools know no UploadPartCopy.
            assert key == "6400MiB" and name.startswith(("s5cmd", "obstore", "pyarrow", "GDAL"))
            cells[key] = "`s3.copy_limit`"
            continue
        read, written = (round(now - then) for now, then in zip(moved(sources.cluster), before))
        assert s3.head_object(Bucket=BUCKET, Key=target)["ContentLength"] == SOURCES[key]
        assert written == 0 and (read == 0 or "checksum" in name) or name.startswith("DVC")
        cells[key] = (
            ", ".join(f"{count} MiB {verb}" for count, verb in ((read, "read"), (written, "written")) if count) or "0"
        )
    rows[name] = [name, shown, *cells.values()]
