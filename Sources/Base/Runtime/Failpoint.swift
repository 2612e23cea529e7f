/// Failpoints: places where the simulation delays the code or crashes its machine, so that rare interleavings happen
/// often.
///
/// In production a failpoint costs one check of an optional.
package enum Failpoint: String, Hashable, Sendable, CaseIterable {
    /// Before the prepares of an object's register are sent.
    case prepare
    /// Before the accepts of an object's register are sent: their preconditions may be lost by then.
    case accept
    /// Before the accept that creates a manifest is sent.
    case creationBallot
    /// Before a tombstone is erased, which all replicas have.
    case erase
    /// Before one message of such a round is sent: replicas answer in another order than usual.
    case prepareToOne, acceptToOne, creationToOne
    /// Before an accept of an existing manifest is sent to one replica.
    case manifestAcceptToOne
    /// Before a reference is added to a manifest that an operation has read.
    case reference
    /// Before a reference is released because of evidence that has been found.
    case release
    /// Before the creation of a manifest that was found absent is prevented.
    case preventCreation
    /// Before a node switches to a newer layout, in which it stays or which it leaves.
    case switchLayout, leave
    /// Before the rows of a joint layout are migrated.
    case migration
    /// Before rows that have been read are installed on the joining replicas.
    case install
    /// Before an operation checks whether it can discard its references.
    case discard
    /// Before the next step of a rename, or before a pending one is resolved.
    case rename
    /// Before a compaction changes the record of its key.
    case compaction
    /// Before archive pages are read, and before a change that relies on them.
    case readPages, changeWithPages
    /// Before the orphan search reads the owner of an unconfirmed reference.
    case checkReference
    /// Before a job copies a version that it has read, and after it has copied a key.
    case job
    /// Between the steps of the creation of a snapshot.
    case snapshot
    /// The publication of a web site has created its snapshot, and does not serve it yet.
    case publish
    /// Before rows of a snapshot are read, and before revisions are pruned.
    case readSnapshot, prune
    /// Before and after a relay stores a chunk, before the coordinator asks for a pull from it, and before it serves
    /// that pull.
    case relay
    /// Before a request reads the rows of a bucket that it has found in a live import.
    case readThrough
    /// Between the steps of a batch of moves or of holes, and before a scan, the scrub or a repair round stores its
    /// position.
    case batch
}
