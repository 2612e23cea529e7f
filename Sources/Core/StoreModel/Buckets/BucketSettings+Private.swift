/// The settings with which a new bucket begins.
///
/// Source: S3 User Guide, "Controlling ownership of objects and disabling ACLs".
extension BucketSettings {
    /// The documents that disable ACLs: the ownership `BucketOwnerEnforced`, and a public access block for ACLs.
    ///
    /// A public policy is not blocked, since it is an explicit step of the bucket's owner.
    package static let privateDocuments = [
        BucketDocument(.publicAccessBlock, Self.blockOfACLs),
        BucketDocument(.ownershipControls, Array("BucketOwnerEnforced".utf8)),
    ]

    /// The public access block of a new bucket, in the form in which clients read it back.
    package static let blockOfACLs = Array(
        """
        <?xml version="1.0" encoding="UTF-8"?>
        <PublicAccessBlockConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">\
        <BlockPublicAcls>true</BlockPublicAcls><IgnorePublicAcls>true</IgnorePublicAcls>\
        <BlockPublicPolicy>false</BlockPublicPolicy><RestrictPublicBuckets>false</RestrictPublicBuckets>\
        </PublicAccessBlockConfiguration>
        """.utf8
    )

    /// The settings of a new bucket; `owner` is empty for the root user.
    package init(privateTo owner: String, versioning: Versioning = .never) {
        self.init(versioning: versioning, access: ACL(owner: owner), documents: Self.privateDocuments)
    }
}
