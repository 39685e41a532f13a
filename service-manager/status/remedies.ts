/**
 * The next step for each kind of trouble, in the same words for `status`, `doctor` and the console. No IO. A remedy's
 * further lines are commands.
 */

import { remedyForPowerCut } from '../records/kept-files.ts';
import { serviceWord } from '../records/names.ts';
import type { Advice, NewerFilesFacts, Unit } from './facts.ts';

/** An owner pastes these commands into a root shell, and their parts come from agents that are not authenticated. */
const word = (text: string | undefined, otherwise: string): string =>
  text !== undefined && /^\w[\w.:@-]{0,30}$/.test(text) ? text : otherwise;

const onInterface = (address: string, device: string | undefined): string =>
  `${word(address, 'ADDRESS')}/32 dev ${word(device, 'INTERFACE')}`;

/** `node` is a member's name, or `this node`. */
export const remedyForReadOnlyDisk = (node: string): string =>
  `read the disk’s errors with sudo dmesg, and reboot ${node}, which repairs its file system. If it turns read-only again, replace the disk`;

export const remedyForFullDisk = (node: string): string =>
  `delete files on ${node}, or free bramble’s own data with bramble log trim. To see what takes the space, run there:\n  sudo du -xh /var | sort -h | tail`;

export const adviseOnConflict = (address: string, mac: string): Advice => ({
  text: `the machine with the MAC address ${word(mac, 'unknown')} also has ${address}`,
  remedy: `find that MAC address in the router’s list of devices, and remove the address from that machine. If it runs bramble, run there:\n  sudo systemctl disable --now bramble-vip@${word(address, 'ADDRESS')}`,
});

const rescueCommand = (name: string): string => `sudo bramble failover rescue ${serviceWord(name)}`;
export const startCommand = (name: string): string => `bramble failover start ${serviceWord(name)}`;

export function adviseToRescue(
  name: string,
  { id, isPermanent, device }: Unit & { readonly id: string },
): Advice {
  const unpin = isPermanent ? `\n  sudo ip address delete ${onInterface(name, device)}` : '';
  return {
    text: 'without a majority of the servers, no node starts the service',
    remedy: `if the other nodes are off or dead, and not merely cut off, run the service on ${word(id, 'one node')} alone. It fails over again once a majority is back. Run there:${unpin}\n  ${rescueCommand(name)}`,
  };
}

export function adviseOnRescue(
  name: string,
  nodes: readonly string[],
  age: string,
  hasMajority: boolean,
): Advice {
  const node = word(nodes.at(-1), 'that node');
  return {
    text: `its rescue on ${nodes.join(' and ')} began ${age} ago, and it has no saves or failover meanwhile`,
    remedy: hasMajority
      ? `a majority is back, so wait for the rescue to end by itself. If that takes minutes, check that ${node} reaches the servers, with sudo bramble doctor there`
      : `bring back a majority of the servers, which ends the rescue and saves its files. To stop the service before that, run ${rescueCommand(name)} --end on ${node}`,
  };
}

export const adviseOnIdleRescue = (unit: string, name: string, node: string, age: string): Advice => ({
  text: `its rescue on ${node} began ${age} ago, but the service does not run`,
  remedy: `if this lasts, the service fails, or another machine has its address. To see why, run on ${word(node, 'that node')}:\n  sudo journalctl -u ${unit}@${serviceWord(name)}`,
});

export const adviseOnRunByHand = (name: string, node: string): Advice => ({
  text: `it has run by hand on ${node} for over an hour, without saves or failover`,
  remedy: `end the stop, which saves the files and restarts the service:\n  ${startCommand(name)}`,
});

export const adviseOnAbsentStop = (name: string, node: string, hasFolder: boolean): Advice => ({
  text: `${node} has ${hasFolder ? 'its files' : 'stopped it'}, but does not hold it`,
  remedy: `switch ${word(node, 'that node')} on, or start bramble’s unit there. If it is dead, ${startCommand(name)} NODE resumes on another node${hasFolder ? ' from the last save, without any edits' : ''}`,
});

