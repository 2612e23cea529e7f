"""AssumeRoleWithWebIdentity against an issuer that misbehaves on request: docs/operate/openid.md."""

import base64
import contextlib
import json
import socket
import ssl
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlencode

import pytest
import urllib3
from botocore.exceptions import ClientError
from joserfc import jwk, jwt
from lib.cluster import code, started, wait_until
from lib.identities import Key, allow, deny, new_policy, policy, policy_file, role_arn, unique

pytestmark = pytest.mark.filterwarnings("ignore:EdDSA")
DENIED = "AccessDenied"
RSA = jwk.RSAKey.generate_key(2048)
CURVES = {"ES256": "P-256", "ES384": "P-384", "ES512": "P-521"}
KEYS = {f"{kind}{bits}": RSA for kind in ("RS", "PS") for bits in (256, 384, 512)}
KEYS |= {name: jwk.ECKey.generate_key(curve) for name, curve in CURVES.items()} | {"EdDSA": jwk.OKPKey.generate_key()}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        issuer = self.server
        issuer.requests.append(self.path)
        document = {"issuer": issuer.url, "jwks_uri": issuer.url + "/keys"}
        if self.path.endswith("/keys"):
            document = {"keys": [key.as_dict(private=False) | {"kid": name} for name, key in KEYS.items()]}
        self.send_response(302 if issuer.fault == "redirect" else 200)
        self.send_header("Location", "/elsewhere")
        if not issuer.fault:
            self.send_header("Content-Length", len(json.dumps(document)))
        self.end_headers()
        with contextlib.suppress(OSError):
            while issuer.fault in ("endless", "slow"):
                self.wfile.write(b" " * (1 if issuer.fault == "slow" else 1 << 20))
                time.sleep(0.1)
            self.wfile.write(json.dumps(document).encode())

    def log_message(self, *_):
        pass


class Issuer(ThreadingHTTPServer):
    """An issuer and its role have the same name."""

    def __init__(self, cluster, tls=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.cluster, self.name, self.requests, self.fault = cluster, unique("corp"), [], None
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}/{self.name}"
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()
        cluster.command("issuer", "set", self.name, self.url)
        self.set_role("--policy", "readonly")

    def set_role(self, *options, name=None):
        self.cluster.command(
            "role",
            "set",
            name or self.name,
            "--issuer",
            self.name,
            "--audience",
            "s3",
            "--claim",
            "groups=dev*",
            *options,
        )

    def token(self, algorithm="RS256", key=None, kid=None, **claims):
        claims = {
            "iss": self.url,
            "sub": "alice",
            "aud": ["other", "s3"],
            "exp": time.time() + 600,
            "groups": ["a", "devs"],
        } | claims
        return jwt.encode({"alg": algorithm, "kid": kid or algorithm}, claims, key or KEYS[algorithm], [algorithm])

    def key(self, **options):
        return Key.of_token(self.cluster, self.name, self.token(**options))

    def refusal(self, token):
        with pytest.raises(ClientError) as error:
            Key.of_token(self.cluster, self.name, token)
        return "{Code}: {Message}".format(**error.value.response["Error"])


@pytest.fixture
def issuer(cluster):
    return Issuer(cluster)


def encoded(value):
    return base64.urlsafe_b64encode(json.dumps(value).encode()).decode().rstrip("=")


@pytest.mark.quick
def test_every_algorithm_verifies_its_own_claims_only(issuer, bucket):
    for algorithm in KEYS:
        assert issuer.key(algorithm=algorithm).request("GET", f"/{bucket}/open") == "open"
        header, _, signature = issuer.token(algorithm).split(".")
        assert "is altered" in issuer.refusal(f"{header}.{issuer.token(sub='bob').split('.')[1]}.{signature}")


def test_a_wrong_token_gets_a_clear_error_and_never_reaches_the_issuer(issuer):
    claims = issuer.token().split(".")[1]
    for token, expected in {
        issuer.token(exp=time.time() - 2): "ExpiredTokenException",
        issuer.token(exp=None): "has no expiry",
        issuer.token(nbf=time.time() + 3_600): "not valid yet",
        issuer.token(iss=issuer.url + "/"): "issuer that no administrator has named",
        issuer.token(aud="another"): "another audience",
        issuer.token(sub=""): "needs the claim",
        issuer.token(padding="x" * 16_000): "more than 20000 bytes",
        issuer.token("HS256", jwk.OctKey.generate_key()): "another algorithm",
        f"{encoded({'alg': 'none'})}.{claims}.": "is unsigned",
        f"{encoded({'alg': 'RS256'})}.{claims}.": "is unsigned",
        "not a token": "no JSON Web Token",
    }.items():
        assert expected in issuer.refusal(token)
    assert issuer.requests == []
    assert "is altered" in issuer.refusal(issuer.token("ES256", kid="RS256"))
    for groups in ["ops"], None:
        assert (
            issuer.refusal(issuer.token(groups=groups))
            == "AccessDenied: The role does not accept the token's claim groups."
        )


