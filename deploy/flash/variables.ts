// Converts inventory variables to strings and lists by the same rules as the playbooks: strings are trimmed, null and
// the empty string mean "unset", and a list may be written as one string.

export type Variables = Readonly<Record<string, unknown>>;

/** Reports a likely mistake that does not prevent flashing. */
export type Warn = (message: string) => void;

/** What an inventory reader returns for one host. */
export interface Host {
  readonly variables: Variables;
  /** The names of all its variables that start with `bramble_`. */
  readonly names: readonly string[];
  /** The `IDENTITY_VARIABLES` of the cluster's other nodes, by inventory name. */
  readonly peers: Readonly<Record<string, Variables>>;
}

/** The variables that determine a node's name and address. */
export const IDENTITY_VARIABLES = ['ansible_host', 'ansible_ssh_host', 'bramble_address', 'bramble_name'];

/** All variables that the flasher reads. */
export const VARIABLES = [
  ...IDENTITY_VARIABLES,
  ...['ansible_user', 'ansible_ssh_user', 'bramble_authorized_keys'],
  ...['bramble_network_prefix', 'bramble_router'],
  ...['bramble_name_servers', 'bramble_time_servers'],
  ...['bramble_wifi_name', 'bramble_wifi_country', 'bramble_wifi_password'],
];

export function unknownHostError(name: string, hosts: readonly string[]): Error {
  return new Error(`the inventory has no host ${name}; it has ${hosts.join(', ') || 'no hosts'}`);
}

/** Returns the value untrimmed. Refuses numbers and booleans, because YAML has already lost their spelling. */
export function exactString(name: string, value: unknown): string {
  if (value === undefined || value === null) return '';
  if (typeof value === 'string') return value;
  const remedy = typeof value === 'object' ? '' : ': put it in quotes';
  throw new Error(`${name} is ${JSON.stringify(value)}; it must be a string${remedy}`);
}

export function readString(variables: Variables, name: string): string | null {
  return exactString(name, variables[name]).trim() || null;
}

/** Accepts a YAML list, `a, b`, `a b` and `[a, "b"]`. */
export function readList(variables: Variables, name: string, separator = /[\s,]+/): string[] {
  return [variables[name]]
    .flat()
    .flatMap((item) =>
      exactString(name, item)
        .trim()
        .replace(/^\[(.*)\]$/s, '$1')
        .split(separator),
    )
    .map((item) => item.trim().replace(/^(['"])(.*)\1$/, '$2'))
    .filter((item) => item !== '');
}

/** Reads a list and validates each item, because the items end up in scripts that the node runs as root. */
export function readValidList(
  variables: Variables,
  name: string,
  isValid: (item: string) => boolean,
  expected: string,
): string[] {
  const items = readList(variables, name);
  const invalid = items.find((item) => !isValid(item));
  if (invalid !== undefined)
    throw new Error(`${name} has ${JSON.stringify(invalid)}; it must be ${expected}`);
  return items;
}
