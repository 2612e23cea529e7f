import FoundationEssentials
import Glibc
import Platform

extension ChildProcess {
    /// Starts a program that survives this one.
    ///
    /// It has its own process group, so that Ctrl+C in a terminal does not end it, and no open file of this process
    /// except `output`, which gets what it prints.
    ///
    /// - Returns: nil if it has exited already.
    static func start(
        _ program: String,
        _ arguments: [String],
        environment: [String: String],
        output: PlainFile
    ) throws(SystemError) -> ChildProcess? {
        var files = unsafe posix_spawn_file_actions_t()
        unsafe posix_spawn_file_actions_init(&files)
        defer { unsafe posix_spawn_file_actions_destroy(&files) }
        unsafe posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0)
        for number in [STDOUT_FILENO, STDERR_FILENO] {
            unsafe posix_spawn_file_actions_adddup2(&files, output.descriptor, number)
        }
        Self.closeFilesOnStart()

        var attributes = posix_spawnattr_t()
        unsafe posix_spawnattr_init(&attributes)
        defer { unsafe posix_spawnattr_destroy(&attributes) }
        unsafe posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETPGROUP))

        let words = unsafe Self.copied([program] + arguments)
        let variables = unsafe Self.copied(environment.map { "\($0.key)=\($0.value)" })
        defer { unsafe (words + variables).forEach { unsafe free($0) } }
        var id: pid_t = 0
        let error = unsafe posix_spawn(&id, program, &files, &attributes, words, variables)
        guard error == 0 else { throw SystemError(error) }
        return ChildProcess(id: id)
    }

    /// Libraries may have opened files and sockets that programs inherit.
    private static func closeFilesOnStart() {
        let names = try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd")
        for number in (names ?? []).compactMap({ Int32($0) }) where number > STDERR_FILENO {
            _ = fcntl(number, F_SETFD, FD_CLOEXEC)
        }
    }

    /// C strings, to be freed, and the null pointer that ends them.
    private static func copied(_ texts: [String]) -> [UnsafeMutablePointer<CChar>?] {
        unsafe texts.map { unsafe strdup($0) } + [nil]
    }
}
