import ObjectStore
import S3Gateway
import S3Protocol
import TestSupport
import Testing

/// Copies that take longer than clients wait.
@Suite(.sockets)
struct KeepAliveResponseTests {
    private var soon: S3Settings {
        var settings = S3Settings()
        settings.keepAliveDelay = .milliseconds(20)
        settings.keepAliveInterval = .milliseconds(10)
        return settings
    }

    @Test("Case 101: the declaration comes first, then spaces, then the result")
    func success() async throws {
        try await TestServer.run(self.soon) { server in
            await server.store.inject(.init(copyDelay: .untilKeptAlive))
            let response = try await server.copy("src/o", "/dst/c")
            #expect(response.status == 200 && response.isChunked && response.isWhole)
            #expect(response.header("x-amz-request-id")?.count == 16)
            let declaration = XMLWriter.declaration
            #expect(response.text.hasPrefix(declaration + " "))
            let rest = response.text.dropFirst(declaration.count).drop { $0 == " " }
            #expect(rest.hasPrefix("<CopyObjectResult xmlns=") && rest.hasSuffix("CopyObjectResult>"))
            #expect(try await server.send("GET", "/dst/c").body == TestServer.hello)
        }
    }

    @Test(
        "Case 102: a late failure is an Error without a namespace, and the connection is reset",
        arguments: [
            (ClusterError.Code.internalError, "InternalError"), (.busy, "SlowDown"),
            (.quorumUnavailable, "ServiceUnavailable"), (.preconditionFailed, "PreconditionFailed"),
        ]
    )
    func failure(cause: ClusterError.Code, code: String) async throws {
        try await TestServer.run(self.soon) { server in
            await server.store.inject(.init(copyDelay: .untilKeptAlive, copyFailure: cause))
            let response = try await server.copy("src/o", "/dst/c")
            #expect(response.status == 200 && response.isChunked && !response.isWhole)
            #expect(response.code == code)
            let rest = response.text.dropFirst(XMLWriter.declaration.count).drop { $0 == " " }
            #expect(rest.hasPrefix("<Error><Code>") && rest.hasSuffix("</Error>"))
            #expect(response.element("RequestId") == response.header("x-amz-request-id"))
            #expect(try await server.send("GET", "/dst/c").status == 404)
        }
    }

    @Test("Cases 105 and 109: an early failure has its own status, and no response is empty")
    func early() async throws {
        try await TestServer.run { server in
            for code in ClusterError.Code.allCases {
                await server.store.inject(.init(copyFailure: code))
                let response = try await server.copy("src/o", "/dst/c")
                #expect(response.status >= 400 && response.code != nil, "\(code)")
                #expect((response.status == 503) == (response.header("retry-after") != nil))
            }
        }
    }

    @Test("No response begins while a majority does not answer: the failure has its own status")
    func silentMajority() async throws {
        try await TestServer.run(self.soon) { server in
            let upload = try await server.create("/dst/m")
            let tag = try await server.part("/dst/m", upload, 1, "x").header("etag")
            await server.store.inject(
                .init(copyDelay: .untilKeptAlive, copyFailure: .quorumUnavailable, openFailure: .quorumUnavailable)
            )
            for response in [
                try await server.copy("src/o", "/dst/c"), try await server.complete("/dst/m", upload, [(1, tag)]),
            ] {
                #expect(response.status == 503 && response.code == "ServiceUnavailable")
                #expect(response.header("retry-after") == "1")
            }
        }
    }

    @Test("A response begins when a majority answers again")
    func majorityIsBack() async throws {
        try await TestServer.run(self.soon) { server in
            await server.store.inject(.init(copyDelay: .untilReleased, openFailure: .quorumUnavailable))
            async let copy = server.copy("src/o", "/dst/c")
            try await server.store.waitForCopies(1)
            try await server.store.waitForKeepAlive()
            await server.store.inject(.init(copyDelay: .untilKeptAlive))
            let response = try await copy
            #expect(response.status == 200 && response.isChunked && response.isWhole)
            #expect(response.text.hasSuffix("CopyObjectResult>"))
        }
    }

    /// A copy request as bytes.
    private static func copyHead(_ server: TestServer) throws -> String {
        try server.head("PUT", "/dst/c", ["x-amz-copy-source": "src/o"], length: 0)
    }

    @Test("The connection stays open after a late response")
    func keepAlive() async throws {
        try await TestServer.run(self.soon) { server in
            await server.store.inject(.init(copyDelay: .untilKeptAlive))
            let copy = try Self.copyHead(server)
            let get = try server.head("GET", "/dst/c")
            try await RawConnection.with(port: server.port) { connection in
                try await connection.send(copy + get)
                #expect(try await connection.response().isChunked)
                #expect(try await connection.response().body == TestServer.hello)
            }
        }
    }

    @Test(
        "Case 106: a copy is cancelled when its client disconnects, also during the response",
        arguments: [false, true]
    )
    func clientGone(afterBeginning: Bool) async throws {
        var settings = self.soon
        if !afterBeginning { settings.keepAliveDelay = .seconds(600) }
        try await TestServer.run(settings) { server in
            await server.store.inject(.init(copyDelay: .untilReleased))
            let copy = try Self.copyHead(server)
            try await RawConnection.with(port: server.port) { connection in
                try await connection.send(copy)
                try await server.store.waitForCopies(1)
                if afterBeginning { try await server.store.waitForKeepAlive() }
            }
            // The log line shows that the server has finished the request.
            #expect(try await eventually { server.lines.all.contains { $0["source"] != nil } })
            #expect(await server.store.cancelledCopies == 1)
            #expect(try await server.send("GET", "/dst/c").status == 404)
        }
    }

    @Test("A client that sends more input does not count as disconnected")
    func clientStays() async throws {
        try await TestServer.run(self.soon) { server in
            await server.store.inject(.init(copyDelay: .untilKeptAlive))
            let copy = try Self.copyHead(server)
            try await RawConnection.with(port: server.port) { connection in
                for _ in 0..<3 { try await connection.send(copy) }
                for _ in 0..<3 {
                    #expect(try await connection.response().text.hasSuffix("CopyObjectResult>"))
                }
            }
            #expect(await server.store.cancelledCopies == 0)
        }
    }
}
