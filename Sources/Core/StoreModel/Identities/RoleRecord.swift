/// The permissions that the holders of certain tokens of an issuer get.
package struct RoleRecord: Hashable, Sendable, BinaryRecord {
    /// The pages of the console to which the role signs in.
    package enum Console: UInt8, Hashable, Sendable, BinaryRecord, CaseIterable {
        case off = 0
        case buckets = 1
        /// All pages, and with them the admin API.
        case cluster = 2
    }

    package var trust: RoleTrust
    package var policies: [String] = []
    /// The longest session, in seconds; at most ``Limit/sessionSeconds``.
    package var sessionSecondsMax = UInt32(Limit.sessionSeconds)
    package var console = Console.off
    package var isDisabled = false
    /// Sessions are bound to this number, which grows whenever ``trust`` or ``isDisabled`` changes.
    package var epoch: UInt64 = 0

    package init(trust: RoleTrust) { self.trust = trust }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.trust = try RoleTrust(from: &reader)
        self.policies = try reader.readTexts()
        self.sessionSecondsMax = try reader.read()
        self.console = try Console(from: &reader)
        self.isDisabled = try reader.readBool()
        self.epoch = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        self.trust.encode(into: &writer)
        writer.writeTexts(self.policies)
        writer.write(self.sessionSecondsMax)
        self.console.encode(into: &writer)
        writer.write(self.isDisabled)
        writer.write(self.epoch)
    }
}

/// The tokens that a role accepts.
package struct RoleTrust: Hashable, Sendable, BinaryRecord {
    /// The name of an ``IssuerRecord``.
    package var issuer: String
    /// A value of the claim `aud`; the console also uses it as its client id.
    package var audience: String
    /// Each is `CLAIM=PATTERN`; every claim that is named has to match one of its patterns.
    package var conditions: [String]
    /// Unless it is empty, a session gets only those policies of the role that this claim names.
    package var policyClaim = ""
    /// The claims whose values a session keeps, and which its policies may use as `jwt:CLAIM`.
    package var passedClaims: [String] = []

    package init(issuer: String, audience: String, conditions: [String]) {
        self.issuer = issuer
        self.audience = audience
        self.conditions = conditions
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.issuer = try reader.readText()
        self.audience = try reader.readText()
        self.conditions = try reader.readTexts()
        self.policyClaim = try reader.readText()
        self.passedClaims = try reader.readTexts()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeString(self.issuer)
        writer.writeString(self.audience)
        writer.writeTexts(self.conditions)
        writer.writeString(self.policyClaim)
        writer.writeTexts(self.passedClaims)
    }
}

/// An issuer of OpenID Connect tokens.
package struct IssuerRecord: Hashable, Sendable, BinaryRecord, SingleSecretHolder {
    /// The exact value of the claim `iss`.
    ///
    /// It and ``discoveryURL`` have plain HTTP on another machine only if an administrator has allowed that.
    package let url: String
    /// The address under which nodes reach what the issuer publishes under ``url``; empty if that is the same.
    package var discoveryURL = ""
    /// A PEM file on every node with the CA certificates to trust; empty for those of the system.
    package var caFile = ""
    /// A file on every node with a token of this issuer, which Kubernetes demands; or empty.
    package var tokenFile = ""
    /// The scopes that the console requests besides `openid`.
    package var scopes: [String] = []
    /// The client secret of the console; a public client has none.
    package var secret = SecretText("")
    package var encryptedSecret: EncryptedSecret?

    package init(url: String) { self.url = url }

    package var secretLabel: String { self.url }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.url = try reader.readText()
        self.discoveryURL = try reader.readText()
        self.caFile = try reader.readText()
        self.tokenFile = try reader.readText()
        self.scopes = try reader.readTexts()
        self.secret = SecretText(try reader.readString(limit: Limit.accessKeyBytes))
        self.encryptedSecret = try reader.readOptional()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeString(self.url)
        writer.writeString(self.discoveryURL)
        writer.writeString(self.caFile)
        writer.writeString(self.tokenFile)
        writer.writeTexts(self.scopes)
        writer.writeString(self.secret.revealed)
        writer.writeOptional(self.encryptedSecret)
    }
}
