# Alert rules for Prometheus. docs/operate/monitoring.md says how to load them, and what to do when one fires.
groups:
  - name: evald
    rules:
      - alert: EvaldDown
        expr: up{job="evald"} == 0 or evald_shard_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }} is down"
      - alert: EvaldRestarted
        expr: evald_uptime_seconds < 300
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }} restarted recently"
      - alert: EvaldRefusesWrites
        expr: evald_store_refusing_writes == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }} refuses writes: its disk is full"
          description: "Delete keys or old backups. Deletions work on a full disk, and writes resume by themselves."
      - alert: EvaldCommitsStalled
        # Every node of a group reports the same stall.
        expr: max by (job, shard, peer, cause) (evald_commit_waits_for{peer!="this server"}) or evald_commit_waits_for{peer="this server"}
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "Writes to {{ $labels.job }}{{ with $labels.shard }} (shard {{ . }}){{ end }} get no reply: commits wait for {{ or $labels.instance $labels.peer }} ({{ $labels.cause }})"
          description: "Reads of other keys still work. Repair the node that is named: see the page Troubleshooting."
      - alert: EvaldDiskFillsUp
        expr: evald_store_disk_free_bytes > 0 and predict_linear(evald_store_disk_free_bytes[6h], 24 * 3600) < 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }} will be full within a day"
          description: "Delete keys or old backups, or enlarge the disk."
      - alert: EvaldMemoryHigh
        expr: evald_memory_max_bytes > 0 and evald_memory_used_bytes / evald_memory_max_bytes > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }} uses {{ $value | humanizePercentage }} of maxmemory"
      - alert: EvaldEvicts
        expr: rate(evald_evicted_keys_total[5m]) > 0
        for: 10m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }} evicts {{ $value | humanize }} keys per second"
      - alert: EvaldCallIDsRefused
        expr: increase(evald_call_ids_refused_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }} refuses writes because it has no room for their call ids"
      - alert: EvaldClientsRefused
        expr: increase(evald_connections_rejected_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }} refuses connections"
      - alert: EvaldLoopBusy
        expr: rate(evald_loop_turn_duration_seconds_sum[5m]) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The event loop of {{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }} is busy {{ $value | humanizePercentage }} of the time"
      - alert: EvaldCommitsSlow
        expr: histogram_quantile(0.99, rate(evald_store_commit_duration_seconds_bucket[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The p99 commit latency of {{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }} is {{ $value | humanizeDuration }}"
      - alert: EvaldScriptFails
        expr: sum by (instance, shard, script, script_name) (rate(evald_script_errors_total[5m])) / sum by (instance, shard, script, script_name) (rate(evald_script_duration_seconds_count[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Script {{ or $labels.script_name $labels.script }} has an error rate above 5% on {{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }}"
      - alert: EvaldScriptKilled
        # The series of a script that is killed in its first run starts at 1, which increase() misses.
        expr: increase(evald_script_kills_total[10m]) > 0 or (evald_script_kills_total > 0 unless evald_script_kills_total offset 10m)
        labels: {severity: warning}
        annotations:
          summary: "Script {{ or $labels.script_name $labels.script }} was killed on {{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }}"
      - alert: EvaldInternalError
        expr: increase(evald_internal_errors_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }} had an internal error: see the stack trace in its log"
      - alert: EvaldSaveFailed
        expr: evald_last_save_ok == 0
        labels: {severity: warning}
        annotations:
          summary: "The last SAVE or BGSAVE failed on {{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }}"
      - alert: EvaldJobsLag
        expr: evald_trigger_lag_seconds > 10 or evald_trigger_lag_entries > 10000
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The jobs of {{ $labels.trigger }} are behind on {{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }}"
      - alert: EvaldDeadLetters
        expr: evald_trigger_dead_letters > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.trigger }} has {{ $value }} dead letters on {{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }}"
      - alert: EvaldLinkDown
        expr: evald_link_down == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }} does not receive the writes of its primary"
      - alert: EvaldClockOffset
        expr: abs(evald_clock_offset_seconds) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Server time on {{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }} differs from its wall clock by {{ $value | humanizeDuration }}"
      - alert: EvaldArchiveBehind
        expr: evald_archive_lag_seconds > 10 or evald_archive_ok == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }} fails to archive, or is behind: recent writes may not be restorable"
      - alert: EvaldArchiveGap
        expr: time() - evald_archive_last_gap_timestamp_seconds < 3600
        labels: {severity: warning}
        annotations:
          summary: "The archive of {{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }} has a gap, whose instants cannot be restored"
      - alert: EvaldNoLeader
        expr: max by (job, shard) (evald_leader and evald_cluster_enabled == 1) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The cluster {{ $labels.job }}{{ with $labels.shard }} (shard {{ . }}){{ end }} has no leader: writes wait or are refused"
      - alert: EvaldFollowerSilent
        expr: evald_replica_lag_seconds > 10 and evald_replica_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The leader {{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }} has not heard from {{ $labels.replica }} for {{ $value | humanizeDuration }}"
      - alert: EvaldPeerUnreachable
        expr: evald_peer_unreachable == 1
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }} cannot reach {{ $labels.peer }}"
          description: "If both are running, packets between their peer ports are lost. evald cluster status shows who cannot reach whom."
      - alert: EvaldFollowerBehind
        expr: evald_replica_lag_seconds > 10 and evald_replica_up == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.replica }} is at least {{ $value | humanizeDuration }} behind the leader {{ $labels.instance }}{{ with $labels.shard }} (shard {{ . }}){{ end }}"
