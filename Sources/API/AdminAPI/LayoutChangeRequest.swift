/// A change of one node: the body of `POST /v1/layout/change` and of `POST /v1/layout/plan`.
///
/// A node is identified by its name, a unique prefix of its id, or the address of its peer port. Exactly one field is
/// set.
package struct LayoutChangeRequest: Hashable, Sendable, Codable {
    package struct Replacement: Hashable, Sendable, Codable {
        package var old: String
        /// Nil: the waiting node with the name of the old one.
        package var new: String?

        package init(old: String, new: String?) {
            self.old = old
            self.new = new
        }
    }

    /// New properties of a member; nil keeps one.
    package struct Update: Hashable, Sendable, Codable {
        package var node: String
        package var zone: String?
        /// In bytes.
        package var capacity: UInt64?
        package var address: String?

        package init(node: String, zone: String?, capacity: UInt64?, address: String?) {
            self.node = node
            self.zone = zone
            self.capacity = capacity
            self.address = address
        }
    }

    package var add: String?
    package var remove: String?
    package var replace: Replacement?
    package var set: Update?
    /// A node that has left.
    package var forget: String?

    package init(
        add: String? = nil,
        remove: String? = nil,
        replace: Replacement? = nil,
        set: Update? = nil,
        forget: String? = nil
    ) {
        self.set = set
        self.forget = forget
        self.add = add
        self.remove = remove
        self.replace = replace
    }
}
