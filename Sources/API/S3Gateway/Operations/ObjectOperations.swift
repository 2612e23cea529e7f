import ObjectStore

/// Operations on one object, and DeleteObjects.
final class ObjectOperations: StoreClient {
    let store: any ObjectStore
    let accessControl: AccessControl

    init(store: any ObjectStore, accessControl: AccessControl) {
        self.store = store
        self.accessControl = accessControl
    }
}
