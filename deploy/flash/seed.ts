// Generates the files that Raspberry Pi OS reads at its first boot: cloud-init's seed from Trixie on, and a script for
// Bookworm.
//
// They contain the Wi-Fi password itself, because WPA3 cannot use a key that is derived from it. Every user of the node
// can read the boot partition, so the first boot removes the password there.

import { createHash } from 'node:crypto';
import { Scalar, stringify } from 'yaml';
import type { NodeSettings } from './inventory.ts';
import { GROUPS } from './users.ts';

/** File contents by name, for the root of the boot partition. */
export type Files = Readonly<Record<string, string>>;

/** Raspberry Pi OS enables SSH if this file exists, even if cloud-init's last stage never finishes. */
const SSH: Files = { ssh: '' };

const TIME_FILE = '/etc/systemd/timesyncd.conf.d/bramble.conf';

/**
 * cloud-init has stored the network's settings before it runs this. Should it ever read the file again, the new content
 * makes it leave them alone.
 */
const FORGET_PASSWORD = `file=/boot/firmware/network-config
test ! -f $file || { sync; echo 'network: {config: disabled}' >$file; sync; }`;

/** The kernel arguments that run a first-boot script, either ours or Raspberry Pi Imager's. */
const SCRIPT_ARGUMENTS = /\s+systemd\.(run=\S*|run_success_action=\S*|unit=kernel-command-line\.target)/g;

/** cloud-init and netplan read YAML 1.1, where unquoted NO is a boolean and 12:30 is a number. */
function toYaml(value: object): string {
  return stringify(value, { compat: 'yaml-1.1', lineWidth: 0 });
}

/** For the owner's strings: cloud-init's parser also gives a meaning to plain scalars such as = and <<. */
const quoted = (text: string): Scalar => Object.assign(new Scalar(text), { type: Scalar.QUOTE_DOUBLE });

/** `cmdline` is the content of cmdline.txt. The result includes that file only if it must change. */
export function cloudInitFiles(node: NodeSettings, cmdline = ''): Files {
  const userData = `#cloud-config\n${toYaml(cloudConfig(node))}`;
  const networkConfig = toYaml({ network: netplanConfig(node) });
  // cloud-init configures a node once per instance ID, so new settings need a new ID.
  const digest = createHash('sha256').update(userData).update(networkConfig).digest('hex').slice(0, 12);
  const instanceId = `bramble-${node.name}-${digest}`;
  // Raspberry Pi Imager puts its own instance ID on the command line, where it overrides meta-data.
  const line = cleanCmdline(node, cmdline).replace(/(?<=\bds=nocloud\S*;i=)[^\s;]*/, instanceId);
  return {
    'user-data': userData,
    'network-config': networkConfig,
    'meta-data': toYaml({ 'instance-id': instanceId, dsmode: 'local' }),
    ...SSH,
    ...(line === cmdline.trim() ? {} : { 'cmdline.txt': `${line}\n` }),
  };
}

/**
 * Removes the script of an earlier customization from the kernel command line, and sets the Wi-Fi country there, as
 * Raspberry Pi Imager does. The radio then has its country from the start of each boot.
 */
function cleanCmdline({ wifi }: NodeSettings, cmdline: string): string {
  const line = cmdline.trim().replace(SCRIPT_ARGUMENTS, '');
  if (wifi === undefined || line === '') return line;
  const country = `cfg80211.ieee80211_regdom=${wifi.country}`;
  // The firmware reads only the first line.
  return line.replace(/^.*/, (first) => {
    const replaced = first.replace(/\bcfg80211\.ieee80211_regdom=\S*/g, country);
    return replaced.includes(country) ? replaced : `${first} ${country}`;
  });
}

function cloudConfig(node: NodeSettings): object {
  const timeFile = { path: TIME_FILE, content: timeConfiguration(node) };
  return {
    hostname: node.name,
    manage_etc_hosts: true,
    // This must be a list: cloud-init would merge a single `user:` with the image's own user.
    users: [
      {
        name: node.user,
        groups: GROUPS.join(','),
        shell: '/bin/bash',
        lock_passwd: true,
        sudo: 'ALL=(ALL) NOPASSWD:ALL',
        ssh_authorized_keys: node.authorizedKeys,
      },
    ],
    ssh_pwauth: false,
    ...(node.timeServers.length === 0 ? {} : { write_files: [timeFile] }),
    // The image has SSH installed but disabled.
    runcmd: [
      ['systemctl', 'enable', '--now', 'ssh'],
      ...(node.timeServers.length === 0 ? [] : [['systemctl', 'try-restart', 'systemd-timesyncd']]),
      ...(node.wifi?.password ? [['sh', '-c', FORGET_PASSWORD]] : []),
    ],
  };
}

