"""A visit of a web site has exactly the rights of an anonymous GetObject: docs/protocol/websites.md."""

import json

import pytest
import urllib3
from lib.cluster import code, content, enable_acls, wait_until
from lib.held import Download, plain_head
from lib.identities import Key, allow, deny, unique

PUBLIC = {"ACL": "public-read"}
OPEN = {"Tagging": "class=open"}
CUSTOMER = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "c" * 32}
IS_OPEN, IS_SECRET = ({"StringEquals": {"s3:ExistingObjectTag/class": value}} for value in ("open", "secret"))


def rules(*statements):
    """Each statement is a function of lib.identities, an action, and optionally a condition."""
    return lambda site: site.set_policy(
        *(make(action, f"{site.bucket}/*", **dict(zip(["Condition"], more))) for make, action, *more in statements)
    )


def tag(value):
    tags = {"TagSet": [{"Key": "class", "Value": value}]}
    return lambda site: site.s3.put_object_tagging(Bucket=site.bucket, Key="page", Tagging=tags)


def acl(name):
    return lambda site: site.s3.put_object_acl(Bucket=site.bucket, Key="page", ACL=name)


def block(setting):
    return lambda site: site.s3.put_public_access_block(
        Bucket=site.bucket, PublicAccessBlockConfiguration={setting: True}
    )


def overwrite(**properties):
    return lambda site: site.put("page", "new", **properties)


def keep_versions(site):
    site.s3.put_bucket_versioning(Bucket=site.bucket, VersioningConfiguration={"Status": "Enabled"})


def delete(site):
    site.s3.delete_object(Bucket=site.bucket, Key="page")


def enforce_ownership(site):
    controls = {"Rules": [{"ObjectOwnership": "BucketOwnerEnforced"}]}
    site.s3.put_bucket_ownership_controls(Bucket=site.bucket, OwnershipControls=controls)


