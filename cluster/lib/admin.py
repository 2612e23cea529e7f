"""The admin ports of a test cluster: API, probes and metrics."""

import json
import re
import urllib.error
import urllib.request

SAMPLE = re.compile(r"^(\w+)(?:\{(.*)\})? (\S+)$")
LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')


class AdminPort:
    """A base of `Cluster`, which provides `directory`, `base_port` and `nodes`."""

    def admin_token(self):
        """Empty for a cluster that an older release has made."""
        file = self.directory / "admin_token"
        return file.read_text().strip() if file.exists() else ""

    def admin_headers(self):
        return {"Authorization": f"Bearer {self.admin_token()}", "Content-Type": "application/json"}

    def admin(self, node, path):
        """Reads from the admin port; probes and metrics need no token."""
        address = f"http://127.0.0.1:{self.base_port + 10 * (node - 1) + 1}{path}"
        request = urllib.request.Request(address, headers=self.admin_headers() if path.startswith("/v1/") else {})
        with urllib.request.urlopen(request, timeout=60) as answer:
            return answer.read().decode()

    def set_up(self, method, path, body):
        """Changes something by the admin API, and returns the decoded answer. A command costs far more."""
        status, answer, _ = call(self, method, path, body)
        assert status < 300, answer
        return answer

    def readiness(self, node):
        """ "ready", why a node is not, or None if it does not answer."""
        try:
            self.admin(node, "/health/ready")
            return "ready"
        except urllib.error.HTTPError as error:
            return error.read().decode()
        except OSError:
            return None

    def metrics(self, nodes=None, prefix=""):
        """A list of (name, labels, value) of all nodes, or of some; only of the names that begin with `prefix`."""
        samples = []
        for node in nodes or range(1, self.nodes + 1):
            for line in self.admin(node, "/metrics").splitlines():
                if match := line.startswith(prefix) and SAMPLE.match(line):
                    labels = dict(LABEL.findall(match[2] or ""))
                    samples.append((match[1], labels, float(match[3])))
        return samples

    def total(self, name, /, nodes=None, **labels):
        """The sum over all nodes, or some, of all series with these labels."""
        samples = self.metrics(nodes, prefix=name)
        return sum(value for found, those, value in samples if found == name and labels.items() <= those.items())

    def node_total(self, node, name, /, **labels):
        return self.total(name, [node], **labels)


def call(cluster, method, path, body=None):
    """Calls the admin API of the first node; returns the status, the decoded body and the headers."""
    request = urllib.request.Request(
        f"http://127.0.0.1:{cluster.base_port + 1}/v1{path}",
        method=method,
        data=None if body is None else json.dumps(body).encode(),
        headers=cluster.admin_headers(),
    )
    try:
        response = urllib.request.urlopen(request, timeout=30)
    except urllib.error.HTTPError as error:
        response = error
    return response.status, json.loads(response.read() or "null"), response.headers
