package import CommandSupport

extension NodeConfiguration {
    package struct Console: Hashable, Sendable {
        package var listen: SocketName
        /// Whether the address is the default; then the node also runs if the port is taken.
        package var isOptional: Bool
        package var s3URL: String?
        package var sessionLifetime: Duration
        /// Replaces the admin token.
        package var token: Secret?
    }

    /// Nil if the console is turned off, and after errors.
    static func console(_ reader: inout SettingReader) -> Console? {
        let given = reader.given("console.listen")
        let listen = SocketName(given ?? "127.0.0.1:7333")
        if let given, listen == nil, given != "none" {
            reader.refuse(given, of: "console.listen", expected: "host:port, or none")
        }
        let url = reader.given("console.s3_url")
        if let url, url.wholeMatch(of: /https?:\/\/[A-Za-z0-9._:\[\]-]+\/?/) == nil {
            reader.refuse(url, of: "console.s3_url", expected: "for example https://s3.example.com, without a path")
        }
        let token = reader.secret(inFile: "console.token_file")
        guard let lifetime = reader.duration("console.session_lifetime"), let listen else { return nil }
        return Console(listen: listen, isOptional: given == nil, s3URL: url, sessionLifetime: lifetime, token: token)
    }
}
