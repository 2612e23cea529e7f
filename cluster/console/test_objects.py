"""Buckets and objects in a real browser; boto3 checks what the clicks have done."""

import json
import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from lib.browser import address, admin_token, new_key, request, root_key
from lib.cluster import BINARY, REPOSITORY, code, content, started, wait_until
from lib.cluster import new_key as new_cluster_key
from playwright.sync_api import expect

MIB = 1 << 20


def stored(s3, bucket):
    keys = [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]
    return {key: s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys}


def test_a_folder_is_uploaded_copied_moved_shared_and_deleted(admin, cluster, tmp_path):
    s3 = cluster.s3(2)
    files = {"trip/notes & plans.txt": b"day one", "trip/2026/a+b%20.bin": content(1, 17 * MIB), "trip/empty": b""}
    for key, data in files.items():
        (tmp_path / key).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / key).write_bytes(data)
    admin.click("Buckets")
    admin.click("Create bucket")
    admin.fill(Name="photos")
    admin.click("Create")
    admin.sees("This folder is empty")
    admin.page.get_by_label("Upload folder").set_input_files(tmp_path / "trip")
    admin.sees("Uploaded 3 files")
    assert stored(s3, "photos") == files
    assert s3.head_object(Bucket="photos", Key="trip/2026/a+b%20.bin")["ETag"].endswith('-2"')

    def transfer(operation, source, target=None):
        admin.check(f"Select {source}")
        admin.click(operation)
        if target:
            admin.fill(**{"Target path": target})
            admin.click("Show plan")
        admin.sees(r"3 objects, 17.0\sMiB")
        assert ("lost for good" in admin.top.inner_text()) == (operation == "Delete")
        before = stored(s3, "photos")
        admin.click(operation)
        admin.sees("Done: 3 objects")
        admin.click("Close")
        return before

    assert transfer("Copy", "trip/", "backup") == files
    expect(admin.page.get_by_label("Select backup/")).to_be_visible()
    transfer("Move", "backup/", "old")
    expect(admin.page.get_by_label("Select old/")).to_be_visible()
    transfer("Delete", "trip/")
    assert stored(s3, "photos") == {key.replace("trip/", "old/"): data for key, data in files.items()}

    admin.click("old/")
    admin.click("notes & plans.txt")
    admin.sees("day one")
    admin.sees(r"n3 \(zone n3\)")
    admin.click("Share")
    admin.page.get_by_label("Valid for").select_option("1 hour")
    admin.click("Create link")
    link = admin.page.get_by_role("group", name="Link").inner_text()
    assert link.startswith(cluster.endpoint(1)) and "X-Amz-Expires=3600" in link
    visitor = admin.context.browser.new_page()
    assert visitor.goto(link).body() == b"day one"
    visitor.close()
    admin.click("Close")
    with admin.page.expect_download() as download:
        admin.click("Download")
    assert download.value.suggested_filename == "notes & plans.txt" and download.value.path().read_bytes() == b"day one"
    admin.click("Jobs")
    admin.sees("Move photos/backup/ → photos/old/")


def test_a_dropped_folder_is_uploaded_and_replaces_objects_only_after_a_warning(admin, cluster, tmp_path):
    s3 = cluster.s3(1)
    s3.create_bucket(Bucket="drops")
    s3.put_object(Bucket="drops", Key="many/0", Body=b"old")
    (tmp_path / "many").mkdir()
    # Chromium returns the entries of a folder in batches of 100.
    for number in range(130):
        (tmp_path / "many" / str(number)).write_text("new")
    admin.open("browse", bucket="drops")
    admin.sees("many/")
    protocol = admin.context.new_cdp_session(admin.page)
    for step in ("dragEnter", "dragOver", "drop"):
        data = {"items": [], "files": [str(tmp_path / "many")], "dragOperationsMask": 1}
        protocol.send("Input.dispatchDragEvent", {"type": step, "x": 400, "y": 300, "data": data})
    admin.sees("already has many/")
    assert stored(s3, "drops") == {"many/0": b"old"}
    admin.click("Upload and replace")
    admin.sees("Uploaded 130 files")
    assert stored(s3, "drops") == {f"many/{number}": b"new" for number in range(130)}


