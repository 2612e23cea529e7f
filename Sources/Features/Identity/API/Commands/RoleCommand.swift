import AdminAPI
import AdminCore
import ArgumentParser
import CommandSupport
import S3Gateway

struct IssuerCommand: IdentityCommand {
    static let configuration = CommandConfiguration(
        commandName: "issuer",
        abstract: "Name the issuers of OpenID Connect tokens that roles may trust.",
        verbs: [Store.self, ListEntries<Self>.self, ShowEntry<Self>.self, Check.self, DeleteEntry<Self>.self]
    )
    static let kind = IdentityKind.issuers
    static let loss = "works only if no role has it"
    static let columns = ["issuer", "url"]

    static func rows(in document: IdentityDocument) -> [(entry: IdentityDocument.Issuer, cells: [String])] {
        (document.issuers ?? []).map { ($0, [$0.name, $0.url]) }
    }

    struct Store: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Create or replace an issuer, with all its options.",
            example: "issuer set corp https://login.example.com"
        )

        @Argument(help: "Its name, with which the names of its identities begin.") var name: String
        @Argument(help: "Its URL, exactly as in the claim iss.") var url: String
        @Option(help: "The address under which nodes reach it, if that is another one than its URL.") var discoveryUrl:
            String?
        @Flag(help: "Accept plain HTTP. A machine between nodes and issuer can then forge tokens.") var allowHttp =
            false
        @Option(help: "A PEM file on every node with the CA certificates to trust for this issuer.") var caFile: String?
        @Option(help: "A file on every node with a token of this issuer, as Kubernetes demands.") var bearerFile:
            String?
        @Option(help: "A file here with the console's client secret. A public client has none.") var clientSecretFile:
            String?
        @Option(help: "A scope that the console requests besides openid; repeatable.") var scope: [String] = []
        @OptionGroup var port: AdminOption

        func run() async throws {
            var issuer = IdentityDocument.Issuer(name: self.name, url: self.url)
            issuer.discoveryUrl = self.discoveryUrl
            issuer.allowHttp = self.allowHttp
            issuer.caFile = self.caFile
            issuer.tokenFile = self.bearerFile
            issuer.scopes = self.scope
            issuer.clientSecret = try self.clientSecretFile.map(ArgumentFile.secret)
            try await self.port.send(IdentityDocument(issuers: [issuer]), to: IdentityFeature.setIdentities)
            try self.port.report("stored (test it with: triolet issuer check \(self.name))", .issuers, named: self.name)
        }
    }

    struct Check: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "check",
            abstract: "Let a node fetch the keys of an issuer.",
            example: "issuer check corp"
        )

        @Argument(help: "Its name.") var name: String
        @OptionGroup var port: AdminOption

        func run() async throws {
            let report = try await self.port.call(IdentityFeature.checkIssuer, of: self.name)
            try self.port.print(report, ["issuer \(self.name): answers; public keys: \(report.keys)"])
        }
    }
}

struct RoleCommand: IdentityCommand {
    static let configuration = CommandConfiguration(
        commandName: "role",
        abstract: "Give policies to the holders of an issuer's tokens.",
        verbs: [
            Store.self, ListEntries<Self>.self, ShowEntry<Self>.self, DisableIdentity<Self>.self,
            EnableIdentity<Self>.self,
            DeleteEntry<Self>.self,
        ]
    )
    static let kind = IdentityKind.roles
    static let loss = "ends its sessions and their jobs"
    static let columns = ["role", "status", "issuer", "audience", "claims", "policies", "console"]

    static func rows(in document: IdentityDocument) -> [(entry: IdentityDocument.Role, cells: [String])] {
        (document.roles ?? []).map { role in
            let cells = [
                role.name, role.disabled == true ? "disabled" : "enabled", role.issuer, role.audience, role.claims.cell,
                (role.policies ?? []).cell, (role.console ?? .off).rawValue,
            ]
            return (role, cells)
        }
    }

    struct Store: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Create or replace a role, with all its options.",
            example: "role set staff --issuer corp --audience triolet --claim groups=staff"
        )

        @Argument(help: "Its name.") var name: String
        @Option(help: "The name of its issuer.") var issuer: String
        @Option(help: "The claim aud of its tokens; for the console the client id.") var audience: String
        @Option(help: "CLAIM=PATTERN, with * and ?. Each claim must match one of its patterns.") var claim: [String]
        @Option(help: "The name of a policy; repeatable.") var policy: [String] = []
        @Option(help: "Give a session only those of the policies that this claim names.") var policyClaim: String?
        @Option(help: "A claim that its policies may use as jwt:CLAIM; repeatable.") var passClaim: [String] = []
        @Option(help: "The longest session.") var maxSession = "12h"
        @Option(help: "The pages of the console; cluster includes the whole admin API.") var console = IdentityDocument
            .Role.Console.off
        @OptionGroup var port: AdminOption

        func run() async throws {
            var role = IdentityDocument.Role(
                name: self.name,
                issuer: self.issuer,
                audience: self.audience,
                claims: self.claim
            )
            role.policies = self.policy
            role.policyClaim = self.policyClaim
            role.passedClaims = self.passClaim
            role.sessionSeconds = try DurationText.seconds(self.maxSession, of: "--max-session")
            role.console = self.console
            try await self.port.send(IdentityDocument(roles: [role]), to: IdentityFeature.setIdentities)
            try self.port.report("stored as \(AssumedRole.arn(of: self.name))", .roles, named: self.name)
        }
    }
}

extension IdentityDocument.Role.Console: ExpressibleByArgument {}
