"""`triolet status`, changes of members in place, and messages for operators."""

import json
import os
import pty
import shutil
import socket
import subprocess

from lib.cluster import Cluster, content, wait_until
from lib.faults import paused


def fill(cluster, count=20):
    s3 = cluster.s3(1)
    s3.create_bucket(Bucket="photos")
    for number in range(count):
        s3.put_object(Bucket="photos", Key=f"{number}", Body=content(number, 100_000))
    return s3


def warnings(cluster):
    return {warning["text"]: warning["cure"] for warning in cluster.status()["warnings"]}


def test_status_names_what_the_cluster_withstands_and_the_cure(fresh_cluster):
    cluster = fresh_cluster
    fill(cluster).copy_object(Bucket="photos", Key="copy", CopySource="photos/0")
    for text in ("21 objects", "ok: tolerates the failure of 1 node; zone n1 or n2 or n3 may fail"):
        wait_until(lambda: text in cluster.command("status", node=2, check=False).stdout, f"status lacks: {text}")
    assert cluster.status(3)["saved_bytes"] == 100_000
    assert all(node["status"]["chunk_bytes"] > 0 for node in cluster.status()["nodes"])

    cluster.kill(3)
    degraded = cluster.command("status", check=False)
    assert degraded.returncode == 3 and "degraded: tolerates no further node failure" in degraded.stdout
    assert "triolet layout replace n3" in warnings(cluster)["n3 is down"]
    wait_until(lambda: cluster.node_total(1, "triolet_cluster_nodes_up") == 2, "the metric follows")
    assert cluster.node_total(1, "triolet_cluster_tolerated_failures") == 0
    assert cluster.readiness(1) == "ready"
    # This gauge is sampled, so it may still have its value from the start of the node.
    wait_until(lambda: cluster.node_total(1, "triolet_ready") == 1, "the metric of readiness follows")
    scrub = cluster.command("scrub", "start", check=False)
    assert scrub.returncode == 3 and "n2  scrub started" in scrub.stdout and "n3 does not respond" in scrub.stderr

    cluster.kill(2)
    assert cluster.status()["health"] == "unavailable"
    assert "triolet recover" in warnings(cluster)["257 partitions have no quorum"]
    assert "layout replace" not in warnings(cluster)["n3 is down"]


def test_commands_act_on_all_nodes_unless_one_is_named(fresh_cluster):
    cluster = fresh_cluster
    fill(cluster)

    def passes():
        lines = cluster.command("scrub", "status", "--json").stdout.splitlines()
        return {name: report["passes"] for line in lines for name, report in json.loads(line).items()}

    before = passes()
    assert "n3  scrub ended: 0 corrupt chunks" in cluster.command("scrub", "start", "--wait", "1m").stdout
    after = passes()
    assert sorted(after) == ["n1", "n2", "n3"] and all(after[name] > before[name] for name in after)
    assert "repair ended: " in cluster.command("repair", "start", "--node", "n2", "--wait", "1m").stdout
    assert "20 manifests" not in cluster.command("repair", "status", "--node", "n2").stdout
    assert cluster.command("repair", "status", "--node", "n9", check=False).returncode == 4
    assert cluster.command("job", "list", "--copies").stdout == "no copies\n"
    assert cluster.command("health", node=2).stdout == "ready\n"


