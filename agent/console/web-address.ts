/** Parses the address of Prometheus or Grafana. */

import { unescape as percentDecode } from 'node:querystring';

export interface WebAddress {
  /** Without credentials, so that the console may show it, and without a trailing slash. */
  readonly url: string;
  /** The credentials as Basic authentication, if the address had any. */
  readonly headers: Readonly<Record<string, string>>;
}

/** The scheme defaults to http. Returns null unless the text is such an address. */
export function parseWebAddress(text: string): WebAddress | null {
  const whole = text.includes('://') ? text : `http://${text}`;
  if (!/^https?:/i.test(whole) || !URL.canParse(whole)) return null;
  const { origin, pathname, username, password } = new URL(whole);
  const credentials = Buffer.from(percentDecode(`${username}:${password}`)).toString('base64');
  return {
    url: origin + pathname.replace(/\/+$/, ''),
    headers: username + password === '' ? {} : { authorization: `Basic ${credentials}` },
  };
}
