import S3Gateway
import Testing

/// SSE-S3 in a cluster whose administrator has declared all disks encrypted.
struct DiskEncryptionTests {
    private static let header = "x-amz-server-side-encryption"

    /// Runs with `s3.encrypted_disks`.
    private static func run(
        _ body: (TestServer) async throws -> Void
    ) async throws {
        var settings = S3Settings()
        settings.hasEncryptedDisks = true
        try await TestServer.run(settings) { try await body($0) }
    }

    @Test("With encrypted disks AES256 is accepted, and reported for every object")
    func accepted() async throws {
        try await Self.run { server async throws in
            let asked = [Self.header: "AES256"] as KeyValuePairs
            let put = try await server.send("PUT", "/src/n", asked, body: [1])
            let copy = try await server.copy("src/n", "/dst/n", asked)
            let upload = try await server.send("POST", "/src/u?uploads", asked)
            let id = upload.element("UploadId") ?? ""
            let target = "/src/u?partNumber=1&uploadId=\(id)"
            let part = try await server.send("PUT", target, body: [1])
            for response in [
                put, copy, upload, part, try await server.send("GET", "/src/n"),
                try await server.send("HEAD", "/src/o"), try await server.send("PUT", "/src/p"),
            ] {
                #expect(response.status == 200, "\(response.text)")
                #expect(response.header(Self.header) == "AES256")
            }
            let etag = put.header("etag") ?? ""
            let unchanged = try await server.send("GET", "/src/n", ["If-None-Match": etag])
            #expect(unchanged.status == 304 && unchanged.header(Self.header) == nil)
            #expect(try await server.send("GET", "/src").header(Self.header) == nil)
        }
    }

    @Test("A POST form can request AES256 in a field")
    func form() async throws {
        try await Self.run { server async throws in
            let made = try await server.send("PUT", "/open", ["x-amz-acl": "public-read-write"])
            #expect(made.status == 200)
            let field = "--b\r\nContent-Disposition: form-data; name="
            let form = """
                \(field)"key"\r\n\r\nk\r\n\(field)"\(Self.header)"\r\n\r\nAES256\r\n\
                \(field)"file"\r\n\r\nhello\r\n--b--\r\n
                """
            let response = try await server.as(nil).send(
                "POST",
                "/open",
                ["Content-Type": "multipart/form-data; boundary=b"],
                body: Array(form.utf8)
            )
            #expect(response.status == 204 && response.header(Self.header) == "AES256")
        }
    }

    @Test("Other encryption is rejected, and so is the header where S3 rejects it")
    func refused() async throws {
        try await Self.run { server async throws in
            for value in ["aws:kms", "aws:kms:dsse"] {
                let response = try await server.send("PUT", "/src/n", [Self.header: value])
                #expect(response.status == 501 && response.element("Header") == Self.header)
            }
            #expect(try await server.send("HEAD", "/src/n").status == 404)
            let read = try await server.send("GET", "/src/o", [Self.header: "AES256"])
            #expect(read.status == 400 && read.code == "InvalidArgument")
        }
    }

    @Test("A copy onto itself may request AES256")
    func selfCopy() async throws {
        try await Self.run { server async throws in
            #expect(try await server.copy("src/o", "/src/o").status == 400)
            let copy = try await server.copy("src/o", "/src/o", [Self.header: "AES256"])
            #expect(copy.status == 200)
        }
    }

    /// The body of PutBucketEncryption; without an algorithm the rule is incomplete.
    private static func configuration(_ algorithm: String?, _ more: String = "") -> [UInt8] {
        let standard = algorithm.map {
            """
            <ApplyServerSideEncryptionByDefault><SSEAlgorithm>\($0)</SSEAlgorithm>\
            </ApplyServerSideEncryptionByDefault>
            """
        }
        return Array(
            """
            <ServerSideEncryptionConfiguration><Rule>\(standard ?? "")\(more)</Rule>\
            </ServerSideEncryptionConfiguration>
            """.utf8
        )
    }

    @Test("The default encryption of every bucket is AES256, and cannot be changed")
    func buckets() async throws {
        try await Self.run { server async throws in
            let shown = try await server.send("GET", "/src?encryption")
            #expect(shown.status == 200 && shown.element("SSEAlgorithm") == "AES256")
            for (body, status) in [
                (shown.body, 200), (Self.configuration("AES256"), 200), ([], 400),
                (Self.configuration(nil), 400), (Self.configuration("aws:kms"), 501),
                (Self.configuration("AES256", "<BucketKeyEnabled>true</BucketKeyEnabled>"), 501),
            ] {
                let set = try await server.send("PUT", "/src?encryption", body: body)
                #expect(set.status == status, "\(set.text)")
            }
            #expect(try await server.send("DELETE", "/src?encryption").status == 204)
            #expect(try await server.send("GET", "/src?encryption").body == shown.body)
            let missing = try await server.send("PUT", "/none?encryption", body: shown.body)
            #expect(missing.status == 404)
            let bob = server.as("AKIABOB")
            #expect(try await bob.send("PUT", "/src?encryption", body: shown.body).status == 403)
        }
    }

    @Test("A rule with two encryptions is rejected")
    func repeated() async throws {
        try await Self.run { server async throws in
            let other = "<SSEAlgorithm>aws:kms</SSEAlgorithm>"
            let name = "ApplyServerSideEncryptionByDefault"
            for body in [
                Self.configuration("AES256", "<\(name)>\(other)</\(name)>"),
                Self.configuration("AES256</SSEAlgorithm>\(other)<SSEAlgorithm>AES256"),
            ] {
                let set = try await server.send("PUT", "/src?encryption", body: body)
                #expect(set.status == 400 && set.code == "MalformedXML")
            }
        }
    }

    @Test("Without encrypted disks AES256 is rejected, and the error names the setting")
    func undeclared() async throws {
        try await TestServer.run { server async throws in
            for response in [
                try await server.send("PUT", "/src/n", [Self.header: "AES256"]),
                try await server.send("PUT", "/src?encryption"),
                try await server.send("DELETE", "/src?encryption"),
            ] {
                #expect(response.status == 501 && response.code == "NotImplemented")
                #expect(response.element("Message")?.contains("s3.encrypted_disks") == true)
            }
            #expect(try await server.send("HEAD", "/src/n").status == 404)
            #expect(try await server.send("GET", "/src/o").header(Self.header) == nil)
            let missing = try await server.send("GET", "/src?encryption")
            #expect(missing.code == "ServerSideEncryptionConfigurationNotFoundError")
        }
    }
}