def test_all_three_forms_of_a_request_work_also_without_a_role(cluster, issuer):
    fields = urlencode({"Action": "AssumeRoleWithWebIdentity", "WebIdentityToken": issuer.token() + "\n"})
    form = {"body": fields, "headers": {"Content-Type": "application/x-www-form-urlencoded"}}
    for method, query, more in ("POST", "", form), ("POST", "?" + fields, {}), ("GET", "?" + fields, {}):
        answer = urllib3.request(method, f"{cluster.endpoint(1)}/{query}", **more)
        assert answer.status == 200 and b'xmlns="https://sts.amazonaws.com/doc/2011-06-15/"' in answer.data
    issuer.set_role(name=unique("second"))
    assert b"Several roles" in urllib3.request("POST", cluster.endpoint(1), **form).data
    assert fields[-40:-3] not in (cluster.directory / "n1/log").read_text()


def test_a_web_identity_is_never_a_local_user_or_one_of_another_issuer(cluster, root, issuer, bucket):
    local, other = Key.create(cluster), Issuer(cluster)
    cluster.command("key", "grant", local.access_key, bucket, "--owner")
    homes = new_policy(cluster, allow("s3:*", bucket + "/${aws:username}/*"))
    for each in issuer, other:
        each.set_role("--policy", homes)
    home = {"Bucket": bucket, "Key": f"{issuer.name}:alice/x/notes"}
    issuer.key().s3.put_object(**home)
    strangers = [
        other.key(),
        *(issuer.key(sub=sub) for sub in (local.name, local.id, "root", root.access_key, "*", "alice/x")),
    ]
    for stranger in strangers:
        assert (
            code(stranger.s3.get_object, **home)
            == code(stranger.s3.put_object, Bucket=bucket, Key=f"{local.name}/x")
            == DENIED
        )
    assert other.refusal(issuer.token()).startswith(DENIED)


def test_a_web_identity_creates_buckets_only_by_an_allow_and_obeys_a_deny_of_its_role(cluster, root, issuer, bucket):
    key, name = issuer.key(), unique("team")
    assert code(key.s3.create_bucket, Bucket=name) == code(key.session) == DENIED
    cluster.command("policy", "attach", new_policy(cluster, allow("s3:CreateBucket", "team*")), "--role", issuer.name)
    key.s3.create_bucket(Bucket=name)
    assert [entry["Name"] for entry in issuer.key().s3.list_buckets()["Buckets"]] == [name]
    root.s3.put_bucket_policy(Bucket=bucket, Policy=policy(deny("s3:*", Principal={"AWS": role_arn(issuer.name)})))
    assert code(key.s3.get_object, Bucket=bucket, Key="open") == DENIED


def test_a_weaker_role_of_the_same_identity_does_not_see_its_jobs(cluster, issuer, bucket):
    issuer.set_role("--policy", "readwrite", name=(role := unique("strong")))
    document = b"<Job><Operation>Delete</Operation><Prefix>secret</Prefix></Job>"
    Key.of_token(cluster, role, issuer.token()).request("POST", f"/{bucket}", {"triolet-job": ""}, document)
    for name, is_shown in (role, True), (issuer.name, False):
        assert (
            bucket in Key.of_token(cluster, name, issuer.token()).request("GET", "/", {"triolet-job": ""})
        ) == is_shown


def test_a_claim_selects_only_among_the_policies_of_its_role(cluster, issuer, bucket):
    issuer.set_role("--policy", "readonly", "--policy", "writeonly", "--policy-claim", "policy")
    key = Key.of_token(cluster, "dummy", issuer.token(policy="readwrite, readonly"))
    assert (code(key.s3.get_object, Bucket=bucket, Key="open"), code(key.s3.put_object, Bucket=bucket, Key="new")) == (
        None,
        DENIED,
    )
    assert "claim policy" in issuer.refusal(issuer.token(policy="readwrite"))


def test_a_session_ends_with_its_role_or_its_time_but_not_with_its_issuer(cluster, issuer):
    first = issuer.key()
    issuer.shutdown()
    issuer.server_close()
    issuer.set_role("--max-session", "1s")
    brief = issuer.key()
    assert wait_until(lambda: code(brief.s3.list_buckets), "the session stays") == "ExpiredToken"
    assert urllib3.request("GET", brief.s3.generate_presigned_url("list_buckets")).status == 403
    first.s3.list_buckets()
    cluster.command("role", "disable", issuer.name)
    assert code(issuer.key) == DENIED
    cluster.command("role", "enable", issuer.name)
    assert code(first.s3.list_buckets) == "InvalidToken"


