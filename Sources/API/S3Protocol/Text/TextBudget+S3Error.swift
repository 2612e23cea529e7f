package import StoreModel

extension S3Error {
    package init(_ excess: TextBudget.Exceeded, code: Code = .invalidArgument) {
        self.init(code, "The request has \(excess).")
    }
}

extension TextBudget {
    /// Runs charges, and turns an excess into the error `InvalidArgument`.
    package mutating func check(_ charge: (inout TextBudget) throws -> Void) throws(S3Error) {
        do { try charge(&self) } catch {
            throw (error as? Exceeded).map { S3Error($0) } ?? S3Error(.invalidArgument)
        }
    }
}
