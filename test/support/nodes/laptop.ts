// The owner's computer. It runs the manual's commands as they are written, and responds to their prompts.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../../deploy/build/places.ts';
import { startProgram, type Teardown, temporaryFolder } from '../processes.ts';
import type { Answer } from './answer.ts';
import type { Bed, TestNode } from './bed.ts';
import { SUDO_PASSWORD } from './image.ts';

/** The lines of the shell block in a page of the manual that contains `text`. */
export function manualSteps(page: string, text: string): string[] {
  const blocks = readFileSync(join(ROOT, 'docs', page), 'utf8').matchAll(/^```sh\n(.*?)\n```/gms);
  const block = [...blocks].find(([, lines]) => lines!.includes(text));
  if (block === undefined) throw new Error(`${page} has no block with "${text}"`);
  return block[1]!.split('\n');
}

/** What a terminal leaves of this output: a line of progress is erased by the text that follows it. */
const asShown = (output: string): string =>
  output
    .split('\n')
    .map((line) => line.split('\r\x1b[K').at(-1)!.replaceAll('\r', ''))
    .join('\n');

export class Laptop {
  readonly folder: string;
  /** The nodes by name, at their current addresses. */
  readonly hosts = new Map<string, TestNode>();
  readonly #t: Teardown;
  readonly #bed: Bed;
  readonly #program: string;
  #clipboard = '';

  constructor(t: Teardown, bed: Bed, program: string) {
    this.folder = temporaryFolder(t);
    this.#t = t;
    this.#bed = bed;
    this.#program = program;
  }

  /** Runs a command that the owner types to get something done, and returns its output. Throws if it fails. */
  async type(line: string, code = 0): Promise<string> {
    const answer = await this.run(line);
    const output = asShown(`${answer.stdout}${answer.stderr}`);
    if (answer.code !== code) throw new Error(`"${line}" ended with ${answer.code}: ${output}`);
    return output;
  }

  /** Runs a command that may fail. It enters the sudo password, and copies and pastes invitations. */
  async run(line: string): Promise<Answer> {
    const options = this.#bed.sshOptions.join(' ');
    const hosts = [...this.hosts.values()].map(({ name, address }) => `s/^${name}\\b/pi@${address}/`);
    // The test has no terminal, so -t must be doubled to give the remote command one.
    const profile = `bramble() { ${this.#program} "$@"; }
      bramble_on_terminal() { TERM=dumb script -qec "${this.#program} $*" /dev/null; }
      resolve() { echo "$1" | sed '${hosts.join(';')}'; }
      scp() { command scp ${options} "$(resolve "$1")" "$(resolve "$2")"; }
      ssh() { t=; [ "$1" = -t ] && t=-tt && shift; host=$(resolve "$1"); shift; command ssh $t ${options} "$host" "$@"; }`;
    const running = startProgram(this.#t, 'sh', ['-c', `${profile}\n${line}`], {
      folder: this.folder,
      environment: { HOME: this.folder, XDG_CONFIG_HOME: this.folder },
      keepStdin: true,
    });
    const { stdin, stdout } = running.child;
    if (/(?:^|; )bramble join$/.test(line)) stdin!.end(this.#clipboard);
    let answered = 0;
    stdout!.on('data', () => {
      const prompts = running.stdout.match(/password for pi|Paste the invitation/g) ?? [];
      for (const prompt of prompts.slice(answered))
        stdin!.write(`${prompt === 'password for pi' ? SUDO_PASSWORD : this.#clipboard}\n`);
      answered = prompts.length;
    });
    const { code } = await running.ended;
    this.#clipboard = /bramble-invitation-\S+/.exec(running.stdout)?.[0] ?? this.#clipboard;
    return { code: code ?? 255, stdout: running.stdout, stderr: running.stderr };
  }
}
