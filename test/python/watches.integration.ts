// Watches through a gateway, when the servers no longer have a deletion that they missed.

import { join } from 'node:path';
import test from 'ava';
import { KV_CHANGES_KEPT } from '#core/base/limits.ts';
import { Fleet, Reading } from '../support/gateways.ts';
import { bramble, connectTo, startServer, temporaryFolder } from '../support/processes.ts';
import { pythonFolder, startPython } from '../support/python.ts';

/** Each watcher keeps a copy of the keys, and prints it when `app/last` arrives. */
const program = (since: number): string => `
import asyncio
threading.excepthook = lambda failure: sys.stdout.write(f"{failure.thread.name} failed: {failure.exc_value.reason}\\n")
started = threading.Barrier(4, action=lambda: print("started"))

def keep_copy(changes, copy):
    for key, value, _ in changes:
        copy.pop(key) if value is None else copy.update({key: value})
        if key == "app/first" and not copy.setdefault("", None):
            copy[""] = "started"
            started.wait()
        if key == "app/last":
            return sys.stdout.write(f"{threading.current_thread().name} has {sorted(filter(None, copy))}\\n")

def through_asyncio():
    loop, changes = asyncio.new_event_loop(), bramble.AsyncClient(URL).watch("app/")
    while True:
        yield loop.run_until_complete(changes.__anext__())

watches = {
    "plain": client.watch("app/"),
    "asyncio": through_asyncio(),
    "known": client.watch("app/", since=${since}, known=["app/gone"]),
    "bare": client.watch("app/", since=${since}),
}
for name, changes in watches.items():
    threading.Thread(target=keep_copy, args=(changes, {"app/gone": "v"}), name=name).start()
`;

for (const cause of ['a compaction', 'a restore']) {
  test(`after ${cause}, each watch delivers the deletion or fails before the next change`, async (t) => {
    const server = await startServer(t);
    const client = await connectTo(t, server);
    const [backup, dataDir] = ['backup', 'data'].map((name) => join(temporaryFolder(t), name)) as [
      string,
      string,
    ];
    await client.kv.put('app/first', 'v');
    await server.run(['backup', backup]);
    const { revision: since } = await client.kv.put('app/gone', 'v');
    const { revision } = await client.kv.put('app/first', 'changed');
    const fleet = await Fleet.start(t, [server.address], 1);
    const lines = `URL = ${JSON.stringify(fleet.urls)}${program(since)}`;
    const python = startPython(t, await pythonFolder(t, fleet.gateway(0)), lines, { urls: fleet.urls });
    await python.line(/started/);
    await fleet.kill(0);

    if (cause === 'a restore') {
      await client.close();
      await server.kill();
      await bramble(t, ['restore', backup, '--data', dataDir, '--listen', server.address]);
      await startServer(t, { dataDir, listen: server.address });
    } else {
      await client.kv.delete('app/gone');
      const writes = Array.from({ length: 128 }, () => ({ add: 'other' }));
      for (let count = 0; count <= KV_CHANGES_KEPT; count += writes.length) await client.write(writes);
    }
    await server.run(['kv', 'put', 'app/last', 'v']);
    await fleet.launch(0);

    const output = (await python.ended).stdout.toString();
    for (const name of ['plain', 'asyncio', 'known'])
      t.true(output.includes(`${name} has ['app/first', 'app/last']`), output);
    t.deepEqual(output.match(/^(bare .*|.* failed.*)$/gm), ['bare failed: history-trimmed']);
    const headers = { 'last-event-id': String(revision) };
    const events = new Reading(await fleet.gateway(0).ask('/kv?prefix=app/&as=events', { headers }));
    t.regex(await events.until(/app\/last/), /event: reset.*app\/first.*app\/last/s);
    await events.leave();
  });
}
