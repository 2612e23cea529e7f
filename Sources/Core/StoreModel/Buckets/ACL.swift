/// A permission of an ACL on a bucket or an object.
package enum Permission: UInt8, CaseIterable, Hashable, Sendable, BinaryRecord {
    case read = 1
    case write = 2
    /// Read the ACL.
    case readAccess = 3
    /// Write the ACL.
    case writeAccess = 4
    case fullControl = 5
}

/// The grantee of a permission.
///
///     1 | canonical id text, 2 (all users), or 3 (all users with a valid signature)
///
/// The group LogDelivery is encoded as a user with the group's URI as id: releases that do not know the group can read
/// its grants, and match no request with them.
package enum Grantee: Hashable, Sendable, BinaryRecord {
    /// A user, by canonical id; not ``logDeliveryID``.
    case user(String)
    case allUsers
    case authenticated
    /// The service that writes access logs in S3; no request comes from it.
    case logDelivery

    /// The URI of the group LogDelivery.
    package static let logDeliveryID = "http://acs.amazonaws.com/groups/s3/LogDelivery"

    /// Longest stored id, in bytes.
    ///
    /// Release 0.2.0 stored the spelling of the request, with up to three bytes for a character.
    private static let storedIDBytes = 3 * ACL.ownerBytes

    package init(from reader: inout ByteReader) throws(RecordError) {
        switch try reader.read(UInt8.self) {
        case 1:
            let id = try reader.readString(limit: Self.storedIDBytes)
            self = id == Self.logDeliveryID ? .logDelivery : .user(id)
        case 2: self = .allUsers
        case 3: self = .authenticated
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .user(let id):
            assert(id.utf8.count <= Self.storedIDBytes, "A canonical id is bounded.")
            assert(id != Self.logDeliveryID, "No user has the id of a group.")
            writer.write(UInt8(1))
            writer.writeString(id)
        case .allUsers: writer.write(UInt8(2))
        case .authenticated: writer.write(UInt8(3))
        case .logDelivery:
            writer.write(UInt8(1))
            writer.writeString(Self.logDeliveryID)
        }
    }
}

/// A permission for a grantee.
///
///     grantee | permission u8
package struct Grant: Hashable, Sendable, BinaryRecord {
    package let grantee: Grantee
    package let permission: Permission

    package init(_ grantee: Grantee, _ permission: Permission) {
        self.grantee = grantee
        self.permission = permission
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.grantee = try Grantee(from: &reader)
        self.permission = try Permission(from: &reader)
    }

    package func encode(into writer: inout ByteWriter) {
        self.grantee.encode(into: &writer)
        self.permission.encode(into: &writer)
    }

    package var isPublic: Bool { self.grantee == .allUsers || self.grantee == .authenticated }
}

/// Access control list (ACL) of a bucket or an object: its owner and the grants to others.
///
///     owner text | the owner is limited u8 | grants: u32 count, each
///
/// The owner has full control without a grant, unless ``isOwnerLimited``.
package struct ACL: Hashable, Sendable, BinaryRecord {
    /// Longest canonical id, in bytes.
    package static let ownerBytes = 64

    /// A canonical id; empty for the root user.
    package var owner: String
    /// The owner may read and write this list; other permissions need a grant.
    package var isOwnerLimited: Bool
    /// At most ``Limit/grants``, in the order of the request.
    package var grants: [Grant]

    package init(owner: String = "", grants: [Grant] = [], isOwnerLimited: Bool = false) {
        self.owner = owner
        self.isOwnerLimited = isOwnerLimited
        self.grants = grants
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.owner = try reader.readString(limit: Self.ownerBytes)
        self.isOwnerLimited = try reader.readBool()
        self.grants = try reader.readList(limit: Limit.grants)
    }

    package func encode(into writer: inout ByteWriter) {
        assert(self.owner.utf8.count <= Self.ownerBytes, "A canonical id is bounded.")
        assert(self.grants.count <= Limit.grants, "Grants are bounded.")
        writer.writeString(self.owner)
        writer.write(self.isOwnerLimited)
        writer.writeList(self.grants)
    }

    /// Whether the ACL has a grant to all users, or to all authenticated users.
    package var isPublic: Bool { self.grants.contains(where: \.isPublic) }

    /// This ACL without the grants that `other` lacks.
    package func narrowed(to other: ACL?) -> ACL {
        var list = self
        list.grants.removeAll { other?.grants.contains($0) != true }
        return list
    }
}
