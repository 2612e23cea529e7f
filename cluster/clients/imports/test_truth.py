"""An import tells the truth, since the old store is erased afterwards: docs/reference/import.md."""

import json
import shutil

from lib.cluster import content, new_key, started, wait_until
from lib.disks import start_again
from lib.identities import Key
from lib.moves import CHECKSUM, MIB, add_remote, by_key, error, history


def replace_disk(cluster, disk):
    """Restarts a single node with an empty directory in the place of its only disk."""
    cluster.kill(1)
    shutil.rmtree(disk)
    disk.mkdir()
    start_again(cluster, 1)
    cluster.command("disk", "forget", str(disk), "--yes")
    cluster.command("disk", "add", str(disk))


def test_lost_content_fails_a_check_and_arrives_again_with_order_locks_and_encryption(new_move, tmp_path):
    for cluster in started(
        tmp_path / "node", nodes=1, environment={"TRIOLET_ENCRYPTION_KEY_FILE": new_key(tmp_path / "keys")}
    ):
        disk = tmp_path / "disk"
        disk.mkdir()
        cluster.kill(1)
        cluster.disks = {1: [disk]}
        start_again(cluster, 1)
        wait_until(lambda: cluster.command("disk", "add", str(disk), check=False).returncode == 0, "no disk")
        move = new_move(cluster, ObjectLockEnabledForBucket=True)
        lock = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": "2099-01-01T00:00:00Z"}
        for number in range(3):
            move.put("locked", body=content(number, 100_000), **lock)
        move.put("encrypted", "tagged", body=content(3, 100_000), ServerSideEncryption="AES256")
        move.upload("parts", {1: 5 * MIB, 2: 1}, ServerSideEncryption="AES256")
        move.run("--versions")
        move.new.put_object_tagging(**move.at("tagged"), Tagging={"TagSet": [{"Key": "k", "Value": "here"}]})
        before = history(move.new, move.bucket), move.new.list_object_versions(Bucket=move.bucket)["Versions"]

        replace_disk(cluster, disk)
        check = move.report(move.source, "--check", status=1)
        assert (check.lost_versions, check.verified_by_md5) == (6, 0)
        assert {key for key, code in check.problems.items() if code == "ContentLost"} == {key for key, _ in before[0]}
        move.status(status=3)
        assert move.finish().refetched_versions == 6
        assert (history(move.new, move.bucket), move.new.list_object_versions(Bucket=move.bucket)["Versions"]) == before
        assert move.new.get_object(**move.at("parts"), PartNumber=2)["ContentLength"] == 1
        assert cluster.command("repair", "lost", check=False).stdout == ""


def test_status_metrics_and_recover_name_a_live_move_whose_run_has_failed(new_move, single, tmp_path):
    move = new_move(single)
    move.put("a", body=content(1, MIB))
    move.begin_live()
    assert move.bucket in single.command("status").stdout
    move.tap.tamper = by_key(a=error(403, "AccessDenied"))
    move.run(status=1)
    status = single.command("status", check=False)
    assert status.returncode == 3 and f"{move.bucket} is open, and clients need that store" in status.stdout
    for arguments in [], [move.bucket], [move.bucket, "--watch"]:
        move.command("status", *arguments, status=3)
    wait_until(lambda: single.total("triolet_import_failed", bucket=move.bucket, live="true") == 1, "no metric")

    single.down()
    config = str(single.directory / "n1/triolet.yaml")
    plan = single.run("recover", "--config", config, "--from", str(single.data(1)), check=False)
    assert f"live import of {move.source} into {move.bucket} was open" in plan.stdout


def lead_to(move, cluster):
    """Lets the address of the move's remote lead to a cluster."""
    root = Key.root(cluster)
    move.tap.source = cluster.host(1)
    add_remote(move.cluster, move.tap.origin, (root.access_key, root.secret_key), name=move.remote)


