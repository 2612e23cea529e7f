"""The Debian package in a new root with systemd: install, configure, start, upgrade, remove, purge."""

import re

import pytest
from conftest import REPOSITORY, client, output, status, wait_until

PORT = 16330
SETTINGS = "/etc/triolet/triolet.yaml"


@pytest.fixture
def root(run):
    """Debian's base system, booted in a container."""
    # Without SYS_ADMIN systemd silently skips the file system sandbox of a service.
    root = run(
        image="localhost/systemd",
        options=[
            "--systemd=always",
            "--cap-add=SYS_ADMIN",
            "--network=host",
            "--env=DEBIAN_FRONTEND=noninteractive",
        ],
    )
    mirror = re.findall(r"^Acquire::(?:Check|http|Retries).*\n", output("apt-config", "dump"), re.M)
    output("podman", "exec", "-i", root.id, "tee", "/etc/apt/apt.conf.d/99mirror", input="".join(mirror))
    wait_until(lambda: root.run("systemctl is-active multi-user.target || true") == "active\n", "systemd")
    return root


def packages():
    """The package, and the next one with other default settings."""
    first = sorted((REPOSITORY / ".build-package").glob("triolet_*-1_*.deb"))[-1]
    second = first.with_name("next.deb")
    content = first.with_name("next")
    output("rm", "-rf", content)
    output("dpkg-deb", "--raw-extract", first, content)
    control = content / "DEBIAN/control"
    control.write_text(control.read_text().replace("-1\n", "-2\n", 1))
    with (content / "etc/triolet/triolet.yaml").open("a") as settings:
        settings.write("# A new comment.\n")
    output("dpkg-deb", "--root-owner-group", "-Znone", "--build", content, second)
    output("rm", "-rf", content)
    return first, second


def wait_for_service(root, previous=None):
    """Waits until a process other than `previous` is ready; returns its id."""

    def process():
        return root.run("systemctl show --property MainPID --value triolet").strip()

    wait_until(lambda: process() not in ("0", previous), "a new process of the service")
    wait_until(lambda: status(f"http://127.0.0.1:{PORT + 1}/health/ready") == 200, "the node")
    return process()


def test_life_of_the_package(root):
    first, second = packages()
    assert int(output("dpkg-deb", "--field", first, "Installed-Size")) * 1024 <= 100_000_000
    for number, package in enumerate((first, second), 1):
        output("podman", "cp", package, f"{root.id}:/root/{number}.deb")

    root.run("apt-get update -q && apt-get install -q -y --no-install-recommends /root/1.deb")
    assert root.run(f"triolet config check --config {SETTINGS}").startswith("valid")
    assert "700 triolet triolet" in root.run("stat -c '%a %U %G' /var/lib/triolet")
    manual = root.run("zcat /usr/share/man/man1/triolet.1.gz")
    assert ".SS triolet serve" in manual and ".B peer.seeds" in manual
    root.run("bash -ec '. /usr/share/bash-completion/completions/triolet; complete -p triolet'")
    for path in ("zsh/vendor-completions/_triolet", "fish/vendor_completions.d/triolet.fish"):
        root.run(f"grep -q serve /usr/share/{path}")
    assert root.run("systemd-analyze verify triolet.service") == ""
    root.run("! systemctl is-active triolet && ! systemctl is-enabled triolet")

    root.run(f"sed -i 's/0.0.0.0:7330/127.0.0.1:{PORT}/; s/:7331/:{PORT + 1}/' {SETTINGS}")
    root.run(f"echo 'peer: {{ listen: 127.0.0.1:{PORT + 2} }}' >> {SETTINGS}")
    # The file has the port of web sites as a comment.
    root.run(f"sed -i '/^# website:/,+2 s/^# //; s/0.0.0.0:7334/127.0.0.1:{PORT + 4}/' {SETTINGS}")
    settings = root.run(f"cat {SETTINGS}")
    root.run("systemctl enable --now triolet")
    process = wait_for_service(root)
    assert root.run(f"stat -c %U /proc/{process}") == "triolet\n"
    assert root.run(f"findmnt --task {process} --noheadings --output OPTIONS /").startswith("ro,")
    keys = dict(re.findall(r"export (\w+)=(\S+)", root.run("triolet env")))
    s3 = client(PORT, keys["AWS_ACCESS_KEY_ID"], keys["AWS_SECRET_ACCESS_KEY"])
    s3.create_bucket(Bucket="photos")

    # Only root and the service can read the admin token; commands find it, and the port.
    assert root.run("stat -c '%a %U' /etc/triolet/admin.token") == "600 triolet\n"
    token = root.run("cat /etc/triolet/admin.token")
    assert status(f"http://127.0.0.1:{PORT + 1}/v1/settings") == 401
    root.run("triolet health --wait && triolet key list")
    assert "(401)" in root.run("! setpriv --reuid=12345 triolet key list 2>&1")
    s3.put_object(Bucket="photos", Key="a", Body=b"kept")
    root.run("triolet website enable photos --public --yes && triolet website add-domain photos 127.0.0.1")
    assert status(f"http://127.0.0.1:{PORT + 4}/a") == 200

    # systemd restarts the node after a crash.
    root.run(f"kill -KILL {process}")
    process = wait_for_service(root, previous=process)

    # An upgrade restarts the node, and keeps changed settings (apt's default answer) and all data.
    root.run("apt-get install -q -y -o Dpkg::Options::=--force-confold /root/2.deb")
    assert root.run(f"cat {SETTINGS}") == settings
    assert root.run("cat /etc/triolet/admin.token") == token
    process = wait_for_service(root, previous=process)
    assert s3.get_object(Bucket="photos", Key="a")["Body"].read() == b"kept"

    # Removal keeps settings and data; so does a purge, unless its question is answered with yes.
    root.run("apt-get remove -q -y triolet")
    root.run(f"test ! -e /proc/{process}; ! systemctl is-failed triolet")
    root.run(f"test -e {SETTINGS}; test -e /var/lib/triolet/rows")
    root.run("apt-get purge -q -y triolet")
    root.run(f"test ! -e {SETTINGS}; test ! -e /etc/triolet/admin.token; test -e /var/lib/triolet/rows")

    root.run("dpkg --install /root/2.deb")
    root.run("echo 'triolet triolet/purge-data boolean true' | debconf-set-selections")
    root.run("apt-get purge -q -y triolet")
    root.run("test ! -e /var/lib/triolet")
