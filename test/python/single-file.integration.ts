// The single file that gateways serve.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { bundlePython } from '../../gateway/python-bundle.ts';
import { startGateway } from '../support/gateways.ts';
import { startServer, temporaryFolder } from '../support/processes.ts';
import { pythonFolder, startPython } from '../support/python.ts';

test('bundlePython: refuses modules that cannot share one namespace', (t) => {
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'a.py'), '"""A."""\n\nimport datetime\n\nx = 1\n');
  const bundle = (code: string) => () => {
    writeFileSync(join(folder, '__init__.py'), `"""B."""\n\n${code}\n`);
    bundlePython(folder);
  };
  t.throws(bundle('from .a import x\n\ndef x(): ...'), { message: /a\.py also defines x/ });
  t.throws(bundle('from datetime import datetime\nfrom .a import x'), { message: /also defines datetime/ });
  t.throws(bundle('from .a import x\n\ndatetime = 1'), { message: /also defines datetime/ });
  t.notThrows(bundle('import datetime\nfrom .a import x'));
  t.throws(bundle('from .a import x as y'), { message: /renames/ });
  t.throws(bundle('if True:\n    from .a import x'), { message: /not at the top/ });
});

test('a program runs with the served file', async (t) => {
  const server = await startServer(t);
  const gateway = await startGateway(t, [server.address]);
  const folder = await pythonFolder(t, gateway);
  const program = `
assert client.get("none") is None
revision = client.put("a/b c?", "grün")
assert client.entry("a/b c?") == ("grün", revision)
assert client.keys("a/") == {"a/b c?": "grün"}
changes = client.watch("a/")
assert next(changes) == ("a/b c?", "grün", revision)
client.delete("a/b c?")
assert next(changes)[:2] == ("a/b c?", None)

client.create_log("jobs")
client.create_log("jobs")
assert [client.append("jobs", data) for data in ("one", b"\\xff\\x00", "three")] == [0, 1, 2]
assert [record.data for record in client.read("jobs", start=1)] == [b"\\xff\\x00", b"three"]
new = client.follow("jobs", last=1)
record = next(new)
assert (record.offset, record.text) == (2, "three")
client.append("jobs", "four")
assert next(client.follow("jobs", after=record.id)).text == "four"

with client.lock("files") as lock:
    assert client.append("file_7", "hello", lock=lock) == 0
    client.put("registry/me", "here", lock=lock, bound=True)
    assert client.add("count", 5) == 5 and client.add("count", -7) == -2
    for wait in (0, 0.1):
        try:
            client.lock("files", wait=wait).__enter__()
            raise AssertionError("two holders")
        except bramble.Error as error:
            assert error.reason in ("lock-is-held", "wait-cancelled"), error.reason
assert client.keys("registry/") == {}
with client.lock("files") as later:
    assert later.token > lock.token
try:
    client.append("file_7", "x")
    raise AssertionError("appended without the lock")
except bramble.Error as error:
    assert error.reason == "token-required" and not error.may_have_happened
    assert (error.status, error.problem["code"]) == (428, 2)

positional = bramble.Client(${JSON.stringify(gateway.url)}, None, 5, None, "positional")
with positional.lock("pool", 1, False, 2, 5) as first, client.lock("pool", slots=2, wait=0):
    revision = positional.put("p", b"bytes", first, 0, True)
    positional.delete("p", first, revision)
    assert not first.lost and first.name == "pool"
assert client.read("jobs", 0, 1) == [next(client.follow("jobs"))]
assert issubclass(bramble.LockLost, bramble.Error) and issubclass(bramble.OutcomeUnknown, bramble.Error)
changes.close()
print("fine")
`;
  const { code, stdout, stderr } = await startPython(t, folder, program, { urls: [gateway.url] }).ended;
  t.deepEqual([code, stdout.toString(), stderr], [0, 'fine\n', '']);
});

test('when a gateway dies, a holder goes on at the next one, and each of its writes happens once', async (t) => {
  const server = await startServer(t);
  const gateways = [
    await startGateway(t, [server.address]),
    await startGateway(t, [server.address]),
  ] as const;
  const folder = await pythonFolder(t, gateways[0]);
  const program = `
client.create_log("jobs", guard="workers")
lock = client.lock("workers").__enter__()
for number in range(600):
    client.append("jobs", str(number), lock=lock)
    if number == 100:
        print("under way")
lock.__exit__(None, None, None)
texts = [record.text for record in client.read("jobs")]
assert texts == [str(number) for number in range(600)], texts
print("fine")
`;
  const running = startPython(t, folder, program, { urls: gateways.map(({ url }) => url) });
  await running.line(/under way/);
  gateways[0].running.kill('SIGKILL');
  const { code, stdout, stderr } = await running.ended;
  t.deepEqual([code, stdout.toString(), stderr], [0, 'under way\nfine\n', '']);
});
