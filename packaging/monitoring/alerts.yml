# Prometheus alert rules for the metrics in docs/reference/metrics.md. Validate with `promtool check rules alerts.yml`.
groups:
  - name: ingestd
    rules:
      - alert: IngestdDown
        expr: up{job="ingestd"} == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is unreachable"
          description: Start the peer. After cluster.grace-period, other peers re-replicate the shards that have another replica.
      - alert: IngestdDataUnavailable
        expr: max(ingestd_roots_by_health{state="unavailable"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} roots have unreadable shards"
          description: Run `ingest-cli health` to list the roots and the peers that they need.
      - alert: IngestdDraftUnavailable
        expr: max(ingestd_drafts_by_health{state="unavailable"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} drafts have unreadable shards"
          description: Run `ingest-cli health` to list the drafts and the peers that they need.
      - alert: IngestdNoQuorum
        expr: ingestd_health_issues{code="no_quorum"} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no quorum, so writes fail"
          description: Run `ingest-cli health` against this peer to see which voters are missing.
      - alert: IngestdDegraded
        # The excluded codes have their own alerts.
        expr: max by (code) (ingestd_health_issues{code!~"no_quorum|shards_lost|shards_offline|under_replicated|corrupt_replicas|nearly_full|disk_failed"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The cluster is degraded: {{ $labels.code }}"
          description: Run `ingest-cli health` for details and the remedy.
      - alert: IngestdShardsShort
        expr: sum(ingestd_shards_short) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} shards have been under-replicated for an hour"
          description: "Run `ingest-cli health`. Common causes are down peers and a lack of free space."
      - alert: IngestdCopiesDamaged
        expr: ingestd_copies_damaged > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} corrupt or missing replicas"
          description: Check the disk. Repair is automatic where another peer has an intact replica.
      - alert: IngestdDiskFailed
        expr: ingestd_disk_failed > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use its disk {{ $labels.path }}"
          description: Run `ingest-cli health` for the cause and the remedy.
      - alert: IngestdDiskNearlyFull
        expr: (ingestd_disk_used_bytes{path!=""} + ingestd_disk_reserved_bytes) / ingestd_disk_capacity_bytes > 0.9 unless ingestd_disk_failed > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Disk {{ $labels.path }} of {{ $labels.instance }} is {{ $value | humanizePercentage }} full"
          description: Remove pins, add capacity or run `ingest-cli rebalance`.
      - alert: IngestdNotScrubbed
        expr: time() - ingestd_scrub_end_timestamp_seconds > 14 * 86400 and ingestd_shards > 0 and ingestd_storage_used_bytes > 0
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not completed a scrub for two weeks"
          description: "Check progress with `ingest-cli scrub`, and raise storage.scrub-rate if needed."
      - alert: IngestdNotBackedUp
        expr: time() - ingestd_backup_timestamp_seconds > 3 * 86400 unless ingestd_backup_enabled == 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not completed a backup for three days"
          description: Check the peer's log and the settings backup.directory and backup.interval.
      - alert: IngestdCertificateEnds
        expr: ingestd_certificate_end_timestamp_seconds - time() < 7 * 86400 and ingestd_certificate_end_timestamp_seconds > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: Renew the certificate. The daemon reloads api.tls-certificate and api.tls-key when they change.
      - alert: IngestdNearlyFull
        expr: (ingestd_storage_used_bytes + ingestd_storage_reserved_bytes) / ingestd_storage_capacity_bytes > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value | humanizePercentage }} full"
          description: Remove pins, add capacity or run `ingest-cli rebalance`.
      - alert: IngestdUsableSpaceLow
        expr: min(ingestd_usable_free_bytes / (ingestd_usable_capacity_bytes > 0)) < 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Only {{ $value | humanizePercentage }} of the space with full protection is left"
          description: Run `ingest-cli capacity` to see which server limits it, and to plan an extension.
      - alert: IngestdBehind
        expr: max(ingestd_log_applied_index) - on() group_right() ingestd_log_applied_index > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} log entries behind the other peers"
          description: The peer cannot reach etcd or is overloaded. Check its log.
      - alert: IngestdErrors
        expr: sum by (instance) (rate(ingestd_http_requests_total{status=~"5..",status!="507"}[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is returning server errors"
          description: Search the peer's log for the request ID in the error response.