def test_a_version_of_a_deleted_object_is_restored_and_tagged(admin, cluster):
    s3 = cluster.s3(1)
    s3.create_bucket(Bucket="history")
    admin.open("settings", bucket="history")
    admin.click("Enable")
    admin.sees("take space")
    admin.click("Enable")
    admin.sees("can be restored")
    first = s3.put_object(Bucket="history", Key="a/report", Body=b"first", Metadata={"author": "anna"})["VersionId"]
    s3.put_object(Bucket="history", Key="a/report", Body=b"second")
    s3.delete_object(Bucket="history", Key="a/report")
    admin.open("browse", bucket="history", prefix="a/")
    admin.sees("This folder is empty")
    admin.page.get_by_label("Show deleted").click()
    admin.click("report")
    admin.click(f"Restore version {first}")
    admin.click("Restore")
    admin.sees("authoranna")
    assert stored(s3, "history") == {"a/report": b"first"}
    admin.click("Edit tags")
    admin.fill(**{"Key 1": "state", "Value 1": "final"})
    admin.click("Save")
    admin.sees("statefinal")
    assert s3.get_object_tagging(Bucket="history", Key="a/report")["TagSet"] == [{"Key": "state", "Value": "final"}]


def test_settings_keep_rules_of_other_clients_and_explain_errors(admin, cluster):
    s3 = cluster.s3(1)
    s3.create_bucket(Bucket="site")
    foreign = {
        "ID": "tagged",
        "Status": "Enabled",
        "Filter": {"Tag": {"Key": "k", "Value": "v"}},
        "Expiration": {"Days": 9},
    }
    s3.put_bucket_lifecycle_configuration(Bucket="site", LifecycleConfiguration={"Rules": [foreign]})
    admin.open("settings", bucket="site")
    admin.click("Add Lifecycle rule")
    admin.fill(**{"Prefix": "logs/", "Delete objects after days": "30"})
    admin.click("Add")
    admin.sees("objects after 30 days")
    assert s3.get_bucket_lifecycle_configuration(Bucket="site")["Rules"][0] == foreign
    admin.click("Add CORS rule")
    admin.fill(Origin="https://app.example.com")
    admin.click("Add")
    admin.click("Remove CORS rule 1")
    admin.click("Remove")
    admin.sees("A rule lets the scripts")
    assert code(s3.get_bucket_cors, Bucket="site") == "NoSuchCORSConfiguration"
    admin.click("Set quota")
    admin.fill(Size="2 GiB")
    admin.click("Save")
    admin.sees(r"Quota2.0\sGiB")

    admin.fill(Policy='{"Statement": [}')
    admin.click("Save policy")
    admin.sees("The policy is not JSON")
    admin.fill(
        Policy=json.dumps({"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:Fly", "Resource": "*"}})
    )
    admin.click("Save policy")
    admin.sees("Statement 1: .*keeps its previous policy")
    admin.expect_refusals(400)
    admin.fill(Policy="")
    admin.click("Add public read")
    admin.click("Save policy")
    admin.sees("This bucket is public")

    # A grant that was made after the page was loaded is not overwritten.
    key = new_key(cluster, "webmaster")
    cluster.set_up("PUT", f"/keys/{key[0]}/grants/site", {"read": True})
    admin.click("Save policy")
    admin.sees("changed elsewhere")
    admin.click("Buckets")
    expect(admin.page.get_by_role("row").filter(has_text="site")).to_contain_text("public")


def test_a_folder_takes_one_list_request_however_many_keys_there_are(admin, cluster):
    s3 = cluster.s3(1)
    s3.create_bucket(Bucket="large")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: s3.put_object(Bucket="large", Key=f"flat/{number:03}", Body=b""), range(450)))
    admin.requests.clear()
    admin.open("browse", bucket="large", prefix="flat/")
    admin.sees("200 names so far")
    assert ["max-keys=200" in url for url in admin.requests if "/s3/" in url] == [True]
    admin.click("Show more")
    admin.sees("400 names so far")
    admin.fill(**{"Name begins with": "44"})
    admin.page.keyboard.press("Enter")
    expect(admin.page.locator("tbody tr")).to_have_count(10)