function netplanConfig({ address, wifi }: NodeSettings): object {
  const link =
    address === null
      ? { dhcp4: true }
      : {
          dhcp4: false,
          addresses: [`${address.ip}/${address.prefix}`],
          ...(address.gateway === null ? {} : { routes: [{ to: '0.0.0.0/0', via: address.gateway }] }),
          ...(address.nameServers.length === 0 ? {} : { nameservers: { addresses: address.nameServers } }),
        };
  // `optional`: the boot does not wait for a cable.
  if (wifi === undefined) return { version: 2, ethernets: { eth0: { ...link, optional: true } } };
  const wlan0 = {
    ...link,
    optional: true,
    'regulatory-domain': wifi.country,
    'access-points': new Map([[quoted(wifi.name), wifi.password ? { password: quoted(wifi.password) } : {}]]),
  };
  return { version: 2, ethernets: { eth0: { dhcp4: true, optional: true } }, wifis: { wlan0 } };
}

function timeConfiguration({ timeServers }: NodeSettings): string {
  return `[Time]\nNTP=${timeServers.join(' ')}\n`;
}

/** `cmdline` is the content of cmdline.txt. The new command line runs the script once. */
export function firstRunFiles(node: NodeSettings, cmdline: string): Files {
  const line = cleanCmdline(node, cmdline);
  return {
    'firstrun.sh': firstRunScript(node),
    ...SSH,
    'cmdline.txt': `${line} systemd.run=/boot/firmware/firstrun.sh systemd.run_success_action=reboot systemd.unit=kernel-command-line.target\n`,
  };
}

/** A shell command that creates a file. */
function installFile(path: string, mode: string, content: string): string {
  return `install -D -m ${mode} /dev/stdin ${path} <<'END'\n${content.replace(/\n*$/, '\n')}END\n`;
}

function firstRunScript(node: NodeSettings): string {
  return `#!/bin/sh
# Configures this node at its first boot, then deletes itself.
set -u
user=${node.user}

sed -i "s/^127\\.0\\.1\\.1.*/127.0.1.1\\t${node.name}/" /etc/hosts
grep -q '^127\\.0\\.1\\.1' /etc/hosts || printf '127.0.1.1\\t${node.name}\\n' >>/etc/hosts
echo ${node.name} >/etc/hostname

# This renames the default user of Raspberry Pi OS and disables the prompt for a new one.
if [ -x /usr/lib/userconf-pi/userconf ]; then
  /usr/lib/userconf-pi/userconf "$user" '*'
fi
id "$user" >/dev/null 2>&1 || useradd --create-home --shell /bin/bash "$user"
for group in ${GROUPS.join(' ')}; do
  ! getent group "$group" >/dev/null || usermod --append --groups "$group" "$user"
done
home=$(getent passwd "$user" | cut -d: -f6)
install -d -m 700 "$home/.ssh"
${installFile('"$home/.ssh/authorized_keys"', '600', node.authorizedKeys.join('\n'))}chown -R "$user:" "$home/.ssh"
${installFile('/etc/sudoers.d/010_bramble', '440', `${node.user} ALL=(ALL) NOPASSWD: ALL`)}${installFile('/etc/ssh/sshd_config.d/bramble.conf', '644', 'PasswordAuthentication no')}systemctl enable ssh
${node.timeServers.length === 0 ? '' : installFile(TIME_FILE, '644', timeConfiguration(node))}${networkScript(node)}
for boot in /boot/firmware /boot; do
  rm -f "$boot/firstrun.sh" "$boot/ssh"
  [ ! -f "$boot/cmdline.txt" ] || sed -i 's/ systemd\\.[^ ]*//g' "$boot/cmdline.txt"
done
exit 0
`;
}

/** The commands that configure the network. Ethernet with DHCP needs none. */
function networkScript({ address, wifi }: NodeSettings): string {
  const folder = '/etc/NetworkManager/system-connections';
  if (wifi === undefined) {
    return address === null
      ? ''
      : installFile(`${folder}/eth0.nmconnection`, '600', connectionProfile('eth0', address));
  }
  // A key file has escapes, and drops a leading space. wpa-psk covers both WPA2 and WPA3.
  const password = wifi.password?.replaceAll('\\', '\\\\').replaceAll(' ', '\\s');
  const key = password ? `\n[wifi-security]\nkey-mgmt=wpa-psk\npsk=${password}\n` : '';
  const wlan0 = `${connectionProfile('wlan0', address)}\n[wifi]\nmode=infrastructure\nssid=${[...Buffer.from(wifi.name)].join(';')};\n${key}`;
  // A new image blocks the radio until the country is set.
  return `${installFile(`${folder}/wlan0.nmconnection`, '600', wlan0)}raspi-config nonint do_wifi_country ${wifi.country} || true
rfkill unblock wifi || true
for state in /var/lib/systemd/rfkill/*:wlan; do [ ! -e "$state" ] || echo 0 >"$state"; done
`;
}

/** A NetworkManager connection profile (nm-settings-keyfile(5)). A null `address` means DHCP. */
function connectionProfile(device: 'eth0' | 'wlan0', address: NodeSettings['address']): string {
  const { gateway = null, nameServers = [] } = address ?? {};
  const ipv4 =
    address === null
      ? 'method=auto\n'
      : `method=manual
address1=${address.ip}/${address.prefix}${gateway === null ? '' : `,${gateway}`}
${nameServers.length === 0 ? '' : `dns=${nameServers.join(';')};\n`}`;
  return `[connection]
id=${device}
type=${device === 'eth0' ? 'ethernet' : 'wifi'}
interface-name=${device}

[ipv4]
${ipv4}
[ipv6]
method=auto
`;
}
