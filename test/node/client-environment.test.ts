import test from 'ava';
import { withEnvironment } from '#core/node/client-environment.ts';

test('options without servers are completed from the variables of the command line', (t) => {
  const environment = { BRAMBLE_SERVERS: 'pi1, pi2:7701 ', BRAMBLE_KEY_FILE: 'a.key', BRAMBLE_INSECURE: '' };
  const servers = ['pi1', 'pi2:7701'];
  t.like(withEnvironment({}, environment), { servers, keyFile: 'a.key', insecure: false });
  t.deepEqual(withEnvironment({ key: 'k' }, environment), { servers, key: 'k' });
  t.like(withEnvironment({}, { BRAMBLE_INSECURE: 'TRUE' }), { servers: ['127.0.0.1:7700'], insecure: true });
});

test('a variable cannot disable encryption against the options', (t) => {
  t.deepEqual(withEnvironment({ servers: ['pi1'] }, { BRAMBLE_INSECURE: '1' }), { servers: ['pi1'] });
  t.throws(() => withEnvironment({ insecure: false }, { BRAMBLE_INSECURE: '1' }), {
    message: /no encryption key/,
  });
});

test('an invalid variable is named', (t) => {
  const cases: [Record<string, string>, RegExp][] = [
    [{ BRAMBLE_SERVERS: 'pi1,,pi2' }, /BRAMBLE_SERVERS must/],
    [{ BRAMBLE_INSECURE: 'yes' }, /BRAMBLE_INSECURE must/],
    [{ BRAMBLE_INSECURE: '1', BRAMBLE_KEY_FILE: 'a.key' }, /unset one/],
  ];
  for (const [environment, message] of cases) t.throws(() => withEnvironment({}, environment), { message });
});
