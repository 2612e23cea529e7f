import HTTPServer
import NIOHTTP1

/// Routes of ``ClusterAdmin``.
extension AdminServer {
    func addStatus(
        _ admin: any ClusterAdmin,
        to router: inout AdminRouter,
        _ authentication: BearerAuthentication
    ) {
        router.on(.GET, "/v1/status", authentication) { _ in try .json(await admin.status()) }
        router.on(.POST, "/v1/layout/plan", authentication) { request in
            try .json(await admin.plan(request.decode(LayoutChangeRequest.self)))
        }
        router.on(.GET, "/v1/nodes/*/copies", authentication) { request in
            try .json(await admin.copies(of: request.parameters[0]))
        }
        router.on(.GET, "/v1/nodes/*/repairs", authentication) { request in
            try .json(await admin.repairs(of: request.parameters[0], starting: nil))
        }
        for work in RepairWork.allCases {
            router.on(.POST, "/v1/nodes/*/repairs/\(work.rawValue)", authentication) { request in
                try .json(await admin.repairs(of: request.parameters[0], starting: work), .accepted)
            }
        }
    }

    func addSettings(
        _ admin: any ClusterAdmin,
        to router: inout AdminRouter,
        _ authentication: BearerAuthentication
    ) {
        router.on(.POST, "/v1/secrets/rotate", authentication) { request in
            try .json(await admin.rotate(request.decode(RotationRequest.self)))
        }
        router.on(.GET, "/v1/usage", authentication) { _ in try .json(await admin.accounts()) }
        router.on(.PUT, "/v1/quotas", authentication) { request in
            try await admin.set(request.decode(QuotaReport.self))
            return HTTPResponse(.noContent)
        }
        router.on(.GET, "/v1/settings", authentication) { _ in
            try .json(await admin.exportSettings(), headers: ["Cache-Control": "no-store"])
        }
        router.on(.PUT, "/v1/settings", authentication) { request in
            try await admin.importSettings(request.decode(SettingsDocument.self))
            return HTTPResponse(.noContent)
        }
    }
}