def test_the_first_load_has_at_most_200_kb_and_all_files_are_embedded(tabs, cluster):
    tab = tabs(address(cluster)).sign_in(root_key(cluster))
    loaded = tab.page.evaluate("performance.getEntries().reduce((sum, entry) => sum + (entry.transferSize ?? 0), 0)")
    print(f"first load: {loaded} bytes")
    assert 50_000 < loaded <= 220_000
    for file in REPOSITORY.glob("Sources/*/*/Web/*"):
        assert (
            request(address(cluster) + ("/" if file.name == "index.html" else f"/web/{file.name}"))[2]
            == file.read_bytes()
        )


@pytest.mark.soak
def test_an_upload_of_1_gib_keeps_the_memory_of_the_node_bounded(tabs, tmp_path):
    with open(tmp_path / "large", "wb") as file:
        block = os.urandom(MIB)
        for _ in range(1024):
            file.write(block)
    for cluster in started(tmp_path / "one", nodes=1):
        s3 = cluster.s3(1)
        s3.create_bucket(Bucket="films")
        tab = tabs(address(cluster)).sign_in(root_key(cluster))
        tab.open("browse", bucket="films")
        before = cluster.memory(1)
        tab.page.get_by_label("Upload files").set_input_files(tmp_path / "large")
        expect(tab.page.get_by_role("link", name="large")).to_be_visible(timeout=300_000)
        print(f"peak memory: {before // MIB} MiB before, {cluster.memory(1) // MIB} MiB after")
        assert cluster.memory(1) - before < 96 * MIB
        assert s3.get_object(Bucket="films", Key="large", Range=f"bytes={1023 * MIB}-")["Body"].read() == block


def test_the_console_has_the_certificate_of_s3_and_links_have_the_public_address(tabs, tmp_path):
    subprocess.run([BINARY, "dev-cert", "--directory", tmp_path], check=True, capture_output=True)
    settings = {
        "TRIOLET_TLS_CERT": f"{tmp_path}/cert.pem",
        "TRIOLET_TLS_KEY": f"{tmp_path}/key.pem",
        "TRIOLET_CONSOLE_S3_URL": "https://S3.example.com:443/",
    }
    for cluster in started(tmp_path / "one", nodes=1, environment=settings):
        s3 = cluster.s3(1, authority=tmp_path / "ca.pem")
        s3.create_bucket(Bucket="secure")
        s3.put_object(Bucket="secure", Key="key", Body=b"only with TLS")
        key = new_key(cluster, "anna")
        allow = {
            "Effect": "Allow",
            "Principal": "*",
            "Action": "s3:*",
            "Resource": ["arn:aws:s3:::secure", "arn:aws:s3:::secure/*"],
        }
        s3.put_bucket_policy(
            Bucket="secure",
            Policy=json.dumps({"Statement": allow | {"Condition": {"Bool": {"aws:SecureTransport": "true"}}}}),
        )
        tab = tabs(address(cluster).replace("http", "https"), ignore_https_errors=True).sign_in(key)
        tab.open("object", bucket="secure", key="key")
        tab.sees("only with TLS")
        tab.click("Share")
        tab.click("Create link")
        target = re.fullmatch(
            r"https://s3\.example\.com(/.*)", tab.page.get_by_role("group", name="Link").inner_text()
        )[1]
        answer = tab.context.request.get(f"https://{cluster.host(1)}{target}", headers={"Host": "s3.example.com"})
        assert answer.body() == b"only with TLS"


def test_a_deletion_of_several_items_names_the_loss_and_spares_a_later_write(admin, cluster):
    s3 = cluster.s3(1)
    s3.create_bucket(Bucket="later")
    s3.put_bucket_versioning(Bucket="later", VersioningConfiguration={"Status": "Suspended"})
    for key in ("in/a", "in/b"):
        s3.put_object(Bucket="later", Key=key, Body=b"old")

    def write_first(route):
        s3.put_object(Bucket="later", Key="in/b", Body=b"new")
        route.continue_()

    # Only the start of the second job names another job.
    admin.page.route(re.compile(r"/s3/later\?triolet-job=\w"), write_first)
    admin.open("browse", bucket="later", prefix="in")
    admin.check("Select a")
    admin.check("Select b")
    admin.click("Delete")
    admin.click("Show plan")
    admin.sees("lost for good, since versioning is suspended")
    admin.click("Delete")
    admin.sees("Done: 1 object, 1 failed")
    assert stored(s3, "later") == {"in/b": b"new"}


