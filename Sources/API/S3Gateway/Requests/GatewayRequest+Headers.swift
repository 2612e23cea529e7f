import HTTPServer
import NIOHTTP1
import Runtime
import S3Protocol
import StoreModel

extension GatewayRequest {
    /// The effective headers of a request.
    ///
    /// Includes those in the query of a presigned request, for access control as for everything else.
    static func headers(_ headers: [HeaderField], target: RequestTarget, from sender: Principal) -> [HeaderField] {
        guard case .user(let verified, _) = sender, verified.isPresigned else { return headers.effective }
        return QueryHeaders.merged(headers, with: target).effective
    }
}

extension [HeaderField] {
    /// The headers of a request as the decoder returns them.
    init(_ headers: HTTPHeaders) {
        self.init()
        self.reserveCapacity(headers.capacity)
        for (name, value) in headers {
            // Moves the usual value instead of copying it.
            self.append(HeaderField(name, value.hasEndSpace ? value.withoutEndSpace : value))
        }
    }

    /// The headers without empty ones that count as absent.
    ///
    /// They are removed before access control: a policy that requires a header must not find one that the operation
    /// ignores. An empty condition, checksum or storage class stays, and is rejected: the client may rely on it.
    var effective: [HeaderField] {
        self.contains(where: \.isEmptyDefault) ? self.filter { !$0.isEmptyDefault } : self
    }
}

extension HeaderField {
    fileprivate var isEmptyDefault: Bool {
        guard self.value.isEmpty else { return false }
        return switch self.name {
        case "x-amz-acl", "x-amz-tagging", EncryptionHeaders.algorithm: true
        default: self.name.hasPrefix("x-amz-grant-")
        }
    }
}

extension GatewayRequest {
    /// What the events of this request say of it.
    var eventSender: EventSender {
        let principal =
            if case .user(let verified, _) = self.sender { verified.accessKey } else {
                Principal.anonymousID
            }
        return EventSender(
            principal: principal,
            address: self.exchange.client.host,
            request: RequestContext.current?.id ?? 0,
            isForm: self.isForm
        )
    }
}
