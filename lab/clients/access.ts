/** Connection settings for the clients of the lab and of chaos. */

import { type Client, type ConnectOptions, connect } from 'bramble';

export interface Access {
  readonly servers: readonly string[];
  /** Null if the cluster runs with --insecure. */
  readonly keyFile: string | null;
}

/** `loseArriving` and `name` are options of connect(). The first simulates lost responses. */
export function connectTo(
  { servers, keyFile }: Access,
  timeoutMs: number,
  { loseArriving = () => false, name = '' }: Pick<ConnectOptions, 'loseArriving' | 'name'> = {},
): Promise<Client> {
  const security = keyFile === null ? { insecure: true } : { keyFile };
  return connect({ servers, timeoutMs, loseArriving, name, ...security });
}
