import S3Protocol

/// The origin of a request's ids, which decides whether an equal id proves a retry.
///
/// A retry that is not recognized is executed again, as in S3. A new write that is mistaken for a retry is lost. So in
/// doubt an id does not count. Source: docs/reference/retries.md, "Clients".
enum RequestIDSource: Hashable, Sendable {
    /// The program has set the id: the request lacks the header with which SDKs count their tries.
    case program
    /// An SDK whose ids are unique, also after a fork. `isFirstTry` is what the request says.
    case uniqueSDK(isFirstTry: Bool)
    /// An SDK whose forked processes draw equal ids and equal client tokens.
    case collidingSDK
    case unknownSDK

    /// Beginnings of the products in `User-Agent`, in lower case.
    private static let colliding = ["aws-sdk-cpp/", "aws-sdk-rust/"]
    private static let unique = [
        "botocore/", "aws-cli/", "aws-sdk-go-v2/", "aws-sdk-java/", "aws-sdk-js/", "aws-sdk-dotnet-",
    ]

    init(_ headers: [HeaderField]) {
        // In a browser the SDK for JavaScript cannot set `User-Agent`.
        let agents = [headers.first("user-agent"), headers.first("x-amz-user-agent")]
        let products = agents.compactMap { $0?.utf8 }.flatMap {
            $0.split { $0 == UInt8(ascii: " ") || $0 == UInt8(ascii: ",") }
        }
        func isNamed(_ names: [String]) -> Bool {
            products.contains { product in
                // Bit 5 makes a letter lower case; the other characters of the names have it.
                names.contains { product.starts(with: $0.utf8) { $0 | 0x20 == $1 } }
            }
        }
        if isNamed(Self.colliding) {
            self = .collidingSDK
        } else if let tries = headers.first("amz-sdk-request") {
            self = isNamed(Self.unique) ? .uniqueSDK(isFirstTry: !Self.isRetry(tries)) : .unknownSDK
        } else {
            self = .program
        }
    }

    /// Whether a value such as `ttl=20261226T120000Z; attempt=2; max=5` counts a later try.
    private static func isRetry(_ tries: String) -> Bool {
        let name = "attempt=".utf8
        return tries.utf8.split { $0 == UInt8(ascii: ";") || $0 == UInt8(ascii: " ") }.contains {
            $0.starts(with: name) && Substring($0.dropFirst(name.count)).countsRetry
        }
    }
}

extension Substring {
    fileprivate var countsRetry: Bool { Int(self).map { $0 > 1 } ?? false }
}
