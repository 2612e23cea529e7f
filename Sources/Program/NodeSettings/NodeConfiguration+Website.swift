package import CommandSupport
package import StoreModel

extension NodeConfiguration {
    package struct Website: Hashable, Sendable {
        /// Nil if the node serves no web sites.
        package var listen: SocketName?
        /// The host `BUCKET.DOMAIN` stands for a bucket, for each of these.
        package var domains: [DomainName]
    }

    static func website(_ reader: inout SettingReader) -> Website {
        let given = reader.text("website.listen")
        let listen = SocketName(given)
        if listen == nil, given != "none" {
            reader.refuse(given, of: "website.listen", expected: "host:port, or none")
        }
        let texts = reader.list("website.domains")
        for text in texts where DomainName(text) == nil {
            reader.refuse(text, of: "website.domains", expected: "for example sites.example.com, without a port")
        }
        return Website(listen: listen, domains: texts.compactMap(DomainName.init))
    }
}
