// The Python client at records that no server has intact.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { startGateway } from '../support/gateways.ts';
import { eventually, startServer } from '../support/processes.ts';
import { pythonFolder, startPython } from '../support/python.ts';

test('a read names the lost records, and with on_gap every reader skips exactly those', async (t) => {
  const server = await startServer(t);
  const gateway = await startGateway(t, [server.address]);
  const folder = await pythonFolder(t, gateway);
  const run = async (program: string): Promise<void> => {
    const { code, stderr } = await startPython(t, folder, program, { urls: [gateway.url] }).ended;
    t.is(code, 0, stderr);
  };
  await run(`
client.create_log("old")
for text in "abcdef":
    client.append("old", text)
`);
  const file = join(server.dataDir, 'files/old');
  await eventually(() => readFileSync(file, 'utf8') === 'abcdef', 'the records are in their file');
  writeFileSync(file, 'ab??ef', { flag: 'r+' });
  await run(`
lost = {"from": 2, "to": 4}
for read in (lambda: client.read("old"), lambda: client.consume("old", "c", lambda *_: None, follow=False)):
    try:
        read()
        raise AssertionError("no gap")
    except bramble.Error as error:
        assert (error.reason, error.status, error.problem["lost"]) == ("records-lost", 410, lost), error

gaps, seen = [], []
on_gap = lambda error: gaps.append(error.problem["lost"])
records = client.follow("old", on_gap=on_gap)
assert [next(records).text for _ in range(4)] == list("abef")
records.close()
client.consume("old", "d", lambda batch, _: seen.extend(it.text for it in batch), batch=5, follow=False, on_gap=on_gap)
assert (seen, gaps) == (list("abef"), [lost, lost]), (seen, gaps)
for reverse, texts in ((False, "abef"), (True, "feba")):
    gaps.clear()
    assert ([it.text for it in client.read("old", reverse=reverse, on_gap=on_gap)], gaps) == (list(texts), [lost]), gaps
`);
  t.is(await (await gateway.ask('/logs/old?skip-gaps&as=bytes')).text(), 'abef');
});
