# Written by dashboards/build.ts from dashboards/alerts.ts; change it there.
groups:
  - name: bramble
    rules:
      - alert: BrambleNoLeader
        expr: ((max by (cluster) (bramble_has_leader{}) or max by (cluster) (0 * up{job="bramble"}))) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Cluster {{ $labels.cluster }} has no leader: no lock is granted and nothing is written"
          runbook: dashboards/RUNBOOK.md#bramblenoleader
      - alert: BrambleTwoLeaders
        expr: count_values by (cluster) ("term", bramble_term{} and on (cluster, node) (bramble_server_role{role="leader"} == 1)) > 1
        for: 0s
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.cluster }} has {{ $value }} leaders in term {{ $labels.term }}, which must never be
          runbook: dashboards/RUNBOOK.md#brambletwoleaders
      - alert: BrambleMajorityLost
        expr: ((floor((max by (cluster) (bramble_voters{} and on (cluster, node) bramble_has_leader{} == 1) or max by (cluster) (bramble_voters{}) or count by (cluster) (up{job="bramble"})) / 2) + 1) - sum by (cluster) ((max by (cluster, node) (bramble_server_up{}) or max by (cluster, node) (up{job="bramble"}))) > 0) unless on (cluster) (clamp_min((max by (cluster) (bramble_voters_reachable{}) or max by (cluster) (0 * up{job="bramble"})) - (floor((max by (cluster) (bramble_voters{} and on (cluster, node) bramble_has_leader{} == 1) or max by (cluster) (bramble_voters{}) or count by (cluster) (up{job="bramble"})) / 2) + 1), -1) >= 0)
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.cluster }} needs {{ $value }} more of its servers to go on
          runbook: dashboards/RUNBOOK.md#bramblemajoritylost
      - alert: BrambleNoToleranceLeft
        expr: (clamp_min((max by (cluster) (bramble_voters_reachable{}) or max by (cluster) (0 * up{job="bramble"})) - (floor((max by (cluster) (bramble_voters{} and on (cluster, node) bramble_has_leader{} == 1) or max by (cluster) (bramble_voters{}) or count by (cluster) (up{job="bramble"})) / 2) + 1), -1)) == 0 and on (cluster) ((max by (cluster) (bramble_voters{} and on (cluster, node) bramble_has_leader{} == 1) or max by (cluster) (bramble_voters{}) or count by (cluster) (up{job="bramble"})) > 2)
        for: 60s
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.cluster }} works, but stops when one more server fails
          runbook: dashboards/RUNBOOK.md#bramblenotoleranceleft
      - alert: BrambleNodeDown
        expr: (max by (cluster, node) (bramble_server_up{}) or max by (cluster, node) (up{job="bramble"})) == 0
        for: 60s
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.node }} of {{ $labels.cluster }} does not answer
          runbook: dashboards/RUNBOOK.md#bramblenodedown
      - alert: BrambleLeaderFlapping
        expr: quantile by (cluster) (0.5, increase(bramble_leader_changes_total{}[15m])) >= 4
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.cluster }} changed its leader {{ printf "%.0f" $value }} times in 15 minutes
          runbook: dashboards/RUNBOOK.md#brambleleaderflapping
      - alert: BrambleFollowerLagging
        expr: clamp_min(max by (cluster) (bramble_commit_index{} offset 10s) - on (cluster) group_right () max by (cluster, node) (bramble_applied_index{}), 0) > 0
        for: 60s
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.node }} of {{ $labels.cluster }} is more than ten seconds behind, by {{ $value }} entries
          runbook: dashboards/RUNBOOK.md#bramblefollowerlagging
      - alert: BrambleFsyncSlow
        expr: (histogram_quantile(0.99, sum by (cluster, node, le) (rate(bramble_fsync_duration_seconds_bucket{}[5m]))) >= 0) > 0.5 and on (cluster, node) (sum by (cluster, node) (increase(bramble_fsync_duration_seconds_bucket{le="+Inf"}[5m])) - sum by (cluster, node) (increase(bramble_fsync_duration_seconds_bucket{le="0.3"}[5m])) > 2) or max by (cluster, node) (bramble_disk_stalled_seconds{}) > 5
        for: 120s
        labels:
          severity: warning
        annotations:
          summary: The disk of node {{ $labels.node }} takes {{ $value | humanizeDuration }} to keep a write
          runbook: dashboards/RUNBOOK.md#bramblefsyncslow
      - alert: BrambleUdpDrops
        expr: sum by (cluster, node) (rate(bramble_socket_drops_total{}[5m])) > 1
        for: 120s
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.node }} loses {{ $value | humanize }} datagrams a second for want of socket buffer
          runbook: dashboards/RUNBOOK.md#brambleudpdrops
      - alert: BrambleUnderVoltage
        expr: max by (cluster, node) (bramble_pi_throttled{condition="under-voltage"} or ceil(node_hwmon_in_lcrit_alarm_volts{})) > 0 or sum by (cluster, node) (increase(bramble_pi_throttled_total{condition="under-voltage"}[5m])) > 0
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: The power supply of node {{ $labels.node }} is too weak
          runbook: dashboards/RUNBOOK.md#brambleundervoltage
      - alert: BrambleTooHot
        expr: max by (cluster, node) (node_thermal_zone_temp{type="cpu-thermal"}) > 80
        for: 120s
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.node }} is at {{ $value | humanize }} °C and slows itself down
          runbook: dashboards/RUNBOOK.md#brambletoohot
      - alert: BrambleClockUnsynchronised
        expr: max by (cluster, node) (node_timex_sync_status{}) == 0
        for: 900s
        labels:
          severity: warning
        annotations:
          summary: The clock of node {{ $labels.node }} follows no time server
          runbook: dashboards/RUNBOOK.md#brambleclockunsynchronised
      - alert: BrambleStorageNearlyFull
        expr: max by (cluster, node) (bramble_disk_space_state{}) > 0 or min by (cluster, node) (node_filesystem_avail_bytes{fstype=~"ext4|btrfs|xfs|f2fs",mountpoint=~"/|/var|/var/lib|/var/lib/bramble"} / node_filesystem_size_bytes{fstype=~"ext4|btrfs|xfs|f2fs",mountpoint=~"/|/var|/var/lib|/var/lib/bramble"}) < 0.1
        for: 60s
        labels:
          severity: warning
        annotations:
          summary: A disk of node {{ $labels.node }} is nearly full
          runbook: dashboards/RUNBOOK.md#bramblestoragenearlyfull
      - alert: BrambleTableNearlyFull
        expr: max by (cluster, table) (bramble_table_used{} / bramble_table_limit{} and on (cluster, node) bramble_has_leader{} == 1) > 0.8
        for: 30s
        labels:
          severity: warning
        annotations:
          summary: Table {{ $labels.table }} of cluster {{ $labels.cluster }} is at {{ $value | humanizePercentage }} of its limit
          runbook: dashboards/RUNBOOK.md#brambletablenearlyfull
      - alert: BrambleInternalErrors
        expr: sum by (cluster, node) (increase(bramble_internal_errors_total{}[5m])) > 0
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.node }} of {{ $labels.cluster }} failed a request with an internal error
          runbook: dashboards/RUNBOOK.md#brambleinternalerrors
      - alert: BrambleGatewayDown
        expr: max by (cluster, node) (bramble_gateway_up{}) == 0
        for: 60s
        labels:
          severity: warning
        annotations:
          summary: The gateway of node {{ $labels.node }} does not answer
          runbook: dashboards/RUNBOOK.md#bramblegatewaydown
      - alert: BrambleFaultOverdue
        expr: min by (cluster, node, kind, peer) (bramble_fault_expires_seconds{}) < -10
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: An injected fault ({{ $labels.kind }}) on node {{ $labels.node }} is past its end and still there
          runbook: dashboards/RUNBOOK.md#bramblefaultoverdue
