/**
 * The drop-in with which one instance of `bramble-vip@` or `bramble-failover@` gets further flags, and the rights that
 * they need. The templates stay as they are.
 */

import { existsSync, readFileSync, statSync } from 'node:fs';
import { removeFile } from '../../core/node/durable-files.ts';
import { writeFile } from '../../host/installation/files.ts';
import { formatDuration } from '../../host/parsing/durations.ts';
import { wrongUsage } from '../../host/process/exit.ts';
import { runTool } from '../../host/process/system-tool.ts';
import type { FolderOptions } from '../folder/folder-flags.ts';
import { type UnitId, unitName } from './description.ts';

/** The templates' command lines, before and after the flags. */
export const COMMAND_LINES = {
  vip: ['/usr/bin/bramble vip %i', '-- $VIP_COMMAND'],
  failover: [
    `/usr/bin/bramble elect %i --ttl \${FAILOVER_TTL} --grace \${FAILOVER_GRACE}`,
    '-- $FAILOVER_COMMAND',
  ],
} as const;

export interface Instance {
  readonly template: keyof typeof COMMAND_LINES;
  readonly name: string;
}

export interface Grants {
  readonly flags: readonly string[];
  /** Lines of the sections [Unit] and [Service]. */
  readonly unit: readonly string[];
  readonly service: readonly string[];
  /** What the owner should know about them. */
  readonly notes: readonly string[];
}

/** A service that starts as root needs these to open its sockets and change its user, and bramble to stop it and copy its files. */
const ROOT_CAPABILITIES =
  'CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER CAP_KILL CAP_NET_ADMIN CAP_NET_BIND_SERVICE CAP_NET_RAW CAP_SETGID CAP_SETUID';
/** What `DynamicUser=` implies. It cannot be combined with every existing user. */
const SANDBOX = ['ProtectSystem=strict', 'PrivateTmp=yes', 'NoNewPrivileges=yes', 'RestrictSUIDSGID=yes'];

/** The templates' stop timeouts, and what a stop needs beyond the service's own. */
const STOP_SECONDS = { vip: 15, failover: 90 } as const;
const FINAL_SAVE_SECONDS = 60;
const RELEASE_SECONDS = 10;

/** Whether the path is in the state directory that systemd creates for this instance. */
export function isInStateDirectory({ template, name }: UnitId, path: string): boolean {
  return (
    template === 'failover' &&
    `${path}/`.replace('/lib/private/', '/lib/').startsWith(`/var/lib/bramble-failover/${name}/`)
  );
}

function quote(word: string): string {
  if (/\p{Cc}/u.test(word))
    throw wrongUsage(`A unit cannot have the control characters in ${JSON.stringify(word)}`);
  const escaped = word.replaceAll('%', '%%');
  return /^[\w.,/@=+-]+$/.test(word) ? word : `"${escaped.replace(/["\\]/g, '\\$&')}"`;
}

export function instanceGrants(
  instance: Instance,
  folder: FolderOptions | null,
  ownerOf: (path: string) => { readonly uid: number; readonly gid: number } = statSync,
): Grants {
  if (folder === null) return { flags: [], unit: [], service: [], notes: [] };
  const { path, patterns, intervalMs } = folder;
  const flags = [
    ...['--folder', path, '--save-interval', formatDuration(intervalMs)],
    ...patterns.map((pattern) => `--exclude=${pattern}`),
  ];
  // The final save may take longer than the vip template allows.
  const stop = 'TimeoutStopSec=90s';
  if (isInStateDirectory(instance, path)) return { flags, unit: [], service: [stop], notes: [] };
  const { uid, gid } = ownerOf(path);
  const service = [
    stop,
    'DynamicUser=no',
    `User=${uid}`,
    `Group=${gid}`,
    ...SANDBOX,
    ...(/^\/(home|root|tmp|var\/tmp)\//.test(path)
      ? ['ProtectHome=tmpfs', `BindPaths=${quote(path)}`]
      : [
          ...(instance.template === 'failover' ? ['ProtectHome=read-only'] : []),
          `ReadWritePaths=${quote(path)}`,
        ]),
    // With `User=` and a system call filter, systemd drops CAP_SETUID unless it is ambient, even for root.
    ...(uid === 0 ? [`CapabilityBoundingSet=${ROOT_CAPABILITIES}`, 'AmbientCapabilities=CAP_SETUID'] : []),
  ];
  const asRoot = `The unit runs as root, who owns ${path}. For another user, change the folder’s owner and repeat this command.`;
  return { flags, unit: [`RequiresMountsFor=${quote(path)}`], service, notes: uid === 0 ? [asRoot] : [] };
}

