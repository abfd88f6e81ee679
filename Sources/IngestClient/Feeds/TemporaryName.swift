/// Recognizes the names under which programs write a file or directory before they rename it.
enum TemporaryName {
    /// Of rsync, and of Hadoop and Spark.
    private static let names: Set = [".~tmp~", ".rsync-partial", "_temporary"]
    /// Of browsers, SFTP clients, rclone, Syncthing and many others.
    private static let suffixes = [".part", ".partial", ".filepart", ".crdownload", ".tmp"]
    /// Of GNOME, and of deleted files that are still open on a share.
    private static let prefixes = [".goutputstream-", ".nfs", ".fuse_hidden", ".smbdelete"]
    /// Syncthing needs these for as long as it shares the folder.
    private static let controlNames: Set = [".stfolder", ".stignore", ".stversions"]

    static func matches(_ name: [UInt8]) -> Bool {
        let text = String(decoding: name, as: UTF8.self).lowercased()
        return names.contains(text) || suffixes.contains(where: text.hasSuffix)
            || prefixes.contains(where: text.hasPrefix) || isOfRsync(name)
    }

    /// Whether it is never renamed, because it holds the settings or state of its program.
    static func isControlName(_ name: [UInt8]) -> Bool {
        controlNames.contains(String(decoding: name, as: UTF8.self))
    }

    /// `.NAME.XXXXXX`, with six random letters and digits. Without a capital, those are more likely
    /// a word or a date, as in `.env.backup`.
    private static func isOfRsync(_ name: [UInt8]) -> Bool {
        let dot = UInt8(ascii: ".")
        guard name.count > 8, name[0] == dot, name[name.count - 7] == dot else { return false }
        let random = name.suffix(6).map { Character(Unicode.Scalar($0)) }
        return random.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber) }
            && random.contains(where: \.isUppercase)
    }
}
