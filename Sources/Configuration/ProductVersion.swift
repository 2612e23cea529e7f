/// The version of the program.
enum ProductVersion {
    static let text = "0.2.0"
}
