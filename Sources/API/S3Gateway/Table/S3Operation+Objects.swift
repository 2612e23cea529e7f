import NIOHTTP1
import S3Protocol
import StoreModel

// swift-format-ignore
/// Operations on objects.
extension S3Operation {
    static let ofObjects: [S3Operation] = [
        .getObject, .putObject, .headObject, .copyObject, .deleteObject, .deleteObjects,
        .postObject, .renameObject, .getObjectAttributes, .getObjectAcl, .putObjectAcl,
        .getObjectTagging, .putObjectTagging, .deleteObjectTagging, .listObjectAnnotations,
    ]

    package static let getObject = S3Operation(
        "GetObject", route: .object(.GET), parameters: S3Operation.overrides.union(["partNumber"]),
        action: "s3:GetObject", versionAction: "s3:GetObjectVersion", authority: .object(.read),
        effect: .none, traits: [.short]
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.objects.getObject(request)
    }

    static let putObject = S3Operation(
        "PutObject", route: .object(.PUT), action: "s3:PutObject", authority: .bucket(.write),
        effect: .createsObject, traits: [.short, .setsAccessAndTags]
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.objects.putObject(request)
    }

    static let headObject = S3Operation(
        "HeadObject", route: .object(.HEAD),
        parameters: S3Operation.overrides.union(["partNumber"]), action: "s3:GetObject",
        versionAction: "s3:GetObjectVersion", authority: .object(.read), effect: .none,
        traits: [.short]
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.objects.getObject(request)
    }

    package static let copyObject = S3Operation(
        "CopyObject", route: .object(.PUT, as: .copy), action: "s3:PutObject",
        authority: .bucket(.write), effect: .createsObject,
        traits: [.setsAccessAndTags]
    ) { gateway, request, identity throws(S3Error) in
        try await gateway.copies.copyObject(request, identity: identity)
    }

    package static let deleteObject = S3Operation(
        "DeleteObject", route: .object(.DELETE), action: "s3:DeleteObject",
        versionAction: "s3:DeleteObjectVersion", authority: .bucket(.write), effect: .deletesObject,
        traits: [.short]
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.objects.deleteObject(request)
    }

    /// Each key is authorized as a ``deleteObject``.
    static let deleteObjects = S3Operation(
        "DeleteObjects", route: .bucket(.POST, "delete"), action: "s3:DeleteObject",
        authority: .bucket(.write), effect: .none, traits: [.authorizedByHandler]
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.objects.deleteObjects(request)
    }

    /// An upload by a browser form.
    ///
    /// The sender is in the fields of the form, so the handler authorizes it as a ``putObject``.
    static let postObject = S3Operation(
        "PostObject", route: .bucket(.POST), action: "s3:PutObject", authority: .allUsers,
        effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.postObject(request)
    }

    static let renameObject = S3Operation(
        "RenameObject", route: .object(.PUT, "renameObject"), action: "s3:PutObject",
        authority: .bucket(.write), effect: .renamesObject, traits: [.keepsAttributes]
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.copies.renameObject(request)
    }

    static let getObjectAttributes = S3Operation(
        "GetObjectAttributes", route: .object(.GET, "attributes"), action: "s3:GetObjectAttributes",
        versionAction: "s3:GetObjectVersionAttributes", authority: .object(.read), effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.objects.objectAttributes(request)
    }

    static let getObjectAcl = S3Operation(
        "GetObjectAcl", route: .object(.GET, "acl"), action: "s3:GetObjectAcl",
        versionAction: "s3:GetObjectVersionAcl", authority: .object(.readAccess), effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.accessControl.acl(request)
    }

    static let putObjectAcl = S3Operation(
        "PutObjectAcl", route: .object(.PUT, "acl"), action: "s3:PutObjectAcl",
        versionAction: "s3:PutObjectVersionAcl", authority: .object(.writeAccess), effect: .none,
        traits: [.refusesMarker]
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.accessControl.setACL(request)
    }

    package static let getObjectTagging = S3Operation(
        "GetObjectTagging", route: .object(.GET, "tagging"), action: "s3:GetObjectTagging",
        versionAction: "s3:GetObjectVersionTagging", authority: .object(.read), effect: .none,
        traits: [.refusesMarker]
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.objects.objectTagging(request)
    }

    static let putObjectTagging = S3Operation(
        "PutObjectTagging", route: .object(.PUT, "tagging"), action: "s3:PutObjectTagging",
        versionAction: "s3:PutObjectVersionTagging", authority: .object(.write), effect: .none,
        traits: [.refusesMarker]
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.objects.setObjectTagging(request)
    }

    static let deleteObjectTagging = S3Operation(
        "DeleteObjectTagging", route: .object(.DELETE, "tagging"), action: "s3:DeleteObjectTagging",
        versionAction: "s3:DeleteObjectVersionTagging", authority: .object(.write), effect: .none,
        traits: [.refusesMarker]
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.objects.deleteObjectTagging(request)
    }

    /// Clients ask for this list before they copy an object in parts.
    static let listObjectAnnotations = S3Operation(
        "ListObjectAnnotations", route: .object(.GET, "annotation"),
        parameters: ["annotation-prefix", "max-annotation-results", "continuation-token"],
        action: "s3:ListObjectAnnotations", versionAction: "s3:ListObjectVersionAnnotations",
        authority: .object(.read), effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.objects.annotations(request)
    }

    /// The parameters of a read that replace headers of its response.
    static let overrides: Set<String> = [
        "response-content-type", "response-content-language", "response-expires",
        "response-cache-control", "response-content-disposition", "response-content-encoding",
    ]
}
