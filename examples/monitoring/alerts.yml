groups:
  - name: shoal
    rules:
      - alert: ShoalNoLeader
        expr: max by (job) (shoal_is_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No peer leads, so files cannot be changed and no job starts.
          action: Start the voters that are down. `shoal status` names them.

      # A peer that is cut off takes all others for dead, so only the leader's count is believed.
      - alert: ShoalPartitionsMissing
        expr: max by (job) (shoal_partitions_missing and shoal_is_leader == 1) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} partitions have no live replica.'
          action: Start the peers that hold them. `shoal fs fsck /` names the files.

      - alert: ShoalCopiesLacking
        expr: max by (job) ((shoal_partitions_under_replicated + shoal_partitions_last_copy) and shoal_is_leader == 1) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Partitions have had too few copies for half an hour.
          action: Look for full disks with `shoal report`, or add a peer.

      - alert: ShoalPeerDown
        expr: up{job="shoal"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} does not answer, or refuses the token.'
          action: Read its log and start it again. After a new mesh key, write the token file again.

      - alert: ShoalDiskTrouble
        expr: shoal_disk_free_bytes / shoal_disk_size_bytes < 0.1 or shoal_disk_failed == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.instance }} is nearly full or has failed.
          action: Empty the trash with `shoal fs expunge`, add a peer, or replace the disk.

      # It fires until a later run of the schedule ends otherwise.
      - alert: ShoalScheduledRunFailed
        expr: max by (job, schedule) (shoal_schedule_failed and on (job, instance) shoal_is_leader == 1) == 1
        labels: { severity: warning }
        annotations:
          summary: The last run of {{ $labels.schedule }} failed.
          action: '`shoal schedule` names the run, `shoal job ID` shows why it failed, and `shoal schedule trigger --at` repeats it.'

      - alert: ShoalRunFailed
        expr: time() - max by (job) (shoal_run_last_failure_time_seconds) < 3600
        labels: { severity: warning }
        annotations:
          summary: A submitted program failed in the last hour.
          action: Find it with `shoal jobs`. `shoal job ID` shows why it failed.

      # A peer that is cut off sees no run start, so the lowest value counts.
      - alert: ShoalScheduleOverdue
        expr: min by (job, schedule) (shoal_schedule_overdue_seconds) > 900
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.schedule }} has been due for more than 15 minutes.'
          action: Its previous run has not ended, or there is no leader. See `shoal schedule` and `shoal status`.

      - alert: ShoalScheduleMissed
        expr: time() - max by (job, schedule) (shoal_schedule_last_miss_time_seconds) < 3600
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.schedule }} skipped a due time in the last hour.'
          action: Only the latest due time is made up. `shoal schedule trigger --from --to` runs the earlier ones.

      # Only the leader reports streams, so the ranges bridge an election. A loop that runs on a schedule has a backlog
      # between its runs: raise the 900 seconds above its period.
      - alert: ShoalStreamStalled
        expr: >-
          max by (job, checkpoint) (max_over_time(shoal_stream_backlog[2m])) > 0
          and time() - max by (job, checkpoint) (max_over_time(shoal_stream_last_batch_time_seconds[2m])) > 900
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.checkpoint }} has a backlog of {{ $value }}, and finishes no batch.'
          action: '`shoal streams` shows the holder. Read its output, or start the program if there is none.'

      - alert: ShoalStreamFailed
        expr: max by (job, checkpoint) (max_over_time(shoal_stream_run_failed[2m])) > 0
        labels: { severity: warning }
        annotations:
          summary: The submitted run of {{ $labels.checkpoint }} has failed.
          action: '`shoal streams` names the run, and `shoal job ID` shows why it failed. Fix that, and submit it again.'

      - alert: ShoalStreamBadFiles
        expr: max by (job, checkpoint) (max_over_time(shoal_stream_bad_files[2m])) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.checkpoint }} has set aside {{ $value }} files that it cannot parse.'
          action: '`shoal streams files` lists them with their errors. Repair or skip them.'

      - alert: ShoalStreamUnreadable
        expr: max by (job, checkpoint) (shoal_stream_backlog) < 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The checkpoint {{ $labels.checkpoint }} is damaged, or its source cannot be read.
          action: '`shoal streams` gives the reason.'