/**
 * Adds an installed unit. Neither is ordered after the other: in a shutdown, each stop would wait for the other.
 *
 * Control of systemd equals root's rights, so a sandbox for files would protect nothing. It would also keep showing
 * bramble a folder that the owner has replaced, while the service uses the new one.
 */
export function withUnit(grants: Grants, unit: string): Grants {
  return {
    flags: ['--unit', unit, ...grants.flags],
    unit: grants.unit,
    service: [
      ...[
        'DynamicUser=no',
        'User=0',
        'Group=0',
        'ProtectHome=no',
        `CapabilityBoundingSet=${ROOT_CAPABILITIES}`,
      ],
      ...grants.service.filter((setting) => setting.startsWith('TimeoutStopSec=')),
      // SIGTERM must not reach the `systemctl` that stops the service.
      'KillMode=mixed',
    ],
    notes: [],
  };
}

/**
 * Adds a container to a folder's grants, or to none. Access to the engine equals root’s rights, and the container's
 * files may belong to any user, so the unit runs as root in its sandbox.
 */
export function withContainer(instance: Instance, grants: Grants, container: string): Grants {
  const asRoot = [
    ...['DynamicUser=no', 'User=0', 'Group=0', ...SANDBOX],
    ...(instance.template === 'failover' ? ['ProtectHome=read-only'] : []),
    `CapabilityBoundingSet=${ROOT_CAPABILITIES}`,
  ];
  const nameOf = (setting: string): string => setting.slice(0, setting.indexOf('='));
  const ofFolder = grants.service.filter((setting) => !['User', 'Group'].includes(nameOf(setting)));
  return {
    flags: ['--container', container, ...grants.flags],
    unit: ['After=docker.service', ...grants.unit],
    service: [
      ...asRoot.filter((setting) => !ofFolder.map(nameOf).includes(nameOf(setting))),
      ...ofFolder,
      // The shell that kills the container if bramble dies must survive bramble.
      'KillMode=process',
      // `systemctl kill` kills that shell too.
      `ExecStopPost=-/bin/sh -c '[ "$$EXIT_CODE" = exited ] || docker kill ${container}'`,
    ],
    notes: ['The unit runs as root, because it controls Docker.'],
  };
}

/** Lets bramble alone stop the service, and gives it the time for that and for the final save. */
export function withStop(
  { template }: Instance,
  grants: Grants,
  timeoutMs: number,
  hasSignal: boolean,
): Grants {
  const has = (name: string): boolean => grants.service.some((setting) => setting.startsWith(`${name}=`));
  const hasFolder = grants.flags.includes('--folder');
  const seconds = Math.ceil(timeoutMs / 1_000) + (hasFolder ? FINAL_SAVE_SECONDS : RELEASE_SECONDS);
  const isRaised = seconds > STOP_SECONDS[hasFolder ? 'failover' : template];
  const service = [
    ...grants.service.filter((setting) => !(isRaised && setting.startsWith('TimeoutStopSec='))),
    ...(isRaised ? [`TimeoutStopSec=${seconds}s`] : []),
    // systemd would otherwise send the service SIGTERM as well.
    ...(hasSignal && template === 'failover' && !has('KillMode') ? ['KillMode=mixed'] : []),
  ];
  return { ...grants, service };
}

export function formatDropIn({ template }: Instance, { flags, unit, service }: Grants): string {
  const [start, end] = COMMAND_LINES[template];
  const words = flags.map((flag) => quote(flag).replaceAll('$', '$$$$'));
  return `${[
    `# Written by bramble ${template} enable, which replaces it. Put your own settings into systemctl edit.`,
    ...(unit.length === 0 ? [] : ['[Unit]', ...unit, '']),
    '[Service]',
    'ExecStart=',
    `ExecStart=${[start, ...words, ...(flags[0] === '--container' || flags[0] === '--unit' ? [] : [end])].join(' ')}`,
    ...service,
  ].join('\n')}\n`;
}

export const dropInPath = (instance: UnitId): string =>
  `/etc/systemd/system/${unitName(instance)}.d/50-bramble.conf`;

/** Empty if the instance needs no drop-in. */
export const dropInText = (instance: Instance, grants: Grants): string =>
  grants.flags.length + grants.service.length === 0 ? '' : formatDropIn(instance, grants);

/** Writes the drop-in, or removes it if it would be empty. */
export async function setDropIn(instance: Instance, grants: Grants): Promise<void> {
  const path = dropInPath(instance);
  const previous = existsSync(path) ? readFileSync(path, 'utf8') : null;
  const text = dropInText(instance, grants);
  if (text === '') removeFile(path);
  else if (text !== previous) writeFile(path, text);
  // An interrupted run may have written the file without this.
  if (previous !== null || text !== '') await runTool('systemctl', 'daemon-reload');
}