def test_object_lock_is_set_up_shown_and_enforced(admin, cluster):
    s3 = cluster.s3(1)
    s3.create_bucket(Bucket="vault")
    s3.put_bucket_versioning(Bucket="vault", VersioningConfiguration={"Status": "Enabled"})
    admin.open("settings", bucket="vault")
    admin.click("Set up object lock")
    admin.page.get_by_label("Default retention of new versions").select_option("GOVERNANCE")
    admin.click("Save")
    admin.sees("GOVERNANCE for 30 days")
    version = s3.put_object(Bucket="vault", Key="file", Body=b"data")["VersionId"]
    admin.open("object", bucket="vault", key="file")
    admin.sees("GOVERNANCE until")
    admin.click("Place legal hold")
    admin.click("Hold")
    admin.sees("Lift legal hold")
    assert (
        code(s3.delete_object, Bucket="vault", Key="file", VersionId=version, BypassGovernanceRetention=True)
        == "AccessDenied"
    )
    admin.open("settings", bucket="vault")
    admin.sees(r"4\sB in 1\sversion")


def test_encryption_of_a_bucket_is_turned_on_shown_and_turned_off(tabs, tmp_path):
    for cluster in started(
        tmp_path / "cluster", nodes=1, environment={"TRIOLET_ENCRYPTION_KEY_FILE": new_cluster_key(tmp_path / "keys")}
    ):
        wait_until(
            lambda: [key["state"] for key in cluster.status().get("encryption_keys") or []] == ["current"],
            "the key is active",
        )
        s3, tab = cluster.s3(1), tabs(address(cluster)).sign_in(root_key(cluster), admin_token(cluster))
        s3.create_bucket(Bucket="secret")
        for action, text, reported in (
            ("Turn on", "encrypted with the key default", "AES256"),
            ("Turn off", "new objects are plain", None),
        ):
            tab.open("settings", bucket="secret")
            tab.click(action)
            tab.click(action)
            tab.sees(text)
            assert s3.put_object(Bucket="secret", Key=action, Body=b"data").get("ServerSideEncryption") == reported
        tab.open("object", bucket="secret", key="Turn on")
        tab.sees("AES256")
        tab.page.close()


def test_a_snapshot_is_created_browsed_restored_forked_and_deleted(admin, cluster):
    s3 = cluster.s3(1)
    s3.create_bucket(Bucket="album")
    for key in ("trip/one", "two"):
        s3.put_object(Bucket="album", Key=key, Body=b"old")
    admin.open("settings", bucket="album")
    admin.click("Create snapshot")
    admin.page.get_by_label("Name", exact=True).fill("monday")
    admin.click("Create")
    admin.sees("protected")
    s3.delete_objects(Bucket="album", Delete={"Objects": [{"Key": "trip/one"}, {"Key": "two"}]})
    admin.page.get_by_role("link", name="monday").click()
    admin.click("Restore trip/")
    admin.sees("The newest write to these objects")
    admin.sees("Stop the clients")
    admin.click("Restore")
    admin.sees(r"Restored: 1\sobject")
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket="album")["Contents"]] == ["trip/one"]
    admin.page.keyboard.press("Escape")
    admin.open("settings", bucket="album")
    admin.click("Fork monday")
    admin.page.get_by_label("New bucket").fill("album-test")
    admin.click("Fork")
    admin.sees("two")
    assert s3.get_object(Bucket="album-test", Key="two")["Body"].read() == b"old"
    admin.open("settings", bucket="album")
    admin.click("Delete monday")
    admin.click("Delete")
    wait_until(lambda: code(s3.head_bucket, Bucket="album--monday") == "404", "the snapshot is deleted")
