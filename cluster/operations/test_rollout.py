"""What a rolling restart needs of a node: readiness, draining, may-stop, automatic membership and a memory limit."""

import http.client
import json
import os
import shutil
import signal
import socket
import urllib.error
from concurrent.futures import ThreadPoolExecutor

import urllib3
from lib.cluster import content, started, wait_until
from lib.relay import BEHIND_RELAY, Recording, listening

MIB = 1 << 20


def check(cluster, node, name):
    try:
        return cluster.admin(node, f"/health/{name}")
    except urllib.error.HTTPError as error:
        return error.read().decode()


def members(cluster):
    return {
        node["layout"]["name"]: node["layout"]["id"]
        for node in cluster.status()["nodes"]
        if node["layout"]["state"] == "member"
    }


def test_a_node_that_returns_under_another_ip_address_is_ready_only_once_the_others_reach_it(fresh_cluster):
    cluster, port = fresh_cluster, fresh_cluster.peer_port(3)
    cluster.kill(3)
    # Kubernetes sets the last two for a Service named triolet.
    cluster.environment = {
        "TRIOLET_PEER_LISTEN": f"{BEHIND_RELAY}:{port}",
        "TRIOLET_PEER_ADVERTISE": f"127.0.0.1:{port}",
        "TRIOLET_SERVICE_HOST": "10.96.0.9",
        "TRIOLET_PORT_7330_TCP_ADDR": "10.96.0.9",
    }
    cluster.serve(3)
    wait_until(lambda: "both directions with n1, n2" in (cluster.readiness(3) or ""), "the node does not wait")
    with listening(port, Recording()):
        wait_until(lambda: cluster.readiness(3) == "ready", "the node is not ready")


def test_a_draining_node_is_not_ready_serves_and_closes_each_connection(tmp_path):
    for cluster in started(tmp_path, nodes=1, environment={"TRIOLET_S3_DRAIN_DELAY": "10m"}):
        s3 = cluster.s3(1, attempts=1)
        s3.create_bucket(Bucket="late")
        connection = http.client.HTTPConnection(cluster.host(1))

        def probe():
            connection.request("GET", "/triolet/health/live")
            answer = connection.getresponse()
            answer.read()
            return answer.status, answer.getheader("Connection")

        assert probe() == (200, None)
        os.kill(cluster.pid(1), signal.SIGTERM)
        wait_until(lambda: cluster.readiness(1) == "not ready: stopping\n" and probe() == (200, "close"), "no draining")
        s3.put_object(Bucket="late", Key="key", Body=b"x")
        cluster.kill(1)


def test_nodes_that_ask_to_stop_take_turns_and_wait_for_one_that_is_down(fresh_cluster, checks_limits):
    cluster = fresh_cluster
    assert cluster.command("may-stop").stdout == "may stop\n"
    cluster.kill(3)
    refusal = cluster.command("may-stop", check=False)
    assert (
        refusal.returncode == 3
        and "partitions would lose their quorum (down, not ready or stopping: n3)" in refusal.stdout
    )
    cluster.restart(3)
    cluster.wait_until_healthy()

    def allowed(*options):
        with ThreadPoolExecutor(3) as pool:
            return [
                done.returncode
                for done in pool.map(
                    lambda node: cluster.command("may-stop", "--wait", *options, node=node, check=False), (1, 2, 3)
                )
            ].count(0)

    assert allowed("--timeout", "8" if checks_limits else "20") == 1
    assert allowed("--timeout", "30", "--or-all") == 3


def test_minios_check_for_maintenance_refuses_while_another_node_is_down(fresh_cluster):
    def status(query):
        return urllib3.request("GET", f"{fresh_cluster.endpoint(1)}/minio/health/cluster{query}").status

    wait_until(lambda: status("?maintenance=true") == 200, "the node may not stop")
    fresh_cluster.kill(3)
    wait_until(lambda: status("?maintenance=true") == 412, "the node may stop")
    assert status("") == 200


def test_a_node_without_a_quorum_keeps_serving_only_if_no_other_node_has_one(tmp_path):
    for cluster in started(tmp_path, nodes=4):
        # Two replicas of the partition that readiness reads.
        layout = json.loads(cluster.admin(1, "/v1/layout"))
        lost = [int(layout["nodes"][index]["name"][1:]) for index in layout["system"][:2]]
        node, last = {1, 2, 3, 4} - set(lost)
        for number in lost:
            cluster.kill(number)
        assert (check(cluster, node, "ready"), check(cluster, node, "serving")) == (
            "not ready: no quorum of nodes answers\n",
            "ready\n",
        )
        cluster.kill(last)
        assert check(cluster, node, "serving") == "not ready: no quorum of nodes answers\n"


def test_with_automatic_membership_new_and_emptied_nodes_join_and_a_removed_one_only_once_it_is_forgotten(tmp_path):
    for cluster in started(tmp_path, environment={"TRIOLET_MEMBERSHIP_AUTOMATIC": "true"}):
        s3 = cluster.s3(1)
        s3.create_bucket(Bucket="kept")
        s3.put_object(Bucket="kept", Key="key", Body=content(1, 5 * MIB))
        old = members(cluster)["n3"]
        cluster.kill(3)
        shutil.rmtree(cluster.data(3))
        cluster.serve(3)
        cluster.configure(4)
        cluster.serve(4)
        wait_until(
            lambda: len(members(cluster)) == 4 and members(cluster).get("n3") != old and not cluster.status()["tasks"],
            "no changes",
            120,
        )
        cluster.command("layout", "remove", "n4", "--yes")
        cluster.kill(4)
        cluster.serve(4)
        wait_until(lambda: "removed from the cluster" in (cluster.readiness(4) or ""), "the node does not start")
        cluster.command("layout", "forget", "n4")
        wait_until(lambda: cluster.readiness(4) == "ready", "the node does not join again", 120)
        assert cluster.s3(4).get_object(Bucket="kept", Key="key")["Body"].read() == content(1, 5 * MIB)


def test_within_a_memory_limit_stalled_downloads_and_uploads_get_503(tmp_path, checks_limits):
    for cluster in started(tmp_path, environment={"TRIOLET_NODE_MEMORY": "256MiB"}):
        # `triolet cluster` passes no settings of the section `node` on.
        for node in (1, 2, 3):
            cluster.kill(node)
            cluster.serve(node)
        wait_until(lambda: all(cluster.readiness(node) == "ready" for node in (1, 2, 3)), "the nodes do not start")
        s3, data = cluster.s3(1, attempts=10, signature_version="s3v4"), content(1, 24 * MIB)
        s3.create_bucket(Bucket="large")
        with ThreadPoolExecutor(24) as pool:
            list(
                pool.map(
                    lambda pair: pair[1].put_object(Bucket="large", Key=str(pair[0]), Body=data),
                    enumerate([cluster.s3(node, attempts=10) for node in (1, 2, 3)] * 8),
                )
            )
        target = s3.generate_presigned_url("get_object", {"Bucket": "large", "Key": "0"}).removeprefix(
            cluster.endpoint(1)
        )
        stalled, statuses = [], set()
        for _ in range(200):
            stalled.append(socket.create_connection(("127.0.0.1", cluster.base_port)))
            stalled[-1].sendall(f"GET {target} HTTP/1.1\r\nHost: {cluster.host(1)}\r\n\r\n".encode())
            statuses.add(stalled[-1].recv(12)[9:])
        print(f"peak memory: {cluster.memory(1) // MIB} MiB")
        assert statuses == {b"200", b"503"}
        if checks_limits:
            assert cluster.memory(1) < 256 * MIB
        for connection in stalled:
            connection.close()
