import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { readLimits } from '../../gateway/access/limits-file.ts';
import { temporaryFolder } from '../support/processes.ts';

test('a limits file works as editors save it, or its error names the cause', (t) => {
  const path = join(temporaryFolder(t), 'tokens.limits.json');
  t.is(readLimits(path).size, 0);
  const read = (content: string | Buffer) => {
    writeFileSync(path, content);
    return readLimits(path);
  };
  const text = '\ufeff{\r\n\t"küche": {"keys": 0, "ttl": "1m"}\r\n}\r\n';
  t.deepEqual(read(text).get('küche'), { keys: 0, ttl: '1m' });
  for (const [content, message] of [
    ['', /Cannot read the limits/],
    ['{"a": {"keys": 1,}}', /invalid JSON/],
    ['{"a": {"keys": 1},\n"a": {}}', /line 2/],
    [Buffer.from('{"küche": {}}', 'latin1'), /UTF-8/],
    ['[]', /one JSON object/],
    ['{"keys": 1000}', /limits of "keys".*must be an object/],
    ['{"a": {"maxKeys": 1}}', /unknown field "maxKeys"; known are keys, /],
    ['{"a": {"keys": "10"}}', /"keys": "10", which must be an integer/],
    ['{"a": {"leases": -1}}', /at least 0/],
    ['{"a": {"requestsPerSecond": 0}}', /at least 1/],
    ['{"a": {"ttl": 60}}', /such as "1m"/],
  ] as const)
    t.throws(() => read(content), { message });
});
