extension ShardedWriter {
    /// Releases what a sealed upload holds on this peer, after another's command has absorbed it.
    package func completeAbsorbed() async {
        await driver.cleanUp(CommitMachine.completion)
    }
}
