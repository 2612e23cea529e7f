"""The procedures of docs/operate/kubernetes.md, while four clients without retries use the Service."""

import json
import re
import subprocess

import boto3
from botocore.config import Config
from lib.cluster import BINARY, wait_until
from lib.identities import allow, policy


def test_rolling_restarts_and_a_changed_setting_fail_no_request(three):
    with three.load("three rolling restarts and an upgrade"):
        for _ in range(3):
            before = three.pods()
            three.kubectl("rollout", "restart", "statefulset/triolet")
            three.kubectl("rollout", "status", "statefulset/triolet", "--timeout=10m")
            assert not set(before.values()) & set(three.pods().values())
        three.upgrade("settings.s3.region=home")
    assert "AWS_DEFAULT_REGION=home" in three.triolet("env")
    three.run("helm", "test", "triolet")


def test_it_grows_by_an_upgrade_and_shrinks_only_by_the_documented_steps(three):
    before = three.pods()
    with three.load("3 to 5 replicas, back, and to 4"):
        three.upgrade("replicas=5")
        wait_until(lambda: len(three.members()) == 5, "the new pods do not join", 300)
        refusal = three.upgrade("replicas=3", check=False)
        assert (
            refusal.returncode != 0
            and "kubectl exec triolet-0 -- triolet layout remove triolet-4 --yes" in refusal.stdout
        )
        assert len(three.pods()) == 5
        for pod in ("triolet-4", "triolet-3"):
            three.triolet("layout", "remove", pod, "--yes")
        # A removed pod stays out, also after a restart.
        three.kubectl("delete", "pod", "triolet-3")
        wait_until(
            lambda: (
                "removed from the cluster" in three.kubectl("exec", "triolet-3", "--", "triolet", "health", check=False)
            ),
            "no restart",
            120,
        )
        three.upgrade("replicas=3")
        assert len(three.members()) == 3
        three.upgrade("replicas=4")
        wait_until(lambda: len(three.members()) == 4, "the pod does not join again on its old volume", 300)
        three.triolet("layout", "remove", "triolet-3", "--yes")
        three.upgrade("replicas=3")
    assert before.items() <= three.pods().items()


def test_a_deleted_volume_claim_heals(three):
    old = wait_until(three.members, "not healthy")
    with three.load("a volume claim is deleted"):
        three.kubectl("delete", "pvc", "data-triolet-1", "--wait=false")
        three.kubectl("delete", "pod", "triolet-1")
        wait_until(
            lambda: three.members().get("triolet-1") not in (None, old["triolet-1"]), "the member is not replaced", 300
        )


def test_an_upgrade_is_refused_while_a_pod_is_down(three):
    wait_until(three.members, "not healthy")
    with three.load("an upgrade while a pod is down"):
        # The pod's image is replaced in place by one that does not exist.
        three.kubectl("set", "image", "pod/triolet-2", "triolet=localhost/absent:1")
        wait_until(
            lambda: "is down" in three.kubectl("exec", "triolet-0", "--", "triolet", "status", check=False),
            "the pod stays up",
            120,
        )
        before = three.pods()
        refusal = three.upgrade("settings.log.level=warning", check=False)
        assert refusal.returncode != 0 and "refused: triolet-2 is down" in refusal.stdout and three.pods() == before
        three.kubectl("delete", "pod", "triolet-2")
        wait_until(three.members, "the pod does not come back", 300)


def test_stalled_downloads_under_a_memory_limit_get_503_and_kill_nothing(empty):
    empty.install("replicas=1", "resources.limits.memory=256Mi", "auth.rootSecretKey=secret-of-root")
    empty.start_client_pod()
    s3 = boto3.client(
        "s3",
        "local",
        endpoint_url=empty.endpoint,
        aws_access_key_id="root",
        aws_secret_access_key="secret-of-root",
        config=Config(signature_version="s3v4", s3={"addressing_style": "path"}),
    )
    put, get = (
        s3.generate_presigned_url(call, {"Bucket": "data", "Key": "large"}) for call in ("put_object", "get_object")
    )
    statuses = empty.shell(f"""
        head -c 64M /dev/urandom >/work/large && curl --fail --silent -T /work/large '{put}'
        for _ in $(seq 500); do
            exec {{socket}}<>/dev/tcp/triolet/7330
            printf 'GET %s HTTP/1.1\\r\\nHost: triolet:7330\\r\\n\\r\\n' '{get.removeprefix(empty.endpoint)}' >&$socket
            read -r -u $socket _ status _ && echo $status
        done
        sleep 5""").split()
    peak = empty.kubectl("exec", "triolet-0", "--", "grep", "VmHWM", "/proc/1/status").split()[1]
    print(f"\n500 stalled downloads under 256 MiB: {statuses.count('503')} got 503; peak memory {int(peak) >> 10} MiB")
    assert len(statuses) == 500 and set(statuses) == {"200", "503"} and empty.pods()["triolet-0"][1] == 0
    wait_until(
        lambda: "same" in empty.shell(f"curl --silent '{get}' | cmp -s - /work/large && echo same", check=False),
        "the node does not recover",
    )


