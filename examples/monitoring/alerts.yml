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
