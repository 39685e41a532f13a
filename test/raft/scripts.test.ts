// Runs the golden scripts in test/raft/scripts. Each script plays a short scenario among a few servers, names the
// bug that it guards against, and holds what `show` must print. BRAMBLE_WRITE_SCRIPTS=1 writes the current output
// into the scripts: review the diff afterwards.
//
//   servers a b c?     a `?` marks a learner        slow a · persist a [N]    writes wait · become durable
//   elect a [WAY]      by the servers it reaches    propose a TEXT · read a ID
//   timeout a · wait MS · tick a                    deliver|lose|settle [WAY [KIND]]     WAY is a>b, * (all), or a,b,c
//   keep · again       holds messages back · delivers them late      restart a · wipe a · transfer a>b · members a b c

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import test from 'ava';
import type { RaftMessage } from '#core/raft/messages.ts';
import { Stage } from './stage.ts';

const FOLDER = new URL('./scripts/', import.meta.url);

class Player {
  #stage = new Stage([]);
  #kept: RaftMessage[] = [];

  /** Executes one line and returns its output. */
  play(line: string): string[] {
    const [verb = '', ...words] = line.split(' ');
    const [first = '', second = ''] = words;
    const pattern = words.length === 0 ? '*' : words.join(' ');
    const stage = this.#stage;
    switch (verb) {
      case 'servers':
        this.#stage = new Stage(words);
        return [];
      case 'elect':
        stage.elect(first, second === '' ? '*' : second);
        return [];
      case 'slow':
        stage.actor(first).slow = true;
        return [];
      case 'persist':
        stage.persist(first, second === '' ? Number.POSITIVE_INFINITY : Number(second));
        stage.pump(first);
        return [];
      case 'propose': {
        const result = stage.propose(first, second);
        return typeof result === 'number' ? [] : [`refused: ${result}`];
      }
      case 'read':
        if (!stage.raft(first).confirm(Number(second))) return ['refused'];
        stage.pump(first);
        return [];
      case 'reads': {
        const { confirmed, abandoned } = stage.actor(first);
        return [`confirmed ${confirmed.join(' ') || 'none'}, abandoned ${abandoned.join(' ') || 'none'}`];
      }
      case 'wait':
        stage.now += Number(first);
        return [];
      case 'members':
        return this.#propose(first, words.slice(1));
      case 'keep':
        this.#kept = stage.take(pattern);
        return this.#kept.map(({ from, to, body }) => `${from.node}>${to} ${body.type}`);
      case 'again':
        for (const message of this.#kept.splice(0)) stage.hand(message);
        return [];
      case 'lose':
        stage.take(pattern);
        return [];
      case 'transfer': {
        const [from = '', to = ''] = first.split('>');
        const refused = stage.raft(from).transferTo(to, stage.now, { atOnce: false });
        stage.pump(from);
        return refused === null ? [] : [`refused: ${refused}`];
      }
      case 'wipe':
        stage.add(first, { empty: true });
        return [];
      case 'timeout':
      case 'tick':
      case 'restart':
        stage[verb](first);
        return [];
      case 'deliver':
      case 'settle':
        stage[verb](pattern);
        return [];
      case 'show':
        return [...stage.actors.keys()]
          .filter((name) => words.length === 0 || words.includes(name))
          .map((name) => stage.describe(name));
      default:
        throw new Error(`no such verb: ${line}`);
    }
  }

  /** Proposes the configuration with only these members, at `name`. */
  #propose(name: string, members: readonly string[]): string[] {
    const { configuration } = this.#stage.raft(name);
    const kept = configuration.members.filter(({ node }) => members.includes(node));
    const result = this.#stage.raft(name).proposeConfiguration({ ...configuration, members: kept });
    this.#stage.pump(name);
    return typeof result === 'number' ? [] : [`refused: ${result}`];
  }
}

for (const file of readdirSync(FOLDER).sort()) {
  const text = readFileSync(new URL(file, FOLDER), 'utf8');
  test(`script ${file}: ${/^# (.*)/.exec(text)?.[1]}`, (t) => {
    const player = new Player();
    const played: string[] = [];
    for (const line of text.trimEnd().split('\n')) {
      if (line.startsWith('  ')) continue;
      played.push(line);
      if (line !== '' && !line.startsWith('#')) played.push(...player.play(line).map((each) => `  ${each}`));
    }
    const now = `${played.join('\n')}\n`;
    if (process.env.BRAMBLE_WRITE_SCRIPTS === '1') writeFileSync(new URL(file, FOLDER), now);
    t.is(now, text);
  });
}
