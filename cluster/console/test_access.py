"""The page Access, and the sign-in through two real providers."""

import json
from urllib.parse import parse_qsl, urlencode, urlsplit

import pytest
from lib.browser import address, request, sign_in
from lib.cluster import code
from lib.identities import PROGRAMS, Key, OpenBao, allow, policy, server
from playwright.sync_api import expect


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    def command(port):
        return [PROGRAMS / "oidc-provider-mock", "--port", str(port), "--require-registration", "true"]

    with server(command, "/.well-known/openid-configuration", tmp_path_factory.mktemp("provider")) as origin:
        yield origin


def add(tab, noun, *ticked, **fields):
    tab.click(f"Add {noun}")
    tab.fill(**fields)
    for label in ticked:
        tab.check(label)
    tab.click("Save")
    expect(tab.page.get_by_label(f"Edit {noun} {fields['Name']}", exact=True)).to_be_visible()


def test_a_policy_reaches_a_user_through_a_group(admin, cluster):
    user = Key.create(cluster, "grouped")
    cluster.command("bucket", "create", "of-group")
    admin.open("access")
    add(admin, "policy", Name="lists", Document=policy(allow("s3:ListBucket", "of-group")))
    add(admin, "group", "grouped", "lists", Name="team")
    user.s3.list_objects_v2(Bucket="of-group")
    admin.fill(**{"User, key or role/NAME": "grouped", "Action": "s3:ListBucket", "Bucket": "of-group"})
    admin.click("Explain")
    admin.sees("Allowed by statement 1 of the policy lists")
    token = sign_in(admin.origin, (user.access_key, user.secret_key))[1]
    assert b"of-group" in request(admin.origin + "/api/buckets", token=token)[2]
    admin.click("Disable user grouped")
    admin.click("Disable")
    admin.sees("grouped disabled")
    assert code(user.s3.list_buckets) == "InvalidAccessKeyId"
    cluster.command("user", "enable", "grouped")
    assert request(admin.origin + "/api/session", token=token)[0] == 401


def test_a_new_user_is_offered_a_key_and_a_new_policy_begins_from_a_template(admin, cluster):
    for bucket in "of-template", "not-of-template":
        cluster.command("bucket", "create", bucket)
    admin.open("access")
    admin.click("Add policy")
    admin.fill(Name="homes")
    admin.choose(Template="A folder for each user", **{"For the bucket": "of-template"})
    admin.click("Save")
    expect(admin.page.get_by_label("Edit policy homes", exact=True)).to_be_visible()
    admin.click("Add user")
    admin.fill(Name="newcomer")
    admin.check("homes")
    admin.click("Save")
    admin.sees("It needs a key")
    admin.click("Create")
    admin.sees("Store the secret key now")
    user = Key(
        cluster, *(admin.top.get_by_label(part, exact=True).inner_text() for part in ("Access key", "Secret key"))
    )
    user.s3.put_object(Bucket="of-template", Key="newcomer/a")
    assert user.s3.list_objects_v2(Bucket="of-template", Prefix="newcomer/")["KeyCount"] == 1
    assert code(user.s3.put_object, Bucket="of-template", Key="other/a") == "AccessDenied"
    assert code(user.s3.put_object, Bucket="not-of-template", Key="newcomer/a") == "AccessDenied"


