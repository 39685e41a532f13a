/**
 * Parses what `tc -s qdisc show` and `tc filter show` print for a device, and tells which bands belong to a server. It
 * reads the text form, because the JSON form of a u32 filter repeats keys. No IO.
 */

import type { NetworkTarget } from '../guard-protocol.ts';
import { classOf, handleOf, IPV6_PREFERENCE, LEAF_BANDS, ROOT_HANDLE, tagOf } from './netem.ts';

export interface Band {
  readonly number: number;
  /** The listing of the band's qdisc and filters, without counters. */
  readonly content: string;
  readonly hasQdisc: boolean;
  readonly preferences: readonly number[];
  readonly packets: number;
  readonly drops: number;
}

export interface Tree {
  /** The owner of the root qdisc. A default root has no handle of its own. */
  readonly root: 'none' | 'bramble' | 'other';
  readonly own: readonly Band[];
  readonly free: readonly number[];
  /** True if another server has a band. */
  readonly isShared: boolean;
}

const numberIn = (text: string, pattern: RegExp): number => Number(pattern.exec(text)?.[1] ?? 0);
const preferenceOf = (filter: string): number => numberIn(filter, / pref (\d+) /);

export function parseTree(
  qdiscListing: string,
  filterListing: string,
  server: Pick<NetworkTarget, 'owner' | 'port'>,
): Tree {
  const [, kind, handle = '0:'] = /^qdisc (\S+) (\S+) root /m.exec(qdiscListing) ?? [];
  if (kind !== 'prio' || handle !== ROOT_HANDLE)
    return { root: handle === '0:' ? 'none' : 'other', own: [], free: LEAF_BANDS, isShared: false };
  const qdiscs = qdiscListing.split(/^(?=qdisc )/m);
  const filters = filterListing.split(/^(?=filter )/m).map((filter) => filter.trim());
  // A filter for the clients masks the destination port.
  const ownPort = new RegExp(`match ${server.port.toString(16).padStart(4, '0')}\\w{4}/ffff\\w{4} at [24]0`);
  const own: Band[] = [];
  const free: number[] = [];
  let isShared = false;
  for (const number of LEAF_BANDS) {
    const ownHandle = handleOf({ band: number, tag: tagOf(server) });
    const leadsHere = new RegExp(`flowid ${classOf(number)}\\b`);
    const isTagged = (filter: string): boolean => preferenceOf(filter) % IPV6_PREFERENCE === ownHandle;
    const tagged = filters.filter((filter) => isTagged(filter) && leadsHere.test(filter));
    // There are fewer tags than ports, so the source port in the filters decides between servers with one tag.
    const isTagOwn = tagged.length === 0 || tagged.some((filter) => ownPort.test(filter));
    const isOwn = (filter: string): boolean => isTagOwn && isTagged(filter);
    const ownFilters = filters.filter(isOwn);
    const isOthers = filters.some((filter) => leadsHere.test(filter) && !isOwn(filter));
    const qdisc = qdiscs.find((text) => text.includes(` parent ${classOf(number)} `)) ?? '';
    const hasOwnHandle = isTagOwn && qdisc.startsWith(`qdisc netem ${ownHandle.toString(16)}: `);
    isShared ||= isOthers;
    if (ownFilters.length > 0 || hasOwnHandle) {
      own.push({
        number,
        content: [qdisc.split('\n')[0], ...ownFilters].join('\n'),
        hasQdisc: hasOwnHandle || (qdisc !== '' && !isOthers),
        preferences: [...new Set(ownFilters.map(preferenceOf))],
        packets: numberIn(qdisc, / (\d+) pkt /),
        drops: numberIn(qdisc, /dropped (\d+)/),
      });
    } else if (qdisc === '' && !isOthers) free.push(number);
  }
  return { root: 'bramble', own, free, isShared };
}
