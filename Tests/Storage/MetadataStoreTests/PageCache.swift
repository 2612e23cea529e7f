import Foundation

/// Lets a test decide that the page cache has nothing of a file.
///
/// Evicting the pages does not suffice. A read with `RWF_NOWAIT` starts to load a missing page, and succeeds if the
/// disk answers before the kernel looks at the page again. A virtual disk does that many times in a row.
enum PageCache {
    /// While this is true, each `preadv2` of the task with `RWF_NOWAIT` fails with `EAGAIN`.
    @TaskLocal static var isEmpty = false

    /// `RWF_NOWAIT` of `linux/fs.h`.
    fileprivate static let noWaitFlag: Int32 = 8
}

/// Takes the place of the C library's `preadv2` in the whole test program, and calls it unless ``PageCache/isEmpty``.
@_cdecl("preadv2")
func interposedRead(descriptor: Int32, vectors: UnsafeRawPointer?, count: Int32, offset: off_t, flags: Int32) -> Int {
    if PageCache.isEmpty && flags & PageCache.noWaitFlag != 0 {
        errno = EAGAIN
        return -1
    }
    typealias Read = @convention(c) (Int32, UnsafeRawPointer?, Int32, off_t, Int32) -> Int
    // Swift does not import the macro `RTLD_NEXT`, whose value is -1.
    let symbol = unsafe dlsym(UnsafeMutableRawPointer(bitPattern: -1), "preadv2")
    let original = unsafe unsafeBitCast(symbol, to: Read.self)
    return unsafe original(descriptor, vectors, count, offset, flags)
}
