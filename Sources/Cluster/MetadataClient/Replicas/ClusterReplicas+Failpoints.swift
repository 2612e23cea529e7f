import Register
import Runtime
import StoreModel

extension RegisterRequest {
    /// The failpoint before a round of this request; nil if there is none.
    func failpoint(about key: RegisterKey) -> Failpoint? {
        switch (self, key) {
        case (.prepare, .object): .prepare
        case (.accept, .object), (.accept, .upload): .accept
        case (.accept(let ballot, _, _, _), .manifest(let manifest)) where ballot == manifest.creationBallot:
            .creationBallot
        case (.erase, _): .erase
        default: nil
        }
    }

    /// The failpoint before one message of such a round; nil if there is none.
    func failpointToOne(about key: RegisterKey) -> Failpoint? {
        switch (self, key) {
        case (.prepare, .object): .prepareToOne
        case (.accept, .object), (.accept, .upload): .acceptToOne
        case (.accept(let ballot, _, _, _), .manifest(let manifest)):
            ballot == manifest.creationBallot ? .creationToOne : .manifestAcceptToOne
        default: nil
        }
    }
}
