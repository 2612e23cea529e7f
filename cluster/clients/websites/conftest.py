import json

import pytest
from lib.cluster import new_key, started
from lib.identities import policy, unique


class Site:
    """A bucket of root with a web site. Changes go to node 1, and visits to node 2."""

    def __init__(self, cluster, *options):
        self.cluster, self.s3, self.bucket = cluster, cluster.s3(1, attempts=1), unique("site")
        self.host = f"{self.bucket}.localhost"
        self.s3.create_bucket(Bucket=self.bucket)
        self.command("enable", *options)

    def command(self, verb, *arguments, check=True):
        return self.cluster.command("website", verb, self.bucket, *arguments, check=check)

    def publish(self, *options):
        """Returns the name of the served snapshot."""
        return json.loads(self.command("publish", "--json", *options).stdout)["snapshot"]

    def put(self, key, body=None, **properties):
        """The default content is the key."""
        return self.s3.put_object(Bucket=self.bucket, Key=key, Body=key if body is None else body, **properties)

    def configure(self, **configuration):
        self.s3.put_bucket_website(Bucket=self.bucket, WebsiteConfiguration=configuration)

    def set_policy(self, *statements):
        document = policy(*(statement | {"Principal": "*"} for statement in statements))
        self.s3.put_bucket_policy(Bucket=self.bucket, Policy=document)

    def visit(self, path="/", node=2, **options):
        return self.cluster.visit(self.host, path, node, **options)

    def outcome(self, path="/", **options):
        """The status with the location of a redirect, or else with the content."""
        response = self.visit(path, **options)
        return response.status, response.getheader("Location") or response.body.decode()


@pytest.fixture(scope="package")
def cluster(tmp_path_factory):
    directory = tmp_path_factory.mktemp("websites")
    settings = {
        "TRIOLET_ENCRYPTION_KEY_FILE": new_key(directory / "keys"),
        "TRIOLET_ENCRYPTION_CUSTOMER_KEYS_WITHOUT_TLS": "true",
        "TRIOLET_S3_CORS_ORIGINS": "*",
    }
    yield from started(directory / "cluster", environment=settings, websites=True)


@pytest.fixture
def new_site():
    return Site


@pytest.fixture
def site(cluster):
    """A public site."""
    return Site(cluster, "--public")


@pytest.fixture
def private_site(cluster):
    return Site(cluster)
