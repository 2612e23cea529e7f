package import AdminCore
package import ArgumentParser
import Coordinator
package import S3Gateway
package import StoreModel

/// The admin endpoints of users, groups, policies, issuers and roles, and the APIs STS and `mc admin` on the S3 port.
///
/// The gateway itself verifies session tokens and evaluates policies. Source: docs/protocol/identities.md.
package struct IdentityFeature: FeatureAPI {
    package static var commands: [any ParsableCommand.Type] {
        [UserCommand.self, GroupCommand.self, PolicyCommand.self, IssuerCommand.self, RoleCommand.self]
    }

    let tokens: SecurityTokenService
    let access: NodeAccess
    /// The S3 operations whose actions `triolet policy explain` accepts.
    let explained: OperationTable
    /// Whether the node answers `mc admin`; this is the setting `s3.minio_admin`.
    let answersMinIOAdmin: Bool
    /// Reads the cluster's webhooks by their names, with which `mc admin config set` is compared.
    let webhooks: @Sendable () async throws -> [String: WebhookRecord]

    package init(
        tokens: SecurityTokenService,
        access: NodeAccess,
        explained: OperationTable,
        answersMinIOAdmin: Bool,
        webhooks: @escaping @Sendable () async throws -> [String: WebhookRecord]
    ) {
        self.webhooks = webhooks
        self.tokens = tokens
        self.access = access
        self.explained = explained
        self.answersMinIOAdmin = answersMinIOAdmin
    }

    var store: Coordinator { self.access.store }

    package var operations: [S3Operation] {
        [self.tokens.operation, .minIOAdmin(answeredBy: self.answersMinIOAdmin ? MinIOAdapter(self) : nil)]
    }
}
