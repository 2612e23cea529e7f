import Platform

/// The media types of files by their suffixes, from the same sources as in the AWS CLI.
///
/// These are a table of common types, which holds on a machine without further packages, and the system's table.
enum MediaTypes {
    /// The type of a key or a path; nil if its suffix is unknown.
    static func type(of path: String) -> String? {
        let name = LocalFolder.components(of: path).last ?? ""
        return name.split(separator: ".").dropFirst().last.flatMap { self.bySuffix[$0.lowercased()] }
    }

    private static let bySuffix: [String: String] = {
        let system = (try? TextFile.read("/etc/mime.types")) ?? ""
        var types: [String: String] = [:]
        // As bytes, which is several times faster for the 2,000 lines of Debian.
        for line in (Self.common + "\n" + system).utf8.split(separator: UInt8(ascii: "\n")) {
            let words = line.prefix { $0 != UInt8(ascii: "#") }.split { $0 <= 0x20 }.map { String(Substring($0)) }
            for suffix in words.dropFirst() { types[suffix.lowercased()] = words[0] }
        }
        return types
    }()

    /// In the format of `/etc/mime.types`: a type, and its suffixes.
    private static let common = """
        application/atom+xml atom
        application/dash+xml mpd
        application/epub+zip epub
        application/geo+json geojson
        application/gzip gz
        application/java-archive jar
        application/json json
        application/ld+json jsonld
        application/manifest+json webmanifest
        application/msword doc
        application/n-quads nq
        application/n-triples nt
        application/pdf pdf
        application/pkcs12 p12 pfx
        application/postscript ai eps ps
        application/rdf+xml rdf
        application/rtf rtf
        application/sql sql
        application/toml toml
        application/trig trig
        application/vnd.adobe.flash.movie swf
        application/vnd.android.package-archive apk
        application/vnd.apple.mpegurl m3u8
        application/vnd.debian.binary-package deb
        application/vnd.google-earth.kml+xml kml
        application/vnd.google-earth.kmz kmz
        application/vnd.ms-excel xls
        application/vnd.ms-fontobject eot
        application/vnd.ms-powerpoint pps ppt
        application/vnd.oasis.opendocument.presentation odp
        application/vnd.oasis.opendocument.spreadsheet ods
        application/vnd.oasis.opendocument.text odt
        application/vnd.openxmlformats-officedocument.presentationml.presentation pptx
        application/vnd.openxmlformats-officedocument.spreadsheetml.sheet xlsx
        application/vnd.openxmlformats-officedocument.wordprocessingml.document docx
        application/vnd.rar rar
        application/wasm wasm
        application/x-7z-compressed 7z
        application/x-dvi dvi
        application/x-iso9660-image iso
        application/x-netcdf nc
        application/x-rss+xml rss
        application/x-tar tar
        application/x-xz xz
        application/xhtml+xml xhtml
        application/xml xml
        application/xslt+xml xsl xslt
        application/yaml yaml yml
        application/zip zip
        application/zstd zst
        audio/3gpp 3gp
        audio/3gpp2 3g2
        audio/aac aac
        audio/basic au
        audio/flac flac
        audio/mp4 m4a
        audio/mpeg mp2 mp3
        audio/mpegurl m3u
        audio/ogg oga ogg opus
        audio/x-aiff aif aifc aiff
        audio/x-wav wav
        font/otf otf
        font/ttf ttf
        font/woff woff
        font/woff2 woff2
        image/apng apng
        image/avif avif
        image/bmp bmp
        image/gif gif
        image/heic heic
        image/heif heif
        image/jpeg jpe jpeg jpg
        image/jxl jxl
        image/png png
        image/svg+xml svg
        image/tiff tif tiff
        image/vnd.adobe.photoshop psd
        image/vnd.microsoft.icon ico
        image/webp webp
        image/x-portable-anymap pnm
        image/x-portable-bitmap pbm
        image/x-portable-graymap pgm
        image/x-portable-pixmap ppm
        image/x-xbitmap xbm
        image/x-xpixmap xpm
        message/rfc822 eml
        model/gltf+json gltf
        model/gltf-binary glb
        text/calendar ics
        text/css css
        text/csv csv
        text/html htm html
        text/javascript js mjs
        text/markdown md
        text/n3 n3
        text/plain srt txt
        text/tab-separated-values tsv
        text/vcard vcf
        text/vtt vtt
        text/x-python py
        text/x-sh sh
        text/x-tex tex
        video/mp4 m4v mp4
        video/mpeg mpe mpeg mpg
        video/ogg ogv
        video/quicktime mov qt
        video/webm webm
        video/x-flv flv
        video/x-matroska mkv
        video/x-ms-wmv wmv
        video/x-msvideo avi
        """
}
