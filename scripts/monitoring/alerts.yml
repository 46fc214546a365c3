# SPDX-License-Identifier: BSD-2-Clause
# Alerts of xbd for Prometheus. `critical` wants somebody now, `warning` in working hours.
groups:
  - name: xbd
    rules:
      - alert: XbdHostSilent
        expr: up{job="xbd"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'No metrics from {{ $labels.instance }}'
          description: 'The host is down or cannot be reached, or "xbd metrics" does not run there: "systemctl status xbd-metrics".'
      - alert: XbdDaemonDown
        expr: xbd_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The daemon of {{ with $labels.node }}node {{ . }}{{ end }}{{ with $labels.volume }}volume {{ . }}{{ end }} on {{ $labels.instance }} does not answer'
          description: 'It hangs or has died. "xbd status" on that host says more, its log says why.'
      # Daemons that have ended or wait for something have no metrics: what there was within a day counts.
      - alert: XbdNodeGone
        expr: count by (node) (last_over_time(xbd_up{node!=""}[1d])) unless on (node) xbd_up{node!=""}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Storage node {{ $labels.node }} does not run any more'
          description: 'Its daemon has ended or cannot start: "systemctl status xbdd@{{ $labels.node }}" on its machine says why. If that was intended, silence this alert for a day.'
      - alert: XbdVolumeNotServed
        expr: count by (volume) (last_over_time(xbd_up{volume!=""}[1d])) unless on (volume) xbd_up{volume!=""}
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'No host serves volume {{ $labels.volume }} any more'
          description: 'Its export has ended, or waits: "systemctl status xbd-export@{{ $labels.volume }}" says for what. If that was intended, silence this alert for a day.'
      - alert: XbdVolumeDown
        expr: xbd_health{volume!="", state="down"} == 1 and on (instance, volume) xbd_volume_taken_over == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: 'Volume {{ $labels.volume }} does not serve requests'
          description: 'Too few of its nodes can be reached. "xbd status" on {{ $labels.instance }} names them and what helps.'
      - alert: XbdVolumeTakenOver
        expr: xbd_volume_taken_over == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The export of volume {{ $labels.volume }} on {{ $labels.instance }} serves nothing any more'
          description: 'Another host has taken the volume over. Stop this export, or restart it to take the volume back.'
      - alert: XbdVolumeAtRisk
        expr: xbd_health{volume!="", state="at risk"} == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'The next failure can stop volume {{ $labels.volume }}'
          description: 'Copies of it are missing. "xbd status" on {{ $labels.instance }} names the nodes and what helps.'
      - alert: XbdVolumeDegraded
        expr: xbd_health{volume!="", state="degraded"} == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'Volume {{ $labels.volume }} lacks copies'
          description: 'It is served, and another node may fail. "xbd status" on {{ $labels.instance }} says what is missing.'
      - alert: XbdResyncStuck
        expr: min_over_time(xbd_resync_bytes[15m]) > 0 and delta(xbd_resync_bytes[15m]) >= 0 and on (instance, volume, node) xbd_replicas{state="down"} == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The copies of {{ $labels.volume }} on node {{ $labels.node }} do not get complete'
          description: 'The node answers, but what it lacks gets no less: look at the load of its disk and of the network.'
      - alert: XbdStoreFailed
        expr: xbd_store_failed == 1
        labels: {severity: critical}
        annotations:
          summary: 'The disk of node {{ $labels.node }} has failed'
          description: 'Replace it, format the new one by "xbd store format" and start xbdd on it.'
      - alert: XbdStoreNoSpace
        expr: xbd_store_no_space == 1
        labels: {severity: critical}
        annotations:
          summary: 'The storage below the store of node {{ $labels.node }} is full'
          description: 'New data is refused there. Add space; the daemon notices by itself.'
      - alert: XbdStoreFull
        expr: xbd_store_free_bytes / xbd_store_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The store of node {{ $labels.node }} is nearly full: {{ $value | humanizePercentage }} free'
          description: 'Add nodes and call "xbd rebalance", or delete or trim data, before writes fail.'
      - alert: XbdStoreFillsUp
        expr: predict_linear(xbd_store_free_bytes[6h], 3 * 86400) < 0 and xbd_store_free_bytes / xbd_store_size_bytes < 0.5
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'At this rate the store of node {{ $labels.node }} is full within three days'
          description: 'Add nodes and call "xbd rebalance", or delete or trim data.'
      - alert: XbdDamagedBlocks
        expr: increase(xbd_store_blocks_bad_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'The disk of node {{ $labels.node }} returned damaged data'
          description: 'Good copies were used instead, and the damage is repaired. If it happens again, replace the disk.'
      - alert: XbdDiskErrors
        expr: increase(xbd_disk_errors_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Requests to the disk of node {{ $labels.node }} fail'
          description: 'The log of the daemon and "journalctl -k" on {{ $labels.instance }} say more.'
      - alert: XbdSlowWrites
        expr: histogram_quantile(0.99, sum by (instance, volume, le) (rate(xbd_latency_seconds_bucket{stage="whole", operation="write"}[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Writes to volume {{ $labels.volume }} take up to {{ $value | humanizeDuration }}'
          description: '"xbd trace {{ $labels.volume }}" on {{ $labels.instance }} shows where the time goes.'
      - alert: XbdNetworkPathWorse
        expr: xbd_network_path{node!="", part="receiving", path="udp"} == 1 and xbd_network_path offset 1h == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.node }} gets its packets by UDP sockets, and got them by XDP an hour ago'
          description: 'All works, but costs more processor time. "xbd doctor" on {{ $labels.instance }} says why.'
      - alert: XbdForeignPackets
        expr: sum by (instance, node, volume) (rate(xbd_packets_total{verdict=~"KEY|TAG|SEAL"}[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} gets packets that are signed with other keys'
          description: 'A host of the cluster has another key file ("xbd key status"), or somebody else sends them.'
      - alert: XbdCertificateEnds
        expr: xbd_volume_certificate_seconds < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: 'The certificate for NBD clients of volume {{ $labels.volume }} ends in {{ $value | humanizeDuration }}'
          description: 'Put a new server-cert.pem in place on {{ $labels.instance }}; no restart is needed.'
      - alert: XbdCaCertificateExpires
        expr: xbd_volume_tls_file_seconds{file="ca-cert.pem"} < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: 'A CA certificate for NBD clients of volume {{ $labels.volume }} expires within 14 days, or has expired'
          description: 'Renew it in ca-cert.pem on {{ $labels.instance }}, or remove it if unused; no restart is needed.'
      - alert: XbdRevocationListExpired
        expr: xbd_volume_tls_file_seconds{file="ca-crl.pem"} < 0
        labels: {severity: warning}
        annotations:
          summary: 'A certificate revocation list of volume {{ $labels.volume }} has expired'
          description: 'It still applies, but may lack later revocations. Renew ca-crl.pem on {{ $labels.instance }}.'
      - alert: XbdTlsFilesUnusable
        expr: xbd_volume_tls_files_usable == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The TLS files of volume {{ $labels.volume }} are unreadable or invalid'
          description: 'Older ones stay in use, but a restart would fail. "xbd status" on {{ $labels.instance }} names the file.'
