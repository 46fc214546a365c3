# SPDX-License-Identifier: BSD-2-Clause
# Series that vanish raise alerts which last: promtool test rules FILE
rule_files: [../../scripts/monitoring/alerts.yml]
evaluation_interval: 1m
tests:
  - name: an export ends and waits, a node does not start again; the others go on
    interval: 1m
    input_series:
      - {series: 'xbd_up{instance="a", volume="gone"}', values: '1x10 _x300'}
      - {series: 'xbd_up{instance="a", volume="moved"}', values: '1x10 _x300'}
      - {series: 'xbd_up{instance="b", volume="moved"}', values: '_x9 1x300'}
      - {series: 'xbd_up{instance="a", node="n1"}', values: '1x10 _x300'}
      - {series: 'xbd_up{instance="b", node="n2"}', values: '1x310'}
    alert_rule_test:
      - {eval_time: 10m, alertname: XbdVolumeNotServed}
      - {eval_time: 10m, alertname: XbdNodeGone}
      - &volume
        eval_time: 20m
        alertname: XbdVolumeNotServed
        exp_alerts:
          - exp_labels: {severity: critical, volume: gone}
            exp_annotations:
              summary: 'No host serves volume gone'
              description: 'Its export has exited or is waiting: see "systemctl status xbd-export@gone". If this is intended, silence the alert for a day.'
      - {<<: *volume, eval_time: 5h}
      - &node
        eval_time: 30m
        alertname: XbdNodeGone
        exp_alerts:
          - exp_labels: {severity: warning, node: n1}
            exp_annotations:
              summary: 'Storage node n1 is no longer running'
              description: 'Its daemon has exited or cannot start: see "systemctl status xbdd@n1" on its host. If this is intended, silence the alert for a day.'
      - {<<: *node, eval_time: 5h}
  - interval: 1m
    input_series:
      - {series: 'xbd_finding{instance="a", volume="db", code="MIRROR_BEHIND", scope="cluster"}', values: '1x30'}
      - {series: 'xbd_mirror_age_seconds{instance="a", volume="db", role="secondary"}', values: '0+60x30'}
    alert_rule_test:
      - {eval_time: 20m, alertname: XbdClusterFinding}
      - eval_time: 10m
        alertname: XbdMirrorBehind
        exp_alerts:
          - exp_labels: {severity: warning, volume: db}
            exp_annotations:
              findings: MIRROR_BEHIND
              summary: 'The copy of volume db at the second site is 10m 0s old'
              description: 'A failover would lose the writes since then. "xbd status" at the primary site shows the cause.'
  - name: all hosts report a host and a disk, which raise one alert each
    interval: 1m
    input_series:
      - {series: 'xbd_host_up{instance="a", host="h3"}', values: '0x10'}
      - {series: 'xbd_host_up{instance="b", host="h3"}', values: '0x10'}
      - {series: 'xbd_host_up{instance="b", host="h2"}', values: '1x10'}
      - {series: 'xbd_host_disk_dead{instance="a", host="h2", node="n2", path="/dev/sdb", serial="S1"}', values: '1x10'}
      - {series: 'xbd_host_disk_dead{instance="b", host="h2", node="n2", path="/dev/sdb", serial="S1"}', values: '1x10'}
      - {series: 'xbd_finding{instance="a", part="manager", code="MANAGER_MISSING", scope="cluster"}', values: '1x10'}
      - {series: 'xbd_finding{instance="b", part="manager", code="MANAGER_MISSING", scope="cluster"}', values: '1x10'}
    alert_rule_test:
      - eval_time: 5m
        alertname: XbdManagerMissing
        exp_alerts:
          - exp_labels: {severity: critical, code: MANAGER_MISSING}
            exp_annotations:
              findings: MANAGER_MISSING NOTIFIER_MISSING
              summary: 'No manager heals or watches the cluster: MANAGER_MISSING'
              description: 'See "systemctl status xbd-manager" on the hosts.'
      - eval_time: 5m
        alertname: XbdHostDown
        exp_alerts:
          - exp_labels: {severity: critical, host: h3}
            exp_annotations:
              findings: HOST_DOWN
              summary: 'Host h3 is down or cut off'
              description: 'Bring it back; if it is lost, see "Replacing a server" in xbd(7).'
      - eval_time: 5m
        alertname: XbdDiskDead
        exp_alerts:
          - exp_labels: {severity: critical, host: h2, node: n2, path: /dev/sdb, serial: S1}
            exp_annotations:
              summary: 'Disk /dev/sdb (serial number S1) in host h2 is dead'
              description: 'Put in a new disk, and run "xbd node join DISK --replaces n2" there.'
