extension LocalPeer {
    package var commits: CommitEnvironment {
        CommitEnvironment(
            id: id, driver: driver, storage: storage, claims: claims, versions: versions,
            capacity: capacity, clock: clock, recorder: reconciler.recorder, transfers: transfers,
            removedDataFactor: settings.removedDataFactor,
            log: log)
    }
}