@pytest.mark.parametrize(
    ("fault", "expected"), [("redirect", "status 302"), ("endless", "more than"), ("slow", "in time")]
)
def test_the_answer_of_an_issuer_is_bounded_and_never_followed(issuer, fault, expected):
    issuer.fault = fault
    refusal = issuer.refusal(issuer.token())
    assert refusal.startswith("IDPCommunicationError") and expected in refusal and len(issuer.requests) == 1


def test_https_needs_a_trusted_certificate(cluster, tmp_path):
    cluster.run("dev-cert", "--directory", str(tmp_path))
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "cert.pem", tmp_path / "key.pem")
    issuer = Issuer(cluster, tls)
    assert "trusted certificate" in cluster.command("issuer", "check", issuer.name, check=False).stderr
    assert code(issuer.key) == "IDPCommunicationError" and issuer.requests == []
    cluster.command("issuer", "set", issuer.name, issuer.url, "--ca-file", str(tmp_path / "ca.pem"))
    issuer.key().s3.list_buckets()


def test_every_principal_that_sts_shows_binds(issuer, root, bucket):
    alice, bob = issuer.key(sub="a/lice"), issuer.key(sub="bob")
    shown = alice.sts.get_caller_identity()
    account = shown["Account"]
    for principal, binds_bob in [
        ({"AWS": shown["Arn"]}, False),
        ({"AWS": shown["Arn"].replace("000000000000", account)}, False),
        ({"CanonicalUser": shown["UserId"]}, False),
        ({"AWS": account}, True),
        ({"AWS": f"arn:aws:iam::{account}:role/{issuer.name}"}, True),
        ({"AWS": role_arn(f"path/{issuer.name}")}, True),
    ]:
        root.s3.put_bucket_policy(
            Bucket=bucket, Policy=policy(deny("s3:GetObject", f"{bucket}/*", Principal=principal))
        )
        refusals = [code(key.s3.get_object, Bucket=bucket, Key="open") for key in (alice, bob)]
        assert refusals == [DENIED, DENIED if binds_bob else None], principal
    other = {"AWS": f"arn:aws:iam::111111111111:role/{issuer.name}"}
    root.s3.put_bucket_policy(Bucket=bucket, Policy=policy(allow("s3:PutObject", f"{bucket}/*", Principal=other)))
    assert code(alice.s3.put_object, Bucket=bucket, Key="new") == DENIED


def test_an_existing_role_narrows_the_session_of_a_key_and_never_widens_it(issuer, cluster, root, bucket):
    def assume(parent, **more):
        answer = parent.sts.assume_role(RoleArn=role_arn(issuer.name), RoleSessionName="test", **more)
        return Key.issued(cluster, answer)

    def rights(key):
        return [code(call, Bucket=bucket, Key="open") for call in (key.s3.get_object, key.s3.put_object)]

    def set_policy(statement):
        root.s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement))

    of_role = {"AWS": role_arn(issuer.name)}
    session, stranger = assume(root), assume(Key.create(cluster))
    assert rights(session) == [None, DENIED] and rights(stranger) == [DENIED, DENIED]
    assert rights(assume(root, Policy=policy(allow("s3:PutObject", "*")))) == [DENIED, DENIED]
    set_policy(allow("s3:*", f"{bucket}/*", Principal=of_role))
    assert rights(session) == [None, DENIED] and rights(stranger) == [DENIED, DENIED]
    set_policy(deny("s3:GetObject", f"{bucket}/*", Principal=of_role))
    assert rights(session) == [DENIED, DENIED] and rights(root.session()) == [None, None]
    root.s3.delete_bucket_policy(Bucket=bucket)

    assert code(root.sts.assume_role, RoleArn=role_arn(issuer.name + "-mistyped"), RoleSessionName="test") == DENIED

    issuer.set_role("--policy", "writeonly")
    assert rights(session) == [DENIED, None]
    cluster.command("role", "disable", issuer.name)
    assert rights(session) == ["InvalidToken"] * 2 and code(assume, parent=root) == DENIED
    cluster.command("role", "delete", issuer.name, "--yes")
    assert rights(session) == ["InvalidToken"] * 2


def test_a_token_is_refused_if_its_issuer_has_left_out_a_claim_that_policies_need(issuer):
    overflows = {"_claim_names": {"groups": "src1"}}, {"hasgroups": True}
    assert [code(issuer.key, **claims) for claims in overflows] == [None, None]
    issuer.set_role("--policy", "readonly", "--pass-claim", "groups")
    assert [code(issuer.key, **claims) for claims in (*overflows, {})] == [DENIED, DENIED, None]


