import CPlatform

extension PlainFile {
    /// Replaces the file's POSIX ACL by that of another file, which may have none.
    package func copyACL(from path: String) throws(SystemError) {
        let status = unsafe cplatform_copy_acl(path, self.descriptor)
        guard status == 0 else { throw SystemError(status) }
    }
}
