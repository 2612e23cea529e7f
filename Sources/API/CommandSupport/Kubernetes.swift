import Foundation

/// What differs for a node in a pod of Kubernetes.
package enum Kubernetes {
    /// Whether this process runs in a pod.
    ///
    /// Error messages then suggest remedies that fit Kubernetes.
    package static let isPresent = ProcessInfo.processInfo.environment["KUBERNETES_SERVICE_HOST"] != nil

    /// Whether a variable is one that Kubernetes sets for each Service, such as `TRIOLET_PORT`.
    ///
    /// No setting has such a name. Source: Kubernetes, "Service", "Environment variables".
    package static func isServiceLink(_ name: String) -> Bool {
        name.contains(/_(PORT|SERVICE_HOST|SERVICE_PORT_\w+|PORT_\d+_(TCP|UDP|SCTP)(_\w+)?)$/)
    }
}
