import ObjectStore
import S3Gateway
import S3Protocol
import StoreModel
import TestSupport
import Testing

/// HTTP over a socket, with the habits of real clients.
@Suite(.sockets)
struct ConnectionTests {
    @Test("Expect: 100-continue gets 100 Continue, and then the final response")
    func continues() async throws {
        try await TestServer.run { server in
            let body = TestServer.hello
            let head = try server.head(
                "PUT",
                "/src/expected",
                payload: PayloadHash(of: body),
                length: body.count,
                unsigned: ["Expect": "100-continue"]
            )
            try await RawConnection.with(port: server.port) { connection in
                try await connection.send(head)
                #expect(try await connection.response().status == 100)
                try await connection.send(body)
                #expect(try await connection.response().status == 200)
            }
        }
    }

    @Test("Expect: 100-continue with an empty body gets 100 Continue, too")
    func continuesWithoutBody() async throws {
        try await TestServer.run { server in
            let head = try server.head(
                "PUT",
                "/src/empty",
                payload: .empty,
                length: 0,
                unsigned: ["Expect": "100-continue"]
            )
            try await RawConnection.with(port: server.port) { connection in
                for _ in 0..<2 {
                    try await connection.send(head)
                    #expect(try await connection.response().status == 100)
                    #expect(try await connection.response().status == 200)
                }
            }
        }
    }

    @Test("A rejected request gets its error instead of 100 Continue, and the connection closes")
    func refusedBeforeBody() async throws {
        try await TestServer.run { server in
            let head = try server.head(
                "PUT",
                "/missing/k",
                payload: .unsigned,
                length: 1 << 30,
                unsigned: ["Expect": "100-continue"]
            )
            try await RawConnection.with(port: server.port) { connection in
                try await connection.send(head)
                let response = try await connection.response()
                #expect(response.status == 404 && response.code == "NoSuchBucket")
                #expect(response.header("connection") == "close")
                #expect(await connection.isClosed())
            }
        }
    }

    @Test("Pipelined requests are answered in order")
    func pipelining() async throws {
        try await TestServer.run { server in
            let one = try server.head("GET", "/src/o")
            let two = try server.head("HEAD", "/src/o")
            let three = try server.head("GET", "/src/none")
            let put = try server.head("PUT", "/src/p", payload: PayloadHash(of: TestServer.hello), length: 11)
            try await RawConnection.with(port: server.port) { connection in
                try await connection.send(one + two + three + put + "hello world" + one)
                #expect(try await connection.response().body == TestServer.hello)
                let head = try await connection.response(toHead: true)
                #expect(head.header("content-length") == "11")
                #expect(try await connection.response().code == "NoSuchKey")
                #expect(try await connection.response().status == 200)
                #expect(try await connection.response().body == TestServer.hello)
            }
        }
    }

    @Test("An error response to HEAD has no body, and the connection stays open")
    func headError() async throws {
        try await TestServer.run { server in
            let bytes = try server.head("HEAD", "/src/none") + server.head("GET", "/src/o")
            try await RawConnection.with(port: server.port) { connection in
                try await connection.send(bytes)
                #expect(try await connection.response(toHead: true).status == 404)
                #expect(try await connection.response().body == TestServer.hello)
            }
        }
    }

    @Test(
        "Malformed requests get an error, and the connection closes",
        arguments: [
            "rubbish\r\n\r\n", "GET / HTTP/1.1\r\nHost : x\r\n\r\n", "GET /\u{0} HTTP/1.1\r\n\r\n",
            "PUT /src/a HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n",
            "PUT /src/a HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nTransfer-Encoding: " + "chunked\r\n\r\n",
            "PUT /src/a HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: x\r\n\r\n",
            "GET / HTTP/1.1\r\nHost: a\r\nX-A: b\r\n folded\r\n\r\n", "GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n",
            "GET / HTTP/1.1\r\n\r\n",
        ]
    )
    func malformed(bytes: String) async throws {
        try await TestServer.run { server in
            let response = try await server.exchange(Array(bytes.utf8))
            #expect(response.status == 400)
            #expect(response.code == "BadRequest")
            #expect(response.header("x-amz-request-id")?.count == 16)
        }
    }

    @Test("After a body with two lengths no further request is read")
    func smuggling() async throws {
        try await TestServer.run { server in
            let hidden = try server.head("DELETE", "/src/o")
            let bytes =
                "PUT /src/a HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n"
                + "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n\(hidden)"
            try await RawConnection.with(port: server.port) { connection in
                try await connection.send(bytes)
                #expect(try await connection.response().status == 400)
                #expect(await connection.isClosed())
            }
            #expect(try await server.send("GET", "/src/o").status == 200)
        }
    }

