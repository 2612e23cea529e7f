package import CommandSupport
import Platform

/// Parses given settings into typed values and collects all errors.
package struct SettingReader {
    private let values: [String: GivenValue]
    package private(set) var errors: [String]
    /// The origins of the secrets that releases before 0.4.0 have read as another text.
    private(set) var changedSecrets: [String] = []

    init(_ sources: SettingSources) {
        self.values = sources.values
        self.errors = sources.errors
    }

    mutating func addError(_ error: String) { self.errors.append(error) }

    /// Adds an error about a value of a setting, or about an item of its list.
    mutating func refuse(_ text: String, of key: String, expected: String) {
        let origin = self.values[key]?.origin ?? key
        self.addError(Terminal.printable("invalid \(origin): \"\(text)\" (expected \(expected))"))
    }

    func isGiven(_ key: String) -> Bool { self.values[key] != nil }

    /// The given text; nil if the setting is not given.
    func given(_ key: String) -> String? { self.values[key]?.text }

    /// The given text or the default.
    package func text(_ key: String) -> String { self.given(key) ?? Self.setting(key).defaultText ?? "" }

    package func list(_ key: String) -> [String] {
        self.text(key).split(separator: ",").map { $0.trimmed() }.filter { !$0.isEmpty }
    }

    package mutating func count(_ key: String) -> Int? {
        guard case .count(let range) = Self.setting(key).kind else { Self.wrongKind(key) }
        return self.value(key) {
            Int($0)
        } isValid: {
            range.contains($0)
        }
    }

    package mutating func size(_ key: String) -> UInt64? {
        guard case .size(let range) = Self.setting(key).kind else { Self.wrongKind(key) }
        return self.value(key) {
            ByteSize.bytes($0)
        } isValid: {
            range.contains($0)
        }
    }

    /// - Returns: the largest integer for "none".
    mutating func limit(_ key: String) -> UInt64? {
        guard case .limit(let range) = Self.setting(key).kind else { Self.wrongKind(key) }
        return self.value(key) {
            $0 == "none" ? .max : ByteSize.bytes($0)
        } isValid: {
            $0 == .max || range.contains($0)
        }
    }

    package mutating func duration(_ key: String) -> Duration? {
        guard case .duration(let range) = Self.setting(key).kind else { Self.wrongKind(key) }
        return self.value(key) {
            DurationText.duration($0)
        } isValid: {
            range.contains($0)
        }
    }

    mutating func choice(_ key: String) -> String? {
        guard case .choice(let choices) = Self.setting(key).kind else { Self.wrongKind(key) }
        // YAML also spells a Boolean `True` and `TRUE`.
        return self.value(key) {
            $0.lowercased()
        } isValid: {
            choices.contains($0)
        }
    }

    package mutating func address(_ key: String) -> SocketName? {
        self.value(key) {
            SocketName($0)
        } isValid: { _ in
            true
        }
    }

    /// A secret from its own setting, or from the file that another one names.
    package mutating func secret(_ key: String, file fileKey: String) -> Secret? {
        if let given = self.values[key] {
            let secret = Secret(value: given.text)
            if secret.text != given.text { self.changedSecrets.append(given.origin) }
            if secret.isPlaceholder { self.addError("\(given.origin) \(Secret.placeholderRefusal)") }
            guard secret.text.isEmpty else { return secret }
            // An unset variable of a template must not turn a protection off.
            if !self.isGiven(fileKey) { self.addError("\(given.origin) is empty (give a value, or remove it)") }
        }
        return self.secret(inFile: fileKey)
    }

    /// The secret in the file that a setting names.
    mutating func secret(inFile fileKey: String) -> Secret? {
        guard let file = self.values[fileKey] else { return nil }
        self.changedSecrets += [file.text, file.text + ".previous"].filter(ChangedSecrets.isAmong)
        do throws(SecretFile.Refused) {
            return try SecretFile.read(file.text)
        } catch {
            self.addError("\(file.origin): \(error)")
            return nil
        }
    }

    /// The file that ``secret(_:file:)`` reads; nil if it reads none.
    package func secretFile(_ key: String, file fileKey: String) -> String? {
        self.given(key).map(Secret.init(value:))?.text.isEmpty == false ? nil : self.given(fileKey)
    }

    /// - Returns: nil without a given value and a default, or after an error.
    private mutating func value<Value>(_ key: String, parse: (String) -> Value?, isValid: (Value) -> Bool) -> Value? {
        let setting = Self.setting(key)
        guard let given = self.values[key] else {
            guard let text = setting.defaultText else { return nil }
            guard let value = parse(text), isValid(value) else {
                preconditionFailure("invalid default of \(key): \(setting.standard)")
            }
            return value
        }
        if let value = parse(given.text.trimmed()), isValid(value) { return value }
        self.refuse(
            given.text,
            of: key,
            expected: setting.values + (setting.example.map { ", for example \($0)" } ?? "")
        )
        return nil
    }

    private static func setting(_ key: String) -> Setting {
        guard let setting = Setting.all.first(where: { $0.key == key }) else {
            preconditionFailure("unknown setting \(key)")
        }
        return setting
    }

    private static func wrongKind(_ key: String) -> Never {
        preconditionFailure("\(key) has the kind \(self.setting(key).kind)")
    }
}