def test_no_run_takes_the_target_for_its_source(move, new):
    move.put("early")
    move.run()
    renamed = move.bucket + "-renamed"
    move.command(move.source, renamed, "--yes")
    lead_to(move, new)
    for target in move.bucket, renamed:
        for arguments in [move.source, target, "--check"], [move.source, target, "--yes"], ["finish", target]:
            assert "ImportFromItself" in move.command(*arguments, status=1)
    move.command("abandon", renamed, "--yes")
    # Another bucket of the same cluster is a source like any other, if the move begins with it.
    assert "INTERNAL" in move.command(move.source, move.bucket + "-copy", "--yes")
    assert move.report("status", move.bucket + "-copy").copied_keys == 1
    assert "INTERNAL" in move.command("finish", move.bucket + "-copy")


def test_an_address_that_leads_here_is_named_although_no_bucket_has_the_name_of_the_source(move, new):
    target = move.bucket + "-renamed"
    move.command(move.source, target, "--yes")
    lead_to(move, new)
    assert "ImportFromItself" in move.command("finish", target, status=1)


def test_a_move_that_has_begun_within_the_cluster_takes_nothing_from_another_store(move, old, new):
    """A finish with --delete would delete those keys once the address leads here again."""
    move.put("far")
    target = move.bucket + "-renamed"
    move.new.create_bucket(Bucket=move.bucket)
    lead_to(move, new)
    assert "INTERNAL" in move.command(move.source, target, "--dry-run")
    move.command(move.source, target, "--yes")
    lead_to(move, old)
    for arguments in [move.source, target, "--check"], [move.source, target, "--yes"], ["finish", target]:
        assert "no longer leads to it" in move.command(*arguments, status=1)
    assert move.new.list_objects_v2(Bucket=target)["KeyCount"] == 0
    move.command("abandon", target, "--yes")


def test_live_moves_within_the_cluster_form_no_loop(move, new):
    target = move.bucket + "-other"
    move.new.create_bucket(Bucket=move.bucket)
    lead_to(move, new)
    move.command(move.source, target, "--live", "--yes")
    back = f"{move.remote}/{target}", move.bucket, "--live", "--yes"
    assert "in a live import itself" in move.command(*back, status=1)
    move.command("finish", target)


def test_a_run_waits_for_the_tier_of_its_source(move):
    move.put("cold", "warm")
    move.tap.tamper = by_key(cold=error(400, "XMinioBackendDown"))
    move.run("--no-wait")
    wait_until(lambda: move.status().state == "waiting", "the run does not wait")
    move.tap.tamper = lambda answer: None
    assert move.status("--watch").failed_keys == 0 and move.contents() == {"cold": "cold", "warm": "warm"}


def test_a_rule_keeps_its_expiration_without_its_transition(move):
    transition = "<Transition><Days>30</Days><StorageClass>COLD</StorageClass></Transition>"
    rules = [("both", transition + "<Expiration><Days>400</Days></Expiration>"), ("tier", transition)]
    text = "".join(f"<Rule><ID>{name}</ID><Status>Enabled</Status><Filter/>{body}</Rule>" for name, body in rules)

    def tamper(answer):
        if "lifecycle" in answer.path:
            vars(answer).update(status=200, body=f"<LifecycleConfiguration>{text}</LifecycleConfiguration>".encode())

    move.tap.tamper = tamper
    losses = json.loads(move.command(move.source, "--dry-run", "--json"))["losses"]
    assert len([loss for loss in losses if "Transition" in loss]) == 2
    move.run()
    (rule,) = move.new.get_bucket_lifecycle_configuration(Bucket=move.bucket)["Rules"]
    assert (rule["ID"], rule["Expiration"]) == ("both", {"Days": 400})


def test_a_finish_needs_a_flag_for_objects_that_may_be_damaged(move):
    def chosen(answer, _):
        del answer.headers[CHECKSUM]
        answer.headers["etag"] = f'"{"0" * 32}"'

    move.put("chosen")
    move.tap.tamper = by_key(chosen=chosen)
    move.run()
    assert "--accept-opaque-etags" in move.command("finish", move.bucket, status=1)
    move.new.put_object_tagging(**move.at("chosen"), Tagging={"TagSet": [{"Key": "k", "Value": "here"}]})
    assert "--accept-opaque-etags" in move.command("finish", move.bucket, status=1)
    assert move.finish("--accept-opaque-etags").problems == {"chosen": "OpaqueETag"}
