#!/usr/bin/env bash
# `mc admin user disable` sends its empty body in chunks, although commands with a body state its length.
#
# Software: mc RELEASE.2025-08-13 (conda-forge, needs micromamba), against a few lines of Python's http.server.
# Input: `mc admin user add` and `mc admin user disable`, which are both a PUT.
# Expected: Content-Length in both. S3 answers a PUT without it with 411, and so do servers and proxies that follow S3.
# Seen: "add-user length" and "set-user-status chunked". Behind such a server users can be added, but not disabled.
# Way around: accept chunks below /minio/admin/.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
micromamba create -q -y -p "$directory/conda" -c conda-forge minio-client=2025.08.13.08.35.41 >/dev/null
python3 - <<'END'
import http.server, os, subprocess, threading

seen = []

class Handler(http.server.BaseHTTPRequestHandler):
    def do_PUT(self):
        # An empty body in chunks has five bytes.
        self.rfile.read(int(self.headers.get("Content-Length", 5)))
        seen.append(f"{self.path.split('?')[0].split('/')[-1]} {self.headers.get('Transfer-Encoding', 'length')}")
        self.send_response_only(200)
        self.end_headers()

server = http.server.HTTPServer(("127.0.0.1", 0), Handler)
threading.Thread(target=server.serve_forever, daemon=True).start()
variables = os.environ | {"MC_CONFIG_DIR": "config", "MC_HOST_s": f"http://admin:password@127.0.0.1:{server.server_port}"}
for command in "add s app app-password", "disable s app":
    subprocess.run(["conda/bin/mc", "admin", "user", *command.split()], env=variables, check=True, stdout=subprocess.DEVNULL)
print(seen)
assert seen == ["add-user length", "set-user-status chunked"]
END
