// How the gateway reads a request's headers.

import test from 'ava';
import { CLIENT, holderOf } from '../../../agent/gateway/parameters.ts';
import { Call, type Parts, type Route } from '../../../agent/gateway/route.ts';
import type { Request } from '../../../agent/gateway/server.ts';
import { ANYBODY, type Holder } from '../../../agent/gateway/tokens.ts';

test('holderOf: names the holder by its token and its client header, or else by its user agent', (t) => {
  const thermostat: Holder = { ...ANYBODY, name: 'thermostat', isNamed: true };
  const curl = { 'user-agent': 'curl/8.5.0 (x86_64)' };
  const firefox = { 'user-agent': 'Mozilla/5.0 (X11; Linux aarch64) Firefox/140.0' };
  const zoe = { 'bramble-client': Buffer.from('Zoë').toString('latin1') };
  const cases: [Record<string, string>, Holder, string | undefined][] = [
    [{}, ANYBODY, undefined],
    [curl, ANYBODY, 'curl/8.5.0'],
    [firefox, ANYBODY, 'a browser'],
    [{ ...curl, ...zoe }, ANYBODY, 'Zoë'],
    [{ 'bramble-client': 'Zo\xeb' }, ANYBODY, 'Zoë'],
    [curl, thermostat, 'thermostat'],
    [zoe, thermostat, 'Zoë (thermostat)'],
  ];
  for (const [headers, holder, name] of cases) {
    const request = { headers, query: new URLSearchParams() } as unknown as Request;
    const route = { parameters: [CLIENT] } as unknown as Route;
    const call = new Call({ route, request, names: {}, parts: {} as Parts, holder });
    t.is(holderOf(call).holder, name, JSON.stringify(headers));
  }
});
