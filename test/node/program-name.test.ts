import test from 'ava';
import { programName } from '#core/node/program-name.ts';

test("programName: returns the program's usual name, without its folder, interpreter and arguments", (t) => {
  const cases: [string[], string][] = [
    [['./backup.sh', '--all'], 'backup.sh'],
    [['/usr/bin/rsync', '-a', 'secret'], 'rsync'],
    [['/usr/bin/node', '/srv/thermostat.js'], 'thermostat.js'],
    [['node', '/srv/thermostat/index.js'], 'thermostat'],
    [['node', 'index.js'], 'index.js'],
    [['python3.12', 'train.py', '--fast'], 'train.py'],
    [['sh', '-c', 'curl -u me:secret http://example.org'], 'sh'],
    [['node'], 'node'],
  ];
  for (const [argv, name] of cases) t.is(programName(argv), name, argv.join(' '));
});