def test_forged_tokens_keep_no_valid_one_waiting(tmp_path):
    for node in started(tmp_path, nodes=1, environment={"TRIOLET_S3_REQUESTS": "64"}):
        issuer = Issuer(node)
        issuer.key()
        forged = urlencode({"Action": "AssumeRoleWithWebIdentity", "WebIdentityToken": issuer.token()[:-8] + "A" * 8})
        issuer.fault, fetches = "slow", len(issuer.requests)
        with contextlib.ExitStack() as stack:

            def send(source):
                link = socket.create_connection(("127.0.0.1", node.base_port), source_address=(source, 0))
                stack.enter_context(link).sendall(f"GET /?{forged} HTTP/1.1\r\nHost: s\r\n\r\n".encode())

            # The node fetches keys only after a pause; from then on forged tokens wait for the issuer.
            wait_until(lambda: send("127.0.0.9") or time.sleep(0.5) or len(issuer.requests) > fetches, "no fetch")
            for number in range(60):
                send(f"127.0.0.{9 + number % 6}")
            time.sleep(0.5)
            assert issuer.key().token


@pytest.mark.parametrize("meaning", [[], ["--minio"]])
def test_policies_use_only_the_claims_that_their_role_passes_on(cluster, issuer, bucket, meaning):
    def among(operator, value):
        return {"Condition": {operator: {"jwt:teams": value}}}

    statements = [
        allow("s3:PutObject", bucket + "/home/${jwt:name}/*"),
        allow("s3:PutObject", f"{bucket}/research", **among("ForAnyValue:StringEquals", "research")),
        allow("s3:PutObject", f"{bucket}/not-guests", **among("ForAllValues:StringNotLike", "guest?")),
        allow("s3:PutObject", f"{bucket}/open"),
        deny("s3:PutObject", f"{bucket}/open", **among("ForAnyValue:StringEquals", "guests")),
    ]
    cluster.command("policy", "set", issuer.name, policy_file(cluster, *statements), *meaning)

    def writable(**claims):
        s3 = issuer.key(**claims).s3
        keys = "home/ann/a", "home/ann/private/a", "home//a", "home/*/a", "research", "not-guests", "open"
        return [key for key in keys if code(s3.put_object, Bucket=bucket, Key=key) is None]

    issuer.set_role("--policy", issuer.name)
    assert writable(name="ann", teams=["research"]) == []
    issuer.set_role("--policy", issuer.name, "--pass-claim", "name", "--pass-claim", "teams")
    assert writable(name="ann", teams=["a", "research"]) == [
        "home/ann/a",
        "home/ann/private/a",
        "research",
        "not-guests",
        "open",
    ]
    assert writable(name="*", teams="guests") == writable(name=["*"], teams=[None, {}, "guests"]) == ["home/*/a"]
    for name in "ann/private", "", None, ["ann", "bob"], {"a": "ann"}:
        assert writable(name=name) == ["open"]
    assert "more than" in issuer.refusal(issuer.token(teams=["a" * 100] * 30))
    session = issuer.key(name="ann")
    issuer.set_role("--policy", issuer.name, "--pass-claim", "teams")
    assert code(session.s3.put_object, Bucket=bucket, Key="home/ann/a") == "InvalidToken"


def test_an_issuer_may_have_an_inner_address(cluster, issuer):
    inner = issuer.url
    issuer.url = f"https://id.example.invalid/{issuer.name}-outside"
    cluster.command("issuer", "set", issuer.name, issuer.url, "--discovery-url", inner)
    issuer.key()
    assert issuer.requests == [f"/{issuer.name}/.well-known/openid-configuration", f"/{issuer.name}/keys"]
    assert "no administrator has named" in issuer.refusal(issuer.token(iss=inner))

    command = "issuer", "set", issuer.name, issuer.url, "--discovery-url"
    assert "--allow-http" in cluster.command(*command, "http://keycloak:8080", check=False).stderr
    assert "bearer file" in cluster.command(*command, "https://other", "--bearer-file", "/token", check=False).stderr
    cluster.command(*command, "http://keycloak:8080", "--allow-http")
    cluster.command(*command, inner)
    issuer.url = inner
    assert "names the issuer" in cluster.command("issuer", "check", issuer.name, check=False).stderr


def test_a_policy_for_minio_may_limit_the_sign_in(cluster, issuer):
    longer = {"NumericGreaterThan": {"sts:DurationSeconds": "1800"}}
    denial = {"Effect": "Deny", "Action": "sts:AssumeRoleWithWebIdentity", "Condition": longer}
    cluster.command("policy", "set", issuer.name, policy_file(cluster, denial), "--minio")
    issuer.set_role("--policy", issuer.name)
    assert "A policy denies" in issuer.refusal(issuer.token())
    Key.of_token(cluster, issuer.name, issuer.token(), DurationSeconds=1800)
