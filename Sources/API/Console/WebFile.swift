import AdminAPI
import CConsoleFiles
import HTTPServer
import NIOCore
import NIOHTTP1

/// A file of the folder `Web`, which the C compiler has embedded in the program.
struct WebFile: Sendable {
    private static let types: [Substring: String] = [
        "html": "text/html", "css": "text/css", "js": "text/javascript", "svg": "image/svg+xml",
    ]

    let name: String
    let content: ByteBuffer

    static let all = (0..<console_file_count()).map { index in
        WebFile(
            name: unsafe String(cString: console_file_name(index)),
            content: ByteBuffer(string: unsafe String(cString: console_file_text(index)))
        )
    }

    /// `/` for `index.html`, and `/web/NAME` for the others.
    static var routes: [AdminRoute] {
        Self.all.map { file in
            let path = file.name == "index.html" ? "/" : "/web/" + file.name
            let type = Self.types[file.name.split(separator: ".").last ?? ""] ?? "text/plain"
            return AdminRoute(.GET, path, access: .open) { _ in
                HTTPResponse(.ok, headers: ["Content-Type": type + "; charset=utf-8"], body: .bytes(file.content))
            }
        }
    }
}
