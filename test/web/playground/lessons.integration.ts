// What the playground draws and says must be what the cluster does, and a link must open the moment that it names.

import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import { layoutHosts } from '../../../web/playground/page/layout.ts';
import { formatUrlState, parseUrlState } from '../../../web/playground/page/url-state.ts';
import { SCENES } from '../../../web/playground/scenes/scenes.ts';
import { panelContent } from '../../../web/playground/world/actions.ts';
import { whyServer } from '../../../web/playground/world/explanations.ts';
import { Student } from '../../support/playground.ts';
import { simulated } from '../../support/simulated.ts';

const sceneNamed = (wanted: string) => SCENES.find(({ name }) => name === wanted)!;

test('layout: no link passes under a host, so none lies along another', (t) => {
  const names = (prefix: string, count: number) => Array.from({ length: count }, (_, at) => `${prefix}${at}`);
  const ofSeeds = [4, 6].map((servers) => [servers, 4] as const);
  const ofScenes = SCENES.map(({ setting }) => [setting.servers, setting.clients.length] as const);
  for (const [servers, clients] of [...ofScenes, ...ofSeeds]) {
    const hosts = [...layoutHosts(names('n', servers), names('c', clients)).positions.values()];
    const links = hosts.flatMap((from, at) =>
      from.isClient ? [] : hosts.slice(at + 1).map((to) => [from, to] as const),
    );
    for (const [from, to] of links) {
      const [dx, dy] = [to.center.x - from.center.x, to.center.y - from.center.y];
      for (const { name, center, radius } of hosts.filter((host) => host !== from && host !== to)) {
        const distance =
          Math.abs(dx * (center.y - from.center.y) - dy * (center.x - from.center.x)) / Math.hypot(dx, dy);
        t.true(
          distance > radius,
          `${servers} servers: ${name} is on the line of ${from.name} and ${to.name}`,
        );
      }
    }
  }
});

test.serial('a server’s explanation of a pre-vote agrees with its reply', async (t) => {
  const replies = new Set<string>();
  for (const victims of [['n1', 'n2', 'n3'], ['n3', 'n4', 'n5'], ['leader']])
    await simulated(() => {
      const student = new Student(sceneNamed('majority'), new Prng(1));
      for (const victim of victims) student.press([victim === 'leader' ? 'Isolate' : 'Kill', victim]);
      student.player.isPlaying = true;
      student.player.speed = 1;
      student.watch(1_000);
      if (victims.length === 1) student.press(['Heal all links', '']);
      student.watch(1_000);
      student.player.close();
      const { recording, timeMs } = student.player;
      const flights = new Set(
        Array.from({ length: 2_000 }, (_, ago) => recording.inFlight(timeMs - ago)).flat(),
      );
      for (const { from, to, at, text } of [...flights].filter(({ text }) => text.startsWith('pre-vote '))) {
        const answer = whyServer(recording.stateAt(at), from).find(({ question }) =>
          question.includes(`${to}’s pre-vote`),
        );
        if (answer === undefined) continue;
        replies.add(text);
        t.is(
          answer.question.includes(' not '),
          text === 'pre-vote denied',
          `${from} to ${to}: ${answer.answer}`,
        );
      }
    });
  t.true(replies.has('pre-vote granted'));
});

test.serial('a client that waits does not show the result of its earlier request', async (t) => {
  await simulated(() => {
    const student = new Student(sceneNamed('stale-read'), new Prng(1));
    const note = () =>
      panelContent(student.cluster, student.player.recording, { type: 'host', name: 'B' }).note;
    t.is(note(), 'Last result: read x = A1');
    student.press(['Read x', 'B']);
    student.player.close();
    t.is(note(), 'No response yet to: read x');
  });
});

test.serial('a client that waits has an explanation at every moment', async (t) => {
  const reasons = new Set<string>();
  await simulated(() => {
    const student = new Student(sceneNamed('stale-read'), new Prng(1));
    const { player } = student;
    student.press(['Write x', 'A']);
    student.press(['Read x', 'B']);
    Object.assign(player, { isPlaying: true, speed: 1 });
    student.watch(1_500);
    player.close();
    for (const at of player.recording.steps)
      for (const name of ['A', 'B']) {
        const cluster = player.recording.stateAt(at);
        if (!cluster.clients.get(name)?.pending.length) continue;
        const [why] = panelContent(cluster, player.recording, { type: 'host', name }).answers;
        reasons.add(why!.answer.split(/[,.]/)[0]!);
      }
  });
  for (const reason of ['There is no leader', 'Its link to the leader', 'The leader'])
    t.true(reasons.has(reason), reason);
});

test('a link that is cut anywhere after its scene is not whole', (t) => {
  const interventions = [
    { taken: 812, nowMs: 1_500.25, verb: 'cut', at: 'n1', to: 'n2' },
    { taken: 900, nowMs: 1_600, verb: 'kill', at: 'n3', to: '' },
  ] as const;
  const urlState = {
    version: '0123abcd',
    scene: 'no-fsync',
    seed: null,
    faults: null,
    interventions,
    timeMs: 1_700,
    isFixed: false,
  };
  const link = formatUrlState(urlState);
  t.deepEqual(parseUrlState(link), { urlState, isWhole: true });
  t.true(parseUrlState(link.replaceAll('!', '%21').replaceAll('~', '%7E')).isWhole);
  for (let length = link.indexOf('&') + 1; length < link.length; length++)
    t.false(parseUrlState(link.slice(0, length)).isWhole, link.slice(0, length));
  for (const typed of ['', '#', '#scene=election', '#seed=7&faults=2.5', '#seed=7&faults=none'])
    t.true(parseUrlState(typed).isWhole, typed);
});
