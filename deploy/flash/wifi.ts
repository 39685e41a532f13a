// Reads and validates a node's Wi-Fi settings. No message contains the password, because messages end up in logs.

import { exactString, readString, type Variables, type Warn } from './variables.ts';

export interface Wifi {
  /** The SSID. */
  readonly name: string;
  /** Two capital letters (ISO 3166). */
  readonly country: string;
  /** Empty for an open network. Null if the flasher must prompt for it. */
  readonly password: string | null;
}

const PRE_SHARED_KEY = /^[0-9a-f]{64}$/i;
const UNPRINTABLE = /[\p{Cc}\p{Zl}\p{Zp}\ufffd-\uffff]/u;

/** Returns null if the node uses Ethernet. The SSID and the password may start or end with a space. */
export function readWifi(variables: Variables, warn: Warn): Wifi | null {
  const name = exactString('bramble_wifi_name', variables.bramble_wifi_name);
  if (name === '') {
    if (variables.bramble_wifi_password) {
      warn('bramble_wifi_password is set without bramble_wifi_name, so the node will use only Ethernet');
    }
    return null;
  }
  if (Buffer.byteLength(name) > 32 || UNPRINTABLE.test(name)) {
    throw new Error(
      `bramble_wifi_name is ${JSON.stringify(name)}; it must be 1 to 32 bytes of printable UTF-8`,
    );
  }
  if (name !== name.trim()) warn(`bramble_wifi_name ${JSON.stringify(name)} starts or ends with a space`);
  const country = readString(variables, 'bramble_wifi_country')?.toUpperCase() ?? '';
  // UK is a common mistake for GB, and is not in the kernel's regulatory database.
  if (!/^[A-Z]{2}$/.test(country) || country === 'UK') {
    throw new Error(
      `bramble_wifi_country is "${country}"; it must be an ISO 3166 code such as GB, or the radio stays off`,
    );
  }
  const password = variables.bramble_wifi_password ?? null;
  if (password !== null && typeof password !== 'string') {
    throw new Error('bramble_wifi_password must be a string: put it in quotes');
  }
  return { name, country, password: password === null ? null : checkPassword(password) };
}

export function checkPassword(password: string): string {
  const bytes = Buffer.byteLength(password);
  const isPassphrase = bytes >= 8 && bytes <= 63 && !UNPRINTABLE.test(password);
  if (password === '' || isPassphrase || PRE_SHARED_KEY.test(password)) return password;
  throw new Error('bramble_wifi_password must be 8 to 63 characters on one line, or 64 hexadecimal digits');
}
