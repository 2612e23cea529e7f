import CPlatform

/// An open file descriptor, closed with its last reference.
final class FileDescriptor: Sendable {
    let number: Int32

    init(_ number: Int32) { self.number = number }

    deinit { cplatform_close(self.number) }
}
