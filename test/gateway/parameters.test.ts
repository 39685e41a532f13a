// How the gateway reads a request's headers.

import test from 'ava';
import { ANONYMOUS, type Principal } from '../../gateway/access/tokens.ts';
import type { Request } from '../../gateway/http/messages.ts';
import { CLIENT, holderOptions } from '../../gateway/routes/parameters.ts';
import { Call, type Components } from '../../gateway/routing/call.ts';
import { negotiate } from '../../gateway/routing/negotiation.ts';
import type { Route } from '../../gateway/routing/route.ts';
import type { Form } from '../../gateway/routing/route-spec.ts';

test('holderOptions: names the holder by its token and its client header, or else by its user agent', (t) => {
  const thermostat: Principal = { ...ANONYMOUS, name: 'thermostat', isAuthenticated: true };
  const curl = { 'user-agent': 'curl/8.5.0 (x86_64)' };
  const firefox = { 'user-agent': 'Mozilla/5.0 (X11; Linux aarch64) Firefox/140.0' };
  const zoe = { 'bramble-client': Buffer.from('Zoë').toString('latin1') };
  const cases: [Record<string, string>, Principal, string | undefined][] = [
    [{}, ANONYMOUS, undefined],
    [curl, ANONYMOUS, 'curl/8.5.0'],
    [firefox, ANONYMOUS, 'a browser'],
    [{ ...curl, ...zoe }, ANONYMOUS, 'Zoë'],
    [curl, thermostat, 'thermostat'],
    [zoe, thermostat, 'Zoë (thermostat)'],
    [{ 'bramble-client': 'x'.repeat(100) }, thermostat, `${'x'.repeat(51)} (thermostat)`],
  ];
  const nameOf = (headers: Record<string, string>, holder: Principal): string | undefined => {
    const request = { headers, query: '', repeatedHeaders: [] } as unknown as Request;
    const route = { parameters: [CLIENT] } as unknown as Route;
    const call = new Call({
      route,
      request,
      pathParameters: {},
      components: {} as Components,
      principal: holder,
    });
    return holderOptions(call).holder;
  };
  for (const [headers, holder, name] of cases) t.is(nameOf(headers, holder), name, JSON.stringify(headers));
  t.throws(() => nameOf({ 'bramble-client': 'Zo\xeb' }, ANONYMOUS), { message: /must be text in UTF-8/ });
});

test('negotiate: the most specific range gives a form its quality', (t) => {
  const forms: Form[] = [
    { name: 'text', type: 'text/plain', help: '' },
    { name: 'events', type: 'text/event-stream', help: '' },
    { name: 'json', type: 'application/json', help: '', losesTies: true },
  ];
  const cases: [string | undefined, string | undefined][] = [
    [undefined, 'text'],
    ['text/event-stream, */*', 'events'],
    ['text/*, text/plain;q=0', 'events'],
    ['Application/JSON; charset=utf-8', 'json'],
    ['application/json, */*', 'text'],
    ['application/json, */*;q=0.5', 'json'],
    ['text/html, image/gif, *; q=.2, */*; q=.2', 'text'],
    ['image/png', undefined],
  ];
  for (const [accept, word] of cases) t.is(negotiate(forms, accept)?.name, word, accept);
});
