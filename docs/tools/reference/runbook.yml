# What the runbook says of an alert besides its rows of problems/table.ts, as Markdown. An alert needs no entry here.

BrambleNoLeader: |-
  - **Means**: Locks and writes are unavailable, but no data is lost.
  - **Look at**: The Roles panel of *Cluster* shows whether the servers run. If most are down, follow [BrambleMajorityLost](#bramblemajoritylost). If they run, they cannot reach each other, and the Problems panel names the nodes that are cut off, or the broken links.
  - **Do**: [Allow UDP port 7700](firewall.md) between all nodes, in both directions. If the network is fine, `journalctl -u bramble -n 100` shows why the elections fail. The cluster resumes by itself once a majority is connected.

BrambleWritesStalled: |-
  - **Means**: No new lock is granted. Acknowledged writes are safe, and those that timed out may still take effect. Waiting for a lock does not count, and an idle cluster stalls only once a client tries a write.
  - **Look at**: The Problems panel of *Cluster* and `bramble status` name the nodes whose disks have stalled or are slow. On such a node, `sudo dmesg` shows the disk's errors. If no disk is named, look for lossy links, and for followers whose disks are full.
  - **Do**: Stop other programs that write heavily to those disks. If a disk stays stalled, switch that node off and on again, one node at a time, and then [move its data to an SSD](../../HARDWARE.md#sd-cards-and-ssds). Writes resume by themselves once a majority can write.

BrambleTwoLeaders: |-
  - **Means**: Raft never allows this within one cluster. Either two clusters have the same name, or somebody copied a data directory, or bramble has a bug.
  - **Look at**: Run `bramble status --servers HOST` for each server, and compare the cluster ids and node names. Different ids mean two clusters. The same node name on two machines means a copy.
  - **Do**: Stop one of the two leaders at once with `sudo systemctl stop bramble`, so that they do not grant the same lock. Keep all data directories, since each may have writes that the other lacks. If the configuration is correct, report a bug.

BrambleMajorityLost: |-
  - **Means**: The cluster is unavailable, but it loses nothing while it waits. The alert also fires if Prometheus reaches no agent at all.
  - **Look at**: The Roles panel of *Cluster* shows which servers are missing. Try to reach each of them with SSH.
  - **Do**: [Rescue](../recipes/recover-service.md#two-of-three-nodes-are-dead) the services that you need now, with `sudo bramble failover rescue NAME`. Then bring back enough of the missing servers for a majority, as the table says. Do not start a server on an empty disk now. It cannot vote until a majority has admitted it, so it would not help.

  | the missing node | remedy |
  |---|---|
  | does not respond to SSH | Check its power supply, its cable and the switch. |
  | has a new IP address, for example from a new router | [Move it to that address](new-addresses.md), which keeps its data. |
  | runs, but its server does not | Read `journalctl -u bramble -n 100`, fix the cause, and run `sudo systemctl restart bramble`. |
  | has lost its disk, and no majority has one | Follow [Disaster recovery](backup-restore.md#disaster-recovery). |

BrambleNoToleranceLeft: |-
  - **Means**: The cluster works, but one more failure will stop it.
  - **Look at**: `bramble status` shows a server that is unreachable or has a read-only or stalled disk. Otherwise, a [link is cut](#bramblelinkdown).
  - **Do**: Bring that server back, or [replace it](replace-node.md). Until then, do not reboot or upgrade any other node.

BrambleNodeDown: |-
  - **Means**: The cluster has one server less. If only the agent has stopped, [BrambleAgentDown](#brambleagentdown) fires instead.
  - **Look at**: `systemctl status bramble` shows whether the server runs, and `journalctl -u bramble` shows why it stopped. Raspberry Pi OS loses the journal at a reboot, unless you have set `bramble_keep_journal: true`.
  - **Do**: Fix that cause, and run `sudo systemctl restart bramble`. If SSH fails too, check the power supply, the cable and the SD card. If the node is dead, [replace it](replace-node.md).

BrambleNodeUnreachable: |-
  - **Means**: The server probably runs, but takes no part in the cluster. The alert also fires for a stopped server if Prometheus is not configured to scrape its agent.
  - **Look at**: The Packet loss panel of *Cluster* shows which directions are cut. On the node, `bramble doctor` reports a lost address, and `sudo nft list ruleset` shows the firewall.
  - **Do**: [Allow UDP port 7700](firewall.md) in both directions. If the node has another address now, [move it](new-addresses.md).

BrambleLinkDown: |-
  - **Means**: The cluster may still work, but the next election may need that link.
  - **Look at**: The Problems panel of *Cluster* names the two nodes. Check the firewall and the routes on both.
  - **Do**: Allow UDP port 7700 between every pair of servers, not only to the current leader.

BrambleLinkSlow: |-
  - **Means**: If the majority needs that link, every write is as slow.
  - **Look at**: The Problems panel of *Cluster* names the link, or the node if all its links are slow. If the Event loop lag panel of *Node* is high too, the node is overloaded, and the network is not the cause.
  - **Do**: Stop the transfer that saturates the link, or move other work off the node.

BramblePacketLoss: |-
  - **Means**: Retransmissions delay writes.
  - **Look at**: The Problems panel of *Cluster* names the link, or the node if all its links are lossy. On both nodes, `ip -s link` counts the errors of the network interface.
  - **Do**: Replace the cable, try another port of the switch, or use Ethernet instead of Wi-Fi.

BrambleLeaderFlapping: |-
  - **Means**: Writes stalled at each change.
  - **Look at**: Find what happens just before each change. On *Cluster*, Problem history names a slow disk or a bad link, and the graphs of fsync latency and packet loss also show briefer ones. On *Node*, Event loop lag points to an overloaded CPU.
  - **Do**: Replace that disk or cable, or move other work off the node.

BrambleFollowerLagging: |-
  - **Means**: If another server failed now, writes would wait until this one had caught up.
  - **Look at**: The Replication lag panel of *Cluster* shows whether the lag falls or grows.
  - **Do**: If it falls, wait, because that is normal after downtime. If it grows, the follower's disk or link is too slow for the load, so replace it.

BrambleFsyncSlow: |-
  - **Means**: Every write waits for the disks of a majority. A voter whose disk has stalled does not count towards the fault tolerance.
  - **Look at**: The fsync latency panel of *Node* shows when the disk is slow, and Bytes written per day shows how much it has to write.
  - **Do**: If the node is the leader, run `bramble transfer-leader`. Then [move its data to an SSD](../../HARDWARE.md#sd-cards-and-ssds).

BrambleUdpDrops: |-
  - **Means**: Either the socket's buffer is too small, or the server gets too little CPU time to empty it.
  - **Look at**: `sysctl net.core.rmem_max` should print at least 4194304. The Event loop lag panel of *Node* shows a lack of CPU time.
  - **Do**: If the value is lower, run `sudo sysctl -w net.core.rmem_max=4194304`, and restart the server. Also correct the file in `/etc/sysctl.d` that lowers it, or the next boot undoes this. Otherwise, move other work off the node.

BrambleUnderVoltage: |-
  - **Means**: The supply fell below 4.63 V. The Pi throttles, USB disks may disconnect, and writes may be corrupted.
  - **Look at**: The Firmware throttling flags panel of *Node* shows when it happens.
  - **Do**: Use the official power supply and a short cable, and give USB disks a supply of their own.

BrambleTooHot: |-
  - **Means**: The Pi lowers its speed.
  - **Look at**: The Temperature and CPU frequency panels of *Node* show by how much.
  - **Do**: Add a heat sink or a fan.

BrambleClockUnsynchronised: |-
  - **Means**: Locks do not depend on the time of day, but periodic jobs, [the times of records](../concepts/logs.md#times) and `bramble restore` do.
  - **Look at**: `timedatectl` shows whether a time service is active.
  - **Do**: Let the node reach a time server on UDP port 123. During an internet outage, you can wait.

BrambleStorageNearlyFull: |-
  - **Means**: Locks, elections and virtual addresses keep working, even when bramble refuses new data.
  - **Look at**: `df -h` shows which file system it is, and `sudo du -xh /var | sort -h | tail` shows what takes the space.
  - **Do**: Remove files that you do not need, or delete data with `bramble log delete NAME`, `bramble log trim NAME --before N` or `bramble kv delete KEY`. Deleted records and keys are gone for good. To keep them, first run `bramble backup FILE` on a machine with room.

  These commands work on a full disk, though a backup that is in progress may have to start again. Writes resume automatically. If the space does not return within seconds, look for the cause here:

  | case | remedy |
  |---|---|
  | The server logs `no room for a snapshot`. | The server frees space only after it has written a snapshot. Delete other files until the `neededBytes` of that line are free. |
  | The server logs `disk space is full`, and deletions time out. | The server has used up its reserved space. Delete other files. |
  | You trimmed a log that has no retention. | To free the start of a log, the server must copy the rest. It therefore waits until you have trimmed half the log, or more than the free space. Trim more records. A full disk has almost no free space, so there it is enough to trim 2 MiB. |

  A follower with a full disk cannot help to commit writes, and `bramble status` shows `disk full` for it. It catches up once the leader's snapshot fits, so delete other files there. You can also [give it an empty data directory](cluster.md#replace-a-disk). That discards its replica, so do it only while the other servers are healthy.

BrambleDiskReadOnly: |-
  - **Means**: After a disk error, the kernel has made a node's file system read-only. Its server cannot vote, and exits at the next write.
  - **Look at**: `sudo dmesg` on that node shows the errors. `mount` may still say `rw`.
  - **Do**: Run `sudo reboot` there, which repairs the file system. If the node does not return, or the error does, [replace its SD card](replace-node.md).

BrambleDiskDamaged: |-
  - **Means**: A server has found a damaged record or file on its disk, and has not been able to [repair it](../concepts/guarantees.md#damaged-disks) for a minute. It keeps serving locks, keys and all other records. A read of a damaged record waits, and fails at its timeout.
  - **Look at**: `bramble status` shows which members are down or run an older release, since those cannot give a copy. `journalctl -u bramble` on the node names the file.
  - **Do**: Start the members that are down, finish an upgrade, and make room if the disk is full. Then `bramble check-disks` confirms the repair. Until then, do not remove, erase or reflash another member, since it may have the only intact copy. Do not roll back either: the previous release would move all data of this server aside.

BrambleDiskRepaired: |-
  - **Means**: A disk has lost data, and its server has repaired it. Nothing is missing, but an SD card that has lost data usually loses more. A program that writes into a log's file in `files/` has the same effect.
  - **Look at**: `journalctl -u bramble` on the node names the files, and `sudo dmesg` shows read errors.
  - **Do**: Run `bramble check-disks`, so that the other members' copies are known to be intact. Then [replace the SD card](replace-node.md). The alert ends with the new card, or 15 days after the last repair.

BrambleRecordsLost: |-
  - **Means**: Records of a log are damaged on every server. A read of them fails with the reason `records-lost`, and all other records can be read. Every backup fails, so no old one expires, and a new member cannot catch up.
  - **Look at**: `bramble status` names the log and the offsets. A backup from before the damage has the records, and so may the disk of a former member, which the servers use if you add it again.
  - **Do**: Restart the servers soon, one at a time, because a start restores the records since the last snapshot from the WAL. If `bramble check-disks` still finds lost records, copy the log's file from `files/` in a data directory, since it has their bytes if only the index is damaged. Then run the commands that `bramble status` prints. They save the intact records before the lost ones, and then trim the log up to the next intact record, which deletes those earlier records too. Let consumers and workers pass them first; with `--skip-gaps` they continue after the lost ones. If the log has further lost records, `status` then shows the next ones. If the log holds the saved folder of a service, trimming it invalidates that save, so keep the service's node running, and restore the folder from there or from a backup.

BrambleTableNearlyFull: |-
  - **Means**: A full table, such as that of keys or sessions, refuses new entries.
  - **Look at**: `bramble doctor` names the table and the prefix that fills it, and `bramble gateway token list --tokens /etc/bramble/tokens.json` shows whose prefix that is. If the Table usage panel of *Cluster* climbs steadily, a program creates entries and never removes them.
  - **Do**: [Limit that API token](gateway.md#limits). Then take [that limit's way out](../reference/limits.md#limits-that-you-can-meet), since the cluster's limits cannot be raised. Take a backup before you delete keys or logs. The table `grants` has the locks that are held or awaited: `bramble lock list` names their clients, and `bramble lock release NAME --force` frees a single lock.

BrambleInternalErrors: |-
  - **Means**: The server has a bug. The request had no effect.
  - **Look at**: `journalctl -u bramble | grep 'internal error'` shows the client and the stack trace.
  - **Do**: Report the trace together with the output of `bramble version`. If the error recurs, stop that client.

BrambleGatewayDown: |-
  - **Means**: HTTP and Python clients must use another gateway.
  - **Look at**: `systemctl status bramble-gateway` shows the error. Exit code 78 means a fault in the configuration, usually an unreadable token file or certificate.
  - **Do**: Fix the cause, and run `sudo systemctl restart bramble-gateway`.

BrambleFaultOverdue: |-
  - **Means**: The node suffers from the fault until somebody ends it.
  - **Look at**: `bramble fault list` shows the fault and its node.
  - **Do**: Run `bramble fault clear`. If that fails, run `sudo systemctl restart bramble-agent` on that node, which clears all its faults.

BrambleVipUnheld: |-
  - **Means**: The service behind the [virtual address](../recipes/virtual-ip.md) is unreachable, unless only the holder's agent is down.
  - **Look at**: On each node, `journalctl -u 'bramble-vip@*'` says why that node does not take the address.
  - **Do**: Follow the table. If you no longer need the address, disable its unit on every node.

  | reason | remedy |
  |---|---|
  | The health check fails. | Repair the service on one node. `bramble check-health ADDRESS` runs the check as the unit does. |
  | The service keeps exiting. | [Correct its settings](../recipes/earlier-files.md#repair-broken-settings). |
  | The service is stopped, and the node with its files is off. | Switch that node on, or [resume elsewhere](../recipes/maintain-service.md#stop-edit-and-start). |
  | The cluster is unreachable. | Follow [BrambleMajorityLost](#bramblemajoritylost), because nobody holds an address without a majority. |
  | Another machine has the address. | Remove it there, for example by stopping keepalived. A node then takes it without a restart. |

BrambleVipConflict: |-
  - **Means**: Clients reach either machine. The holder keeps the address.
  - **Look at**: `bramble status` shows that machine's MAC address. Find it in the router's list of devices, or with `ip link` on each node.
  - **Do**: Remove the address there. If that machine runs a second bramble cluster, run `sudo systemctl disable --now bramble-vip@ADDRESS` on all nodes of that cluster. If the router has assigned the address, exclude it from the DHCP range.

BrambleVipPinned: |-
  - **Means**: bramble did not add the address, which usually dates from an outage. It stays there even if the service fails, and the `bramble-vip@` units keep restarting.
  - **Look at**: `bramble status` names the node.
  - **Do**: Run `sudo ip address delete 192.168.1.53/32 dev eth0` there, with your address and interface. A node takes it over within seconds.

BrambleVipLastResort: |-
  - **Means**: The service behind the [virtual address](../recipes/virtual-ip.md) may not work.
  - **Look at**: On each node, `bramble check-health ADDRESS` runs the check as the unit does, and shows its output.
  - **Do**: During an internet outage, wait. Otherwise repair the service on one node, or correct the check. The first node that recovers takes the address over.

BrambleJobOverdue: |-
  - **Means**: The work of a [periodic job](../recipes/cron-once.md) is not being done.
  - **Look at**: `bramble once list` shows the node and the exit code of the last run. If there is no recent run, nothing has called the job, so check cron and the clocks.
  - **Do**: Fix the cause, and run the job's command again. If you have retired the job, remove it with `bramble once delete NAME`.

BrambleFolderNotSaved: |-
  - **Means**: A service runs, but the changes to [its folder](../concepts/services.md) do not reach the cluster. A takeover would return it to the last save.
  - **Look at**: `bramble status` names the cause: a full disk, a folder that is too large or missing, or a holder without `--folder`.
  - **Do**: Fix the cause without stopping the service; saves resume by themselves. A folder that was deleted, replaced or purged [needs a restore](../recipes/recover-service.md#the-folder-is-gone) instead. To change its flags, stop the standbys first, so that none takes over with the last save. If the service no longer needs its folder, run `bramble folder delete NAME`.

BrambleFolderDiskFailing: |-
  - **Means**: The node has handed the service over if it ran it, and is no standby.
  - **Look at**: `sudo dmesg` on that node shows the disk's errors. `bramble status` says `newer files` if the node could not make its final save.
  - **Do**: Copy any newer files off the disk, and then reboot the node, which repairs its file system. It stands by again by itself. If the fault returns, [replace the disk](replace-node.md).

BrambleServiceCrashing: |-
  - **Means**: A stop after a failed probe counts too. The service may run now, but each crash interrupts it and can lose data.
  - **Look at**: `bramble status` names the last node and cause. There, read the service's own log, and `sudo journalctl -k --grep 'Out of memory'`.
  - **Do**: Remove the cause, such as a lack of memory. If the probe fails only because the service is busy, raise `--probe-timeout`. The alert ends once the last hour has fewer than three crashes.

BrambleServiceNotStarting: |-
  - **Means**: The service does not serve. Without a `--probe`, bramble waits for as long as systemd does.
  - **Look at**: `bramble status` names the node. There, `systemctl status UNIT` shows the start hook or the dependency for which the unit waits.
  - **Do**: Repair that, or send the service to another node with `bramble move NAME`. With a `--probe`, bramble ends such a start by itself.

BrambleServiceRescued: |-
  - **Means**: Somebody has [rescued a service](../recipes/recover-service.md#two-of-three-nodes-are-dead), so one node runs it without a majority. Its new data is only on that node, and nothing takes over if that node fails.
  - **Look at**: `bramble status` on that node shows the rescue's age, and which servers are missing.
  - **Do**: Bring back a majority, as for [BrambleMajorityLost](#bramblemajoritylost). The rescue then ends by itself, and its files are saved.

BrambleServiceDown: |-
  - **Means**: For example, a failover service runs nowhere or [fails at each start](../reference/service-rules.md#a-service-that-keeps-failing), its probe has never passed, its holder cannot leave a failing disk, or retention has removed records that a consumer had not processed.
  - **Look at**: `bramble status` gives [the row's state](console.md#services) and its cause. For a failover service, `sudo journalctl -u bramble-failover@NAME` on the named node has its error.
  - **Do**: Follow the remedy that `bramble status` prints, or look up the state in [Troubleshooting](troubleshooting.md#services-and-virtual-addresses). The units keep retrying, so the service returns once the cause is gone.

BrambleServiceDegraded: |-
  - **Means**: For example, a service has no ready standby, [runs by hand during a stop](../recipes/maintain-service.md#stop-edit-and-start) or [has left newer files behind](../recipes/recover-service.md#newer-files), a node [lacks its unit or folder](../reference/service-units.md#differences-between-nodes), or a queue has parked jobs, a failing worker or no workers.
  - **Look at**: `bramble status` gives [the row's state](console.md#services), and names the node.
  - **Do**: Follow the remedy that `bramble status` prints, or look up the state in [Troubleshooting](troubleshooting.md#services-and-virtual-addresses). If the state is intended, as for a consumer that runs only at night, silence the alert for that `name` in Alertmanager.

BrambleBackupTooOld: |-
  - **Means**: The newest verified [backup](backup-restore.md#automatic-backups) is older than the [maximum age](backup-restore.md#change-the-settings). The label `local` means that no node has stored one, and `remote` that none has copied one to the other machine.
  - **Look at**: On a node, `journalctl -u bramble-backup` shows the last attempt. The usual causes are a full disk, a cluster without a leader, and a destination that refuses the SSH key.
  - **Do**: Fix the cause, and take a backup at once with `sudo systemctl start bramble-backup`.

BrambleBackupNotCopied: |-
  - **Means**: The only node that copied [backups](backup-restore.md#automatic-backups) to another machine has been replaced or removed, or takes no backups any more.
  - **Look at**: `bramble status` shows which node made the last copy, and when.
  - **Do**: [Set up the copies](backup-restore.md#copy-backups-to-another-machine) on one node. If you no longer want them, run `bramble auto-backup enable --no-copy` on any node.

BrambleTwoClusters: |-
  - **Means**: A member or former member runs a second cluster, usually because it was switched off during a [restore](backup-restore.md#restore), or while an [emptied first server](cluster.md#replace-a-disk) founded a new cluster. Clients may reach either cluster, so a lock can have two holders, and a periodic job can run twice. A client that lists servers of both tries the other cluster whenever its leader stalls briefly. It then loses its locks, and its writes in flight have an unknown outcome.
  - **Look at**: `bramble doctor` names the nodes, and says which cluster is the old one. That one may have writes that the backup lacks; `bramble backup FILE --servers ADDRESS` saves them while it has a leader.
  - **Do**: On each node of the old cluster, [set its data aside](backup-restore.md#after-bramble-init-and-join). Then run `bramble invite` on a node of the restored cluster, and `bramble join` on each old node. If the restore was the mistake, do it the other way round.

BrambleNodeCrashing: |-
  - **Means**: The server may run now, but the cluster has one server less after each crash, and a crash of the leader interrupts writes.
  - **Look at**: `journalctl -u bramble` shows how the server ended, and `sudo journalctl -k --grep 'Out of memory'` whether the kernel killed it. After reboots, the Firmware throttling flags panel of *Node* shows a weak power supply.
  - **Do**: Remove the cause. The alert ends by itself once the last hour has fewer crashes.

BrambleClockWrong: |-
  - **Means**: Locks do not depend on the time of day, but periodic jobs and the ages of backups do. While that node leads, new records get [its wrong time](../concepts/logs.md#times), and keep it.
  - **Look at**: Compare the output of `date -u` on the nodes.
  - **Do**: Let the node reach a time server on UDP port 123.

BrambleAgentDown: |-
  - **Means**: The cluster is not affected, but nothing reports the disk, the services or the gateway of that node.
  - **Look at**: `journalctl -u bramble-agent` shows why the agent stopped. If it runs, Prometheus cannot reach it.
  - **Do**: Run `sudo systemctl restart bramble-agent`, or [allow TCP port 7710](firewall.md) from the monitoring host.

BrambleAgentOutdated: |-
  - **Means**: Prometheus has newer rules than that agent. Most problems of the node therefore show nowhere in Grafana, and fire no alert.
  - **Look at**: `bramble version` on the node shows its release.
  - **Do**: [Upgrade](upgrade.md) the node. After a rollback, install the rules and dashboards of that release again.

BrambleNodeExporterDown: |-
  - **Means**: Prometheus learns nothing of the node's temperature, free space, clock and backups.
  - **Look at**: `journalctl -u prometheus-node-exporter` shows why it stopped. If it runs, Prometheus cannot reach it.
  - **Do**: Run `sudo systemctl restart prometheus-node-exporter`, or [allow TCP port 9100](firewall.md) from the monitoring host.
BrambleNotificationsFailing: |-
  - **Means**: You may miss alerts. If no receiver accepts them, the [heartbeat](alerting.md#learn-that-the-whole-site-is-down) stops too. The label `kind` is `email`, `ntfy or webhook`, `heartbeat`, or `Alertmanager` if that program is down.
  - **Look at**: `journalctl -u prometheus-alertmanager` on each monitoring host has the receiver's response, such as 401 for an expired password or 429 for a used-up quota. It calls the heartbeat's receiver `discord`.
  - **Do**: Correct `monitoring_alerts`, and run `site.yml` and `test-alert.yml`. Alertmanager retries by itself, so the alert ends a few minutes after the receiver works again.
