// A list of problems, each with its level and its remedy.

import { Badge } from '../widgets.tsx';
import type { ClusterProblem } from './cluster-problems.ts';

export const TONES = { ok: 'good', warning: 'warning', failure: 'bad', injected: '' } as const;

export function Remedy({ text }: { readonly text: string }) {
  const [advice, ...commands] = text.split('\n');
  return (
    <>
      <p class="soft">{advice}</p>
      {commands.map((command) => (
        <p key={command}>
          <code>{command.trim()}</code>
        </p>
      ))}
    </>
  );
}

export function ProblemList({ problems }: { readonly problems: readonly ClusterProblem[] }) {
  return (
    <ul class="alerts">
      {problems.map(({ level, text, remedy }, at) => (
        <li key={at}>
          <Badge tone={TONES[level]}>{level === 'injected' ? 'injected fault' : level}</Badge> {text}
          {remedy !== undefined && <Remedy text={remedy} />}
        </li>
      ))}
    </ul>
  );
}
