// Programs of 0.11.0 that no manual shows, and that 0.12.0 broke.

import { ROOT } from '../runner/compile-cache.ts';
import { type Program, release } from '../support/releases.ts';
import { compareBuilds } from './differential.ts';
import { FIREWALLED } from './machine.ts';

const files = {
  '.bin/docker': '#!/bin/sh',
  'listing.py': `import bramble, pathlib
print(*bramble.Client().once("listing", lambda _: pathlib.Path().glob("motd.*"), every=86400).value)`,
  'mocked.py': `import asyncio, bramble
from unittest import mock
@mock.patch.object(bramble.AsyncSemaphore, "__aenter__", return_value="slot")
@mock.patch.object(bramble.AsyncSemaphore, "__aexit__")
async def main(*_):
    async with bramble.AsyncClient().semaphore("mocked", 2) as slot:
        print(slot)
asyncio.run(main())`,
  'ttls.mts': `import { connect } from './library.mts';
const { kv } = await connect();
['a', 'b'].map(kv.ttl.bind(kv));`,
  'tsconfig.json': JSON.stringify({
    extends: `${ROOT}/tsconfig.json`,
    compilerOptions: { typeRoots: [`${ROOT}/node_modules/@types`], incremental: false },
    include: ['ttls.mts'],
  }),
  // The kernel repeats a dropped SYN after a second, so its counter shows whether a command has waited that long. On a
  // busy machine, one of several attempts suffices.
  'firewalled.sh': `bramble server --data .firewalled --listen ${FIREWALLED} >.firewalled.log &
until grep -qs listening .firewalled.log; do sleep 0.1; done
repeats() { nstat --ignore --noupdate --zeros TcpExtTCPSynRetrans; }
for attempt in 1 2 3; do
  before=$(repeats) && bramble status --servers ${FIREWALLED} >/dev/null && [ "$before" = "$(repeats)" ] && exit
done`,
};

const COMMANDS = [
  'bramble once dump --every 1d -- docker exec db dump',
  'bramble lock reload -- systemctl reload nginx',
  'python3 listing.py',
  'python3 mocked.py',
  `cp node_modules/bramble/index.js library.mts && ${ROOT}/node_modules/.bin/tsc >&2`,
  'sh firewalled.sh',
];

export const comparePrograms = async (build: Program) =>
  compareBuilds(
    [await release('3d35284f'), build],
    'healthy',
    COMMANDS.map((command) => ({ page: '', command, files })),
  );
