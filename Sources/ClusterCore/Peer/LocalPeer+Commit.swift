extension LocalPeer {
    package var commits: CommitEnvironment {
        CommitEnvironment(
            id: id, driver: driver, storage: storage, claims: claims, versions: versions,
            capacity: capacity, clock: clock, recorder: reconciler.recorder, transfers: transfers,
            gracePeriod: settings.gracePeriod, removedDataFactor: settings.removedDataFactor,
            log: log)
    }
}
