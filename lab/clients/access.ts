/** The servers that the clients of the lab and of chaos talk to, and the key that they use. */

import { type Client, type ConnectOptions, connect } from 'bramble';

export interface Access {
  readonly servers: readonly string[];
  /** Null: the clients have no key, and neither do the servers. */
  readonly keyFile: string | null;
}

/** `loseArriving` and `name` as in connect(). The first simulates a network that loses answers. */
export function connectTo(
  { servers, keyFile }: Access,
  timeoutMs: number,
  { loseArriving = () => false, name = '' }: Pick<ConnectOptions, 'loseArriving' | 'name'> = {},
): Promise<Client> {
  const security = keyFile === null ? { insecure: true } : { keyFile };
  return connect({ servers, timeoutMs, loseArriving, name, ...security });
}
