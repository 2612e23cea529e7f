import HTTPServer
import ObjectStore

extension HTTPRequestBody: BodySource {}
