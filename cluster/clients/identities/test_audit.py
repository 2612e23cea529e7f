"""What the audit log names, and what it leaves out: docs/operate/audit.md."""

import json

import pytest
from lib.admin import call
from lib.cluster import started
from lib.identities import NO_ROLE, Key, allow, policy, role_arn


@pytest.fixture
def node(tmp_path):
    for cluster in started(tmp_path / "node", nodes=1, environment={"TRIOLET_LOG_AUDIT_FILE": str(tmp_path / "audit")}):
        cluster.audit = lambda: [json.loads(line) for line in (tmp_path / "audit").read_text().splitlines()]
        yield cluster


def entries(node):
    return [(line["entry"], line["change"]) for line in node.audit() if "entry" in line]


def test_each_changed_entry_has_a_line_also_behind_long_policies(node):
    document = policy(allow("s3:GetObject", *[f"bucket-{number}/*" for number in range(600)]))
    policies = [{"name": name, "document": document} for name in "ab"]
    body = {"policies": policies, "users": [{"name": "unnoticed", "policies": ["readwrite"]}]}
    for _ in range(2):
        assert call(node, "PUT", "/identities", body)[0] == 204
    key = Key.create(node, "unnoticed")
    assert call(node, "DELETE", "/identities/users/unnoticed")[0] == 204
    assert entries(node) == [
        ("policies/a", "created"),
        ("policies/b", "created"),
        ("users/unnoticed", "created"),
        (f"keys/{key.access_key}", "created"),
        ("users/unnoticed", "deleted"),
        (f"keys/{key.access_key}", "deleted"),
    ]
    values = [json.loads(line["detail"]) for line in node.audit() if line.get("change") == "created"]
    assert (values[1]["document"], values[2]["policies"], values[3]["user"]) == (document, ["readwrite"], "unnoticed")
    assert key.secret_key not in json.dumps(node.audit())


def test_refusals_are_bounded_for_each_actor_and_counted_and_hide_no_change(node):
    weak = Key.create(node, "weak")
    session, before = weak.session(), len(node.audit())
    for _ in range(130):
        with pytest.raises(session.sts.exceptions.ClientError):
            session.session()
    assert len(node.audit()) - before + node.total("triolet_audit_suppressed_total") == 130
    assert node.total("triolet_audit_suppressed_total") > 0
    issued = weak.session()
    assert call(node, "DELETE", "/keys/absent")[0] == 404
    assert [(line.get("access_key"), line["status"]) for line in node.audit()[-2:]] == [
        (issued.access_key, 200),
        (None, 404),
    ]


@pytest.mark.parametrize("url", ["https://u:hunter2@host", "https://u:hunter2/@host", "https://host/?t=hunter2"])
def test_no_line_has_the_password_of_a_url(node, url):
    remote = {"name": "a", "url": url, "access_key": "key", "secret_key": "secret-key"}
    webhook = {"name": "a", "url": url, "buckets": ["*"]}
    identities = {"issuers": [{"name": "a", "url": url}]}
    settings = {"format": 2, "keys": [], "buckets": [], "quotas": []}
    call(node, "POST", "/remotes", remote)
    call(node, "POST", "/webhooks", webhook)
    call(node, "PUT", "/identities", identities)
    call(node, "PUT", "/settings", settings | {"identities": identities, "remotes": [remote], "webhooks": [webhook]})
    call(node, "DELETE", "/remotes/a?token=hunter2&confirm=true")
    assert node.audit()[-1]["target"] == "/v1/remotes/a?confirm=true"
    assert len([line for line in node.audit() if "entry" not in line]) == 5
    assert "hunter2" not in json.dumps(node.audit())


def test_a_session_is_logged_with_its_role_and_an_unchanged_role_is_not_logged(node):
    role = {"name": "reader", "issuer": "corp", "audience": "s3", "claims": ["sub=a"]}
    for _ in range(2):
        call(node, "PUT", "/identities", {"issuers": [{"name": "corp", "url": "https://corp"}], "roles": [role]})
    assert entries(node) == [("issuers/corp", "created"), ("roles/reader", "created")]
    for arn in role_arn("reader"), NO_ROLE:
        Key.root(node).sts.assume_role(RoleArn=arn, RoleSessionName="test")
    assert [line.get("role") for line in node.audit()[-2:]] == ["reader", None]
