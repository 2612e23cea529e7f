"""Mounts a bucket with s3fs."""

import os
import subprocess
from pathlib import Path


class S3fs:
    """A context manager that unmounts `path` at its end."""

    def __init__(self, world, directory, bucket, node, *options):
        self.path = Path(directory) / "mount"
        self.path.mkdir()
        password = Path(directory) / "s3fs-password"
        password.touch(mode=0o600)
        password.write_text("AKIAALICE:alices-secret")
        subprocess.run(
            [
                "s3fs",
                bucket,
                str(self.path),
                "-o",
                f"passwd_file={password}",
                "-o",
                f"url={world.cluster.endpoint(node)}",
                "-o",
                "use_path_request_style",
                "-o",
                "sigv4",
                *options,
            ],
            check=True,
            timeout=30,
        )
        assert os.path.ismount(self.path)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        subprocess.run(["fusermount", "-u", str(self.path)], check=True, timeout=30)