/** `path` is the folder with which the service was stopped. */
export const adviseOnChangedFolder = (name: string, node: string, path: string | null): Advice => ({
  text: `it was stopped on ${node} ${path === null ? 'without a folder' : `with its files in ${path}`}, but --folder has since been changed there`,
  remedy:
    path === null
      ? `unset --folder on ${word(node, 'that node')} until the service has resumed, and run ${startCommand(name)}`
      : `move the whole folder to the new path on ${word(node, 'that node')}, including its .bramble, or set --folder back. Then run ${startCommand(name)}. If you add a NODE, it resumes there from the last save instead, without any edits`,
});

export const noteEditedFiles = (name: string, node: string): string =>
  `the files on ${node} were edited, but are not in use (sudo bramble folder restore ${serviceWord(name)} this-node there would replace the service’s files with them)`;

/** `node` has the address's unit. Without the announcement, clients keep sending to the dead holder for a while. */
export const adviseWithoutMajority = (
  address: string,
  node: string | undefined,
  device: string | undefined,
): Advice => ({
  text: 'without a majority of the servers, no node takes the address',
  remedy: `to restore the service at once, add the address by hand on ${word(node, 'one node that runs it')}. First check that ping ${word(address, 'ADDRESS')} gets no reply, or two machines will have it. If bramble also starts the service, run ${rescueCommand(address)} there instead. The address cannot fail over until you undo this:\n  sudo ip address add ${onInterface(address, device)}\n  sudo arping -U -c 2 -I ${word(device, 'INTERFACE')} ${word(address, 'ADDRESS')}\n  # to undo: sudo ip address delete ${onInterface(address, device)}`,
});

export const adviseOnPinnedAddress = (address: string, node: string, device: string | undefined): Advice => ({
  text: `${node} has the address permanently, so bramble cannot move it`,
  remedy: `once a majority of the servers is up, stop the daemon that added it. If you added it by hand, run on ${node}:\n  sudo ip address delete ${onInterface(address, device)}`,
});

/** A node with several addresses looks the same, so this only suggests a clone. */
export const adviseOnNamesake = (address: string, node: string, host: string): Advice => ({
  text: `the lock’s holder calls itself ${node}, but is at ${word(host, 'another address')}`,
  remedy: `run sudo bramble doctor on that machine, which may have a clone of the SD card of ${node}. Its journal shows whether it serves the address:\n  journalctl -u bramble-vip@${word(address, 'ADDRESS')}`,
});

export const remedyForFailingCheck = (address: string): string =>
  `repair the service on one node, or wait for the end of an internet outage. To see why the check fails, run there:\n  sudo bramble check-health ${word(address, 'ADDRESS')}`;

export const remedyForUnhealthyNode = (address: string, node: string): string =>
  `repair the service on ${word(node, 'that node')}, or what it depends on, such as an upstream resolver. To see why the check fails, run there:\n  sudo bramble check-health ${word(address, 'ADDRESS')}`;

/** The lock's holder waits while another machine replies for the address, or its command ends at once. */
export const remedyForBlockedTakeover = (address: string, device: string | undefined): string =>
  `if this lasts, another machine has the address, or the service fails at its start. On a node, the first command shows that machine’s MAC address, which the router’s list of devices names, and the second shows the service’s error:\n  sudo arping -c 2 -I ${word(device, 'INTERFACE')} ${word(address, 'ADDRESS')}\n  journalctl -u bramble-vip@${word(address, 'ADDRESS')}`;

/** `isKnownFromKey`: only the cluster's record of former holders says that the address is in use. */
export function remedyForVacancy(address: string, isKnownFromKey: boolean): string {
  const name = word(address, 'ADDRESS');
  const retired = isKnownFromKey
    ? `if you no longer use it, run bramble kv delete _bramble/vips/${name}. Otherwise, `
    : '';
  return `${retired}see on each node why it does not take the address:\n  journalctl -u bramble-vip@${name}`;
}

