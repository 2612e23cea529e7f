"""A plugin of pytest for cluster/conformance/websites. It changes no test and no answer.

The suite expects web sites on the port of S3, so their hosts are led to their own port here. And boto 2 signs with version 4
only for the hosts of AWS, unless it is told the region and the port."""

import os
import socket

from boto.auth import S3HmacAuthV4Handler

resolve, connect = socket.getaddrinfo, socket.socket.connect


def redirected(host, port):
    is_site = host.endswith("." + os.environ["WEBSITE_DOMAIN"])
    return ("127.0.0.1", int(os.environ["WEBSITE_PORT"])) if is_site else (host, port)


socket.getaddrinfo = lambda host, port, *more, **named: resolve(*redirected(host, port), *more, **named)
socket.socket.connect = lambda link, address: connect(link, redirected(*address[:2]))
S3HmacAuthV4Handler.determine_region_name = lambda handler, host: "us-east-1"
S3HmacAuthV4Handler.host_header = lambda handler, host, request: f"{host.partition(':')[0]}:{request.port}"
