"""The files in deploy/monitoring."""

import json
import re
import subprocess

import pytest
from botocore.exceptions import ClientError
from lib.cluster import REPOSITORY, content, wait_until

FOLDER = REPOSITORY / "deploy/monitoring"
# `cluster/test clients` puts it there.
PROMTOOL = REPOSITORY / ".build-clients/promtool"
# Series that a healthy node without TLS does not have in its first minutes.
CONDITIONAL = {
    "triolet_dead_letters",
    "triolet_dead_letters_used_ratio",
    "triolet_event_lag_seconds",
    "triolet_disk_full_in_seconds",
    "triolet_import_failed",
    "triolet_import_open",
    "triolet_replication_failed_keys",
    "triolet_replication_lag_seconds",
    "triolet_replication_point_age_seconds",
    "triolet_replication_point_interval_seconds",
    "triolet_replication_points_differed",
    "triolet_replication_stalled",
    "triolet_task_blocked",
    "triolet_task_progress_ratio",
    "triolet_tls_certificate_expiry_seconds",
}


def promtool(*arguments):
    done = subprocess.run([PROMTOOL, *arguments], cwd=FOLDER, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


def expressions():
    panels = json.loads((FOLDER / "dashboard.json").read_text())["panels"]
    return [target["expr"] for panel in panels for target in panel["targets"]]


def test_each_alert_fires_in_a_test_and_is_explained():
    promtool("check", "rules", "alerts.yml")
    promtool("test", "rules", "alerts.test.yml")
    alerts = re.findall(r"alert: Triolet(\w+)", (FOLDER / "alerts.yml").read_text())
    assert alerts == re.findall(
        r"- alertname: Triolet(\w+)\n.*\n +exp_alerts", (FOLDER / "alerts.test.yml").read_text()
    )
    assert alerts == re.findall(r"^\| `(\w+)`", (REPOSITORY / "docs/operate/alerts.md").read_text(), re.MULTILINE)


def test_the_queries_of_the_dashboard_are_valid(tmp_path):
    rules = [{"record": f"panel_{n}", "expr": e.replace("$__rate_interval", "5m")} for n, e in enumerate(expressions())]
    (tmp_path / "rules.yml").write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
    promtool("check", "rules", tmp_path / "rules.yml")


def test_every_metric_in_rules_and_dashboard_exists(fresh_cluster):
    cluster, s3 = fresh_cluster, fresh_cluster.s3(1)
    s3.create_bucket(Bucket="photos")
    s3.put_object(Bucket="photos", Key="a", Body=content(1, 100_000))
    s3.copy_object(Bucket="photos", Key="b", CopySource="photos/a")
    with pytest.raises(ClientError):
        cluster.s3(1, secret_key="wrong").list_buckets()
    cluster.command("quota", "set", "--bucket", "photos", "--objects", "5")
    named = set(re.findall(r"triolet_\w+", (FOLDER / "alerts.yml").read_text() + " ".join(expressions())))
    documented = (REPOSITORY / "docs/reference/metrics.md").read_text()
    assert all(f"`{name.removeprefix('triolet_')}`" in documented for name in CONDITIONAL)
    wait_until(lambda: cluster.node_total(1, "triolet_quota_used_ratio") == 0.4, "the quota is measured")
    assert named - CONDITIONAL - {name for name, _, _ in cluster.metrics([1])} == set()
