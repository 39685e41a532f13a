import test from 'ava';
import { decodeConfiguration, encodeConfiguration } from '#core/raft/configuration.ts';
import { validateRequest } from '#core/server/service/requests/validation.ts';

test('validateRequest: member-add: refuses an address that servers could not decode from the log', (t) => {
  // In the log, such an address would crash each leader in turn, and every server that reads it.
  for (const address of ['10.0.0.1:7700', '[fe80::1%eth0]:7700', '[::1]:1']) {
    t.is(validateRequest({ type: 'member-add', node: 'n2', address }), null);
    const member = { node: 'n2', storageId: 'a'.repeat(32), address, voter: true };
    const configuration = {
      clusterId: 'c'.repeat(32),
      clusterName: 'bramble',
      version: 1,
      members: [member],
    };
    t.true(decodeConfiguration(encodeConfiguration(configuration)).ok);
  }
  t.is(validateRequest({ type: 'member-add', node: 'n2', address: '' }), null);
  for (const address of [
    `10.0.0.1${'0'.repeat(300)}:1`,
    '10.0.0.1;flush ruleset:1',
    '10.0.0.1:7700\n',
    'pi1:7700',
  ]) {
    t.is(validateRequest({ type: 'member-add', node: 'n2', address }), 'malformed');
  }
});