def test_one_replica_with_own_secrets_users_and_tls_grows_to_three(empty, tmp_path):
    subprocess.run([BINARY, "dev-cert", "--directory", tmp_path], check=True, capture_output=True)
    empty.kubectl("create", "secret", "tls", "certificate", f"--cert={tmp_path}/cert.pem", f"--key={tmp_path}/key.pem")
    keys = ("peer-secret", "root-access-key", "root-secret-key", "admin-token")
    empty.kubectl("create", "secret", "generic", "own", *(f"--from-literal={key}={key}-0123456789" for key in keys))
    empty.install(
        "replicas=1",
        "auth.existingSecret=own",
        "tls.existingSecret=certificate",
        "users[0].name=anna",
        "users[0].keys[0].access_key=ANNAKEY",
        "users[0].keys[0].secret_key=secret-of-anna",
        "ingress.enabled=true",
        "ingress.host=s3.example.com",
        "ingress.consoleHost=console.example.com",
        "zones.label=kubernetes.io/os",
        "networkPolicy.enabled=true",
        "settings.admin.hosts={admin.example.com}",
        "website.enabled=true",
        "website.domains={sites.example.com}",
    )
    empty.endpoint = "https://triolet:7330"
    empty.start_client_pod("own")
    session = json.loads(
        empty.shell("""curl --silent --insecure https://triolet-admin:7333/api/session -H 'Content-Type: application/json' \
        --data '{"access_key": "ANNAKEY", "secret_key": "secret-of-anna", "admin_token": "admin-token-0123456789"}'""")
    )
    assert (session["user"], session["admin"], session["endpoint"]) == ("anna", True, "http://s3.example.com")
    empty.triolet("website", "enable", "data", "--public", "--yes")
    visit = "curl --silent --insecure https://triolet-website:7334/absent -H 'Host: data.sites.example.com'"
    assert "Code: NoSuchKey" in empty.shell(visit)
    with empty.load("1 to 3 replicas"):
        empty.upgrade("replicas=3")
        wait_until(lambda: len(empty.members()) == 3, "the new pods do not join", 300)
    nodes = json.loads(empty.triolet("status", "--json"))["nodes"]
    assert {(node["layout"]["zone"], node["layout"]["capacity_bytes"]) for node in nodes} == {("linux", 2 << 30)}
    empty.run("helm", "test", "triolet")
    assert '"anna"' in empty.triolet("key", "list", "--json")
    export = "triolet settings export /dev/shm/s >&2 && cat /dev/shm/s && rm /dev/shm/s"
    assert '"data"' in empty.kubectl("exec", "triolet-0", "--", "sh", "-c", export)


def test_coded_encrypted_objects_outlive_lost_claims_of_disks_and_of_metadata(empty, tmp_path):
    def disks(pod):
        lines = empty.kubectl("exec", "triolet-0", "--", "triolet", "disk", "--json", check=False).splitlines()
        reports = [json.loads(line) for line in lines if line.startswith("{")]
        return {report["number"]: report for report in reports if report["node"] == pod and report.get("number")}

    def s3(options):
        empty.shell(f"""curl --fail --silent --aws-sigv4 aws:amz:local:s3 -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
            --user "root:$(cat /secrets/root-secret-key)" {empty.endpoint}/data/large {options}""")

    def wait_for_repair():
        def is_repaired():
            return (
                empty.members()
                and empty.run("kubectl", "exec", "triolet-0", "--", "triolet", "may-stop", check=False).returncode == 0
            )

        wait_until(is_repaired, "the chunks are not repaired", 300)

    subprocess.run([BINARY, "encryption", "new-key", tmp_path / "keys"], check=True, capture_output=True)
    empty.kubectl("create", "secret", "generic", "triolet-keys", f"--from-file={tmp_path}/keys")
    empty.install(
        "persistence.disks.count=2", "persistence.disks.size=2Gi", "code=4+2", "encryption.existingSecret=triolet-keys"
    )
    empty.start_client_pod()
    empty.shell("head -c 64M /dev/urandom >/work/large")
    s3("-T /work/large -H 'x-amz-server-side-encryption: AES256'")
    old = wait_until(empty.members, "not healthy")
    stored = [report["chunk_bytes"] for pod in old for report in disks(pod).values()]
    assert len(stored) == 6 and all(15 << 20 < size < 20 << 20 for size in stored), stored

    with empty.load("4+2: the claim of a disk is deleted, then all claims of a pod"):
        empty.kubectl("delete", "pvc", "disk-1-triolet-1", "--wait=false")
        empty.kubectl("delete", "pod", "triolet-1")
        wait_until(lambda: len(disks("triolet-1")) == 3, "the new disk is not added", 300)
        empty.triolet("disk", "forget", "1", "--node", "triolet-1")
        wait_for_repair()
        empty.kubectl("delete", "pvc", "data-triolet-2", "disk-1-triolet-2", "disk-2-triolet-2", "--wait=false")
        empty.kubectl("delete", "pod", "triolet-2")
        wait_until(
            lambda: empty.members().get("triolet-2") not in (None, old["triolet-2"]), "the member is not replaced", 300
        )
        wait_for_repair()

    # Three of the four chunks that remain of each stripe have been rebuilt.
    empty.kubectl("set", "image", "pod/triolet-0", "triolet=localhost/absent:1")
    wait_until(
        lambda: "is down" in empty.kubectl("exec", "triolet-1", "--", "triolet", "status", check=False),
        "the pod stays up",
        120,
    )
    s3("| cmp - /work/large")


