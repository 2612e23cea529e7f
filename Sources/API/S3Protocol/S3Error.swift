/// An S3 error: code, status, message and further elements.
///
/// The whole table: docs/reference/errors.md.
package struct S3Error: Error, Hashable, Sendable {
    package struct Element: Hashable, Sendable {
        package let name: String
        package let value: String

        package init(_ name: String, _ value: String) {
            self.name = name
            self.value = value
        }
    }

    package let code: Code
    package let message: String
    /// In the order of the response.
    package let elements: [Element]
    /// Headers that the response has because of the error.
    package var headers: [Element] = []
    /// The internal failure behind it, for the log; clients do not see it.
    package var cause: String?

    package init(_ code: Code, _ message: String? = nil, _ elements: [Element] = []) {
        self.code = code
        self.message = message ?? code.message
        self.elements = elements
    }

    package var status: Int { self.code.status }

    /// A header or a parameter has an invalid value.
    package static func invalidArgument(_ message: String, _ name: String, _ value: String) -> S3Error {
        S3Error(.invalidArgument, message, [Element("ArgumentName", name), Element("ArgumentValue", value)])
    }

    /// A feature of S3 that this server lacks.
    package static func notImplemented(_ what: String) -> S3Error {
        S3Error(.notImplemented, "\(what) is not implemented.")
    }

    /// `resource` is the type in S3's terms: `SERVICE`, `BUCKET`, `OBJECT`.
    package static func methodNotAllowed(_ method: String, _ resource: String) -> S3Error {
        S3Error(.methodNotAllowed, nil, [Element("Method", method), Element("ResourceType", resource)])
    }

    /// A body that is read completely exceeds its limit.
    package static func tooLong(bytesMax: Int) -> S3Error {
        S3Error(
            .maxMessageLengthExceeded,
            "Your request was too big (at most \(bytesMax) bytes).",
            [Element("MaxMessageLengthBytes", String(bytesMax))]
        )
    }

    /// A document exceeds a limit of its schema, for which S3 has only the code of any invalid document.
    package static func tooMany(_ things: String, atMost limit: Int, code: Code = .malformedXML) -> S3Error {
        S3Error(code, "Too many \(things) (at most \(limit)).")
    }

    /// The requested part number exceeds the number of parts.
    package static func invalidPartNumber(_ number: Int, of count: Int) -> S3Error {
        S3Error(
            .invalidPartNumber,
            nil,
            [Element("PartNumberRequested", String(number)), Element("ActualPartCount", String(count))]
        )
    }

    /// `upload` is the id as the client wrote it.
    package static func noSuchUpload(_ upload: String) -> S3Error {
        S3Error(.noSuchUpload, nil, [Element("UploadId", upload)])
    }

    package static func preconditionFailed(_ condition: String) -> S3Error {
        S3Error(.preconditionFailed, nil, [Element("Condition", condition)])
    }
}
