import ObjectStore

/// Operations on one object, and DeleteObjects.
final class ObjectOperations: StoreClient {
    let store: any ObjectStore
    let settings: S3Settings
    let accessControl: AccessControl

    init(store: any ObjectStore, settings: S3Settings, accessControl: AccessControl) {
        self.store = store
        self.settings = settings
        self.accessControl = accessControl
    }
}
