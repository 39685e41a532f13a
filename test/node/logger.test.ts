// The logger writes one line of JSON for each event.

import test from 'ava';
import { createLogger } from '#core/node/logger.ts';

test('createLogger: writes one JSON object per line, whatever the message contains', (t) => {
  const lines: string[] = [];
  const logger = createLogger({ node: 'n1', write: (line) => lines.push(line) });
  logger.log('warn', 'a "quoted"\nmessage', { peer: 'n2', count: 3, absent: undefined });
  t.is(lines.length, 1);
  t.is(lines[0]!.indexOf('\n'), lines[0]!.length - 1);
  t.deepEqual(JSON.parse(lines[0]!), {
    level: 'warn',
    message: 'a "quoted"\nmessage',
    node: 'n1',
    peer: 'n2',
    count: 3,
  });
  t.true(lines[0]!.startsWith('{"level":"warn","message":'));
});

test('createLogger: a field does not shadow level, message or node', (t) => {
  const lines: string[] = [];
  createLogger({ node: 'n1', write: (line) => lines.push(line) }).log('info', 'm', {
    level: 'x',
    message: 'y',
    node: 'z',
  });
  t.deepEqual(JSON.parse(lines[0]!), { level: 'info', message: 'm', node: 'n1' });
});

test('createLogger: writes nothing below the minimum level', (t) => {
  const lines: string[] = [];
  const logger = createLogger({ node: 'n1', levelMin: 'warn', write: (line) => lines.push(line) });
  for (const level of ['debug', 'info', 'warn', 'error'] as const) logger.log(level, level);
  t.is(lines.length, 2);
});

test('createLogger: for journald a line begins with its priority', (t) => {
  const lines: string[] = [];
  const logger = createLogger({ node: 'n1', journal: true, write: (line) => lines.push(line) });
  logger.log('warn', 'm');
  t.is(lines[0], '<4>{"level":"warn","message":"m","node":"n1"}\n');
});

test('createLogger: escapes control and bidirectional characters, and keeps their values', (t) => {
  const lines: string[] = [];
  const name = 'a\x1b\x7f\x9b\u061c\u200f\u2028\u202e\u2066é';
  createLogger({ node: 'n1', write: (line) => lines.push(line) }).log('info', name, { name });
  t.regex(lines[0]!, /^[ -~é]+\n$/);
  t.like(JSON.parse(lines[0]!), { message: name, name });
});

test('createLogger: adds the time, except for journald', (t) => {
  const lines: string[] = [];
  const options = { node: 'n1', now: () => new Date(1_500), write: (line: string) => lines.push(line) };
  for (const journal of [false, true]) createLogger({ ...options, journal }).log('info', 'm');
  t.deepEqual(lines, [
    '{"level":"info","message":"m","node":"n1","time":"1970-01-01T00:00:01.500Z"}\n',
    '<6>{"level":"info","message":"m","node":"n1"}\n',
  ]);
});
