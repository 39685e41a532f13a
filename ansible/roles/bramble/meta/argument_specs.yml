---
argument_specs:
  main:
    short_description: The server, agent, gateway and backup timer on each node, and the cluster's membership
    options:
      bramble_group:
        description: The inventory group of the cluster's nodes, for use in your own playbook. bramble's playbooks need the group `bramble`.
        type: str
      bramble_cluster:
        description: The cluster's name. It cannot change after the cluster has formed.
        type: str
      bramble_name:
        description: >-
          The node's member ID: 1 to 32 of a-z, 0-9 and -. By default, its inventory name up to the first dot, so that `node1.local`
          becomes `node1`. It cannot change while the node has data.
        type: str
      bramble_address:
        description: >-
          The IPv4 address at which other nodes and clients reach this node. By default, ansible_host if that is an address. Otherwise
          a member keeps its address, and a new node takes the one that SSH reached.
        type: str
      bramble_port:
        description: The servers' UDP port, for both peers and clients.
        type: int
      bramble_agent_port:
        description: The agents' TCP port, for metrics, fault injection and the console.
        type: int
      bramble_gateway_listen:
        description: >-
          The address and TCP port of each node's HTTP gateway. `0.0.0.0:7780` opens it to the network, for clients with an API token
          from tokens.json.
        type: str
      bramble_gateway_certificate:
        description: The gateways' TLS certificate, a PEM file on the controller. Without it they serve plain HTTP.
        type: str
      bramble_gateway_certificate_key:
        description: The private key of that certificate, a PEM file on the controller.
        type: str
      bramble_fault_injection:
        description: >-
          Let the servers inject disk faults, and network faults that the kernel lacks. Kill, pause, and the network faults of tc and nft
          need only the agent token.
        type: bool
      bramble_keys:
        description: >-
          The controller's folder for the cluster's keys, tokens and passwords. By default, `keys` next to the inventory. Keep a backup of it.
        type: path
      bramble_version:
        description: The version that site.yml installs on new nodes and upgrade.yml upgrades to. By default, that of the checkout or collection.
        type: str
      bramble_packages:
        description: >-
          The controller's folder with the Debian packages, or the URL of a release's files. By default, `dist` in the checkout, or next
          to the inventory for an installed collection. A package must match SHA256SUMS, which only a folder may lack.
        type: str
      bramble_patience:
        description: How many times to poll, a second apart, until a node is ready or the cluster is healthy. A server's recovery does not count.
        type: int
      bramble_tasks:
        description: >-
          A file of your own Ansible tasks, relative to the inventory. Each site.yml and restore.yml runs it as root on each node, once
          the cluster is ready and before the services are set up. Install their programs and settings there.
        type: str
      bramble_vips:
        description: >-
          The virtual IP addresses that this node can hold. Each entry has an `address`, and may have `check`, `check_interval`,
          `check_timeout`, `check_failures`, `prefer`, `prefer_after`, `last_resort`, `ttl`, `grace` and `interface`,
          which are the flags of `bramble vip`, and a `command` that runs on the holder. It also takes `client_name`, and the other
          fields of bramble_services.
        type: list
        elements: dict
        options:
          address: { type: str, required: true, description: An unused IPv4 address in the node's subnet. }
          check: { type: str, description: A shell command line that succeeds while the node is healthy. }
          check_interval: { type: str, description: The pause between two checks. }
          check_timeout: { type: str, description: The time after which a check has failed. }
          check_failures: { type: int, description: How many failures in a row make the node unhealthy. }
          probe: { type: str, description: A shell command line that succeeds on the holder while the service works. }
          probe_interval: { type: str, description: The pause between two probes. }
          probe_timeout: { type: str, description: The time after which a probe has failed. }
          probe_failures: { type: int, description: How many failures in a row move or restart the service. }
          probe_start_timeout: { type: str, description: The time after a start within which the probe must pass. }
          prefer: { type: str, description: The host name or IP address of the node to which the address returns. }
          prefer_after: { type: str, description: How long the preferred node must have been healthy. }
          with: { type: str, description: "The name, address, unit or container of another entry, on whose node alone this one runs." }
          last_resort: { type: bool, description: Hold the address even if no node passes its check. }
          command: { type: str, description: A command that runs while the node holds the address. It is split as by systemd. }
          grace: { type: str, description: The time between SIGTERM and SIGKILL for the command. }
          ttl: { type: str, description: How long a dead node blocks the address. }
          interface: { type: str, description: The network interface. }
          client_name: { type: str, description: The holder's name. }
          unit: { type: str, description: The name of an installed systemd service that runs instead of a command. }
          container: { type: str, description: The name of an existing Docker container that runs instead of a command. }
          adopt: { type: bool, description: Clear the container's restart policy instead of refusing it. }
          folder: { type: str, description: The absolute path of a folder that follows the service. }
          owner: { type: str, description: "The USER or USER:GROUP for whom a missing folder is created." }
          first: { type: str, description: The inventory name of the node whose files are the first while nothing is saved. }
          exclude: { type: list, elements: str, description: Paths in the folder that stay on each node. }
          save_interval: { type: str, description: How often the folder's changes are saved. }
          history_size: { type: str, description: "How much of the folder's earlier saves the cluster keeps, such as 256MiB." }
          holder_wait: { type: str, description: How long to wait for a holder that could not save its folder. }
          stop_signal: { type: str, description: The signal that stops the service. }
          stop_timeout: { type: str, description: The time after which a service that has not stopped is killed. }
          environment: { type: dict, description: Further variables for the unit. }
      bramble_services:
        description: >-
          The services without an address that this node can run. Each entry has a `name`, and a `unit`, `command` or `container`. It may
          have the flags of `bramble failover enable` with underscores, such as `folder`, `probe` and `stop_signal`, an `owner` for a missing
          folder, and an `environment`. `first` names a node.
        type: list
        elements: dict
        options:
          name: { type: str, required: true, description: The name of the service and its election. }
          check: { type: str, description: A shell command line that succeeds while the node is healthy. }
          check_interval: { type: str, description: The pause between two checks. }
          check_timeout: { type: str, description: The time after which a check has failed. }
          check_failures: { type: int, description: How many failures in a row make the node unhealthy. }
          probe: { type: str, description: A shell command line that succeeds on the holder while the service works. }
          probe_interval: { type: str, description: The pause between two probes. }
          probe_timeout: { type: str, description: The time after which a probe has failed. }
          probe_failures: { type: int, description: How many failures in a row move or restart the service. }
          probe_start_timeout: { type: str, description: The time after a start within which the probe must pass. }
          prefer: { type: str, description: The host name or IP address of the node to which the service returns. }
          prefer_after: { type: str, description: How long the preferred node must have been healthy. }
          with: { type: str, description: "The name, address, unit or container of another entry, on whose node alone this one runs." }
          command: { type: str, description: A command that runs while the node holds the service. It is split as by systemd. }
          grace: { type: str, description: The time between SIGTERM and SIGKILL for the command. }
          ttl: { type: str, description: How long a dead node blocks the service. }
          unit: { type: str, description: The name of an installed systemd service that runs instead of a command. }
          container: { type: str, description: The name of an existing Docker container that runs instead of a command. }
          adopt: { type: bool, description: Clear the container's restart policy instead of refusing it. }
          folder: { type: str, description: The absolute path of a folder that follows the service. }
          owner: { type: str, description: "The USER or USER:GROUP for whom a missing folder is created." }
          first: { type: str, description: The inventory name of the node whose files are the first while nothing is saved. }
          exclude: { type: list, elements: str, description: Paths in the folder that stay on each node. }
          save_interval: { type: str, description: How often the folder's changes are saved. }
          history_size: { type: str, description: "How much of the folder's earlier saves the cluster keeps, such as 256MiB." }
          holder_wait: { type: str, description: How long to wait for a holder that could not save its folder. }
          stop_signal: { type: str, description: The signal that stops the service. }
          stop_timeout: { type: str, description: The time after which a service that has not stopped is killed. }
          environment: { type: dict, description: Further variables for the unit. }
      bramble_workers:
        description: >-
          The workers that this node runs. Each entry has the queue's `name`, its `log` and a `command`, and may have `ttl`, `grace`,
          further `flags` of `bramble work`, and an `environment`.
        type: list
        elements: dict
        options:
          name: { type: str, required: true, description: The queue's name. }
          log: { type: str, required: true, description: The log with the jobs. }
          command: { type: str, required: true, description: The command that runs for each job. It is split as by systemd. }
          flags: { type: str, description: Further flags of bramble work. }
          ttl: { type: str, description: How long a dead node blocks its jobs. }
          grace: { type: str, description: The time between SIGTERM and SIGKILL for the command. }
          environment: { type: dict, description: Further variables for the unit. }
      bramble_force_restart:
        description: >-
          Only warn if a playbook stops a service whose saves fail or that no node could then start, installs a program that refuses
          a unit's settings, or leaves a service less healthy than it was. A change that fails is then not undone.
        type: bool
      bramble_backup:
        description: Back up the cluster on this node with a systemd timer.
        type: bool
      bramble_backup_schedule:
        description: When backups run, as a systemd calendar expression in the node's time zone. Put a time of day in quotes.
        type: str
      bramble_backup_jitter:
        description: The maximum random delay of each backup, as a systemd time span. It keeps the nodes from backing up at once.
        type: str
      bramble_backup_keep:
        description: How many scheduled backups each node keeps, both locally and at bramble_backup_copy_to.
        type: int
      bramble_backup_folder:
        description: The node's folder for backups. If it already exists, the user `bramble` must be able to write to it.
        type: str
      bramble_backup_copy_to:
        description: An SFTP destination that receives each backup, as `USER@HOST:FOLDER`. It must accept `backup-ssh.key.pub` from bramble_keys.
        type: str
      bramble_backup_copy_port:
        description: The SSH port of bramble_backup_copy_to.
        type: int
      bramble_backup_max_age_hours:
        description: The age of the cluster's newest backup at which the alert BrambleBackupTooOld fires.
        type: float
      bramble_backup_metrics_folder:
        description: The folder of node_exporter's textfile collector, which receives the backup metrics.
        type: str
  reboot:
    short_description: Options of reboot.yml
    options:
      reboot_upgrade:
        description: Upgrade the operating system's packages before each reboot. Changed configuration files are kept.
        type: bool
      reboot_nodes:
        description: The inventory names of the nodes to reboot, as a list or a comma-separated string. By default, all.
        type: raw
      reboot_allow_outage:
        description: Also reboot a cluster of one or two nodes, which is unavailable meanwhile.
        type: bool
      reboot_timeout:
        description: How many seconds to wait for a node to accept SSH again.
        type: int
  restore:
    short_description: Options of restore.yml
    options:
      restore_from:
        description: The backup file, on the controller unless restore_from_node is set. Required.
        type: str
      restore_from_node:
        description: The inventory name of the node that has the file restore_from.
        type: str
      restore_confirmed:
        description: Set to `yes` to skip the confirmation prompt.
        type: raw
  rotate:
    short_description: Options of rotate-keys.yml
    options:
      rotate_lost_card:
        description: >-
          Also replace the agent token, the API tokens and the backups' SSH key, and name the other secrets of a lost SD card.
          The first run of the rotation needs it.
        type: bool
  remove:
    short_description: Options of reset.yml
    options:
      reset_confirmed:
        description: Set to `yes` to skip the confirmation prompt.
        type: raw
  verdict:
    short_description: Options of faults.yml
    options:
      bramble_chaos:
        description: The duration of the final chaos scenario. By default, 20s.
        type: str
