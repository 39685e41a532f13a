// Starts the program, and loads only as much of it as the command line needs.

import { basename } from 'node:path';
import type { Program } from '../cli/program.ts';
import type { Build } from './commands.ts';

/** `location` is that of the main script. `build` is null in a checkout. */
export async function startProgram(
  location: Pick<Program, 'entry' | 'checkout'>,
  build: Build | null = null,
): Promise<void> {
  const program = { ...location, argv: process.argv.slice(2) };
  const [word = ''] = program.argv;
  const isLink = [process.argv0, process.argv[1] ?? ''].some((path) =>
    /^bramble(d|-agent)$/.test(basename(path)),
  );
  if (!isLink) {
    // These two return only if they cannot run the command line.
    if (['lock', 'elect', 'once', 'consume', 'work', 'service'].includes(word) && program.argv.includes('--'))
      await (await import('../cli/start-wrapper.ts')).startWrapper(program);
    await (await import('../cli/start-client.ts')).startClient(program);
  }
  await (await import('./commands.ts')).start(build);
}
