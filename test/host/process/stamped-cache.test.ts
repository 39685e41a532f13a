import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { CACHED_MS_MAX, StampedCache } from '#host/process/stamped-cache.ts';
import { temporaryFolder } from '../../support/processes.ts';

test('a value is loaded again after a change, at its age limit, and whenever a change might not show', async (t) => {
  const folder = temporaryFolder(t);
  const [first, second] = [join(folder, 'first'), join(folder, 'second')];
  let [nowMs, isSteady] = [0, true];
  const cache = new StampedCache<void>({ now: () => nowMs }, () => isSteady);
  const loadsInThreeReads = async (duringFirst = () => {}): Promise<number> => {
    let loads = 0;
    for (let read = 0; read < 3; read++)
      await cache.read([first, second], async () => (loads++ === 0 ? duringFirst() : undefined));
    return loads;
  };
  t.is(await loadsInThreeReads(), 3);
  writeFileSync(first, '');
  t.is(await loadsInThreeReads(), 1);
  t.is(await loadsInThreeReads(), 0);
  writeFileSync(second, '');
  t.is(await loadsInThreeReads(() => rmSync(second)), 2);
  [nowMs, isSteady] = [CACHED_MS_MAX, false];
  t.is(await loadsInThreeReads(), 3);
});