def test_a_member_is_added_changed_removed_and_forgotten(fresh_cluster):
    cluster = fresh_cluster
    s3 = fill(cluster)
    assert "no node is waiting" in cluster.command("layout", "add").stdout
    cluster.add_waiting(4)
    address = f"127.0.0.1:{cluster.peer_port(4)}"
    wait_until(lambda: address in cluster.command("layout", "add").stdout, "the node introduces itself")
    plan = cluster.command("layout", "add", "n4", "--plan").stdout
    assert "192 replicas of partitions" in plan and "This change adds no fault tolerance" in plan
    assert cluster.status()["epoch"] == 1
    assert "This change adds no fault tolerance" in cluster.command("layout", "add", "n4").stderr

    # Half of the replicas of buckets and keys are then in one zone.
    assert "less safe" in cluster.command("layout", "set", "n4", "--zone", "n1", "--plan").stdout
    cluster.command("layout", "set", "n4", "--zone", "n1", "--capacity", "8TB")
    member = cluster.status()["nodes"][3]["layout"]
    assert (member["zone"], member["capacity_bytes"]) == ("n1", 8 * 10**12)
    assert warnings(cluster)["n4 has settings that differ from the layout"].endswith("triolet layout set n4 --zone n4")
    wrong = cluster.command("layout", "set", "n4", "--address", f"127.0.0.1:{cluster.peer_port(2)}", check=False)
    assert "does not respond at" in wrong.stderr
    cluster.kill(4)
    cluster.serve(4)
    wait_until(
        lambda: any(
            line.get("hint") == "if they are right, run: triolet layout set n4 --zone n4" for line in cluster.log(4)
        ),
        "hint",
    )

    assert cluster.command("layout", "forget", "n4", check=False).returncode == 4
    cluster.command("layout", "remove", "n4", "--yes")
    wait_until(lambda: "removed from the cluster" in (cluster.readiness(4) or ""), "a former member is not ready")
    assert "n4" not in cluster.command("layout", "forget", "n4").stdout.replace("waiting", "")
    assert s3.get_object(Bucket="photos", Key="7")["Body"].read() == content(7, 100_000)


def test_a_blocked_change_says_what_it_waits_for_and_has_a_progress_bar(fresh_cluster):
    cluster = fresh_cluster
    fill(cluster)
    cluster.add_waiting(4)
    terminal, other_end = pty.openpty()
    with paused(cluster, 3):
        arguments = [
            "layout",
            "add",
            f"127.0.0.1:{cluster.peer_port(4)}",
            "--wait",
            "1m",
            "--admin",
            f"127.0.0.1:{cluster.base_port + 1}",
        ]
        command = subprocess.Popen([cluster.binary, *arguments], stdout=subprocess.DEVNULL, stderr=other_end)
        shown = b""
        while b"waits for nodes that are down: n3" not in shown:
            assert command.poll() is None, shown
            shown += os.read(terminal, 4096)
        assert b"migrate-" in shown and b"] " in shown
        wait_until(lambda: cluster.node_total(1, "triolet_task_blocked") == 1, "the metric follows")
    assert command.wait(100) == 0
    assert not [task for task in cluster.status()["tasks"] if task["kind"].startswith("migrate")]


def test_errors_towards_a_replaced_node_stop(fresh_cluster):
    cluster = fresh_cluster
    cluster.kill(2)
    fill(cluster)
    shutil.rmtree(cluster.data(2))
    cluster.serve(2)
    wait_until(lambda: "not a member" in (cluster.readiness(2) or ""), "the emptied node waits")
    cluster.command("layout", "replace", "n2")
    wait_until(lambda: cluster.node_total(1, "triolet_chunk_repairs_waiting") == 0, "repairs for the old node end")
    errors = cluster.total("triolet_peer_errors_total")
    cluster.command("layout", "set", "n1", "--capacity", "1TB")
    cluster.command("layout", "show")
    cluster.command("repair", "start", "--wait", "1m")
    assert cluster.total("triolet_peer_errors_total") == errors
    assert cluster.node_total(1, "triolet_peer_connected") == 2
    assert json.loads(cluster.admin(1, "/v1/repairs"))["repair"]["given_up"] == 0, "no copy was lost"


def test_a_node_with_a_wrong_secret_says_so(fresh_cluster):
    cluster = fresh_cluster
    cluster.kill(3)
    cluster.environment = {"TRIOLET_PEER_SECRET": "another secret of enough characters"}
    cluster.serve(3)
    wait_until(lambda: "refuse this node's cluster secret" in (cluster.readiness(3) or ""), "the reason")
    assert cluster.readiness(1) == "ready"


def test_ports_of_other_programs_are_noticed_in_plain_words(tmp_path):
    cluster = Cluster(tmp_path)
    with socket.create_server(("127.0.0.1", cluster.base_port + 1)):
        refusal = cluster.cluster("up", "--base-port", str(cluster.base_port), check=False)
        assert f"another program listens on 127.0.0.1:{cluster.base_port + 1}" in refusal.stderr
        served = cluster.run(
            "serve",
            "--node-data",
            str(tmp_path / "data"),
            "--peer-listen",
            f"127.0.0.1:{cluster.base_port + 1}",
            check=False,
        )
        assert "another program listens there" in served.stderr
    assert cluster.command("status", check=False).stderr.endswith("connection refused (is the server running?)\n")
