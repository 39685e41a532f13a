import { hostname } from 'node:os';
import test from 'ava';
import { ownNames } from '../../http/own-names.ts';

test('ownNames: accepts only IP addresses, the node’s own names and added names, on any port', (t) => {
  const isOwn = ownNames({
    node: 'pi1',
    addresses: ['0.0.0.0:7710', '[fd00::1]:7710', 'pi2.example.org:7710'],
    extraNames: ['Console.example.org'],
  });
  const own = [
    '10.0.0.11:7710',
    '[fd00::7]:7710',
    '[::1]',
    'localhost:80',
    'n1.localhost',
    'pi1',
    'PI1.local:7710',
  ];
  const added = ['pi2.example.org', 'console.example.org.:443', hostname()];
  for (const host of [...own, ...added]) t.true(isOwn(host), host);
  const strange = [
    'evil.example',
    'pi1.evil.example:7710',
    '10.0.0.11.evil.example',
    'localhost.evil.example',
    '',
  ];
  for (const host of strange) t.false(isOwn(host), host);
});
