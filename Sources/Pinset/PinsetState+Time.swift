extension PinsetState {
    /// Moves the cluster time back after a fast clock advanced it, together with the timestamps
    /// of past events. Expiries and undo windows never move, so nothing is deleted earlier.
    mutating func resetTime(to time: LogTime) -> Outcome {
        guard time < logTime else { return .done }
        logTime = time
        for root in allRoots where root.pinnedAt > time {
            var pin = root
            pin.pinnedAt = time
            setPin(pin)
        }
        if rules.correctsDates {
            correctDates(after: time)
            correctLocks(at: time)
            // An internal draft keeps its date, from which a multipart upload expires.
            for var draft in allDrafts where draft.updatedAt > time && !draft.isInternal {
                draft.updatedAt = time
                save(draft)
            }
        } else {
            overwriteDates(after: time)
        }
        for member in allRecords {
            guard case .down(let since) = member.status, since > time else { continue }
            holderTable.update(member.peer) { $0.status = .down(since: time) }
        }
        for var upload in uploads.values.filter({ ($0.endedAt ?? $0.openedAt) > time }) {
            upload.openedAt = min(upload.openedAt, time)
            switch upload.phase {
            case .open: break
            case .completed: upload.phase = .completed(at: time)
            case .committed(let root, _): upload.phase = .committed(root: root, at: time)
            case .aborted(let reason, _): upload.phase = .aborted(reason: reason, at: time)
            }
            uploadTable.update(upload.id) { $0 = upload }
        }
        return .done
    }

    /// The rule before cluster version 4, for replayed entries.
    private mutating func overwriteDates(after time: LogTime) {
        for var claim in catalog.claims.values.filter({ $0.createdAt > time }) {
            claim.createdAt = time
            saveDate(of: claim)
        }
        for var draft in allDrafts where draft.updatedAt > time {
            (draft.createdAt, draft.updatedAt) = (min(draft.createdAt, time), time)
            save(draft)
        }
    }
}
