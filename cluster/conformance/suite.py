"""The node and the environment that both editions of ceph/s3-tests need."""

import os

from lib.cluster import new_key, started

# Users with the public example keys of the suite.
MAIN = {
    "name": "M. Tester",
    "id": "testid",
    "email": "tester@example.com",
    "access_key": "0555b35654ad1656d804",
    "secret_key": "h7GhxuBLTrlhVUyxSPUKUV8r/2EI4ngqJxD7iBdBYLhwluN30JaT3Q==",
}
ALT = {
    "name": "john.doe",
    "email": "john.doe@example.com",
    "id": "56789abcdef0123456789abcdef0123456789abcdef0123456789abcdef01234",
    "access_key": "NOPQRSTUVWXYZABCDEFG",
    "secret_key": "nopqrstuvwxyzabcdefghijklmnabcdefghijklm",
}
USER = """\
  - name: "{name}"
    id: "{id}"
    email: {email}
    keys: [{{ access_key: "{access_key}", secret_key: "{secret_key}" }}]
"""


def settings_of(user):
    names = {
        "display_name": "name",
        "user_id": "id",
        "email": "email",
        "access_key": "access_key",
        "secret_key": "secret_key",
    }
    return "\n".join(f"{name} = {user[key]}" for name, key in names.items())


def node(directory, environment, **options):
    """Yields a cluster of one node that has the users and the KMS keys of the suite, and stops it afterwards."""
    users = directory / "users.yaml"
    users.touch(mode=0o600)
    users.write_text("users:\n" + USER.format(**MAIN) + USER.format(**ALT))
    for name in ("default", "testkey-1", "testkey-2"):
        keys = new_key(directory / "keys", name)
    yield from started(
        directory / "node",
        nodes=1,
        **options,
        environment=environment
        | {
            "TRIOLET_USERS_FILE": str(users),
            "TRIOLET_ENCRYPTION_KEY_FILE": keys,
            "TRIOLET_ENCRYPTION_CUSTOMER_KEYS_WITHOUT_TLS": "true",
        },
    )


def variables():
    """The environment of the suite's process, without the user's settings for AWS."""
    own = {
        name: value
        for name, value in os.environ.items()
        if not name.startswith("AWS_") and name not in ("CURL_CA_BUNDLE", "REQUESTS_CA_BUNDLE")
    }
    return own | {
        "PYTHONDONTWRITEBYTECODE": "1",
        "AWS_EC2_METADATA_DISABLED": "true",
        "AWS_MAX_ATTEMPTS": "2",
        "AWS_CONFIG_FILE": os.devnull,
    }


def expected(file):
    """Why tests fail: reasons by the names of tests, in the order of the file."""
    reasons, reason = {}, None
    for line in file.read_text().splitlines():
        if line.startswith("= "):
            reason = line[2:]
        elif line and not line.startswith("#"):
            if line in reasons:
                raise SystemExit(f"{file.name}: {line} is there twice")
            reasons[line] = reason
    return reasons