READ = (allow, "s3:GetObject")
# The properties of the page when it is published; the later changes; the status of the present object; that of the snapshot.
TABLE = {
    "a configuration makes nothing public": ({}, [], 403, 403),
    "a policy allows it": ({}, [rules(READ)], 200, 200),
    "a policy allows only old versions": ({}, [rules((allow, "s3:GetObjectVersion"))], 403, 403),
    "a policy denies only old versions": ({}, [rules(READ, (deny, "s3:GetObjectVersion"))], 200, 200),
    "a policy denies it": (PUBLIC, [rules((deny, "s3:GetObject"))], 403, 403),
    "a policy needs TLS": ({}, [rules((*READ, {"Bool": {"aws:SecureTransport": "true"}}))], 403, 403),
    "a policy needs this address": ({}, [rules((*READ, {"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}))], 200, 200),
    "public policies are restricted": ({}, [rules(READ), block("RestrictPublicBuckets")], 403, 403),
    "an ACL allows it": (PUBLIC, [], 200, 200),
    "an ACL allows only users": ({"ACL": "authenticated-read"}, [], 403, 403),
    "public ACLs are ignored": (PUBLIC, [block("IgnorePublicAcls")], 403, 403),
    "ACLs are disabled": (PUBLIC, [enforce_ownership], 403, 403),
    "the ACL has become private": (PUBLIC, [acl("private")], 403, 403),
    "the ACL has become public": ({}, [acl("public-read")], 200, 403),
    "a private object has replaced it": (PUBLIC, [overwrite()], 403, 403),
    "a private version has replaced it": (PUBLIC, [keep_versions, overwrite()], 403, 403),
    "a public object has replaced it": (PUBLIC, [overwrite(**PUBLIC)], 200, 200),
    "it is deleted": (PUBLIC, [delete], 403, 200),
    "it is deleted after its ACL has become private": (PUBLIC, [acl("private"), delete], 403, 403),
    "it is deleted after a private object has replaced it": (PUBLIC, [overwrite(), delete], 403, 403),
    "it is deleted after it has lost the allowed tag": (
        OPEN,
        [rules((*READ, IS_OPEN)), tag("secret"), delete],
        403,
        403,
    ),
    "it keeps the allowed tag": (OPEN, [rules((*READ, IS_OPEN))], 200, 200),
    "it has lost the allowed tag": (OPEN, [rules((*READ, IS_OPEN)), tag("secret")], 403, 403),
    "it has got the allowed tag": ({}, [rules((*READ, IS_OPEN)), tag("open")], 200, 403),
    "it has got the denied tag": ({}, [rules(READ, (deny, "s3:GetObject", IS_SECRET)), tag("secret")], 403, 403),
    "the cluster has encrypted it": (PUBLIC | {"ServerSideEncryption": "AES256"}, [], 200, 200),
    "a client has encrypted it": (PUBLIC | CUSTOMER, [], 400, 400),
}


@pytest.mark.parametrize(("properties", "steps", "present", "published"), TABLE.values(), ids=TABLE)
def test_a_visit_obeys_the_present_rules(private_site, cluster, properties, steps, present, published):
    site = private_site
    enable_acls(site.s3, site.bucket)
    cluster.wait_for_keys()
    site.put("page", content(1, 30_000), **properties)
    site.publish()
    # This visit puts a readable page into the cache.
    site.visit("/page")
    for step in steps:
        step(site)
    assert [site.visit("/page", node=node).status for node in (2, 2, 3)] == [published] * 3
    site.command("unpublish", "--yes")
    on_s3 = urllib3.request("GET", f"{cluster.endpoint(2)}/{site.bucket}/page").status
    assert [site.visit("/page").status, site.visit("/page").status, on_s3] == [present] * 3


def test_credentials_versions_lists_and_names_of_snapshots_mean_nothing(private_site, cluster):
    site = private_site
    enable_acls(site.s3, site.bucket)
    keep_versions(site)
    old = site.put("page", "old", **PUBLIC)["VersionId"]
    site.put("secret")
    snapshot = site.publish()
    site.put("page", "new", **PUBLIC)
    site.command("unpublish", "--yes")
    site.s3.put_bucket_acl(Bucket=site.bucket, **PUBLIC)
    for query in f"versionId={old}", f"x-tigris-snapshot-version={snapshot}", "acl", "response-content-type=a/b":
        answer = site.visit(f"/page?{query}", x_tigris_snapshot_version=snapshot, Authorization="nonsense")
        assert (answer.status, answer.body, answer.getheader("x-amz-version-id")) == (200, b"new", None)
        assert answer.getheader("Content-Type") != "a/b"
    for query in "list-type=2", "versions", "policy":
        assert "Key: index.html" in site.outcome(f"/?{query}")[1]
    assert cluster.visit(f"{site.bucket}--{snapshot}.localhost", "/page").status == 404
    link = site.s3.generate_presigned_url("get_object", {"Bucket": site.bucket, "Key": "secret"})
    assert site.visit("/secret?" + link.partition("?")[2]).status == 403
    # The published snapshot gets no wider on the S3 port.
    site.command("enable", "--public", "--yes")
    site.publish("--snapshot", snapshot)
    assert urllib3.request("GET", f"{cluster.endpoint(2)}/{site.bucket}--{snapshot}/page").status == 403


def test_a_visitor_cannot_tell_a_private_key_from_an_absent_one(private_site):
    site = private_site
    site.set_policy(allow("s3:GetObject", f"{site.bucket}/open/*"))
    for key in "closed/page", "closed/folder/index.html", "404.html":
        site.put(key)
    site.put("closed/moved", WebsiteRedirectLocation="/secret")
    for _ in range(2):
        answers = [site.outcome(f"/closed/{name}") for name in ("page", "folder", "moved", "absent")]
        assert {(status, page.partition("RequestId")[0]) for status, page in answers} == {
            (403, answers[0][1].partition("RequestId")[0])
        }
        assert site.visit("/open/absent").status == 404
        site.publish()


def test_enable_says_what_becomes_public_and_grants_only_get_object(private_site, cluster):
    site = private_site
    site.put("index.html")
    other = deny("s3:GetObject", f"{site.bucket}/drafts/*") | {"Principal": "*"}
    site.set_policy(other)

    def statements():
        return json.loads(site.s3.get_bucket_policy(Bucket=site.bucket)["Policy"])["Statement"]

    refused = site.command("enable", "--public", check=False)
    assert refused.returncode != 0 and "everyone can then read every object" in refused.stderr
    assert statements() == [other] and site.visit().status == 403
    for _ in range(2):
        warnings = site.command("enable", "--public", "--yes").stderr
        assert "on the S3 port" in warnings and "also has a Deny" in warnings
    granted = {"Sid": "TrioletWebsite", "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject"}
    assert statements() == [other, granted | {"Resource": f"arn:aws:s3:::{site.bucket}/*"}]
    assert site.visit().status == 200
    site.command("disable")
    assert statements() == [other] and site.visit().status == 404
    for setting in "BlockPublicPolicy", "RestrictPublicBuckets":
        block(setting)(site)
        assert "public access block" in site.command("enable", "--public", "--yes", check=False).stderr
        assert statements() == [other] and site.visit().status == 404


def test_only_the_owner_or_a_policy_changes_the_configuration(site, cluster):
    user = Key.create(cluster)
    cluster.command("key", "grant", user.access_key, site.bucket, "--read", "--write")
    document = {"Bucket": site.bucket, "WebsiteConfiguration": {"RedirectAllRequestsTo": {"HostName": "b.example"}}}

    def outcomes():
        calls = user.s3.get_bucket_website, user.s3.delete_bucket_website
        return [code(user.s3.put_bucket_website, **document), *(code(call, Bucket=site.bucket) for call in calls)]

    assert outcomes() == ["AccessDenied"] * 3
    statement = allow(["s3:PutBucketWebsite", "s3:GetBucketWebsite"], site.bucket, Sid=unique("s"))
    document_of_policy = json.dumps({"Statement": statement | {"Principal": {"CanonicalUser": user.id}}})
    site.s3.put_bucket_policy(Bucket=site.bucket, Policy=document_of_policy)
    assert outcomes() == [None, None, "AccessDenied"]


def test_a_download_ends_with_its_right_but_not_with_its_snapshot(cluster, new_site):
    body, address = content(1, 20 << 20), f"127.0.0.1:{cluster.website_port(2)}"

    def replace_publication(site):
        overwrite(**PUBLIC)(site)
        site.publish("--keep", "1")

    changes = [acl("private"), overwrite(), rules((deny, "s3:GetObject")), lambda site: site.command("disable")]
    sites, downloads = [new_site(cluster) for _ in range(5)], []
    for site, change in zip(sites, [replace_publication, *changes]):
        enable_acls(site.s3, site.bucket)
        site.put("page", body, **PUBLIC)
        site.publish()
        downloads.append(Download(address, plain_head(site.host, "GET", "/page")))
        change(site)
    wait_until(lambda: all(download.is_reset() for download in downloads[1:]), "a download goes on")
    assert downloads[0].finish() == body


@pytest.mark.parametrize("by_acl", [False, True], ids=["by a policy", "by ACLs"])
def test_a_draft_is_public_on_no_port(private_site, cluster, by_acl):
    site, properties = private_site, PUBLIC if by_acl else {}
    enable_acls(site.s3, site.bucket)
    if not by_acl:
        site.command("enable", "--public", "--yes")
    for key in "kept", "changed":
        site.put(key, **properties)
    site.publish()
    for key in "changed", "new":
        site.put(key, "draft", **properties)
    stranger, loot = Key.create(cluster), unique("loot")
    stranger.s3.create_bucket(Bucket=loot)

    def refusals(key):
        name = {"Bucket": site.bucket, "Key": key}
        reads = [code(client.s3.get_object, **name) for client in (Key(cluster), stranger)]
        return {
            *reads,
            code(stranger.s3.copy_object, Bucket=loot, Key=key, CopySource=name, TaggingDirective="REPLACE"),
        }

    assert [refusals(key) for key in ("kept", "changed", "new")] == [{None}, {"AccessDenied"}, {"AccessDenied"}]
    assert site.outcome("/changed") == (200, "changed")
    site.publish()
    assert refusals("changed") == refusals("new") == {None}
