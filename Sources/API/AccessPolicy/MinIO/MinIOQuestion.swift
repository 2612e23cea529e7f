/// What MinIO asks of a policy for a request, so that a policy that was written for MinIO allows what it allowed there.
///
/// MinIO knows fewer actions than S3, and checks some requests by the action of another one. Its statements therefore
/// judge this translation of a request, while all other statements judge the request itself.
///
/// Invariant: no statement for MinIO allows a grant, unless it names the action of ACLs in full. MinIO has no ACLs, so
/// its policies never made an object public. Source: docs/reference/mc-admin.md, "Policies".
struct MinIOQuestion {
    /// The request needs an Allow for one action of each list, so that an empty list is never allowed.
    ///
    /// A Deny of any listed action refuses the request.
    private var needs: [[String]]
    /// The actions that need no Allow, but must not be denied.
    private var forbidden: [String]
    /// Whether the actions are checked on the bucket although the request names an object.
    private var isOfBucket = false
    /// Whether MinIO does not know the request's own action.
    ///
    /// A statement that names such an action in full was written for Triolet, and may allow it.
    private var isUnknownInMinIO = false
    private let request: BucketPolicy.DecisionRequest

    /// The actions of which each allows a list of versions.
    static let listsOfVersions = ["listbucketversions", "listbucket"]

    /// The `needs` of the actions that MinIO does not check under their own names.
    private static let translations: [String: [[String]]] = [
        "getobjectversion": [["getobject"]],
        "listobjectannotations": [["getobject"]],
        "listobjectversionannotations": [["getobject"]],
        "deleteobjectversion": [["deleteobject"]],
        "listbucketversions": [Self.listsOfVersions],
        "getobjectversiontagging": [["getobjecttagging"]],
        "putobjectversiontagging": [["putobjecttagging"]],
        "deleteobjectversiontagging": [["deleteobjecttagging"]],
        "getobjectattributes": [["getobjectattributes"], ["getobject"]],
        "getobjectversionattributes": [["getobjectversionattributes"], ["getobjectversion"]],
    ]

    /// The settings that MinIO lacks; the actions of the bucket's policy stand for reading and changing them.
    private static let absentSettings: Set<Substring> = [
        "bucketacl", "objectacl", "objectversionacl", "bucketwebsite", "bucketlogging", "bucketrequestpayment",
        "accelerateconfiguration", "bucketownershipcontrols", "bucketpublicaccessblock",
    ]

    /// The further actions of a write or a copy that MinIO does not check.
    private static let unchecked: Set = ["s3:PutObjectAcl", "s3:PutObjectTagging", "s3:GetObjectTagging"]

    init(_ request: BucketPolicy.DecisionRequest) {
        self.request = request
        self.forbidden = request.furtherActions.filter { !Self.unchecked.contains($0) }.map { $0.lowercased() }
        guard request.action.hasPrefix("s3:") else {
            // STS needs no Allow, and only a Deny that names its action binds.
            self.needs = [[]]
            return
        }
        let name = request.actionName
        var needs = Self.translations[name] ?? [[name]]
        if let verb = ["get", "put", "delete"].first(where: name.hasPrefix),
            Self.absentSettings.contains(name.dropFirst(verb.count))
        {
            needs = [[verb == "get" ? "getbucketpolicy" : "putbucketpolicy"]]
            self.isOfBucket = true
            self.isUnknownInMinIO = true
        }
        switch request.purpose {
        case .grant: needs = [[]]
        case .moveOfGrants: self.forbidden.append("s3:putobjectacl")
        case .copyOfTags: needs = [["getobject"]]
        case .deletionOfSetting where name == "putbucketcors": needs = [["deletebucketcors"]]
        case .listOfVersions(let action):
            self.forbidden += needs.joined().map { "s3:" + $0 }
            needs = [[action]]
        case .deletionOfSetting, nil: break
        }
        // MinIO lets no request without a key change a retention.
        if name == "putobjectretention", request.principal == nil { needs = [[]] }
        if name == "deleteobjectversion" { self.forbidden.append("s3:deleteobjectversion") }
        self.needs = needs.map { $0.map { "s3:" + $0 } }
    }

    /// Whether the request needs one of the actions that a statement covers.
    func concerns(_ actions: BucketPolicy.PatternSet, _ budget: inout PolicyBudget) -> Bool {
        self.needs.joined().contains {
            actions.contains(Wildcard.characters($0), in: self.request.context, isDenying: false, budget: &budget)
        }
    }

    /// Evaluates the statements for MinIO among `statements`: a Deny takes precedence.
    func decision(of statements: some Collection<BucketPolicy.Statement>, _ budget: inout PolicyBudget)
        -> BucketPolicy.Decision
    {
        let own = self.request.action.lowercased()
        func matches(_ action: String, onBucket: Bool, by isWanted: (BucketPolicy.Statement) -> Bool) -> Bool {
            let action = Wildcard.characters(action)
            let resource = self.resource(isOfBucket: onBucket)
            return budget.spend(resource.count)
                && statements.contains {
                    $0.isOfMinIO && isWanted($0) && $0.matches(self.request, action: action, on: resource, &budget)
                }
        }
        // A Deny also binds if it names the action that the request has in S3.
        let isDenied =
            (self.needs.joined() + self.forbidden).contains {
                matches($0, onBucket: self.isOfBucket) { !$0.isAllowing }
            }
            || self.request.purpose != .copyOfTags
                && matches(own, onBucket: false) { !$0.isAllowing && !$0.actions.isNegated }
        if isDenied { return .denied }
        let isAllowed =
            self.needs.allSatisfy { $0.contains { matches($0, onBucket: self.isOfBucket, by: \.isAllowing) } }
            || self.isUnknownInMinIO
                && matches(own, onBucket: false) {
                    $0.isAllowing && !$0.actions.isNegated && $0.actions.patterns.contains { $0.text == own }
                }
        return isAllowed ? .allowed : .silent
    }

    /// The request's resource as MinIO spells it: `BUCKET/KEY`, `BUCKET/` for a bucket, and `/` for all buckets.
    ///
    /// For a bucket's policy, which judges only requests without a key, the bucket has no slash.
    private func resource(isOfBucket: Bool) -> [Wildcard.Element] {
        if self.request.action == "s3:ListAllMyBuckets" { return Wildcard.characters("arn:aws:s3:::/") }
        let resource = Wildcard.characters(self.request.resource)
        let bucket = resource.prefix { $0 != .exactly("/") }
        guard isOfBucket || bucket.count == resource.count else { return resource }
        return bucket + (self.request.principal == nil ? [] : [.exactly("/")])
    }
}
