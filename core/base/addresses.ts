/**
 * Converts IPv6 addresses to their canonical form (RFC 5952).
 *
 * An IPv6 address has many spellings, and the operating system reports senders in the canonical one. bramble compares
 * addresses as strings, so it converts each address on input: from a flag, a program, another server, or a stored
 * configuration.
 */

const GROUPS = 8;

/** Returns the canonical form of an IPv6 address without brackets, or null if it is invalid. A zone id is preserved. */
export function canonicalIPv6(text: string): string | null {
  const [address = '', ...zone] = text.split('%');
  if (zone.length > 1) return null;
  const halves = address.split('::').map((half) => (half === '' ? [] : parseGroups(half)));
  const [head, tail] = halves;
  if (halves.length > 2 || head === undefined || head === null || tail === null) return null;
  const omittedGroups = GROUPS - head.length - (tail?.length ?? 0);
  if (tail === undefined ? omittedGroups !== 0 : omittedGroups < 1) return null;
  const groups = [...head, ...Array<number>(omittedGroups).fill(0), ...(tail ?? [])];
  return [format(groups), ...zone].join('%');
}

/** Parses colon-separated groups; null if they are invalid. The last two may be written as an IPv4 address. */
function parseGroups(text: string): number[] | null {
  const groups: number[] = [];
  const parts = text.split(':');
  for (const [at, part] of parts.entries()) {
    const bytes = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})$/.exec(part)?.slice(1).map(Number);
    if (bytes !== undefined && at === parts.length - 1 && bytes.every((byte) => byte < 256)) {
      const [a = 0, b = 0, c = 0, d = 0] = bytes;
      groups.push(a * 256 + b, c * 256 + d);
    } else if (/^[0-9a-fA-F]{1,4}$/.test(part)) groups.push(Number.parseInt(part, 16));
    else return null;
  }
  return groups;
}

function format(groups: readonly number[]): string {
  const digits = groups.map((group) => group.toString(16));
  // An IPv4 address as an IPv6 socket sees it (RFC 5952 section 5).
  if (groups.slice(0, 5).every((group) => group === 0) && groups[5] === 0xffff) {
    const bytes = groups.slice(6).flatMap((group) => [group >>> 8, group & 0xff]);
    return `::ffff:${bytes.join('.')}`;
  }
  // Shorten the longest run of zeros, or the first of several equally long ones. A single zero is not shortened.
  let [runStart, runEnd] = [0, 0];
  for (let from = 0; from < GROUPS; from++) {
    let to = from;
    while (groups[to] === 0) to++;
    if (to - from > Math.max(1, runEnd - runStart)) [runStart, runEnd] = [from, to];
  }
  if (runEnd === 0) return digits.join(':');
  return `${digits.slice(0, runStart).join(':')}::${digits.slice(runEnd).join(':')}`;
}

/** Returns `[host]:port` with the host in its canonical form. Returns any other string unchanged. */
export function canonicalAddress(address: string): string {
  const match = /^\[([^\]]+)\](.*)$/.exec(address);
  const host = match === null ? null : canonicalIPv6(match[1] as string);
  return host === null ? address : `[${host}]${match?.[2]}`;
}