/** `unit` is the template's name, and `name` the instance's. */
export const remedyForFailingService = (unit: string, name: string, node: string): string =>
  `repair the service. If its files follow it, bramble folder restore can replace them. To see its error, run on ${word(node, 'a node that has tried it')}:\n  sudo journalctl -u ${unit}@${word(name, 'NAME')}`;

export const remedyForFailingProbe = (unit: string, name: string, node: string): string =>
  `repair the service. If it works, correct --probe, or raise --probe-timeout or --probe-start-timeout. To see the probe’s output, run on ${word(node, 'the holder')}:\n  sudo journalctl -u ${unit}@${word(name, 'NAME')}`;

export const remedyForUnsavedHang = (name: string): string =>
  `repair the saves, and the service or what its probe needs. It stays on its holder meanwhile, because no other node has its latest changes. To move it without them, which the holder then keeps as newer files, run:\n  bramble move ${serviceWord(name)} --from-last-save`;

export const remedyForCrashes = (lock: string, node: string): string =>
  `look for the cause, such as a lack of memory, with sudo journalctl on ${word(node, 'that node')}. Each crash counts for an hour. After a repair, you can end this report with:\n  bramble kv delete --prefix _bramble/life-cycles/${word(lock, 'NAME')}@crash@`;

export const remedyForUnstartedStandby = (unit: string, name: string, lock: string, node: string): string =>
  `repair the service on ${word(node, 'a standby')}, where sudo journalctl -u ${unit}@${serviceWord(name)} shows its error, and test it with bramble move. To end this report without that test, run:\n  bramble kv delete --prefix _bramble/life-cycles/${serviceWord(lock)}@unstarted@`;

export const remedyForHeldBackNode = (name: string, node: string): string =>
  `repair the service on ${word(node, 'the preferred node')}, and then run:\n  bramble move ${word(name, 'NAME')} ${word(node, 'NODE')}`;

export const REMEDY_FOR_CHECK_OF_SERVICE =
  'if the check tests the service itself, replace --check with --probe, because a node starts the service only after its check has passed';

const chooseFiles = (name: string): string =>
  `restore the last save on that node. If the folder is missing, first create it for the service’s user. To keep the files that it has now, write this-node instead of last-save:\n  sudo bramble folder restore ${serviceWord(name)} last-save`;

export const remedyForLostFolder = (name: string, node: string | undefined): string =>
  `do not restart bramble on ${word(node, 'the holder')}, which would stop the service for minutes. The saves resume if you mount the folder’s disk again, or move the folder back. Otherwise, ${chooseFiles(name)}`;

/** `waitingHolder` is the last holder if it waits too, because its folder no longer has its files. */
export const remedyForWait = (name: string, waitingHolder: string | undefined): string =>
  waitingHolder === undefined
    ? 'start the last holder before the wait ends, so that nothing is lost'
    : `start the last holder before the wait ends, unless it is up: the folder on ${word(waitingHolder, 'that node')} was then unmounted, emptied or replaced. To end the wait, ${chooseFiles(name)}`;

/** What keeps `folder restore` from reading a node's newer files. */
export type FilesTrouble = 'too-large' | 'disk' | 'lost' | 'away';

const FIRST_STEPS: Readonly<Record<FilesTrouble, (node: string) => string>> = {
  'too-large': (node) =>
    `those files exceed the limits of a save, so first move the largest ones away on ${node}`,
  disk: (node) => `first repair the disk of ${node}, whose errors sudo dmesg shows`,
  lost: (node) =>
    `${node} no longer finds those files, so first mount their disk again, or move their folder back`,
  away: (node) => `first start bramble’s unit on ${node}, with those files in their folder`,
};

/** Only the marker in a folder's .bramble tells its node that the files are newer. */
const IF_REPLACED =
  '. If the folder was replaced, this report may end instead, and its files stay there until that node’s next takeover sets them aside';

