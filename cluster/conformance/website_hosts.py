"""A plugin of pytest for cluster/conformance/websites. It changes no test and no answer.

The suite expects web sites on the port of S3, so their hosts are led to their own port here. And boto 2 signs with version 4
only for the hosts of AWS, unless it is told the region and the port. New buckets get their ACLs enabled, which the
suite takes for granted."""

import os
import socket

from boto.auth import S3HmacAuthV4Handler
from boto.s3.connection import S3Connection

resolve, connect, create = socket.getaddrinfo, socket.socket.connect, S3Connection.create_bucket


def redirected(host, port):
    is_site = host.endswith("." + os.environ["WEBSITE_DOMAIN"])
    return ("127.0.0.1", int(os.environ["WEBSITE_PORT"])) if is_site else (host, port)


def create_with_acls(connection, name, *more, **named):
    bucket = create(connection, name, *more, **named)
    for setting in "ownershipControls", "publicAccessBlock":
        connection.make_request("DELETE", name, query_args=setting).read()
    return bucket


S3Connection.create_bucket = create_with_acls
socket.getaddrinfo = lambda host, port, *more, **named: resolve(*redirected(host, port), *more, **named)
socket.socket.connect = lambda link, address: connect(link, redirected(*address[:2]))
S3HmacAuthV4Handler.determine_region_name = lambda handler, host: "us-east-1"
S3HmacAuthV4Handler.host_header = lambda handler, host, request: f"{host.partition(':')[0]}:{request.port}"
