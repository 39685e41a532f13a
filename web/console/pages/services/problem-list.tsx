// A list of problems, each with its level and its remedy.

import type { Problem } from '../../../../problems/find.ts';
import { formatCount } from '../../format.ts';
import { sentence, TONES } from '../../problems.ts';
import { State } from '../dated.tsx';

export function Remedy({ text }: { readonly text: string }) {
  const [advice, ...commands] = sentence(text).split('\n');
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

export function ProblemList(props: { readonly problems: readonly Problem[]; readonly shownMax: number }) {
  const { problems, shownMax } = props;
  return (
    <>
      <ul class="alerts">
        {problems.slice(0, shownMax).map(({ level, where, text, remedy }, at) => (
          <li key={at}>
            <State tone={TONES[level]}>{level}</State>{' '}
            {where !== '' && text.startsWith(where) ? text : sentence(text)}
            <Remedy text={remedy} />
          </li>
        ))}
      </ul>
      {problems.length > shownMax && <p class="note">And {formatCount(problems.length - shownMax)} more.</p>}
    </>
  );
}
