#!/usr/bin/env bash
# On a connection that is kept alive, Garage's web port takes 40 ms for a page of 16 KiB.
#
# Software: Garage 2.2.0 (conda-forge, needs micromamba), boto3 1.45.6 (PyPI), on Linux.
# Input: one page of 16 KiB, requested 30 times over one connection on loopback.
# Expected: each request takes about a millisecond.
# Seen: the median is above 40 ms. Garage sends head and body separately without TCP_NODELAY, so the body waits for the
# client's delayed acknowledgement. If the client acknowledges at once (TCP_QUICKACK), the median is below 10 ms.
# Way around: none in its settings. cluster/bench/nodelay.c sets the option for a fair comparison.
set -euo pipefail
directory=$(mktemp -d)
cd "$directory"
trap 'kill $(jobs -p); wait; rm -rf "$directory"' EXIT
micromamba create -q -y -p "$directory/conda" -c conda-forge garage=2.2.0 >/dev/null
export GARAGE_CONFIG_FILE=$directory/garage.toml RUST_LOG=error PATH=$directory/conda/bin:$PATH
AWS_ACCESS_KEY_ID=$(printf GK%024d 1) AWS_SECRET_ACCESS_KEY=$(printf %064d 1)
export AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
cat >garage.toml <<END
metadata_dir = "$directory/meta"
data_dir = "$directory/data"
replication_factor = 1
rpc_bind_addr = "127.0.0.1:19471"
rpc_secret = "$AWS_SECRET_ACCESS_KEY"
s3_api = { s3_region = "us-east-1", api_bind_addr = "127.0.0.1:19470" }
s3_web = { root_domain = ".localhost", bind_addr = "127.0.0.1:19472" }
END
garage server &
python3 -m venv venv
venv/bin/pip -q --disable-pip-version-check install boto3==1.45.6
{
    garage layout assign -z zone -c 1G "$(garage node id -q | cut -c1-16)"
    garage layout apply --version 1
    garage key import --yes "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY"
    garage bucket create site
    garage bucket allow --write site --key "$AWS_ACCESS_KEY_ID"
    garage bucket website --allow site
} >/dev/null
venv/bin/python - <<'END'
import http.client, socket, statistics, time
import boto3

page = b"<p>A line of a page.</p>\n".ljust(32) * 512
boto3.client("s3", "us-east-1", endpoint_url="http://127.0.0.1:19470").put_object(Bucket="site", Key="a", Body=page)


def median_milliseconds(acknowledges_at_once):
    link, times = http.client.HTTPConnection("127.0.0.1", 19472), []
    for _ in range(30):
        began = time.perf_counter()
        link.request("GET", "/a", headers={"Host": "site.localhost"})
        if acknowledges_at_once:
            link.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
        assert link.getresponse().read() == page
        times.append(1000 * (time.perf_counter() - began))
    return statistics.median(times)


usual, quick = median_milliseconds(False), median_milliseconds(True)
print(f"{usual:.1f} ms, and {quick:.1f} ms with TCP_QUICKACK")
assert usual > 40 and quick < 10
END
