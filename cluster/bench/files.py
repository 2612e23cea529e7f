"""Real files through real clients: curl for large ones, s5cmd for a tree of small ones.

Each measurement is a dictionary with `label`, `workload`, `seconds` and `server_cpu_s`, as those of `triolet bench`.
"""

import filecmp
import os
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

import other_stores
import systems

FOLDER = systems.REPOSITORY / ".build-clients" / "files"
TREE = "/usr/include/linux"
LARGE_BYTES = 128 << 20


def write_headers(path):
    subprocess.run(["tar", "-cf", path, "-C", "/usr", "include"], check=True)


def write_compiler(path):
    shutil.copy(Path(shutil.which("swift")).resolve().with_name("clang"), path)


def write_logs(path):
    """What three nodes log in JSON while they serve a mixed load."""
    with tempfile.TemporaryDirectory() as directory:
        store = systems.Triolet(directory)
        store.variables = {"TRIOLET_LOG_FORMAT": "json", "TRIOLET_LOG_LEVEL": "debug"}
        try:
            store.start()
            systems.bench(store, ["mix:1KiB:32:put=1+get=6+head=2+copy=1"], seconds="20s", operations=10**6)
        finally:
            store.stop()
        path.write_bytes(b"".join(log.read_bytes() for log in sorted(store.directory.glob("n*/*log")))[:LARGE_BYTES])


def write_pictures(path):
    """Debian's wallpapers of KDE: JPEG and PNG."""
    with tempfile.TemporaryDirectory() as directory, open(path, "wb") as file:
        subprocess.run(
            ["apt-get", "-o", "APT::Sandbox::User=root", "download", "-qq", "plasma-workspace-wallpapers"],
            cwd=directory,
            check=True,
        )
        subprocess.run(["dpkg-deb", "--fsys-tarfile", *Path(directory).glob("*.deb")], stdout=file, check=True)


KINDS = {
    "C headers": write_headers,
    "a compiler": write_compiler,
    "JSON logs": write_logs,
    "pictures": write_pictures,
    "random bytes": lambda path: path.write_bytes(os.urandom(LARGE_BYTES)),
}


def file_of(kind):
    """The path of a large file, which is made at its first use."""
    path = FOLDER / kind.replace(" ", "-")
    if not path.exists():
        FOLDER.mkdir(parents=True, exist_ok=True)
        KINDS[kind](path.with_suffix(".new"))
        path.with_suffix(".new").rename(path)
    return path


def curl(store, key, *options):
    """A command that sends one request, whose body it does not hash: the client is to cost little."""
    trust = ["--cacert", f"{store.certificates}/ca.pem"] if store.certificates else []
    return [
        "curl",
        "-sSf",
        "--http1.1",
        "--aws-sigv4",
        f"aws:amz:{systems.REGION}:s3",
        "--user",
        ":".join(store.keys()),
        *trust,
        "-H",
        "x-amz-content-sha256: UNSIGNED-PAYLOAD",
        *options,
        f"{store.endpoints()[0]}/files{key}",
    ]


def timed(store, workload, command):
    """Runs a client. The CPU includes what the store does after its response."""
    access, secret = store.keys()
    environment = os.environ | {
        "AWS_ACCESS_KEY_ID": access,
        "AWS_SECRET_ACCESS_KEY": secret,
        "AWS_REGION": systems.REGION,
    }
    cpu, began = store.cpu(), time.perf_counter()
    # With a timeout of its own, Python would poll for the end in steps of 50 ms.
    subprocess.run(["timeout", "600", *command], check=True, env=environment, stdout=subprocess.DEVNULL)
    seconds = time.perf_counter() - began
    store.wait_until_idle()
    return {"label": store.name, "workload": workload, "seconds": seconds, "server_cpu_s": store.cpu() - cpu}


def prepare(store, kinds):
    """Stores each file once, and checks what comes back; yields the bytes that it takes on all nodes."""
    timed(store, "", curl(store, "", "-X", "PUT"))
    # Stores that preallocate do so now.
    timed(store, "", curl(store, "/first", "-T", systems.BINARY))
    for kind in kinds:
        path, before = file_of(kind), store.stored_bytes()
        timed(store, "", curl(store, f"/{path.name}", "-T", path))
        yield {
            "label": store.name,
            "workload": f"stored {kind}",
            "ratio": (store.stored_bytes() - before) / path.stat().st_size,
        }
        with tempfile.NamedTemporaryFile() as back:
            subprocess.run(curl(store, f"/{path.name}", "-o", back.name), check=True)
            if not filecmp.cmp(path, back.name, shallow=False):
                raise SystemExit(f"{store.name} returns other bytes for {path}")


def large(store, kind, turn):
    """One PUT and one GET. Nothing is deleted, so that no store collects garbage while another is measured.

    That favours Garage, which does not write blocks again that it has already.
    """
    path, suffix = file_of(kind), ", TLS" if store.certificates else ""
    yield timed(store, f"PUT {kind}{suffix}", curl(store, f"/{path.name}-{turn}", "-T", path))
    yield timed(store, f"GET {kind}{suffix}", curl(store, f"/{path.name}-{turn}", "-o", "/dev/null"))


def tree(store, turn):
    """Uploads a tree of small files, copies it on the server, and downloads the copy."""
    copy = [
        other_stores.from_pypi("s5cmd", "s5cmd"),
        "--endpoint-url",
        store.endpoints()[0],
        "--numworkers",
        "16",
        "--log",
        "error",
        "cp",
    ]
    with tempfile.TemporaryDirectory() as back:
        yield timed(store, "tree: upload", [*copy, f"{TREE}/", f"s3://files/a{turn}/"])
        yield timed(store, "tree: copy", [*copy, f"s3://files/a{turn}/*", f"s3://files/b{turn}/"])
        yield timed(store, "tree: download", [*copy, f"s3://files/b{turn}/*", f"{back}/"])
        subprocess.run(["diff", "-rq", TREE, back], check=True)