def test_the_token_of_a_service_account_reads_a_bucket(empty):
    def assume(account, audience):
        token = empty.kubectl("create", "token", account, f"--audience={audience}").strip()
        return empty.shell(
            f"curl --silent {empty.endpoint} -d Action=AssumeRoleWithWebIdentity -d WebIdentityToken={token}"
        )

    def s3(options):
        return empty.shell(f"curl --silent --aws-sigv4 aws:amz:local:s3 {options} {empty.endpoint}/data/note")

    url = json.loads(empty.kubectl("get", "--raw=/.well-known/openid-configuration"))["issuer"]
    claims = ["sub=system:serviceaccount:*:web", f"kubernetes.io/namespace={empty.namespace}"]
    role = {"name": "web", "issuer": "k8s", "audience": "triolet", "claims": claims}
    identities = {
        "policies": [{"name": "read-data", "document": json.loads(policy(allow("s3:GetObject", "data/*")))}],
        "users": [{"name": "moved", "minio": True}],
        "groups": [{"name": "former", "members": ["moved"], "disabled": True}],
        "issuers": [
            {"name": "k8s", "url": url, "kubernetes": True},
            {"name": "corp", "url": "https://id.example.com", "discovery_url": "http://id.inner", "allow_http": True},
        ],
        "roles": [role | {"policies": ["read-data"], "passed_claims": ["sub"]}],
    }
    empty.install("auth.rootSecretKey=secret-of-root", "zones.label=", identities=identities)
    for kind, name, field, value in [
        ("user", "moved", "minio", True),
        ("group", "former", "disabled", True),
        ("issuer", "corp", "discovery_url", "http://id.inner"),
        ("role", "web", "passed_claims", ["sub"]),
    ]:
        assert json.loads(empty.triolet(kind, "show", name, "--json"))[field] == value
    empty.start_client_pod()
    empty.kubectl("create", "serviceaccount", "web")
    s3("--user root:secret-of-root -X PUT --data-binary hello")
    assert "AccessDenied" in assume("default", "triolet") and "another audience" in assume("web", "other")
    key = dict(re.findall(r"<(\w+)>([^<]+)", assume("web", "triolet")))
    session = "--user {AccessKeyId}:{SecretAccessKey} -H x-amz-security-token:{SessionToken}".format(**key)
    assert s3(session) == "hello" and "AccessDenied" in s3(f"{session} -X DELETE")

    # An upgrade keeps the sessions, and does not undo what an administrator has disabled.
    webhook = ["name=app", "url=http://app/events", "buckets={data}", "format=minio"]
    empty.upgrade(*(f"webhooks[0].{field}" for field in webhook))
    shown = json.loads(empty.triolet("webhook", "show", "app", "--json"))
    assert (shown["url"], shown["format"]) == ("http://app/events", "minio")
    assert s3(session) == "hello"
    empty.triolet("role", "disable", "web")
    empty.upgrade()
    assert "InvalidToken" in s3(session) and "AccessDenied" in assume("web", "triolet")

    # What leaves the values loses its access, also if nothing stays.
    empty.triolet("role", "enable", "web")
    assert "AccessKeyId" in assume("web", "triolet")
    empty.upgrade(emptied=["identities.roles", "identities.users", "identities.groups", "webhooks"])
    assert "AccessDenied" in assume("web", "triolet") and "app" not in empty.triolet("webhook", "list")
    assert json.loads(empty.triolet("user", "show", "moved", "--json"))["disabled"]


def test_a_new_cluster_spreads_its_pods_and_an_upgrade_keeps_what_it_finds(empty):
    def is_required():
        return "requiredDuringScheduling" in empty.kubectl("get", "statefulset/triolet", "--output=json")

    empty.install("replicas=1", "antiAffinity=")
    assert is_required()
    for value, expected in ("", True), ("preferred", False), ("", False):
        empty.upgrade(f"antiAffinity={value}")
        assert is_required() == expected
    # The volume stays, and might share its machine with others.
    empty.run("helm", "uninstall", "triolet", "--wait", "--cascade=foreground")
    empty.install("replicas=1", "antiAffinity=")
    assert not is_required()