def test_chromium_signs_in_through_a_provider(admin, tabs, cluster, provider):
    def continue_as(subject):
        tab.click("Continue with mock as staff")
        tab.page.locator("input[name=sub]").fill(subject)
        tab.click("Authorize")

    def set_console(pages):
        admin.click("Edit role staff")
        admin.top.get_by_label("Console").select_option(pages)
        admin.click("Save")
        expect(admin.page.locator("dialog")).to_have_count(0)

    origin = address(cluster, 2)
    client = json.loads(request(provider + "/oauth2/clients", "POST", body={"redirect_uris": [origin + "/"]})[2])
    cluster.command("bucket", "create", "of-staff")
    cluster.s3(1).put_object(Bucket="of-staff", Key="plan.txt")
    admin.open("access")
    add(admin, "issuer", Name="mock", URL=provider, **{"Client secret": client["client_secret"]})
    add(admin, "role", "readwrite", Name="staff", Audience=client["client_id"], Claims="sub=*@staff")
    set_console("buckets")

    tab = tabs(origin)
    # The provider's page loads its style from the internet.
    tab.page.route(lambda url: url.startswith("https://"), lambda route: route.fulfill(body=""))
    tab.page.goto(origin + "/?code=planted&state=foreign")
    tab.sees("has not begun that sign-in")
    continue_as("mallory@guest")
    tab.sees("does not accept the token's claim sub")
    continue_as("alice@staff")
    tab.click("of-staff")
    tab.sees("mock:alice@staff(.|\n)*plan.txt")
    token = tab.page.evaluate("localStorage['triolet.session']")
    assert request(origin + "/v1/keys", token=token)[0] == 403 and "code=" not in tab.page.url

    set_console("cluster")
    tab.page.reload()
    tab.click("Access")
    tab.click("Disable role staff")
    tab.click("Disable")
    tab.sees("Your session has ended")
    lines = [line for line in cluster.log(2) if line.get("actor") == "mock:alice@staff"]
    audit = [(line["action"], line["status"], line.get("entry")) for line in lines]
    assert audit == [
        ("signInWithProvider", 200, None),
        ("changeIdentity", 204, None),
        ("changeIdentity", 204, "roles/staff"),
    ]
    # The page has sent several requests at once, whose refusals may still arrive.
    tab.page.close()
    tab.expect_refusals(401, 404)
    tab.requests[:] = [url for url in tab.requests if not url.startswith((provider, "https://"))]


def test_a_code_of_a_public_client_needs_its_verifier_and_works_on_any_node(cluster, tmp_path):
    def authorized():
        """Does what the page of OpenBao does once its user has logged in."""
        begun = json.loads(request(f"{origin}/api/providers/ops?{urlencode({'redirect_uri': origin + '/'})}")[2])
        query = urlsplit(begun["url"]).query
        assert dict(parse_qsl(query))["code_challenge_method"] == "S256" and begun["verifier"] not in query
        code = bao.call(f"identity/oidc/provider/default/authorize?{query}", bao.user_token)["code"]
        return {"role": "ops", "redirect_uri": origin + "/", "verifier": begun["verifier"], "code": code}

    def finish(answer):
        return json.loads(request(address(cluster, 3) + "/api/provider-session", "POST", body=answer)[2]).get("token")

    origin = address(cluster)
    with OpenBao.started(tmp_path) as bao:
        bao.call(
            "identity/oidc/client/console", client_type="public", redirect_uris=origin + "/", assignments="allow_all"
        )
        client = bao.call("identity/oidc/client/console")["data"]["client_id"]
        cluster.command("issuer", "set", "bao", bao.issuer + "/provider/default")
        role = f"role set ops --issuer bao --audience {client} --claim sub={bao.entity} --policy readwrite"
        cluster.command(*role.split(), "--console", "buckets")
        answer = authorized()
        assert finish(authorized() | {"verifier": answer["verifier"]}) is None
        token = finish(answer)
        assert token and finish(answer) is None

    assert (
        request(origin + "/s3/of-ops", "PUT", token)[0] == request(origin + "/s3/of-ops/key", "PUT", token, 7)[0] == 200
    )
    name = {"bucket": "of-ops", "key": "key"}
    assert request(json.loads(request(origin + "/api/links", "POST", token, name)[2])["url"])[2] == b"7"
    assert request(origin + json.loads(request(origin + "/api/downloads", "POST", token, name)[2])["url"])[2] == b"7"
    assert b"ends with this session" in request(origin + "/api/links", "POST", token, name | {"seconds": 86_400})[2]
    assert request(origin + "/api/session", "DELETE", token)[0] == 204
    assert request(address(cluster, 2) + "/api/session", token=token)[0] == 401
    cluster.command("role", "delete", "ops", "--yes")


def test_a_session_of_the_console_gets_no_key_from_sts(admin):
    token = admin.page.evaluate("localStorage['triolet.session']")
    assert request(admin.origin + "/s3/?Action=AssumeRole", "POST", token)[0] == 400
