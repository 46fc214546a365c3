# SPDX-License-Identifier: BSD-2-Clause
# Alerts of xbd for Prometheus. `critical` needs action now, `warning` in working hours.
# `findings` lists the codes of xbd-findings(7) that an alert covers; XbdFinding covers all others.
groups:
  - name: xbd
    rules:
      - alert: XbdHostSilent
        expr: up{job="xbd"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'No metrics from {{ $labels.instance }}'
          description: 'The host is down or unreachable, or "xbd metrics" does not run there: see "systemctl status xbd-metrics".'
      - alert: XbdDaemonDown
        expr: xbd_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The daemon of {{ with $labels.node }}node {{ . }}{{ end }}{{ with $labels.volume }}volume {{ . }}{{ end }} on {{ $labels.instance }} does not respond'
          description: 'It is blocked, has exited or cannot be queried. See "xbd status" on that host, and the log of the daemon.'
          findings: 'DAEMON_EXITED DAEMON_UNRESPONSIVE DAEMON_DENIED DAEMON_QUERY_FAILED'
      # A daemon that has exited or is waiting has no xbd_up, so these compare with the last day.
      - alert: XbdNodeGone
        expr: count by (node) (last_over_time(xbd_up{node!=""}[1d])) unless on (node) xbd_up{node!=""}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Storage node {{ $labels.node }} is no longer running'
          description: 'Its daemon has exited or cannot start: see "systemctl status xbdd@{{ $labels.node }}" on its host. If this is intended, silence the alert for a day.'
      - alert: XbdVolumeNotServed
        expr: count by (volume) (last_over_time(xbd_up{volume!=""}[1d])) unless on (volume) xbd_up{volume!=""}
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'No host serves volume {{ $labels.volume }}'
          description: 'Its export has exited or is waiting: see "systemctl status xbd-export@{{ $labels.volume }}". If this is intended, silence the alert for a day.'
      - alert: XbdVolumeDown
        expr: xbd_health{volume!="", state="down"} == 1 and on (instance, volume) xbd_volume_taken_over == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: 'Volume {{ $labels.volume }} does not serve requests'
          description: 'Too few of its nodes are usable. "xbd status" on {{ $labels.instance }} shows the cause and remedy.'
          findings: 'VOLUME_OPENING VOLUME_NO_QUORUM VOLUME_WRITES_MISSING VOLUME_SUPERSEDED VOLUME_AWAITS_NODE REQUESTS_BLOCKED'
      - alert: XbdClientsWait
        expr: max by (volume, code) (xbd_finding{code=~"EXPORT_WAITING|OWNER_UNRESPONSIVE|OWNER_NOT_BACK"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'An export of volume {{ $labels.volume }} serves no I/O: {{ $labels.code }}'
          description: '"xbd status" on any host that has the metadata shows the cause and remedy.'
          findings: 'EXPORT_WAITING OWNER_UNRESPONSIVE OWNER_NOT_BACK'
      - alert: XbdVolumeTakenOver
        expr: xbd_volume_taken_over == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The export of volume {{ $labels.volume }} on {{ $labels.instance }} no longer serves I/O'
          description: 'Another host has taken the volume over. Stop this export, or restart it to take the volume back.'
          findings: 'EXPORT_FENCED'
      - alert: XbdVolumeAtRisk
        expr: xbd_health{volume!="", state="at risk"} == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'One more failure can stop volume {{ $labels.volume }}'
          description: 'Replicas are missing. "xbd status" on {{ $labels.instance }} shows the nodes and the remedy.'
      - alert: XbdVolumeDegraded
        expr: xbd_health{volume!="", state="degraded"} == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'Volume {{ $labels.volume }} lacks replicas'
          description: 'It is served and tolerates another node failure. "xbd status" on {{ $labels.instance }} shows what is missing.'
      - alert: XbdResyncStuck
        expr: min_over_time(xbd_resync_bytes[15m]) > 0 and delta(xbd_resync_bytes[15m]) >= 0 and on (instance, volume, node) xbd_replicas{state="down"} == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The resync of volume {{ $labels.volume }} on node {{ $labels.node }} makes no progress'
          description: 'The node responds, but does not catch up: check the load on its disk and on the network.'
          findings: 'REPLICAS_RESYNCING'
      - alert: XbdDiskHung
        expr: xbd_finding{code=~"STORE_HUNG|NODE_DISK_HUNG", scope=""}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The disk of node {{ $labels.node }} completes no requests'
          description: 'Check "journalctl -k" on its host, and replace the disk if it stays hung.'
          findings: 'STORE_HUNG NODE_DISK_HUNG'
      - alert: XbdStoreFailed
        expr: xbd_store_failed == 1
        labels: {severity: critical}
        annotations:
          summary: 'The disk of node {{ $labels.node }} has failed'
          description: 'Replace it; see "Replacing a dead disk" in xbd(7).'
          findings: 'STORE_FAILED'
      - alert: XbdStoreNoSpace
        expr: xbd_store_no_space == 1
        labels: {severity: critical}
        annotations:
          summary: 'The storage below the store of node {{ $labels.node }} is full'
          description: 'New data is refused there. Add space; xbdd detects it automatically.'
          findings: 'STORE_NO_SPACE'
      - alert: XbdStoreFull
        expr: xbd_store_free_bytes / xbd_store_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The store of node {{ $labels.node }} is nearly full: {{ $value | humanizePercentage }} free'
          description: 'Add nodes and run "xbd rebalance", or delete or trim data, before writes fail.'
          findings: 'STORE_NEARLY_FULL'
      - alert: XbdStoreFillsUp
        expr: predict_linear(xbd_store_free_bytes[6h], 3 * 86400) < 0 and xbd_store_free_bytes / xbd_store_size_bytes < 0.5
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'At the current rate, the store of node {{ $labels.node }} will be full within three days'
          description: 'Add nodes and run "xbd rebalance", or delete or trim data.'
      - alert: XbdDamagedBlocks
        expr: increase(xbd_store_blocks_bad_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'The disk of node {{ $labels.node }} returned damaged data'
          description: 'Other replicas were used instead, and the damage is repaired. Replace the disk if this recurs.'
          findings: 'BLOCK_DAMAGED'
      - alert: XbdDiskErrors
        expr: increase(xbd_disk_errors_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Requests to the disk of node {{ $labels.node }} fail'
          description: 'See the log of the daemon and "journalctl -k" on {{ $labels.instance }}.'
          findings: 'DISK_ERROR'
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
          summary: 'Node {{ $labels.node }} has fallen back from XDP to UDP sockets within the last hour'
          description: 'This only costs CPU time. "xbd doctor" on {{ $labels.instance }} shows the cause.'
      - alert: XbdForeignPackets
        expr: sum by (instance, node, volume, worker) (rate(xbd_packets_total{verdict=~"KEY|TAG|SEAL"}[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} receives packets that are signed with other keys'
          description: 'A host of the cluster has another key file (see "xbd key status"), or an unauthenticated peer sends them.'
          findings: 'PACKETS_UNAUTHENTIC'
      - alert: XbdCertificateEnds
        expr: xbd_volume_certificate_seconds < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: 'The certificate for NBD clients of volume {{ $labels.volume }} expires in {{ $value | humanizeDuration }}'
          description: 'Put a new server-cert.pem in place on {{ $labels.instance }}; no restart is needed.'
          findings: 'CERTIFICATE_EXPIRING CERTIFICATE_EXPIRED'
      - alert: XbdCaCertificateExpires
        expr: xbd_volume_tls_file_seconds{file="ca-cert.pem"} < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: 'A CA certificate for NBD clients of volume {{ $labels.volume }} expires within 14 days, or has expired'
          description: 'Renew it in ca-cert.pem on {{ $labels.instance }}, or remove it if unused; no restart is needed.'
          findings: 'CERTIFICATE_EXPIRING CERTIFICATE_EXPIRED'
      - alert: XbdRevocationListExpired
        expr: xbd_volume_tls_file_seconds{file="ca-crl.pem"} < 0
        labels: {severity: warning}
        annotations:
          summary: 'A certificate revocation list of volume {{ $labels.volume }} has expired'
          description: 'It still applies, but may lack later revocations. Renew ca-crl.pem on {{ $labels.instance }}.'
          findings: 'CRL_EXPIRED'
      - alert: XbdTlsFilesUnusable
        expr: xbd_volume_tls_files_usable == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The TLS files of volume {{ $labels.volume }} are unreadable or invalid'
          description: 'Older ones stay in use, but a restart would fail. "xbd status" on {{ $labels.instance }} names the file.'
          findings: 'TLS_FILES_INVALID'
      - alert: XbdMetadataUnusable
        expr: max by (code) (xbd_finding{code=~"ETCD_NO_QUORUM|METADATA_EMPTY|METADATA_OUTDATED|ETCD_ALARM"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'The metadata is not fully usable: {{ $labels.code }}'
          description: 'Running exports continue, but lost replicas are not replaced. "xbd status" shows the cause and remedy.'
          findings: 'ETCD_NO_QUORUM METADATA_EMPTY METADATA_OUTDATED ETCD_ALARM'
      - alert: XbdEtcdMemberDown
        expr: max(xbd_finding{code="ETCD_MEMBER_DOWN"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A member of etcd does not work'
          description: '"xbd status" on any host that has the metadata shows the cause and remedy.'
          findings: 'ETCD_MEMBER_DOWN'
      - alert: XbdEtcdAtRisk
        expr: max(xbd_finding{code="ETCD_NO_SPARE"})
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: 'The loss of one more member ends the quorum of etcd'
          description: 'Bring the missing members back, or add members until three work.'
          findings: 'ETCD_NO_SPARE'
      # Every host of a managed cluster reports all hosts.
      - alert: XbdHostDown
        expr: max by (host) (xbd_host_up) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Host {{ $labels.host }} is down or cut off'
          description: 'Bring it back; if it is lost, see "Replacing a server" in xbd(7).'
          findings: 'HOST_DOWN'
      - alert: XbdManagerMissing
        expr: max by (code) (xbd_finding{code=~"MANAGER_MISSING|NOTIFIER_MISSING"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'No manager heals or watches the cluster: {{ $labels.code }}'
          description: 'See "systemctl status xbd-manager" on the hosts.'
          findings: 'MANAGER_MISSING NOTIFIER_MISSING'
      - alert: XbdManagerPaused
        expr: max(xbd_manager_paused) == 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: 'The manager has been paused for a day'
          description: 'Lost replicas are not replaced. Run "xbd manager resume".'
      - alert: XbdSwapOnVolume
        expr: max by (volume) (xbd_finding{code="SWAP_ON_VOLUME"})
        labels: {severity: critical}
        annotations:
          summary: 'A host swaps to volume {{ $labels.volume }}, and can freeze'
          description: 'Move the swap space to a local disk. "xbd status" names the host.'
          findings: 'SWAP_ON_VOLUME'
      - alert: XbdDiskDead
        expr: max by (host, node, path, serial) (xbd_host_disk_dead) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Disk {{ $labels.path }}{{ with $labels.serial }} (serial number {{ . }}){{ end }} in host {{ $labels.host }} is dead'
          description: 'Put in a new disk, and run "xbd node join DISK --replaces {{ $labels.node }}" there.'
      - alert: XbdVolumeWithoutReplica
        expr: max by (volume) (xbd_finding{code="VOLUME_NO_REPLICA"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'No node that responds has a complete replica of volume {{ $labels.volume }}'
          description: 'Bring back its other disks; if they are lost, see "A lost disk" in xbd(7).'
          findings: 'VOLUME_NO_REPLICA'
      - alert: XbdStandbyMissing
        expr: max by (volume) (xbd_finding{code=~"STANDBY_NOT_RUNNING|STANDBY_HOST_DOWN|STANDBY_HOST_UNKNOWN"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A named standby of volume {{ $labels.volume }} does not run'
          description: '"xbd status" on any host shows the host and the remedy.'
          findings: 'STANDBY_NOT_RUNNING STANDBY_HOST_DOWN STANDBY_HOST_UNKNOWN'
      - alert: XbdOneLossStopsIt
        expr: max by (volume, code) (xbd_finding{code=~"STANDBYS_NOT_SPREAD|VOLUME_NOT_SPREAD|VOLUME_NEEDS_WITNESS|VOLUME_NEEDS_THREE|VOLUME_NEEDS_PAIR|VOTERS_NOT_SPREAD|VOTER_NEEDS_ETCD"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The loss of one host, rack or zone would stop {{ with $labels.volume }}volume {{ . }}{{ else }}the metadata{{ end }}'
          description: 'The cluster has the means to prevent that. "xbd status" on any host shows the remedy.'
          findings: 'STANDBYS_NOT_SPREAD VOLUME_NOT_SPREAD VOLUME_NEEDS_WITNESS VOLUME_NEEDS_THREE VOLUME_NEEDS_PAIR VOTERS_NOT_SPREAD VOTER_NEEDS_ETCD'
      - alert: XbdMirrorBehind
        expr: max by (volume) (xbd_finding{code="MIRROR_BEHIND"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The copy of volume {{ $labels.volume }} at the second site is {{ printf "max(xbd_mirror_age_seconds{volume=%q})" $labels.volume | query | first | value | humanizeDuration }} old'
          description: 'A failover would lose the writes since then. "xbd status" at the primary site shows the cause.'
          findings: 'MIRROR_BEHIND'
      - alert: XbdMirrorDiverged
        expr: max by (volume) (xbd_finding{code="MIRROR_DIVERGED"})
        labels: {severity: critical}
        annotations:
          summary: 'The other site of volume {{ $labels.volume }} was promoted'
          description: 'Stop its clients at this site, and run "xbd mirror resync {{ $labels.volume }}".'
          findings: 'MIRROR_DIVERGED'
      - alert: XbdFinding
        expr: xbd_finding{code!~"DAEMON_EXITED|DAEMON_UNRESPONSIVE|DAEMON_DENIED|DAEMON_QUERY_FAILED|VOLUME_OPENING|VOLUME_NO_QUORUM|VOLUME_WRITES_MISSING|VOLUME_SUPERSEDED|VOLUME_AWAITS_NODE|REQUESTS_BLOCKED|STORE_HUNG|NODE_DISK_HUNG|EXPORT_FENCED|REPLICAS_RESYNCING|STORE_FAILED|STORE_NO_SPACE|STORE_NEARLY_FULL|BLOCK_DAMAGED|DISK_ERROR|PACKETS_UNAUTHENTIC|CERTIFICATE_EXPIRING|CERTIFICATE_EXPIRED|CRL_EXPIRED|TLS_FILES_INVALID|EXPORT_WAITING|OWNER_UNRESPONSIVE|OWNER_NOT_BACK|ETCD_NO_QUORUM|METADATA_EMPTY|METADATA_OUTDATED|ETCD_ALARM|ETCD_MEMBER_DOWN|ETCD_NO_SPARE|HOST_DOWN|STANDBY_NOT_RUNNING|STANDBY_HOST_DOWN|STANDBY_HOST_UNKNOWN|STANDBYS_NOT_SPREAD|VOLUME_NOT_SPREAD|VOLUME_NEEDS_WITNESS|VOLUME_NEEDS_THREE|VOLUME_NEEDS_PAIR|VOTERS_NOT_SPREAD|VOTER_NEEDS_ETCD|VOLUME_NO_REPLICA|MIRROR_BEHIND|MIRROR_DIVERGED|MANAGER_MISSING|NOTIFIER_MISSING|SWAP_ON_VOLUME"} unless xbd_finding{scope='cluster'}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.code }} for {{ with $labels.volume }}volume {{ . }} {{ end }}{{ with $labels.node }}node {{ . }} {{ end }}on {{ $labels.instance }}'
          description: '"xbd status" on {{ $labels.instance }} and xbd-findings(7) show the cause and remedy.'
      # Every host that has the metadata reports these.
      - alert: XbdClusterFinding
        expr: max by (volume, node, host, code) (xbd_finding{scope="cluster", code!~"EXPORT_WAITING|OWNER_UNRESPONSIVE|OWNER_NOT_BACK|ETCD_NO_QUORUM|METADATA_EMPTY|METADATA_OUTDATED|ETCD_ALARM|ETCD_MEMBER_DOWN|ETCD_NO_SPARE|HOST_DOWN|STANDBY_NOT_RUNNING|STANDBY_HOST_DOWN|STANDBY_HOST_UNKNOWN|STANDBYS_NOT_SPREAD|VOLUME_NOT_SPREAD|VOLUME_NEEDS_WITNESS|VOLUME_NEEDS_THREE|VOLUME_NEEDS_PAIR|VOTERS_NOT_SPREAD|VOTER_NEEDS_ETCD|VOLUME_NO_REPLICA|MIRROR_BEHIND|MIRROR_DIVERGED|MANAGER_MISSING|NOTIFIER_MISSING|SWAP_ON_VOLUME"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.code }}{{ with $labels.volume }} for volume {{ . }}{{ end }}{{ with $labels.node }} on node {{ . }}{{ end }}{{ with $labels.host }} on host {{ . }}{{ end }}'
          description: '"xbd status" on any host that has the metadata and xbd-findings(7) show the cause and remedy.'
