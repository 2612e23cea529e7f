"""What keeps an import open, and how a loss is accepted: docs/reference/import.md."""

from lib.cluster import code
from lib.identities import Key, allow, deny, policy
from lib.moves import error


def test_a_bad_old_version_holds_up_the_newer_ones_until_its_loss_is_accepted(move):
    move.keep_versions()
    bad = [move.put(key, body="old")["VersionId"] for key in ("a", "b")]
    move.put("a", "b")
    move.tap.tamper = lambda answer: answer.path[-32:] in bad and setattr(answer, "status", 500)
    assert (move.run("--versions", status=1).failed_keys, move.contents()) == (2, {})
    move.new.put_object(**move.at("b"), Body="here")
    # The last run has not shown the loss of b.
    for status in 1, 0:
        assert move.finish("--accept-loss", status=status).failed_keys == 2
    assert move.contents() == {"a": "a", "b": "here"}


def test_versions_that_a_clients_write_has_left_behind_keep_the_import_open(move):
    move.keep_versions()
    move.put("first")
    move.run("--versions")
    move.put("key", "key")
    move.new.put_object(**move.at("key"), Body="here")
    assert move.run().problems == {"key": "VersionsLeftBehind"}
    move.command(move.source, "--check", status=1)
    assert move.finish(status=1).problems == {"key": "VersionsLeftBehind"}
    move.finish("--accept-loss")


def test_old_versions_and_named_keys_that_stay_behind_keep_the_import_open(move, tmp_path):
    move.keep_versions()
    move.put("a", "a", "b")
    move.run()
    assert move.finish("--accept-loss", status=1).problems == {"a": "HasOldVersions"}
    (tmp_path / "keys").write_text("mistyped\n")
    failed = move.finish("--accept-loss", "--keys", tmp_path / "keys", status=1)
    assert failed.problems == {"a": "HasOldVersions", "mistyped": "NotAtSource"}
    assert move.finish("--accept-loss").state == "done"


def test_a_list_of_keys_may_have_a_bom_crlf_and_blank_lines(move, tmp_path):
    move.put("a", "größe")
    move.run()
    (tmp_path / "keys").write_text("a\ngröße\n", encoding="cp1252")
    assert "key 2 of" in move.command("finish", move.bucket, "--keys", tmp_path / "keys", status=2)
    for encoding in "utf-16-le", "utf-16-be":
        (tmp_path / "keys").write_text("a\nb\n", encoding=encoding)
        assert "save it in UTF-8" in move.command("finish", move.bucket, "--keys", tmp_path / "keys", status=2)
    (tmp_path / "keys").write_text("a\ngröße\n\n", encoding="utf-8-sig", newline="\r\n")
    assert move.finish("--keys", tmp_path / "keys").state == "done"


def test_old_versions_that_cannot_be_listed_keep_the_import_open_until_that_is_accepted(move):
    move.keep_versions()
    move.put("a")
    move.run()
    move.tap.tamper = lambda answer: "versions" in answer.path and error(403, "AccessDenied")(answer)
    assert "refuses" in move.finish("--accept-loss", status=1).failure
    assert move.finish("--accept-loss").state == "done"


def test_more_failures_than_a_report_names_are_accepted_only_if_they_are_the_same(move):
    move.keep_versions()
    move.put(*[str(number) for number in range(110)] * 2)
    move.run()
    assert move.finish(status=1).failed_keys == 110
    first = move.old.list_object_versions(Bucket=move.bucket, Prefix="99")["Versions"][-1]
    move.old.delete_object(**move.at("99"), VersionId=first["VersionId"])
    move.put("other", "other")
    assert move.finish("--accept-loss", status=1).failed_keys == 110
    assert move.finish("--accept-loss").state == "done"


def test_an_event_hold_arrives_as_a_legal_hold_and_hidden_locks_keep_the_import_open(move):
    move.keep_versions()
    move.old.put_object_lock_configuration(Bucket=move.bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    move.put("contract")

    def like_amazon(answer):
        answer.headers["x-amz-object-lock-event-hold"] = "ON"
        if "?object-lock" in answer.path:
            rule = b"<Rule><DefaultRetention><DefaultEventHold/></DefaultRetention></Rule></ObjectLockConfiguration>"
            answer.body = answer.body.replace(b"</ObjectLockConfiguration>", rule)
        if "?retention" in answer.path:
            error(403, "AccessDenied")(answer)

    move.tap.tamper = like_amazon
    assert "event hold" in move.command(move.source, "--yes")
    assert move.new.head_object(**move.at("contract"))["ObjectLockLegalHoldStatus"] == "ON"
    assert "--accept-hidden-locks" in move.command("finish", move.bucket, "--accept-loss", status=1)
    move.finish("--accept-hidden-locks")


def test_a_policy_that_allows_more_than_that_of_the_source_keeps_the_import_open(move):
    def set_policy(s3, *statements):
        s3.put_bucket_policy(Bucket=move.bucket, Policy=policy(*(one | {"Principal": "*"} for one in statements)))

    def refusal():
        return move.command("finish", move.bucket, status=1)

    public, hidden = allow("s3:GetObject", f"{move.bucket}/*"), deny("s3:GetObject", f"{move.bucket}/secret")
    set_policy(move.old, public)
    move.run()
    set_policy(move.old, public, hidden)
    assert "a Deny that the bucket lacks" in refusal()
    move.old.delete_bucket_policy(Bucket=move.bucket)
    assert "allows all users something" in refusal()
    move.tap.tamper = lambda answer: "?policy" in answer.path and error(403, "AccessDenied")(answer)
    assert "may not read the source's policy" in refusal()
    move.finish("--accept-wider-rights")


def test_an_import_leaves_out_what_makes_a_web_site_public(move, old, new):
    old.command("website", "enable", move.bucket, "--public")
    old.command("website", "publish", move.bucket)
    move.put("draft")
    assert "public access of its web site" in move.command(move.source, "--yes")
    assert code(Key(new).s3.get_object, **move.at("draft")) == "AccessDenied"
    move.finish()
