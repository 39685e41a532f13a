/** Reads an invitation from a file, from stdin or at a hidden prompt. Other users could read an argument. */

import { createReadStream, existsSync } from 'node:fs';
import { ReadStream } from 'node:tty';
import { convertProcessSignalToExitCode } from 'node:util';
import { decodeText } from '../../core/base/text.ts';
import { readInput } from '../../host/io/input.ts';
import { notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import { refuseMisplacedSecret } from '../../host/parsing/read-settings.ts';
import { CommandError, wrongUsage } from '../../host/process/exit.ts';
import {
  decodeInvitation,
  hasWholeInvitation,
  INVITATION_BYTES_MAX,
  INVITATION_PREFIX,
  type Invitation,
} from './invitation.ts';

/** A line break ends the input unless more follows within this time, as it does in a paste of several lines. */
const PASTE_PAUSE_MS = 1_000;
const WAITING_NOTICE_MS = 5_000;

export async function readInvitation(context: Context): Promise<Invitation> {
  const [file = '-'] = context.positionals;
  const path = fromFolder(context.folder, file);
  if (file.includes(INVITATION_PREFIX) && !existsSync(path)) {
    throw wrongUsage(
      'bramble join: an invitation is a secret, and must not be an argument. Run bramble join without it, and paste it at the prompt',
    );
  }
  refuseMisplacedSecret('FILE', file, context.folder);
  const stream = file === '-' ? context.stdin() : createReadStream(path);
  if (stream instanceof ReadStream) return decodeInvitation(await prompt(context, stream));
  const timer = setTimeout(notice, WAITING_NOTICE_MS, context, 'Waiting for the invitation on stdin.');
  const input = { ...context, stdin: () => stream };
  const bytes = await readInput(input, INVITATION_BYTES_MAX, 'the invitation').finally(() =>
    clearTimeout(timer),
  );
  let text: string;
  try {
    text = decodeText(bytes);
  } catch (error) {
    throw wrongUsage(`Cannot read the invitation: ${(error as Error).message}`);
  }
  return decodeInvitation(text);
}

function prompt({ output }: Context, terminal: ReadStream): Promise<string> {
  terminal.setRawMode(true);
  output.message('Paste the invitation, and press Enter. It will not be shown.');
  let timer: NodeJS.Timeout | undefined;
  return new Promise<string>((resolve, reject) => {
    let text = '';
    terminal.setEncoding('utf8').on('end', () => resolve(text));
    terminal.on('data', (input: string) => {
      clearTimeout(timer);
      text += input;
      if (input.includes('\x03'))
        reject(new CommandError('bramble join: interrupted', convertProcessSignalToExitCode('SIGINT')));
      else if (input.includes('\x04') || text.length > INVITATION_BYTES_MAX) resolve(text);
      else if (/[\r\n]$/.test(input))
        timer = setTimeout(resolve, hasWholeInvitation(text) ? 0 : PASTE_PAUSE_MS, text);
    });
  }).finally(() => terminal.setRawMode(false).pause());
}
