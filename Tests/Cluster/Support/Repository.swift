/// The directory that contains `Package.swift`.
let repositoryRoot = #filePath.split(separator: "/").dropLast(4).map { "/\($0)" }.joined()
