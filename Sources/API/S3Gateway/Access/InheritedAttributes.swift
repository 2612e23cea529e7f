import AccessPolicy
import ObjectStore
import StoreModel

/// What a new object takes from an existing one, as a policy sees it.
///
/// The policy judges the write as the PutObject that would create the same object.
struct InheritedAttributes {
    let object: ObjectSummary
    /// The object's effective ACL.
    let list: ACL
    /// The encryption that the new object inherits.
    let encryption: PolicyEncryption

    /// Adds the actions and the condition keys that the headers for these properties would.
    func add(
        _ properties: Set<PolicyContext.Inheritance>,
        to action: inout Authorizer.Action,
        _ context: inout PolicyContext,
        bucketOwner: String
    ) {
        if properties.contains(.tags), !self.object.tags.isEmpty { action.further.append("s3:PutObjectTagging") }
        if properties.contains(.acl), !self.list.grants.isEmpty {
            action.further.append("s3:PutObjectAcl")
            action.purpose = .moveOfGrants
        }
        for property in properties {
            context.pending.remove(property)
            switch property {
            case .tags: context.set(requestTags: self.object.tags)
            case .acl: context.set(self.list, bucketOwner: bucketOwner)
            case .storageClass:
                let key = "s3:x-amz-storage-class"
                if self.object.storageClass != .standard || context[key] != nil {
                    context[key] = [self.object.storageClass.rawValue]
                }
            case .websiteRedirect:
                context["s3:x-amz-website-redirect-location"] = self.object.metadata.websiteRedirect.map { [$0] }
            case .encryption: context.set(self.encryption)
            case .lock: assertionFailure("No object inherits the lock of its source.")
            }
        }
    }
}