export function remedyForNewerFiles(
  { node, path, key }: NewerFilesFacts,
  name: string,
  trouble: FilesTrouble | null = null,
): string {
  const place = word(node, 'that node');
  const copy = /\/(newer-\d+)$/.exec(path)?.[1];
  const advice =
    remedyForPowerCut(path, place) ??
    (trouble &&
      `${FIRST_STEPS[trouble](place)}. This report then prints the command that returns to them${trouble === 'away' ? IF_REPLACED : ''}`) ??
    (copy
      ? `to return to that copy, run sudo bramble folder restore ${word(name, 'NAME')} ${copy} on ${place}. Otherwise take what you need from it, and then delete it or move it out of the folder`
      : `to return to those files, run sudo bramble folder restore ${word(name, 'NAME')} this-node on ${place}. After the service’s next save, they become a copy there, which this report then names`);
  if (key === null || !/^[\w./:@-]+$/.test(key)) return advice;
  const condition = trouble === 'lost' ? 'they are gone for good' : `${place} will not run the service again`;
  return `${advice}. If ${condition}, end this report with:\n  bramble kv delete ${key}`;
}

export const remedyForMissingWorkers = (queue: string): string =>
  `start a worker. If the nodes have a unit for it, see there why it has stopped:\n  journalctl -u bramble-work@${word(queue, 'NAME')}`;

export function remedyForLoneHolder(address: string, holder: string): string {
  const name = word(address, 'ADDRESS');
  return `set up the service on a second node, such as one that you have replaced. To print the commands for that node, run on ${word(holder, 'the holder')}:\n  sudo bramble vip show ${name}`;
}

export function remedyForHeldQueue(queue: string, problem: string): string {
  const cause =
    problem === 'stalled'
      ? 'a free worker takes no job, so it may be frozen, short of room, or failing every job'
      : 'no new job starts until fewer failed ones wait for their retry';
  return `${cause}. See the workers' output; for a unit, that is:\n  journalctl -u bramble-work@${word(queue, 'NAME')}`;
}

export const remedyForParkedJobs = (log: string, queue: string): string =>
  `see why its jobs were parked:\n  bramble work parked ${log} --name ${queue}`;

export const remedyForFailedWorker = (queue: string, node: string): string =>
  `a worker exits if its log does not exist, or if its settings are wrong. To see its error, run on ${word(node, 'that node')}:\n  sudo journalctl -u bramble-work@${word(queue, 'NAME')}`;

const AWAIT_TAKEOVER = 'wait until its lease has ended and a standby has taken over';

export const ADVICE_ON_FORMER_PROCESS: Advice = {
  text: 'its lock belongs to a process that no longer runs',
  remedy: AWAIT_TAKEOVER,
};

export const adviseOnDeadHolder = (node: string, hasStandby: boolean): Advice => ({
  text: `its holder ${node} is down`,
  remedy: hasStandby
    ? AWAIT_TAKEOVER
    : `switch ${word(node, 'that node')} on, because no other node is ready to take over`,
});

const showCommand = ({ kind, name }: { readonly kind: string; readonly name: string }): string =>
  `sudo bramble ${kind === 'address' ? 'vip' : 'failover'} show ${word(name, 'NAME')}`;

export const remedyForBrokenGroup = (service: Parameters<typeof showCommand>[0]): string =>
  `set that service up, or correct --with on every node. To see a node’s settings, run there:\n  ${showCommand(service)}`;

export const remedyForAbsentDependent = (service: Parameters<typeof showCommand>[0], node: string): string =>
  `start it on ${word(node, 'that node')}, with the same --client-name as its primary, or none. The group moves by itself only if another node is ready for more of its members. To see a node’s settings, run there:\n  ${showCommand(service)}`;

export const remedyForMissingPart = (service: Parameters<typeof showCommand>[0], model: string): string =>
  `set the service up alike on every node, because a node takes over even without the unit, the container or the command. To print the commands, run on ${word(model, 'a node that has it')}:\n  ${showCommand(service)}`;

export const remedyForDifferences = (service: Parameters<typeof showCommand>[0]): string =>
  `unless you intend this, make the nodes alike, or the service may behave differently after a failover. To see a node’s settings, run there:\n  ${showCommand(service)}`;
