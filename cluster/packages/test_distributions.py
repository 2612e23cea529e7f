"""One package installs, and serves an object, in a fresh root of Debian 12 and of Debian 13."""

import re
import subprocess

import pytest
from conftest import REPOSITORY, client, output, status, wait_until

PORT = 16350


@pytest.mark.parametrize("suite", ["bookworm", "trixie"])
def test_the_package_serves_an_object(suite, tmp_path):
    root = tmp_path / "root"
    package = sorted((REPOSITORY / ".build-package").glob("triolet_*-1_*.deb"))[-1]
    mirror = re.findall(r"^Acquire::(?:Check|http|Retries).*", output("apt-config", "dump"), re.M)
    output(
        "mmdebstrap",
        "--variant=apt",
        *(f"--aptopt={option}" for option in mirror),
        f"--customize-hook=upload {package} /triolet.deb",
        '--customize-hook=chroot "$1" apt-get update -q',
        '--customize-hook=chroot "$1" apt-get install -q -y --no-install-recommends /triolet.deb',
        suite,
        root,
    )
    variables = {
        "TRIOLET_S3_LISTEN": f"127.0.0.1:{PORT}",
        "TRIOLET_ADMIN_LISTEN": f"127.0.0.1:{PORT + 1}",
        "TRIOLET_PEER_LISTEN": f"127.0.0.1:{PORT + 2}",
        "TRIOLET_CONSOLE_LISTEN": "none",
        "PATH": "/usr/sbin:/usr/bin",
    }
    node = ["chroot", "--userspec=triolet", root, "triolet", "serve", "--config", "/etc/triolet/triolet.yaml"]
    # A change of the user would cancel `--kill-child`, so `timeout` stays the first process.
    sandbox = ["unshare", "--pid", "--kill-child", f"--mount-proc={root}/proc", "timeout", "300"]
    with subprocess.Popen(sandbox + node, env=variables) as process:
        try:
            wait_until(lambda: status(f"http://127.0.0.1:{PORT + 1}/health/ready") == 200, "the node")
            keys = dict(re.findall(r"export (\w+)=(\S+)", output(*sandbox, "chroot", root, "triolet", "env")))
            s3, body = client(PORT, keys["AWS_ACCESS_KEY_ID"], keys["AWS_SECRET_ACCESS_KEY"]), b"photo" * 100_000
            s3.create_bucket(Bucket="photos")
            s3.put_object(Bucket="photos", Key="cat", Body=body)
            assert s3.get_object(Bucket="photos", Key="cat")["Body"].read() == body
        finally:
            process.kill()
