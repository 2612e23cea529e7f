#if INJECTED_BUGS

import Register
import Runtime
import StoreModel
import Synchronization

extension MetadataStore {
    func injects(_ bug: InjectedBug) -> Bool { self.settings.injectedBugs.contains(bug) }

    /// Applies a request to a row as a replica with injected bugs does.
    func applyWithBugs(
        _ request: RegisterRequest,
        to row: inout AcceptorRow,
        key: RegisterKey,
        isInstall: Bool
    ) -> RegisterReply {
        var rules = self.rules(for: key)
        if case .manifest = key, self.injects(.creationIgnoresFloor), row.promised == .zero {
            rules.floor = .zero
        }
        if isInstall, self.injects(.migrationIgnoresPromises),
            case .accept(let ballot, let value, let generation, _) = request
        {
            return row.acceptBelowPromise(ballot, value: value, generation: generation, rules: rules)
        }
        return row.apply(request, rules: rules)
    }
}

extension RegisterValue {
    /// The value with an empty detached segment list.
    var withEmptyDetachedList: RegisterValue {
        let start = ManifestRecord.listStart
        guard self.detachedList != nil, let body = self.body, body.count >= start else { return self }
        // Version 1, whose records have no parts.
        let head: [UInt8] = [1] + body[1..<(start - 4)] + [0, 0, 0, 0]
        return RegisterValue(
            changeNumber: self.changeNumber,
            recentOperations: self.recentOperations,
            body: head + body[start...],
            hasGarbage: self.hasGarbage
        )
    }
}

#endif
