"""A proxy in front of a cluster that loses answers, as a node does that dies after a write."""

import http.client
import itertools
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class LossyProxy(ThreadingHTTPServer):
    """Sends each request to the next node, and closes the connection in place of the first answer to each write.

    `lost` has method, path, status and headers of these answers. `after_loss` is called before the client notices.
    With `overlaps` the first try gets all but its last byte, and that only when the second try arrives."""

    def __init__(self, cluster):
        super().__init__(("127.0.0.1", 0), Handler)
        self.hosts = itertools.cycle([cluster.host(node) for node in range(1, cluster.nodes + 1)])
        self.endpoint = f"http://127.0.0.1:{self.server_port}"
        self.lost = []
        self.after_loss = lambda: None
        self.overlaps = False
        # By invocation id: the function that finishes a first try, or None once it has.
        self.tries = {}

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def forward(self):
        proxy, name = self.server, self.headers.get("amz-sdk-invocation-id")
        finish = self.begin()
        if self.command in ("GET", "HEAD"):
            self.answer(*finish())
        elif name not in proxy.tries:
            self.close_connection = True
            proxy.tries[name] = finish if proxy.overlaps else None
            if not proxy.overlaps:
                self.lose(finish)
                proxy.after_loss()
        else:
            first, proxy.tries[name] = proxy.tries[name], None
            other = threading.Thread(target=lambda: first and self.lose(first))
            other.start()
            answer = finish()
            other.join()
            self.answer(*answer)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = forward

    def begin(self):
        """Sends all but the last byte; returns the function that sends it and reads the answer."""
        head = "".join(f"{name}: {value}\r\n" for name, value in self.headers.items())
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        request, method = f"{self.requestline}\r\n{head}\r\n".encode() + body, self.command
        node = http.client.HTTPConnection(next(self.server.hosts), timeout=60)
        node.send(request[:-1])

        def finish():
            try:
                node.send(request[-1:])
                answer = http.client.HTTPResponse(node.sock, method=method)
                answer.begin()
                return answer, answer.read()
            finally:
                node.close()

        return finish

    def lose(self, finish):
        answer, _ = finish()
        self.server.lost.append((self.command, self.path, answer.status, answer.headers))

    def answer(self, answer, body):
        self.send_response_only(answer.status)
        for name, value in answer.getheaders():
            if name.lower() == "transfer-encoding":
                name, value = "Content-Length", len(body)
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)
