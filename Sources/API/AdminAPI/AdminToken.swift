/// Bearer token of the admin port.
///
/// Redacted in descriptions and mirrors: libraries log services with all their properties.
package struct AdminToken: Sendable, CustomStringConvertible, CustomDebugStringConvertible, CustomReflectable {
    let text: String

    init(_ text: String) { self.text = text }

    package var description: String { "(token)" }
    package var debugDescription: String { self.description }
    package var customMirror: Mirror { Mirror(self, children: []) }
}