    @Test("Requests beyond the limit get 503 SlowDown")
    func tooManyRequests() async throws {
        try await TestServer.runFull { server in
            let refused = try await server.send("GET", "/src/o")
            #expect(refused.status == 503 && refused.code == "SlowDown")
            #expect(refused.header("retry-after") == "1")
            #expect(refused.header("x-amz-retry-after") == "1000")
        }
    }

    @Test("A head that is too large is rejected")
    func largeHead() async throws {
        try await TestServer.run { server in
            let bytes = "GET / HTTP/1.1\r\nHost: a\r\nX-A: " + String(repeating: "a", count: 70_000)
            let response = try await server.exchange(Array(bytes.utf8))
            #expect(response.status == 400)
            #expect(response.code == "RequestHeaderSectionTooLarge")
        }
    }

    @Test("Spaces before a header value count towards the size of the head")
    func spaces() async throws {
        try await TestServer.run { server in
            let bytes = "GET / HTTP/1.1\r\nHost: a\r\nX-A:" + String(repeating: " ", count: 200_000)
            let response = try await server.exchange(Array(bytes.utf8))
            #expect(response.status == 400)
            #expect(response.code == "RequestHeaderSectionTooLarge")
        }
    }

    @Test("Malformed input after a copy request does not cancel the copy")
    func rubbishBehindCopy() async throws {
        try await TestServer.run { server in
            let copy = try server.head("PUT", "/dst/c", ["x-amz-copy-source": "src/o"])
            for count in 1...2 {
                await server.store.inject(MemoryStore.Faults(copyDelay: .untilReleased))
                let response = try await RawConnection.with(port: server.port) { connection in
                    // Together with the request, and then while the copy is in progress.
                    try await connection.send(count == 1 ? copy + "rubbish" : copy)
                    try await server.store.waitForCopies(count)
                    try await connection.send("rubbish")
                    try await server.waitForEventLoops()
                    await server.store.releaseCopies()
                    return try await connection.response()
                }
                #expect(response.status == 200 && response.header("connection") == "close")
            }
            #expect(await server.store.cancelledCopies == 0)
        }
    }

    @Test("An overloaded server tells the client when to retry")
    func overload() async throws {
        let response = try await TestServer.run { server in
            try await server.store.createBucket(try #require(BucketName("busy")))
            await server.store.inject(MemoryStore.Faults(listFailure: .busy))
            return try await server.send("GET", "/busy")
        }
        #expect(response.status == 503 && response.code == "SlowDown")
        #expect(response.header("retry-after") == "1")
    }

    @Test("Each response has a request id, in its headers and in the error")
    func names() async throws {
        try await TestServer.run { server in
            let good = try await server.send("GET", "/src/o")
            let bad = try await server.send("GET", "/src/none?versionId=null")
            #expect(good.header("x-amz-id-2")?.isEmpty == false)
            #expect(good.header("server") == "Triolet")
            #expect(good.header("date") == server.now.httpDate)
            #expect(bad.element("RequestId") == bad.header("x-amz-request-id"))
            #expect(bad.element("HostId") == bad.header("x-amz-id-2"))
            #expect(bad.text.hasPrefix("<?xml") && bad.text.contains("<Error><Code>NoSuchVersion"))
            #expect(bad.element("Key") == "none")
        }
    }

    @Test("A read failure after the response began resets the connection")
    func readFails() async throws {
        try await TestServer.run { server in
            let large = [UInt8](repeating: 7, count: 300_000)
            #expect(try await server.send("PUT", "/src/large", body: large).status == 200)
            #expect(try await server.send("GET", "/src/large").body == large)
            await server.store.inject(.init(readFailsAfter: 100_000))
            await #expect(throws: (any Error).self) { try await server.send("GET", "/src/large") }
            await server.store.inject(.init(readFailsAfter: 0))
            let response = try await server.send("GET", "/src/large")
            #expect(response.status == 500 && response.code == "InternalError")
        }
    }

    @Test("An object overwritten while it is read is opened again, and never reported missing")
    func overwrittenMeanwhile() async throws {
        try await TestServer.run { server in
            #expect(try await server.send("PUT", "/src/a", body: [1, 2, 3]).status == 200)
            await server.store.inject(.init(overwritten: 2))
            let before = await server.store.opens
            let response = try await server.send("GET", "/src/a")
            #expect(response.status == 200 && response.body == [1, 2, 3])
            #expect(await server.store.opens - before == 3)
            // A limited number of times.
            await server.store.inject(.init(overwritten: 9))
            let late = try await server.send("GET", "/src/a")
            #expect(late.status == 503 && late.code == "ServiceUnavailable")
            #expect(await server.store.opens - before == 6)
        }
    }
}
