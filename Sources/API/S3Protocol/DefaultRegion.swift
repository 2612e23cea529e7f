/// The default of the setting `s3.region`, and the region that commands sign for unless they are given another.
///
/// AWS clients presign with signature version 2 for some of AWS's own regions, which is rejected by default, and
/// with version 4 for regions that AWS does not have.
package let defaultRegion = "local"
