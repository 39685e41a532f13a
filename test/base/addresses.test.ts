import { isIPv6, SocketAddress } from 'node:net';
import test from 'ava';
import { canonicalAddress, canonicalIPv6 } from '#core/base/addresses.ts';
import { Prng } from '#core/base/prng.ts';

test('canonicalIPv6: returns the RFC 5952 form for every spelling, and null for a string that is not an IPv6 address', (t) => {
  const forms = {
    'fd00:0::2': 'fd00::2',
    'FD00:0:0:0:0:0:0:02': 'fd00::2',
    '2001:db8:0:1:1:1:1:1': '2001:db8:0:1:1:1:1:1',
    '2001:0:0:1:0:0:0:1': '2001:0:0:1::1',
    '2001:db8:0:0:1:0:0:1': '2001:db8::1:0:0:1',
    '0:0:0:0:0:0:0:0': '::',
    '1::': '1::',
    '::FFFF:a00:1': '::ffff:10.0.0.1',
    '::ffff:10.0.0.1': '::ffff:10.0.0.1',
    'FE80:0::1%br-Lan_0.5': 'fe80::1%br-Lan_0.5',
  };
  for (const [text, form] of Object.entries(forms)) t.is(canonicalIPv6(text), form, text);
  for (const wrong of [
    '',
    ':',
    '1',
    '1:2',
    ':::',
    '1::2::3',
    '1:2:3:4:5:6:7:8:9',
    '1::2:3:4:5:6:7:8',
    'g::',
    '::1.2.3.256',
    '::1.2.3.4:5',
    '12345::',
    '::1%a%b',
  ])
    t.is(canonicalIPv6(wrong), null, wrong);
});

test('canonicalIPv6: writes an address the same way as the system does', (t) => {
  const prng = new Prng(1);
  for (let round = 0; round < 2_000; round++) {
    const groups = Array.from({ length: 8 }, () => (prng.chance(0.5) ? 0 : prng.between(1, 65_536)));
    const text = groups.map((group) => group.toString(16).padStart(prng.between(1, 5), '0')).join(':');
    t.true(isIPv6(text));
    // The system writes the obsolete IPv4-compatible addresses in another form.
    if (groups.slice(0, 6).every((group) => group === 0)) continue;
    t.is(canonicalIPv6(text), new SocketAddress({ address: text, family: 'ipv6' }).address);
  }
});

test('canonicalAddress: rewrites an IPv6 host in brackets, and leaves other addresses unchanged', (t) => {
  t.is(canonicalAddress('[fd00:0::2]:7700'), '[fd00::2]:7700');
  for (const other of ['10.0.0.1:7700', 'pi3.local:7700', '', '[x]:1']) t.is(canonicalAddress(other), other);
});
